//! Returns that people have recorded, until the channel reports them too.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::Millis;

/// Units of one SKU that came back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReturnedGoods {
    /// The SKU of an order line.
    pub sku: String,
    /// Units that go back on sale.
    pub sellable: i64,
    /// Units that do not.
    pub damaged: i64,
}

/// The returns that people have taken from one sale.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SaleReturns {
    pub taken: Vec<ReturnedGoods>,
    /// Their units that no channel has restocked yet. A kit counts as its components.
    pub unmatched: Vec<(String, i64)>,
    /// The cluster time at which the entry expires.
    pub retained_until: Millis,
}
