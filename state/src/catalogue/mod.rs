//! Catalogues: the listings that channels have, and their links to SKUs.

mod product;

pub use product::{CatalogueFact, CatalogueItem, Description, Product, Tracking};
