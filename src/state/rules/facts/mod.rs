//! Facts: events that channels report. They are recorded, and never refused for lack of stock. A fact that cannot be
//! applied becomes a dead letter; nothing is dropped.
//!
//! A *delivery* is one webhook or polled record, with its facts and a key that deduplicates it. A
//! *segment* is a numbered batch of deliveries from one *lane* (urgent or normal) of a node's
//! inbox, its *origin*. A *mapping* gives the SKU behind a channel's product id.
//!
//! | module | applies |
//! | --- | --- |
//! | `orders`, `settling`, `context` | facts about orders, and the movements that follow |
//! | `numbers`, `copies`, `differing` | numbers that are given out again, and copies of orders |
//! | `fulfilled` | orders that a marketplace ships, and their copies |
//! | `endings` | units that will never be shipped, orders that a person closes, and those that an ERP has lost |
//! | `cancellations` | cancellations for lack of stock, and those that wait for their reason |
//! | `places`, `renaming` | units of orders that move to another location, or to another SKU |
//! | `shipments` | the times at which goods moved |
//! | `products` | lines that change their product |
//! | `adoption` | orders of a shop that is connected again under another name |
//! | `drawing`, `rerouting` | orders at a sum of locations, and their moves when one runs short |
//! | `moved` | stock that moved outside of any order |
//! | `mirrors` | the readings of read-only locations |
//! | `erasures` | requests to erase buyers' data |

mod adoption;
mod cancellations;
mod context;
mod copies;
mod differing;
mod drawing;
mod endings;
pub mod erasures;
mod fulfilled;
mod mirrors;
mod moved;
mod numbers;
mod orders;
mod owned;
mod places;
mod products;
mod renaming;
mod rerouting;
mod settling;
mod shipments;

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use records::deliveries::{DeadLetter, Reload};

use crate::collections::dedup::{KeyMeaning, Seen};
use crate::command::origin::SequenceVerdict;
use crate::command::reply::{BodyToKeep, RequestOutcome, RequestRejection, StoredContent};
use crate::command::{Delivery, Fact, Letter, ListingSpec, Segment, Text};
use crate::engine::{Engine, Work};
use crate::erp::{DatabaseEvent, ErpFact};
use crate::listing::{ListingId, ListingKey};
use crate::messages::OrderCause;
use crate::names::{ItemId, Waiter};
use crate::queue::request::QueueResponse;
use crate::{Millis, Reply, Stamp, limits};

pub(crate) use orders::with_distinct_id;

/// The delivery behind a fact. Movements name it as their cause, with the time at which it was received.
#[derive(Clone, Copy)]
pub(crate) struct Cause<'a> {
    pub(crate) channel: &'a str,
    pub(crate) delivery: &'a str,
    pub(crate) received: Millis,
    /// The position of its dead letter, if it is or becomes one.
    pub(crate) letter: LetterId,
}

/// The position of a dead letter: log index, and number in that entry.
type LetterId = (u64, u32);

/// Why a fact was not applied, or only in part.
enum NotApplied {
    /// It will never apply by itself.
    Dead(String),
    /// A part of it waits for a mapping; the text says which. Its dead letter leaves the list once that part is booked.
    Pending(String),
    /// It still waits for a mapping, and is already listed as a dead letter.
    Waits,
    /// It repeats what the summary of its order stands for.
    Repeated,
}

impl NotApplied {
    /// The reason for a new dead letter; `None` if the fact has one already, or is only a repetition.
    fn reason(self) -> Option<String> {
        match self {
            Self::Dead(reason) | Self::Pending(reason) => Some(reason),
            Self::Waits | Self::Repeated => None,
        }
    }
}

impl From<&str> for NotApplied {
    fn from(reason: &str) -> Self {
        Self::Dead(reason.to_string())
    }
}

impl Engine {
    /// Applies the deliveries of a segment, if it is the next one of its origin and lane.
    pub fn segment(&mut self, work: &mut Work, mut segment: Segment<impl Text>) -> Reply {
        match self.data.origins_mut().take(segment.origin, segment.lane, segment.sequence) {
            SequenceVerdict::Past => return Reply::Applied,
            SequenceVerdict::Gap(expected) => return Reply::Gap { expected },
            SequenceVerdict::Next => {}
        }
        self.data.names.renames.update_segment(&mut segment);
        self.data.respell_segment(&mut segment);
        work.effects.durable_ms = segment.durable_ms;
        for delivery in segment.deliveries {
            self.delivery(work, delivery);
        }
        Reply::Applied
    }

