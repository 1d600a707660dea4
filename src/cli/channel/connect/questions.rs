//! The questions of `channel connect` on a terminal, and the seller's consent.

use std::io::{Read as _, Write as _};

use hyper::StatusCode;
use rustix::termios::{LocalModes, OptionalActions, SpecialCodeIndex, tcgetattr, tcsetattr};

use super::{ConnectArgs, POLL_INTERVAL};
use crate::cli::CommandError;
use crate::cli::ask::{client, fetch};
use crate::cli::import::change::EXTRA_TIMEOUT;
use crate::cli::output::{Rows, line, lines};
use client::{ApiResponse, ClientError, calls};
use connectors::ChannelKind;
use runtime::terminal::print_error;
use schema::connect::{
    ChallengeDetails, ConnectRequest, ConnectionDetails, KindDetails, KindKey, PastedConsent,
};

/// The byte of Ctrl-C.
const INTERRUPT: u8 = 3;

/// Reads one line. What is hidden does not appear on the terminal.
fn answer(question: &str, is_hidden: bool) -> Result<String, CommandError> {
    let (stdin, mut bytes) = (std::io::stdin(), Vec::new());
    let original = if is_hidden { tcgetattr(&stdin).ok() } else { None };
    if let Some(mut hidden) = original.clone() {
        // A signal would end the process, and leave the terminal without its echo. So Ctrl-C only ends the line.
        hidden.local_modes.remove(LocalModes::ECHO | LocalModes::ISIG);
        hidden.local_modes.insert(LocalModes::ECHONL);
        hidden.special_codes[SpecialCodeIndex::VEOL] = INTERRUPT;
        let _ = tcsetattr(&stdin, OptionalActions::Now, &hidden);
    }
    let _ = write!(std::io::stderr(), "{}: ", line(question));
    for byte in stdin.lock().bytes().map_while(Result::ok) {
        bytes.push(byte);
        if matches!(byte, b'\n' | INTERRUPT) {
            break;
        }
    }
    if let Some(original) = original {
        let _ = tcsetattr(&stdin, OptionalActions::Now, &original);
    }
    if bytes.last().is_none_or(|last| *last == INTERRUPT) {
        print_error("");
        return Err(CommandError::Operation("there was no answer".into()));
    }
    Ok(String::from_utf8_lossy(&bytes).trim().into())
}

/// Asks until the answer is one of some words. An empty one is `default`.
pub(crate) fn choice(
    question: &str,
    words: &[&str],
    default: Option<&str>,
) -> Result<String, CommandError> {
    let question = format!(
        "{question} ({}){}",
        words.join(", "),
        default.map(|of| format!(" [{of}]")).unwrap_or_default()
    );
    loop {
        let given = answer(&question, false)?.to_lowercase();
        let meant = match given.as_str() {
            "" => default.unwrap_or_default(),
            "y" => "yes",
            "n" => "no",
            word => word,
        };
        if words.contains(&meant) {
            return Ok(meant.into());
        }
        print_error("type one of the words in brackets");
    }
}

pub(super) fn opening(is_master: bool) -> Result<String, CommandError> {
    if is_master {
        print_error(
            "\nnew: follow the ERP's quantities\nledger: keep the present differences until you count in the ERP",
        );
        return choice("Opening count", &["ledger", "new"], Some("new"));
    }
    print_error(
        "\nshop: take the shop's quantities as the count\nledger: keep the ledger's; SKUs that it never counted stay as \
         the shop has them, and are not kept in step\nnew: keep the ledger's, and take the shop's for SKUs that it never counted\n\
         With shop and new, products that you create there later bring their own count.\n\
         Your answer changes the ledger at once, and this shop's open orders count from then on. Shops that are live follow the ledger.",
    );
    choice("Opening count", &["shop", "ledger", "new"], Some("new"))
}

fn prompt_key(key: &KindKey, note: &str, request: &mut ConnectRequest) -> Result<(), CommandError> {
    let note = key.usually.as_ref().map_or(note.into(), |default| format!(" [{default}]"));
    loop {
        let given = answer(&format!("{}{note}", key.label), key.credential)?;
        if !given.is_empty() {
            request.settings.insert(key.key.clone(), given);
            return Ok(());
        } else if !note.is_empty() {
            return Ok(());
        }
    }
}

