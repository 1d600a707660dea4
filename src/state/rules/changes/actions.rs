//! Keeps the requests of an *action*, such as a saved form or a command, as one change.
//!
//! Each request follows its usual rule and gets its usual response. Only a request with an effect
//! begins or extends a change, so a refused or repeated one leaves no trace.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use records::changes::actions::{ActionName, ActionRequest, Permanence, TakenReturn};
use records::changes::settings::{ChangedSetting, Setting};

use super::undo::{Moved, UndoRow};
use super::{Change, ChangeHeader, ChangeKind, later_than};
use crate::command::reply::RequestOutcome;
use crate::command::{CloseOrder, MovementRequest, SkuSettings};
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, Occurrence};
use crate::limits::ACTIONS_PER_TOKEN_MAX;
use crate::order::OrderId;
use crate::skus::{SkuEdit, SkuMerge};
use crate::stock::escrow::Size;
use crate::stock::returns::ReturnedGoods;
use crate::{Amount, Key, Millis, MovementOutcome};

/// The most effects that the summary of an action names.
const NAMED_EFFECTS_MAX: u64 = 5;

/// The time within which a note with the same key is a repetition.
const NOTE_REPEAT_MS: Millis = 60_000;

/// The verb of an action that creates a SKU.
const ADDED: &str = "Added";

/// The rows that undo an effect, or the reason why it is permanent.
type UndoRows = Result<Vec<UndoRow>, Permanence>;

/// The effect of a request on one SKU, order or setting.
struct Effect {
    kind: ChangeKind,
    name: ActionName,
    /// Replaces the object in the change's name if its effects have different objects, such as "several products".
    plural: &'static str,
    summary: String,
    undo: UndoRows,
}

impl Effect {
    fn new(verb: &str, object: &str, summary: String, undo: UndoRows) -> Self {
        let name = ActionName { verb: verb.into(), object: object.into() };
        Self { kind: ChangeKind::Movements, name, plural: "several products", summary, undo }
    }

    fn permanent(kind: ChangeKind, name: ActionName, reason: Permanence) -> Self {
        Self { kind, name, plural: "several shops", summary: String::new(), undo: Err(reason) }
    }

    fn of_setting(name: ActionName, setting: ChangedSetting) -> Self {
        let is_of_shop = matches!(setting.after, Setting::Channel(..));
        Self {
            kind: ChangeKind::Settings,
            name,
            plural: if is_of_shop { "several shops" } else { "locations" },
            summary: super::settings::summary(&setting),
            undo: Ok(alloc::vec![UndoRow::Setting(Box::new(setting))]),
        }
    }

    /// Adds the effect to the description of its change.
    fn describe(&self, change: &mut Change) {
        let header = &mut change.header;
        let name = header.action.get_or_insert_with(|| self.name.clone());
        if name.verb != self.name.verb {
            name.verb = "Edited".into();
        }
        if name.object != self.name.object {
            name.object = self.plural.into();
        }
        header.name = name.text();
        match header.rows {
            _ if self.summary.is_empty() => {}
            0 => header.summary.clone_from(&self.summary),
            1..NAMED_EFFECTS_MAX => header.summary.extend(["; ", self.summary.as_str()]),
            NAMED_EFFECTS_MAX => header.summary.push_str("; and more"),
            _ => {}
        }
        // The kind decides who may undo the change, and all but movements need the wider scope.
        if !matches!(header.kind, ChangeKind::Skus | ChangeKind::Listings | ChangeKind::Settings) {
            header.kind = self.kind;
        }
        header.rows += 1;
        change.through = header.rows;
    }
}

