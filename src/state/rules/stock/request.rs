//! Checks and records the stock movements that API clients request. Unlike a channel's reports,
//! they can be refused.
//!
//! `key` identifies a request or a movement, and `body` is a hash of its content. A known key with
//! the same body is a repetition, and with another body a conflict. A *level* is the stock of a SKU
//! at a location. A *count* states its units on hand, and is recorded as an adjustment by the
//! difference.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::changes::undo::later_than;

use crate::collections::dedup::{KeyMeaning, Seen};
use crate::command::reply::RequestRejection;
use crate::command::{MovementRequest, Movements, StockCount};
use crate::engine::{Engine, Work};
use crate::ledger::{LevelCount, MovementKind, MovementRejection, is_quantity};
use crate::listing::Evidence;
use crate::stock::Stock;
use crate::stock::booking::NewMovement;
use crate::stock::kits::Parts;
use crate::{Amount, Key, Millis, MovementOutcome, Stamp, limits};

impl Engine {
    /// Books requested movements, once per id.
    pub fn movements(
        &mut self,
        work: &mut Work,
        request: &Movements,
    ) -> Result<Vec<MovementOutcome>, RequestRejection> {
        self.movements_with(work, request, Self::movement)
    }

    /// Checks a request as a whole, and passes each of its movements to `record`.
    pub(crate) fn movements_with(
        &mut self,
        work: &mut Work,
        request: &Movements,
        mut record: impl FnMut(&mut Self, &mut Work, &MovementRequest) -> MovementOutcome,
    ) -> Result<Vec<MovementOutcome>, RequestRejection> {
        if request.movements.len() > limits::REQUEST_MOVEMENTS_MAX {
            return Err(RequestRejection::Invalid("too many movements in one request".into()));
        }
        let refused = if request.atomic {
            self.refused_together(work.stamp, &request.movements)
        } else {
            None
        };
        Ok(refused.unwrap_or_else(|| {
            request.movements.iter().map(|request| record(self, work, request)).collect()
        }))
    }

    /// Tries movements on copies of the levels. Returns the outcomes if one of them is refused.
    fn refused_together(
        &self,
        stamp: Stamp,
        requests: &[MovementRequest],
    ) -> Option<Vec<MovementOutcome>> {
        let mut levels: BTreeMap<String, Stock> = BTreeMap::new();
        let mut ids: BTreeMap<Key, Key> = BTreeMap::new();
        let mut all_good = true;
        let (mut outcomes, mut earlier) = (Vec::new(), Vec::new());
        for request in requests {
            let verdict = match ids.insert(request.key, request.body) {
                None => self.data.movement_verdict(&request.key, &request.body),
                Some(body) if body == request.body => KeyMeaning::Duplicate,
                Some(_) => KeyMeaning::Conflict,
            };
            outcomes.push(match verdict {
                KeyMeaning::Duplicate => MovementOutcome::Duplicate,
                KeyMeaning::Conflict => {
                    all_good = false;
                    MovementOutcome::Conflict
                }
                KeyMeaning::New => match self.tried(stamp, request, &earlier, &levels) {
                    Ok(changed) => {
                        levels.extend(changed);
                        earlier.push(request);
                        let others = "another movement of the request was refused";
                        MovementOutcome::Rejected(others.into())
                    }
                    Err(reason) => {
                        all_good = false;
                        MovementOutcome::Rejected(reason)
                    }
                },
            });
        }
        (!all_good).then_some(outcomes)
    }

    /// The levels after a movement. `changed` has those that earlier movements of the request changed.
    fn tried(
        &self,
        stamp: Stamp,
        request: &MovementRequest,
        earlier: &[&MovementRequest],
        changed: &BTreeMap<String, Stock>,
    ) -> Result<Vec<(String, Stock)>, String> {
        let stored = |sku: &str| self.data.stock.get(sku).map(Arc::as_ref);
        let stock = |sku: &str| changed.get(sku).or_else(|| stored(sku));
        let ValidRequest { quantity, parts } = self.check_request(request, earlier, stock)?;
        let (to, reference) = (request.to_location.as_deref(), request.reference.as_deref());
        let whole = alloc::vec![(request.sku.clone(), Amount::ONE)];
        let moved = if parts.is_empty() { whole } else { parts };
        let mut tried = Vec::new();
        if quantity != 0 {
            for (sku, units) in moved {
                let mut stock = stock(&sku).cloned().unwrap_or_default();
                let recorded = stock.levels.record_amount(
                    request.kind,
                    units * quantity,
                    &request.location,
                    to,
                    reference,
                );
                recorded.map_err(|rejection| rejection.reason().to_string())?;
                if request.kind.changes_on_hand() {
                    stock.levels.entry(request.location.as_str()).counted = stamp.index;
                }
                tried.push((sku, stock));
            }
        }
        Ok(tried)
    }