fn prompt_choice(key: &KindKey, request: &mut ConnectRequest) -> Result<(), CommandError> {
    key.choices
        .iter()
        .for_each(|choice| print_error(&line(&format!("{}: {}", choice.word, choice.text))));
    let words: Vec<&str> = key.choices.iter().map(|choice| choice.word.as_str()).collect();
    let word = choice(&key.label, &words, words.first().copied())?;
    let chosen = key.choices.iter().skip(1).find(|choice| choice.word == word);
    request.settings.extend(chosen.map(|choice| (key.key.clone(), choice.value.clone())));
    Ok(())
}

/// Asks which locations a new shop sells from, if the ledger lists several.
async fn prompt_locations(
    args: &ConnectArgs,
    request: &mut ConnectRequest,
) -> Result<(), CommandError> {
    let all = &fetch(&args.target, calls::get_locations()).await?.locations;
    let has_any = ["location", "sells_from"].iter().any(|key| request.settings.contains_key(*key));
    if let ([first, _, ..], false) = (all.as_slice(), has_any) {
        let given = answer(
            &format!("Locations that it sells from, with commas ({}) [{first}]", all.join(", ")),
            false,
        )?;
        request.settings.extend((!given.is_empty()).then(|| ("sells_from".into(), given)));
    }
    Ok(())
}

fn prompt_edits(request: &mut ConnectRequest) -> Result<(), CommandError> {
    if request.settings.contains_key("edits") {
        return Ok(());
    }
    print_error(
        "\nask: you decide each time\naccept: the shop is right, if its number is certain\n\
         overwrite: your stock is right, if nothing was sold",
    );
    let question = "Who decides on a quantity that is changed in this shop's admin?";
    let mode = choice(question, &["ask", "accept", "overwrite"], Some("ask"))?;
    if mode == "ask" {
        // That is the default, and a channel that is connected again keeps its mode.
        return Ok(());
    }
    request.settings.insert("edits".into(), mode);
    Ok(())
}

/// Returns true if the request or the connection has a key.
fn is_given(details: Option<&ConnectionDetails>, request: &ConnectRequest, key: &str) -> bool {
    request.settings.contains_key(key)
        || details.is_some_and(|details| details.settings.contains_key(key))
}

/// Asks for the keys of a kind. Returns true if the seller's consent is to give some.
fn prompt_keys(
    guide: &KindDetails,
    details: Option<&ConnectionDetails>,
    request: &mut ConnectRequest,
    mut consents: bool,
) -> Result<bool, CommandError> {
    let has = |request: &ConnectRequest, key: &str| is_given(details, request, key);
    let can_consent =
        guide.consent.as_deref().is_some_and(|way| way == "pasted" || has(request, "webhook_url"));
    for key in &guide.keys {
        match key.need.as_str() {
            _ if has(request, &key.key) || !key.choices.is_empty() => {}
            "for_consent" if guide.keys.iter().any(|other| other.need == "by_consent") => {
                prompt_key(key, " (Enter if you have a refresh token)", request)?;
            }
            "for_consent" => {
                prompt_key(key, " (optional)", request)?;
                consents |= has(request, &key.key);
            }
            "by_consent"
                if consents
                    || guide
                        .keys
                        .iter()
                        .any(|other| other.need == "for_consent" && has(request, &other.key)) =>
            {
                consents = true;
            }
            "by_consent" if can_consent && guide.consent.as_deref() == Some("posted") => {
                prompt_key(key, " (Enter to grant one in a browser)", request)?;
                consents = !has(request, &key.key);
            }
            "optional" => {
                let need =
                    key.needed_without.as_ref().map(|other| format!(" (needed without {other})"));
                prompt_key(key, need.as_deref().unwrap_or(" (optional)"), request)?;
            }
            _ => prompt_key(key, "", request)?,
        }
    }
    Ok(consents)
}