    fn delivery(&mut self, work: &mut Work, mut delivery: Delivery<impl Text>) {
        let facts = core::mem::take(&mut delivery.facts);
        let publish = core::mem::take(&mut delivery.publish);
        let raw = core::mem::take(&mut delivery.raw);
        match self.data.seen.verdict(&delivery.key, &delivery.body) {
            KeyMeaning::New => {}
            KeyMeaning::Duplicate => {
                work.effects.duplicates += 1;
                return;
            }
            KeyMeaning::Conflict => {
                let reason = "conflict: the same delivery id came with another body";
                self.bury(work, &delivery, reason.into(), stored_content(raw, &facts));
                return;
            }
        }
        work.effects.applied += 1;
        // Reset the context that the facts of one delivery share.
        work.places.clear();
        work.is_unpaid = facts.iter().any(|fact| matches!(fact, Fact::Held(_)));
        work.previous_order = None;
        work.effects.arrived.push((delivery.key, delivery.received_ms));
        // Remember the delivery for the channel's deduplication window.
        let channel = self.data.channels.get(&*delivery.channel);
        let window = channel
            .map_or(limits::DEDUP_WINDOW_DEFAULT_MS, |channel| channel.definition.dedup_window_ms)
            .min(limits::DEDUP_WINDOW_MAX_MS);
        let Stamp { index, now } = work.stamp;
        let seen = Seen { body: delivery.body, index, time: now };
        self.data.seen_mut().insert(delivery.key, seen, now + window, limits::DELIVERY_KEYS_MAX);
        if !self.defer_cancellation(work, &delivery, &facts) {
            self.apply_facts(work, &delivery, facts, &raw);
        }
        for (topic, mut message) in publish {
            let body = core::mem::take(&mut message.body);
            let content = StoredContent::Message { key: message.key.clone(), body };
            self.offer(work, &topic, &message, content);
        }
    }

    /// Applies facts independently. A failed one becomes a dead letter, unless it is a repeat or has one.
    fn apply_facts(
        &mut self,
        work: &mut Work,
        delivery: &Delivery<impl Text>,
        facts: Vec<Fact<impl Text>>,
        raw: &[u8],
    ) {
        self.journal.cause = OrderCause::Event((&*delivery.id).into());
        for fact in facts {
            let letter = next_letter(work);
            let held = self.fact(work, (delivery, letter), &fact);
            let Some(reason) = held.err().and_then(NotApplied::reason) else { continue };
            let content = match fact {
                Fact::Dead { body, .. } => StoredContent::Body(body),
                parse_result => stored_content(raw.to_vec(), &[parse_result]),
            };
            self.bury(work, delivery, reason, content);
        }
        self.journal.cause = OrderCause::Ledger;
    }

    fn fact<T: Text>(
        &mut self,
        work: &mut Work,
        (delivery, letter): (&Delivery<impl Text>, LetterId),
        fact: &Fact<T>,
    ) -> Result<(), NotApplied> {
        let (channel, received) = (&*delivery.channel, delivery.received_ms);
        let cause = Cause { channel, delivery: &delivery.id, received, letter };
        if let Fact::Dead { reason, .. } = fact {
            return Err(NotApplied::Dead(reason.clone()));
        }
        // Escrow events need no known channel.
        if let Fact::Escrow(event) = fact {
            let recorded =
                work.with_token(event.token.clone(), |work| self.quota_event(work, event));
            return recorded.map_err(NotApplied::Dead);
        }
        if !self.data.channels.contains_key(cause.channel) {
            // A poll may end after the removal of its channel. Other facts are kept for a person.
            if fact.only_describes_channel() {
                return Ok(());
            }
            return Err("the channel is unknown".into());
        }
        self.channel_fact(work, delivery, cause, fact)
    }

