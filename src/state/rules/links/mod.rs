//! Links between the channels' listings and the ledger's SKUs.
//!
//! | module | holds |
//! | --- | --- |
//! | `catalogue` | the listings that channels have, and automatic links |
//! | `names` | the SKUs behind the channels' ids |
//! | `mapping` | commands that set the listings and settings of a SKU |
//! | `uncounted` | the quantity of an uncounted listing whose unlink is taken back |

pub mod catalogue;
pub(crate) mod mapping;
pub mod names;
mod owned;
mod uncounted;
