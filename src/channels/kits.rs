//! The kits of an ERP.

use std::collections::BTreeMap;

/// A product of an ERP.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Product {
    /// Its id.
    pub listing: String,
    /// Its internal reference.
    pub sku: Option<String>,
}

/// A product that is shipped as others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kit {
    /// The kit.
    pub product: Product,
    /// The units of each product in stock that one kit takes, or why the ledger cannot count them.
    pub parts: Result<BTreeMap<Product, i64>, String>,
}
