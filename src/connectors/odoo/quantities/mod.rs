//! Sets and reads Odoo's quantities with inventory adjustments.
//!
//! A location shows the sum of a product's quants there, reserved or not. Odoo may put goods on shelves below a
//! location, and the config may assign several locations to one location of the ledger. Their quants count too.
//! Otherwise the goods on a shelf would be booked a second time beside it.
//!
//! A quantity is set by a count that is then applied. If something moved in between, Odoo applies nothing and answers
//! 200 with a form. The quants are read before the count and again after it, so that a delivery in between does not
//! cause its units to be put back. A quantity below the reserved units is never set.
//!
//! A count that a person entered and has not applied is left alone, because ours would replace it. Our own counts are
//! recognised by the key's user, and are taken back if they are not applied.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use async_trait::async_trait;
use hyper::StatusCode;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::quants::{At, FIELDS, Hindrance, Quant, QuantCount, QuantShelf, Shelves};
use super::{NO_API, Odoo, OdooSettings, id, is_missing, named};
use crate::api::{HttpResponse, quoted};
use crate::compared::{self, Shown, put};
use crate::odoo::parser::{MoveSettings, OWN_ADJUSTMENT};
use crate::outcome::{
    Calls, OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome, TimedResponse,
};

/// Counts in one call. Odoo has no limit, but carries a call out as a whole, which takes some seconds.
const ROWS_MAX: usize = 100;
const MODEL: &str = "stock.quant";
/// The reason why a tracked product gets no additional units.
const WITHOUT_LOT: &str = "Odoo tracks this product by lot or serial number, and a push cannot say which one \
    new units have: take them off in stockraft, and receive them in Odoo";
/// Database errors that undo the whole call.
const UNDONE: [&str; 3] = ["SerializationFailure", "LockNotAvailable", "DeadlockDetected"];

/// A client for a database's stock.
pub struct OdooStockClient {
    odoo: Odoo,
    /// What is known of the database's locations.
    settings: MoveSettings,
    /// The key's user, once it was needed.
    user: OnceLock<u64>,
}

/// A row that needs counts.
struct CountRow {
    /// Its position among the rows.
    row: usize,
    at: At,
    counts: Vec<QuantCount>,
    /// The quants that its counts created or found.
    ids: Vec<u64>,
}

impl CountRow {
    /// Returns true if each count is at the right quant.
    fn has_expected_quants(&self) -> bool {
        self.ids.len() == self.counts.len()
            && self
                .counts
                .iter()
                .zip(&self.ids)
                .all(|(count, id)| count.quant.is_none_or(|meant| meant == *id))
    }
}

impl OdooStockClient {
    /// Creates a client for a database; `None` if the config has no API for it.
    #[must_use]
    pub fn new(channel: &crate::settings::ChannelConfig) -> Option<Self> {
        let odoo = Odoo::new(OdooSettings::of(channel.api.as_ref()?)?).ok()?;
        Some(Self::of(odoo, channel.meaning.odoo.clone()))
    }

    fn of(odoo: Odoo, settings: MoveSettings) -> Self {
        Self { odoo, settings, user: OnceLock::new() }
    }

    /// Returns true if the stock at `location` also counts for `whole`, because both are one location of the ledger.
    fn is_part(&self, location: u64, whole: u64) -> bool {
        let name = self.settings.location(whole);
        location == whole || name.is_some() && name == self.settings.location(location)
    }

    async fn call(&self, model: &str, method: &str, arguments: &Value) -> Result<Value, PushError> {
        let session = self.odoo.session().await?;
        let response = self.odoo.call(session, model, method, arguments).await?;
        if let Some(error) = rejection(&response) {
            return Err(error);
        }
        serde_json::from_slice(&response.changed()?)
            .map_err(|_| PushError::Unknown("the response is no JSON".into()))
    }