/// Asks for the settings that the command line lacks, and gets the seller's consent.
pub(super) async fn complete(
    args: &ConnectArgs,
    connection_details: Option<&ConnectionDetails>,
    request: &mut ConnectRequest,
) -> Result<(), CommandError> {
    let asks = args.asking().is_interactive() && (connection_details.is_none() || args.renew);
    let kind = match request.kind.clone().or(connection_details.map(|details| details.kind.clone()))
    {
        Some(kind) => kind,
        None if asks => choice("Kind", ChannelKind::names(), None)?,
        None => return Err(CommandError::Usage("a new channel needs --kind".into())),
    };
    let guide = fetch(&args.target, calls::get_kind(&kind)).await?;
    let spec = ChannelKind::named(&kind);
    request.kind = Some(kind);
    let has = |request: &ConnectRequest, key: &str| is_given(connection_details, request, key);
    let lacks = |key: &KindKey| {
        matches!(key.need.as_str(), "needed" | "by_consent") && !has(request, &key.key)
    };
    let is_complete = !guide.keys.iter().any(lacks)
        && guide.keys.iter().any(|key| key.credential && has(request, &key.key));
    if !is_complete && !args.consent && (connection_details.is_none() || args.renew) {
        (1..).zip(&guide.steps).for_each(|(n, step)| print_error(&line(&format!("{n}. {step}"))));
    }
    if asks && !has(request, "webhook_url") && !spec.is_some_and(ChannelKind::has_queue) {
        let url = prompt_public_url(guide.public_url.as_deref())?;
        request.settings.extend((!url.is_empty()).then(|| ("webhook_url".into(), url)));
    }
    if asks
        && connection_details.is_none()
        && guide.challenge
        && has(request, "webhook_url")
        && !is_complete
    {
        // A channel that comes from a config file exists already, and has met its challenge.
        if let Ok(details) = challenge(args, request).await {
            print_error(&lines(&challenge_rows(&details)).join("\n"));
        }
    }
    if asks && connection_details.is_none() && !spec.is_some_and(ChannelKind::is_master) {
        prompt_locations(args, request).await?;
        prompt_edits(request)?;
    }
    let mut consents = args.consent;
    if asks && !is_complete {
        consents = prompt_keys(&guide, connection_details, request, consents)?;
    }
    for key in guide
        .keys
        .iter()
        .filter(|key| asks && connection_details.is_none() && !key.choices.is_empty())
    {
        if !has(request, &key.key) {
            prompt_choice(key, request)?;
        }
    }
    if consents { consent(args, &guide, request).await } else { Ok(()) }
}

/// Lets the nodes respond to the service's challenge.
pub(super) async fn challenge(
    args: &ConnectArgs,
    request: &ConnectRequest,
) -> Result<ApiResponse<ChallengeDetails>, CommandError> {
    fetch(&args.target, calls::begin_challenge(&args.channel, request)).await
}

pub(super) fn challenge_rows(
    ChallengeDetails { endpoint, token, until }: &ChallengeDetails,
) -> Rows {
    [
        "To enable a new keyset, enter these in the service's form for account deletions:".into(),
        format!("  endpoint            {endpoint}"),
        format!("  verification token  {token}"),
        format!("Connect the channel under this name before {until}. It keeps the token."),
    ]
    .map(|text| vec![line(&text)])
    .into()
}

/// Sends the seller to the service's page, and waits for the result.
async fn consent(
    args: &ConnectArgs,
    guide: &KindDetails,
    request: &ConnectRequest,
) -> Result<(), CommandError> {
    let target = &args.target;
    let page = fetch(target, calls::begin_consent(&args.channel, request)).await?;
    print_error(&format!(
        "\nOpen this page in a browser, log in as the seller, and agree:\n\n  {}\n",
        line(&page.url)
    ));
    if guide.consent.as_deref() == Some("pasted") {
        loop {
            let address = answer("URL that the browser was redirected to", false)?;
            let call = calls::end_consent(&args.channel, &PastedConsent { address });
            match client(target)?.patient(EXTRA_TIMEOUT).send_request(&call).await {
                Err(ClientError::Refused {
                    status: StatusCode::UNPROCESSABLE_ENTITY,
                    detail,
                    ..
                }) => print_error(&line(&detail)),
                outcome => return Ok(outcome.map(drop)?),
            }
        }
    }
    print_error(
        "waiting for the shop to send its key; if it cannot reach the nodes, press Ctrl-C and type a key instead",
    );
    while !fetch(target, calls::get_consent(&args.channel)).await?.granted {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Asks for the public address, and suggests the node's own. An empty result means none.
fn prompt_public_url(own: Option<&str>) -> Result<String, CommandError> {
    let hint =
        own.map_or_else(|| "if there is none".to_string(), |own| format!("for {own}, - for none"));
    let url = answer(&format!("Public address of the nodes, for webhooks (Enter {hint})"), false)?;
    Ok(match url.as_str() {
        "" => own.unwrap_or_default().into(),
        "-" => String::new(),
        _ => url,
    })
}
