//! The orders, shown quantities and stock movements of one channel. It reads no clock and sends nothing. It returns
//! each event as a [`ShopChange`].

mod catalogue;
mod change;
mod habits;
mod index;
mod products;
mod shelf;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use catalogue::Catalogue;
pub use change::Restock;
pub use habits::OriginalOrder;
pub use products::{Label, ProductEvent, ShopProduct};
pub use shelf::{ComparedRow, SetResult};

use super::{
    keys::AnsweredKeys,
    options::{ShopItem, ShopKind, ShopOptions},
    push_log::PushLog,
    subscriptions::ShopSubscriptions,
    totals::Totals,
};
use crate::{
    ShopError, Warehouse,
    clock::Millis,
    random::{Random, name_hash},
};

/// A change that a channel may report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShopChange {
    /// A customer bought something.
    Placed { order: u64 },
    /// An order was paid, for kinds with a later payment.
    Paid { order: u64 },
    /// The customer requests a cancellation. Nothing else changes yet.
    CancelRequested { order: u64 },
    /// An order was cancelled.
    Cancelled { order: u64 },
    /// Units of one line were cancelled or refunded.
    Reduced { order: u64, line: usize },
    /// Units of one line were added or taken out after the sale.
    Edited { order: u64 },
    /// Some or all units were shipped.
    Shipped { order: u64 },
    /// A cancelled order was moved to the trash.
    Trashed { order: u64 },
    /// Stock moved without a customer.
    Moved { id: u64 },
    /// Quantities were set by hand or by a call, or an earlier setting took effect.
    QuantitiesSet,
    /// The merchant changed the product of an item, at all its places.
    Product { item: usize, event: ProductEvent },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShopOrderStatus {
    Open,
    Shipped,
    Cancelled,
}

/// The way in which an order was sold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaleWay {
    /// In the web shop.
    Online,
    /// In the web shop, to a customer who pays later. Until then the shop holds the units.
    Unpaid,
    /// To a customer who pays later. The quantity falls at once.
    PaidLater,
    /// At the counter of the place that has the items.
    Counter,
    /// By the marketplace from its own stock. It does not concern the seller's stock.
    Marketplace,
}

/// An order as its shop keeps it.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub struct ShopOrder {
    /// Its id in the book.
    pub id: u64,
    /// The order's number. The first order has 1001.
    pub(crate) number: u64,
    pub(crate) created_ms: Millis,
    /// The time of the last change. It grows with each one.
    pub modified_ms: Millis,
    /// The number of changes; 1 for a new order.
    pub(crate) version: u32,
    pub(crate) status: ShopOrderStatus,
    pub(crate) paid: bool,
    /// It was placed as [`SaleWay::Unpaid`].
    pub(crate) began_unpaid: bool,
    /// The order of which it is a copy.
    pub copy_of: Option<OriginalOrder>,
    pub(crate) cancel_requested: bool,
    /// The seller cancelled it for lack of stock.
    pub(crate) out_of_stock: bool,
    /// The marketplace ships it from its own stock. It does not concern the seller's stock.
    pub(crate) by_marketplace: bool,
    /// It was sold over a counter.
    pub(crate) over_counter: bool,
    pub(crate) trashed: bool,
    /// It was shipped before the shop started, and took none of its stock.
    is_earlier: bool,
    pub lines: Vec<ShopOrderLine>,
    /// A further line that the order editor has stored, and that has taken no stock yet.
    pub(crate) staged_line: Option<Box<ShopOrderLine>>,
    /// Refunds with the same id are one refund.
    pub(crate) refunds: Vec<ShopRefund>,
    /// Shipments with the same id are one shipment.
    pub(crate) shipments: Vec<ShippedLine>,
    pub(crate) edits: Vec<OrderEdit>,
}

