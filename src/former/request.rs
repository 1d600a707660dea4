//! Requests: judged, and booked only if they can be kept.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::answers::{AnswerV1, OfV1};
use crate::booking::BookingV1;
use crate::command::{AskedV1, ConfirmV1, CountV1, MovementRequestV1, MovementsV1};
use crate::dedup::{SeenV1, VerdictV1};
use crate::kits::Parts;
use crate::ledger::{KindV1, RefusalV1, StockV1, is_quantity};
use crate::limits;
use crate::machine::{StampV1, StateV1, WorkV1};
use crate::reply::{AnsweredV1, RefusedV1};
use crate::{Key, MovementOutcomeV1, ReplyV1};

impl StateV1 {
    /// Answers a request, once per idempotency key.
    pub(crate) fn request(
        &mut self,
        work: &mut WorkV1,
        idempotency: Option<(Key, Key)>,
        asked: AskedV1,
    ) -> ReplyV1 {
        self.once(work, OfV1::Request, idempotency, |state, work| state.answer(work, asked))
    }

    fn answer(&mut self, work: &mut WorkV1, asked: AskedV1) -> AnsweredV1 {
        if let AskedV1::Confirm(ConfirmV1 { id, .. })
        | AskedV1::Release(id)
        | AskedV1::Extend(id, _) = &asked
        {
            self.adopt(work, id);
        }
        match asked {
            AskedV1::Movements(asked) => match self.movements(work, &asked) {
                Ok(outcomes) => AnsweredV1::Movements(outcomes),
                Err(refused) => AnsweredV1::Refused(refused),
            },
            AskedV1::Hold(asked) => self.hold(work, asked),
            AskedV1::Confirm(asked) => self.confirm(work, asked),
            AskedV1::Release(id) => self.release(work, id),
            AskedV1::Extend(id, ttl_ms) => self.extend(work, id, ttl_ms),
            AskedV1::Change(change) => {
                AnsweredV1::Changed(match self.carry_out(work, change.into()) {
                    ReplyV1::Done => Ok(()),
                    ReplyV1::Rejected(why) => Err(why),
                    other => Err(alloc::format!("{other:?}")),
                })
            }
            AskedV1::Letters(letters) => self.letters(work, letters),
        }
    }

    /// Carries out a request, once per idempotency key.
    pub(crate) fn once(
        &mut self,
        work: &mut WorkV1,
        of: OfV1,
        idempotency: Option<(Key, Key)>,
        done: impl FnOnce(&mut Self, &mut WorkV1) -> AnsweredV1,
    ) -> ReplyV1 {
        if let Some((key, body)) = idempotency
            && let Some(known) = self.data.answers.get(&key)
        {
            return if known.body == body { known.reply } else { ReplyV1::KeyReused };
        }
        let answer = done(self, work);
        let reply = ReplyV1::Answered { index: work.stamp.index, answer };
        if let Some((key, body)) = idempotency {
            let answer = AnswerV1 { body, reply: reply.clone(), time: work.stamp.now };
            self.data.answers.keep(of, key, &answer);
        }
        reply
    }

    /// Books requested movements, once per id.
    fn movements(
        &mut self,
        work: &mut WorkV1,
        asked: &MovementsV1,
    ) -> Result<Vec<MovementOutcomeV1>, RefusedV1> {
        if asked.movements.len() > limits::REQUEST_MOVEMENTS_MAX {
            return Err(RefusedV1::Invalid("too many movements in one request".into()));
        }
        let refused =
            if asked.atomic { self.refused_together(work.stamp, &asked.movements) } else { None };
        Ok(refused.unwrap_or_else(|| {
            asked.movements.iter().map(|request| self.movement(work, request)).collect()
        }))
    }

    /// Tries movements on copies of the levels. Returns the outcomes if one of them is refused.
    fn refused_together(
        &self,
        stamp: StampV1,
        requests: &[MovementRequestV1],
    ) -> Option<Vec<MovementOutcomeV1>> {
        let mut levels: BTreeMap<String, StockV1> = BTreeMap::new();
        let mut ids: BTreeMap<Key, Key> = BTreeMap::new();
        let mut all_good = true;
        let mut outcomes = Vec::new();
        for request in requests {
            let verdict = match ids.insert(request.key, request.body) {
                None => self.data.booked.verdict(&request.key, &request.body),
                Some(body) if body == request.body => VerdictV1::Duplicate,
                Some(_) => VerdictV1::Conflict,
            };
            outcomes.push(match verdict {
                VerdictV1::Duplicate => MovementOutcomeV1::Duplicate,
                VerdictV1::Conflict => {
                    all_good = false;
                    MovementOutcomeV1::Conflict
                }
                VerdictV1::New => match self.tried(stamp, request, &levels) {
                    Ok(changed) => {
                        levels.extend(changed);
                        let others = "another movement of the request was refused";
                        MovementOutcomeV1::Rejected(others.into())
                    }
                    Err(why) => {
                        all_good = false;
                        MovementOutcomeV1::Rejected(why)
                    }
                },
            });
        }
        (!all_good).then_some(outcomes)
    }