/// The effect of a movement that is no count.
fn movement_effect(request: &MovementRequest, undo: Vec<UndoRow>) -> Effect {
    let MovementRequest { kind, sku, quantity, location, to_location, .. } = request;
    let verb = match kind {
        MovementKind::Receipt => "Received",
        MovementKind::Incoming => "Ordered",
        MovementKind::Transfer => "Transferred",
        MovementKind::Return => "Returned",
        MovementKind::Sale => "Sold",
        MovementKind::Cancellation => "Cancelled a sale of",
        MovementKind::Fulfilment => "Shipped",
        _ => "Adjusted",
    };
    let summary = match (kind, to_location) {
        (MovementKind::Transfer, Some(to)) => format!("{sku}: {quantity} from {location} to {to}"),
        (MovementKind::Adjustment, _) => format!("{sku}: {quantity:+} at {location}"),
        _ => format!("{sku}: {quantity} at {location}"),
    };
    Effect::new(verb, sku, summary, Ok(undo))
}

/// The undo row for the exact amount of a kit's component. The ledger's lines are rounded to whole units.
fn component_row(work: &Work, request: &MovementRequest, part: String, each: Amount) -> UndoRow {
    let included_from = later_than(request.occurred_ms, work.stamp.now);
    let occurrence = Occurrence::new(&part, work.stamp.index, included_from);
    UndoRow::Moved(Moved {
        kind: request.kind,
        sku: part,
        quantity: each * request.quantity,
        location: request.location.clone(),
        to_location: None,
        reference: request.reference.clone(),
        arrived: 0,
        at: request.occurred_ms.unwrap_or(work.stamp.now),
        key: Some(request.key),
        added: 0,
        occurrence: request.kind.changes_on_hand().then_some(occurrence),
    })
}

/// The effect of an edit of a SKU, without its undo rows.
fn edit_effect(sku: &str, settings: &SkuSettings, is_new: bool) -> Effect {
    let edit = &settings.edit;
    let verb = match (edit.is_archived, edit.is_discontinued) {
        _ if is_new => ADDED,
        (Some(true), _) => "Archived",
        (Some(false), _) => "Unarchived",
        (None, Some(true)) => "Discontinued",
        _ => "Edited",
    };
    let fields = [
        is_new.then_some("new product"),
        edit.description.name.as_ref().and(Some("name")),
        edit.description.barcode.as_ref().and(Some("barcode")),
        edit.description.picture.as_ref().and(Some("picture")),
        edit.cost.and(Some("cost")),
        settings.low_at.and(Some("reorder point")),
        settings.components.as_ref().and(Some("bundle parts")),
        (settings.listings.is_some() || settings.more.is_some()).then_some("listings"),
        settings.backorder.and(Some("backorder limit")),
        settings.escrow.as_ref().and(Some("quotas")),
        edit.is_stockless.and(Some("stock tracking")),
        edit.is_discontinued.map(|is| if is { "discontinued" } else { "reordered again" }),
        edit.is_archived.map(|is| if is { "archived" } else { "offered again" }),
    ];
    let summary = format!("{sku}: {}", fields.into_iter().flatten().collect::<Vec<_>>().join(", "));
    Effect { kind: ChangeKind::Skus, ..Effect::new(verb, sku, summary, Ok(Vec::new())) }
}

impl Engine {
    /// Carries out a request of the action with this key.
    pub fn act(&mut self, work: &mut Work, key: Key, request: ActionRequest) -> RequestOutcome {
        let result = match request {
            ActionRequest::Movements(request) => {
                let mut effects = Vec::new();
                let outcomes = self.movements_with(work, &request, |engine, work, movement| {
                    engine.move_in_action(work, movement, &mut effects)
                });
                self.keep_effects(work, key, effects);
                return outcomes.map_or_else(RequestOutcome::Refused, RequestOutcome::Movements);
            }
            ActionRequest::Unlink { channel, ids, abandon } => {
                self.unlink_in_action(work, &channel, ids, abandon)
            }
            ActionRequest::EditSku(sku, settings) => {
                self.edit_in_action(work, &sku, *settings).map(Vec::from_iter)
            }
            ActionRequest::MergeSku(request) => {
                self.merge_in_action(work, &request).map(Vec::from_iter)
            }
            ActionRequest::Return(order, goods) => {
                self.return_in_action(work, order, goods).map(|effect| alloc::vec![effect])
            }
            ActionRequest::CloseOrder(request) => {
                self.close_in_action(work, &request).map(|effect| alloc::vec![effect])
            }
            ActionRequest::Set(name, setting) => self.set_in_action(work, name, &setting),
            ActionRequest::Note(kind, name, reason) => {
                self.keep_note(work, key, Effect::permanent(kind, name, reason));
                Ok(Vec::new())
            }
        };
        RequestOutcome::Changed(result.map(|effects| self.keep_effects(work, key, effects)))
    }

