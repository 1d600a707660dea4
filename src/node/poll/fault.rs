//! Messages to operators about a channel whose API fails: the cause, and what to do about it.

use std::time::Duration;

use connectors::ChannelKind;
use connectors::api::ApiError;
use hyper::StatusCode;

use super::RETRY_DELAY;
use crate::metrics::notes::{Note, NoteKind};

/// Refusals in a row because of the rate, after which the limit counts as lasting.
const DELAYS_MAX: u32 = 5;
/// Failures in a row that are retried within seconds, after which they count as an outage.
const FAILURES_MAX: u32 = 3;

/// The note for a failed poll, if a person has to know. `delays` is how often in a row it was put off.
pub(super) fn note(kind: ChannelKind, error: &ApiError, delays: u32) -> Option<Note> {
    match error {
        ApiError::Limited { .. } => {
            (delays >= DELAYS_MAX).then(|| NoteKind::PollsLimited.with(error))
        }
        _ => Some(NoteKind::PollsFailing(suggested_fix(kind, error)).with(error)),
    }
}

/// Returns true if a retry within seconds may still succeed. A poll has several calls, so a shop that loses few of them
/// fails a poll and its first retry now and then.
pub(super) fn may_pass_soon(error: &ApiError, delays: u32) -> bool {
    delays < FAILURES_MAX && error.passes() && Duration::from_millis(error.wait_ms()) <= RETRY_DELAY
}

/// What a person can do about a failed call; empty if its error says that.
#[must_use]
pub fn suggested_fix(kind: ChannelKind, error: &ApiError) -> &'static str {
    if let Some(advice) = (kind.polls.advice)(error) {
        return advice;
    }
    match error {
        ApiError::NotFound(_) => "Check api.base_url",
        ApiError::Unauthorised(denial) if denial.status == Some(StatusCode::FORBIDDEN) => {
            "Check that no firewall blocks this server, and that the key is valid and has the documented permissions"
        }
        ApiError::Unauthorised(_) => {
            "Check the permissions and credentials that the page of the kind lists in the documentation"
        }
        ApiError::Unreadable(_) => {
            "The service responds in another form than this release reads. Look for a newer release"
        }
        ApiError::Unreachable(_) | ApiError::Unavailable { .. } | ApiError::Limited { .. } => {
            "It is tried again by itself"
        }
        ApiError::Refused(_) | ApiError::Unusable(_) => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A poll that is put off forever looks like a channel that sells nothing.
    #[test]
    fn a_lasting_fault_has_a_cause_and_a_cure() {
        let words = |kind, error, delays| note(kind, error, delays).map(|note| format!("{note:?}"));
        let limited = ApiError::Limited { wait_ms: 60_000 };
        assert_eq!(words(connectors::amazon::KIND, &limited, 1), None);
        assert_eq!(
            note(connectors::amazon::KIND, &limited, DELAYS_MAX).unwrap().kind,
            NoteKind::PollsLimited
        );
        let gone = ApiError::NotFound(None);
        assert!(words(connectors::woocommerce::KIND, &gone, 1).unwrap().contains("permalinks"));
        assert!(!words(connectors::ebay::KIND, &gone, 1).unwrap().contains("permalinks"));
        let moved = ApiError::Refused("301 Moved Permanently: redirects are not followed".into());
        assert!(words(connectors::woocommerce::KIND, &moved, 1).unwrap().contains("permalinks"));
        let denied = ApiError::unauthorised("Required access: `read_products`".into());
        assert!(words(connectors::shopify::KIND, &denied, 0).unwrap().contains("read_products"));
        for (status, is_named) in [(StatusCode::FORBIDDEN, true), (StatusCode::UNAUTHORIZED, false)]
        {
            let denial = connectors::api::Denial { status: Some(status), reason: String::new() };
            let fix = suggested_fix(connectors::woocommerce::KIND, &ApiError::Unauthorised(denial));
            assert_eq!(fix.contains("firewall"), is_named);
        }
        let renamed = ApiError::Unreadable("missing field `orders`".into());
        assert!(words(connectors::ebay::KIND, &renamed, 0).unwrap().contains("newer release"));
    }
}