/// The units of one item in an order.
#[derive(Clone, Debug)]
pub struct ShopOrderLine {
    /// Its id in the book.
    pub id: u64,
    /// The index of the item whose stock it took.
    pub(crate) item: usize,
    /// The SKU of the sold item, with its place.
    pub sku: String,
    /// The SKU that the shop showed at the time of the sale, without a place. Payloads have this one.
    pub sku_text: String,
    /// True if the shop kept a quantity of the item at the time of the sale.
    pub(crate) is_tracked: bool,
    pub(crate) listing: u64,
    /// The product that the listing is a variation of.
    pub(crate) parent: Option<u64>,
    /// The bundle that it was sold in.
    pub(crate) bundle: Option<SoldBundle>,
    /// True if its units are tenths.
    pub(crate) in_tenths: bool,
    /// The units at the time of the sale.
    pub ordered: i64,
    /// Units that were never shipped and are for sale again, by a cancellation, a refund or an edit.
    pub(crate) cancelled: i64,
    /// Shipped units that are back on the shelf.
    pub returned: i64,
    /// Shipped units.
    pub fulfilled: i64,
    /// Refunded units, with or without a restock.
    pub(crate) refunded: i64,
    /// Refunded units that went back on the shelf.
    pub(crate) restocked: i64,
    /// Units that were refunded before they were shipped. They will not be shipped, and are not for sale.
    pub(crate) lost: i64,
    /// Units that an edit took out. They are also in `cancelled`.
    pub(crate) taken_out: i64,
}

/// A bundle in an order. It takes no stock: the lines of its parts do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SoldBundle {
    /// The id of its own line in payloads.
    pub(crate) id: u64,
    pub(crate) sku: String,
    pub(crate) listing: u64,
    pub(crate) ordered: i64,
}

impl ShopOrderLine {
    /// The units that the customer still wants.
    #[must_use]
    pub fn wanted(&self) -> i64 {
        self.ordered - self.cancelled
    }

    /// The units that are left after refunds and edits.
    pub(crate) fn current(&self) -> i64 {
        self.ordered - self.taken_out - self.refunded
    }

    /// The units that are not shipped yet.
    #[must_use]
    pub fn unshipped(&self) -> i64 {
        self.wanted() - self.lost - self.fulfilled
    }
}

#[derive(Clone, Debug)]
pub(crate) struct ShopRefund {
    pub(crate) id: u64,
    pub(crate) at_ms: Millis,
    pub(crate) line: usize,
    pub(crate) quantity: i64,
    pub(crate) restock: Restock,
}

#[derive(Clone, Debug)]
pub(crate) struct ShippedLine {
    pub(crate) id: u64,
    pub(crate) at_ms: Millis,
    pub(crate) line: usize,
    pub(crate) quantity: i64,
}

#[derive(Clone, Debug)]
pub(crate) struct OrderEdit {
    pub(crate) id: u64,
    pub(crate) at_ms: Millis,
    pub(crate) line: usize,
    /// Added units; negative if units were taken out.
    pub(crate) units: i64,
}

/// The rules for orders that differ by kind of channel.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BookRules {
    /// All ids are greater than this.
    pub(crate) id_min: u64,
    /// The resolution of an order's times. Two versions of an order differ by one step at least.
    pub(crate) tick_ms: Millis,
    /// Units that are refunded before they are shipped will not be shipped, and a cancellation refunds the rest. For
    /// other kinds, a refund without a restock does not change the order.
    pub(crate) refund_ends_units: bool,
    /// An order is paid some time after it was placed. It is not shipped before.
    pub(crate) paid_later: bool,
    /// The units of a cancelled order are for sale again. For other kinds, somebody has to set a new quantity.
    pub(crate) relists: bool,
}

/// The reason for a stock movement without a customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MoveKind {
    /// New stock from a supplier.
    Receipt,
    /// A transfer to another location.
    Transfer,
    /// Scrapped units.
    Scrap,
    /// A difference found by a count. It may be negative.
    Count,
}

#[derive(Clone, Debug)]
pub(crate) struct Move {
    pub(crate) id: u64,
    pub(crate) kind: MoveKind,
    pub(crate) item: usize,
    pub(crate) quantity: i64,
    pub(crate) at_ms: Millis,
    /// The name that the user gave it.
    pub(crate) reference: Option<String>,
}

/// The units of an item that are not shown.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Extra {
    /// The units that the channel may sell at the start.
    pub(crate) allotted: i64,
    /// Units that were shipped or written off, and not sent back.
    pub(crate) delivered: i64,
    /// The time of the last change.
    pub(crate) changed_ms: Millis,
    /// When its quantity was last set.
    set_ms: Millis,
    /// The number of changes.
    pub(crate) version: u32,
    pub(crate) received: i64,
    pub(crate) scrapped: i64,
    pub(crate) transferred: i64,
    /// Received units that a count has put on sale.
    pub(crate) on_sale: i64,
    /// Units that are set aside without an order.
    pub(crate) held: i64,
    /// Units that unpaid orders hold.
    unpaid: i64,
    /// Its status is out of stock, whatever its quantity.
    pub(crate) is_marked_out_of_stock: bool,
    /// The days within which the seller promises to ship, if the listing names them.
    pub(crate) handling_days: Option<i64>,
}

