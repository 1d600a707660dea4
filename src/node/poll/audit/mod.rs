//! Audits a channel: compares its own lists with the ledger, and trusts nothing that the pusher believes.
//!
//! The audit has a client of its own, so no reading is cached or corrected for lag. The channel's home runs it. Requests and
//! findings are committed, so another node starts an interrupted audit again, and follows its findings up.
//!
//! | module | job |
//! | --- | --- |
//! | `run` | the steps of one audit |
//! | `master` | reads the stock that the channel is the master of |
//! | `orders` | compares the channel's orders |
//! | `list` | compares the pages of a catalogue reading |
//! | `quantities`, `suspect` | read single listings; decide whether a difference is lasting |
//! | `blocked` | finds listings that show their targets and cannot be bought |
//! | `follow_up` | looks at open findings between two audits |
//! | `budget` | counts and paces the calls |

mod blocked;
mod budget;
mod follow_up;
pub(super) mod list;
mod master;
mod orders;
mod quantities;
mod run;
mod suspect;

use std::sync::Arc;
use std::time::Duration;

use connectors::api::budget::{Priority, with_priority};
use connectors::api::meter::outside_budget;
use connectors::settings::without_secrets;
use parking_lot::Mutex;
use state::audit::{Audit, AuditEvent, AuditGap, AuditProgress, AuditStep};
use state::channel::connections::Stage;
use state::limits::MINUTE_MS;
use state::{Command, Millis};
use tokio::time::{Instant, sleep};

use super::schedule::{Job, Next};
use super::{IDLE, PROPOSE_TIMEOUT, Poller};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;
use budget::CallBudget;
use follow_up::FollowUp;
use list::ListRequests;
pub use master::awaits_masters;

/// The time for the first pushes of a channel, before its first audit. Also the least pause after an incomplete audit.
const SETTLE: Duration = Duration::from_secs(60);
/// The longest pause after an audit whose calls failed, if the rate limit allows it.
const RETRY_MS: Millis = 5 * MINUTE_MS;
/// The times between two commits of the progress: while a person waits, and at most.
const PROGRESS_MIN: Duration = Duration::from_secs(1);
const PROGRESS_MAX: Duration = Duration::from_secs(120);

/// When the next scheduled audit is due, if audits run at most `every` milliseconds apart. `None` before the first.
#[must_use]
pub fn due_at(audit: &Audit, every: Millis) -> Option<Millis> {
    let report = audit.report.as_ref()?;
    let may_pass = matches!(report.gap, Some(AuditGap::Orders(_) | AuditGap::Quantities(_)));
    let every = if may_pass { every.min(RETRY_MS) } else { every };
    Some(report.began.saturating_add(every.max(report.cost_ms)))
}

/// The reason for an audit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Occasion {
    /// A person waits for the result.
    Request,
    /// Nobody waits, so the audit can outwait slow pushes and readings.
    Schedule,
}

impl Occasion {
    const fn priority(self) -> Priority {
        match self {
            Self::Request => Priority::Normal,
            Self::Schedule => Priority::Spare,
        }
    }
}

/// The audits of one channel.
struct Auditor<'a, A, S> {
    poller: &'a Poller<A, S>,
    name: &'a str,
    lists: &'a ListRequests,
    budget: Arc<CallBudget>,
    progress: Mutex<AuditProgress>,
}

