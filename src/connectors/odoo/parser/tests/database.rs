//! Settings of an Odoo database for the tests.

use crate::odoo::parser::{LocationTree, MoveSettings};

/// Two shelves that form one location of the ledger, and a second location. Customers are at location 5.
pub(crate) fn settings() -> MoveSettings {
    let locations = [(8, "main"), (9, "main"), (20, "berlin")];
    MoveSettings {
        locations: locations.map(|(id, name)| (id, name.to_string())).into(),
        customers: [5].into(),
        tree: tree(&[]),
        polled: true,
        ..MoveSettings::default()
    }
}

/// A database whose locations were read. Some of them lie in another.
pub(crate) fn tree(within: &[(u64, u64)]) -> LocationTree {
    let tree = LocationTree::default();
    let outer = |id: u64| within.iter().filter(move |(inner, _)| *inner == id).map(|(_, id)| *id);
    tree.set(Some((1..100).map(|id| (id, outer(id).chain([id]).collect())).collect()));
    tree
}

/// Of a database to which a connector copies the orders of two shops.
pub(crate) fn shared() -> MoveSettings {
    let marks = [("client_order_ref", "SHOP-"), ("amazon_order_ref", "")];
    let mirrored = marks.map(|(field, start)| (field.to_string(), start.to_string())).into();
    MoveSettings { mirrored, fetches: true, ..settings() }
}
