//! Compares the stock on hand in an ERP with the ledger's, unless the ERP is the [master](super::master).
//!
//! A poll reports the ERP's movements first and its quantities last. A movement in between is in the quantity and not
//! in the ledger yet. So only a difference that two polls find counts:
//!
//! - After a count in the ERP, the ledger takes the ERP's quantity. The count's own movement is only the difference to
//!   what the ERP had before, and the ledger may have had another quantity.
//! - After movements of parts of units, the ledger takes a difference that their rounding explains.
//! - Otherwise it is a [drift](crate::sync::drift) once it has lasted so long that no report of a shipment is still to come.
//!
//! Each *level*, a SKU at a location, stores its last `Comparison`. A *drift* is a difference that
//! is listed for a person to decide. No push of the ledger's quantity overwrites a *disputed*
//! difference. `others` are the movements from outside the ERP since both last agreed.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::channel::Channel;
use records::notices::NoticeEvent;
use types::erp::OnHand;

use super::ErpChannel;
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{Comparison, Level, LevelCount, MovementKind};
use crate::limits::{COUNT_POLLS_MS, LEVEL_MAX};
use crate::listing::{Evidence, ListingId, ListingKey};
use crate::stock::booking::NewMovement;
use crate::{Amount, Id, Millis, Reply};

pub use records::erp::comparison::DifferenceCause;

impl Data {
    /// Returns true if a product of an ERP has the whole stock of a SKU. A kit has none, and a SKU that is mapped to
    /// several products has the stock of all.
    pub(crate) fn is_comparable(&self, channel: &str, listing: &str, sku: &str) -> bool {
        self.kits.components(sku).is_none()
            && self.listed_on(channel, sku).all(|(_, entry)| entry.get().spec.id == listing)
    }
}

impl Engine {
    /// The SKU of a row, if the row can change its comparison.
    pub(super) fn compared_sku(
        &self,
        channel: &str,
        row: &OnHand,
        began: Millis,
    ) -> Option<String> {
        let data = &self.data;
        let channel_state =
            data.channels.get(channel).filter(|channel| channel.definition.shows_on_hand())?;
        let sku = data.names.resolve(channel, Some(&row.listing), row.sku.as_deref())?;
        data.stock.get(sku.as_str())?;
        let level = data.level(&sku, &row.location);
        if !data.is_comparable(channel, &row.listing, &sku) {
            return level?.compared_with(channel).map(|_| sku.clone());
        }
        let is_opening =
            channel_state.erp.opening.is_some() && !data.is_counted(&sku, &row.location);
        let is_opening = is_opening || channel_state.erp.counts_all();
        let is_news =
            match level.as_ref().and_then(|level| Some((level, level.compared_with(channel)?))) {
                Some((level, compared)) => {
                    (compared.on_hand, compared.difference())
                        != (row.units.floor(), row.units - level.exact_on_hand())
                        || compared.units != row.units.floor().saturating_sub(level.on_hand)
                        || compared.counted.is_some()
                        || compared.followed.is_some()
                        || compared.rounding_error(channel_state).is_some()
                        || compared.has_lasted(began)
                        || compared.is_overruled(&channel_state.erp)
                }
                None => level.is_some() || row.units != 0,
            };
        (is_news || is_opening).then_some(sku)
    }

