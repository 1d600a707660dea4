//! Compare-and-set for channels that can only overwrite: the shown quantity is read right before each push.
//!
//! A sale between the reading and the push is still overwritten, unless the row is [relative](QuantityRow::is_relative). That
//! window is as long as a call, and the next reading finds the difference.
//!
//! A push without a response must not be repeated: its own effect would count as a sale.

use super::api::gate;
use super::outcome::{OfferAddress, PushError, QuantityRow, RowOutcome, TimedResponse};

/// The quantity that a channel shows for a listing, or why there is none.
pub type Shown = Result<i64, NotShown>;

/// Why a listing has no quantity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotShown {
    /// The channel does not know the listing.
    Unknown,
    /// It can never be set.
    Never(String),
    /// The channel cannot say it now.
    Now(String),
}

impl From<String> for NotShown {
    fn from(reason: String) -> Self {
        Self::Never(reason)
    }
}

impl From<&str> for NotShown {
    fn from(reason: &str) -> Self {
        Self::Never(reason.into())
    }
}

/// The reason for an unknown listing.
pub const UNKNOWN: &str = "the channel does not know this listing: map the SKU to one that it has";

/// The result of each row by the shown quantity; `None` for rows that must be sent.
#[must_use]
pub fn evaluate(rows: &[QuantityRow], shown: &[Shown]) -> Vec<Option<RowOutcome>> {
    let evaluated = rows.iter().zip(shown).map(|(row, shown)| match shown {
        Err(NotShown::Unknown) => Some(RowOutcome::Failed(UNKNOWN.into())),
        Err(NotShown::Never(reason)) => Some(RowOutcome::Failed(reason.clone())),
        Err(NotShown::Now(_)) => Some(RowOutcome::Refused),
        Ok(shown) if *shown == row.from => None,
        Ok(_) => Some(RowOutcome::Stale),
    });
    evaluated.collect()
}

/// Adds the results of the rows that were sent to those that were known before.
#[must_use]
pub fn complete(evaluated: Vec<Option<RowOutcome>>, sent: Vec<RowOutcome>) -> Vec<RowOutcome> {
    let mut sent = sent.into_iter();
    let outcome =
        |known: Option<RowOutcome>| known.or_else(|| sent.next()).unwrap_or(RowOutcome::Unknown);
    evaluated.into_iter().map(outcome).collect()
}

/// A channel that is read right before it is set.
pub trait ReadFirst: Send + Sync {
    /// Reads the quantities that are shown. Changes nothing.
    fn shown(
        &self,
        addresses: &[OfferAddress],
    ) -> impl Future<Output = Result<Vec<Shown>, PushError>> + Send;

    /// Sets rows, whatever is shown.
    fn send(
        &self,
        rows: &[&QuantityRow],
    ) -> impl Future<Output = Result<TimedResponse<Vec<RowOutcome>>, PushError>> + Send;
}

/// Reads the listings of rows, and sets each row as [`followed`] adapts it to its reading.
pub async fn set(
    channel: &impl ReadFirst,
    rows: &[QuantityRow],
) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
    let shown = channel.shown(&addresses(rows)).await?;
    let followed: Vec<QuantityRow> = rows
        .iter()
        .zip(&shown)
        .map(|(row, shown)| adapt(row, *shown.as_ref().unwrap_or(&row.from)))
        .collect();
    let evaluated = evaluate(&followed, &shown);
    let mut outcomes = channel.send(&left(&followed, &evaluated)).await?;
    outcomes.value = complete(evaluated, outcomes.value);
    for (outcome, (row, followed)) in outcomes.value.iter_mut().zip(rows.iter().zip(&followed)) {
        *outcome = outcome.clone().instead_of(row, followed);
    }
    Ok(outcomes)
}

/// Returns the [`followed`] row for a reading, and records that it is about to be sent.
pub(crate) fn adapt(row: &QuantityRow, shown: i64) -> QuantityRow {
    let adapted = followed(row, shown);
    if shown != row.from {
        gate::record_adapted(&adapted);
    }
    adapted
}

