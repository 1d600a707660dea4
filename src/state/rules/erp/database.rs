//! Tracks whether an ERP was restored from a backup, and the *resync* that recovers from it.
//!
//! A restored ERP lacks records, and reuses their ids. Its reports would change the wrong orders,
//! and its new movements would count as known. So the state keeps *marks*, the ids and creation
//! times of the ERP's newest records, and a node checks them before it reports anything.
//!
//! Once they are wrong, the ERP is not read until a person asks for a resync. Its three
//! [stages](DatabaseStage) reread the known orders, recreate the lost delivery orders, and take the
//! ERP's stock as a count.

use alloc::vec::Vec;

use types::erp::{DatabaseEvent, DatabaseStage, RecordMarks};

use super::{DeliveryLine, OrderDelivery};
use crate::engine::Engine;
use crate::order::OrderId;
use crate::{Amount, Millis, Reply};

pub use records::erp::database::ErpDatabase;

impl Engine {
    /// Has the next polls count the stock that the ledger never counted.
    pub fn take_opening(&mut self, now: Millis, channel: &str) -> Reply {
        self.change_erp(now, channel, |erp| erp.opening = Some(now))
    }

    /// Begins a resync, also in place of one that runs.
    pub fn resync(&mut self, now: Millis, channel: &str) -> Reply {
        self.change_erp(now, channel, |erp| {
            let (marks, stage) = (RecordMarks::default(), DatabaseStage::Orders);
            erp.database = ErpDatabase { marks, resynced: now, stage };
        })
    }

    /// Applies an event. The facts apply [`DatabaseEvent::Forget`] themselves, because it books movements.
    pub(crate) fn record_database(&mut self, now: Millis, channel: &str, event: &DatabaseEvent) {
        let Some(erp) = self.data.channel_mut(channel).map(|channel| &mut channel.erp) else {
            return;
        };
        let database = &mut erp.database;
        match (event, database.stage) {
            (DatabaseEvent::Intact(marks), DatabaseStage::Restored(_)) => {
                (database.marks, database.stage, erp.poll_at) =
                    (*marks, DatabaseStage::Intact, now);
            }
            (DatabaseEvent::Intact(marks), _) => database.marks = *marks,
            (DatabaseEvent::Restored, _) if database.is_followed() => {
                database.stage = DatabaseStage::Restored(now);
            }
            (DatabaseEvent::Redeliver(name), _) => self.redeliver(channel, name),
            (DatabaseEvent::Finished(DatabaseStage::Orders), DatabaseStage::Orders) => {
                database.stage = DatabaseStage::Deliveries;
            }
            (DatabaseEvent::Finished(DatabaseStage::Deliveries), DatabaseStage::Deliveries) => {
                database.stage = DatabaseStage::Counted(now);
                (erp.opening, erp.poll_at) = (Some(now), now);
            }
            _ => {}
        }
    }

    /// Marks the ERP's state of a delivery order as unknown (a wanted amount of -1), so that a node
    /// sends it again. One that the warehouse has ended stays as it is.
    fn redeliver(&mut self, erp: &str, name: &str) {
        let Some((channel, id)) = OrderDelivery::order_of(name) else { return };
        let copy = self.order(&OrderId::new(erp, name)).unwrap_or_default();
        if copy.erp.as_ref().is_some_and(|erp| erp.has_shipped) {
            return;
        }
        let unknown = copy.lines.into_values().filter_map(|line| {
            Some(DeliveryLine {
                sku: line.sku?,
                location: line.location,
                wanted: -Amount::ONE,
                shipped: Amount::ZERO,
            })
        });
        let unknown: Vec<DeliveryLine> = unknown.collect();
        let order_id: OrderId = OrderId::new(channel, id);
        self.replan_delivery(&order_id, |delivery| {
            if delivery.name == name {
                delivery.sent.clone_from(&unknown);
                delivery.waits = None;
            }
        });
    }
}
