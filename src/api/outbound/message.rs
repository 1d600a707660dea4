//! The text of a message.

use config::NotifyConfig;
use schema::attention::{AttentionItem, AttentionList};
use schema::changes::ChangeDetails;
use schema::channels::DriftDetails;
use schema::errors::worded;
use schema::labels::labelled;
use schema::stock::StockDetails;

/// Items of one kind that a message spells out.
const ITEMS_MAX: usize = 10;
/// Kinds that a subject names.
const SUBJECT_KINDS_MAX: usize = 3;

/// A message. Only its lines have foreign text.
pub struct Message<'a> {
    pub(crate) subject: String,
    sections: Vec<Section<'a>>,
    /// The lines of a message without items.
    text: Vec<String>,
    /// The last lines, with the link to the console.
    pub(crate) ending: String,
}

/// The sold-out products, the low products or the edits of a digest.
pub struct DigestSection<T> {
    pub count: usize,
    /// The first of them.
    pub first: Vec<T>,
}

impl<T> DigestSection<T> {
    /// The title, and a line for each entry. An empty section has no lines.
    fn lines(&self, title: &str, describe: impl Fn(&T) -> String) -> Vec<String> {
        if self.count == 0 {
            return Vec::new();
        }
        let mut lines = vec![title.to_string()];
        for entry in &self.first {
            lines.push(format!("• {}", describe(entry)).replace(char::is_control, " "));
        }
        let more = self.count.saturating_sub(self.first.len());
        lines.extend((more > 0).then(|| format!("• And {more} more.")));
        lines.push(String::new());
        lines
    }
}

fn stock_line(stock: &StockDetails) -> String {
    let name = stock
        .name
        .as_ref()
        .map_or_else(|| stock.sku.clone(), |name| format!("{name} ({})", stock.sku));
    format!("{name}: {} available, {} incoming", stock.for_sale(), stock.total.incoming)
}

fn edit_line(config: &NotifyConfig, change: &ChangeDetails) -> String {
    let ChangeDetails { id, name, summary, .. } = change;
    let page = config.console_url.as_ref().map_or_else(
        || "\"Changes\" in the console".to_string(),
        |url| format!("{url}/console/changes/change?id={id}"),
    );
    format!("{name}: {summary}. To undo, open {page}")
}

fn drift_line(drift: &DriftDetails) -> String {
    let DriftDetails { sku, channel, .. } = drift;
    let [on_sale, accepted, rejected] =
        [drift.on_sale, drift.if_accepted, drift.if_rejected].map(Option::unwrap_or_default);
    let accepted =
        drift.to_count().map_or_else(|| accepted.to_string(), |stock| format!("count {stock}"));
    format!(
        "{sku}: {channel} showed {} on {}. On sale now: {on_sale}. If the shop is right: {accepted}. If your stock is \
         right: {rejected}",
        drift.showed(),
        drift.time()
    )
}

/// The new items of one kind.
struct Section<'a> {
    title: &'a str,
    items: Vec<&'a AttentionItem>,
}

fn link(config: &NotifyConfig) -> String {
    let link = config.console_url.as_ref().map(|url| format!("{url}/console/attention"));
    link.unwrap_or_else(|| "the page \"Needs attention\" of the console".into())
}

impl<'a> Message<'a> {
    /// The message about the new items of a list.
    pub fn of(
        config: &NotifyConfig,
        list: &'a AttentionList,
        is_new: impl Fn(&AttentionItem) -> bool,
    ) -> Self {
        let sections = list.groups.iter().map(|group| Section {
            title: &group.title,
            items: group.items.iter().filter(|item| is_new(item)).collect(),
        });
        let sections: Vec<_> = sections.filter(|section| !section.items.is_empty()).collect();
        let name = |section: &Section<'_>| format!("{} ({})", section.title, section.items.len());
        let mut kinds: Vec<_> = sections.iter().take(SUBJECT_KINDS_MAX).map(name).collect();
        kinds.extend((sections.len() > SUBJECT_KINDS_MAX).then(|| "and more".into()));
        let subject = format!("stockraft needs attention: {}", kinds.join(", "));
        Self {
            subject,
            sections,
            text: Vec::new(),
            ending: format!("Open items: {}. See {}", list.total, link(config)),
        }
    }

    /// The digest of low stock, sold-out stock and edits in shops.
    #[must_use]
    pub fn digest(
        config: &NotifyConfig,
        out: &DigestSection<StockDetails>,
        low: &DigestSection<StockDetails>,
        edits: &DigestSection<ChangeDetails>,
        small: &DigestSection<DriftDetails>,
    ) -> Self {
        let mut text = out.lines("Sold out", stock_line);
        text.extend(low.lines("Low stock", stock_line));
        text.extend(edits.lines("Accepted edits", |change| edit_line(config, change)));
        text.extend(small.lines("Differences that raised no alert", drift_line));
        let edited = match (edits.count, small.count) {
            (0, 0) => "",
            (0, _) => ", and differences",
            _ => ", and accepted edits",
        };
        let link = config.console_url.as_ref().map(|url| format!("{url}/console/reorder"));
        let ending = format!(
            "To order more, see {}",
            link.as_deref().unwrap_or("\"Reorder\" in the console")
        );
        Self {
            subject: format!("stockraft: {} sold out, {} low{edited}", out.count, low.count),
            sections: Vec::new(),
            text,
            ending,
        }
    }

    /// The message that tests a recipient.
    #[must_use]
    pub fn test(config: &NotifyConfig) -> Self {
        let ending = format!(
            "Messages about items that need attention will come here. The whole list is at {}",
            link(config)
        );
        Self {
            subject: "stockraft: a test message".into(),
            sections: Vec::new(),
            text: Vec::new(),
            ending,
        }
    }

    /// The lines between the subject and the ending. A long message has the reasons and the fixes.
    pub(crate) fn lines(&self, is_long: bool) -> Vec<String> {
        let mut lines = self.text.clone();
        for Section { title, items } in &self.sections {
            lines.push((*title).to_string());
            for item in items.iter().take(ITEMS_MAX) {
                lines.push(format!("• {}", item.text));
                let reason = item.reason.iter().map(|reason| worded(reason, &item.reason_codes));
                let more = reason.map(|reason| format!("  Reason: {}", labelled(&reason)));
                let fix = labelled(&worded(&item.cure, &item.cure_codes));
                lines.extend(more.chain([format!("  {fix}")]).filter(|_| is_long));
                let parts = item.part_lines(if is_long { ITEMS_MAX } else { 1 });
                lines.extend(parts.iter().map(|part| format!("  - {part}")));
            }
            if items.len() > ITEMS_MAX {
                lines.push(format!("• And {} more.", items.len() - ITEMS_MAX));
            }
            lines.push(String::new());
        }
        lines
    }
}
