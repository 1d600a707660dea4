//! Decides whether two reports with one number are the same order.
//!
//! Some channels can give out an order number twice. An order's *key* is the hash of a value that
//! differs between two such orders, or 0 if unknown. An *image* is a reported state of an order's
//! lines, and its *version* is its time by the channel's clock.

use types::fact::Text;
use types::order::{LineImage, OrderTraits};

use crate::order::Order;

/// The signs that a fact is about a stored order with its number.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Likeness {
    /// Nothing but the number.
    Number,
    /// A line with the same id and product.
    Line,
    /// Such a line, and the same key or time.
    Certain,
}

impl Order {
    /// Compares the order with a report that has the same number.
    pub fn likeness(
        &self,
        version: u64,
        traits: &OrderTraits,
        lines: &[LineImage<impl Text>],
    ) -> Likeness {
        let has_line = lines.iter().any(|image| {
            self.lines.get(&*image.id).is_some_and(|line| match image.listing.as_deref() {
                Some(listing) => line.listing.as_deref() == Some(listing),
                None => line.own_sku.as_deref().or(line.sku.as_deref()) == image.sku.as_deref(),
            })
        });
        let marks = [
            (traits.key.unwrap_or(0), self.key),
            (traits.placed, self.placed),
            (version, self.version()),
        ];
        match marks.into_iter().find(|(named, candidate)| *named != 0 && *candidate != 0) {
            _ if !has_line => Likeness::Number,
            Some((named, existing)) if named == existing => Likeness::Certain,
            _ => Likeness::Line,
        }
    }
}

impl Order {
    /// Returns true if an image with the order's number is of another order. Without both keys, the image must be of an
    /// order that was placed after this one's last change, and that has other goods or follows a shipment: a person can
    /// also edit the date of an order.
    pub fn is_other(&self, key: u64, placed: u64, lines: &[LineImage<impl Text>]) -> bool {
        if key != 0 && self.key != 0 {
            return key != self.key;
        }
        let has_other_goods = lines.iter().any(|image| {
            let existing = self.lines.get(&*image.id).and_then(|line| line.listing.as_ref());
            existing
                .zip(image.listing.as_deref())
                .is_some_and(|(candidate, named)| candidate != named)
        });
        let was_shipped = self.lines.values().any(|line| line.fulfilled > line.returned);
        placed > self.version() && (has_other_goods || was_shipped && key != 0)
    }
}
