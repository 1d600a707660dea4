//! Decides the changes that bring one delivery in step with its order.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::{once, repeat};

use parsing::json::number;
use serde_json::{Value, json};
use types::Amount;
use types::erp::DeliveryLine;
use types::text::composed;

use super::{Goods, Product, Stop, Warehouse};
use crate::api::ApiError;
use crate::erp::{Delivered, DeliveryPlan};
use crate::odoo::parser::deliveries::Delivery;
use crate::odoo::version::Version;
use crate::odoo::{OdooErp, id};

/// A run of the work on one delivery.
pub(super) struct Run<'a> {
    erp: &'a OdooErp,
    version: Version,
    pub(super) plan: &'a DeliveryPlan,
    delivery: Delivery,
    /// True if the delivery may have changed since it was read.
    pub(super) is_stale: bool,
    /// True if the run has ended early. It makes no further changes.
    pub(super) is_stopped: bool,
    goods: Vec<Goods>,
    /// The lines that need no goods: services, and goods at locations that Odoo lacks.
    others: Vec<DeliveryLine>,
    /// The lines that were carried out before.
    sent: Vec<DeliveryLine>,
    /// The reasons why lines wait for a person.
    waits: Vec<String>,
}

/// Changes of a delivery's transfers.
#[derive(Default, PartialEq)]
pub(super) struct Changes {
    /// The arguments of each `write`.
    pub(super) writes: Vec<Value>,
    /// The fields of new transfers.
    pub(super) created: Vec<Value>,
    /// The ids of the transfers to cancel.
    pub(super) cancelled: Vec<Value>,
    /// The ids of the transfers to validate.
    pub(super) validated: Vec<Value>,
}

/// The product of a SKU. An order may come in after its product was archived.
fn product_of<'a>(plan: &DeliveryPlan, sku: &str, products: &'a [Product]) -> Option<&'a Product> {
    let is_meant = |product: &&Product| match plan.products.get(sku) {
        Some(id) => product.id == *id,
        None => product.default_code == *sku,
    };
    products.iter().filter(is_meant).min_by_key(|one| (!one.active, one.id))
}

/// Some ids, sorted and each once.
fn distinct(ids: impl Iterator<Item = u64>) -> Vec<Value> {
    ids.collect::<BTreeSet<_>>().into_iter().map(Value::from).collect()
}

impl<'a> Run<'a> {
    pub(super) fn new(
        erp: &'a OdooErp,
        version: Version,
        plan: &'a DeliveryPlan,
        delivery: Delivery,
    ) -> Self {
        // A delivery that was deleted is made again.
        let sent = if delivery.is_missing { Vec::new() } else { plan.sent.clone() };
        let (goods, others, waits) = Default::default();
        Self {
            erp,
            version,
            plan,
            delivery,
            is_stale: false,
            is_stopped: false,
            goods,
            others,
            sent,
            waits,
        }
    }

    /// Takes the outcome of a step. A refusal stops only this run.
    pub(super) fn settle(&mut self, outcome: Result<(), Stop>) -> Result<(), ApiError> {
        match outcome {
            Ok(()) => {}
            Err(Stop::Waits(reason)) => {
                self.waits.push(reason);
                self.goods.clear();
                self.is_stopped = true;
            }
            Err(Stop::Failed(error)) => return Err(error),
        }
        Ok(())
    }

    /// Takes a new reading of the delivery.
    pub(super) fn update(&mut self, delivery: Delivery) {
        let moves = |delivery: &Delivery| -> BTreeSet<(u64, bool)> {
            delivery.moves.iter().map(|one| (one.id, one.is_done)).collect()
        };
        // Odoo refuses a step that another node has just taken. The delivery then stays due, and needs no person.
        if self.is_stopped && moves(&delivery) != moves(&self.delivery) {
            self.waits.clear();
        }
        (self.delivery, self.is_stale) = (delivery, false);
    }

    pub(super) fn finish(self) -> Delivered {
        let Self { delivery, goods, others: mut lines, mut waits, .. } = self;
        for one in goods {
            let mut lacking = one.to_ship(&delivery);
            waits.extend((lacking > 0).then(|| one.wait(lacking)));
            for (line, _) in one.lines {
                let unsent = lacking.min(line.shipped);
                lacking -= unsent;
                lines.push(DeliveryLine { shipped: line.shipped - unsent, ..line });
            }
        }
        lines.retain(|line| line.wanted > 0);
        lines.sort_by(|one, other| (&one.sku, &one.location).cmp(&(&other.sku, &other.location)));
        Delivered {
            record: delivery.record,
            sent: if self.is_stopped { self.sent } else { lines },
            waits: (!waits.is_empty()).then(|| waits.join("; ")),
        }
    }

