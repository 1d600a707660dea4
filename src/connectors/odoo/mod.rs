//! Odoo.
//!
//! | modules | job |
//! | --- | --- |
//! | `client`, `version` | calls to a database, and the differences between versions of Odoo |
//! | `connect`, `rules` | check a database and find its settings; keep the automation rules that send webhooks |
//! | `records` | reads the lists of sales, deliveries, moves and kits |
//! | `stock`, `tills` | read the lists that describe stock, and the sales of Point of Sale |
//! | `setup` | caches modules, settings and kits |
//! | `catalogue` | reads products |
//! | `probe`, `erp` | ask which records changed; make polls of these lists |
//! | `deliveries` | makes and changes the deliveries of other channels' orders |
//! | `pages` | finds the pages that the console links to |
//! | `restore` | notices that the database was restored |
//! | `quantities`, `quants` | set quantities by inventory adjustments |
//! | `locations`, `places` | check the locations that the config names; list those of an Odoo |

mod catalogue;
mod client;
mod connect;
mod deliveries;
mod erp;
mod locations;
mod pages;
pub mod parser;
mod places;
mod probe;
pub mod quantities;
mod quants;
mod records;
mod restore;
mod rules;
mod settings;
mod setup;
pub(crate) mod source;
mod spec;
mod stock;
#[cfg(test)]
mod tests;
mod tills;
mod version;

use client::{NO_API, is_missing};

pub use client::{Odoo, OdooSettings};
pub use erp::OdooErp;
use records::{id, named};
pub use settings::OdooConfig;
pub use spec::KIND;
