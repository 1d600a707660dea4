//! Versions of Odoo, and the names of fields and methods in each.
//!
//! An unknown field makes the whole call fail. Source: the changed fields that `OpenUpgrade` lists for 15.0 to 20.0,
//! and answers of Odoo 16.0, 18.0 and 19.0.

use std::fmt;

use serde_json::Value;

/// A version. The second number counts the releases of Odoo Online between two others: 19.4 comes before 20.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version(u16, u16);

impl Version {
    /// The first version that applies a count only on request.
    pub(super) const FIRST: Self = Self(15, 0);
    /// The first version with JSON-2.
    pub(super) const JSON2: Self = Self(19, 0);

    #[cfg(test)]
    pub(super) const fn new(major: u16, minor: u16) -> Self {
        Self(major, minor)
    }

    /// Parses the version that a server reports: `[18, 0, 0, "final", 0, ""]`, or `["saas~18", 4, …]` for Odoo Online.
    pub(super) fn of(info: &Value) -> Option<Self> {
        let number = |nth: usize| {
            let part = info.get(nth)?;
            let text = part.as_str().map_or_else(|| part.to_string(), Into::into);
            text.trim_start_matches(|c: char| !c.is_ascii_digit()).parse().ok()
        };
        Some(Self(number(0)?, number(1).unwrap_or_default()))
    }

    pub(super) fn has_json2(self) -> bool {
        self >= Self::JSON2
    }

    /// The field of a `stock.move` with the units that it moved.
    pub(super) fn done_units(self) -> &'static str {
        if self < Self(17, 0) { "quantity_done" } else { "quantity" }
    }

    /// The field of an open `stock.move` with the units that are reserved for it, in its own unit of measure.
    pub(super) fn reserved_units(self) -> &'static str {
        if self < Self(17, 0) { "reserved_availability" } else { "quantity" }
    }

    /// The field of an open `stock.move.line` with its reserved units, in the product's unit of measure.
    pub(super) fn line_reserved_units(self) -> &'static str {
        match self {
            version if version < Self(16, 0) => "product_qty",
            version if version < Self(17, 0) => "reserved_qty",
            _ => "quantity_product_uom",
        }
    }

    /// Returns true if a move may have moved more than its demand says. Until Odoo 16 the demand is adjusted.
    pub(super) fn has_unplanned(self) -> bool {
        self >= Self(17, 0)
    }

    /// The field of a `stock.move` with the final location of its goods. Before Odoo 18 all steps are planned at once.
    pub(super) fn last_location(self) -> Option<&'static str> {
        match self {
            version if version < Self(18, 0) => None,
            version if version < Self(19, 4) => Some("location_final_id"),
            _ => Some("forecasted_location_id"),
        }
    }

    /// The field of a product that says whether its stock is kept.
    pub(super) fn storable(self) -> &'static str {
        if self < Self(18, 0) { "type" } else { "is_storable" }
    }

    /// Returns true if a `uom.uom` tells its `rounding`. Odoo Online drops that field in the course of 19.
    pub(super) fn has_unit_rounding(self) -> bool {
        self <= Self(19, 0)
    }

    /// The field of a `uom.uom` with its size. Until Odoo 18 `factor` is the inverse.
    pub(super) fn unit_size(self) -> &'static str {
        if self < Self(18, 1) { "factor_inv" } else { "factor" }
    }

    /// The field of a `stock.picking` with its moves.
    pub(super) fn transfer_moves(self) -> &'static str {
        if self < Self(16, 0) { "move_lines" } else { "move_ids" }
    }

    /// Returns true if a `stock.move` needs a `name`. Later versions have none.
    pub(super) fn names_moves(self) -> bool {
        self < Self::JSON2
    }

    /// Returns true if a transfer ships only the moves that are `picked`. Before Odoo 17 it ships their done units.
    pub(super) fn picks(self) -> bool {
        self >= Self(17, 0)
    }

    /// Returns true if every user who may adjust stock may apply a count. Until Odoo 17 that needs an administrator of
    /// the inventory.
    pub(super) fn lets_users_apply(self) -> bool {
        self >= Self(18, 0)
    }

    /// Returns true if automation rules can send webhooks.
    pub(super) fn has_webhooks(self) -> bool {
        self >= Self(17, 0)
    }

    /// Returns true if an API key can have an expiry date.
    pub(super) fn has_ending_keys(self) -> bool {
        self >= Self(18, 0)
    }

    /// Returns true if `has_group` takes the user's id. Until Odoo 17 it is about the caller.
    pub(super) fn asks_groups_by_id(self) -> bool {
        self >= Self(18, 0)
    }

    /// The method of a `stock.quant` that clears a count which was not applied.
    pub(super) fn clear_count(self) -> &'static str {
        if self < Self(17, 0) {
            "action_set_inventory_quantity_to_zero"
        } else {
            "action_clear_inventory_quantity"
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0, self.1)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    // Odoo Online has versions between the others, with a name in place of a number.
    #[test]
    fn versions_of_odoo_online_have_their_place() {
        let of = |info: Value| Version::of(&info).unwrap();
        assert_eq!(of(json!([18, 0, 0, "final", 0, ""])), Version(18, 0));
        let online = of(json!(["saas~19", 4, 0, "final", 0, ""]));
        assert!(Version::JSON2 < online && online < Version(20, 0));
        assert_eq!(online.last_location(), Some("forecasted_location_id"));
        assert_eq!(online.to_string(), "19.4");
        assert_eq!(Version::of(&json!("18.0")), None);
    }
}
