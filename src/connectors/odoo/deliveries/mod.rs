//! Makes the deliveries of other channels' orders, and keeps them in step with the orders. `run` decides the changes of
//! one delivery, and `batch` makes those of several in shared calls.
//!
//! Each run reads the delivery first and then sets quantities, so it can be repeated after any step. The first transfer
//! has the delivery's name, which Odoo's database lets no second transfer have. So two nodes that create it at once, or a
//! call whose answer was lost, make only one.
//!
//! The warehouse may give a transfer to another warehouse. So the units of a product count wherever they leave, and the
//! planned locations only say where to add or remove units.

mod batch;
mod run;

use std::collections::{BTreeMap, BTreeSet};

use hyper::StatusCode;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use types::Amount;
use types::erp::DeliveryLine;
use types::text::composed;

use super::client::exception;
use super::{OdooErp, id};
use crate::api::ApiError;
use crate::erp::DeliveryPlan;
use crate::odoo::parser::deliveries::{Delivery, DeliveryMove};

const TRANSFER: &str = "stock.picking";

/// The warehouse that ships from a location of the ledger.
#[derive(Clone, Copy, Debug)]
pub(super) struct Warehouse {
    /// The `stock.location` that deliveries take goods from.
    stock: u64,
    /// The `stock.picking.type` of its deliveries.
    operation: u64,
    company: u64,
}

/// A `product.product`.
#[derive(Clone, Deserialize)]
struct Product {
    id: u64,
    default_code: Value,
    active: bool,
    #[serde(rename = "type")]
    kind: String,
    tracking: String,
    uom_id: Value,
    #[serde(default)]
    is_kits: bool,
}

/// Why the work on a delivery ends early.
enum Stop {
    /// A person must fix this problem.
    Waits(String),
    Failed(ApiError),
}

impl From<ApiError> for Stop {
    fn from(error: ApiError) -> Self {
        Self::Failed(error)
    }
}

/// The goods of a delivery that are one product.
struct Goods {
    /// The due units of each planned location, and its warehouse.
    lines: Vec<(DeliveryLine, Warehouse)>,
    product: Product,
    /// The smallest amount of the product that Odoo keeps.
    step: Amount,
    /// The demand that its open moves must have together; `None` leaves them as the warehouse has them.
    demand: Option<Amount>,
    /// Its open and done units before the validation.
    total: Amount,
    /// True if the order has shipped more since the last run.
    is_shipped: bool,
    /// True if it could be shipped only with units that are reserved for others.
    is_blocked: bool,
}

fn units<'a>(moves: impl Iterator<Item = &'a DeliveryMove>) -> Amount {
    moves.map(|one| one.units).sum()
}