    /// The records of a model. If a reading fails, no row is at fault.
    async fn search<T: DeserializeOwned>(
        &self,
        model: &str,
        request: &Value,
    ) -> Result<Vec<T>, PushError> {
        let records =
            self.call(model, "search_read", request).await.map_err(|error| match error {
                PushError::Suspect(reason) => PushError::Refused(reason),
                error => compared::unset(error),
            })?;
        parsing::json::shaped(&records)
            .map_err(|_| PushError::Refused(format!("the response is no list of {model}")))
    }

    /// The stock at some places.
    async fn quants(&self, places: &[At]) -> Result<Shelves, PushError> {
        if self.settings.tree.is_unread() {
            self.odoo.read_locations(&self.settings).await?;
        }
        let places: BTreeSet<At> = places.iter().copied().collect();
        let (products, locations): (BTreeSet<u64>, BTreeSet<u64>) = places.iter().copied().unzip();
        let is_part = |part: &u64| locations.iter().any(|whole| self.is_part(*part, *whole));
        let own = self.settings.own_locations().into_iter();
        let parts: BTreeSet<u64> =
            own.filter(|part| is_part(part) && !locations.contains(part)).collect();
        let mut domain = vec![json!(["product_id", "in", products])];
        if parts.is_empty() {
            domain.push(json!(["location_id", "in", locations]));
        } else {
            // Locations for goods in transit or production may be configured too. They have no stock.
            let own = json!(["location_id", "in", locations]);
            let parts = json!(["location_id", "in", parts]);
            let lies = json!(["location_id.usage", "=", "internal"]);
            domain.extend([json!("|"), own, json!("&"), parts, lies]);
        }
        let request = json!({ "domain": domain, "fields": FIELDS, "order": "id" });
        let mut shelves = Shelves::new();
        for quant in self.search::<Quant>(MODEL, &request).await? {
            let Some((product, location)) = id(&quant.product_id).zip(quant.location()) else {
                continue;
            };
            for whole in locations.iter().filter(|whole| self.is_part(location, **whole)) {
                if places.contains(&(product, *whole)) {
                    shelves.entry((product, *whole)).or_default().0.push(quant.clone());
                }
            }
        }
        Ok(shelves)
    }

    /// The stock at places before they are counted. Each lot, package and owner must have one quant there.
    async fn countable(&self, places: &[At]) -> Result<Shelves, PushError> {
        let shelves = self.quants(places).await?;
        if !shelves.values().any(QuantShelf::has_doubles) {
            return Ok(shelves);
        }
        // Odoo merges duplicate quants before it shows them for a count. If it did not, the ids of the counts reveal
        // that.
        match self.call(MODEL, "action_view_inventory", &json!({})).await {
            Err(limited @ (PushError::Limited { .. } | PushError::Unavailable { .. })) => {
                Err(limited)
            }
            _ => self.quants(places).await,
        }
    }

    /// Why a place cannot be counted now: somebody else is counting it, or reserved units would be removed.
    async fn held(
        &self,
        place: At,
        stock: &QuantShelf,
        on_hand: i64,
    ) -> Result<Option<String>, PushError> {
        match stock.counts(place, counted(stock, on_hand)) {
            Ok(_) => {}
            Err(Hindrance::Reserved) => {
                return Ok(Some(format!(
                    "Odoo has reserved {} units and {on_hand} are on hand: cancel a reservation there, or count the stock",
                    stock.reserved()
                )));
            }
            Err(Hindrance::Lot) => return Ok(Some(WITHOUT_LOT.into())),
        }
        for (user, units) in stock.typed() {
            if user.is_none() || user != Some(self.user().await?) {
                return Ok(Some(format!(
                    "in Odoo a count of {units} waits to be applied: apply or clear it under Physical Inventory"
                )));
            }
        }
        Ok(None)
    }

    /// The key's user.
    async fn user(&self) -> Result<u64, PushError> {
        if let Some(user) = self.user.get() {
            return Ok(*user);
        }
        let user = match self.odoo.session().await?.user {
            None => {
                let context = self.call("res.users", "context_get", &json!({})).await;
                context.map_err(compared::unset)?.get("uid").and_then(Value::as_u64)
            }
            user => user,
        };
        let user =
            user.ok_or_else(|| PushError::Refused("Odoo does not say whose the key is".into()))?;
        Ok(*self.user.get_or_init(|| user))
    }

