//! The groups of items, and the list while it is made.

use std::collections::BTreeMap;

use state::{Data, Millis};

use base::clock::rfc3339;
use model::attention::{AttentionGroup, AttentionItem, AttentionKind};

/// Characters of a foreign name, and of a foreign reason, that an item repeats.
const NAME_LEN_MAX: usize = 80;
const REASON_LEN_MAX: usize = 500;

/// The kind's group, without items.
#[rustfmt::skip]
fn group(kind: AttentionKind) -> AttentionGroup {
    let (title, command) = match kind {
        AttentionKind::NoMajority => ("Nothing can be booked", "cluster status"),
        AttentionKind::Oversold => ("Sold twice", "stock shortfalls"),
        AttentionKind::ShopDown => ("Shops that cannot be reached", "channel status CHANNEL"),
        AttentionKind::Credentials => ("Shops that refuse the credentials", "channel connect CHANNEL"),
        AttentionKind::NotUpdated => ("Shops that are not updated", "channel resume CHANNEL"),
        AttentionKind::NotBooked => ("Could not be booked", "queue dlq|redrive deliveries"),
        AttentionKind::Refused => ("Quantities that a shop refuses", "channel push CHANNEL SKU"),
        AttentionKind::Difference => ("Differences to decide", "drift accept|reject ID"),
        AttentionKind::FeedHeld => ("Files that are held", "feed accept|reject FEED"),
        AttentionKind::FeedFailing => ("Feeds that fail", "feed list"),
        AttentionKind::UnfinishedChange => ("Changes that broke off", "change undo ID"),
        AttentionKind::OpenOrder => ("Orders that stay open", "order close CHANNEL ORDER"),
        AttentionKind::ErpDelivery => ("Deliveries that wait in the ERP", "order list --waiting"),
        AttentionKind::Unlinked => ("Listings without a link", "channel listings CHANNEL --unlinked"),
        AttentionKind::Uncounted => ("Stock that was never counted", "stock import FILE"),
        AttentionKind::SecondWriter => ("Another program sets quantities", "drift list"),
        AttentionKind::Watching => ("Shops that are only watched", "channel live CHANNEL"),
        AttentionKind::UnsoldLocation => ("Stock that no shop sells", "stock get SKU"),
        AttentionKind::ShopWarning => ("Other news of shops", "channel status CHANNEL"),
        AttentionKind::Server => ("Servers", "cluster status"),
        AttentionKind::Setup => ("Certificates and settings", "doctor"),
        AttentionKind::Table => ("Tables that are nearly full", "doctor"),
        AttentionKind::Backup => ("Backups", "check --config FILE"),
        AttentionKind::Notification => ("Messages that cannot be sent", "attention test"),
    };
    AttentionGroup {
        kind: kind.into(),
        title: title.into(),
        urgent: kind <= AttentionKind::Refused,
        command: format!("stockraft {command}"),
        total: 0,
        items: Vec::new(),
    }
}

/// The list while it is made.
pub(super) struct Findings {
    pub(super) limit: usize,
    pub(super) now: Millis,
    groups: BTreeMap<AttentionKind, AttentionGroup>,
}

impl Findings {
    pub(super) const fn new(limit: usize, now: Millis) -> Self {
        Self { limit, now, groups: BTreeMap::new() }
    }

    /// Adds an item, unless one with its id is listed. The name of the kind is put before the id.
    pub(super) fn add(&mut self, kind: AttentionKind, item: AttentionItem) {
        let group = self.groups.entry(kind).or_insert_with(|| group(kind));
        let id = format!("{}/{}", group.kind, item.id);
        if group.items.iter().any(|known| known.id == id) {
            return;
        }
        group.total += 1;
        if group.items.len() < self.limit {
            let reason = item.reason.map(|reason| foreign(&reason, REASON_LEN_MAX));
            group.items.push(AttentionItem { id, reason, ..item });
        }
    }

    /// Adds the first of `total` items, and counts the others without making them.
    pub(super) fn add_first(
        &mut self,
        kind: AttentionKind,
        total: usize,
        items: impl Iterator<Item = AttentionItem>,
    ) {
        for item in items.take(self.limit) {
            self.add(kind, item);
        }
        if let Some(group) = self.groups.get_mut(&kind) {
            group.total += total.saturating_sub(self.limit);
        }
    }

    pub(super) fn into_groups(self) -> Vec<AttentionGroup> {
        self.groups.into_values().collect()
    }
}

/// An item that is about nothing yet. `id` tells it from the others of its kind.
pub(super) fn item(id: &str, since: Option<Millis>, text: String, cure: &str) -> AttentionItem {
    let (id, cure, since) = (id.into(), cure.into(), since.map(rfc3339));
    AttentionItem { id, text, cure, since, ..AttentionItem::default() }
}

/// A foreign name for a sentence.
pub(super) fn named(name: &str) -> String {
    foreign(name, NAME_LEN_MAX)
}

/// A SKU for a sentence, with its name if it has one.
pub(super) fn product(data: &Data, sku: &str) -> String {
    let name = data.description(sku).name.filter(|name| name != sku);
    name.map_or_else(|| named(sku), |name| format!("{} ({})", named(&name), named(sku)))
}

/// A foreign text as one bounded line, whose direction of writing does not reach the words around it.
fn foreign(text: &str, len_max: usize) -> String {
    let turns = |c: &char| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let breaks = |c: char| c.is_control() || matches!(c, '\u{2028}' | '\u{2029}');
    let mut chars = text.chars().filter(|c| !turns(c)).map(|c| if breaks(c) { ' ' } else { c });
    let mut line: String = chars.by_ref().take(len_max).collect();
    line.extend(chars.next().map(|_| '…'));
    let is_right_to_left =
        |c: char| matches!(c, '\u{590}'..='\u{8ff}' | '\u{200f}' | '\u{fb1d}'..='\u{fefc}');
    if line.contains(is_right_to_left) { format!("\u{200e}{line}\u{200e}") } else { line }
}
