//! One simulated shop of any kind: it sells, sends webhooks, and has an API.
//!
//! A shop sells what it shows and no more. What it shows follows from its own sales and from the quantities that its API
//! receives. It reports each change by a webhook with the headers, signature, time limit and retries of its kind. Its
//! API lists the orders as well. For a kind that never repeats a webhook, that is the only way to learn of a lost one.
//!
//! | to read | open |
//! | --- | --- |
//! | the catalogue, orders, stock movements, and their totals | `book`, `totals` |
//! | quantities that the API received | `push_log` |
//! | several places of a shop, such as a warehouse and a counter | `places` |
//! | what a kind must define | `dialect` |
//! | how a webhook is sent and repeated, and the proof of its address before | `courier`, `handshake` |
//! | subscriptions that a client makes through the API | `subscriptions` |
//! | customers, and what follows a sale | `customers` |
//! | products that are renamed, deleted and made anew | `merchant` |
//! | flaws of a catalogue, and orders from before | `untidy` |
//! | unpaid orders, copies of orders, flash sales, a second program | `habits` |
//! | a failing route, a late update, a wrong stock status, an accepted offer | `incidents` |
//! | the server of the API: a call, its tokens, and how many calls are allowed | `server`, `call`, `tokens`, `allowance` |
//! | the documented quotas and delays | `quotas` |
//! | listings whose id is their SKU | `seller_skus` |
//! | answers to repeated calls | `keys` |
//! | the same shop in virtual time | `virtual_shop` |
//! | options, state, and the record of what was sent | `options`, `state`, `log` |
//!
//! A new kind needs a variant of [`ShopKind`], an arm in `dialect::of`, and a module with its dialect.

pub(crate) mod book;
pub(crate) mod call;
pub(crate) mod dialect;
pub(crate) mod keys;
pub(crate) mod tokens;

mod allowance;
mod courier;
pub(crate) mod customers;
mod habits;
mod handshake;
mod incidents;
mod log;
mod merchant;
mod options;
pub(crate) mod places;
mod push_log;
pub(crate) mod quotas;
pub(crate) mod seller_skus;
mod server;
mod state;
mod subscriptions;
mod totals;
mod untidy;
mod virtual_shop;

use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

use hyper::Uri;
use tokio::{
    net::TcpListener,
    sync::{Semaphore, watch},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

pub use book::{
    ComparedRow, Label, MoveKind, OrderBook, OriginalOrder, ProductEvent, Restock, SaleWay,
    SetResult, ShopChange, ShopOrder, ShopOrderLine, ShopProduct,
};
pub use dialect::WebhookDraft;
pub use habits::OpenOrder;
pub use log::{SentWebhook, Stats};
pub use options::{AnswerRate, SettingManner, ShopFaults, ShopItem, ShopKind, ShopOptions};
pub use quotas::{AppliedQuotas, QuotaUse};
pub use subscriptions::ShopSubscription;
pub use totals::Totals;
pub use virtual_shop::VirtualShop;

use crate::{
    ShopError,
    door::ReceivedCalls,
    history::{Arrival, ExpectedByLine, ReceivedPush},
    options::Outage,
    shopify::sign,
    sqs::{self, SimulatedQueue},
    wire::client,
};
use state::{ShopInner, ShopState};

/// A handle on one running shop. Cheap to clone; all clones are one shop.
///
/// It runs until [`SimulatedShop::shutdown`], or until its runtime ends: dropping the handles does not stop it.
#[derive(Clone)]
pub struct SimulatedShop {
    inner: Arc<ShopInner>,
}

/// Whether webhooks are sent to the targets of the options.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subscription {
    /// The target has not yet passed the handshake.
    Pending,
    /// Webhooks are sent.
    Active,
    /// Too many failures, or a 410: nothing is sent until [`SimulatedShop::enable`].
    Disabled,
}

