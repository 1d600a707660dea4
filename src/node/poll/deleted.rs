//! Finds orders that a channel deleted without a webhook. `WooCommerce` does that with an order that is deleted
//! permanently and not moved to the trash. While a node is away, it misses webhooks about the trash too. The units of
//! such orders would be held forever.
//!
//! Every hour the node checks whether the channel still lists the orders that hold units, some after each full poll.
//! An order that is not listed is fetched like one that changed. If the channel does not know it any more, only its
//! shipped units count. An existing order may also be missing in the list, if a plugin gave it a status of its own.
//! That is why the check is not more frequent.

use std::time::Duration;

use parsing::ParseResult;
use parsing::poll::PolledRecord;
use state::command::Fact;
use state::order::{LineImage, Order, OrderId, OrderLine, Removal};
use tokio::time::Instant;

use super::{PollPause, Poller};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// Most orders in one request: what one page of any channel lists.
const REQUESTED_MAX: usize = 100;
/// Most orders, of all channels, that are examined after one poll. The state is locked meanwhile.
const SCANNED_MAX: usize = 5_000;
/// Time from the start of one walk over all orders to the start of the next.
const EVERY: Duration = Duration::from_secs(3_600);

/// A walk over all orders, a part of them after each poll.
pub(super) struct DeletedOrdersWalk {
    /// The bucket where it goes on.
    bucket: usize,
    /// When the walk began, or will begin.
    begins: Instant,
    /// How often in a row the part at `bucket` has failed.
    pub(super) failures: u32,
}

impl DeletedOrdersWalk {
    pub(super) fn new() -> Self {
        Self { bucket: 0, begins: Instant::now(), failures: 0 }
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Fetches orders that hold units and that the channel no longer lists. The next call repeats a part that failed.
    pub(super) async fn find_deleted(&self, walk: &mut DeletedOrdersWalk) -> Result<(), PollPause> {
        if !self.source.deletes() || Instant::now() < walk.begins {
            return Ok(());
        }
        let mut bucket = walk.bucket;
        let open = self.open_orders(&mut bucket);
        self.reload_unlisted(&open).await.inspect_err(|_| walk.failures += 1)?;
        (walk.bucket, walk.failures) = (bucket, 0);
        if bucket == 0 {
            walk.begins = Instant::now() + EVERY;
        }
        Ok(())
    }

    async fn reload_unlisted(&self, open: &[String]) -> Result<(), PollPause> {
        for ids in open.chunks(REQUESTED_MAX) {
            for order in self.source.unlisted(ids).await? {
                // The time makes a later question about the same order a new delivery.
                let raw = format!("order {order} is not listed at {}", (self.clock)()).into_bytes();
                let reload = Fact::Reload { order, version: 0 };
                let understood = ParseResult::Facts(vec![reload]);
                self.keep_record(PolledRecord { topic: "poll/order", raw, understood }).await?;
            }
        }
        Ok(())
    }

    /// Some of the channel's orders that hold units, from `bucket` on. `bucket` is 0 again once all orders were
    /// examined.
    fn open_orders(&self, bucket: &mut usize) -> Vec<String> {
        let name = self.channel.name.as_str();
        self.cluster.read_state(|state| {
            let orders = &state.data().orders;
            let (mut open, mut scanned) = (Vec::new(), 0);
            while open.len() < REQUESTED_MAX && scanned < SCANNED_MAX {
                let Some(order_ids) = orders.entries().keys_in(*bucket) else {
                    *bucket = 0;
                    break;
                };
                *bucket += 1;
                scanned += 1;
                for order_id in order_ids {
                    scanned += 1;
                    let is_open =
                        || orders.get(order_id).is_some_and(|order| is_open(&order.get()));
                    if order_id.channel == name && is_open() {
                        open.push(order_id.id.to_string());
                    }
                }
            }
            open
        })
    }

    /// The remains of an order that the channel deleted: its shipped units. `None` if the order is unknown here, or if
    /// it may exist although the channel does not find it.
    pub(super) fn deleted(&self, id: &str) -> Option<PolledRecord> {
        if !self.source.deletes() {
            return None;
        }
        let order_id = OrderId::new(self.channel.name.as_str(), id);
        let order =
            self.cluster.read_state(|state| Some(state.data().orders.get(&order_id)?.get()))?;
        let newest = order.lines.values().map(|line| line.version).max().unwrap_or(0);
        let version = (self.clock)().max(newest.max(order.complete_version) + 1);
        let lines = order.lines.iter().filter_map(|(id, line)| shipped(id, line)).collect();
        let image = Fact::Image { order: id.into(), version, whole: true, lines, traits: None };
        let raw = format!("order {id} was deleted before {version}").into_bytes();
        Some(PolledRecord { topic: "poll/order", raw, understood: ParseResult::Facts(vec![image]) })
    }
}

/// Returns true if the order holds committed units, and the channel can be asked for it.
fn is_open(order: &Order) -> bool {
    let committed =
        |line: &OrderLine| line.moved.sold - line.moved.cancelled - line.moved.fulfilled;
    order.previous_number.is_none() && order.lines.values().any(|line| committed(line) > 0)
}

/// The line as if only its shipped units had been ordered.
fn shipped(id: &str, line: &OrderLine) -> Option<LineImage> {
    let removals = line.removals.values().filter(|(removal, _)| *removal == Removal::Fulfilled);
    let removed: i64 = removals.map(|(_, units)| units).sum();
    let shipped = removed.max(line.fulfilled).min(line.quantity);
    (shipped > 0).then(|| LineImage {
        id: id.into(),
        listing: line.listing.clone(),
        sku: line.sku.clone(),
        quantity: shipped,
        fulfilled: shipped,
        returned: line.returned,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    // Shipped goods would return to stock once the shop deletes its old orders.
    #[test]
    fn what_was_shipped_stays_away() {
        let line = |fulfilled, removed: i64| OrderLine {
            quantity: 5,
            fulfilled,
            removals: [("completed".to_string(), (Removal::Fulfilled, removed))].into(),
            ..OrderLine::default()
        };
        let left =
            |line: OrderLine| shipped("1", &line).map(|line| (line.quantity, line.fulfilled));
        assert_eq!(left(line(0, 0)), None);
        assert_eq!(left(line(2, 0)), Some((2, 2)));
        assert_eq!(left(line(0, 5)), Some((5, 5)));
        assert_eq!(left(line(5, 5)), Some((5, 5)));
    }
}