/// Adapts a row to the quantity that its listing shows. Otherwise a SKU that sells every second could never be set.
///
/// If the listing shows less than expected, units were sold that are not reported yet, and the new quantity is lowered by as
/// many. If it shows more, a relative row keeps the surplus, which may be an unreported edit. A raise never adds to that, because
/// a person may have typed the same delivery. Any other quantity stays.
#[must_use]
pub fn followed(row: &QuantityRow, shown: i64) -> QuantityRow {
    let sold = row.from.saturating_sub(shown);
    let follows = sold > 0 || row.is_relative && row.quantity > 0;
    let quantity = if follows { row.quantity.saturating_sub(sold).max(0) } else { row.quantity };
    let quantity = quantity.min(row.quantity.max(shown));
    // An unexpected 0 may hide a debt, and a push of 0 must end all sales.
    let is_relative = row.is_relative && (shown > 0 || row.from == 0) && quantity > 0;
    QuantityRow { quantity, from: shown, place: row.place.clone(), is_relative }
}

/// Reads the quantities that are shown.
pub async fn read(
    channel: &impl ReadFirst,
    addresses: &[OfferAddress],
) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
    reading_response(channel.shown(addresses).await?)
}

/// The listings of rows.
#[must_use]
pub fn addresses(rows: &[QuantityRow]) -> Vec<OfferAddress> {
    rows.iter().map(|row| row.place.clone()).collect()
}

/// The rows that have no result yet.
#[must_use]
pub fn left<'a>(rows: &'a [QuantityRow], evaluated: &[Option<RowOutcome>]) -> Vec<&'a QuantityRow> {
    let both = rows.iter().zip(evaluated);
    both.filter(|(_, evaluated)| evaluated.is_none()).map(|(row, _)| row).collect()
}

/// The answer to a reading. If a listing can never be set, the seller must learn why: a listing that was read alone
/// gets its error, and several are read again in smaller parts.
pub fn reading_response(shown: Vec<Shown>) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
    let all_fail = shown.iter().all(|shown| matches!(shown, Err(NotShown::Now(_))));
    let value = shown.into_iter().map(|shown| match shown {
        Ok(shown) => Ok(Some(shown)),
        Err(NotShown::Unknown) => Ok(None),
        Err(NotShown::Now(reason)) if all_fail => Err(PushError::Refused(reason)),
        Err(NotShown::Never(reason) | NotShown::Now(reason)) => Err(PushError::Suspect(reason)),
    });
    Ok(TimedResponse::now(value.collect::<Result<_, _>>()?))
}

/// Converts an error from before anything was set. In that case nothing was changed.
#[must_use]
pub fn unset(error: PushError) -> PushError {
    match error {
        PushError::Unknown(reason) => PushError::Refused(reason),
        error => error,
    }
}

/// Sets the value at a position.
pub fn put<T>(all: &mut [T], index: usize, value: T) {
    if let Some(one) = all.get_mut(index) {
        *one = value;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(from: i64, quantity: i64) -> QuantityRow {
        QuantityRow { place: OfferAddress::default(), quantity, from, is_relative: false }
    }

    /// A quantity that is set over an unknown sale puts sold units on sale again.
    #[test]
    fn what_was_not_expected_is_not_set() {
        let rows = [row(5, 3), row(5, 3), row(5, 3)];
        let shown = [Ok(5), Ok(3), Err("no".into())];
        let judged = evaluate(&rows, &shown);
        let failed = RowOutcome::Failed("no".into());
        assert_eq!(judged, [None, Some(RowOutcome::Stale), Some(failed.clone())]);
        assert_eq!(left(&rows, &judged).len(), 1);
        let outcomes = complete(judged, vec![RowOutcome::Confirmed]);
        assert_eq!(outcomes, [RowOutcome::Confirmed, RowOutcome::Stale, failed]);
    }

    /// A SKU that sells every second shows another quantity at each try, and would never be lowered.
    #[test]
    fn a_quantity_follows_what_was_sold_meanwhile() {
        let of = |shown: i64| {
            let QuantityRow { from, quantity, .. } = followed(&row(5, 3), shown);
            (from, quantity)
        };
        assert_eq!([5, 4, 1, 7].map(of), [(5, 3), (4, 2), (1, 0), (7, 3)]);
    }

    // A person may have typed the delivery that the raise is for.
    #[test]
    fn a_raise_does_not_add_to_a_surplus() {
        let raise = QuantityRow { is_relative: true, ..row(50, 70) };
        assert_eq!([49, 60, 75].map(|shown| followed(&raise, shown).quantity), [69, 70, 75]);
    }

    // A difference would be added to a debt that the reading hides.
    #[test]
    fn only_an_expected_zero_gets_a_difference() {
        let is_relative =
            |from| followed(&QuantityRow { is_relative: true, ..row(from, 9) }, 0).is_relative;
        assert_eq!([0, 2].map(is_relative), [true, false]);
    }
}
