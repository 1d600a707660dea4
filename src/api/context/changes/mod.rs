//! Makes a request a change, which is listed and can be undone.

mod actions;
pub mod history;
pub mod operations;

use axum::http::HeaderMap;
use futures::future::BoxFuture;
use state::changes::ChangeStep;
use state::{Command, Reply};

use crate::http::propose::requester;
use crate::{AdminApi, Problem};
pub use actions::hashed;

/// The name of a request's token.
pub fn token(headers: &HeaderMap) -> Result<Option<String>, Problem> {
    Ok(requester(headers, &[])?.token.map(Into::into))
}

/// Returns a reply, unless it refuses its command.
pub fn rejection(reply: Reply) -> Result<Reply, Problem> {
    match reply {
        Reply::Rejected(reason) => Err(Problem::unprocessable("rejected", reason)),
        Reply::Superseded { version } => {
            let reason =
                format!("the policies are those of version {version} by now: read them again");
            Err(Problem::conflict("superseded", reason))
        }
        reply => Ok(reply),
    }
}

pub fn begun(reply: &Reply) -> Result<u64, Problem> {
    match reply {
        Reply::Begun { change } => Ok(*change),
        other => Err(Problem::internal(format!("unexpected reply {other:?}"))),
    }
}

impl AdminApi {
    /// Commits a step, and waits until this node has applied it.
    pub async fn step(&self, step: ChangeStep, token: Option<String>) -> Result<Reply, Problem> {
        self.commit(&Command::Change { step, token }).await
    }

    /// The same for a whole command.
    #[must_use]
    pub fn commit<'a>(&'a self, command: &'a Command) -> BoxFuture<'a, Result<Reply, Problem>> {
        Box::pin(async move {
            let (index, reply) = self.propose(command).await?;
            self.caught_up(index).await?;
            self.observe_change(index);
            rejection(reply)
        })
    }
}