    /// Applies a fact of a known channel.
    fn channel_fact<T: Text>(
        &mut self,
        work: &mut Work,
        delivery: &Delivery<impl Text>,
        cause: Cause<'_>,
        fact: &Fact<T>,
    ) -> Result<(), NotApplied> {
        let channel = cause.channel;
        match fact {
            Fact::Dead { .. } | Fact::Escrow(_) | Fact::ReasonOmitted { .. } => Ok(()),
            Fact::Image { order, version, whole, lines, traits } => {
                self.compare_clocks(cause, *version);
                self.end_hold(work, cause.channel, order, *version, lines);
                self.image(work, cause, (order, *version, *whole), lines, traits.as_deref())
            }
            Fact::Remaining { order, version, lines } => {
                self.remaining(work, cause, (order, *version), lines)
            }
            Fact::Removals { order, version, lines } => {
                self.removals(work, cause, (order, *version), lines)
            }
            Fact::OutOfStock { order, version, lines } => {
                self.out_of_stock(work, cause, (order, *version), lines);
                Ok(())
            }
            Fact::Listed { listing, .. } if self.has_no_sku(cause.channel, listing) => Ok(()),
            Fact::Listed { listing, sku, version } => {
                let listed = ItemId::new(cause.channel, &**listing);
                self.data.learn_name(&listed, sku, *version);
                self.retry_reported(work, cause.channel, listing, sku);
                Ok(())
            }
            Fact::Shown { listing, sku, location, quantity, version } => {
                let named = (listing.as_str(), sku.as_deref(), location.as_deref());
                self.shown(work, cause, named, (*quantity, *version), &delivery.topic);
                Ok(())
            }
            Fact::Written(write) => {
                self.record_write(work, channel, write);
                Ok(())
            }
            Fact::Moved(moved) => self.moved(work, cause, moved),
            Fact::Reload { order, version } => self.reload(work, cause, order, *version),
            Fact::Fetched { order, asked } => {
                self.fetched(work, delivery, order, *asked);
                Ok(())
            }
            Fact::Polled { cursor } => {
                self.polled(cause.channel, *cursor);
                Ok(())
            }
            Fact::Places(places) => {
                self.record_places(work, cause.channel, places);
                Ok(())
            }
            Fact::Looked { began } => {
                self.record_poll_end(work, cause.channel, *began);
                Ok(())
            }
            Fact::Assigned { order, version, units } => {
                self.assigned(work, cause, (order, *version), units)
            }
            Fact::Unplaced { order } => self.unplaced(work, cause, order),
            Fact::Held(unpaid) => Ok(self.hold_unpaid(work, cause.channel, unpaid)?),
            Fact::Erase(request) => {
                self.record_erasure(cause.channel, request, next_letter(work));
                Ok(())
            }
            Fact::Erp(fact) => self
                .erp_fact(work, cause, fact)
                .map(|()| self.record_erp_locations(work, channel, fact)),
            Fact::Mirror(fact) => Ok(self.mirror_fact(work, (channel, cause.delivery), fact)?),
            Fact::Catalogue(fact) => Ok(self.catalogue_fact(work, cause.channel, fact)?),
        }
    }

    fn compare_clocks(&mut self, cause: Cause<'_>, version: Millis) {
        let clock = self.data.channels.get(cause.channel).map(|channel| channel.clock);
        if let Some(clock) = clock.and_then(|clock| clock.after(version, cause.received))
            && let Some(channel) = self.data.channel_mut(cause.channel)
        {
            channel.clock = clock;
        }
    }

    /// Two nodes may poll at once, and the poll that began first may end last.
    fn polled(&mut self, channel: &str, cursor: u64) {
        if let Some(channel) = self.data.channel_mut(channel) {
            channel.cursor = channel.cursor.max(Some(cursor));
        }
    }

