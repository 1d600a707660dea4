//! `stockraft channel connect`. The cluster does the work: this asks, shows the progress, and can be repeated at any time.

pub(super) mod questions;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use clap::Args;
use hyper::StatusCode;

use super::{catalogue, erp, live, test};
use crate::cli::ask::{client, fetch, fetch_with_timeout, patiently};
use crate::cli::import::change::{self, Consent, EXTRA_TIMEOUT};
use crate::cli::output::{Rows, cell, headings, line, lines, progress, show};
use crate::cli::{CommandError, NodeAddress, Output, channel, one_of};
use client::{ApiResponse, ClientError, calls};
use connectors::ChannelKind;
use connectors::settings::ChannelSettings;
use runtime::terminal::print_error;
use schema::OpenEnum;
use schema::catalogue::Linking;
use schema::channel_test::ChannelTestRequest;
use schema::channels::EditTreatment;
use schema::conditions::Code;
use schema::connect::{
    ConnectRequest, ConnectStage, ConnectionDetails, ConnectionStep, OpeningChoice, OpeningDetails,
    OpeningSource, SaleDelay,
};

/// The pause between two looks at the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the command waits while nothing changes.
const STALLED: Duration = Duration::from_secs(600);
/// How long an earlier denial may still be listed after a new reading was requested.
const DENIAL_TIMEOUT: Duration = Duration::from_secs(20);
/// How often the progress is printed if there is no terminal.
const PRINT_INTERVAL: Duration = Duration::from_secs(10);
/// Differences that are printed.
const SHOWN_MAX: usize = 20;

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct ConnectArgs {
    /// A name for the channel: letters, digits, - and _.
    channel: String,
    /// Its kind: shopify, woocommerce, amazon, ebay, walmart, odoo or generic.
    #[arg(long, value_parser = |name: &str| ChannelKind::parse(name).map(|kind| kind.name().to_owned()))]
    kind: Option<String>,
    /// An API setting, such as base_url=https://shop.example. Pass a credential as env:NAME or file:PATH.
    #[expect(clippy::doc_markdown, reason = "it is a help text")]
    #[arg(long, value_name = "KEY=VALUE")]
    api: Vec<String>,
    /// Any other key of a channel in a config file, such as location=north or poll.reach=14d. An empty value removes it.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
    /// The public URL of the nodes, for webhooks. Without one, sales are found by polling.
    #[arg(long, value_name = "URL")]
    webhook_url: Option<String>,
    /// Map an additional channel location, such as a retail store, to a stock location. Repeat a channel location to show a
    /// sum.
    #[arg(long, value_name = "ID=LOCATION")]
    place: Vec<String>,
    /// The locations whose total stock the channel shows, such as main,north. An order uses the first one that can ship all
    /// of it.
    #[arg(long, value_name = "LOCATIONS")]
    sells_from: Option<String>,
    /// Who decides on a quantity edited in the shop's admin. ask (the default): a person. accept: the shop is right, if its
    /// number is certain. overwrite: your stock is right, if nothing was sold. In doubt, both ask a person.
    #[arg(long, value_parser = one_of::<EditTreatment>())]
    edits: Option<OpenEnum<EditTreatment>>,
    /// The automatic linking mode. By default, listings create their SKUs.
    #[arg(long, value_parser = one_of::<Linking>())]
    linking: Option<OpenEnum<Linking>>,
    /// The opening count: the shop's quantities, the ledger's, or the shop's for SKUs that were never counted.
    #[arg(long, value_parser = one_of::<OpeningSource>())]
    opening: Option<OpenEnum<OpeningSource>>,
    /// Go live after connecting, so that the shop is updated with the ledger's quantities.
    #[arg(long)]
    live: bool,
    /// Get the credentials by authorising the app in a browser, even without a terminal.
    #[arg(long)]
    consent: bool,
    /// Only print the URL and the verification token for the endpoint challenge, which activates a new eBay keyset.
    #[arg(long, conflicts_with_all = ["consent", "live", "opening", "renew"])]
    challenge: bool,
    /// Replace the credentials of a connected channel.
    #[arg(long)]
    renew: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    target: NodeAddress,
}

/// Divides an argument at its `=`. The error does not repeat it, since it may be a credential.
fn pair<'a>(flag: &str, text: &'a str) -> Result<(&'a str, &'a str), CommandError> {
    let pair = text.split_once('=').map(|(key, value)| (key.trim(), value));
    pair.ok_or_else(|| CommandError::Usage(format!("--{flag}: write KEY=VALUE")))
}

