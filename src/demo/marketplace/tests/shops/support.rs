//! Senders to test, and the sums of their orders.

use std::{collections::BTreeMap, time::Duration};

use marketplace::{ShopFaults, ShopItem, ShopKind, ShopOptions, SimulatedShop, Stats, Totals};

use crate::common::{Receiver, soon, start};

/// A quiet sender with ten mugs and five tees, whose retries come at once.
pub(crate) fn options(kind: ShopKind) -> ShopOptions {
    let item = |sku: &str, listing, units| ShopItem { sku: sku.to_owned(), listing, units };
    ShopOptions {
        items: vec![item("MUG", 93, 10), item("TEE", 94, 5)],
        time_scale: 1_000_000.0,
        handshake_retry: Duration::from_millis(5),
        ..ShopOptions::new("north", kind)
    }
}

/// A sender with customers and enough to sell, whose orders change soon, and half of whose webhooks are
/// never sent.
pub(crate) fn busy(kind: ShopKind) -> ShopOptions {
    let mut options = options(kind);
    for item in &mut options.items {
        item.units = 500;
    }
    let faults = ShopFaults {
        drop: 0.5,
        cancel: 0.2,
        partial: 0.5,
        ship: 0.5,
        change_after_max: Duration::from_millis(50),
        ..ShopFaults::default()
    };
    ShopOptions { orders_per_second: 200.0, faults, ..options }
}

/// Waits until all kinds of changes have happened in a busy sender, then until nothing is due.
pub(crate) async fn settle(sender: &SimulatedShop, partial: bool) {
    let enough = |s: &Stats| {
        let changed = s.cancellations > 0 && s.shipments > 0 && (s.reductions > 0 || !partial);
        s.orders >= 40 && changed && s.dropped > 0 && s.acknowledged > 0
    };
    soon(sender.wait_until(enough)).await;
    sender.stop_selling();
    soon(sender.drained()).await;
}

/// A sender that sells to this receiver, after its handshake.
pub(crate) async fn open(receiver: &Receiver, options: ShopOptions) -> SimulatedShop {
    let targets = vec![receiver.url.clone()];
    let sender = start(ShopOptions { targets, ..options }).await;
    soon(sender.subscribed()).await;
    sender
}

/// A sender, and a receiver that accepts all its webhooks.
pub(crate) async fn subscribed(options: ShopOptions) -> (SimulatedShop, Receiver) {
    let receiver = Receiver::open(|_, _| 200).await;
    (open(&receiver, options).await, receiver)
}

/// The sender's own totals by SKU: sold, cancelled, returned and shipped units.
pub(crate) fn truth(sender: &SimulatedShop) -> BTreeMap<String, [i64; 4]> {
    let counts = |t: Totals| [t.sold, t.cancelled, t.returned, t.fulfilled];
    let totals = sender.expected().into_iter().map(|(sku, totals)| (sku, counts(totals)));
    totals.filter(|(_, counts)| *counts != [0; 4]).collect()
}

/// Adds the counts of one order line from the API to sums in the format of [`truth`].
pub(crate) fn add(sums: &mut BTreeMap<String, [i64; 4]>, sku: &str, counts: [i64; 4]) {
    let sum = sums.entry(sku.to_owned()).or_default();
    for (sum, count) in sum.iter_mut().zip(counts) {
        *sum += count;
    }
}