    /// Books a requested movement, once per id.
    pub(crate) fn movement(
        &mut self,
        work: &mut Work,
        request: &MovementRequest,
    ) -> MovementOutcome {
        match self.data.movement_verdict(&request.key, &request.body) {
            KeyMeaning::New => {}
            KeyMeaning::Duplicate => return MovementOutcome::Duplicate,
            KeyMeaning::Conflict => return MovementOutcome::Conflict,
        }
        let evaluated =
            self.check_request(request, &[], |sku| self.data.stock.get(sku).map(Arc::as_ref));
        let ValidRequest { quantity, parts } = match evaluated {
            Ok(evaluated) => evaluated,
            Err(reason) => return MovementOutcome::Rejected(reason),
        };
        let (sku, location) = (&request.sku, &request.location);
        let sold_kits = self.sold_kits(sku, location);
        let movement = NewMovement {
            parts: &parts,
            to_location: request.to_location.as_deref(),
            channel: request.channel.as_deref(),
            reference: request.reference.clone(),
            reason: request.reason.as_deref(),
            occurred: request.occurred_ms,
            ..NewMovement::new(work, request.kind, sku, quantity, location, &request.id)
        };
        let recorded = if request.count.is_some() {
            self.add_count(sku, location, LevelCount::single(work.stamp));
            self.release_unfound(work, sku, location, Evidence::Count(work.stamp.now));
            self.end_questions(work, (sku, location), work.stamp.now, None);
            self.record_difference(work, &self.without_remainder(&movement))
        } else {
            self.record_and_observe(work, &movement)
        };
        if let Err(rejection) = recorded {
            return MovementOutcome::Rejected(rejection.reason().into());
        }
        self.record_sold_kits(&movement, sold_kits);
        if request.kind == MovementKind::Adjustment {
            self.count_in(work, &request.sku, &request.location);
        }
        let Stamp { index, now } = work.stamp;
        self.remember_receipt(request, quantity, now);
        let seen = Seen { body: request.body, index, time: now };
        let expires = now + limits::MOVEMENT_ID_KEEP_MS;
        // `summarise` bounds the table.
        self.data.recorded_movements_mut().insert(request.key, seen, expires, usize::MAX);
        MovementOutcome::Applied
    }

    /// Remembers a receipt with a reference, so that a file does not receive the same units again.
    fn remember_receipt(&mut self, request: &MovementRequest, quantity: i64, now: Millis) {
        if let Some(reference) = &request.reference
            && request.kind == MovementKind::Receipt
        {
            self.data.remember_single_receipt(
                now,
                [reference, &request.sku, &request.location],
                quantity,
            );
        }
    }

    /// Notes that a person stated how much of a SKU there is at a location, even if the ledger said the same.
    pub(crate) fn count_in(&mut self, work: &mut Work, sku: &str, location: &str) {
        if self.admit_stock(work, sku).is_err() {
            return;
        }
        let mut level = self.stock_mut(sku).levels.entry(location);
        if level.counted == 0 {
            level.counted = work.stamp.index;
        }
        level.is_counted |= level.on_hand >= 0;
        drop(level);
        self.record_location(location);
        self.data.end_backlogs(work, sku, location);
        self.record_counted(work, sku, location);
        self.end_dispute(work, sku, location);
    }

