//! Facts: events that channels report. They are recorded, and never refused for lack of stock. A fact that cannot be
//! applied becomes a dead letter; nothing is dropped.

mod moved;
mod orders;

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::command::{DeliveryV1, FactV1, Letter, SegmentV1};
use crate::data::{DeadLetterV1, ReloadV1};
use crate::dedup::{SeenV1, VerdictV1};
use crate::machine::{StampV1, StateV1, WorkV1};
use crate::names::WaiterV1;
use crate::origin::TurnV1;
use crate::queue::ask::AnswerV1;
use crate::reply::{AnsweredV1, BodyV1, KeptV1, RefusedV1};
use crate::{Millis, ReplyV1, limits};

/// The delivery behind a fact. Movements name it as their cause, with the time at which it was received.
#[derive(Clone, Copy)]
pub(crate) struct CauseV1<'a> {
    pub(crate) channel: &'a str,
    pub(crate) delivery: &'a str,
    pub(crate) received: Millis,
    /// The position of its dead letter, if it is or becomes one.
    pub(crate) letter: Place,
}

/// The position of a dead letter: log index, and number in that entry.
type Place = (u64, u32);

/// Why a fact was not applied, or only in part.
enum HeldV1 {
    /// It will never apply by itself.
    Dead(String),
    /// A part of it waits for a mapping; the text says which. Its dead letter leaves the list once that part is booked.
    Pending(String),
    /// It still waits for a mapping, and is already listed as a dead letter.
    Waits,
}

impl HeldV1 {
    /// The reason for a new dead letter, or `None` if there is one.
    fn reason(self) -> Option<String> {
        match self {
            Self::Dead(reason) | Self::Pending(reason) => Some(reason),
            Self::Waits => None,
        }
    }
}

impl From<&str> for HeldV1 {
    fn from(reason: &str) -> Self {
        Self::Dead(reason.to_string())
    }
}

impl StateV1 {
    pub(crate) fn segment(&mut self, work: &mut WorkV1, segment: SegmentV1) -> ReplyV1 {
        match self.data.origins.take(segment.origin, segment.lane, segment.sequence) {
            TurnV1::Past => return ReplyV1::Applied,
            TurnV1::Gap(expected) => return ReplyV1::Gap { expected },
            TurnV1::Next => {}
        }
        work.effects.durable_ms = segment.durable_ms;
        for delivery in segment.deliveries {
            self.delivery(work, delivery);
        }
        ReplyV1::Applied
    }

    fn delivery(&mut self, work: &mut WorkV1, mut delivery: DeliveryV1) {
        let facts = core::mem::take(&mut delivery.facts);
        let publish = core::mem::take(&mut delivery.publish);
        let raw = core::mem::take(&mut delivery.raw);
        match self.data.seen.verdict(&delivery.key, &delivery.body) {
            VerdictV1::New => {}
            VerdictV1::Duplicate => {
                work.effects.duplicates += 1;
                return;
            }
            VerdictV1::Conflict => {
                let reason = "conflict: the same delivery id came with another body";
                self.bury(work, &delivery, reason.into(), kept(raw, facts));
                return;
            }
        }
        work.effects.applied += 1;
        work.effects.arrived.push((delivery.key, delivery.received_ms));
        let channel = self.data.channels.get(&delivery.channel);
        let window = channel
            .map_or(limits::DEDUP_WINDOW_DEFAULT_MS, |known| known.definition.dedup_window_ms)
            .min(limits::DEDUP_WINDOW_MAX_MS);
        let StampV1 { index, now } = work.stamp;
        let seen = SeenV1 { body: delivery.body, index, time: now };
        self.data.seen.insert(delivery.key, seen, now + window, limits::DELIVERY_KEYS_MAX);
        for fact in facts {
            let letter = next_letter(work);
            let held = self.fact(work, (&delivery, letter), &fact);
            let Some(reason) = held.err().and_then(HeldV1::reason) else { continue };
            let kept = match fact {
                FactV1::Dead { body, .. } => KeptV1::Body(body),
                understood => kept(raw.clone(), alloc::vec![understood]),
            };
            self.bury(work, &delivery, reason, kept);
        }
        for (topic, mut message) in publish {
            let body = core::mem::take(&mut message.body);
            let kept = KeptV1::Message { key: message.key.clone(), body };
            self.offer(work, &topic, &message, kept);
        }
    }

