//! Numbers, times, names and addresses in templates. A view imports this module to use its filters.
#![expect(
    unreachable_pub,
    clippy::inline_always,
    clippy::unnecessary_wraps,
    clippy::unused_self,
    reason = "askama makes a method of a fixed form for each filter"
)]

use std::fmt::Display;

use askama::Values;
use askama::filters::{Html, Safe, escape};

use runtime::clock::parse_rfc3339;
pub(crate) use runtime::text::grouped;
use runtime::text::url_encoded;
use schema::attention::AttentionItem;
use schema::errors::CodedError;

/// Characters of a name in a row.
const SHORT_LEN: usize = 90;
/// Bytes of a day, such as `2026-12-31`.
const DAY_LEN: usize = 10;

/// The address of a page or an action below `/console/`. Fields without a value are left out.
pub(crate) fn address(path: &str, fields: &[(&str, &str)]) -> String {
    let filled: Vec<_> = fields.iter().filter(|(_, value)| !value.is_empty()).collect();
    let query = serde_urlencoded::to_string(filled).unwrap_or_default();
    format!("/console/{path}{}{query}", if query.is_empty() { "" } else { "?" })
}

/// A number with its noun: `1 order`, `1,250 orders`.
pub(crate) fn counted(number: impl Display, noun: &str) -> String {
    runtime::text::counted(grouped(number), noun)
}