impl Goods {
    fn moves<'a>(
        &self,
        delivery: &'a Delivery,
        is_done: bool,
    ) -> impl Iterator<Item = &'a DeliveryMove> + use<'a> {
        let own = (self.product.id, is_done);
        delivery.moves.iter().filter(move |one| (one.product, one.is_done) == own)
    }

    fn units(&self, delivery: &Delivery, is_done: bool) -> Amount {
        units(self.moves(delivery, is_done))
    }

    fn units_at(&self, delivery: &Delivery, line: &DeliveryLine, is_done: bool) -> Amount {
        units(self.moves(delivery, is_done).filter(|one| one.leaves(&line.location)))
    }

    /// An amount as Odoo keeps it. It is rounded up, as for the components of a kit that Odoo sells.
    fn rounded(&self, amount: Amount) -> Amount {
        self.step * amount.div_ceil(self.step)
    }

    fn due(&self, units: fn(&DeliveryLine) -> Amount) -> Amount {
        self.lines.iter().map(|(line, _)| self.rounded(units(line))).sum()
    }

    /// The units that the order has shipped and that are still open in Odoo.
    fn to_ship(&self, delivery: &Delivery) -> Amount {
        let lacking = self.due(|line| line.shipped) - self.units(delivery, true);
        if self.is_shipped {
            lacking.min(self.units(delivery, false)).positive()
        } else {
            Amount::ZERO
        }
    }

    /// Divides a demand. Moves that the warehouse gave to another location keep their units first: `demands` gets those
    /// that shrink. Returns the part of each planned location.
    fn divide(
        &self,
        delivery: &Delivery,
        mut rest: Amount,
        demands: &mut BTreeMap<u64, Amount>,
    ) -> Vec<(&DeliveryLine, Warehouse, Amount)> {
        let mut take = |max: Amount| {
            let units = max.min(rest).positive();
            rest -= units;
            units
        };
        for one in self.moves(delivery, false) {
            if !self.lines.iter().any(|(line, _)| one.leaves(&line.location)) {
                let retained = take(one.units);
                demands.extend((retained != one.units).then_some((one.id, retained)));
            }
        }
        let mut lines: Vec<_> = self.lines.iter().collect();
        lines.sort_by_key(|(line, _)| self.units_at(delivery, line, false) == 0);
        let mut parts = Vec::new();
        for (line, warehouse) in lines {
            parts.push((
                line,
                *warehouse,
                take(self.rounded(line.wanted) - self.units_at(delivery, line, true)),
            ));
        }
        if let Some((.., first)) = parts.first_mut() {
            *first += take(Amount::MAX);
        }
        parts
    }

    /// The units to validate, by move. The locations that the order has shipped from go first. `limits` has the most units
    /// of some moves.
    fn shipments(
        &self,
        delivery: &Delivery,
        limits: &BTreeMap<u64, Amount>,
    ) -> BTreeMap<u64, Amount> {
        let (mut rest, mut shipped) = (self.to_ship(delivery), BTreeMap::new());
        let planned = self.lines.iter().map(|(line, _)| {
            (Some(&line.location), self.rounded(line.shipped) - self.units_at(delivery, line, true))
        });
        for (location, mut here) in planned.chain([(None, Amount::MAX)]) {
            let open = self.moves(delivery, false);
            for one in open.filter(|one| location.is_none_or(|at| one.leaves(at))) {
                let max = limits.get(&one.id).map_or(one.units, |max| one.units.min(*max));
                let taken: &mut Amount = shipped.entry(one.id).or_default();
                let more = (max - *taken).min(here).min(rest).positive();
                (*taken, here, rest) = (*taken + more, here - more, rest - more);
            }
        }
        shipped.retain(|_, units| *units > 0);
        shipped
    }

    /// Returns true if it has units to validate, for which nobody has to choose a lot.
    fn ships(&self, delivery: &Delivery) -> bool {
        self.product.tracking == "none" && self.to_ship(delivery) > 0
    }

    /// The open moves for which Odoo has not reserved all units.
    fn unreserved<'a>(&self, delivery: &'a Delivery) -> Vec<&'a DeliveryMove> {
        self.moves(delivery, false).filter(|one| !one.is_reserved && one.units > 0).collect()
    }

    /// The message that explains why `lacking` shipped units are still open in Odoo.
    fn wait(&self, lacking: Amount) -> String {
        let sku = self.lines.first().map_or("", |(line, _)| &line.sku);
        if self.is_blocked {
            return format!(
                "{lacking} of {sku:?} could leave only with units that Odoo has reserved for others: receive or \
                 count the goods, or unreserve the other transfer"
            );
        }
        let reason = if self.product.tracking == "none" {
            "Odoo asks a person before it ships"
        } else {
            "a person must choose the lot or serial number of"
        };
        format!("{reason} {lacking} of {sku:?}: validate the delivery")
    }
}

impl OdooErp {
    async fn list<T: DeserializeOwned>(
        &self,
        model: &str,
        domain: Value,
        fields: &[&str],
    ) -> Result<Vec<T>, ApiError> {
        parsing::json::read(&self.odoo.find(model, domain, fields).await?)
            .map_err(ApiError::Unreadable)
    }

    /// The products that some deliveries may need.
    async fn planned_products(&self, plans: &[DeliveryPlan]) -> Result<Vec<Product>, ApiError> {
        let (mut ids, mut codes) = (BTreeSet::<u64>::new(), BTreeSet::<&str>::new());
        for plan in plans {
            ids.extend(plan.products.values());
            codes.extend(plan.due.iter().chain(&plan.sent).map(|line| line.sku.as_str()));
        }
        let mut fields = vec!["default_code", "active", "type", "tracking", "uom_id"];
        fields.extend(self.odoo.has_kits().await?.then_some("is_kits"));
        let domain = json!(["|", ["id", "in", ids], ["default_code", "in", codes]]);
        self.list("product.product", domain, &fields).await
    }