    fn fact(
        &mut self,
        work: &mut WorkV1,
        (delivery, letter): (&DeliveryV1, Place),
        fact: &FactV1,
    ) -> Result<(), HeldV1> {
        let cause = CauseV1 {
            channel: &delivery.channel,
            delivery: &delivery.id,
            received: delivery.received_ms,
            letter,
        };
        if let FactV1::Dead { reason, .. } = fact {
            return Err(HeldV1::Dead(reason.clone()));
        }
        if let FactV1::Escrow(told) = fact {
            return self.told(work, told).map_err(HeldV1::Dead);
        }
        if !self.data.channels.contains_key(cause.channel) {
            return Err("the channel is unknown".into());
        }
        match fact {
            FactV1::Dead { .. } | FactV1::Escrow(_) => Ok(()),
            FactV1::Image { order, version, whole, lines } => {
                self.image(work, cause, (order, *version, *whole), lines)
            }
            FactV1::Removals { order, version, lines } => {
                self.removals(work, cause, (order, *version), lines)
            }
            FactV1::Listed { listing, sku, version } => {
                let listed = (cause.channel.into(), listing.as_str().into());
                self.data.names.learn(listed, sku, *version);
                Ok(())
            }
            FactV1::Shown { listing, sku, location, quantity, version } => {
                let named = (listing.as_str(), sku.as_deref(), location.as_deref());
                self.shown(work, cause, named, (*quantity, *version));
                Ok(())
            }
            FactV1::Moved(moved) => self.moved(work, cause, moved),
            FactV1::Reload { order, version } => self.reload(work, cause, order, *version),
            FactV1::Fetched { order, asked } => {
                let place = (cause.channel.to_string(), order.clone());
                if self.data.reloads.get(&place).is_some_and(|reload| reload.asked <= *asked) {
                    self.data.reloads.remove(&place);
                }
                Ok(())
            }
            FactV1::Polled { cursor } => {
                // Two nodes may poll at once, and the poll that began first may end last.
                if let Some(channel) = self.data.channels.get_mut(cause.channel) {
                    channel.cursor = channel.cursor.max(Some(*cursor));
                }
                Ok(())
            }
            FactV1::Looked { began } => {
                self.looked(work.stamp.now, cause.channel, *began);
                Ok(())
            }
        }
    }

    /// Notes that an order changed and must be fetched.
    fn reload(
        &mut self,
        work: &WorkV1,
        cause: CauseV1<'_>,
        order: &str,
        version: Millis,
    ) -> Result<(), HeldV1> {
        let fetches = self.data.channels.get(cause.channel).is_some_and(|c| c.definition.fetches);
        if !fetches {
            return Err("the order must be fetched, and the channel has no api".into());
        }
        let StampV1 { index, now } = work.stamp;
        let place = (cause.channel.to_string(), order.to_string());
        let known = self.data.reloads.len();
        match self.data.reloads.get_mut(&place) {
            Some(reload) => {
                reload.asked = index;
                // Without a version, only the fetched order answers this, and no other delivery.
                let undated = reload.version == 0 || version == 0;
                reload.version = if undated { 0 } else { reload.version.max(version) };
            }
            None if known >= limits::RELOADS_MAX => {
                return Err("too many orders wait to be fetched".into());
            }
            None => {
                self.data.reloads.insert(place, ReloadV1 { asked: index, version, since: now });
            }
        }
        Ok(())
    }

    /// Applies a quantity that the channel reported by itself.
    fn shown(
        &mut self,
        work: &mut WorkV1,
        cause: CauseV1<'_>,
        (listing, sku, location): (&str, Option<&str>, Option<&str>),
        (quantity, version): (i64, Millis),
    ) {
        let now = work.stamp.now;
        let Some(sku) = self.data.names.resolve(cause.channel, Some(listing), sku) else { return };
        let elsewhere = |place: &String| location.is_some_and(|location| location != place);
        let place = (cause.channel.into(), sku.into());
        let expected = self.change_listing(&place, |known| {
            // Of another place of the channel it says nothing.
            if known.spec.settings.get("location_id").is_some_and(elsewhere) {
                return true;
            }
            known.tell(quantity, version, now)
        });
        if expected == Some(false) {
            work.touch(&place.1, None);
        }
    }