    /// Compares a row of a poll that began at this time.
    pub(crate) fn compare(&mut self, work: &mut Work, channel: &str, row: &OnHand, began: Millis) {
        let Some(sku) = self.compared_sku(channel, row, began) else { return };
        let Some(channel_state) = self.data.channels.get(channel) else { return };
        let (now, location) = (work.stamp.now, row.location.as_str());
        if !self.data.is_comparable(channel, &row.listing, &sku) {
            self.end_dispute(work, &sku, location);
            self.stock_mut(&sku).levels.entry(location).compared = None;
            return work.touch(&sku, None);
        }
        let is_opening =
            channel_state.erp.opening.is_some() && !self.data.is_counted(&sku, location);
        let is_opening = is_opening || channel_state.erp.counts_all();
        // Readings find the differences of a listing that is pushed.
        let is_pushed = channel_state.definition.receives_pushes()
            && self
                .listed_at(&sku, location)
                .iter()
                .any(|ListingId { key, .. }| key.channel() == channel);
        let erp = channel_state.erp;
        // A future master keeps the decision as a rejection.
        let can_overrule = channel_state.definition.pushes;
        self.comparison(channel, &sku, location, |compared| compared.followed = None);
        if can_overrule
            && self.comparison(channel, &sku, location, |compared| compared.is_overruled(&erp))
        {
            self.end_dispute(work, &sku, location);
        }
        let on_hand = row.units.floor().clamp(-LEVEL_MAX, LEVEL_MAX);
        let own = self.data.level(&sku, location).unwrap_or_default().exact_on_hand();
        let (units, remainder) = (on_hand - own.floor(), row.units.remainder() - own.remainder());
        let (compared, is_same) = self.comparison(channel, &sku, location, |compared| {
            let is_changed = (compared.units, compared.remainder) != (units, remainder);
            let is_same = !is_changed && compared.since <= began;
            (compared.on_hand, compared.remainder) = (on_hand, remainder);
            if is_changed {
                compared.is_disputed = units != 0 && (compared.is_disputed || !is_pushed);
                (compared.units, compared.since, compared.is_listed) = (units, now, false);
            }
            (compared.clone(), is_same)
        });
        let id = ListingId {
            key: ListingKey::of_location(channel, location),
            sku: Id::from(sku.as_str()),
        };
        let channel_state = self.data.channels.get(channel);
        let error = channel_state.and_then(|channel| compared.rounding_error(channel));
        let (is_rounded, error) = (error.is_some(), error.unwrap_or_default());
        match compared.counted {
            Some(at) if is_same => self.take_count(work, &id, location, at),
            Some(at) if now < at + COUNT_POLLS_MS => self.request_poll(channel, now),
            None if is_opening => self.record_count(channel, &sku, location, now),
            None if is_rounded && is_same => self.correct_rounding(work, &id, location, error),
            None if is_rounded => self.request_poll(channel, now),
            None if units == 0 => {
                if remainder == 0 || compared.others_sum().is_whole() {
                    self.comparison(channel, &sku, location, |compared| compared.others.clear());
                }
                self.data.forget_drift(&id);
            }
            None if compared.has_lasted(began) => {
                self.comparison(channel, &sku, location, |compared| compared.is_listed = true);
                self.data.put_drift(&id, units, compared.since);
                let event = NoticeEvent::Drift { channel: channel.to_string(), units };
                work.notices.push((sku.clone(), event));
            }
            _ => {}
        }
        work.touch(&sku, None);
    }

    /// Changes the comparison of a level. A new one begins without a difference.
    fn comparison<T>(
        &mut self,
        channel: &str,
        sku: &str,
        location: &str,
        change: impl FnOnce(&mut Comparison) -> T,
    ) -> T {
        let since = self.data.now;
        let mut level = self.stock_mut(sku).levels.entry(location);
        level.compared.take_if(|compared| compared.channel != channel);
        let (channel, on_hand) = (channel.into(), level.on_hand);
        let new = || Comparison { channel, on_hand, since, ..Comparison::default() }.into();
        change(level.compared.get_or_insert_with(new))
    }

    /// Notes that a SKU was counted in an ERP at a time, so that the ledger takes its quantity.
    pub(crate) fn record_count(&mut self, channel: &str, sku: &str, location: &str, at: Millis) {
        let now = self.data.now;
        self.comparison(channel, sku, location, |compared| {
            (compared.counted, compared.since) = (compared.counted.max(Some(at.min(now))), now);
        });
        if self.data.master_of(sku, location).is_some() {
            // The node reads the stock of each product that has moved.
            return self.record_master_move((sku, location));
        }
        self.request_poll(channel, now);
    }

    /// Ends the comparisons of a SKU whose product in an ERP stands for another SKU now. A count that waits goes with it.
    pub(crate) fn pass_comparisons(&mut self, channel: &str, from: &Id, to: &str) {
        let stock = self.data.stock.get(from);
        let levels = stock.into_iter().flat_map(|stock| stock.levels.iter());
        let compared =
            levels.filter_map(|(at, level)| Some((at, level.compared_with(channel)?.counted)));
        for (location, counted) in compared.collect::<Vec<_>>() {
            self.data.forget_drift(&ListingId {
                key: ListingKey::of_location(channel, &location),
                sku: from.clone(),
            });
            self.stock_mut(from).levels.entry(&location).compared = None;
            if let Some(at) = counted {
                self.record_count(channel, to, &location, at);
            }
        }
    }

    /// Notes once that a movement of a product was rounded.
    pub(crate) fn record_rounded(
        &mut self,
        work: &Work,
        (channel, id): (&str, &str),
        (listing, code): (&str, Option<&str>),
        location: &str,
        is_arrival: bool,
    ) {
        let sku = self.data.names.resolve(channel, Some(listing), code);
        let Some(sku) = sku.filter(|sku| self.data.stock.get(sku.as_str()).is_some()) else {
            return;
        };
        if self.is_move_recorded(channel, id).is_none()
            && self.data.is_comparable(channel, listing, &sku)
            && !self.data.can_be_master(channel)
        {
            self.record_reported_move(work, channel, id, true);
            self.comparison(channel, &sku, location, |compared| {
                // The ledger lacks up to a unit of it. If a kit's line has booked it, only the ERP's own rounding is left.
                let [min, max] = compared.rounded.get_or_insert_default();
                *min -= if is_arrival { Amount::ERP_STEP } else { Amount::ONE };
                *max += if is_arrival { Amount::ONE } else { Amount::ERP_STEP };
            });
        }
    }