    /// Keeps a note as a change of its own, unless it is a repetition.
    fn keep_note(&mut self, work: &mut Work, key: Key, note: Effect) {
        let last = self.data.changes.of_action(&key).map(|(_, change)| change.at);
        if last.is_none_or(|at| at + NOTE_REPEAT_MS <= work.stamp.now) {
            let id = self.begin_action(work, key);
            self.add_effects(work, id, alloc::vec![note]);
        }
    }

    /// Adds the effects of one request to the change of its action.
    fn keep_effects(&mut self, work: &mut Work, key: Key, mut effects: Vec<Effect>) {
        if effects.is_empty() {
            return;
        }
        let permanence = effects.iter().find_map(|effect| effect.undo.as_ref().err().copied());
        let mut rows = effects.iter().flat_map(|effect| effect.undo.iter().flatten());
        let has_count = rows.any(|row| matches!(row, UndoRow::Count { .. }));
        if has_count && let [count] = effects.as_mut_slice() {
            self.absorb_creation(key, count);
        }
        // A count names its change by the log index, and undo rows have the SKU names of that index.
        let open = self.data.changes.of_action(&key).filter(|(id, change)| {
            change.undo.is_none()
                && change.is_final == permanence.is_some()
                && change.permanence == permanence
                && !has_count
                && self.data.names.renames.last() < **id
        });
        let open = open.map(|(id, _)| *id);
        let id = open.unwrap_or_else(|| self.begin_action(work, key));
        self.add_effects(work, id, effects);
    }

    fn add_effects(&mut self, work: &Work, id: u64, effects: Vec<Effect>) {
        let changes = self.data.changes_mut();
        let Some(change) = changes.get_mut(id) else { return };
        change.touched = work.stamp.now;
        let mut undo = Vec::new();
        for effect in effects {
            effect.describe(change);
            match effect.undo {
                Ok(rows) => undo.extend(rows),
                Err(reason) => (change.is_final, change.permanence) = (true, Some(reason)),
            }
        }
        changes.keep(id, &undo);
    }

    /// Lets the count of a SKU replace the change in which the same action has created it. An undo keeps new SKUs anyway.
    fn absorb_creation(&mut self, key: Key, count: &mut Effect) {
        let name = ActionName { verb: ADDED.into(), object: count.name.object.clone() };
        if let Some((&id, change)) = self.data.changes.of_action(&key)
            && change.header.action.as_ref() == Some(&name)
            && change.undo.is_none()
        {
            count.summary = format!("{}; {}", change.header.summary, count.summary);
            count.name = name;
            self.data.changes_mut().forget(id);
        }
    }

    /// Begins the change of an action. A busy token displaces its own actions, not those of others.
    fn begin_action(&mut self, work: &mut Work, key: Key) -> u64 {
        let changes = self.data.changes_mut();
        let is_own = |change: &Change| change.header.action.is_some() && change.by == work.token;
        if changes.by_id.len() >= ACTIONS_PER_TOKEN_MAX
            && changes.by_id.values().filter(|change| is_own(change)).count()
                >= ACTIONS_PER_TOKEN_MAX
            && let Some(oldest) = changes
                .oldest(|change| is_own(change) && (change.undo.is_none() || change.chunks == 0))
        {
            changes.forget(oldest);
        }
        self.begin_new(work, ChangeHeader { digest: key, ..ChangeHeader::default() })
    }

