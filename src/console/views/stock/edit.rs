//! The actions on one SKU.
//!
//! A form sends the values that its person saw. If somebody else has changed them since, the action is refused, and
//! offers to overwrite them.

use axum::http::StatusCode;
use serde::Deserialize;

use super::movements::{OnHand, record};
use crate::filters::{address, counted, grouped, isolated, sentence};
use crate::reply::{Done, Outcome, Rejection};
use crate::visit::{Visit, whole};
use client::calls;
use schema::errors::worded;
use schema::mapping::{Component, MergeRequest, RenameRequest, SkuDefinition};
use schema::movements::{
    MovementInput, MovementResults, MovementStatus, MovementType, MovementsRequest,
};
use schema::stock::{Consistency, StockDetails, StockQuery};

/// How often a count is sent while sales come between its reading and its booking.
const COUNT_TRIES: u32 = 3;

pub(super) fn page_of(sku: &str) -> String {
    address("stock/sku", &[("sku", sku)])
}

pub(super) fn conflict(text: String) -> Rejection {
    Rejection::with(StatusCode::CONFLICT, text)
}

/// A SKU with all that any node has booked until now.
pub(super) async fn current(visit: &Visit, sku: &str) -> Result<StockDetails, Rejection> {
    let query = StockQuery { consistency: Consistency::Linearizable, at: None };
    visit.fetch(calls::get_stock(sku).query(&query)).await
}

/// Books one adjustment. The inner error is the ledger's reason to refuse it.
async fn adjust(visit: &Visit, movement: MovementInput) -> Result<Result<(), String>, Rejection> {
    let id = format!("console:{}", crate::access::random()?);
    let movements = vec![MovementInput { id, kind: MovementType::Adjustment.into(), ..movement }];
    let call = calls::book_movements(&MovementsRequest { movements, atomic: false });
    let recorded: MovementResults = visit.fetch_without_key(call).await?;
    let refused =
        recorded.results.into_iter().find(|result| result.outcome != MovementStatus::Applied);
    Ok(refused.map_or(Ok(()), |result| {
        Err(worded(result.why.as_deref().unwrap_or(result.outcome.name()), &result.why_codes))
    }))
}

#[derive(Deserialize)]
struct Correction {
    sku: String,
    location: Option<String>,
    from: i64,
    to: String,
    #[serde(default)]
    reason: String,
}

/// Sets the units on hand, or changes them by a difference.
pub(super) async fn correct(visit: &Visit) -> Outcome {
    let Correction { sku, location, from, to, reason } = visit.input()?;
    let (typed, reason, name) = (OnHand::read("On hand", &to)?, reason.trim(), isolated(&sku));
    if reason.is_empty() {
        return Err(Rejection::new("Give a reason, so that the history explains the correction."));
    }
    let default = visit.fetch(calls::get_locations()).await?;
    let location =
        location.or(default.locations.into_iter().next()).unwrap_or_else(|| "main".into());
    let setting = |from: i64| {
        let from = from.to_string();
        let fields = [
            ("sku", sku.as_str()),
            ("location", &location),
            ("from", &from),
            ("to", &to),
            ("reason", reason),
        ];
        address("stock/correct", &fields)
    };
    let units = match typed {
        OnHand::Counted(units) => units,
        OnHand::Changed(more) => {
            record(visit, vec![typed.adjustment(&current(visit, &sku).await?, &location, reason)])
                .await??;
            let now = current(visit, &sku).await?.at(&location).on_hand;
            let done = Done::new(format!("{name} has {} on hand now ({more:+}).", grouped(now)));
            return Ok(done.into());
        }
    };
    let mut refused = Rejection::new("");
    for _ in 0..COUNT_TRIES {
        let stock = current(visit, &sku).await?;
        let now = stock.at(&location).on_hand;
        let done = Done::new(format!(
            "{name} has {} on hand now. It had {}.",
            grouped(units),
            grouped(from)
        ));
        if now != from && now == units {
            return Ok(done.into());
        } else if now != from {
            let cause = format!(
                "{name} went from {} to {} on hand while you were typing. Nothing was saved.",
                grouped(from),
                grouped(now)
            );
            return Err(
                conflict(cause).offer(format!("Set it to {} anyway", grouped(units)), setting(now))
            );
        }
        match record(visit, vec![typed.adjustment(&stock, &location, reason)]).await? {
            Ok(()) => return Ok(done.into()),
            Err(cause) => refused = cause,
        }
    }
    Err(refused)
}