    fn erp_fact(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        fact: &ErpFact,
    ) -> Result<(), NotApplied> {
        let channel = self.data.channel_mut(cause.channel);
        let channel = channel.filter(|channel| channel.definition.shows_on_hand());
        let channel = channel.ok_or("the channel is no ERP")?;
        match fact {
            ErpFact::Copy { order, version, whole, lines, traits } => {
                return self.image(work, cause, (order, *version, *whole), lines, Some(traits));
            }
            ErpFact::OnHand { began, rows } => {
                for row in rows {
                    if self.data.can_be_master(cause.channel) {
                        self.follow_master(work, cause.channel, row, *began);
                        continue;
                    }
                    self.compare(work, cause.channel, row, *began);
                    self.follow_free(work, cause.channel, row, *began);
                }
            }
            ErpFact::Rounded { id, listing, sku, location, is_arrival } => {
                self.record_rounded(
                    work,
                    (cause.channel, id),
                    (listing, sku.as_deref()),
                    location,
                    *is_arrival,
                );
            }
            ErpFact::Unreported(levels) => {
                for (sku, location) in levels {
                    self.end_erp_level(work, cause.channel, sku, location);
                }
            }
            ErpFact::Delivers(delivers) => {
                channel.erp.delivers = *delivers && !channel.definition.receives_pushes();
            }
            ErpFact::Delivered(report) => self.record_delivered(report),
            ErpFact::Database { resynced, .. } if *resynced != channel.erp.database.resynced => {}
            ErpFact::Database { event: DatabaseEvent::Forget(order), .. } => {
                self.withdraw_order(work, cause, order);
            }
            ErpFact::Database { event, .. } => {
                self.record_database(work.stamp.now, cause.channel, event);
            }
        }
        Ok(())
    }

    /// Notes that an order changed and must be fetched.
    fn reload(
        &mut self,
        work: &Work,
        cause: Cause<'_>,
        order: &str,
        version: Millis,
    ) -> Result<(), NotApplied> {
        let fetches = self.data.channels.get(cause.channel).is_some_and(|c| c.definition.fetches);
        if !fetches {
            return Err("the order must be fetched, and the channel has no api".into());
        }
        let Stamp { index, now } = work.stamp;
        let key = (cause.channel.to_string(), order.to_string());
        let count = self.data.reloads.len();
        match self.data.reloads_mut().get_mut(&key) {
            Some(reload) => {
                (reload.requested, reload.is_guess) = (index, false);
                // Only the fetched order ends a request that has no version. Other deliveries do not.
                let undated = reload.version == 0 || version == 0;
                reload.version = if undated { 0 } else { reload.version.max(version) };
            }
            None if count >= limits::RELOADS_MAX => {
                return Err("too many orders wait to be fetched".into());
            }
            None => {
                self.data.reloads_mut().insert(
                    key,
                    Reload {
                        requested: index,
                        version,
                        since: now,
                        is_guess: false,
                        deferred: Vec::new(),
                    },
                );
            }
        }
        Ok(())
    }

    /// Applies a quantity that the channel reported by itself.
    fn shown(
        &mut self,
        work: &mut Work,
        cause: Cause<'_>,
        (listing, sku, location): (&str, Option<&str>, Option<&str>),
        (quantity, version): (i64, Millis),
        topic: &str,
    ) {
        let Some(sku) = self.data.names.resolve(cause.channel, Some(listing), sku) else { return };
        let channel = self.data.channels.get(cause.channel);
        let own = channel.and_then(|channel| channel.own_place()).map(String::from);
        let listings = self.data.listed_on(cause.channel, &sku);
        let listings: Vec<(ListingKey, ListingSpec)> =
            listings.map(|(key, listing)| (key.clone(), listing.get().spec)).collect();
        let is_named = |spec: &ListingSpec| spec.ids().any(|id| id == listing);
        let is_one_of_several =
            listings.len() > 1 && listings.iter().any(|(_, spec)| is_named(spec));
        let listed_at = |spec: &ListingSpec| {
            let place = spec.settings.get("location_id").or(own.as_ref());
            place.cloned()
        };
        let is_there = |spec: &ListingSpec| listed_at(spec).as_deref() == location;
        let has_there = listings.iter().any(|(_, spec)| is_there(spec));
        for (key, spec) in listings {
            // A quantity at another place, or of another listing, does not concern this one. If only the delivery or
            // only the listing has a place, the channel has a single place.
            let is_elsewhere = if has_there {
                !is_there(&spec)
            } else {
                location.is_some() && listed_at(&spec).is_some()
            };
            if is_elsewhere || is_one_of_several && !is_named(&spec) {
                continue;
            }
            let id = ListingId { key, sku: sku.as_str().into() };
            if !topic.starts_with("poll/") {
                self.record_test_webhook(&id, cause.received);
            }
            self.record_reported(work, &id, quantity, version);
        }
    }

