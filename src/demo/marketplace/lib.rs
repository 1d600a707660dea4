//! Simulated marketplaces for the demo, the tests and the simulator: over real HTTP, or in virtual time.
//!
//! They behave as the real ones do in what matters for the sync of stock:
//!
//! - They sell only what they show, reduce the shown quantity at once, and do not know what others sell.
//! - They report orders, cancellations and refunds by signed webhooks, which may be late, repeated or out of order.
//! - They accept quantities through their APIs, each with its own conditions and limits.
//! - They fail on request, and record everything, so that a checker can compare the seller's ledger with what
//!   happened.
//!
//! | to read | open |
//! | --- | --- |
//! | one shop of any kind, and its handle | `shop`, [`SimulatedShop`] |
//! | its catalogue and orders; with a dialect, in virtual time | [`OrderBook`]; [`VirtualShop`] |
//! | what is special about a kind | [`shopify`], [`woocommerce`], [`ebay`], [`walmart`], [`odoo`], [`generic`] |
//! | an Amazon account, and the queue that it notifies | [`amazon`], [`sqs`] |
//! | the units on the shelf, which several shops sell | `warehouse`: [`Warehouse`] |
//! | the units that a marketplace keeps for the seller | `warehoused` |
//! | what is recorded for a checker | [`history`] |
//! | one Shopify webhook, made by hand | [`shopify::payload`], [`shopify::sign`] |
//! | many webhooks, fast | [`load`] |
//! | when customers buy more, and chance that can be repeated | [`season`], [`random`] |
//! | connections: the server's side, and the client's | `door`, `wire` |
//! | times, errors, and options that all kinds have | [`clock`], `error`, `options` |
//!
//! Stock, orders and dialects are plain code without I/O. There is one task for the customers of a shop, one for each
//! webhook that is sent, and one for each connection. The same seed gives the same choices of customers as long as they
//! are shown the same quantities. It does not fix the timing of the network.
//!
//! ```no_run
//! # async fn run() -> Result<(), marketplace::ShopError> {
//! use marketplace::{ShopItem, ShopKind, ShopOptions, SimulatedShop, Warehouse};
//!
//! let warehouse = Warehouse::open([("MUG-01", 100)]);
//! let options = ShopOptions {
//!     items: vec![ShopItem { sku: "MUG-01".into(), listing: 9_207_199_254_740_993, units: 40 }],
//!     warehouse: Some(warehouse.clone()),
//!     targets: vec!["http://127.0.0.1:8080/webhooks/north".into()],
//!     orders_per_second: 5.0,
//!     ..ShopOptions::new("north", ShopKind::Shopify)
//! };
//! let shop = SimulatedShop::start(options).await?;
//! shop.wait_until(|stats| stats.orders >= 20).await;
//! shop.stop_selling();
//! shop.drained().await;
//! assert_eq!(warehouse.oversold_units(), 0);
//! shop.shutdown().await;
//! # Ok(())
//! # }
//! ```

#![forbid(unsafe_code)]

pub mod amazon;
pub mod clock;
pub mod connect;
pub mod ebay;
pub mod fake;
pub mod generic;
pub mod history;
pub mod load;
pub mod odoo;
pub mod random;
pub mod season;
mod shop;
pub mod shopify;
pub mod sqs;
pub mod walmart;
pub mod woocommerce;

mod door;
mod error;
mod options;
mod warehouse;
mod warehoused;
mod wire;

pub use error::ShopError;
pub use options::{Costs, Outage};
pub use shop::{
    AnswerRate, AppliedQuotas, ComparedRow, Label, MoveKind, OpenOrder, OrderBook, OriginalOrder,
    ProductEvent, QuotaUse, Restock, SaleWay, SentWebhook, SetResult, SettingManner, ShopChange,
    ShopFaults, ShopItem, ShopKind, ShopOptions, ShopOrder, ShopOrderLine, ShopProduct,
    ShopSubscription, SimulatedShop, Stats, Subscription, Totals, VirtualShop, WebhookDraft,
};
pub use warehouse::{Bin, Oversell, Warehouse};
pub use wire::hex;
