//! Why a channel shows less or more than its target, in words.

use std::collections::BTreeSet;

use state::allocation::{Other, RaiseLimit};
use state::listing::Class;
use state::sync::unshipped::resalable;

use super::{ExplainPath, listing_name};
use crate::channels::awaited;
use inventory::stock::off_sale;
use runtime::clock::rfc3339;
use schema::off_sale::OffSaleUnits;

const DUE: &str = "it is due, and waits for its turn";
pub(super) const UNSHIPPED: &str =
    "the shop may put the units of its open orders back on sale when they ship";

impl ExplainPath<'_> {
    /// The units of the listing's stock that are off sale.
    pub(super) fn off_sale(&self, others: &[Other]) -> Vec<OffSaleUnits> {
        let mut listed = BTreeSet::from([(self.channel, self.sku)]);
        listed.extend(others.iter().map(|other| (other.key.channel(), other.sku.as_str())));
        let mut all = Vec::new();
        for (channel, sku) in listed {
            all.extend(off_sale::of_listings(self.data, channel, sku));
        }
        for (part, _) in self.data.stocked_parts(self.sku) {
            all.extend(
                self.sources.iter().filter_map(|at| off_sale::of_level(self.data, &part, at)),
            );
        }
        all
    }

    /// The units held back because channels show fewer of them and their orders have not arrived.
    fn missing(&self, others: &[Other]) -> Option<String> {
        let own = (self.listing.missing() > 0).then(|| (self.listing.missing(), self.channel));
        let others = others.iter().filter(|other| other.missing > 0);
        let since = others.clone().filter_map(|Other { key, sku, .. }| {
            self.data
                .listing(key.channel(), &key.name(sku))?
                .discrepancy
                .unexplained()
                .missing_since()
        });
        let since =
            since.chain(self.listing.discrepancy.unexplained().missing_since()).min().map(rfc3339);
        let others = others.map(|other| (other.missing, other.key.channel()));
        let found = own.into_iter().chain(others).map(|(units, at)| format!("{units} at {at}"));
        let found: Vec<String> = found.collect();
        let since = since.map(|since| format!(" since {since}")).unwrap_or_default();
        (!found.is_empty()).then(|| {
            format!(
                "units are gone from a shop, and their orders are awaited{since}: {}",
                found.join(", ")
            )
        })
    }

    /// The units that other channels hold.
    fn held(&self, others: &[Other]) -> Option<String> {
        let held = others.iter().filter(|other| other.held > 0);
        let own = (self.withheld > 0).then(|| format!("{} at {}", self.withheld, self.channel));
        let held: Vec<String> = held
            .map(|other| format!("{} at {}", other.held, self.name_of(other)))
            .chain(own)
            .collect();
        let reason = "units are held for unpaid orders, drafts or undecided edits, or set aside";
        (!held.is_empty()).then(|| format!("{reason}: {}", held.join(", ")))
    }

    /// The units by which shipments may raise the listing, if any.
    pub(super) fn resalable(&self) -> Option<i64> {
        let units = resalable(self.data.channels.get(self.channel)?, self.listing);
        (units > 0).then_some(units)
    }

    /// The name of another listing in a sentence.
    fn name_of(&self, other: &Other) -> String {
        let (at, sku) = (other.key.channel(), &other.sku);
        if sku != self.sku {
            format!("{at} ({sku})")
        } else if at == self.channel {
            let sibling = self.data.listing(at, &other.key.name(sku));
            let title = sibling.and_then(|sibling| listing_name(self.data, at, &sibling));
            let title = title.map(|title| format!(": {title}")).unwrap_or_default();
            format!("{at} (another listing{title})")
        } else {
            at.to_string()
        }
    }

    /// The reason why the channel shows less than its target, and since when.
    pub(super) fn not_raised(&self, others: &[Other]) -> Option<String> {
        let Self { listing, allocation, .. } = self;
        let shown = listing.range.shown().unwrap_or(0).max(0);
        if let Some(closed) = self.closed() {
            return (shown == 0).then(|| format!("it shows {closed}"));
        }
        if listing.discrepancy.is_uncounted() && listing.discrepancy.uncounted_units().is_none() {
            return Some(format!(
                "the shop showed {shown} when it was first read, and this SKU was never counted: import a \
                 level, record an adjustment, or accept the shop's quantity in the attention list"
            ));
        }
        if allocation.room == RaiseLimit::Disputed {
            return Some("it had another quantity than the stock here before updates began, and keeps it: decide on the \
                 difference in the attention list".into());
        }
        if allocation.uncapped <= shown {
            let reason = self
                .missing(others)
                .or_else(|| self.held(others))
                .or_else(|| self.resalable().map(|units| format!("{UNSHIPPED}: {units}")));
            return if allocation.available_to_sell > shown { reason } else { None };
        }
        Some(self.with_time(self.not_pushed().unwrap_or_else(|| self.no_room(others))))
    }

    /// The reason why the channel shows more than its target, and since when.
    pub(super) fn not_lowered(&self) -> Option<String> {
        let Self { listing, allocation, .. } = self;
        let shown = listing.range.shown()?;
        if listing.discrepancy.is_uncounted() && listing.discrepancy.uncounted_units().is_none() {
            return None;
        }
        if shown <= allocation.desired {
            // A lost push may have set more than the last reading found.
            let push = listing.range.unanswered().filter(|push| push.max > allocation.desired)?;
            let (max, until) = (push.max, rfc3339(push.until));
            return Some(format!(
                "an update had no response, so it may show up to {max} until {until}"
            ));
        }
        let reason = self.not_pushed().unwrap_or_else(|| DUE.into());
        Some(
            self.with_time(format!("it shows {shown} instead of {}: {reason}", allocation.desired)),
        )
    }

    fn with_time(&self, reason: String) -> String {
        let listing = self.listing;
        let waits = listing.push.in_flight().map(|push| push.stale).or(listing.push.stale());
        let failed_at = listing.push.error().map(|_| listing.push.failed_at());
        match failed_at.or(waits.map(|stale| stale.since)) {
            Some(since) => format!("{reason} (since {})", rfc3339(since)),
            None => reason,
        }
    }

    /// The reason why no quantity gets to the listing now, if there is one.
    fn not_pushed(&self) -> Option<String> {
        let Self { data, channel, listing, allocation, .. } = self;
        let channel = data.channels.get(*channel)?;
        if let Some(error) = &listing.push.error() {
            return Some(format!("the last update failed: {error}. Fix that, and try again"));
        }
        if !channel.definition.pushes {
            return Some("this shop gets no quantities".into());
        }
        if channel.definition.shadow {
            let desired = allocation.desired;
            return Some(format!("the shop is only watched: going live would set it to {desired}"));
        }
        if let Some(paused) = channel.paused.as_ref()
            && channel.is_paused(data.now)
        {
            return Some(format!("the shop is paused: {}", paused.reason));
        }
        if !channel
            .has_calls_for(listing.push.stale().map_or(Class::Sale, |stale| stale.class), data.now)
        {
            let rest = if channel.has_calls_for(Class::Sale, data.now) {
                ", except those that are kept for sales"
            } else {
                ""
            };
            return Some(format!(
                "the {} calls of today are used up{rest}",
                channel.definition.per_day
            ));
        }
        if channel.owner.is_none() {
            return Some("no server updates it yet".into());
        }
        if let Some(reason) = self.call_error {
            return Some(format!("its quantity cannot be set or read: {reason}"));
        }
        if listing.range.shown().is_none() {
            return Some("it was never read, which comes first".into());
        }
        if listing.range.must_read() {
            return Some("what it shows is not certain; it is read back first".into());
        }
        if let Some(push) = listing.push.in_flight() {
            return Some(format!("an update of {} has no response yet", push.quantity));
        }
        listing.paused_for(allocation.desired).map(|until| {
            format!(
                "another program writes its number again after each update; the next one is at {}. Switch off the stock \
                 sync of other apps there",
                rfc3339(until)
            )
        })
    }

    /// The reason why a raise waits, although the channel would take it.
    fn no_room(&self, others: &[Other]) -> String {
        let Self { data, listing, allocation, .. } = self;
        let shown = listing.range.shown().unwrap_or(0).max(0);
        let name = |other: &Other| self.name_of(other);
        match allocation.room {
            RaiseLimit::Unknown => {
                let never: Vec<String> =
                    others.iter().filter(|o| o.exposure.is_none()).map(name).collect();
                format!("nobody knows what may be sold at {}: never read", never.join(", "))
            }
            RaiseLimit::To(room) if room <= shown => {
                let sold = others.iter().filter(|other| other.exposure.unwrap_or(0) > 0);
                let sold =
                    sold.map(|other| format!("{} at {}", other.exposure.unwrap_or(0), name(other)));
                let sold: Vec<String> = sold.collect();
                format!(
                    "what may still be sold elsewhere leaves room for {} in all: {}; it waits until they show less \
                     and have confirmed it",
                    room.max(0),
                    sold.join(", ")
                )
            }
            RaiseLimit::To(room) if listing.awaits_lost_push(room) => {
                let until = rfc3339(listing.range.unanswered().map_or(data.now, |push| push.until));
                format!("an update or feed had no response, and may still be applied until {until}")
            }
            RaiseLimit::Doubtful(room) if room <= shown => {
                "an update had no response, so units that are gone there may be sold".into()
            }
            RaiseLimit::OrdersUnread => "it is not raised until its orders can be read".into(),
            RaiseLimit::Restored => awaited(data).unwrap_or_default(),
            _ => DUE.into(),
        }
    }
}