impl ConnectArgs {
    const fn asking(&self) -> Consent {
        Consent { dry_run: false, yes: self.yes }
    }

    /// The settings on the command line, with the values of their credentials.
    fn request(&self) -> Result<ConnectRequest, CommandError> {
        let mut request = ConnectRequest {
            kind: self.kind.clone(),
            linking: self.linking.clone(),
            ..ConnectRequest::default()
        };
        let given = self
            .api
            .iter()
            .map(|text| ("api", text))
            .chain(self.set.iter().map(|text| ("set", text)));
        for (flag, text) in given {
            let (key, value) = pair(flag, text)?;
            let is_own = flag == "set" || key == "secret" || key.contains('.');
            let key = if is_own { key.into() } else { format!("api.{key}") };
            let value = if let Some(named) = connectors::settings::named_text(value) {
                let named =
                    named.map_err(|reason| CommandError::Usage(format!("{key}: {reason}")))?;
                named.trim_start_matches('\u{feff}').into()
            } else {
                if ChannelSettings::is_credential(&key) && !value.is_empty() {
                    print_error(&format!(
                        "{key}: others can see a command line, so better write env:NAME or file:PATH"
                    ));
                }
                value.into()
            };
            request.settings.insert(key, value);
        }
        request.settings.extend(self.webhook_url.clone().map(|url| ("webhook_url".into(), url)));
        request.settings.extend(self.edits.as_ref().map(|mode| ("edits".into(), mode.to_string())));
        request.settings.extend(self.sells_from.clone().map(|sum| ("sells_from".into(), sum)));
        Ok(request)
    }

    /// The connection, if there is one.
    async fn connection(&self) -> Result<Option<ApiResponse<ConnectionDetails>>, CommandError> {
        let (client, call) = (client(&self.target)?, calls::get_connection(&self.channel));
        match patiently(async || client.send_request(&call).await).await {
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => Ok(None),
            response => Ok(Some(response?)),
        }
    }

    async fn connected(&self) -> Result<ApiResponse<ConnectionDetails>, CommandError> {
        let name = &self.channel;
        let again = |_: &CommandError| {
            print_error(&format!(
                "the cluster goes on by itself: `stockraft channel connect {name}` shows how far it is"
            ));
        };
        self.connection()
            .await
            .inspect_err(again)?
            .ok_or_else(|| CommandError::Operation(format!("{name:?} was removed")))
    }
}

pub(crate) async fn run(args: ConnectArgs) -> Result<(), CommandError> {
    let (mut request, mut places) = (args.request()?, BTreeMap::<String, Vec<String>>::new());
    for text in &args.place {
        let (id, location) = pair("place", text)?;
        places.entry(id.into()).or_default().push(location.into());
    }
    if args.challenge {
        let details = questions::challenge(&args, &request).await?;
        show(&args.target, &details, |response| questions::challenge_rows(response));
        return Ok(());
    }
    let response = args.connection().await?;
    questions::complete(&args, response.as_deref(), &mut request).await?;
    let details = Box::pin(establish(&args, &request, places)).await?;
    if let Some(delay) = &details.delay {
        print_error(&format!("delay: {}", delay.text()));
    }
    let is_done =
        |stage: ConnectStage| details.steps.iter().any(|step| step.step == stage && step.done);
    let is_erp = ChannelKind::named(&details.kind).is_some_and(ChannelKind::is_master);
    // For a live shop, `new` and `ledger` still say who counts new products.
    let is_final = |source: &OpenEnum<OpeningSource>| {
        is_done(ConnectStage::Live) && (is_erp || *source == OpeningSource::Shop)
    };
    let is_repeated = is_done(ConnectStage::Opening) && args.opening.as_ref().is_none_or(is_final);
    let is_opened = is_repeated || opening(&args, is_erp).await?;
    if !is_done(ConnectStage::Live)
        && is_opened
        && (args.live || args.asking().is_interactive())
        && (is_erp || offer_test(&args).await?)
    {
        match live::make_live(&args.target, &args.channel, args.asking()).await {
            Err(CommandError::Operation(reason)) if reason == change::DECLINED => {}
            outcome => drop(outcome?),
        }
    }
    let details = args.connected().await?;
    if args.target.output() == Output::Table {
        print_error("");
    }
    show(&args.target, &details, |details| {
        let step =
            |step: &ConnectionStep| {
                vec![
                    step.step.to_string(),
                    if step.done { "done" } else { "open" }.into(),
                    line(&step.command.iter().fold(step.detail.clone(), |detail, command| {
                        format!("{detail}: `{command}`")
                    })),
                ]
            };
        let delay = details.delay.as_ref().map(SaleDelay::text);
        let notes =
            delay.iter().chain(&details.notes).flat_map(|note| [Vec::new(), vec![line(note)]]);
        details.steps.iter().map(step).chain(notes).collect()
    });
    if args.live && !is_opened {
        return Err(CommandError::Operation(
            "it is not live: choose the opening count with --opening".into(),
        ));
    }
    Ok(())
}

