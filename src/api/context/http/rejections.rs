//! The problems for the errors of the state, the cluster and the node.

use cluster::{ChangeError, RestoreError};
use state::limits::PEOPLE_MAX;
use state::people::PeopleRejection;
use state::queue::request::QueueRejection;

use crate::Problem;
use node::inbox::InboxError;
use node::queue::client::NoQueueResponse;

impl From<PeopleRejection> for Problem {
    fn from(reason: PeopleRejection) -> Self {
        let (code, detail) = match reason {
            PeopleRejection::Unknown => return Self::missing("nobody has that name".into()),
            PeopleRejection::WrongLogin => return Self::wrong_login(),
            PeopleRejection::WrongCode => {
                return Self::code_required("this code is wrong, or was already used");
            }
            PeopleRejection::NameTaken => {
                ("name_taken", "a person or a token has that name already".into())
            }
            PeopleRejection::TooMany => {
                ("too_many_people", format!("at most {PEOPLE_MAX} people can sign in"))
            }
            PeopleRejection::LastOwner => {
                ("last_owner", "this is the last owner: another owner must join first".into())
            }
            PeopleRejection::InvitationEnded => (
                "invitation_ended",
                "this link was used or has expired: ask an owner for a new one".into(),
            ),
        };
        Self::conflict(code, detail)
    }
}

impl From<QueueRejection> for Problem {
    fn from(refused: QueueRejection) -> Self {
        match refused {
            QueueRejection::UnknownTopic => Self::missing("there is no such topic".into()),
            QueueRejection::UnknownGroup(name) => {
                Self::missing(format!("there is no group {name:?}"))
            }
            QueueRejection::UnknownSchedule(name) => {
                Self::missing(format!("there is no schedule {name:?}"))
            }
            QueueRejection::Full { messages, bytes } => Self::conflict(
                "topic_full",
                format!("it keeps {messages} messages of {bytes} bytes; nothing was taken"),
            ),
            QueueRejection::TooMany(what) => {
                Self::conflict("too_many", format!("there may be {what} at the most"))
            }
            QueueRejection::Invalid(reason) => {
                Self::unprocessable("invalid", reason).with_named_field()
            }
            QueueRejection::KeyReused => Self::unprocessable(
                "idempotency_key_reused",
                "this Idempotency-Key was used with another request in the last 24 hours",
            ),
        }
    }
}

impl From<NoQueueResponse> for Problem {
    fn from(unanswered: NoQueueResponse) -> Self {
        match unanswered {
            NoQueueResponse::Proposal(error) => (*error).clone().into(),
            NoQueueResponse::Stopping => Self::unavailable("this node is stopping".into()),
            NoQueueResponse::Unexpected(_) => Self::internal(unanswered.to_string()),
        }
    }
}

impl From<InboxError> for Problem {
    fn from(busy: InboxError) -> Self {
        Self::unavailable(busy.to_string())
    }
}

impl From<ChangeError> for Problem {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Refused(_) => Self::conflict("refused", error.to_string()),
            ChangeError::Unavailable(_) | ChangeError::Unknown(_) => {
                Self::unavailable(error.to_string())
            }
        }
    }
}

impl From<RestoreError> for Problem {
    fn from(error: RestoreError) -> Self {
        let reason = error.to_string();
        match error {
            RestoreError::AlreadyInitialised => Self::conflict(
                "initialised",
                format!("{reason}. If a restore was cut off, it is done"),
            ),
            RestoreError::StillThere(_) => Self::conflict("still_there", reason),
            RestoreError::Unusable(_) => Self::unprocessable("backup", reason),
            RestoreError::Broken(_) => Self::bad_request(reason),
            RestoreError::Failed(_) => Self::unavailable(reason),
        }
    }
}
