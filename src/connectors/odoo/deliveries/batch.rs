//! Takes several deliveries through the same steps, so that they share their calls.
//!
//! Only a `write` is one call for each transfer, because it gives all its records the same values. A call is one
//! transaction. So a shared call that Odoo refuses has changed nothing, and is repeated for each delivery alone.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::Stop;
use super::run::{Changes, Run};
use crate::api::ApiError;
use crate::erp::{Delivered, DeliveryPlan};
use crate::odoo::OdooErp;

/// A method that takes any number of transfers.
#[derive(Clone, Copy)]
enum SharedCall {
    Create,
    Cancel,
    Reserve,
    Validate,
}

/// The transfers of a shared call, by the position of their run: ids, or the fields of new ones.
type Shares = BTreeMap<usize, Vec<Value>>;

/// The runs of some deliveries.
struct Batch<'a> {
    erp: &'a OdooErp,
    runs: Vec<Run<'a>>,
}

impl OdooErp {
    /// Brings some deliveries in step with their orders. Returns one outcome for each plan, in their order.
    pub async fn deliver(&self, plans: &[DeliveryPlan]) -> Result<Vec<Delivered>, ApiError> {
        self.odoo.check_locations(&self.settings).await?;
        let version = self.odoo.session().await?.version;
        let names: Vec<String> = plans.iter().map(|plan| plan.name.clone()).collect();
        let deliveries = self.deliveries(&names).await?;
        let products = self.planned_products(plans).await?;
        let mut batch = Batch { erp: self, runs: Vec::new() };
        for (plan, delivery) in plans.iter().zip(deliveries) {
            let mut run = Run::new(self, version, plan, delivery);
            let outcome = run.find_goods(&products).await;
            run.settle(outcome)?;
            batch.runs.push(run);
        }
        let all: BTreeSet<usize> = (0..plans.len()).collect();
        batch.set_demand(&all).await?;
        if Box::pin(batch.ship(&all)).await? && plans.len() > 1 {
            // Retry the blocked deliveries: this batch may have shipped the reservations that blocked them.
            let mut blocked = all;
            blocked.retain(|position| batch.runs.get(*position).is_some_and(Run::is_blocked));
            Box::pin(batch.ship(&blocked)).await?;
        }
        Ok(batch.runs.into_iter().map(Run::finish).collect())
    }

    async fn change_all(&self, call: SharedCall, transfers: &[Value]) -> Result<(), Stop> {
        let (method, arguments) = match call {
            SharedCall::Create => ("create", json!({ "vals_list": transfers })),
            SharedCall::Cancel => ("action_cancel", json!({ "ids": transfers })),
            SharedCall::Reserve => ("action_assign", json!({ "ids": transfers })),
            SharedCall::Validate => {
                let context =
                    json!({ "skip_backorder": true, "skip_immediate": true, "skip_sms": true });
                ("button_validate", json!({ "ids": transfers, "context": context }))
            }
        };
        self.change(method, &arguments).await
    }
}

impl<'a> Batch<'a> {
    /// The runs at some positions, without those that have stopped.
    fn active(&mut self, positions: &BTreeSet<usize>) -> Vec<(usize, &mut Run<'a>)> {
        let runs = self.runs.iter_mut().enumerate();
        runs.filter(|(position, run)| positions.contains(position) && !run.is_stopped).collect()
    }

    /// Reads the deliveries again that may have changed.
    async fn refresh(&mut self) -> Result<(), ApiError> {
        let names: Vec<String> =
            self.runs.iter().filter(|run| run.is_stale).map(|run| run.plan.name.clone()).collect();
        let deliveries = self.erp.deliveries(&names).await?;
        for (run, delivery) in self.runs.iter_mut().filter(|run| run.is_stale).zip(deliveries) {
            run.update(delivery);
        }
        Ok(())
    }