    /// The warehouse of a location of the ledger. Goods are taken from its stock if that is a part of the location.
    async fn warehouse(&self, location: &str) -> Result<Warehouse, Stop> {
        let warehouses = || self.warehouses.lock();
        if let Some(warehouse) = warehouses().get(location) {
            return Ok(*warehouse);
        }
        let named =
            self.settings.locations.iter().filter(|(_, name)| composed(name) == composed(location));
        let ids: Vec<&u64> = named.map(|(id, _)| id).collect();
        let places: Vec<Value> =
            self.list("stock.location", json!([["id", "in", ids]]), &["warehouse_id"]).await?;
        let number = |record: &Value, field: &str| id(record.get(field)?);
        let housed =
            places.iter().filter_map(|one| number(one, "id").zip(number(one, "warehouse_id")));
        let none = || {
            Stop::Waits(format!(
                "the locations of {location:?} are in no warehouse of Odoo that ships"
            ))
        };
        let (place, warehouse) = housed.min().ok_or_else(none)?;
        let fields = ["lot_stock_id", "out_type_id", "company_id"];
        let found: Vec<Value> =
            self.list("stock.warehouse", json!([["id", "=", warehouse]]), &fields).await?;
        let [stock, operation, company] = fields.map(|field| number(found.first()?, field));
        let stock =
            stock.filter(|id| self.settings.location(*id).is_some_and(|mapped| mapped == location));
        let (operation, company) = operation.zip(company).ok_or_else(none)?;
        let warehouse = Warehouse { stock: stock.unwrap_or(place), operation, company };
        warehouses().insert(location.into(), warehouse);
        Ok(warehouse)
    }

    /// The smallest amount of some goods that Odoo keeps; one unit if only whole ones are due.
    async fn step(&self, goods: &Goods) -> Result<Amount, Stop> {
        let amounts =
            || goods.lines.iter().flat_map(|(line, _)| [(line, line.wanted), (line, line.shipped)]);
        if amounts().all(|(_, amount)| amount.is_whole()) {
            return Ok(Amount::ONE);
        } else if !self.odoo.session().await?.version.has_unit_rounding() {
            return Ok(Amount::ERP_STEP);
        }
        let domain = json!([["id", "=", id(&goods.product.uom_id)]]);
        let found: Vec<Value> = self.list("uom.uom", domain, &["rounding"]).await?;
        let step =
            found.first().and_then(|unit| parsing::json::amount(unit.get("rounding")?.as_f64()?));
        let step = step.filter(|step| *step > 0).unwrap_or(Amount::ERP_STEP);
        match amounts()
            .find(|(_, amount)| step * amount.div_ceil(step) - *amount >= Amount::ERP_STEP)
        {
            None => Ok(step),
            Some((line, amount)) => Err(Stop::Waits(format!(
                "the order takes {amount} of {:?}, and Odoo rounds its unit of measure to {step}: set a finer rounding there",
                line.sku
            ))),
        }
    }

    /// The units that are reserved for a move, if another transfer or a manufacturing order has reserved such goods at
    /// its location too. Odoo would take any further unit out of those reservations.
    async fn limit(
        &self,
        one: &DeliveryMove,
        delivery: &Delivery,
    ) -> Result<Option<Amount>, ApiError> {
        let field = self.odoo.session().await?.version.line_reserved_units();
        let domain = json!([
            ["product_id", "=", one.product],
            ["location_id", "child_of", one.source],
            ["state", "in", ["assigned", "partially_available", "confirmed", "waiting"]],
            [field, ">", 0],
        ]);
        let lines: Vec<Value> = self.list("stock.move.line", domain, &["move_id", field]).await?;
        let holder = |line: &Value| id(line.get("move_id")?);
        if lines.iter().all(|line| delivery.moves.iter().any(|own| holder(line) == Some(own.id))) {
            return Ok(None);
        }
        let own = lines.iter().filter(|line| holder(line) == Some(one.id));
        let reserved: f64 = own.filter_map(|line| line.get(field)?.as_f64()).sum();
        Ok(Some(parsing::json::amount(reserved).unwrap_or_default()))
    }

    /// Calls a method of transfers.
    async fn change(&self, method: &str, arguments: &Value) -> Result<(), Stop> {
        let session = self.odoo.session().await?;
        let response = self.odoo.call(session, TRANSFER, method, arguments).await;
        let response = response.map_err(ApiError::from)?;
        let words = exception(&response).1;
        let fix = match response.status {
            StatusCode::FORBIDDEN => {
                " Give the key's user the right Inventory / User, and the warehouse's company"
            }
            StatusCode::UNPROCESSABLE_ENTITY if words.contains("email") => {
                " Give the key's user an e-mail address"
            }
            StatusCode::UNPROCESSABLE_ENTITY => "",
            _ => return Ok(response.success().map(drop)?),
        };
        Err(Stop::Waits(format!("Odoo refuses it: {words}{fix}")))
    }
}

#[cfg(test)]
mod tests;
