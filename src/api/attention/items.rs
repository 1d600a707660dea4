//! Conditions as the API returns them, and names for their parameters.

use sha2::{Digest as _, Sha256};
use state::Data;
use state::links::catalogue::CatalogueEntry;
use state::notices::attention::ItemKey;

use context::wording::alert_reason;
use runtime::clock::rfc3339;
use schema::Named as _;
use schema::attention::{AttentionGroup, AttentionItem, AttentionKind};
use schema::conditions::{Code, Condition, Subject, short_id};
use schema::errors::{decode, decode_optional};

/// Characters of a foreign name, and of a reason or a parameter, that an item repeats.
const NAME_LEN_MAX: usize = 80;
const TEXT_LEN_MAX: usize = 1_000;
/// Products or orders that one sentence names.
pub(super) const EXAMPLES_MAX: usize = 3;

/// The kind's group, without items.
#[rustfmt::skip]
pub(super) fn group(kind: AttentionKind) -> AttentionGroup {
    let (title, command) = match kind {
        AttentionKind::NoMajority => ("Nothing can be recorded", "cluster status"),
        AttentionKind::Oversold => ("Oversold", "stock shortfalls"),
        AttentionKind::ShopDown => ("Shops that cannot be reached", "channel status CHANNEL"),
        AttentionKind::Credentials => ("Shops that refuse the credentials", "channel connect CHANNEL"),
        AttentionKind::NotUpdated => ("Shops that are not updated", "channel resume CHANNEL"),
        AttentionKind::NotBooked => ("Could not be recorded", "queue dlq|redrive deliveries"),
        AttentionKind::Refused => ("Quantities that a shop refuses", "channel push CHANNEL SKU"),
        AttentionKind::WrongQuantity => ("Wrong quantities in shops", "stock explain CHANNEL SKU"),
        AttentionKind::Uncontrolled => ("Listings that sell unsynced", "channel listings CHANNEL --unlinked"),
        AttentionKind::Mismatch => ("Orders and stock that do not add up", "audit"),
        AttentionKind::Audit => ("Audits that are overdue or incomplete", "audit CHANNEL"),
        AttentionKind::Difference => ("Differences to decide", "drift accept|reject ID"),
        AttentionKind::FeedHeld => ("Files that are held", "feed accept|reject FEED"),
        AttentionKind::FeedFailing => ("Feeds that fail", "feed list"),
        AttentionKind::UnfinishedChange => ("Interrupted changes", "change undo ID"),
        AttentionKind::Overdue => ("Overdue purchase orders and transfers", "stock document list --overdue"),
        AttentionKind::OpenOrder => ("Orders that stay open", "order close CHANNEL ORDER"),
        AttentionKind::ErpDelivery => ("Orders to finish in a shop or the ERP", "order list --waiting"),
        AttentionKind::Unlinked => ("Listings without a link", "channel listings CHANNEL --unlinked"),
        AttentionKind::Uncounted => ("Stock that was never counted", "stock import FILE"),
        AttentionKind::Backorders => ("Listings that keep selling at 0", "channel backorders CHANNEL"),
        AttentionKind::SecondWriter => ("Another program sets quantities", "drift list"),
        AttentionKind::Watching => ("Shops that are only watched", "channel live CHANNEL"),
        AttentionKind::UnsoldLocation => ("Stock that no shop sells", "stock get SKU"),
        AttentionKind::ShopWarning => ("Warnings about shops", "channel status CHANNEL"),
        AttentionKind::Server => ("Servers", "cluster status"),
        AttentionKind::Setup => ("Certificates and settings", "doctor"),
        AttentionKind::Table => ("Tables that are nearly full", "doctor"),
        AttentionKind::Backup => ("Backups", "check --config FILE"),
        AttentionKind::Notification => ("Messages that cannot be sent", "attention test"),
        AttentionKind::Topic => ("Messages that apps do not finish", "queue topics"),
    };
    AttentionGroup {
        kind: kind.into(),
        title: title.into(),
        urgent: false,
        command: format!("stockraft {command}"),
        total: 0,
        items: Vec::new(),
    }
}

pub(super) fn id(code: Code, key: &str) -> String {
    format!("{}/{key}", code.spec().kind.name())
}

/// The suffix for an item's id if an item of another code already has that id.
pub(super) fn suffix(code: &str) -> String {
    format!("+{code}")
}

