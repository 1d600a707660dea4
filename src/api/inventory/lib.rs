//! The admin API's handlers for stock, orders and changes, with the views of the state that other areas show too.
//!
//! | module | holds |
//! | --- | --- |
//! | `stock` | levels, movements, SKUs, locations, reservations, forecasts and exports |
//! | `orders` | orders, their timelines, and the events behind them |
//! | `changes` | previews and undo |
//! | `drifts`, `erp`, `feeds` | the state of drifts, ERPs and feeds |
#![forbid(unsafe_code)]

pub mod changes;
pub mod drifts;
pub mod erp;
pub mod feeds;
pub mod orders;
pub mod stock;
