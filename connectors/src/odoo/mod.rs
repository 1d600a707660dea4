//! Odoo.
//!
//! | modules | job |
//! | --- | --- |
//! | `client`, `version` | calls to a database, and the differences between versions of Odoo |
//! | `orders` | reads sales, moves and stock |
//! | `quantities`, `quants` | set quantities by inventory adjustments |
//! | `locations`, `places` | check the locations that the config names; list those of an Odoo |

mod client;
mod locations;
mod orders;
mod places;
pub mod quantities;
mod quants;
mod version;

use client::{NO_API, is_missing};
pub use client::{Odoo, OdooSettings};
use orders::{id, named};