    /// Finds the goods of the delivery, and the demand that they must get.
    pub(super) async fn find_goods(&mut self, products: &[Product]) -> Result<(), Stop> {
        let (erp, plan, delivery) = (self.erp, self.plan, &self.delivery);
        let gone = self.sent.iter().filter(|line| line.among(&plan.due).is_none());
        let gone = gone.map(|line| DeliveryLine {
            wanted: Amount::ZERO,
            shipped: Amount::ZERO,
            ..line.clone()
        });
        let is_in_odoo = |line: &DeliveryLine| {
            erp.settings
                .locations
                .values()
                .any(|mapped| composed(mapped) == composed(&line.location))
        };
        let (lines, mut others): (Vec<_>, Vec<_>) =
            plan.due.iter().cloned().chain(gone).partition(is_in_odoo);
        let mut goods: BTreeMap<String, Goods> = BTreeMap::new();
        for due in lines {
            let sku = &due.sku;
            let product = match product_of(plan, sku, products) {
                Some(product) if product.kind == "service" => None,
                Some(product) if !product.is_kits => Some(product.clone()),
                _ if due.wanted == 0 => None,
                unfit => {
                    self.waits.push(if unfit.is_some() {
                        format!("{sku:?} is a kit in Odoo and none here: map its components")
                    } else {
                        format!("Odoo has no product {sku:?}: create it with this internal reference, or map the SKU")
                    });
                    continue;
                }
            };
            let Some(product) = product else {
                others.push(due);
                continue;
            };
            let warehouse = erp.warehouse(&due.location).await?;
            let (lines, demand) = (Vec::new(), None);
            let new = Goods {
                lines,
                product,
                step: Amount::ONE,
                demand,
                total: Amount::ZERO,
                is_shipped: false,
                is_blocked: false,
            };
            goods.entry(sku.clone()).or_insert(new).lines.push((due, warehouse));
        }
        for one in goods.values_mut() {
            one.step = erp.step(one).await?;
            let sent = || one.lines.iter().map(|(line, _)| (line, line.among(&self.sent)));
            let is_edited = sent()
                .any(|(due, sent)| due.wanted != sent.map_or(Amount::ZERO, |line| line.wanted));
            let sent: Amount = sent().filter_map(|(_, sent)| Some(sent?.shipped)).sum();
            let (requested, shipped) = (one.due(|line| line.wanted), one.due(|line| line.shipped));
            let (done, open) = (one.units(delivery, true), one.units(delivery, false));
            one.is_shipped = one.lines.iter().map(|(line, _)| line.shipped).sum::<Amount>() > sent;
            // Somebody has cancelled or deleted units in Odoo. If the order ships them anyway, Odoo must still record
            // the shipment.
            let is_lost = one.is_shipped && !delivery.is_short && done + open < shipped;
            one.demand = (is_edited || is_lost).then(|| (requested - done).positive());
        }
        self.goods = goods.into_values().collect();
        self.others = others;
        Ok(())
    }

    /// The changes that set the demand of the open moves.
    pub(super) fn demand_changes(&self) -> Changes {
        let delivery = &self.delivery;
        let mut demands: BTreeMap<u64, Amount> = BTreeMap::new();
        let mut added: BTreeMap<u64, (Warehouse, Vec<Value>)> = BTreeMap::new();
        for (one, demand) in self.goods.iter().filter_map(|one| Some((one, one.demand?))) {
            for (line, warehouse, demand) in one.divide(delivery, demand, &mut demands) {
                let open = one
                    .moves(delivery, false)
                    .filter(|delivery_move| delivery_move.leaves(&line.location));
                let open: Vec<u64> = open.map(|delivery_move| delivery_move.id).collect();
                if open.is_empty() && demand > 0 {
                    let new = self.new_move(&one.product, &line.sku, warehouse, demand);
                    added.entry(warehouse.operation).or_insert((warehouse, Vec::new())).1.push(new);
                } else if one.units_at(delivery, line, false) != demand {
                    demands.extend(open.into_iter().zip(once(demand).chain(repeat(Amount::ZERO))));
                }
            }
        }
        let mut changes = Changes::default();
        for transfer in delivery.transfers.iter().filter(|one| one.is_open()) {
            let own = || delivery.moves.iter().filter(|one| one.transfer == transfer.id);
            let set = own().filter_map(|one| {
                Some(json!([1, one.id, { "product_uom_qty": number(*demands.get(&one.id)?) }]))
            });
            let mut commands: Vec<Value> = set.collect();
            let new = added
                .remove(&transfer.picking_type_id.0)
                .map(|picking_type| picking_type.1)
                .unwrap_or_default();
            let is_empty =
                new.is_empty() && own().all(|one| *demands.get(&one.id).unwrap_or(&one.units) == 0);
            commands.extend(new);
            if commands.is_empty() {
                continue;
            }
            if is_empty {
                changes.cancelled.push(transfer.id.into());
            } else {
                changes.writes.push(self.write_arguments(transfer.id, &commands));
            }
        }
        for (transfer_count, (warehouse, moves)) in
            (delivery.transfers.len()..).zip(added.into_values())
        {
            changes.created.push(self.new_transfer(transfer_count, warehouse, &moves));
        }
        changes
    }

