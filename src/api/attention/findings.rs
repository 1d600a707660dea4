//! The kinds of items, and the list while it is made.

use std::collections::BTreeMap;

use state::{Data, Millis};

use base::clock::rfc3339;
use model::attention::{AttentionGroup, AttentionItem};

/// Characters of a foreign name, and of a foreign reason, that an item repeats.
const NAME_LEN_MAX: usize = 80;
const REASON_LEN_MAX: usize = 500;

/// The kinds of items, the most urgent first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ItemKind {
    NoMajority,
    Oversold,
    ShopDown,
    Credentials,
    NotUpdated,
    NotBooked,
    Refused,
    Difference,
    FeedHeld,
    FeedFailing,
    UnfinishedChange,
    OpenOrder,
    ErpDelivery,
    Unlinked,
    Uncounted,
    SecondWriter,
    Watching,
    UnsoldLocation,
    ShopWarning,
    Server,
    Setup,
    Table,
    Backup,
    Notification,
}

impl ItemKind {
    /// The kind's group, without items.
    #[rustfmt::skip]
    fn group(self) -> AttentionGroup {
        let (kind, title, command) = match self {
            Self::NoMajority => ("no_majority", "Nothing can be booked", "cluster status"),
            Self::Oversold => ("oversold", "Sold twice", "stock shortfalls"),
            Self::ShopDown => ("shop_down", "Shops that cannot be reached", "channel status CHANNEL"),
            Self::Credentials => ("credentials", "Shops that refuse the credentials", "channel connect CHANNEL"),
            Self::NotUpdated => ("not_updated", "Shops that are not updated", "channel resume CHANNEL"),
            Self::NotBooked => ("not_booked", "Could not be booked", "queue dlq|redrive deliveries"),
            Self::Refused => ("refused", "Quantities that a shop refuses", "channel push CHANNEL SKU"),
            Self::Difference => ("difference", "Differences to decide", "drift accept|reject ID"),
            Self::FeedHeld => ("feed_held", "Files that are held", "feed accept|reject FEED"),
            Self::FeedFailing => ("feed_failing", "Feeds that fail", "feed list"),
            Self::UnfinishedChange => ("unfinished_change", "Changes that broke off", "change undo ID"),
            Self::OpenOrder => ("open_order", "Orders that stay open", "order close CHANNEL ORDER"),
            Self::ErpDelivery => ("erp_delivery", "Deliveries that wait in the ERP", "order list --waiting"),
            Self::Unlinked => ("unlinked", "Listings without a link", "channel listings CHANNEL --unlinked"),
            Self::Uncounted => ("uncounted", "Stock that was never counted", "stock import FILE"),
            Self::SecondWriter => ("second_writer", "Another program sets quantities", "drift list"),
            Self::Watching => ("watching", "Shops that are only watched", "channel live CHANNEL"),
            Self::UnsoldLocation => ("unsold_location", "Stock that no shop sells", "stock get SKU"),
            Self::ShopWarning => ("shop_warning", "Other news of shops", "channel status CHANNEL"),
            Self::Server => ("server", "Servers", "cluster status"),
            Self::Setup => ("setup", "Certificates and settings", "doctor"),
            Self::Table => ("table", "Tables that are nearly full", "doctor"),
            Self::Backup => ("backup", "Backups", "check --config FILE"),
            Self::Notification => ("notification", "Messages that cannot be sent", "attention test"),
        };
        AttentionGroup {
            kind: kind.into(),
            title: title.into(),
            urgent: self <= Self::Refused,
            command: format!("stockraft {command}"),
            total: 0,
            items: Vec::new(),
        }
    }
}

/// The list while it is made.
pub(super) struct Findings {
    pub(super) limit: usize,
    pub(super) now: Millis,
    groups: BTreeMap<ItemKind, AttentionGroup>,
}

impl Findings {
    pub(super) const fn new(limit: usize, now: Millis) -> Self {
        Self { limit, now, groups: BTreeMap::new() }
    }

    /// Adds an item, unless one with its id is listed. The name of the kind is put before the id.
    pub(super) fn add(&mut self, kind: ItemKind, item: AttentionItem) {
        let group = self.groups.entry(kind).or_insert_with(|| kind.group());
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
        kind: ItemKind,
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
