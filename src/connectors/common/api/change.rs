//! Results of failed calls that were to change something.

use bytes::Bytes;
use hyper::StatusCode;

use super::{ApiError, HttpResponse, NoResponse};
use crate::PushError;

impl HttpResponse {
    /// The body, if the channel carried the call out. After a fault of the channel the result is unknown. After a
    /// refusal it did nothing.
    pub fn changed(self) -> Result<Bytes, PushError> {
        let unknown = self.status.is_server_error() || self.status == StatusCode::REQUEST_TIMEOUT;
        self.success().map_err(|error| match PushError::from(error) {
            PushError::Refused(reason) if unknown => PushError::Unknown(reason),
            error => error,
        })
    }
}

impl From<NoResponse> for PushError {
    fn from(broken: NoResponse) -> Self {
        match broken {
            NoResponse::Invalid(reason)
            | NoResponse::Unsent(reason)
            | NoResponse::Untrusted(reason) => Self::Refused(reason),
            broken => Self::Unknown(broken.to_string()),
        }
    }
}

/// For calls that change nothing: they count as not carried out, whatever happened.
impl From<ApiError> for PushError {
    fn from(error: ApiError) -> Self {
        match error {
            ApiError::Unauthorised(denial) => Self::Unauthorised(denial.reason),
            ApiError::Limited { wait_ms } => Self::Limited { wait_ms },
            ApiError::Unavailable { wait_ms } => Self::Unavailable { wait_ms },
            ApiError::Refused(reason)
            | ApiError::Unreachable(reason)
            | ApiError::Unusable(reason) => Self::Refused(reason),
            ApiError::NotFound(_) | ApiError::Unreadable(_) => Self::Refused(error.to_string()),
        }
    }
}
