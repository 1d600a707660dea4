//! The differences between kinds of channel that rules depend on.

use crate::Millis;
use crate::limits::HOUR_MS;

/// How a kind of channel treats stock and orders. It is derived from the kind, and not stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the capabilities are independent")]
pub struct Capabilities {
    /// It is an ERP, and shows the stock on hand, sold or not. Nobody buys by that number, so it takes no share and
    /// adds no exposure.
    pub shows_on_hand: bool,
    /// It has orders and stock in one database, so it lists an order as soon as it takes its units.
    pub lists_at_once: bool,
    /// It lists a purchase only once it is paid.
    pub lists_when_paid: bool,
    /// It may list an order arbitrarily late, so no poll proves that nothing was sold.
    pub lists_late: bool,
    /// It holds units for unpaid orders, which no reading shows.
    pub holds_unpaid: bool,
    /// It compares and sets a quantity in one step.
    pub sets_atomically: bool,
    /// Its refunds say whether it has put their units back on sale.
    pub states_restocks: bool,
    /// It can add a difference to a quantity, and responds with the result.
    pub adds_differences: bool,
    /// A quantity below 0 is read as 0.
    pub reads_debt_as_zero: bool,
    /// It may put the units of a shipped order back on sale, until the next push.
    pub resells_shipped: bool,
    /// An order line of a deleted variant names the variant's product instead.
    pub names_parent_of_deleted: bool,
    /// Its orders say how many units were shipped or refunded, but not when.
    pub omits_shipment_times: bool,
    /// The shapes of its order numbers, as digits between hyphens, if it ships orders from its own warehouses.
    pub fulfilled_numbers: &'static [&'static [usize]],
    /// The time after midnight UTC at which its daily quota is renewed.
    pub quota_day_begins_ms: Millis,
}

impl Capabilities {
    /// The capabilities of a kind. A kind without a row has none, because a log may name any kind.
    #[must_use]
    #[inline]
    pub fn of(kind: &str) -> Self {
        let none = Self::default();
        match kind {
            "amazon" => Self { lists_late: true, fulfilled_numbers: &[&[3, 7, 7]], ..none },
            // Midnight in California, or an hour after it in summer.
            "ebay" => Self {
                lists_when_paid: true,
                lists_late: true,
                omits_shipment_times: true,
                quota_day_begins_ms: 8 * HOUR_MS,
                ..none
            },
            "generic" => Self { omits_shipment_times: true, ..none },
            // Odoo has one database too. But another channel may report its shipments minutes later, and its quantity
            // must not be set back meanwhile.
            "odoo" => Self { shows_on_hand: true, ..none },
            "shopify" => Self { sets_atomically: true, states_restocks: true, ..none },
            "walmart" => Self {
                resells_shipped: true,
                omits_shipment_times: true,
                fulfilled_numbers: &[&[13], &[15]],
                ..none
            },
            "woocommerce" => Self {
                lists_at_once: true,
                holds_unpaid: true,
                adds_differences: true,
                reads_debt_as_zero: true,
                names_parent_of_deleted: true,
                ..none
            },
            _ => none,
        }
    }
}