    /// Lists a dead letter. The node keeps its body outside the state.
    fn bury(
        &mut self,
        work: &mut Work,
        delivery: &Delivery<impl Text>,
        reason: String,
        kept: StoredContent,
    ) {
        let now = work.stamp.now;
        let letter_id = next_letter(work);
        let letter = DeadLetter {
            reason,
            channel: delivery.channel.to_string(),
            topic: delivery.topic.to_string(),
            delivery: delivery.id.to_string(),
            received: delivery.received_ms,
            time: now,
            attempts: 1,
        };
        let expires = now + limits::ORDER_KEEP_MS;
        let dead = self.data.dead_mut();
        let forgotten = dead.insert(letter_id, letter, expires, limits::DEAD_LETTERS_MAX);
        work.effects.dropped.extend(forgotten.map(|(place, _)| place));
        work.effects.bodies.push(BodyToKeep { n: letter_id.1, kept });
    }

    /// Takes a dead letter off the list, and lets the node drop its body.
    fn unbury(&mut self, work: &mut Work, letter_id: &LetterId) {
        if self.data.dead_mut().remove(letter_id).is_some() {
            work.effects.dropped.push(*letter_id);
        }
    }

    /// Records another failed try of a dead letter, with a new reason if there is one.
    fn keep_buried(&mut self, letter_id: &LetterId, reason: Option<String>) {
        let Some(letter) = self.data.dead_mut().get_mut(letter_id) else { return };
        letter.attempts = letter.attempts.saturating_add(1);
        if let Some(reason) = reason {
            letter.reason = reason;
        }
    }

    /// Applies dead letters again, or forgets them. A letter that still cannot be applied in full stays, with its
    /// current reason.
    pub fn letters(&mut self, work: &mut Work, letters: Vec<Letter>) -> RequestOutcome {
        if letters.len() > limits::REQUEST_MESSAGES_MAX {
            let reason = "too many dead letters in one request".into();
            return RequestOutcome::Refused(RequestRejection::Invalid(reason));
        }
        let mut concerned = 0;
        for (letter_id, facts) in letters {
            let Some(letter) = self.data.dead.get(&letter_id).cloned() else { continue };
            let delivery = Delivery {
                id: letter.delivery,
                channel: letter.channel,
                topic: letter.topic,
                received_ms: letter.received,
                ..Delivery::default()
            };
            work.previous_order = None;
            let facts = facts.unwrap_or_default().into_iter();
            let held: Vec<NotApplied> = facts
                .filter_map(|fact| self.fact(work, (&delivery, letter_id), &fact).err())
                .collect();
            if held.is_empty() {
                self.unbury(work, &letter_id);
                concerned += 1;
            } else {
                self.keep_buried(&letter_id, held.into_iter().find_map(NotApplied::reason));
            }
        }
        RequestOutcome::Queue(QueueResponse::Count(concerned))
    }

    /// Books orders and movements that waited for a mapping and have one now, a bounded number with each command.
    pub(crate) fn work_off_named(&mut self, work: &mut Work) {
        for _ in 0..limits::WAITERS_PER_COMMAND_MAX {
            let Some((ItemId { channel, id: listing }, waiter)) = self.data.next_ready_waiter()
            else {
                return;
            };
            match waiter {
                Waiter::Order(order) => self.order_named(work, &channel, &listing, &order),
                Waiter::Movement { moved, delivery, received, letter } => {
                    let cause = Cause { channel: &channel, delivery: &delivery, received, letter };
                    match self.record_moved(work, cause, &moved) {
                        Ok(()) => self.unbury(work, &letter),
                        Err(held) => self.keep_buried(&letter, held.reason()),
                    }
                }
            }
        }
    }
}

/// The position of the next dead letter.
fn next_letter(work: &Work) -> LetterId {
    (work.stamp.index, u32::try_from(work.effects.bodies.len()).unwrap_or(u32::MAX))
}

fn stored_content(raw: Vec<u8>, facts: &[Fact<impl Text>]) -> StoredContent {
    if raw.is_empty() {
        StoredContent::Facts(facts.iter().map(Fact::owned).collect())
    } else {
        StoredContent::Body(raw)
    }
}
