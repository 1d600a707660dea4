//! An ERP's stock of one product at one location.

use alloc::string::String;
use alloc::vec::Vec;

use crate::Amount;
use crate::limits::OPEN_MOVES_MAX;
use serde::{Deserialize, Serialize};

/// The units that an ERP has of a product at a location of the ledger.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OnHand {
    /// The ERP's id of the product.
    pub listing: String,
    /// The product's code in the ERP.
    pub sku: Option<String>,
    /// The ledger's location.
    pub location: String,
    /// Units, reserved or not.
    pub units: Amount,
    /// The free units among them, and the reasons why the others are not free.
    #[serde(with = "formats::since_4")]
    pub free: Option<FreeStock>,
}

/// An ERP's account of the units that it has of a product at a location.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FreeStock {
    /// Units that it can still promise.
    pub units: Amount,
    /// Reservations without an order.
    pub reservations: Vec<OpenMove>,
    /// Unreserved units of expired lots.
    pub expired: Amount,
    /// Units that would be free if the product were not archived.
    pub archived: Amount,
    /// Reservations beyond the listed ones, and beyond their whole units.
    pub other: Amount,
    /// Set if it has reserved parts of units for orders.
    pub ordered: Option<OrderedAmount>,
    /// Receipts that it expects.
    pub incoming: Vec<OpenMove>,
    /// Confirmed demand without an order that has not reserved its units. It may exceed the stock.
    #[serde(with = "formats::since_5")]
    pub promised: Vec<OpenMove>,
    /// True if the product's movements may have changed during the reading.
    #[serde(with = "formats::since_5")]
    pub is_changing: bool,
}

/// The stock that the open orders of an ERP take.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OrderedAmount {
    /// The whole units of their movements. Their lines commit these.
    pub units: i64,
    /// The sum of the reserved remainders. Only a kit's line of the same sale commits these.
    pub remainders: Amount,
}

/// A movement that an ERP has planned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenMove {
    /// The id that it will have as a [`StockMove`](crate::movement::StockMove).
    pub id: String,
    /// The name of its document, such as a manufacturing order or a purchase order.
    pub reference: String,
    pub units: i64,
}

impl OpenMove {
    /// The start of the id of a till session's sales. Their movement gets another id, and does not name the session.
    pub const TILL_PREFIX: &str = "pos.session/";
}

fn sum(moves: &[OpenMove]) -> i64 {
    moves.iter().map(|one| one.units).fold(0, i64::saturating_add)
}

impl FreeStock {
    /// Adds another product of the same SKU.
    pub fn add(&mut self, more: &Self) {
        self.units += more.units;
        self.expired += more.expired;
        self.archived += more.archived;
        self.other += more.other;
        if let Some(more) = more.ordered {
            let own = self.ordered.get_or_insert_default();
            (own.units, own.remainders) =
                (own.units.saturating_add(more.units), own.remainders + more.remainders);
        }
        self.reservations.extend_from_slice(&more.reservations);
        self.incoming.extend_from_slice(&more.incoming);
        self.promised.extend_from_slice(&more.promised);
        self.is_changing |= more.is_changing;
        self.shorten();
    }

    /// Bounds its lists, and keeps their units. Further receipts and promises become one without a reference.
    pub fn shorten(&mut self) {
        let rest =
            |moves: &mut Vec<OpenMove>| sum(&moves.split_off(moves.len().min(OPEN_MOVES_MAX)));
        self.other += rest(&mut self.reservations);
        for moves in [&mut self.incoming, &mut self.promised] {
            let units = rest(moves);
            moves.extend((units > 0).then(|| OpenMove { units, ..OpenMove::default() }));
        }
    }

    /// Units that are blocked whatever the ledger has committed.
    #[must_use]
    pub fn taken(&self) -> Amount {
        self.expired + self.other + sum(&self.reservations)
    }

    /// The units of all unreserved demand without an order.
    #[must_use]
    pub fn promised_units(&self) -> i64 {
        sum(&self.promised)
    }

    /// The units of all open receipts.
    #[must_use]
    pub fn incoming_units(&self) -> i64 {
        sum(&self.incoming)
    }
}