    async fn adjust(
        &self,
        rows: &[&QuantityRow],
        before: &Shelves,
    ) -> Result<Vec<RowOutcome>, PushError> {
        let mut outcomes = vec![RowOutcome::Confirmed; rows.len()];
        let mut desired = target_counts(rows, before);
        let counts = desired.iter().flat_map(|one| &one.counts).map(|count| count.fields.clone());
        let counts: Vec<Value> = counts.collect();
        if counts.is_empty() {
            return Ok(outcomes);
        }
        // A count changes nothing until it is applied.
        let counted = json!({ "vals_list": counts, "context": { "inventory_mode": true } });
        let ids = match self.call(MODEL, "create", &counted).await.map_err(compared::unset) {
            Err(PushError::Unauthorised(reason)) => {
                self.denied(&desired, &mut outcomes, reason).await?;
                return Ok(outcomes);
            }
            ids => ids?,
        };
        let ids: Vec<u64> = serde_json::from_value(ids)
            .map_err(|_| PushError::Refused("the response is no list of ids".into()))?;
        let mut rest = ids.iter().copied();
        for one in &mut desired {
            one.ids = rest.by_ref().take(one.counts.len()).collect();
        }
        let applied = self.apply_unmoved(desired, before, &mut outcomes).await;
        // Counts that were applied, or may have been, need not be taken back.
        let left: Vec<u64> = match &applied {
            Ok(applied) => ids.into_iter().filter(|id| !applied.contains(id)).collect(),
            Err(PushError::Unknown(_)) => Vec::new(),
            Err(_) => ids,
        };
        if !left.is_empty() {
            self.take_back(&left).await;
        }
        applied.map(|_| outcomes)
    }

    /// Applies the counts of places where nothing moved since the reading. Returns the quants whose counts were
    /// applied.
    async fn apply_unmoved(
        &self,
        mut desired: Vec<CountRow>,
        before: &Shelves,
        outcomes: &mut [RowOutcome],
    ) -> Result<Vec<u64>, PushError> {
        let places: Vec<At> = desired.iter().map(|one| one.at).collect();
        let after = self.quants(&places).await?;
        let nothing = QuantShelf::default();
        // If a place was empty before, Odoo reports only now whether the product is tracked.
        let lacks_lot = |one: &CountRow| {
            after.get(&one.at).is_some_and(|stock| stock.adds_without_lot(&one.ids))
        };
        let at = |shelves: &Shelves, at: At| shelves.get(&at).cloned().unwrap_or_default();
        desired.retain(|one| {
            let is_same = at(before, one.at).is_same(after.get(&one.at).unwrap_or(&nothing));
            if !is_same {
                put(outcomes, one.row, RowOutcome::Stale);
            } else if !one.has_expected_quants() {
                let reason = "Odoo has several quants of this product at this location, and counts another one than is \
                           meant: open Physical Inventory, which merges them";
                put(outcomes, one.row, RowOutcome::Held(reason.into()));
            } else if lacks_lot(one) {
                put(outcomes, one.row, RowOutcome::Held(WITHOUT_LOT.into()));
            }
            is_same && one.has_expected_quants() && !lacks_lot(one)
        });
        let ids: Vec<u64> = desired.iter().flat_map(|one| one.ids.clone()).collect();
        if ids.is_empty() || self.apply(&ids, &desired, outcomes).await? {
            return Ok(ids);
        }
        Ok(Vec::new())
    }

    /// Takes back counts that were not applied. Otherwise somebody might apply them later with all others. If one
    /// remains, it is still recognised as ours.
    async fn take_back(&self, ids: &[u64]) {
        let request = json!({ "ids": ids, "context": { "inventory_mode": true } });
        let cleared = match self.odoo.session().await {
            Ok(session) => {
                self.call(MODEL, session.version.clear_count(), &request).await.map(drop)
            }
            Err(error) => Err(error.into()),
        };
        if let Err(error) = cleared {
            tracing::debug!(%error, "counts that were not applied stay in Odoo");
        }
    }

