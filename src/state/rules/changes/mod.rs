//! Changes: many movements or settings that are made, and undone, together.
//!
//! A node begins a change and sends its rows in pieces. Each row can be sent again without harm, so a change that broke
//! off is finished by sending all of it again. The state keeps what each piece did, and undoes that by itself.
//!
//! | module | holds |
//! | --- | --- |
//! | `actions` | API requests that are kept as a change |
//! | `settings` | settings that an undo restores |
//! | `counts` | counted levels, and their undo |
//! | `receipts` | goods that are expected and have arrived under a reference |
//! | `documents` | purchase orders and transfers |
//! | `edits` | edits in shops |
//! | `listings` | mappings |
//! | `skus` | texts of SKUs, and kits |
//! | `live` | going live, and the quantities from before |
//! | `undo` | the opposite of each row |
//! | `feeds` | sources that send their levels again and again |
//! | `stocktakes` | counts that a team collects |
//! | `merge` | renames a SKU, or merges it into another |

mod actions;
mod counts;
pub mod documents;
mod edits;
mod feeds;
mod listings;
mod live;
mod merge;
mod owned;
mod receipts;
mod settings;
mod skus;
pub mod stocktakes;
mod undo;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::notices::NoticeEvent;

use crate::command::MovementRequest;
use crate::command::reply::RequestOutcome;
use crate::engine::{Engine, Work};
use crate::limits::{CHANGE_ROWS_MAX, CHANGES_MAX};
use crate::{MovementOutcome, Reply};
use undo::UndoRow;

pub use counts::{CountedLevel, is_count, later_than};
pub use feeds::{
    FeedAttempts, FeedEvent, FeedSettings, FeedSource, HeldFile, HeldLevels, StockFeed,
};
pub use listings::SkuListings;
pub use live::{PreviousQuantity, QuantityMeaning};
pub use receipts::{Arrival, PurchaseTerms, Receipt, ReceiptLine, ReceivedLine};
pub use skus::SkuRow;

pub use records::changes::actions::{ActionName, ActionRequest, Permanence};
pub use records::changes::settings::{ChannelSetting, Setting};
pub use records::changes::{
    Change, ChangeHeader, ChangeKind, ChangeRows, ChangeStep, Changes, RetainedRows, Undo,
};

impl Engine {
    pub fn change_step(&mut self, work: &mut Work, step: ChangeStep) -> Reply {
        match step {
            ChangeStep::Begin(header) => Reply::Begun { change: self.begin(work, header) },
            ChangeStep::Piece { change, through, rows } => self.chunk(work, change, through, rows),
            ChangeStep::ApplyStocktake(approval, header) => {
                self.apply_stocktake(work, approval, header)
            }
            ChangeStep::Document(command) => self.act_on_document(work, &command),
            ChangeStep::ClassifyDocument(reference, departures) => {
                self.classify_document(&reference, &departures);
                Reply::Done
            }
            ChangeStep::Undo(change) => self.begin_undo(work, change),
            ChangeStep::Feed(name, event) => self.feed_event(work, &name, event),
        }
    }

    /// Returns the id of the unfinished change that `header` repeats, or else of a new change. An
    /// id is the log index at which the change began.
    fn begin(&mut self, work: &mut Work, header: ChangeHeader) -> u64 {
        let changes = self.data.changes_mut();
        let last = changes.last_like(&header);
        if let Some((id, _)) = last.filter(|(_, change)| !change.is_finished())
            && let Some(change) = changes.get_mut(id)
        {
            (change.header.rows, change.through, change.refused) = (header.rows, 0, 0);
            return id;
        }
        self.begin_new(work, header)
    }

    fn begin_new(&mut self, work: &mut Work, header: ChangeHeader) -> u64 {
        let changes = self.data.changes_mut();
        if changes.by_id.len() >= CHANGES_MAX
            && let Some(oldest) =
                changes.oldest(|change| change.undo.is_none() || change.chunks == 0)
        {
            changes.forget(oldest);
        }
        let (id, at) = (work.stamp.index, work.stamp.now);
        if let Some(reason) = header.large.clone() {
            work.notices.push((String::new(), NoticeEvent::LargeChange { change: id, reason }));
        }
        let change =
            Change { header, by: work.token.clone(), at, touched: at, ..Change::default() };
        Arc::make_mut(&mut changes.by_id).insert(id, change);
        id
    }