    /// Lists a dead letter. The node keeps its body outside the state.
    fn bury(&mut self, work: &mut WorkV1, delivery: &DeliveryV1, reason: String, kept: KeptV1) {
        let now = work.stamp.now;
        let place = next_letter(work);
        let letter = DeadLetterV1 {
            reason,
            channel: delivery.channel.clone(),
            topic: delivery.topic.clone(),
            delivery: delivery.id.clone(),
            received: delivery.received_ms,
            time: now,
            attempts: 1,
        };
        let expires = now + limits::ORDER_KEEP_MS;
        let dead = &mut self.data.dead;
        let forgotten = dead.insert(place, letter, expires, limits::DEAD_LETTERS_MAX);
        work.effects.dropped.extend(forgotten.map(|(place, _)| place));
        work.effects.bodies.push(BodyV1 { n: place.1, kept });
    }

    /// Takes a dead letter off the list, and lets the node drop its body.
    fn unbury(&mut self, work: &mut WorkV1, place: &Place) {
        if self.data.dead.remove(place).is_some() {
            work.effects.dropped.push(*place);
        }
    }

    /// Records another failed try of a dead letter, with a new reason if there is one.
    fn keep_buried(&mut self, place: &Place, reason: Option<String>) {
        let Some(letter) = self.data.dead.get_mut(place) else { return };
        letter.attempts = letter.attempts.saturating_add(1);
        if let Some(reason) = reason {
            letter.reason = reason;
        }
    }

    /// Applies dead letters again, or forgets them. A letter that still cannot be applied in full stays, with its
    /// current reason.
    pub(crate) fn letters(&mut self, work: &mut WorkV1, letters: Vec<Letter>) -> AnsweredV1 {
        if letters.len() > limits::REQUEST_MESSAGES_MAX {
            let why = "too many dead letters in one request".into();
            return AnsweredV1::Refused(RefusedV1::Invalid(why));
        }
        let mut concerned = 0;
        for (place, facts) in letters {
            let Some(letter) = self.data.dead.get(&place).cloned() else { continue };
            let delivery = DeliveryV1 {
                id: letter.delivery,
                channel: letter.channel,
                topic: letter.topic,
                received_ms: letter.received,
                ..DeliveryV1::default()
            };
            let facts = facts.unwrap_or_default().into_iter();
            let held: Vec<HeldV1> =
                facts.filter_map(|fact| self.fact(work, (&delivery, place), &fact).err()).collect();
            if held.is_empty() {
                self.unbury(work, &place);
                concerned += 1;
            } else {
                self.keep_buried(&place, held.into_iter().find_map(HeldV1::reason));
            }
        }
        AnsweredV1::Queue(AnswerV1::Count(concerned))
    }

    /// Books orders and movements that waited for a mapping and have one now, a bounded number with each command.
    pub(crate) fn work_off_named(&mut self, work: &mut WorkV1) {
        for _ in 0..limits::WAITERS_PER_COMMAND_MAX {
            let Some(((channel, listing), waiter)) = self.data.names.next_ready() else { return };
            match waiter {
                WaiterV1::Order(order) => self.order_named(work, &channel, &listing, &order),
                WaiterV1::Movement { moved, delivery, received, letter } => {
                    let cause =
                        CauseV1 { channel: &channel, delivery: &delivery, received, letter };
                    match self.book_moved(work, cause, &moved) {
                        Ok(()) => self.unbury(work, &letter),
                        Err(held) => self.keep_buried(&letter, held.reason()),
                    }
                }
            }
        }
    }
}

/// The position of the next dead letter.
fn next_letter(work: &WorkV1) -> Place {
    (work.stamp.index, u32::try_from(work.effects.bodies.len()).unwrap_or(u32::MAX))
}

fn kept(raw: Vec<u8>, facts: Vec<FactV1>) -> KeptV1 {
    if raw.is_empty() { KeptV1::Facts(facts) } else { KeptV1::Body(raw) }
}
