//! The step that `stockraft setup`, `join` or a plain `serve` leaves to a node's first start.
//!
//! It is noted in the data directory and not in the config. A node that lost its disk must not found a second cluster.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster::{InitError, Member, Raft, Role, durable};

const FILE: &str = "first-start";
/// The file in the data directory from which `setup` takes the owner's link, since a service prints only to its journal.
pub const OWNER_LINK: &str = "owner-link";
const RETRY: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstStart {
    /// The node founds a cluster of its own.
    Found,
    /// The node was added as a learner. It asks for its vote once it has the log.
    Vote,
}

impl FirstStart {
    const fn word(self) -> &'static str {
        match self {
            Self::Found => "found",
            Self::Vote => "vote",
        }
    }

    /// Notes the step in a data directory, and returns the path of the note.
    pub fn record(self, data_dir: &Path) -> io::Result<PathBuf> {
        let file = data_dir.join(FILE);
        durable::write_private(&file, self.word().as_bytes()).map(|()| file)
    }

    /// Returns true if no node has used a data directory, or its step is still to be taken.
    #[must_use]
    pub fn is_due(data_dir: &Path) -> bool {
        let is_used =
            [crate::data_dir::IDENTITY, "inbox"].iter().any(|name| data_dir.join(name).exists());
        !is_used || data_dir.join(FILE).exists()
    }

    /// The step that is noted in a data directory.
    pub(crate) fn recorded(data_dir: &Path) -> Option<Self> {
        let recorded = std::fs::read_to_string(data_dir.join(FILE)).ok()?;
        [Self::Found, Self::Vote].into_iter().find(|step| step.word() == recorded)
    }

    /// Takes the step that is noted in a data directory, if there is one.
    pub(crate) async fn take(data_dir: PathBuf, raft: Raft, member: Member) {
        let file = data_dir.join(FILE);
        let Some(step) = Self::recorded(&data_dir) else { return };
        let mut last = String::new();
        while let Err(reason) = step.try_once(&raft, &member).await {
            if reason != last {
                tracing::info!(why = reason, "this node has no vote yet");
            }
            last = reason;
            tokio::time::sleep(RETRY).await;
        }
        tracing::info!("this node is a voter of its cluster");
        if let Err(error) = std::fs::remove_file(&file).and_then(|()| durable::sync_dir(&data_dir))
        {
            tracing::warn!(%error, "{FILE} cannot be removed");
        }
    }

    async fn try_once(self, raft: &Raft, member: &Member) -> Result<(), String> {
        match self {
            Self::Found => match raft.init(vec![member.clone()]).await {
                Ok(()) | Err(InitError::AlreadyInitialised) => Ok(()),
                Err(error) => Err(error.to_string()),
            },
            Self::Vote if raft.status().role == Role::Uninitialised => {
                Err(format!("the leader has not reached it at {}", member.peer))
            }
            Self::Vote => raft.promote(member.id).await.map_err(|error| error.to_string()),
        }
    }
}

/// Prints the link that creates the owner of a new cluster.
pub(crate) async fn invite_owner(admin: api::AdminApi) {
    let scheme = if admin.config.admin_tls.is_some() { "https" } else { "http" };
    let public = admin.config.public_console_url();
    let node = public.unwrap_or_else(|| format!("{scheme}://{}", admin.config.member().admin));
    match api::people::invite_first_owner(&admin).await {
        Ok(path) => {
            let (link, file) =
                (format!("{node}{path}"), admin.config.node.data_dir.join(OWNER_LINK));
            runtime::terminal::print_line(&format!("Create the owner's login: {link}"));
            if let Err(error) = durable::write_private(&file, link.as_bytes()) {
                tracing::warn!(%error, "{OWNER_LINK} cannot be written");
            }
        }
        Err(reason) => {
            tracing::warn!(why = reason, "no owner was invited: use `stockraft user invite`");
        }
    }
}