/// Connects the channel, and waits until its listings are linked.
async fn establish(
    args: &ConnectArgs,
    request: &ConnectRequest,
    places: BTreeMap<String, Vec<String>>,
) -> Result<ApiResponse<ConnectionDetails>, CommandError> {
    let created_before = catalogue::created_skus(&args.target, &args.channel).await;
    check(args, request).await?;
    if !args.place.is_empty() {
        channel::put_places(&args.target, &args.channel, places).await?;
    }
    let details = follow(args).await?;
    catalogue::report_created_skus(&args.target, &args.channel, created_before).await;
    Ok(details)
}

/// Offers a test on a terminal. Returns false if it has failed.
async fn offer_test(args: &ConnectArgs) -> Result<bool, CommandError> {
    let question = "Test the connection before going live?";
    if !args.asking().is_interactive()
        || questions::choice(question, &["yes", "no"], Some("yes"))? == "no"
    {
        return Ok(true);
    }
    let (name, request) = (&args.channel, ChannelTestRequest::default());
    let has_passed = test::ask_and_run(&args.target, name, request, true).await?.has_passed;
    if !has_passed {
        print_error(&format!(
            "it stays in shadow mode. To go live nevertheless: stockraft channel live {name}"
        ));
    }
    Ok(has_passed)
}

/// Has the channel checked and connected, and prints the results.
async fn check(args: &ConnectArgs, request: &ConnectRequest) -> Result<(), CommandError> {
    print_error("checking the address, the credentials and the shop's settings");
    let (client, call) = (
        client(&args.target)?.patient(EXTRA_TIMEOUT),
        calls::connect_channel(&args.channel, request),
    );
    let details: ApiResponse<ConnectionDetails> = match patiently(async || {
        client.send_request(&call).await
    })
    .await
    {
        Err(ClientError::Refused {
            status: StatusCode::UNPROCESSABLE_ENTITY,
            detail,
            problem,
            ..
        }) => {
            detail.lines().for_each(|error| print_error(&format!("  fault    {}", line(error))));
            return Err(CommandError::Request { reason: "nothing was changed".into(), problem });
        }
        response => response?,
    };
    for check in &details.checks {
        print_error(&line(&match &check.cure {
            Some(fix) => format!("  warning  {}. {fix}", check.what.trim_end_matches('.')),
            None => format!("  good     {}", check.what),
        }));
        if let Some(command) = &check.command {
            print_error(&line(&format!("           {command}")));
        }
    }
    Ok(())
}