/// The key under which an item is hidden.
pub(super) fn key(item: &AttentionItem) -> ItemKey {
    let id = item.id.strip_suffix(&suffix(item.code.name())).unwrap_or(&item.id);
    ItemKey { code: item.code.to_string(), id: id.into() }
}

/// A hash that is the same on each node, and in each release.
pub(super) fn hash(parts: &[&str]) -> u64 {
    Sha256::digest(parts.join("\0")).first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// A hash of the parameters. The reason is left out, because an error may have new words at each try. So are the
/// parameters that each sale or reading changes.
pub(super) fn version(condition: &Condition) -> u64 {
    let is_live =
        |name: &str| matches!(name, "shown_at" | "on_sale" | "if_accepted" | "if_rejected");
    let lasting = condition.parameters.iter().filter(|(name, _)| !is_live(name));
    let pairs = lasting.flat_map(|(name, value)| [name.as_str(), value]);
    hash(&pairs.collect::<Vec<_>>())
}

pub(crate) fn item(condition: Condition) -> AttentionItem {
    let (id, version) = (id(condition.code, &condition.key()), version(&condition));
    let Condition { code, subject, since, mut parameters, reason, .. } = condition;
    let Subject { channel, sku, location, order, feed, change, drift } = subject;
    for value in parameters.values_mut() {
        *value = one_line(value, TEXT_LEN_MAX);
    }
    let mut item = AttentionItem {
        id,
        code: code.into(),
        severity: code.spec().severity.into(),
        action: code.spec().action.into(),
        version: version.to_string(),
        hidden: None,
        // This fallback stays if a stored error has too few parameters for its sentence.
        text: code.name().into(),
        cure: String::new(),
        cure_codes: Vec::new(),
        reason_codes: Vec::new(),
        reason: reason.map(|reason| isolated(one_line(&alert_reason(reason), TEXT_LEN_MAX))),
        since: since.map(rfc3339),
        units: parameters.get("units").and_then(|units| units.parse().ok()),
        parameters,
        channel,
        sku,
        location,
        order,
        feed,
        change,
        drift,
        part_of: None,
        parts: 0,
        inside: Vec::new(),
    };
    if let Some(fault) = item.fault() {
        item.action = fault.spec().action.into();
    }
    (item.text, item.cure) = (item.sentence(str::to_owned), item.next_step());
    item.reason_codes = decode_optional(item.reason.as_deref());
    // Other fixes are the constant words of their condition.
    if item.parameters.contains_key("advice") {
        item.cure_codes = decode(&item.cure);
    }
    item
}

/// A foreign name for a sentence.
pub(crate) fn named(name: &str) -> String {
    isolated(one_line(name, NAME_LEN_MAX))
}

fn with_name(name: Option<&str>, code: &str) -> String {
    let name = name.filter(|name| !name.is_empty() && *name != code);
    name.map_or_else(|| named(code), |name| format!("{} ({})", named(name), named(code)))
}

/// A SKU for a sentence, with its name if it has one.
pub(crate) fn product(data: &Data, sku: &str) -> String {
    with_name(data.description(sku).name.as_deref(), sku)
}

/// A listing for a sentence, by the channel's name and SKU. The id stands in only if it has neither.
pub(crate) fn listing(entry: &CatalogueEntry) -> String {
    let name = entry.item.description.name.as_deref().filter(|name| !name.is_empty());
    let unnamed = || format!("unnamed listing no. {}", named(short_id(&entry.item.spec.id)));
    entry.text().or(name).map_or_else(unnamed, |code| with_name(name, code))
}

/// The first names of a list.
pub(crate) fn examples(mut names: impl Iterator<Item = String>) -> String {
    let mut first: Vec<_> = names.by_ref().take(EXAMPLES_MAX).collect();
    first.extend(names.next().map(|_| "and more".into()));
    first.join(", ")
}

/// A text as one bounded line, without the characters that set a direction of writing.
fn one_line(text: &str, len_max: usize) -> String {
    let turns = |c: &char| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let breaks = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    let mut chars = text.chars().filter(|c| !turns(c)).map(|c| if breaks(c) { ' ' } else { c });
    let mut line: String = chars.by_ref().take(len_max).collect();
    line.extend(chars.next().map(|_| '…'));
    line
}

/// Wraps right-to-left text in left-to-right marks, so that it does not reorder the words around it.
fn isolated(line: String) -> String {
    let is_right_to_left =
        |c: char| matches!(c, '\u{590}'..='\u{8ff}' | '\u{200f}' | '\u{fb1d}'..='\u{fefc}');
    if line.contains(is_right_to_left) { format!("\u{200e}{line}\u{200e}") } else { line }
}

#[cfg(test)]
mod tests {
    use schema::conditions::template::fill;

    use super::*;

    // A misspelt placeholder would be noticed only when its rare condition occurs.
    #[test]
    fn each_sentence_uses_only_the_parameters_of_its_code() {
        for code in Code::ALL {
            let value = |name: &str| {
                assert!(code.spec().parameters.contains(&name), "{}: {name}", code.name());
                Some("2".to_owned())
            };
            for template in [code.spec().text, code.spec().cure] {
                fill(template, &value, str::to_owned).unwrap();
            }
        }
    }

    // A merchant has no command line and no config file. Commands and keys belong in the operator's hint.
    #[test]
    fn no_condition_names_a_command_flag_or_setting_key() {
        for code in Code::ALL {
            for template in [code.spec().text, code.spec().cure] {
                let text = fill(template, &|_| Some("2".to_owned()), str::to_owned).unwrap();
                for word in text.split(' ').map(|word| word.trim_end_matches('.')) {
                    let is_technical = word.contains(['`', '_', '.']) || word.contains("--");
                    assert!(!is_technical, "{}: {word}", code.name());
                }
            }
        }
    }

    // An operator cannot find a setting in the config file by its label.
    #[test]
    fn the_command_line_names_the_setting() {
        let item = item(Condition::polls_limited("shop"));
        assert!(item.cure.contains(schema::labels::label("poll.every").unwrap()));
        assert!(item.advice().contains("`poll.every`") && item.note().contains("`poll.every`"));
    }

    // Readers search the manual for the words of a condition, so both must use the standard terms.
    #[test]
    fn no_condition_has_a_retired_word() {
        const RETIRED: &str = "book,books,booked,booking,not answer,answers,told,sold twice,kept back,\
            pack,packs,kit,kits,its place,the place,fault,cure,mend,authority,made anew,call limit,\
            low at,needs you,deliveries,credential ends";
        for code in Code::ALL {
            let spec = code.spec();
            let [text, fix] = [spec.text, spec.cure]
                .map(|template| fill(template, &|_| Some("2".to_owned()), str::to_owned).unwrap());
            let all = format!(" {} {text} {fix} ", group(spec.kind).title).to_lowercase();
            let words = all.replace(|c: char| !c.is_alphanumeric(), " ");
            for retired in RETIRED.split(',') {
                assert!(!words.contains(&format!(" {retired} ")), "{}: {retired}", code.name());
            }
        }
    }

    // A merchant finds a listing by its number, and a program needs the whole id.
    #[test]
    fn only_the_sentence_shortens_an_id() {
        let id = "gid://shopify/ProductVariant/42";
        let item = item(Condition::listing_unlinked("shop", "Mug", id));
        assert_eq!(item.text, "shop sells Mug in a listing that gets no quantity: 42.");
        assert_eq!(item.parameters["listing"], id);
    }

    // A SKU comes from a shop. It must neither fill a placeholder nor run in the shell that its command is pasted into.
    #[test]
    fn a_name_stays_text() {
        let sku = "<{channel}> 5' $(x)";
        let item = item(Condition::push_refused("shop", sku, "4711", "Mug").sku(sku));
        assert!(item.cure.contains("The listing of Mug is being removed"), "{}", item.cure);
        assert_eq!(item.text, format!("shop refuses the quantity of {sku}."));
        assert_eq!(
            item.command().unwrap(),
            r"stockraft channel push shop '<{channel}> 5'\'' $(x)'"
        );
    }

    // A command also talks to nodes of later releases.
    #[test]
    fn an_unknown_code_keeps_the_sentence_of_the_api() {
        for more in ["", r#","code":"flood""#, r#","code":"oversold""#] {
            let json = format!(r#"{{"id":"a","text":"It rains.","cure":"Wait."{more}}}"#);
            let item: AttentionItem = serde_json::from_str(&json).unwrap();
            assert_eq!(item.sentence(str::to_owned), "It rains.");
        }
    }
}