impl Extra {
    /// Received units that were neither scrapped nor transferred.
    pub(crate) const fn free(&self) -> i64 {
        self.received - self.scrapped - self.transferred
    }
}

/// The catalogue, quantities and orders of one shop of any kind.
pub struct OrderBook {
    /// The items. Their `units` are the shown quantities.
    pub(crate) items: Vec<ShopItem>,
    /// Its orders by id. A later order has a greater id.
    pub orders: BTreeMap<u64, ShopOrder>,
    pub(crate) moves: BTreeMap<u64, Move>,
    pub(crate) warehoused: crate::warehoused::WarehousedStock,
    /// More counts of each item.
    pub(crate) extras: Vec<Extra>,
    pub(crate) catalogue: Catalogue,
    pub(crate) index: index::ItemIndex,
    pub(crate) push_log: PushLog,
    pub(crate) subscriptions: ShopSubscriptions,
    /// Changes through the API that are not reported yet.
    pub(crate) happened: Vec<ShopChange>,
    pub(super) rules: BookRules,
    /// The lowest quantity that is shown. Walmart shows 0 if open orders exceed the received quantity.
    pub(super) shown_min: i64,
    /// Quantities that will be shown later, by time and in the order of acceptance: the item's index, and the units.
    /// `None` stands for another event at that time.
    due: BTreeMap<(Millis, u64), Option<(usize, i64)>>,
    /// How long a reading lacks a setting.
    reading_lag_ms: Millis,
    /// By item, oldest first: until when readings have the units from before a setting, and those units.
    replaced: BTreeMap<usize, Vec<(Millis, i64)>>,
    name: String,
    warehouse: Option<Warehouse>,
    by_modified: BTreeSet<(Millis, u64)>,
    id_last: u64,
    /// For each key of a comparing call, which of its rows were stale.
    answers: AnsweredKeys<Vec<bool>>,
}

impl OrderBook {
    /// Creates the book of a shop. Its ids depend on the shop's name and seed.
    #[must_use]
    pub fn new(options: &ShopOptions) -> Self {
        let seed = options.seed ^ name_hash(&options.name);
        let (items, rules) = (&options.items, options.book_rules());
        Self {
            items: items.clone(),
            orders: BTreeMap::new(),
            moves: BTreeMap::new(),
            warehoused: BTreeMap::new(),
            extras: items
                .iter()
                .map(|item| Extra {
                    allotted: item.units,
                    handling_days: options.amazon.handling_days,
                    ..Extra::default()
                })
                .collect(),
            catalogue: Catalogue::new(options),
            index: index::ItemIndex::new(options),
            push_log: PushLog::new(seed ^ name_hash("told"), &options.faults),
            subscriptions: ShopSubscriptions::default(),
            happened: Vec::new(),
            rules,
            shown_min: if options.kind == ShopKind::Walmart { 0 } else { i64::MIN },
            due: BTreeMap::new(),
            reading_lag_ms: Millis::try_from(options.reading_lag.as_millis())
                .unwrap_or(Millis::MAX),
            replaced: BTreeMap::new(),
            answers: AnsweredKeys::default(),
            name: options.name.clone(),
            warehouse: options.warehouse.clone(),
            by_modified: BTreeSet::new(),
            // All later ids are greater.
            id_last: rules.id_min + 1000 * (1 + Random::new(seed ^ name_hash("ids")).below(9000)),
        }
    }

    /// Orders whose last change is between `after` (a time and an id) and `before`.
    pub fn modified_between(
        &self,
        after: (Millis, u64),
        before: Millis,
    ) -> impl Iterator<Item = &ShopOrder> {
        // A range whose end is before its start would panic. Here it is empty.
        let end = (before, u64::MAX).max(after);
        let found = self.by_modified.range(after..=end);
        found.filter(move |(at, _)| *at <= before).filter_map(|(_, id)| self.orders.get(id))
    }