/// The quantity at which a SKU is low, as its field shows it.
pub(super) fn low_at(definition: &SkuDefinition) -> String {
    definition.low_at.filter(|units| *units >= 0).map(|units| units.to_string()).unwrap_or_default()
}

/// The opposite of [`low_at`].
pub(super) fn read_low_at(text: &str) -> Result<i64, Rejection> {
    if text.trim().is_empty() { Ok(-1) } else { whole("Reorder point", text) }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Description {
    sku: String,
    name: String,
    was_name: String,
    barcode: String,
    was_barcode: String,
    low_at: String,
    was_low_at: String,
    cost: String,
    was_cost: String,
    overwrite: bool,
}

/// Saves the fields that the person has changed, and leaves the others.
pub(super) async fn describe(visit: &Visit) -> Outcome {
    let form: Description = visit.input()?;
    let StockDetails { sku, cost, .. } = current(visit, &form.sku).await?;
    let definition = visit.fetch(calls::get_sku(&sku)).await?;
    let changed = |label: &str, requested: &str, was: &str, now: &str| {
        // A field of a browser drops line breaks.
        if requested == was.replace(['\r', '\n'], "") {
            Ok(None)
        } else if now == was || now == requested || form.overwrite {
            Ok(Some(requested.trim().to_string()))
        } else {
            let reason = format!(
                "Somebody has changed {label} to “{}” while you were typing. Nothing was saved.",
                isolated(now)
            );
            Err(conflict(reason).offer("Save mine anyway", visit.repeat_url("overwrite")))
        }
    };
    let low = changed("the reorder point", &form.low_at, &form.was_low_at, &low_at(&definition))?;
    let requested = SkuDefinition {
        name: changed(
            "the name",
            &form.name,
            &form.was_name,
            &definition.name.unwrap_or_default(),
        )?,
        barcode: changed(
            "the barcode",
            &form.barcode,
            &form.was_barcode,
            &definition.barcode.unwrap_or_default(),
        )?,
        cost: changed("the cost", &form.cost, &form.was_cost, &cost.unwrap_or_default())?,
        low_at: low.as_deref().map(read_low_at).transpose()?,
        ..SkuDefinition::default()
    };
    visit.call(calls::put_sku(&sku, &requested)).await?;
    Ok(Done::new("Saved.").into())
}

/// The components of a kit in words; empty for another SKU.
pub(super) fn recipe(definition: &SkuDefinition) -> String {
    let parts = definition.components.iter().flatten();
    parts.map(|part| format!("{} × {}", part.quantity, part.sku)).collect::<Vec<_>>().join(" and ")
}

#[derive(Deserialize)]
struct KitForm {
    sku: String,
    #[serde(default)]
    was: String,
    #[serde(default)]
    overwrite: bool,
    /// True if the SKU's own stock may be counted to 0.
    #[serde(default)]
    empty: bool,
}

/// The rows of a kit's form that are filled in.
async fn components(visit: &Visit) -> Result<Vec<Component>, Rejection> {
    let mut components = Vec::new();
    for (each, part) in visit.values("each").into_iter().zip(visit.values("part")) {
        if !each.trim().is_empty() && part.trim().is_empty() {
            return Err(Rejection::new(format!(
                "Name the SKU of which the bundle has {}.",
                each.trim()
            )));
        } else if !part.trim().is_empty() {
            // The API would create a misspelt SKU, and the bundle would be sold out.
            let sku = current(visit, &part).await?.sku;
            if each.trim().is_empty() {
                let reason = format!("Enter how many units of {} the bundle has.", isolated(&sku));
                return Err(Rejection::new(reason));
            }
            components.push(Component::new(sku, whole("Units", &each)?));
        }
    }
    Ok(components)
}

pub(super) async fn kit(visit: &Visit) -> Outcome {
    let form: KitForm = visit.input()?;
    let stock = current(visit, &form.sku).await?;
    let (sku, name) = (&stock.sku, isolated(&stock.sku));
    let requested =
        SkuDefinition { components: Some(components(visit).await?), ..SkuDefinition::default() };
    let now = recipe(&visit.fetch(calls::get_sku(sku)).await?);
    if now != form.was && now != recipe(&requested) && !form.overwrite {
        let reason = format!(
            "Somebody has changed the bundle to “{}” while you were typing. Nothing was saved.",
            isolated(&now)
        );
        return Err(conflict(reason).offer("Save mine anyway", visit.repeat_url("overwrite")));
    }
    let is_kit = !recipe(&requested).is_empty();
    let own: Vec<_> =
        stock.locations.iter().filter(|(_, level)| is_kit && level.on_hand != 0).collect();
    if !own.is_empty() && !form.empty {
        let units = counted(stock.total.on_hand, "unit");
        let reason = format!(
            "{name} has {units} of its own, and a bundle has none. If these are packed goods, add them to the parts afterwards."
        );
        return Err(
            conflict(reason).offer("Count it to 0, and save the bundle", visit.repeat_url("empty"))
        );
    }
    let record = async |sign: i64, reason: &str| {
        for (location, level) in &own {
            let (sku, location, reason) =
                (sku.clone(), Some((*location).clone()), Some(reason.into()));
            let movement = MovementInput {
                sku,
                location,
                reason,
                quantity: Some(sign * level.on_hand),
                ..MovementInput::default()
            };
            adjust(visit, movement).await?.map_err(|cause| Rejection::new(sentence(&cause)))?;
        }
        Ok::<(), Rejection>(())
    };
    record(-1, "It becomes a bundle").await?;
    if let Err(rejection) = visit.call(calls::put_sku(sku, &requested)).await {
        record(1, "It did not become a bundle").await?;
        return Err(rejection);
    }
    let text = if is_kit {
        format!("{name} is a bundle of {}.", isolated(&recipe(&requested)))
    } else {
        format!("{name} is no bundle.")
    };
    Ok(Done::new(text).into())
}

#[derive(Deserialize)]
struct Renaming {
    sku: String,
    to: String,
}

pub(super) async fn rename(visit: &Visit) -> Outcome {
    let Renaming { sku, to } = visit.input()?;
    let now = current(visit, &sku).await?.sku;
    if now != sku && now != to.trim() {
        let reason = format!(
            "Somebody has renamed it to {} while you were typing. Nothing was saved.",
            isolated(&now)
        );
        return Err(conflict(reason)
            .offer("Rename it anyway", address("stock/rename", &[("sku", &now), ("to", &to)])));
    }
    let to = visit.fetch(calls::rename_sku(&sku, &RenameRequest { to })).await?.sku;
    let done = Done::new(format!("{} is now {}.", isolated(&sku), isolated(&to)));
    Ok(done.then(page_of(&to)).into())
}

#[derive(Deserialize)]
struct Merging {
    sku: String,
    into: String,
    #[serde(default)]
    sure: bool,
}

/// A merge has no undo, so it asks first.
pub(super) async fn merge(visit: &Visit) -> Outcome {
    let Merging { sku, into, sure } = visit.input()?;
    let (own, other) = (current(visit, &sku).await?, current(visit, &into).await?);
    let (name, other_name) = (isolated(&sku), isolated(&other.sku));
    if !sure {
        if own.sku == other.sku {
            return Err(Rejection::new("This is the same product. Choose another one."));
        }
        let title = other.name.map(|title| format!(" ({})", isolated(&title))).unwrap_or_default();
        let sum = grouped(own.total.on_hand + other.total.on_hand);
        let question = format!(
            "{other_name}{title} will have {sum} on hand, and {name} will be gone. This cannot be undone."
        );
        return Err(conflict(question).offer("Merge for good", visit.repeat_url("sure")));
    }
    visit.call(calls::merge_sku(&sku, &MergeRequest { into })).await?;
    Ok(Done::new(format!("{name} is merged into {other_name}.")).then(page_of(&other.sku)).into())
}

#[derive(Deserialize)]
struct Archiving {
    sku: String,
    archived: bool,
}

pub(super) async fn archive(visit: &Visit) -> Outcome {
    let Archiving { sku, archived } = visit.input()?;
    let (call, effect) = if archived {
        (calls::archive_sku(&sku), "is archived, and its listings go to 0")
    } else {
        (calls::unarchive_sku(&sku), "is offered again")
    };
    visit.call(call).await?;
    Ok(Done::new(format!("{} {effect}.", isolated(&sku))).into())
}
