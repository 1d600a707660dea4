//! Links between the channels' listings and the ledger's SKUs.
//!
//! | module | holds |
//! | --- | --- |
//! | `catalogue` | the listings that channels have, and automatic links |
//! | `mapping` | commands that set the listings and settings of a SKU |
//! | `unlisting` | removes a listing once it shows nothing |

pub mod catalogue;
pub(crate) mod mapping;
mod owned;
mod unlisting;

pub use crate::names;