    /// Finds the rows at fault after Odoo denied a whole call: those whose product or location belongs to a company
    /// that the key's user cannot access. They read as if they had no stock. If there is none, the user has no right to
    /// adjust stock at all.
    async fn denied(
        &self,
        desired: &[CountRow],
        outcomes: &mut [RowOutcome],
        reason: String,
    ) -> Result<(), PushError> {
        let (products, locations) = desired.iter().map(|one| one.at).unzip();
        let products = self.visible("product.product", &products).await?;
        let locations = self.visible("stock.location", &locations).await?;
        let is_visible =
            |(product, location): At| products.contains(&product) && locations.contains(&location);
        if desired.iter().all(|one| is_visible(one.at)) {
            return Err(PushError::Unauthorised(reason));
        }
        for one in desired {
            let outcome = if is_visible(one.at) {
                RowOutcome::Untouched
            } else {
                RowOutcome::Failed(
                    "the key's user does not see this product or its location: let the user into their \
                     company, or map the SKU to others"
                        .into(),
                )
            };
            put(outcomes, one.row, outcome);
        }
        Ok(())
    }

    /// Those of the records that the key's user may see.
    async fn visible(&self, model: &str, ids: &BTreeSet<u64>) -> Result<BTreeSet<u64>, PushError> {
        let seen = self.odoo.by_id(model, ids, &["id"]).await?;
        Ok(named(&seen, "id")?)
    }

    /// The error for refused counts: either a row is at fault, or the rights of the key's user. Odoo uses the same text
    /// for both.
    async fn blamed(&self, reason: String) -> PushError {
        let session = self.odoo.session().await;
        if session.is_ok_and(|session| !session.version.lets_users_apply()) {
            let request = json!({ "group_ext_id": "stock.group_stock_manager" });
            if let Ok(Value::Bool(false)) = self.call("res.users", "has_group", &request).await {
                return PushError::Unauthorised(format!(
                    "{reason} Make the key's user an administrator of Inventory"
                ));
            }
        }
        PushError::Suspect(reason)
    }

    /// Applies counts. Returns true if Odoo did. Each row is confirmed, unless Odoo reports a problem.
    async fn apply(
        &self,
        ids: &[u64],
        desired: &[CountRow],
        outcomes: &mut [RowOutcome],
    ) -> Result<bool, PushError> {
        let context = json!({ "inventory_mode": true, "inventory_name": OWN_ADJUSTMENT });
        let request = json!({ "ids": ids, "context": context });
        let response = match self.call(MODEL, "action_apply_inventory", &request).await {
            Err(PushError::Suspect(reason)) => return Err(self.blamed(reason).await),
            response => response?,
        };
        // The counts were applied: the answer is null or, for calls that come another way, false.
        if !response.is_object() {
            return Ok(true);
        }
        if response.get("res_model") != Some(&json!("stock.inventory.conflict")) {
            return Err(PushError::Suspect(
                "Odoo asks a person before it applies the count, as it does for products that are tracked \
                 by lot: stop tracking the product, or take its mapping away"
                    .into(),
            ));
        }
        let fix = response.pointer("/context/default_quant_to_fix_ids").and_then(Value::as_array);
        let fix: Vec<u64> = fix.into_iter().flatten().filter_map(Value::as_u64).collect();
        for one in desired {
            let moved = fix.is_empty() || one.ids.iter().any(|id| fix.contains(id));
            let outcome = if moved { RowOutcome::Stale } else { RowOutcome::Untouched };
            put(outcomes, one.row, outcome);
        }
        Ok(false)
    }
}

#[async_trait]
impl QuantityApi for OdooStockClient {
    fn calls(&self) -> Calls {
        Calls {
            rows_max: ROWS_MAX,
            calls_a_set: 5,
            reads_max: ROWS_MAX,
            feed_rows_max: 0,
            feed_rows_min: 0,
            located: true,
        }
    }

