//! The exports of shops, which are recognised by their header.
//!
//! Shopify's on hand, Odoo and Linnworks count units that are sold and not shipped. The quantities of `WooCommerce`,
//! Amazon and eBay are the available ones.

use crate::columns::Field::{self, Available, Id, Location, OnHand, Sku};
use crate::table::Row;

/// The form of a shop's export. Headings are [keys](crate::columns::key), with spaces between those that can stand for
/// one another.
pub(crate) struct Shop {
    pub(crate) name: &'static str,
    /// The headings that identify this export. The header must have all of them.
    pub(crate) marks: &'static [&'static str],
    /// The headings of fields, the best one first. A field with none is not read. Others have their usual names.
    pub(crate) columns: &'static [(Field, &'static str)],
    /// The SKU of a row that has no column for it.
    pub(crate) sku: fn(&Row<'_>) -> Option<String>,
    /// The description of a row that has no stock of its own.
    pub(crate) is_no_stock: fn(&Row<'_>) -> Option<&'static str>,
}

const PLAIN: Shop =
    Shop { name: "", marks: &[], columns: &[], sku: |_| None, is_no_stock: |_| None };

/// The heading under which Shopify's export takes a new count.
pub(crate) const NEW_COUNT: &str = "onhandnew";
const TRACKER: &str = "variantinventorytracker inventorytracker";
pub(crate) const AMAZON: &str = "Amazon";
pub(crate) const ODOO: &str = "Odoo";
pub(crate) const SHOPIFY: &str = "Shopify";
pub(crate) const WOOCOMMERCE: &str = "WooCommerce";

pub(crate) static SHOPS: [Shop; 6] = [
    Shop {
        name: SHOPIFY,
        marks: &["handle urlhandle", "sku variantsku", "option1value"],
        columns: &[
            (OnHand, "onhandcurrent onhand onhandnew"),
            (Available, "availablenoteditable available variantinventoryqty inventoryquantity"),
            (Field::Lot, ""),
        ],
        is_no_stock: |row| {
            if row.columns.keyed(TRACKER).is_some() && row.under(TRACKER).is_none() {
                return Some("whose stock Shopify does not track");
            }
            let units = row.text(OnHand).or(row.text(Available))?;
            units.eq_ignore_ascii_case("not stocked").then_some("that Shopify does not stock there")
        },
        ..PLAIN
    },
    Shop {
        name: WOOCOMMERCE,
        marks: &["id", "type", "sku", "instock", "stock"],
        columns: &[(OnHand, ""), (Available, "stock")],
        is_no_stock: |row| {
            (row.under("stock")? == "parent").then_some("whose stock is their parent's")
        },
        ..PLAIN
    },
    Shop {
        name: AMAZON,
        marks: &[
            "sku sellersku",
            "quantity",
            "handlingtime leadtimetoship fulfillmentchannel fulfilmentchannel asin asin1",
            "price",
        ],
        columns: &[(OnHand, ""), (Available, "quantity"), (Id, "sellersku sku")],
        is_no_stock: |row| {
            let by = row.under("fulfillmentchannel fulfilmentchannel")?;
            by.to_ascii_lowercase().starts_with("amazon").then_some("that Amazon ships")
        },
        ..PLAIN
    },
    Shop {
        name: "eBay",
        marks: &[
            "itemnumber itemid",
            "customlabelsku customlabel",
            "availablequantity quantityavailable",
        ],
        columns: &[(OnHand, ""), (Sku, "customlabelsku customlabel")],
        // The row of a listing lists all values of its variations, and has the sum of their rows.
        is_no_stock: |row| {
            row.under("variationdetails")?.contains(';').then_some("that add up variations")
        },
        ..PLAIN
    },
    Shop {
        name: ODOO,
        marks: &[
            "product productid productinternalreference productiddefaultcode",
            "location locationid",
            "reservedquantity lotserialnumber lotid inventoriedquantity productinternalreference",
        ],
        columns: &[
            (Sku, "productinternalreference productiddefaultcode internalreference sku"),
            (Location, "location locationid"),
            (OnHand, "quantity inventoriedquantity onhandquantity onhand quantityonhand"),
        ],
        sku: |row| {
            let (code, _) = row.under("product productid")?.strip_prefix('[')?.split_once("] ")?;
            Some(code.into())
        },
        is_no_stock: |row| {
            let top = row.text(Location)?.split('/').next()?;
            let outside = [
                "Virtual Locations",
                "Partners",
                "Customers",
                "Vendors",
                "Inventory adjustment",
                "Production",
            ];
            outside.contains(&top).then_some("outside of the warehouses")
        },
    },
    Shop {
        name: "Linnworks",
        marks: &["sku", "location stocklocation", "stocklevel stocklevelatlocation"],
        columns: &[(OnHand, "stocklevelatlocation stocklevel")],
        ..PLAIN
    },
];
