//! An index of listings by channel and time, such as the deadline of a push or the time of a retry.

use alloc::collections::{BTreeMap, BTreeSet};

use crate::listing::ListingId;
use crate::{Id, Millis};

/// Waiting listings, by channel and time. The index is not part of a snapshot, and is rebuilt after
/// a restart. A listing's [name](crate::listing::ListingKey::name) is its SKU, plus a slot if the
/// SKU has an earlier listing on the channel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DueListings(BTreeMap<Id, BTreeSet<(Millis, Id)>>);

impl DueListings {
    /// The listings of a channel, the earliest first.
    pub fn of(&self, channel: &str) -> impl Iterator<Item = (Millis, &str)> {
        let places = self.0.get(channel).into_iter().flatten();
        places.map(|(time, name)| (*time, name.as_str()))
    }

    /// The number of listings of a channel that wait.
    #[must_use]
    pub fn count(&self, channel: &str) -> usize {
        self.0.get(channel).map_or(0, BTreeSet::len)
    }

    /// The earliest listing of all channels: its time, channel and name.
    #[must_use]
    pub fn first(&self) -> Option<(Millis, &str, &str)> {
        let firsts = self.0.iter().filter_map(|(channel, places)| {
            places.first().map(|(time, name)| (*time, channel.as_str(), name.as_str()))
        });
        firsts.min()
    }

    /// Moves a listing from the time `before` to the time `after`. `None` means no entry.
    pub(crate) fn change(&mut self, id: &ListingId, before: Option<Millis>, after: Option<Millis>) {
        if before == after {
            return;
        }
        let ListingId { key, sku } = id;
        let name = key.name(sku);
        let places = self.0.entry(key.channel().into()).or_default();
        if let Some(deadline) = before {
            places.remove(&(deadline, name.clone()));
        }
        if let Some(deadline) = after {
            places.insert((deadline, name));
        }
    }
}
