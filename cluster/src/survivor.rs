//! Makes a cluster of the last living node.
//!
//! The node appends an entry that names it as the only member, as if a leader had sent and committed it. That commits its
//! whole log, so it keeps each entry that a lost leader may have reported as stored.
//!
//! If two of the former members came back, they would elect a leader whose log lacks what this node has committed since. So
//! the node keeps their ids in a file, and takes no votes, entries or snapshots from them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::RwLock;

use crate::backup::{Founder, NOBODY};
use crate::durable;
use crate::error::ChangeError;
use crate::form::{LogEntryForm, LogId, PayloadForm, Vote};
use crate::status::wait_for;
use crate::transport::message::Append;

/// Timeout for the node to become the leader.
const LEADERSHIP_TIMEOUT: Duration = Duration::from_secs(30);

/// The nodes that this node has removed without their consent. Clones share them.
#[derive(Clone)]
pub(crate) struct Outcasts {
    file: PathBuf,
    ids: Arc<RwLock<BTreeSet<u64>>>,
}

impl Outcasts {
    /// Reads the file in Raft's directory, if there is one.
    pub(crate) fn open(dir: &Path) -> io::Result<Self> {
        let file = dir.join("outcasts");
        let text = if file.exists() { std::fs::read_to_string(&file)? } else { String::new() };
        let ids = text.lines().filter_map(|id| id.parse().ok()).collect();
        Ok(Self { file, ids: Arc::new(RwLock::new(ids)) })
    }

    pub(crate) fn contains(&self, id: u64) -> bool {
        self.ids.read().contains(&id)
    }

    fn add(&self, more: impl Iterator<Item = u64>) -> io::Result<()> {
        let mut ids = self.ids.write();
        ids.extend(more);
        let lines: Vec<String> = ids.iter().map(u64::to_string).collect();
        durable::write_private(&self.file, lines.join("\n").as_bytes())
    }
}

impl Founder<'_> {
    /// Removes all other members without their consent. Returns their ids.
    pub(crate) async fn go_on_alone(&self, outcasts: &Outcasts) -> Result<Vec<u64>, ChangeError> {
        let mut metrics = self.core.metrics();
        let mut others = {
            let current = metrics.borrow_watched();
            let members = current.membership_config.nodes();
            members.map(|(id, member)| (*id, member.clone())).collect::<BTreeMap<_, _>>()
        };
        let refused = |reason: &str| Err(ChangeError::Refused(reason.into()));
        if others.remove(&self.config.member.id).is_none() {
            return refused("this node is no member of a cluster");
        } else if others.is_empty() {
            return Ok(Vec::new());
        } else if !self.recovery.is_complete() {
            return refused(
                "this node's disk is new, and lacks committed entries: restore a backup",
            );
        } else if let Some(id) = self.survivor(&others).await {
            return refused(&format!(
                "node {id} still runs. Stop it first, or remove lost nodes with `cluster remove`"
            ));
        }
        outcasts
            .add(others.keys().copied())
            .map_err(|error| ChangeError::Unavailable(error.to_string()))?;
        let previous = self.recovery.last();
        let term = metrics.borrow_watched().current_term + 1;
        let id = LogId { term, index: previous.map_or(0, |id| id.index + 1) };
        let append = Append {
            vote: Vote { term, node: NOBODY, committed: true },
            previous,
            entries: vec![LogEntryForm { id, payload: PayloadForm::Members(self.only_member()) }],
            committed: Some(id),
        };
        let unknown = |error: &dyn std::fmt::Display| ChangeError::Unknown(error.to_string());
        let request = append.into_raft().map_err(|error| unknown(&error))?;
        let appended = self.core.append_entries(request).await.map_err(|error| unknown(&error))?;
        appended.map_err(|error| unknown(&error))?;
        let leads = wait_for(&mut metrics, |now| {
            now.state == ServerState::Leader && now.current_term > term
        });
        match tokio::time::timeout(LEADERSHIP_TIMEOUT, leads).await {
            Ok(Some(())) => Ok(others.into_keys().collect()),
            _ => Err(unknown(&"this node does not lead yet; ask again")),
        }
    }
}