    fn move_in_action(
        &mut self,
        work: &mut Work,
        request: &MovementRequest,
        effects: &mut Vec<Effect>,
    ) -> MovementOutcome {
        let MovementRequest { sku, location, .. } = request;
        let before = self.data.level(sku, location).unwrap_or_default();
        let first = work.effects.movements.len();
        let parts = self.requested_parts(request, &[]).unwrap_or_default();
        let outcome = self.movement(work, request);
        if !matches!(outcome, MovementOutcome::Applied) {
            return outcome;
        }
        effects.push(if request.count.is_some() {
            let after = self.data.level(sku, location).unwrap_or_default();
            let row = UndoRow::Count {
                sku: sku.clone(),
                location: location.clone(),
                difference: after.exact_on_hand() - before.exact_on_hand(),
                at: later_than(request.occurred_ms, work.stamp.now),
                previous: before.count,
            };
            let summary = format!("{sku}: {} → {} at {location}", before.on_hand, after.on_hand);
            Effect::new("Counted", sku, summary, Ok(alloc::vec![row]))
        } else if parts.iter().all(|(_, each)| each.is_whole()) {
            movement_effect(request, Self::rows_of_movements(work, first, Some(request.key)))
        } else {
            let stocked = parts.into_iter().filter(|(part, _)| !self.data.is_stockless(part));
            let rows = stocked.map(|(part, each)| component_row(work, request, part, each));
            movement_effect(request, rows.collect())
        });
        outcome
    }

    fn set_in_action(
        &mut self,
        work: &mut Work,
        name: ActionName,
        setting: &Setting,
    ) -> Result<Vec<Effect>, String> {
        let record = |engine: &Self| match setting {
            Setting::Channel(channel, _) => engine.data.channels.get(channel).map(|shop| {
                (shop.leaving.is_some(), shop.paused.is_some(), shop.places.locations.len())
            }),
            _ => None,
        };
        let (before, mirrors) = (record(self), self.data.location_kinds.mirrors.len());
        let values = setting.parts().iter().filter_map(|part| self.current_setting(part)).collect();
        let stopped_since = self.current_setting(setting).and_then(|old| self.stopped_since(&old));
        self.write_setting(work, setting.clone())?;
        let changed = self.changed_settings(values);
        // A new channel or place, or the end of a node's pause, has no earlier value to restore.
        // Only its channel can make a location read-only again.
        if (changed.is_empty() && before != record(self))
            || mirrors != self.data.location_kinds.mirrors.len()
        {
            return Ok(alloc::vec![Effect::permanent(
                ChangeKind::Settings,
                name,
                Permanence::Manual
            )]);
        }
        let parts = changed.into_iter().map(|part| ChangedSetting { stopped_since, ..part });
        Ok(parts.map(|part| Effect::of_setting(name.clone(), part)).collect())
    }

    /// Unlinks listings, and ignores those that have no SKU.
    fn unlink_in_action(
        &mut self,
        work: &mut Work,
        channel: &str,
        ids: Vec<String>,
        abandon: bool,
    ) -> Result<Vec<Effect>, String> {
        let unlinked = ids.iter().filter_map(|id| self.unlinked_setting(channel, id));
        let values = unlinked.map(|value| Setting::Channel(channel.into(), value)).collect();
        let mut effects = Vec::new();
        for (sku, row) in self.unlink_for_change(work, channel, ids, abandon)? {
            let summary = format!("{sku}: unlinked in {channel}");
            let effect = Effect::new("Unlinked", &sku, summary, Ok(alloc::vec![row]));
            effects.push(Effect { kind: ChangeKind::Listings, ..effect });
        }
        for setting in self.changed_settings(values) {
            let name = ActionName { verb: "Ignored listings in".into(), object: channel.into() };
            effects
                .push(Effect { plural: "several listings", ..Effect::of_setting(name, setting) });
        }
        Ok(effects)
    }