    /// Books the units to which the parts of rounded movements add up.
    fn correct_rounding(&mut self, work: &mut Work, id: &ListingId, location: &str, error: Amount) {
        let (channel, sku) = (id.channel(), id.sku.as_str());
        let own = self.data.level(sku, location).unwrap_or_default().remainders().on_hand;
        let units = (own + error).floor();
        self.comparison(channel, sku, location, |compared| {
            (compared.units, compared.rounded) = (compared.units - units, None);
            compared.remainder -= error - units;
            compared.is_disputed &= compared.units != 0;
        });
        let cause = alloc::format!("{channel}:stock");
        let movement = NewMovement {
            channel: Some(channel),
            is_reported: true,
            reason: Some("parts of units were moved in the ERP"),
            ..NewMovement::new(work, MovementKind::Adjustment, sku, 0, location, &cause)
                .of_amount(error)
        };
        if error != 0 && self.record_and_observe(work, &movement).is_ok() {
            self.data.forget_drift(id);
        }
    }

    pub(super) fn request_poll(&mut self, channel: &str, now: Millis) {
        if let Some(channel) = self.data.channel_mut(channel) {
            channel.erp.poll_at = now;
        }
    }

    /// Sets a level to the ERP's quantity. Movements of others after the count stay, unless the ERP gets them too.
    fn take_count(&mut self, work: &mut Work, id: &ListingId, location: &str, at: Millis) {
        let (channel, sku) = (id.channel(), id.sku.as_str());
        let gets_others = self.data.channels.get(channel).is_some_and(Channel::gets_others);
        // An ERP that gets the movements of others also gets the late ones, so its count does not include them.
        let is_timed = self.is_count_timed(channel);
        let is_newer = |count: LevelCount| count.at / 1_000 > at / 1_000;
        if is_timed && self.data.standing_count(sku, location).is_some_and(is_newer) {
            return self.comparison(channel, sku, location, |compared| compared.counted = None);
        }
        let quantity = self.comparison(channel, sku, location, |compared| {
            // An ERP's times are whole seconds.
            compared.others.retain(|other| other.at / 1_000 > at / 1_000 && !gets_others);
            let later = compared.others_sum().clamp((-LEVEL_MAX).into(), LEVEL_MAX.into());
            let quantity = compared.difference() + later;
            // The next poll finds what is left of the difference.
            (compared.units, compared.counted, compared.is_listed) = (0, None, false);
            (compared.remainder, compared.rounded) = (Amount::ZERO, None);
            quantity
        });
        let cause = alloc::format!("{channel}:count@{at}");
        let movement = NewMovement {
            channel: Some(channel),
            is_reported: true,
            reason: Some("the ERP's quantity was taken as the count"),
            occurred: Some(at),
            ..NewMovement::new(work, MovementKind::Adjustment, sku, 0, location, &cause)
                .of_amount(quantity)
        };
        // A SKU that must have no stock books nothing.
        let _ = self.admit_stock(work, sku);
        let single = LevelCount::single(work.stamp);
        let count = if is_timed { LevelCount { at, is_timed, ..single } } else { single };
        self.add_count(sku, location, count);
        if quantity != 0 {
            self.release_unfound(work, sku, location, Evidence::Count(at));
        }
        // The units are within the bounds of a level.
        let _ = self.record_difference(work, &movement);
        self.data.forget_drift(id);
        self.count_in(work, sku, location);
    }

    /// Returns true if an ERP's count includes all movements from before its time.
    pub(super) fn is_count_timed(&self, channel: &str) -> bool {
        !self.data.channels.get(channel).is_some_and(Channel::gets_others)
    }

    /// Notes that the ledger's quantity is the right one, because a person has counted it or says so.
    pub(crate) fn end_dispute(&mut self, work: &mut Work, sku: &str, location: &str) {
        let Level { compared, erp, .. } = self.data.level(sku, location).unwrap_or_default();
        let Some(channel) = compared
            .filter(|comparison| comparison.is_disputed && comparison.followed.is_none())
            .map(|comparison| comparison.channel)
        else {
            return;
        };
        if erp.is_some_and(|erp| erp.unexplained() > 0) {
            // The ledger's surplus goes on sale.
            self.request_poll(&channel, work.stamp.now);
        }
        self.comparison(&channel, sku, location, |compared| compared.is_disputed = false);
        self.data.forget_drift(&ListingId {
            key: ListingKey::of_location(&channel, location),
            sku: sku.into(),
        });
        work.touch(sku, None);
    }

    /// Notes a person's decision on all stock of an ERP, which the next poll carries out.
    pub fn change_erp(
        &mut self,
        now: Millis,
        channel: &str,
        change: impl FnOnce(&mut ErpChannel),
    ) -> Reply {
        let Some(channel) = self.data.channel_mut(channel) else {
            return Reply::Rejected(alloc::format!("there is no channel {channel:?}"));
        };
        change(&mut channel.erp);
        channel.erp.poll_at = now;
        Reply::Done
    }
}