    /// The levels after a movement. `changed` has those that earlier movements of the request changed.
    fn tried(
        &self,
        stamp: StampV1,
        request: &MovementRequestV1,
        changed: &BTreeMap<String, StockV1>,
    ) -> Result<Vec<(String, StockV1)>, String> {
        let known = |sku: &str| self.data.stock.get(sku).map(Arc::as_ref);
        let stock = |sku: &str| changed.get(sku).or_else(|| known(sku));
        let JudgedV1 { quantity, parts } = self.judge(request, stock)?;
        let (to, reference) = (request.to_location.as_deref(), request.reference.as_deref());
        let whole = alloc::vec![(request.sku.clone(), 1)];
        let moved = if parts.is_empty() { whole } else { parts };
        let mut tried = Vec::new();
        for (sku, units) in moved.into_iter().filter(|_| quantity != 0) {
            let mut stock = stock(&sku).cloned().unwrap_or_default();
            let units = quantity.saturating_mul(units);
            let booked = stock.book(request.kind, units, &request.location, to, reference);
            booked.map_err(|refusal| refusal.reason().to_string())?;
            if request.kind.changes_on_hand() {
                stock.levels.entry(request.location.as_str().into()).counted = stamp.index;
            }
            tried.push((sku, stock));
        }
        Ok(tried)
    }

    fn movement(&mut self, work: &mut WorkV1, request: &MovementRequestV1) -> MovementOutcomeV1 {
        match self.data.booked.verdict(&request.key, &request.body) {
            VerdictV1::New => {}
            VerdictV1::Duplicate => return MovementOutcomeV1::Duplicate,
            VerdictV1::Conflict => return MovementOutcomeV1::Conflict,
        }
        let judged = self.judge(request, |sku| self.data.stock.get(sku).map(Arc::as_ref));
        let JudgedV1 { quantity, parts } = match judged {
            Ok(judged) => judged,
            Err(why) => return MovementOutcomeV1::Rejected(why),
        };
        let booking = BookingV1 {
            kind: request.kind,
            sku: &request.sku,
            parts: &parts,
            quantity,
            location: &request.location,
            to_location: request.to_location.as_deref(),
            channel: request.channel.as_deref(),
            cause: &request.id,
            reference: request.reference.clone(),
            reason: request.reason.as_deref(),
            occurred: request.occurred_ms,
            since: work.stamp.now,
        };
        // A count that agrees with the ledger moves nothing.
        if quantity != 0 {
            if let Err(refusal) = self.book(work, &booking) {
                return MovementOutcomeV1::Rejected(refusal.reason().into());
            }
            self.hear(work.stamp, &booking);
        }
        let StampV1 { index, now } = work.stamp;
        let seen = SeenV1 { body: request.body, index, time: now };
        let expires = now + limits::MOVEMENT_ID_KEEP_MS;
        self.data.booked.insert(request.key, seen, expires, limits::MOVEMENT_IDS_MAX);
        MovementOutcomeV1::Applied
    }

    /// Checks the rules that hold for requests and not for facts.
    fn judge<'a>(
        &'a self,
        request: &MovementRequestV1,
        stock: impl Fn(&str) -> Option<&'a StockV1>,
    ) -> Result<JudgedV1, String> {
        let (kind, sku) = (request.kind, &request.sku);
        if matches!(kind, KindV1::Hold | KindV1::Release) {
            return Err("units are held by a reservation".into());
        }
        if matches!(kind, KindV1::Grant | KindV1::Surrender) {
            return Err("quotas are granted by the cluster itself".into());
        }
        let known = stock(sku);
        if known.is_none() && !matches!(kind, KindV1::Receipt | KindV1::Incoming) {
            return Err(alloc::format!("there is no SKU {sku:?}; a receipt creates it"));
        }
        let quantity = match request.count {
            Some(count) => difference(request, count, known)?,
            None if is_quantity(kind, request.quantity) => request.quantity,
            None => return Err(RefusalV1::Quantity.reason().into()),
        };
        if let Some(channel) = &request.channel
            && !self.data.channels.contains_key(channel)
        {
            return Err(alloc::format!("there is no channel {channel:?}"));
        }
        let is_kit = self.data.kits.components(sku).is_some();
        if is_kit && kind.is_physical() {
            return Err(RefusalV1::Kit.reason().into());
        }
        let parts = self.data.kits.parts(sku);
        if matches!(kind, KindV1::Cancellation | KindV1::Fulfilment) {
            for (part, units) in &parts {
                let level =
                    stock(part).and_then(|stock| stock.levels.get(request.location.as_str()));
                let committed = level.map_or(0, |level| level.committed);
                if quantity.saturating_mul(*units) > committed {
                    let why = RefusalV1::NotCommitted.reason();
                    return Err(alloc::format!("{why} of {part:?}: {committed}"));
                }
            }
        }
        Ok(JudgedV1 { quantity, parts: if is_kit { parts } else { Parts::new() } })
    }
}

/// A request that was judged.
struct JudgedV1 {
    quantity: i64,
    /// The stock that one unit takes, by SKU, if this is a kit; otherwise empty.
    parts: Parts,
}

/// The difference between a count and the units on hand. Refused if those have changed since the count.
fn difference(
    request: &MovementRequestV1,
    count: CountV1,
    stock: Option<&StockV1>,
) -> Result<i64, String> {
    if request.kind != KindV1::Adjustment || request.quantity != 0 {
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