    /// Checks the rules that hold for requests and not for facts.
    fn check_request<'a>(
        &'a self,
        request: &MovementRequest,
        earlier: &[&MovementRequest],
        stock: impl Fn(&str) -> Option<&'a Stock>,
    ) -> Result<ValidRequest, String> {
        let (kind, sku) = (request.kind, &request.sku);
        if matches!(kind, MovementKind::Hold | MovementKind::Release) {
            return Err("units are held by a reservation".into());
        }
        if matches!(kind, MovementKind::Grant | MovementKind::Surrender) {
            return Err("quotas are granted by the cluster itself".into());
        }
        let is_of_file = |reference| self.data.changes.has_receipt(reference);
        if kind == MovementKind::Incoming
            && request.quantity < 0
            && request.reference.as_deref().is_some_and(is_of_file)
        {
            return Err("a file says what is expected under this reference: correct that".into());
        }
        let stored = stock(sku);
        if stored.is_none() && !matches!(kind, MovementKind::Receipt | MovementKind::Incoming) {
            return Err(alloc::format!("there is no SKU {sku:?}; a receipt creates it"));
        }
        let quantity = match request.count {
            Some(count) => difference(request, count, stored)?,
            None if is_quantity(kind, request.quantity) => request.quantity,
            // Announced units may be taken back. The booking refuses more than there are.
            None if corrects_incoming(request) => request.quantity,
            None => return Err(MovementRejection::Quantity.reason().into()),
        };
        self.check_count_time(request)?;
        if let Some(channel) = &request.channel
            && !self.data.channels.contains_key(channel)
        {
            return Err(alloc::format!("there is no channel {channel:?}"));
        }
        let is_kit = self.data.kits.components(sku).is_some();
        if is_kit && kind.is_physical() {
            return Err(MovementRejection::Kit.reason().into());
        }
        let is_confirmation = quantity == 0 && self.is_count_requested(sku, &request.location);
        if kind.is_physical() && kind != MovementKind::Incoming && !is_confirmation {
            self.data.check_writable(&request.location)?;
        }
        if kind.is_physical() {
            self.data.check_may_have_stock(sku).map_err(MovementRejection::reason)?;
        }
        self.data.check_transit(request, earlier).map_err(MovementRejection::reason)?;
        let parts = self.requested_parts(request, earlier)?;
        if matches!(kind, MovementKind::Cancellation | MovementKind::Fulfilment) {
            let own = parts.is_empty().then(|| (sku.clone(), Amount::ONE));
            for (part, units) in
                parts.iter().chain(&own).filter(|(part, _)| !self.data.is_stockless(part))
            {
                let level =
                    stock(part).and_then(|stock| stock.levels.get(request.location.as_str()));
                let committed = level.unwrap_or_default().exact_committed();
                if *units * quantity > committed {
                    let reason = MovementRejection::NotCommitted.reason();
                    return Err(alloc::format!("{reason} of {part:?}: {committed}"));
                }
            }
        }
        Ok(ValidRequest { quantity, parts })
    }

    /// Refuses a count that is dated before a standing one. It would replace that, and date the difference back.
    fn check_count_time(&self, request: &MovementRequest) -> Result<(), String> {
        if request.count.is_none() || request.occurred_ms.is_none() {
            return Ok(());
        }
        let at = later_than(request.occurred_ms, Millis::MAX);
        let newest = self.data.standing_count(&request.sku, &request.location);
        if newest.is_some_and(|count| count.at > at) {
            return Err("stale: it was counted later; past stock values omit this count too".into());
        }
        Ok(())
    }
}

struct ValidRequest {
    quantity: i64,
    /// The stock that one unit takes, by SKU, if this is a kit; otherwise empty.
    parts: Parts,
}

/// The difference between a count and the units on hand. Refused if those have changed since the count.
fn difference(
    request: &MovementRequest,
    count: StockCount,
    stock: Option<&Stock>,
) -> Result<i64, String> {
    if request.kind != MovementKind::Adjustment || request.quantity != 0 {
        return Err("a count is an adjustment, and has no quantity".into());
    }
    if !(0..=limits::QUANTITY_MAX).contains(&count.units) {
        return Err("a count is between 0 and 1000000000".into());
    }
    let level = stock.and_then(|stock| stock.levels.get(request.location.as_str()));
    let (on_hand, changed) = level.map_or((0, 0), |level| (level.on_hand, level.counted));
    if changed > count.index {
        return Err(alloc::format!(
            "stale: {on_hand} are on hand since index {changed}, after {}; count again",
            count.index
        ));
    }
    Ok(count.units - on_hand)
}

/// Returns true if a request changes the announced units, in either direction.
fn corrects_incoming(request: &MovementRequest) -> bool {
    request.kind == MovementKind::Incoming
        && is_quantity(MovementKind::Adjustment, request.quantity)
}