/// Decides when an audit runs, and follows its findings up in between.
struct AuditSchedule<'a, A, S> {
    auditor: Auditor<'a, A, S>,
    /// [`SETTLE`], or `poll.audit` if that is shorter.
    settle: Duration,
    /// No scheduled audit begins before this time.
    rests_until: Instant,
    is_live: bool,
    /// True if the last audit was incomplete.
    has_failed: bool,
    follow_up: FollowUp,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for AuditSchedule<'_, A, S> {
    fn observe(&mut self, poller: &Poller<A, S>) {
        let was_live = std::mem::replace(&mut self.is_live, self.auditor.is_live());
        if was_live != self.is_live || poller.stage() != Stage::Done {
            self.rests_until = Instant::now() + self.settle;
        }
    }

    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let (auditor, every) = (&self.auditor, poller.channel.poll.audit().0);
        let audit = auditor.committed();
        let lacks_quantities =
            audit.report.as_ref().is_some_and(|report| report.compared.is_none());
        let is_due = due_at(&audit, every).is_none_or(|at| at <= auditor.now())
            || audit.progress.is_some()
            || self.is_live && lacks_quantities && poller.reader.is_some();
        let occasion = if audit.is_requested() {
            Some(Occasion::Request)
        } else {
            (every > 0 && is_due && self.rests_until <= Instant::now())
                .then_some(Occasion::Schedule)
        };
        let work = async {
            let Some(occasion) = occasion else {
                return Box::pin(auditor.follow_up(&mut self.follow_up)).await;
            };
            // One failed attempt is no reason to alarm anybody.
            let may_retry = occasion == Occasion::Schedule && !self.has_failed;
            let run = Box::pin(auditor.run(occasion, &audit, may_retry));
            self.has_failed = !with_priority(occasion.priority(), run).await;
            (self.rests_until, self.follow_up) = (Instant::now() + self.settle, FollowUp::new());
        };
        tokio::select! {
            biased;
            () = work => {}
            () = auditor.interrupted(occasion) => {}
        }
        Next::OnChange(IDLE)
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    /// Runs the audits that are requested or due, while this node is the channel's home.
    pub(super) async fn audit(&self, lists: &ListRequests) {
        let (budget, progress) = (Arc::new(CallBudget::new()), Mutex::default());
        let auditor = Auditor { poller: self, name: &self.channel.name, lists, budget, progress };
        let settle = SETTLE.min(self.channel.poll.audit().duration());
        let mut audits = AuditSchedule {
            auditor,
            settle,
            rests_until: Instant::now() + settle,
            is_live: false,
            has_failed: false,
            follow_up: FollowUp::new(),
        };
        let readings = Box::pin(outside_budget(self.read_erp_on_request()));
        futures::future::join(Box::pin(self.schedule(&mut audits)), readings).await;
    }

    /// An error of the channel, as it may be committed.
    fn public_reason(&self, error: &str) -> String {
        state::notices::attention::shortened(&without_secrets(&self.channel.without_secrets(error)))
    }
}

impl<A: ClusterView, S: RecordStore> Auditor<'_, A, S> {
    /// Returns once another node must audit, or a request displaces work for which nobody waits.
    async fn interrupted(&self, occasion: Option<Occasion>) {
        let is_requested = occasion == Some(Occasion::Request);
        while self.poller.is_mine() && (is_requested || !self.committed().is_requested()) {
            sleep(PROGRESS_MIN).await;
        }
    }

    /// Commits the progress now and then, so that each node can show it.
    async fn publish_progress(&self, occasion: Occasion) -> std::convert::Infallible {
        let (mut published, mut at) = (AuditProgress::default(), Instant::now());
        loop {
            sleep(PROGRESS_MIN).await;
            let progress = *self.progress.lock();
            let is_news = match occasion {
                Occasion::Request => progress != published,
                Occasion::Schedule => progress.step != published.step,
            };
            if is_news || at.elapsed() >= PROGRESS_MAX {
                self.commit(AuditEvent::Progress(progress)).await;
                (published, at) = (progress, Instant::now());
            }
        }
    }

    fn begin_step(&self, step: AuditStep, total: usize) {
        *self.progress.lock() = AuditProgress { step, done: 0, total: count(total) };
    }

    fn advance(&self, done: usize) {
        self.progress.lock().done += count(done);
    }

    /// Commits an event, and returns once this node has applied it. Each event is safe to repeat.
    async fn commit(&self, event: AuditEvent) {
        let command = Command::Audit { channel: Some(self.name.into()), event };
        loop {
            match self.poller.cluster.propose(&command, PROPOSE_TIMEOUT).await {
                Ok(reply) => return self.poller.cluster.applied(reply.index).await,
                Err(error) => tracing::debug!(%error, "an audit waits for the cluster"),
            }
            sleep(PROGRESS_MIN).await;
        }
    }

    fn read_state<T>(&self, read: impl FnOnce(&state::State) -> T) -> T {
        self.poller.cluster.read_state(read)
    }

    fn committed(&self) -> Audit {
        self.read_state(|state| state.data().audits.of(Some(self.name)))
    }

    /// Returns true if the channel gets quantities, unless it is paused.
    fn is_live(&self) -> bool {
        self.poller.read_channel(|channel| channel.definition.receives_pushes()) == Some(true)
    }

    fn now(&self) -> Millis {
        (self.poller.clock)().max(self.read_state(|state| state.data().now))
    }

    fn reason(&self, error: &dyn std::fmt::Display) -> String {
        self.poller.public_reason(&error.to_string())
    }
}

fn count(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}
