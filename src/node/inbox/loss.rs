//! Opens the inbox's store, and finds the deliveries that damage may have taken from it. No peer has these.
//!
//! Two files lie beside the store, so that they outlast it. `inbox.mark` has the time since which deliveries wait for their commit,
//! and their number. `inbox.lost` has the last loss, for the report and for the polls that cover it.

use std::path::Path;

use cluster::durable::{Db, DbError, Mark, RecordSize, WriteBatch, beside};
use runtime::clock::{now_ms, rfc3339};
use state::limits::DAY_MS;

use super::QUOTA_JOURNAL;

/// How long a loss is reported, and how far back it is taken to reach if the mark is gone too.
const REPORTED_MS: u64 = 7 * DAY_MS;

/// The time in which this node may have answered deliveries that it no longer has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InboxLoss {
    /// All earlier deliveries were committed.
    pub from: u64,
    /// When the damage was found.
    pub to: u64,
    /// The deliveries that were last known to wait for their commit.
    pub waiting: u64,
}

impl InboxLoss {
    /// Returns true while the loss is reported.
    #[must_use]
    pub const fn is_recent(&self, now: u64) -> bool {
        now.abs_diff(self.to) < REPORTED_MS
    }
}

/// Opens the store, and salvages a damaged one. Returns it with its mark and its recent loss.
pub(super) fn open(dir: &Path) -> Result<(Db, Mark<2>, Option<InboxLoss>), DbError> {
    let [mark_path, loss_path] = ["mark", "lost"].map(|ending| beside(dir, ending));
    let (marked, now) = (Mark::<2>::read(&mark_path), now_ms());
    let recent = || {
        let [from, to, waiting] = Mark::<3>::read(&loss_path)?;
        Some(InboxLoss { from, to, waiting }).filter(|loss| loss.is_recent(now))
    };
    let record = |reason: &str| {
        let [from, waiting] = marked.unwrap_or([now.saturating_sub(REPORTED_MS), 0]);
        let since = rfc3339(from);
        tracing::error!(
            why = reason,
            since,
            waiting,
            "the inbox is damaged: answered webhooks may be lost"
        );
        let earlier = recent().unwrap_or(InboxLoss { from, to: now, waiting });
        Mark::write_durably(&loss_path, [from.min(earlier.from), now, waiting.max(earlier.waiting)])
    };
    if marked.is_some() && !dir.join("db").exists() {
        record("its data file is missing")?;
    }
    let db = Db::open_or_salvage(dir, RecordSize::Medium)?;
    if let Some(reason) = db.damage() {
        record(&reason)?;
        // The lost quota events may have spent units. A journal with a new name does not spend these again.
        let mut batch = WriteBatch::default();
        batch.remove(QUOTA_JOURNAL);
        db.write(batch)?;
        db.make_durable()?;
        db.accept_loss()?;
    }
    Ok((db, Mark::create(&mark_path, marked.unwrap_or([now, 0]))?, recent()))
}