impl SimulatedShop {
    /// Starts the shop: it listens, subscribes its targets, and has customers if there is a rate.
    ///
    /// Fails if an option is invalid or the address is taken.
    pub async fn start(mut options: ShopOptions) -> Result<Self, ShopError> {
        options.check()?;
        if options.kind == ShopKind::Amazon && options.queue.is_none() {
            let queue =
                sqs::QueueOptions { seed: options.seed, ..sqs::QueueOptions::new("orders") };
            options.queue = Some(SimulatedQueue::start(queue).await?);
        }
        let dialect = dialect::of(&options)?;
        let targets = targets(&options)?;
        let listen = |source| ShopError::Listen { address: options.listen, source };
        let listener = TcpListener::bind(options.listen).await.map_err(listen)?;
        let address = listener.local_addr().map_err(listen)?;
        let inner = Arc::new(ShopInner {
            address,
            state: ShopState::new(&options, dialect, targets),
            changed: watch::Sender::new(()),
            pace: watch::Sender::new(options.orders_per_second),
            move_pace: watch::Sender::new(options.moves_per_second),
            outage: watch::Sender::new(Outage::None),
            stop: CancellationToken::new(),
            stop_changes: CancellationToken::new(),
            tasks: TaskTracker::new(),
            arrivals: ReceivedCalls::default(),
            client: client(),
            permits: Semaphore::new(options.webhooks_in_flight_max.min(Semaphore::MAX_PERMITS)),
            options,
        });
        inner.tasks.spawn(server::serve(Arc::clone(&inner), listener));
        inner.tasks.spawn(handshake::keep(Arc::clone(&inner)));
        inner.tasks.spawn(customers::come(Arc::clone(&inner)));
        inner.tasks.spawn(customers::shift(Arc::clone(&inner)));
        inner.tasks.spawn(state::keep_settled(Arc::clone(&inner)));
        Ok(Self { inner })
    }

    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.inner.address
    }

    /// The base URL of its API, without a slash at its end.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}", self.inner.address)
    }

    #[must_use]
    pub fn options(&self) -> &ShopOptions {
        &self.inner.options
    }

    /// Replaces the targets; the first is the primary one. Kinds with a handshake run it again. Queued webhooks keep
    /// their target. A shop with a queue goes on to use only that.
    pub fn set_targets(&self, urls: &[String]) -> Result<(), ShopError> {
        if self.inner.options.queue.is_some() {
            return Ok(());
        }
        let targets = urls.iter().map(|url| sign::target(url)).collect::<Result<_, _>>()?;
        self.inner.act(|state| {
            state.targets = targets;
            state.subscribe();
        });
        Ok(())
    }

    /// Sets the orders a second.
    pub fn set_orders_per_second(&self, rate: f64) {
        self.inner.pace.send_replace(if rate.is_finite() { rate.max(0.0) } else { 0.0 });
    }

    /// Stops random customers and stock movements. Planned changes of orders still happen.
    pub fn stop_selling(&self) {
        self.set_orders_per_second(0.0);
        self.inner.move_pace.send_replace(0.0);
    }

    /// Drops the planned changes of all random orders, also of later ones.
    pub fn drop_planned_changes(&self) {
        self.inner.stop_changes.cancel();
    }

    pub fn set_faults(&self, faults: ShopFaults) {
        self.inner.act(|state| {
            state.book.push_log.set_faults(&faults);
            state.dialect.set_faults(&faults);
            state.faults = faults;
        });
    }

    /// The newest hundred thousand calls of its API, with any result.
    #[must_use]
    pub fn calls(&self) -> Vec<Arrival> {
        self.inner.arrivals.all()
    }

    #[must_use]
    pub fn faults(&self) -> ShopFaults {
        self.inner.lock().faults.clone()
    }

    /// Sets the outage of the API. The port is closed or opened a moment later.
    pub fn set_outage(&self, outage: Outage) {
        self.inner.outage.send_replace(outage);
    }

    /// Sets the free units of a SKU in the marketplace's own warehouses (FBA, WFS).
    pub fn set_warehoused(&self, sku: &str, units: i64) {
        self.inner.act(|state| state.book.warehoused.insert(sku.to_owned(), units));
    }

    /// Makes all issued access tokens invalid.
    pub fn expire_tokens(&self) {
        self.inner.act(|state| state.dialect.expire_tokens());
    }

    /// The seller withdraws or renews the application's authorisation (Amazon).
    pub fn set_revoked(&self, revoked: bool) {
        self.inner.act(|state| state.dialect.set_revoked(revoked));
    }

    /// Whether webhooks are sent.
    #[must_use]
    pub fn subscription(&self) -> Subscription {
        self.inner.lock().subscription
    }

    /// Subscribes again after too many failures, as a person would do by hand.
    pub fn enable(&self) {
        self.inner.act(ShopState::subscribe);
    }

    /// The subscriptions that were made through its API, oldest first.
    #[must_use]
    pub fn subscriptions(&self) -> Vec<ShopSubscription> {
        self.inner.lock().book.subscriptions.all.clone()
    }

    /// Switches those subscriptions off, as a channel does after failures.
    pub fn switch_off_subscriptions(&self) {
        self.inner.act(|state| {
            state
                .book
                .subscriptions
                .all
                .iter_mut()
                .for_each(|subscription| subscription.is_on = false);
        });
    }

    /// Deletes those subscriptions.
    pub fn delete_subscriptions(&self) {
        self.inner.act(|state| state.book.subscriptions.all.clear());
    }

    /// Waits until the subscription is active.
    pub async fn subscribed(&self) {
        self.inner.wait_until(|state| state.subscription == Subscription::Active).await;
    }

    /// Sells several SKUs in one order. Returns the order's number in this simulation; [`SimulatedShop::order_name`]
    /// has its id in payloads.
    ///
    /// Fails if the shop shows fewer units.
    pub fn sell(&self, basket: &[(&str, u32)]) -> Result<u64, ShopError> {
        self.place(basket, SaleWay::Online)
    }

    /// Sells these units at the counter of their place. Only Shopify reports such sales.
    pub fn sell_over_counter(&self, basket: &[(&str, u32)]) -> Result<u64, ShopError> {
        self.place(basket, SaleWay::Counter)
    }

    /// Sells these units in an order that the marketplace ships from its own stock.
    pub fn sell_by_marketplace(&self, basket: &[(&str, u32)]) -> Result<u64, ShopError> {
        self.place(basket, SaleWay::Marketplace)
    }

    fn place(&self, basket: &[(&str, u32)], way: SaleWay) -> Result<u64, ShopError> {
        self.inner.transact(|state, now| {
            let basket: Result<Vec<_>, ShopError> =
                basket.iter().map(|(sku, units)| Ok((state.book.item_of(sku)?, *units))).collect();
            state.book.place(&basket?, way, now)
        })
    }

    /// Sells one SKU.
    pub fn sell_one(&self, sku: &str, units: u32) -> Result<u64, ShopError> {
        self.sell(&[(sku, units)])
    }

    /// Cancels an order of which nothing was shipped.
    pub fn cancel(&self, order: u64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| {
            let relists = state.book.rules.relists;
            Ok(((), state.book.cancel(order, relists, now)?))
        })
    }

    /// Like [`cancel`](Self::cancel), with the reason that the seller lacks the stock. `WooCommerce` and Odoo report no reason.
    pub fn cancel_out_of_stock(&self, order: u64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| {
            let relists = state.book.rules.relists;
            let change = state.book.cancel(order, relists, now)?;
            if let Some(cancelled) = state.book.orders.get_mut(&order) {
                cancelled.out_of_stock = true;
            }
            Ok(((), change))
        })
    }

    /// Marks an order as paid, for kinds with a later payment (Amazon; eBay without immediate payment; an unpaid order
    /// of `WooCommerce`).
    pub fn pay(&self, order: u64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.pay(order, now)?)))
    }

    /// The customer requests a cancellation, which changes no stock (Amazon).
    pub fn request_cancel(&self, order: u64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.request_cancel(order, now)?)))
    }

    /// Refunds units of an order. With `restock`, they go back on the shelf. The webhooks depend on the kind; some
    /// kinds have no refunds.
    pub fn reduce(
        &self,
        order: u64,
        sku: &str,
        units: u32,
        restock: bool,
    ) -> Result<(), ShopError> {
        self.inner
            .transact(|state, now| Ok(((), state.book.reduce(order, sku, units, restock, now)?)))
    }

    /// Ships the unshipped units of an order.
    pub fn ship(&self, order: u64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.ship(order, None, now)?)))
    }

    /// Ships some units of an order.
    pub fn ship_part(&self, order: u64, parts: &[(&str, u32)]) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.ship(order, Some(parts), now)?)))
    }

    /// Adds a line to an order, as the merchant does. Fails if the shop shows fewer units.
    pub fn add_line(&self, order: u64, sku: &str, units: u32) -> Result<(), ShopError> {
        self.inner.transact(|state, now| {
            let item = state.book.item_of(sku)?;
            Ok(((), state.book.add_line(order, item, units, now)?))
        })
    }

    /// Adds a line as "Add item(s)" in `WooCommerce` does: the API lists it, but no stock moves and no webhook is sent.
    pub fn stage_line(&self, order: u64, sku: &str, units: u32) -> Result<(), ShopError> {
        self.inner.act(|state| {
            let item = state.book.item_of(sku)?;
            state.book.stage_line(order, item, units)
        })
    }

    /// Takes the stock of the staged line, as "Update" in `WooCommerce` does.
    pub fn deduct_staged_line(&self, order: u64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.deduct_staged_line(order, now)?)))
    }

    /// Takes unshipped units out of an order, as the merchant does. They are for sale again, without a refund.
    pub fn take_out(&self, order: u64, sku: &str, units: u32) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.take_out(order, sku, units, now)?)))
    }

    /// Moves a cancelled order to the trash.
    pub fn trash(&self, order: u64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.trash(order, now)?)))
    }

    /// Moves stock without a customer: a receipt, or a transfer or scrap of received units.
    pub fn shift(&self, kind: MoveKind, sku: &str, units: u32) -> Result<(), ShopError> {
        self.inner.transact(|state, now| Ok(((), state.book.shift(kind, sku, units, now)?)))
    }

    /// The id of an order in payloads.
    #[must_use]
    pub fn order_name(&self, order: u64) -> Option<String> {
        let state = self.inner.lock();
        state.book.orders.get(&order).map(|order| state.dialect.order_name(order))
    }

    /// The shown quantity of a SKU.
    #[must_use]
    pub fn available(&self, sku: &str) -> Option<i64> {
        self.inner.settle();
        let state = self.inner.lock();
        state.book.item_of(sku).ok().map(|item| state.book.on_sale(item).max(state.book.shown_min))
    }

    /// All shown quantities by SKU.
    #[must_use]
    pub fn shown(&self) -> BTreeMap<String, i64> {
        self.inner.settle();
        self.inner.lock().book.shown()
    }

    /// Sets a quantity, as a person does on the channel's own pages.
    pub fn set_available(&self, sku: &str, units: i64) -> Result<(), ShopError> {
        self.inner.transact(|state, now| {
            let item = state.book.item_of(sku)?;
            state.book.set(item, units - state.book.unpaid(item), now);
            Ok(((), ShopChange::QuantitiesSet))
        })
    }

    /// Sets how many units are set aside without an order: for a draft order (Shopify), or for manufacturing (Odoo).
    pub fn hold(&self, sku: &str, units: u32) -> Result<(), ShopError> {
        self.inner
            .transact(|state, _| Ok((state.book.hold(sku, units)?, ShopChange::QuantitiesSet)))
    }

    /// The handling time that a listing names, in days (Amazon).
    #[must_use]
    pub fn handling_days(&self, sku: &str) -> Option<i64> {
        let state = self.inner.lock();
        state.book.extras.get(state.book.item_of(sku).ok()?)?.handling_days
    }

    /// All quantities that it received, in the order in which they were applied, with the arrival time of the call.
    /// Quantities that were set by hand are included.
    #[must_use]
    pub fn pushes(&self) -> Vec<ReceivedPush> {
        self.pushes_from(0)
    }

    /// The same without the first `skipped` ones.
    #[must_use]
    pub fn pushes_from(&self, skipped: usize) -> Vec<ReceivedPush> {
        self.inner.lock().book.push_log.pushes.get(skipped..).unwrap_or_default().to_vec()
    }

    #[must_use]
    pub fn stats(&self) -> Stats {
        self.inner.lock().stats
    }

    /// The expected numbers of a ledger that knows every event, by SKU.
    #[must_use]
    pub fn expected(&self) -> BTreeMap<String, Totals> {
        self.inner.lock().book.totals()
    }

    /// The expected numbers by order line.
    #[must_use]
    pub fn expected_lines(&self) -> ExpectedByLine {
        let state = self.inner.lock();
        let mut lines = ExpectedByLine::new();
        for order in state.book.own_orders() {
            let name = state.dialect.order_name(order);
            for (index, line) in order.lines.iter().enumerate() {
                let key = format!("{name}/{}", state.dialect.line_name(index, line));
                lines.insert(key, Totals::of(line).expected());
            }
        }
        lines
    }

    /// The newest webhooks with all their attempts, oldest first.
    #[must_use]
    pub fn webhooks(&self) -> Vec<SentWebhook> {
        self.inner.lock().log.all()
    }

    /// Waits until the counters satisfy `condition`.
    pub async fn wait_until(&self, condition: impl Fn(&Stats) -> bool) {
        self.inner.wait_until(|state| condition(&state.stats)).await;
    }

    /// True if all webhooks are acknowledged or given up, and no change of an order is planned.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.inner.lock().is_idle()
    }

    /// Waits for [`SimulatedShop::is_idle`] and an empty queue. While customers buy, this may take forever.
    pub async fn drained(&self) {
        self.inner.wait_until(ShopState::is_idle).await;
        if let Some(queue) = &self.inner.options.queue {
            queue.drained().await;
        }
    }

    /// Stops the shop and its queue, closes connections and drops waiting webhooks. Its records stay readable.
    pub async fn shutdown(&self) {
        self.inner.stop.cancel();
        self.inner.tasks.close();
        self.inner.tasks.wait().await;
        if let Some(queue) = &self.inner.options.queue {
            queue.shutdown().await;
        }
    }
}

fn targets(options: &ShopOptions) -> Result<Arc<[Uri]>, ShopError> {
    match &options.queue {
        Some(queue) => [sign::target(&queue.url())].into_iter().collect(),
        None => options.targets.iter().map(|url| sign::target(url)).collect(),
    }
}