    async fn set(
        &self,
        rows: &[QuantityRow],
        _key: &str,
    ) -> Result<TimedResponse<Vec<RowOutcome>>, PushError> {
        let addresses = compared::addresses(rows);
        let resolved: Vec<At> = addresses.iter().filter_map(|place| at(place).ok()).collect();
        let shelves = self.countable(&resolved).await?;
        let mut evaluated = compared::evaluate(rows, &shown(&addresses, &shelves));
        for (row, evaluated) in
            rows.iter().zip(&mut evaluated).filter(|(_, evaluated)| evaluated.is_none())
        {
            if let Ok(at) = at(&row.place)
                && let Some(shelf) = shelves.get(&at)
            {
                *evaluated = self.held(at, shelf, row.quantity).await?.map(RowOutcome::Held);
            }
        }
        let sent = self.adjust(&compared::left(rows, &evaluated), &shelves).await?;
        Ok(TimedResponse::now(compared::complete(evaluated, sent)))
    }

    async fn read(
        &self,
        addresses: &[OfferAddress],
    ) -> Result<TimedResponse<Vec<Option<i64>>>, PushError> {
        let resolved: Vec<At> = addresses.iter().filter_map(|place| at(place).ok()).collect();
        compared::reading_response(shown(addresses, &self.quants(&resolved).await?))
    }
}

/// The product and the location of a listing in Odoo.
fn at(address: &OfferAddress) -> Result<At, String> {
    let number = |name: &str, id: &str| {
        id.parse::<u64>().map_err(|_| format!("{name} is a number in Odoo: map the SKU to it"))
    };
    Ok((number("a product's id", &address.listing)?, number("location_id", &address.location)?))
}

/// The shown quantity of each place. More units may have been delivered than were there. Then it shows 0.
fn shown(addresses: &[OfferAddress], shelves: &Shelves) -> Vec<Shown> {
    let shown = |address: &OfferAddress| {
        let on_hand = shelves.get(&at(address)?).map_or(0.0, QuantShelf::on_hand);
        let on_hand = parsing::json::whole_units(on_hand).map(|units| units.max(0));
        on_hand.ok_or_else(|| "its quantity is out of range".into())
    };
    addresses.iter().map(shown).collect()
}

/// The quantity that a push of whole units sets. Odoo keeps its part of a unit, which kits may take.
fn counted(shelf: &QuantShelf, units: i64) -> f64 {
    let part = parsing::json::amount(shelf.on_hand())
        .and_then(|all| parsing::json::number(all.positive().remainder()).as_f64());
    f64::from(i32::try_from(units).unwrap_or(i32::MAX)) + part.unwrap_or(0.0)
}

/// The counts for each row whose place should show another quantity.
fn target_counts(rows: &[&QuantityRow], shelves: &Shelves) -> Vec<CountRow> {
    let desired = rows.iter().enumerate().filter_map(|(row, desired)| {
        let at = at(&desired.place).ok()?;
        let shelf = shelves.get(&at).cloned().unwrap_or_default();
        let counts = shelf.counts(at, counted(&shelf, desired.quantity)).ok()?;
        (!counts.is_empty()).then(|| CountRow { row, at, counts, ids: Vec::new() })
    });
    desired.collect()
}

/// The error of a whole call, if the exception's name says more than the status.
fn rejection(response: &HttpResponse) -> Option<PushError> {
    if response.status.is_success() {
        return None;
    }
    if is_missing(response) {
        return Some(PushError::Refused(NO_API.into()));
    }
    let details: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let name = details.get("name").and_then(Value::as_str).unwrap_or_default();
    let message = details.get("message").and_then(Value::as_str).unwrap_or_default();
    let words = || quoted(message);
    if UNDONE.iter().any(|error| name.ends_with(error)) {
        return Some(PushError::Refused(name.into()));
    }
    match name.rsplit('.').next().unwrap_or_default() {
        "AccessError" | "AccessDenied" => Some(PushError::Unauthorised(format!(
            "{}: the key's user needs the right to adjust stock",
            words()
        ))),
        "UserError" | "ValidationError" | "MissingError" => Some(PushError::Suspect(words())),
        _ if response.status == StatusCode::UNPROCESSABLE_ENTITY => {
            Some(PushError::Suspect(words()))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests;