    /// Returns true if the order was edited since the last report.
    pub(super) fn is_edited(&self) -> bool {
        let mut lines = self.goods.iter().flat_map(|one| &one.lines);
        lines.any(|(due, _)| due.among(&self.sent).is_none_or(|line| line.wanted != due.wanted))
    }

    /// The ids of the transfers that have units to ship.
    pub(super) fn open_transfers(&self) -> Vec<Value> {
        let open = self.delivery.moves.iter().filter(|one| !one.is_done && one.units > 0);
        distinct(open.map(|one| one.transfer))
    }

    /// The ids of the transfers with goods that the order has shipped, and that Odoo has not reserved.
    pub(super) fn unreserved_transfers(&self) -> Vec<Value> {
        let goods = self.goods.iter().filter(|one| one.ships(&self.delivery));
        distinct(goods.flat_map(|one| one.unreserved(&self.delivery)).map(|one| one.transfer))
    }

    /// Returns true if the reservations of others keep some goods from leaving.
    pub(super) fn is_blocked(&self) -> bool {
        self.goods.iter().any(|one| one.is_blocked)
    }

    fn write_arguments(&self, transfer: u64, commands: &[Value]) -> Value {
        let field = self.version.transfer_moves();
        json!({ "ids": [transfer], "vals": { field: commands } })
    }

    /// The command that adds a move to a transfer.
    fn new_move(&self, product: &Product, sku: &str, warehouse: Warehouse, units: Amount) -> Value {
        let Warehouse { stock, operation, company } = warehouse;
        let mut fields = json!({
            "origin": self.plan.name, "product_id": product.id, "product_uom_qty": number(units),
            "location_id": stock, "location_dest_id": self.erp.settings.customers.first(),
            "picking_type_id": operation, "company_id": company,
        });
        if self.version.names_moves()
            && let Some(fields) = fields.as_object_mut()
        {
            fields.insert("name".into(), sku.into());
            fields.insert("product_uom".into(), id(&product.uom_id).into());
        }
        json!([0, 0, fields])
    }

    /// The fields of a new transfer; the delivery has `transfer_count` transfers so far. A second transfer is needed only
    /// for another warehouse, or for units that are added after all were shipped or cancelled.
    fn new_transfer(&self, transfer_count: usize, warehouse: Warehouse, moves: &[Value]) -> Value {
        let DeliveryPlan { name, origin, .. } = self.plan;
        let name = if transfer_count == 0 {
            name.clone()
        } else {
            format!("{name}/{}", transfer_count + 1)
        };
        let field = self.version.transfer_moves();
        json!({
            "name": name, "origin": origin, "picking_type_id": warehouse.operation,
            "location_id": warehouse.stock, "location_dest_id": self.erp.settings.customers.first(),
            field: moves,
        })
    }

    /// Chooses the units to validate, by move. Unreserved units are included only if Odoo has reserved none of the
    /// product for other transfers.
    pub(super) async fn shipments(&mut self) -> Result<BTreeMap<u64, Amount>, ApiError> {
        let (delivery, mut all) = (&self.delivery, BTreeMap::new());
        for one in &mut self.goods {
            one.total = one.units(delivery, false) + one.units(delivery, true);
            if !one.ships(delivery) {
                continue;
            }
            let mut limits = BTreeMap::new();
            for open in one.unreserved(delivery) {
                limits.extend(self.erp.limit(open, delivery).await?.map(|max| (open.id, max)));
            }
            let shipped = one.shipments(delivery, &limits);
            one.is_blocked = shipped.values().copied().sum::<Amount>() < one.to_ship(delivery);
            all.extend(shipped);
        }
        Ok(all)
    }

    /// The changes that validate these units of some moves. Other units go to a backorder.
    pub(super) fn shipment_changes(&self, shipped: &BTreeMap<u64, Amount>) -> Changes {
        let (delivery, version, mut changes) = (&self.delivery, self.version, Changes::default());
        let has_shipped = delivery.moves.iter().filter(|one| shipped.contains_key(&one.id));
        for transfer in has_shipped.map(|one| one.transfer).collect::<BTreeSet<_>>() {
            let own = delivery.moves.iter().filter(|one| one.transfer == transfer);
            let commands = own.map(|one| match shipped.get(&one.id) {
                Some(units) if version.picks() => {
                    json!([1, one.id, { "quantity": number(*units), "picked": true }])
                }
                None if version.picks() => json!([1, one.id, { "picked": false }]),
                units => json!([1, one.id, { "quantity_done": number(units.copied().unwrap_or_default()) }]),
            });
            changes.writes.push(self.write_arguments(transfer, &commands.collect::<Vec<_>>()));
            changes.validated.push(transfer.into());
        }
        changes
    }

    /// Restores the demand that a validation has dropped. An operation type may be configured to create no backorders.
    pub(super) fn demand_rest(&mut self) {
        for one in &mut self.goods {
            let rest = one.total - one.units(&self.delivery, true);
            one.demand = (rest > one.units(&self.delivery, false)).then_some(rest);
        }
    }
}