    /// Makes one call for the transfers of all runs.
    async fn call(&mut self, call: SharedCall, mut shares: Shares) -> Result<(), ApiError> {
        shares.retain(|position, own| {
            !own.is_empty() && self.runs.get(*position).is_some_and(|run| !run.is_stopped)
        });
        let all: Vec<Value> = shares.values().flatten().cloned().collect();
        let is_done = shares.len() > 1
            && match self.erp.change_all(call, &all).await {
                Err(Stop::Failed(error)) => return Err(error),
                outcome => outcome.is_ok(),
            };
        for (position, own) in shares {
            let Some(run) = self.runs.get_mut(position) else { continue };
            run.is_stale = true;
            if !is_done {
                let outcome = self.erp.change_all(call, &own).await;
                run.settle(outcome)?;
            }
        }
        Ok(())
    }

    /// Makes the changes of some runs, by their positions, and reads the outcome.
    async fn apply(&mut self, all: BTreeMap<usize, Changes>) -> Result<(), ApiError> {
        let (mut cancelled, mut created, mut validated) =
            (Shares::new(), Shares::new(), Shares::new());
        for (position, changes) in all {
            let Some(run) = self.runs.get_mut(position) else { continue };
            for arguments in &changes.writes {
                if !run.is_stopped {
                    run.is_stale = true;
                    let outcome = self.erp.change("write", arguments).await;
                    run.settle(outcome)?;
                }
            }
            cancelled.insert(position, changes.cancelled);
            created.insert(position, changes.created);
            validated.insert(position, changes.validated);
        }
        self.call(SharedCall::Cancel, cancelled).await?;
        self.call(SharedCall::Create, created).await?;
        self.call(SharedCall::Validate, validated).await?;
        self.refresh().await
    }

    /// Has Odoo reserve units. It merges moves of the same goods when it confirms them.
    async fn reserve(&mut self, transfers: Shares) -> Result<(), ApiError> {
        self.call(SharedCall::Reserve, transfers).await?;
        self.refresh().await
    }

    /// Sets the demand of the open moves, and reserves their units.
    async fn set_demand(&mut self, positions: &BTreeSet<usize>) -> Result<(), ApiError> {
        let mut all = BTreeMap::new();
        for (position, run) in self.active(positions) {
            let changes = run.demand_changes();
            // An earlier run may have ended between the change and the reservation.
            if changes != Changes::default() || run.is_edited() {
                all.insert(position, changes);
            }
        }
        let edited: BTreeSet<usize> = all.keys().copied().collect();
        self.apply(all).await?;
        let mut open = Shares::new();
        for (position, run) in self.active(&edited) {
            open.insert(position, run.open_transfers());
        }
        self.reserve(open).await
    }

    /// Validates the units that the orders have shipped. Returns true if there were any.
    async fn ship(&mut self, positions: &BTreeSet<usize>) -> Result<bool, ApiError> {
        let mut unreserved = Shares::new();
        for (position, run) in self.active(positions) {
            unreserved.insert(position, run.unreserved_transfers());
        }
        self.reserve(unreserved).await?;
        let (mut all, mut validated) = (BTreeMap::new(), Shares::new());
        for (position, run) in self.active(positions) {
            let units = run.shipments().await?;
            if !units.is_empty() {
                let changes = run.shipment_changes(&units);
                validated.insert(position, changes.validated.clone());
                all.insert(position, changes);
            }
        }
        let shipped: BTreeSet<usize> = all.keys().copied().collect();
        self.apply(all).await?;
        if validated.values().map(Vec::len).sum::<usize>() > 1 {
            self.validate_rest(validated).await?;
        }
        for (_, run) in self.active(&shipped) {
            run.demand_rest();
        }
        self.set_demand(&shipped).await?;
        Ok(!shipped.is_empty())
    }

    /// Validates each transfer that is still open in a call of its own. If one transfer of a shared call needs a
    /// confirmation, Odoo responds with a dialog and validates none.
    async fn validate_rest(&mut self, validated: Shares) -> Result<(), ApiError> {
        for (position, transfers) in validated {
            let open = self.runs.get(position).map(Run::open_transfers).unwrap_or_default();
            for transfer in transfers {
                if open.contains(&transfer) {
                    self.call(SharedCall::Validate, Shares::from([(position, vec![transfer])]))
                        .await?;
                }
            }
        }
        self.refresh().await
    }
}
