//! An audit's checks of *masters*: the systems whose numbers decide the stock of a location, such as an ERP, FBA or a feed.

use alloc::vec::Vec;

use records::changes::feeds::{FeedSource, StockFeed};

use super::Deviation;
use crate::ledger::Level;
use crate::listing::ListingId;
use crate::locations::Manager;
use crate::{Data, Engine};

impl Engine {
    /// Returns true if a channel is a master, and was not read since the last request for an audit.
    #[must_use]
    pub fn owes_reading(&self, channel: &str) -> bool {
        let audits = &self.data.audits;
        let read_for = audits.channels.get(channel).map_or(0, |audit| audit.reading.requested_at);
        read_for < audits.requested_at && self.is_polled_master(channel)
    }

    /// Returns true for an ERP without pushes, and for a polled channel from whose mirror a shop sells.
    #[must_use]
    pub fn is_polled_master(&self, name: &str) -> bool {
        let data = &self.data;
        let mut mirrors = data.location_kinds.mirrors.iter();
        let has_mirror = mirrors
            .any(|(at, mirror)| mirror.channel == name && data.shops_at(at).next().is_some());
        self.is_master(name)
            || has_mirror && data.channels.get(name).is_some_and(|one| one.definition.fetches)
    }

    /// The masters that can be read, and were not read since the last request for an audit.
    #[must_use]
    pub fn unread_masters(&self) -> Vec<Manager> {
        let data = &self.data;
        let channels = data.channels.keys().filter(|name| self.owes_reading(name));
        let feeds = data.changes.feeds().iter().filter(|(_, feed)| data.owes_file(feed));
        let feeds = feeds.map(|(name, _)| Manager::Feed(name.clone()));
        channels.cloned().map(Manager::Channel).chain(feeds).collect()
    }
}

impl Data {
    /// Returns true if a feed has a URL that was not fetched since the last request for an audit.
    #[must_use]
    pub fn owes_file(&self, feed: &StockFeed) -> bool {
        !matches!(feed.settings.source, FeedSource::Upload(_))
            && feed.tried.unwrap_or(feed.since) < self.audits.requested_at
    }

    /// The units of the open drift of an ERP's listing at a location.
    fn pushed_drift(&self, erp: &str, sku: &str, location: &str) -> Option<i64> {
        let (key, _) = self
            .listed_on(erp, sku)
            .find(|(key, listing)| self.sources_of(key, listing) == [location])?;
        Some(self.drifts.by_listing.get(&ListingId { key, sku: sku.into() })?.units)
    }

    /// The cause of a level's difference from its ERP, and the units on hand by the ERP, less pending shipments.
    #[must_use]
    pub fn audit_erp_level(
        &self,
        sku: &str,
        location: &str,
        level: &Level,
    ) -> Option<(Deviation, i64)> {
        let compared = level.compared.as_deref()?;
        self.channels.get(compared.channel.as_str()).filter(|erp| erp.leaving.is_none())?;
        let (deviation, expected) = match self.master_of(sku, location).and(compared.followed) {
            Some(followed) if followed.kept != 0 => {
                (Deviation::Rejected, (level.exact_on_hand() - followed.kept).floor())
            }
            Some(followed) if followed.is_written => {
                (Deviation::Written, compared.on_hand + compared.others_sum().floor())
            }
            None if compared.is_disputed && compared.is_listed => {
                (Deviation::Undecided, level.on_hand + compared.units)
            }
            None => {
                let units = self.pushed_drift(&compared.channel, sku, location)?;
                (Deviation::Undecided, level.on_hand + units)
            }
            Some(_) => return None,
        };
        (expected != level.on_hand).then_some((deviation, expected))
    }
}
