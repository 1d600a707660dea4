//! The answers of a channel to a push, for all kinds of channels.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;

/// A channel's API for setting and reading quantities.
#[async_trait]
pub trait QuantityApi: Send + Sync + 'static {
    /// The limits of its calls.
    fn calls(&self) -> Calls;

    /// Sets quantities. Returns one result for each row, in order. `key` must be new unless the rows are the same.
    async fn set(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError>;

    /// Reads the shown quantities of listings that share one location; `None` for unknown listings.
    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError>;

    /// Returns true if the calls for a listing are taken from the daily quota.
    fn takes_daily_quota(&self, _place: &OfferAddress) -> bool {
        true
    }

    /// Returns true if a listing is read from a list of all. Such a reading takes any number of them at the same cost, and
    /// may take minutes.
    fn is_read_from_list(&self, _place: &OfferAddress) -> bool {
        false
    }

    /// Returns true if some listings are [read from a list](Self::is_read_from_list).
    fn has_list(&self) -> bool {
        false
    }

    /// Reads the shown quantities from one pass of that list; `None` for a listing that it leaves out. With a time, it may
    /// leave out all that have not changed since.
    async fn read_list(
        &self,
        addresses: &[OfferAddress],
        _since_ms: Option<u64>,
    ) -> Result<Vec<Option<i64>>, PushError> {
        Ok(vec![None; addresses.len()])
    }

    /// Most listings like this one that one call reads, if they are more than [`Calls::reads_max`].
    fn large_batch(&self, _place: &OfferAddress) -> Option<usize> {
        None
    }

    /// The units among a listing's last reading that the channel has set aside and does not sell; `None` for a kind
    /// of channel that sets nothing aside.
    fn set_aside(&self, _place: &OfferAddress) -> Option<i64> {
        None
    }

    /// The committed units of the last reading, if the channel reports those of orders and of drafts as one number.
    fn committed(&self, _place: &OfferAddress) -> Option<i64> {
        None
    }

    /// The units that a listing has ever sold, paid or not, if its last reading or push reported them.
    fn sold(&self, _place: &OfferAddress) -> Option<i64> {
        None
    }

    /// Fetches that count with one call, for a listing whose readings lack it. `None` if the channel has none.
    async fn read_sold(&self, _place: &OfferAddress) -> Result<Option<i64>, PushError> {
        Ok(None)
    }

    /// Notes that a row counts as applied, although readings lag behind an [accepted](RowOutcome::Accepted) one. They must
    /// stand for its quantity until they have caught up.
    fn presume(&self, _row: &QuantityRow) {}

    /// The units that the last reading of a listing found reserved for open orders, if a shipment may put them on sale.
    fn unshipped(&self, _place: &OfferAddress) -> Option<i64> {
        None
    }

    /// Returns true if the readings of a listing are stale, and are replaced by the last pushed quantity.
    fn lags(&self, _place: &OfferAddress) -> bool {
        false
    }

    /// The [relative](QuantityRow::is_relative) row that the last [`set`](Self::set) sent for a listing, if the channel may
    /// still be working on that call. It would add the difference on top of any later push.
    fn pending_difference(&self, _place: &OfferAddress) -> Option<QuantityRow> {
        None
    }

    /// Like [`read`](Self::read), with the reason for each listing that has no quantity. A client that knows the reasons
    /// saves the calls that would find such a listing by halving.
    async fn read_each(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<ListingReading>>, PushError> {
        let TimedResponse { value, wait } = self.read(addresses).await?;
        let value = value.into_iter().map(|shown| shown.ok_or_else(|| NOT_KNOWN.into()));
        Ok(TimedResponse { value: value.collect(), wait })
    }

    /// Sets many quantities with one feed, and waits for its report, perhaps for minutes. Only called if
    /// [`Calls::feed_rows_max`] is not 0.
    async fn feed(
        &self,
        rows: &[QuantityRow],
        key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        self.set(rows, key).await
    }
}

/// The quantity that a listing shows, or why it has none.
pub type ListingReading = Result<i64, String>;

/// The reason for a listing that a reading leaves out.
pub const NOT_KNOWN: &str = types::errors::ErrorCode::ListingNotKnown.text();

/// The limits of a channel's calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Calls {
    /// Most rows that are set at once.
    pub rows_max: usize,
    /// The number of calls that one push takes. A channel without compare-and-set is read first.
    pub calls_a_set: usize,
    /// Most listings in one reading.
    pub reads_max: usize,
    /// Most rows of one feed; 0 if the channel has no feeds.
    pub feed_rows_max: usize,
    /// Fewest rows that are worth a feed, which takes minutes.
    pub feed_rows_min: usize,
    /// True if the channel has quantities by location, so that a listing without one cannot be addressed.
    pub located: bool,
}

