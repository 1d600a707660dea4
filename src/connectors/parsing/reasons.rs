//! Reads the reasons of cancellations.

use serde_json::Value;
use types::fact::Fact;

use crate::ParseResult;

/// Returns true if a reason says that the seller lacks the stock. A value that is no text says nothing.
///
/// Walmart's code is `SELLER_CANCEL_OUT_OF_STOCK`. eBay and Amazon document the field as text, so any spelling of their codes
/// `OUT_OF_STOCK_OR_CANNOT_FULFILL` and `NoInventory` counts.
#[must_use]
pub fn is_out_of_stock(reason: &Value) -> bool {
    let letters = reason.as_str().unwrap_or_default().chars().filter(char::is_ascii_alphabetic);
    let letters: String = letters.map(|letter| letter.to_ascii_lowercase()).collect();
    letters.contains("outofstock") || letters.contains("noinventory")
}

/// The fact that these units were cancelled for lack of stock, by line id; `None` without any.
///
/// A line has 0 units if the response no longer shows how many were cancelled. The stored order then tells.
#[must_use]
pub fn out_of_stock(order: &str, version: u64, lines: Vec<(String, i64)>) -> Option<Fact> {
    (!lines.is_empty()).then(|| Fact::OutOfStock { order: order.into(), version, lines })
}

/// Adds the fact about a reason after the other facts of its order.
#[must_use]
pub fn append(mut parse_result: ParseResult, reason: Option<Fact>) -> ParseResult {
    if let ParseResult::Facts(facts) = &mut parse_result {
        facts.extend(reason);
    }
    parse_result
}