/// Waits for the steps that the cluster does by itself, and prints each when it is done.
async fn follow(args: &ConnectArgs) -> Result<ApiResponse<ConnectionDetails>, CommandError> {
    let (bar, mut message, mut last) = (progress(0), BTreeSet::new(), (None, Instant::now()));
    let (mut printed_at, mut retried_at) = (Instant::now(), None::<Instant>);
    loop {
        let details = args.connected().await?;
        let own = details.steps.iter().take_while(|step| step.step != ConnectStage::Opening);
        let words = |step: &ConnectionStep| line(&format!("{}: {}", step.step, step.detail));
        let current = own.clone().find(|step| !step.done).map(words);
        for step in
            own.take_while(|step| step.done).filter(|step| message.insert(step.step.to_string()))
        {
            bar.suspend(|| print_error(&words(step)));
        }
        for (index, note) in details.notes.iter().enumerate() {
            // Progress counts and waits for the rate limit are normal, so they are not printed as notes.
            let code = details.conditions.get(index).and_then(|item| item.code.known());
            let is_default = matches!(
                code,
                Some(Code::CatalogueReading | Code::PollsLimited | Code::PushesLimited)
            );
            if !is_default && message.insert(note.clone()) {
                bar.suspend(|| print_error(&line(note)));
            }
        }
        let Some(current) = current else {
            bar.finish_and_clear();
            return Ok(details);
        };
        match (details.catalogue_denial().map(|item| line(&item.note())), retried_at) {
            // The permission may have been granted since the last try.
            (Some(_), None) => {
                fetch(&args.target, calls::read_catalogue(&args.channel)).await?;
                retried_at = Some(Instant::now());
            }
            (Some(reason), Some(at)) if at.elapsed() > DENIAL_TIMEOUT => {
                bar.abandon();
                return Err(CommandError::Operation(reason));
            }
            _ => {}
        }
        if last.0.as_ref() != Some(&current) {
            last = (Some(current.clone()), Instant::now());
        } else if last.1.elapsed() > STALLED {
            bar.abandon();
            let name = &args.channel;
            return Err(CommandError::Operation(format!(
                "{current}. That has not changed for 10 minutes. The cluster goes on by itself: `stockraft channel status \
                 {name}` says what hinders it, and `stockraft channel connect {name}` goes on here"
            )));
        }
        if bar.is_hidden() && printed_at.elapsed() > PRINT_INTERVAL {
            print_error(&current);
            printed_at = Instant::now();
        }
        bar.set_message(current);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn differences(name: &str, found: &OpeningDetails) -> Rows {
    let OpeningDetails { same, uncounted, different, differences, .. } = found;
    let mut rows = vec![vec![format!(
        "{name} and the ledger: {different} quantities differ, {same} agree, {uncounted} have no count in the ledger yet"
    )]];
    if let Some(levels) = found.replaced.filter(|levels| *levels > 0) {
        rows.push(vec![format!(
            "{} will change to the quantity in {name}, also with `new`. Only `ledger` keeps the differences",
            runtime::text::counted(levels, "stock level")
        )]);
    }
    if *different > 0 {
        rows.push(Vec::new());
        rows.push(headings(&["sku", "location", "shop", "ledger"]));
        rows.extend(differences.iter().take(SHOWN_MAX).map(|level| {
            vec![cell(&level.sku), cell(&level.locations()), cell(&level.shop), cell(&level.ledger)]
        }));
    }
    rows
}

/// Shows where shop and ledger differ, and takes the opening count. Returns false if nobody has chosen one.
async fn opening(args: &ConnectArgs, is_erp: bool) -> Result<bool, CommandError> {
    let (target, name) = (&args.target, &args.channel);
    let found =
        fetch_with_timeout(target, calls::get_opening(&args.channel), EXTRA_TIMEOUT).await?;
    let rows = [vec![Vec::new()], differences(name, &found)].concat();
    if found.shows_ledger && args.opening == Some(OpeningSource::Shop.into()) {
        print_error(&format!("{name} was live before, so its quantities are not counted again"));
        return Ok(true);
    } else if args.opening == Some(OpeningSource::Shop.into()) && found.different > 0 {
        if found.replaced.is_none() {
            print_error(
                "`--opening new` would keep the ledger's counts, and take the shop's only for the other SKUs",
            );
        }
        args.asking()
            .require(&rows, &format!("Overwrite the ledger's counts with those of {name}?"))?;
    } else {
        print_error(&lines(&rows).join("\n"));
    }
    let source = match &args.opening {
        Some(source) => source.clone(),
        None if args.asking().is_interactive() => {
            questions::opening(found.replaced.is_some())?.as_str().into()
        }
        None => return Ok(false),
    };
    let call = calls::choose_opening(&args.channel, &OpeningChoice { source: source.clone() });
    let done = fetch_with_timeout(target, call, EXTRA_TIMEOUT).await?;
    done.faults.iter().for_each(|error| print_error(&line(error)));
    if let Some((id, preview)) = done.change.zip(done.preview.as_ref()) {
        change::print_done(id, preview);
    }
    if is_erp && source != OpeningSource::Ledger {
        erp::await_count(target, name).await?;
    }
    let left = fetch_with_timeout(target, calls::get_opening(&args.channel), EXTRA_TIMEOUT).await?;
    if left.unknown > 0 {
        print_error(&line(&format!(
            "{name} gives no quantity of {} SKUs, such as {}. Count them with `stockraft stock count`; `stockraft channel \
             status {name}` and `stockraft queue dlq deliveries` may say why",
            left.unknown,
            left.unknown_skus.join(", ")
        )));
    }
    Ok(true)
}