/// A duration for people: `420 ms`, `2.1 s`, `3.5 h`. It is rounded up, so that "at most" stays true.
pub(crate) fn span(ms: u64) -> String {
    let units = [(86_400_000, "days"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let Some((unit_ms, unit)) = units.into_iter().find(|(unit_ms, _)| ms >= *unit_ms) else {
        return format!("{ms}\u{a0}ms");
    };
    let tenths = ms.div_ceil(unit_ms / 10);
    format!("{}.{}\u{a0}{unit}", tenths / 10, tenths % 10)
}

/// A foreign text for a sentence. Its direction of writing does not reach the words around it.
pub(crate) fn isolated(text: &str) -> String {
    if text.is_ascii() { text.into() } else { format!("\u{2068}{}\u{2069}", undirected(text)) }
}

/// A text of the API with a capital letter if it begins with a word, and a full stop. Its words stay as they are.
pub(crate) fn sentence(text: &str) -> String {
    let mut words = text.to_owned();
    let first = text.split(' ').next().unwrap_or_default().trim_end_matches([',', ':']);
    if first.bytes().all(|byte| byte.is_ascii_lowercase()) {
        words.get_mut(..1).map(str::make_ascii_uppercase);
    }
    if !words.ends_with(['.', '?', '!']) {
        words.push('.');
    }
    words
}

/// The text without the characters that set a direction of writing. With them, `12` can be made to read `21`.
fn undirected(text: &str) -> String {
    text.replace(|c| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'), "")
}

fn element(text: &str) -> askama::Result<String> {
    Ok(format!("<bdi>{}</bdi>", escape(undirected(text), Html)?))
}

/// Cuts the middle out of a long name, because its end tells variants apart.
fn shortened(name: &str) -> String {
    let len = name.chars().count();
    if len <= SHORT_LEN {
        return undirected(name);
    }
    let start: String = name.chars().take(SHORT_LEN / 2).collect();
    let end: String = name.chars().skip(len - SHORT_LEN / 4).collect();
    undirected(&format!("{start}…{end}"))
}

/// `{{ units|n }}`: see [`grouped`].
#[askama::filter_fn]
pub(crate) fn n(number: impl Display, _: &dyn Values) -> askama::Result<String> {
    Ok(grouped(number))
}

/// `{{ orders|of("order") }}`: see [`counted`].
#[askama::filter_fn]
pub(crate) fn of(number: impl Display, _: &dyn Values, noun: &str) -> askama::Result<String> {
    Ok(counted(number, noun))
}

/// `{{ name|text }}`: a text of a person or a shop, in its own direction of writing.
#[askama::filter_fn]
pub(crate) fn text(text: impl Display, _: &dyn Values) -> askama::Result<Safe<String>> {
    element(&text.to_string()).map(Safe)
}

/// `{{ name|short }}`: a name for a row, without its middle if it is very long.
#[askama::filter_fn]
pub(crate) fn short(name: impl Display, _: &dyn Values) -> askama::Result<String> {
    Ok(shortened(&name.to_string()))
}

/// `{{ sku|product(name.as_deref()) }}`: the name of a product, with its SKU beside it.
#[askama::filter_fn]
pub(crate) fn product(
    sku: impl Display,
    _: &dyn Values,
    name: Option<&'filter str>,
) -> askama::Result<Safe<String>> {
    let sku = sku.to_string();
    Ok(Safe(match name.filter(|name| *name != sku) {
        Some(name) => format!(
            "<strong>{}</strong> <small>{}</small>",
            element(&shortened(name))?,
            element(&sku)?
        ),
        None => format!("<strong>{}</strong>", element(&sku)?),
    }))
}

/// `{{ note|told }}`: a sentence of the API, with its times in the browser's zone.
#[askama::filter_fn]
pub(crate) fn told(text: impl Display, _: &dyn Values) -> askama::Result<Safe<String>> {
    with_times(&sentence(&crate::wording::labelled(&text.to_string())))
}

/// `{{ effect|timed }}`: a finished sentence, with its times in the browser's zone.
#[askama::filter_fn]
pub(crate) fn timed(text: impl Display, _: &dyn Values) -> askama::Result<Safe<String>> {
    with_times(&text.to_string())
}

/// `{{ reason|worded(item.reason_codes) }}`: an error in the words for its codes.
#[askama::filter_fn]
pub(crate) fn worded(
    text: impl Display,
    _: &dyn Values,
    codes: &'filter [CodedError],
) -> askama::Result<String> {
    Ok(schema::errors::worded(&text.to_string(), codes))
}

/// `{{ reason|labelled }}`: an error or a fix, with labels in place of setting keys.
#[askama::filter_fn]
pub(crate) fn labelled(text: impl Display, _: &dyn Values) -> askama::Result<String> {
    Ok(crate::wording::labelled(&text.to_string()))
}

/// `{{ fix|with_code }}`: a text for operators, with the parts between backticks as code.
#[askama::filter_fn]
pub(crate) fn with_code(text: impl Display, _: &dyn Values) -> askama::Result<Safe<String>> {
    code_spans(&text.to_string()).map(Safe)
}

fn code_spans(words: &str) -> askama::Result<String> {
    let mut html = element(words)?;
    while html.matches('`').count() >= 2 {
        html = html.replacen('`', "<code>", 1).replacen('`', "</code>", 1);
    }
    Ok(html)
}

/// `{{ item|fact }}`: the sentence of a condition, made from its code and its parameters.
#[askama::filter_fn]
pub(crate) fn fact(item: &AttentionItem, _: &dyn Values) -> askama::Result<Safe<String>> {
    let mut shown = item.clone();
    // The id of a listing stands in only for a product without a name.
    if shown.parameters.contains_key("product") {
        shown.parameters.remove("listing");
    }
    // The alert links to the tab Locations, which has the name in place of this id.
    shown.parameters.remove("place");
    if let Some(server) = shown.parameters.get_mut("server") {
        *server = server.replace("(node ", "(no. ");
    }
    with_times(&shown.sentence(|number| grouped(number)))
}

fn with_times(text: &str) -> askama::Result<Safe<String>> {
    let text = escape(undirected(text), Html)?.to_string();
    // A SKU or a reference may look like a day, so a day needs its preposition.
    let mut expects_day = false;
    let word = |word: &str| {
        let time = word.trim_end_matches([' ', '.', ',', ':', ';', ')']);
        let is_day =
            expects_day && time.len() == DAY_LEN && time.parse::<jiff::civil::Date>().is_ok();
        expects_day = matches!(word, "on " | "since " | "until " | "due ");
        if is_day || time.ends_with('Z') && parse_rfc3339(time).is_ok() {
            word.replace(time, &format!("<time datetime=\"{time}\">{time}</time>"))
        } else {
            word.into()
        }
    };
    Ok(Safe(text.split_inclusive(' ').map(word).collect()))
}

/// `{{ placed|time }}`: a time or a day of the API. The script writes it in the browser's zone.
#[askama::filter_fn]
pub(crate) fn time(time: impl Display, _: &dyn Values) -> askama::Result<Safe<String>> {
    Ok(Safe(format!("<time datetime=\"{0}\">{0}</time>", escape(time, Html)?)))
}

/// `?sku={{ sku|q }}`: a value in a query.
#[askama::filter_fn]
pub(crate) fn q(value: impl Display, _: &dyn Values) -> askama::Result<String> {
    Ok(url_encoded(&value.to_string()).to_string())
}

#[cfg(test)]
mod tests {
    use askama::Template;

    use crate::filters;
    use schema::attention::AttentionItem;
    use schema::conditions::Code;

    #[derive(Template)]
    #[template(ext = "html", source = "{{ name|text }} {{ units|n }} {{ name|q }}")]
    struct Row<'a> {
        name: &'a str,
        units: i64,
    }

    #[derive(Template)]
    #[template(ext = "html", source = "{{ item|fact }}")]
    struct Fact {
        item: AttentionItem,
    }

    // A merchant would read an id of 16 digits, or not learn which listing is meant.
    #[test]
    fn a_listing_has_an_id_only_without_a_name() {
        let mut item =
            AttentionItem { code: Code::ListingUnlinked.into(), ..AttentionItem::default() };
        item.parameters.insert("channel".into(), "shop".into());
        item.parameters.insert("listing".into(), "42".into());
        let nameless = Fact { item: item.clone() }.render().unwrap();
        assert_eq!(nameless, "shop sells a listing that gets no quantity: 42.");
        item.parameters.insert("product".into(), "Mug".into());
        let named = Fact { item }.render().unwrap();
        assert_eq!(named, "shop sells Mug in a listing that gets no quantity.");
    }

    // Only System may speak of nodes and the cluster.
    #[test]
    fn a_server_is_not_called_a_node() {
        let mut item = AttentionItem { code: Code::MemberDown.into(), ..AttentionItem::default() };
        item.parameters.insert("server".into(), "The server us (node 2)".into());
        item.parameters.insert("needed".into(), "2".into());
        let text = Fact { item }.render().unwrap();
        assert!(text.starts_with("The server us (no. 2) does not respond."), "{text}");
        assert!(text.ends_with("that needs 2 servers."), "{text}");
    }

    // An alert would have its own date format, or rewrite a reference.
    #[test]
    fn a_day_in_a_sentence_is_marked() {
        assert_eq!(
            filters::with_times("2026-01-02 expires on 2026-03-04.").unwrap().0,
            "2026-01-02 expires on <time datetime=\"2026-03-04\">2026-03-04</time>."
        );
    }

    // A product's name comes from a shop, and could run a script or turn the number beside it around.
    #[test]
    fn a_name_stays_text() {
        let row = Row { name: "<b>\u{202e}&", units: -1_234_567 }.render().unwrap();
        assert_eq!(row, "<bdi>&#60;b&#62;&#38;</bdi> −1,234,567 %3Cb%3E%E2%80%AE%26");
    }
}
