//! Checks that an ERP was not restored before anything of it is reported, and carries out a resync: see
//! [`state::erp::ErpDatabase`].
//!
//! A resync that is cut short begins again, here or on another node. The orders that it has replaced agree by then.

use connectors::erp::Erp;
use parsing::ParseResult;
use state::command::Fact;
use state::erp::{DatabaseEvent, DatabaseStage, ErpDatabase, ErpFact, OrderDelivery, RecordMarks};
use state::order::{Order, OrderId};

use super::{PollPause, Poller};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;

/// Orders that are read at once.
const READ_MAX: usize = 50;
/// Orders of all channels that one step examines. The state is locked meanwhile.
const EXAMINED_MAX: usize = 5_000;

/// A walk over the orders of an ERP.
#[derive(Default)]
pub(super) struct ResyncWalk {
    /// The resync that it belongs to.
    resynced: state::Millis,
    /// The rank after which it goes on.
    after: Option<u64>,
    is_done: bool,
}

fn fact(database: &ErpDatabase, event: DatabaseEvent) -> Fact {
    Fact::Erp(ErpFact::Database { resynced: database.resynced, event })
}

/// The facts that replace a known order by the one that the ERP has; none if both agree.
fn replacement(
    database: &ErpDatabase,
    (id, order): (&str, &Order),
    found: Option<ParseResult>,
) -> Vec<Fact> {
    let images = match found {
        Some(ParseResult::Facts(facts)) => facts,
        // The poll has made a dead letter of it, or will.
        Some(ParseResult::Dead(_)) => return Vec::new(),
        _ => Vec::new(),
    };
    let agrees = images.iter().any(|image| match image {
        Fact::Image { version, lines, traits: Some(traits), .. }
        | Fact::Erp(ErpFact::Copy { version, lines, traits, .. }) => {
            order.agrees_with(*version, lines, traits)
        }
        _ => false,
    });
    if agrees {
        return Vec::new();
    }
    let redeliver = OrderDelivery::order_of(id).map(|_| DatabaseEvent::Redeliver(id.into()));
    let forget = fact(database, DatabaseEvent::Forget(id.into()));
    [forget].into_iter().chain(images).chain(redeliver.map(|event| fact(database, event))).collect()
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    pub(super) fn database(&self) -> ErpDatabase {
        self.read_channel(|channel| channel.erp.database).unwrap_or_default()
    }

    /// Checks the marks of an ERP, and reports the outcome. Fails unless its changes may be reported.
    pub(super) async fn check_database(&self) -> Result<(), PollPause> {
        let Some(erp) = self.source.erp() else { return Ok(()) };
        let database = self.database();
        if database.is_resyncing() {
            return Err(PollPause::Restored);
        }
        let marks = erp.check_marks(database.marks).await?;
        self.record_marks(&database, marks).await
    }

    /// Reports the outcome of a check, if it is news. Fails if the ERP has lost its marks.
    pub(super) async fn record_marks(
        &self,
        database: &ErpDatabase,
        marks: Option<RecordMarks>,
    ) -> Result<(), PollPause> {
        if marks != database.is_followed().then_some(database.marks) {
            let event = marks.map_or(DatabaseEvent::Restored, DatabaseEvent::Intact);
            self.record_database(database, event).await?;
        }
        marks.map(drop).ok_or(PollPause::Restored)
    }

    pub(super) async fn record_database(
        &self,
        database: &ErpDatabase,
        event: DatabaseEvent,
    ) -> Result<(), PollPause> {
        // Polls and deliveries may check within the same millisecond.
        let id = format!("database:{event:?}@{}", (self.clock)());
        Ok(self.record(id, fact(database, event)).await?)
    }

    /// Reads some orders of a resync again. Returns true if there are more.
    pub(super) async fn reread(
        &self,
        erp: &dyn Erp,
        database: &ErpDatabase,
        walk: &mut ResyncWalk,
    ) -> Result<bool, PollPause> {
        if walk.resynced != database.resynced {
            *walk = ResyncWalk { resynced: database.resynced, ..ResyncWalk::default() };
        }
        if walk.is_done {
            self.record_database(database, DatabaseEvent::Finished(DatabaseStage::Orders)).await?;
            return Ok(false);
        }
        let (mut known, mut last) = (Vec::new(), None);
        self.cluster.read_state(|state| {
            let all = state.data().orders.entries().ranked(walk.after);
            for (rank, OrderId { channel, id }, order) in all.take(EXAMINED_MAX) {
                last = Some(rank);
                if *channel == self.channel.name {
                    known.push((id.to_string(), order.get()));
                }
                if known.len() == READ_MAX {
                    break;
                }
            }
        });
        let ids: Vec<String> = known.iter().map(|(id, _)| id.clone()).collect();
        if !ids.is_empty() {
            let mut found = erp.orders(&ids).await?;
            for (id, order) in &known {
                let facts = replacement(database, (id, order), found.remove(id));
                if !facts.is_empty() {
                    self.record_all(format!("resync:{id}@{}", (self.clock)()), facts).await?;
                }
            }
        }
        (walk.after, walk.is_done) = (last, last.is_none());
        Ok(true)
    }
}
