//! The replicated state: stock, orders, listings, topics, and the keys of deliveries that were applied before.
//!
//! This crate decides and does not act. It reads no clock, disk, socket or random number. The node passes in a command
//! with its log index and the cluster's time, and carries out the [`Reply`] and the [`Effects`] that come back:
//!
//! ```text
//!  Command + Stamp { index, now }  ─►  State::apply  ─►  Reply      for the proposer
//!                                                    └►  Effects    movements and bodies to store,
//!                                                                   confirmations to measure
//! ```
//!
//! Promises:
//! * **Pure and total.** The same commands give the same state on every node; no input panics.
//! * **Facts are recorded, requests are judged.** A sale that a channel reports is booked even if available falls below
//!   zero. A request may be [rejected](MovementOutcome::Rejected).
//! * **Once.** A segment applies once by its [origin sequence](command::origin), a delivery once by its [key](collections::dedup), and a fact
//!   about an order once by the [`order`] itself. These marks are written in the same step as the movements.
//! * **No raise causes an oversell** where a SKU is split between channels: see [`listing`].
//! * **Integers only**, and every collection has a bound in [`limits`].
//!
//! A snapshot is cheap. [`Engine::data`] consists of maps in shared buckets ([`collections::buckets`]), so a clone copies pointers,
//! and another thread can write it out while commands go on.
//!
//! The state consists of layers, and each is a crate that uses only those below it:
//!
//! | crate | holds |
//! | --- | --- |
//! | `state` | [`State`]; passes each command to its rule, and runs deferred jobs |
//! | [`rules`] | the rules, by area |
//! | `records` | the stored records, commands and replies |
//! | [`queue`] | topics and consumer groups |
//! | `types` | facts, settings, collections and limits |
//!
//! This crate re-exports the others, so the node and the API need only this one.
#![no_std]
#![forbid(unsafe_code)]
#![deny(clippy::float_arithmetic)]

extern crate alloc;

mod dispatch;
mod jobs;

use core::ops::Deref;

use rules::command::Segment;
use rules::order::OrderIndex;

pub use rules::*;

/// The state machine. It gives read access to its [`Engine`], and changes only by commands.
#[derive(Clone, Debug)]
pub struct State(Engine);

impl Deref for State {
    type Target = Engine;

    fn deref(&self) -> &Engine {
        &self.0
    }
}

impl State {
    /// An empty state.
    #[must_use]
    pub fn current() -> Self {
        Self::new(Data::default())
    }

    /// Restores a state from a snapshot.
    #[must_use]
    pub fn new(data: Data) -> Self {
        let orders = OrderIndex::of(data.orders.entries());
        Self::with_order_index(data, || orders)
    }

    /// Like [`new`](Self::new), for a caller that derives the [index of the orders](OrderIndex::of) on another thread meanwhile.
    #[must_use]
    pub fn with_order_index(data: Data, order_index: impl FnOnce() -> OrderIndex) -> Self {
        Self(Engine::new(data, order_index))
    }

    /// Applies a command. The same commands with the same stamps give the same state everywhere.
    pub fn apply(&mut self, stamp: Stamp, command: Command) -> (Reply, Effects) {
        let mut work = self.0.begin_work(stamp);
        let reply = dispatch::dispatch(&mut self.0, &mut work, command);
        (reply, self.0.finish_work(work))
    }

    /// Applies a [`Command::Segment`] that was read [in place](command::InPlace).
    pub fn apply_in_place(&mut self, stamp: Stamp, segment: Segment<&str>) -> (Reply, Effects) {
        let mut work = self.0.begin_work(stamp);
        let reply = self.0.segment(&mut work, segment);
        (reply, self.0.finish_work(work))
    }

    /// When a [tick](Command::Tick) must be proposed if no other command is: the next job or timer.
    #[must_use]
    pub fn wakes_at(&self) -> Option<Millis> {
        jobs::next_due(self).into_iter().chain(self.next_timer()).min()
    }

    /// Lets the tables keep only so many complete entries. All replicas must do the same, so it is for tests.
    pub fn shrink_tables(&mut self, entries_max: usize) {
        self.0.shrink_tables(entries_max);
    }
}