    fn edit_in_action(
        &mut self,
        work: &mut Work,
        sku: &str,
        settings: SkuSettings,
    ) -> Result<Option<Effect>, String> {
        let status = |engine: &Self| engine.data.stock.get(sku).map(|stock| stock.status);
        let before = status(self);
        let mut effect = edit_effect(sku, &settings, before.is_none());
        let skus = self.data.relisted_skus(sku, &settings);
        let old_listings = self.data.listings_everywhere(&skus);
        let limits =
            [Setting::BackorderLimit(sku.into(), 0), Setting::Quota(sku.into(), Size::default())];
        let values = limits.iter().filter_map(|limit| self.current_setting(limit)).collect();
        let mut undo = Vec::new();
        let outcome = self.map_for_change(work, sku.into(), settings, &mut undo);
        if let MovementOutcome::Rejected(reason) = outcome {
            return Err(reason);
        }
        undo.extend(self.changed_settings(values).into_iter().map(Box::new).map(UndoRow::Setting));
        let new_listings = self.data.listings_everywhere(&skus);
        if old_listings != new_listings {
            undo.push(self.data.mapping_row(&old_listings, &new_listings));
        }
        let [was, is] = [before, status(self)].map(Option::unwrap_or_default);
        let previous = SkuEdit {
            is_stockless: (was.is_stockless != is.is_stockless).then_some(was.is_stockless),
            is_archived: (was.is_archived != is.is_archived).then_some(was.is_archived),
            ..SkuEdit::default()
        };
        if previous != SkuEdit::default() {
            undo.push(UndoRow::Status { sku: sku.into(), previous });
        }
        if undo.is_empty() {
            return Ok(None);
        }
        effect.undo = Ok(undo);
        Ok(Some(effect))
    }

    fn merge_in_action(
        &mut self,
        work: &mut Work,
        request: &SkuMerge,
    ) -> Result<Option<Effect>, String> {
        let from = String::from(self.data.sku_named(&request.from));
        self.merge_sku(work, request)?;
        let into = String::from(self.data.current_sku(&from));
        if from == into {
            return Ok(None);
        }
        let summary = format!("{from} is now {into}");
        let effect = if request.is_rename {
            let row = UndoRow::Renamed { from: from.clone(), into };
            Effect::new("Renamed", &from, summary, Ok(alloc::vec![row]))
        } else {
            Effect::new("Merged", &from, summary, Err(Permanence::Merged))
        };
        Ok(Some(Effect { kind: ChangeKind::Skus, ..effect }))
    }

    fn return_in_action(
        &mut self,
        work: &mut Work,
        order: OrderId,
        goods: ReturnedGoods,
    ) -> Result<Effect, String> {
        let first = work.effects.movements.len();
        self.take_return(work, &order, goods.clone())?;
        let rows = Self::rows_of_movements(work, first, None).into_iter();
        let movements = rows.filter_map(|row| match row {
            UndoRow::Moved(moved) if moved.kind == MovementKind::Return => Some(moved),
            _ => None,
        });
        let ReturnedGoods { sku, sellable, damaged } = goods.clone();
        let summary = format!(
            "{sku}: {sellable} sellable and {damaged} damaged, from {}",
            self.order_label(&order)
        );
        let taken = TakenReturn { order, goods, movements: movements.collect() };
        let row = UndoRow::Returned(Box::new(taken));
        Ok(Effect::new("Returned", &sku, summary, Ok(alloc::vec![row])))
    }

    fn close_in_action(&mut self, work: &mut Work, request: &CloseOrder) -> Result<Effect, String> {
        self.close_order(work, request)?;
        let order = self.order_label(&OrderId::new(&request.channel, &request.order));
        let summary = format!("{order}: {}", request.outcome.name());
        let undo = Err(Permanence::OrderClosed);
        Ok(Effect { plural: "several orders", ..Effect::new("Closed", &order, summary, undo) })
    }

    fn order_label(&self, id: &OrderId) -> String {
        let name = self.order(id).and_then(|order| order.name);
        format!("{} order {}", id.channel, name.as_deref().unwrap_or(&id.id))
    }
}
