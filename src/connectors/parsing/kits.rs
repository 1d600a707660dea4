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
#[derive(Clone, Debug, PartialEq)]
pub struct Kit {
    pub product: Product,
    /// The quantity of each product in stock that one kit takes, or why it is unknown. It may be a fraction of the product's
    /// unit, and is above zero.
    pub parts: Result<BTreeMap<Product, f64>, String>,
}