    /// Applies one piece of a change, and stores its undo rows. `through` is the number of rows up
    /// to the end of this piece.
    fn chunk(&mut self, work: &mut Work, id: u64, through: u64, rows: ChangeRows) -> Reply {
        match self.data.changes.by_id.get(&id) {
            None => return Reply::Rejected(alloc::format!("there is no change {id}")),
            Some(Change { undo: Some(_), .. }) => {
                return Reply::Rejected(alloc::format!(
                    "somebody has undone change {id} meanwhile"
                ));
            }
            Some(_) if rows.count() > CHANGE_ROWS_MAX => {
                return Reply::Rejected("too many rows in one piece".into());
            }
            Some(_) => {}
        }
        let mut done = Vec::new();
        let outcomes = self.carry_out_rows(work, id, rows, &mut done);
        let changes = self.data.changes_mut();
        changes.keep(id, &done);
        if let Some(change) = changes.get_mut(id).filter(|change| change.through < through) {
            let refused = outcomes.iter().flatten().filter(|outcome| {
                matches!(outcome, MovementOutcome::Rejected(_) | MovementOutcome::Conflict)
            });
            change.refused += u64::try_from(refused.count()).unwrap_or(0);
            (change.through, change.touched) = (through, work.stamp.now);
            // A change without an effect is dropped, except a count, which confirms the ledger.
            let is_empty = change.chunks == 0 && !change.is_final;
            if change.is_finished() && is_empty && change.header.kind != ChangeKind::Levels {
                changes.forget(id);
            }
        }
        let index = work.stamp.index;
        outcomes.map_or_else(
            |rejection| *rejection,
            |outcomes| Reply::Answered { index, answer: RequestOutcome::Movements(outcomes) },
        )
    }

    /// Returns the outcome of each row, or the reply that refuses all. `done` gets what the rows did.
    fn carry_out_rows(
        &mut self,
        work: &mut Work,
        change: u64,
        rows: ChangeRows,
        done: &mut Vec<UndoRow>,
    ) -> Result<Vec<MovementOutcome>, Box<Reply>> {
        Ok(match rows {
            ChangeRows::Levels(rows) => {
                rows.iter().map(|row| self.count_level(work, change, row, done)).collect()
            }
            ChangeRows::Movements(requests) => {
                let record = |request: &MovementRequest| {
                    // An undo follows the movements, which have whole units.
                    if self.data.kits.recipe(&request.sku).iter().any(|(_, each)| !each.is_whole())
                    {
                        return MovementOutcome::Rejected(
                            types::errors::ErrorCode::BundleFractionInChange.text().into(),
                        );
                    }
                    let before = work.effects.movements.len();
                    let outcome = self.movement(work, request);
                    done.extend(Self::rows_of_movements(work, before, Some(request.key)));
                    outcome
                };
                requests.iter().map(record).collect()
            }
            ChangeRows::Receipt { reference, delivery, lines } => {
                self.receive(work, change, (&reference, &delivery), &lines, done)
            }
            ChangeRows::Listings(rows) => {
                rows.into_iter().map(|row| self.list_for_change(work, row, done)).collect()
            }
            ChangeRows::Skus(rows) => {
                rows.into_iter().map(|row| self.edit_for_change(work, row, done)).collect()
            }
            ChangeRows::Quantities { .. } | ChangeRows::Live { .. } => {
                let outcome = self.go_live(work, change, rows, done);
                alloc::vec![outcome.map_err(|reason| Box::new(Reply::Rejected(reason)))?]
            }
            ChangeRows::Policies { policies, replaces } => {
                let previous = self.data.policies.clone();
                match self.put_policies(work, policies.clone(), replaces) {
                    Reply::Done => {}
                    rejection => return Err(Box::new(rejection)),
                }
                done.extend(
                    (previous != policies).then_some(UndoRow::Policies { previous, policies }),
                );
                alloc::vec![MovementOutcome::Applied]
            }
        })
    }
}