/// An answer, and how long the channel asks us to wait before the next call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimedResponse<T> {
    pub value: T,
    /// The wait before the next call, so that it is not throttled.
    pub wait: Duration,
}

impl<T> TimedResponse<T> {
    /// An answer without a wait.
    pub const fn now(value: T) -> Self {
        Self { value, wait: Duration::ZERO }
    }
}

/// The address of a quantity on a channel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OfferAddress {
    pub sku: String,
    /// The channel's own id of the listing.
    pub listing: String,
    /// The channel's own id of the location, if it has locations.
    pub location: String,
    /// Further settings of the listing's mapping.
    pub settings: BTreeMap<String, String>,
}

/// One quantity to set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuantityRow {
    /// The listing.
    pub place: OfferAddress,
    /// The new quantity.
    pub quantity: i64,
    /// The quantity that the channel is expected to show now.
    pub from: i64,
    /// True if the channel is to add the difference to its quantity, so that no sale or edit is overwritten. Such a row must
    /// never be sent twice.
    pub is_relative: bool,
}

impl QuantityRow {
    /// The result of a relative row, after which the channel shows `shown`.
    #[must_use]
    pub const fn resulted_in(&self, shown: i64) -> RowOutcome {
        if shown == self.quantity {
            return RowOutcome::Confirmed;
        }
        RowOutcome::Followed {
            read: shown.saturating_sub(self.quantity - self.from),
            quantity: shown,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowOutcome {
    /// The channel shows the quantity.
    Confirmed,
    /// It showed another quantity than expected. If that was less, the new quantity was lowered by as many units. A
    /// [relative](QuantityRow::is_relative) row can also end above its quantity.
    Followed {
        /// The quantity that it showed right before.
        read: i64,
        /// The quantity that it shows now.
        quantity: i64,
    },
    /// It accepted the row, but does not show it yet. Read it, and do not send it again.
    Accepted,
    /// It accepted a row that was adapted as in [`Followed`](Self::Followed), but does not show it yet.
    AcceptedInstead {
        /// The quantity that it showed right before.
        read: i64,
        /// The quantity that it will show.
        quantity: i64,
    },
    /// It refused the row, because it shows another quantity than expected. Read it.
    Stale,
    /// The result is unknown. Read the listing.
    Unknown,
    /// The result is unknown, and the row was adapted as in [`Followed`](Self::Followed). Only the pusher returns this.
    UnknownInstead {
        /// The quantity that it showed right before.
        read: i64,
        /// The quantity that was sent.
        quantity: i64,
    },
    /// The result is unknown, because the answer is unclear for this reason.
    Unclear(String),
    /// It refused the row, and will refuse it until somebody fixes this.
    Failed(String),
    /// It refused the row. A later try may succeed.
    Refused,
    /// It refuses the row until somebody fixes this on the channel. The row is tried again.
    Held(String),
    /// It refused the row because of another one.
    Untouched,
}

impl RowOutcome {
    /// Converts the outcome of the adapted row `sent` to the outcome of the original row `intended`.
    #[must_use]
    pub fn instead_of(self, intended: &QuantityRow, sent: &QuantityRow) -> Self {
        let QuantityRow { from: read, quantity, .. } = *sent;
        let is_adapted = (read, quantity) != (intended.from, intended.quantity);
        match self {
            Self::Confirmed if is_adapted => Self::Followed { read, quantity },
            Self::Accepted if is_adapted => Self::AcceptedInstead { read, quantity },
            other => other,
        }
    }
}

/// Why a whole call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PushError {
    /// Too many calls. The channel says how long to wait.
    #[error("the shop limits the rate; wait {wait_ms} ms")]
    Limited {
        /// Milliseconds.
        wait_ms: u64,
    },
    /// The channel is down for a while, as for maintenance, and did nothing.
    #[error("the shop is unavailable, as during maintenance; wait {wait_ms} ms")]
    Unavailable {
        /// Milliseconds, [`OUTAGE_PAUSE_MS_MAX`](crate::api::OUTAGE_PAUSE_MS_MAX) at most.
        wait_ms: u64,
    },
    /// The channel certainly did nothing. A later call may succeed.
    #[error("{0}")]
    Refused(String),
    /// One of several rows is at fault, and the channel does not say which.
    #[error("one of the rows is at fault: {0}")]
    Suspect(String),
    /// It is unknown whether the channel carried the call out.
    #[error("no response: {0}")]
    Unknown(String),
    /// The credentials are invalid.
    #[error("not authorised: {0}")]
    Unauthorised(String),
}