    /// Orders, sorted by the time of their last change.
    #[must_use]
    pub fn by_modified(&self) -> impl DoubleEndedIterator<Item = &ShopOrder> {
        self.by_modified.iter().filter_map(|(_, id)| self.orders.get(id))
    }

    /// Moves stock without a customer. Only received units can be transferred or scrapped, so the allotted units stay
    /// complete.
    pub(crate) fn shift(
        &mut self,
        kind: MoveKind,
        sku: &str,
        quantity: u32,
        now: Millis,
    ) -> Result<ShopChange, ShopError> {
        let item = self.item_of(sku)?;
        let units = i64::from(quantity);
        let extra =
            self.extras.get_mut(item).ok_or_else(|| ShopError::UnknownSku(sku.to_owned()))?;
        let free = extra.free();
        if kind != MoveKind::Receipt && free < units || quantity == 0 || kind == MoveKind::Count {
            return Err(ShopError::OutOfStock {
                sku: sku.to_owned(),
                asked: quantity,
                shown: free,
            });
        }
        extra.changed_ms = extra.changed_ms.max(now);
        extra.version += 1;
        match kind {
            MoveKind::Receipt => extra.received += units,
            MoveKind::Transfer => extra.transferred += units,
            MoveKind::Scrap | MoveKind::Count => extra.scrapped += units,
        }
        // Units that a count has put on sale come from the main location.
        let taken = (extra.on_sale - extra.free()).max(0);
        extra.on_sale -= taken;
        if let (Some(warehouse), true) = (&self.warehouse, kind != MoveKind::Transfer) {
            warehouse.receive(sku, if kind == MoveKind::Receipt { units } else { -units });
        }
        self.put_on_show(item, -taken);
        Ok(self.note_move(kind, item, units, None, now))
    }

    fn note_move(
        &mut self,
        kind: MoveKind,
        item: usize,
        quantity: i64,
        reference: Option<String>,
        now: Millis,
    ) -> ShopChange {
        let id = self.next_id();
        self.moves.insert(id, Move { id, kind, item, quantity, at_ms: now, reference });
        ShopChange::Moved { id }
    }

    /// Orders that the seller ships.
    pub(crate) fn own_orders(&self) -> impl Iterator<Item = &ShopOrder> {
        self.orders.values().filter(|order| !order.by_marketplace && !order.is_earlier)
    }

    /// The totals of each SKU.
    pub(crate) fn totals(&self) -> BTreeMap<String, Totals> {
        let mut totals = BTreeMap::new();
        for (item, extra) in self.items.iter().zip(&self.extras) {
            let entry: &mut Totals = totals.entry(item.sku.clone()).or_default();
            entry.received += extra.received;
            entry.adjusted -= extra.scrapped;
        }
        for line in self.own_orders().flat_map(|order| &order.lines) {
            let sku = self.items.get(line.item).map_or(&line.sku, |stock| &stock.sku);
            totals.entry(sku.clone()).or_default().add(line);
        }
        totals
    }

    fn put_back(&mut self, item: usize, line_id: u64, units: i64, relists: bool) {
        if let (Some(warehouse), Some(item)) = (&self.warehouse, self.items.get(item)) {
            warehouse.restock(&item.sku, u32::try_from(units).unwrap_or(0));
        }
        if !self.has_product_of(item, line_id) {
            // The units are on the shelf, but no listing gets them.
            if let Some(extra) = self.extras.get_mut(item) {
                extra.allotted -= units;
            }
        } else if relists {
            self.put_on_show(item, units);
        }
    }

    fn put_on_show(&mut self, item: usize, units: i64) {
        if let Some(item) = self.items.get_mut(item) {
            item.units += units;
        }
        self.index_stock(item);
    }

    /// Marks the items of an order as changed.
    fn mark(&mut self, id: u64) {
        let Some(order) = self.orders.get(&id) else { return };
        let at = order.modified_ms;
        let items: Vec<usize> = order.lines.iter().map(|line| line.item).collect();
        for item in items {
            if let Some(extra) = self.extras.get_mut(item) {
                extra.changed_ms = extra.changed_ms.max(at);
                extra.version += 1;
            }
            self.index_stock(item);
        }
    }

    pub(crate) fn next_id(&mut self) -> u64 {
        self.id_last += 1;
        self.id_last
    }
}
