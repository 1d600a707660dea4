//! The actions on a document. Each is checked as a whole, and then becomes one change.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::changes::actions::ActionName;
use records::changes::documents::DocumentUndo;

use super::{
    Departure, DocumentCommand, DocumentReader, DocumentUnits, DocumentVerb, Ending, LineDeparture,
    LineProgress,
};
use crate::changes::undo::UndoRow;
use crate::changes::{ChangeHeader, ChangeKind, PurchaseTerms, ReceivedLine};
use crate::engine::data::Data;
use crate::engine::{Engine, Work};
use crate::ledger::{MovementKind, MovementRejection};
use crate::limits::{DOCUMENT_LINES_MAX, INCOMING_REFERENCES_MAX, QUANTITY_MAX};
use crate::stock::booking::NewMovement;
use crate::{Id, MovementOutcome, Reply};

/// The effect of an action on one line.
struct LinePlan {
    sku: String,
    location: String,
    /// `None` for ordered goods.
    origin: Option<Id>,
    before: LineProgress,
    /// The units that arrive.
    arrived: i64,
    /// The units that are added to the open ones, or below zero removed.
    more: i64,
}

impl DocumentReader<'_> {
    fn plan_line(&self, command: &DocumentCommand, requested: DocumentUnits) -> LinePlan {
        let DocumentUnits { sku, location, units } = requested;
        let before = self.progress(&sku, &location);
        let (arrived, more) = match command.verb {
            DocumentVerb::Receive => (units, 0),
            DocumentVerb::End(_) => (0, -before.open),
            _ if units == before.ordered => (0, 0),
            _ => (0, units - before.received - before.open),
        };
        let own = self.document.lines_of(&sku).find_map(|(_, line)| line.origin.clone());
        // Ordered goods that share their reference with a transfer stay ordered.
        let inherited = if before.open == 0 { self.document.origin.clone() } else { None };
        let origin = command.origin.as_deref().map(Id::from).or(own).or(inherited);
        LinePlan { sku, location, origin, before, arrived, more }
    }

    /// Checks a line. `taken` has the units that earlier lines take of its SKU.
    fn check_line(&self, line: &LinePlan, taken: &mut i64) -> Result<(), String> {
        let (data, LinePlan { sku, location, before, .. }) = (self.data, line);
        if line.more < -before.open {
            return Err(format!(
                "{} have arrived already: undo that receipt first",
                before.received
            ));
        } else if line.arrived == 0 && line.more <= 0 {
            return Ok(());
        } else if data.stock.get(sku.as_str()).is_none() {
            return Err("there is no such SKU".into());
        } else if data.kits.components(sku).is_some() {
            return Err(MovementRejection::Kit.reason().into());
        }
        data.check_may_have_stock(sku).map_err(MovementRejection::reason)?;
        *taken = taken.saturating_add(line.arrived + line.more);
        if line.arrived > 0 {
            let reference = self.reference;
            if data.is_transferred(reference, sku) && *taken > data.in_transit(reference, sku) {
                return Err(MovementRejection::NotInTransit.reason().into());
            }
            return data.check_writable(location);
        }
        let references = data.level(sku, location).map_or(0, |level| level.incoming.len());
        if before.open == 0 && references >= INCOMING_REFERENCES_MAX {
            return Err(MovementRejection::TooManyIncoming.reason().into());
        }
        let Some(origin) = &line.origin else { return Ok(()) };
        let on_hand = data.level(sku, origin).map_or(0, |level| level.on_hand);
        if origin.as_str() == location.as_str() {
            return Err("the destination must differ from the origin".into());
        } else if *taken > on_hand {
            return Err(format!("only {on_hand} are on hand at {origin:?}"));
        }
        data.check_writable(origin)
    }
}

impl Data {
    /// The lines of an action, or the reason to refuse it.
    fn plan_action(&self, command: &DocumentCommand) -> Result<Vec<LinePlan>, String> {
        let DocumentCommand { reference, verb, version, .. } = command;
        let document = match (self.changes.documents.get(reference.as_str()), verb) {
            (Some(_), DocumentVerb::Create) => {
                return Err(format!("{reference:?} exists already: choose another reference"));
            }
            (None, DocumentVerb::Create) => Arc::default(),
            (None, _) => return Err(format!("there is no order or transfer {reference:?}")),
            (Some(document), _) => Arc::clone(document),
        };
        let is_whole = matches!(verb, DocumentVerb::End(_))
            || *verb == DocumentVerb::Receive && command.lines.is_empty();
        if is_whole && document.open == 0 {
            return Err(format!("{reference:?} has no open units any more"));
        } else if version.is_some_and(|version| version != document.version) {
            return Err(format!("{reference:?} has changed meanwhile: check it, and try again"));
        } else if command.lines.iter().any(|line| !(0..=QUANTITY_MAX).contains(&line.units)) {
            return Err(format!("a line has 0 to {QUANTITY_MAX} units"));
        }
        let all = document.lines.keys().map(|(sku, location)| DocumentUnits {
            sku: sku.as_str().into(),
            location: location.as_str().into(),
            units: self.incoming(sku, location, reference),
        });
        let requested: Vec<_> = if is_whole { all.collect() } else { command.lines.clone() };
        let reader = DocumentReader::new(self, reference, &document);
        let (mut plans, mut seen) = (Vec::new(), BTreeSet::new());
        let mut taken: BTreeMap<Id, i64> = BTreeMap::new();
        for units in requested {
            let (sku, location) = (Id::from(units.sku.as_str()), Id::from(units.location.as_str()));
            let line = reader.plan_line(command, units);
            let checked = reader.check_line(&line, taken.entry(sku.clone()).or_default());
            checked.map_err(|reason| format!("{sku:?}: {reason}"))?;
            if !seen.insert((sku, location)) {
                return Err(format!("{:?} is listed twice", line.sku));
            }
            plans.push(line);
        }
        let new = seen.iter().filter(|key| !document.lines.contains_key(*key)).count();
        if document.lines.len() + new > DOCUMENT_LINES_MAX {
            return Err(format!("an order or transfer has at most {DOCUMENT_LINES_MAX} lines"));
        }
        Ok(plans)
    }

    /// The description of an action's change.
    fn action_header(&self, command: &DocumentCommand, lines: &[LinePlan]) -> ChangeHeader {
        let reference = &command.reference;
        let document = self.changes.documents.get(reference.as_str());
        let is_transfer =
            command.origin.is_some() || document.is_some_and(|old| old.origin.is_some());
        let noun = if is_transfer { "transfer" } else { "purchase order" };
        let verb = match command.verb {
            DocumentVerb::Create => "Created",
            DocumentVerb::Edit => "Edited",
            DocumentVerb::Receive => "Received",
            DocumentVerb::End(Ending::Closed) => "Closed",
            DocumentVerb::End(Ending::Cancelled) => "Cancelled",
        };
        let units = lines.iter().map(|line| line.arrived + line.more).fold(0, i64::saturating_add);
        let effect = match command.verb {
            DocumentVerb::Receive => "received",
            _ if units >= 0 => "more on the way",
            _ if !is_transfer => "no longer expected",
            DocumentVerb::End(Ending::Closed) => "written off",
            _ => "back at the origin",
        };
        let units = units.unsigned_abs();
        let old = document.map(|old| old.header.terms.clone()).unwrap_or_default();
        let new = command.terms.clone();
        let terms = PurchaseTerms {
            supplier: new.supplier.or(old.supplier).filter(|name| !name.is_empty()),
            due: new.due.or(old.due).filter(|day| !day.is_empty()),
        };
        ChangeHeader {
            kind: ChangeKind::Receipt,
            name: format!("{verb} {noun} {reference}"),
            action: Some(ActionName { verb: verb.into(), object: format!("{noun} {reference}") }),
            digest: command.digest,
            rows: u64::try_from(lines.len()).unwrap_or(0),
            references: alloc::vec![reference.clone()],
            summary: match units {
                0 => "the total of open units is unchanged".into(),
                1 => format!("1 unit {effect}"),
                _ => format!("{units} units {effect}"),
            },
            terms,
            ..ChangeHeader::default()
        }
    }
}

impl Engine {
    /// Carries out an action, and replies with its change. A repeated request gets the same reply.
    pub(crate) fn act_on_document(&mut self, work: &mut Work, command: &DocumentCommand) -> Reply {
        let mut changes = self.data.changes.by_id().iter();
        if let Some((id, _)) = changes.rfind(|(_, change)| change.header.digest == command.digest) {
            return Reply::Begun { change: *id };
        }
        self.classify_document(&command.reference, &command.departures);
        let lines = match self.data.plan_action(command) {
            Ok(lines) => lines,
            Err(reason) => return Reply::Rejected(reason),
        };
        let reference = command.reference.as_str();
        let header = self.data.action_header(command, &lines);
        let change = self.begin_new(work, header);
        let (mut undo, mut rows) = (self.data.document_undo(reference), Vec::new());
        let (mut received, mut refused) = (Vec::new(), 0);
        for line in lines.iter().filter(|line| line.arrived != 0 || line.more != 0) {
            let moved = self.move_transferred(work, command, line, &mut undo, &mut rows);
            refused += u64::from(moved.is_err());
            let LineProgress { in_receipt, open, .. } = line.before;
            received.push(ReceivedLine {
                sku: line.sku.clone(),
                location: line.location.clone(),
                expected: (line.more != 0 || open > 0).then_some(in_receipt + open + line.more),
                arrived: (line.arrived > 0).then_some(line.arrived),
            });
        }
        let (delivery, mut of_receipt) = (format!("change {change}"), Vec::new());
        for outcome in
            self.receive(work, change, (reference, &delivery), &received, &mut of_receipt)
        {
            refused += u64::from(matches!(outcome, MovementOutcome::Rejected(_)));
        }
        self.record_document_change(work, reference, change);
        if let DocumentVerb::End(ending) = command.verb {
            let document = self.data.changes_mut().update_document(reference, work.stamp);
            document.header.ending = Some(ending);
            for line in &lines {
                document.line_mut(&line.sku, &line.location).ordered_at_end = line.before.ordered;
            }
        }
        rows.insert(0, UndoRow::Document(Box::new(undo)));
        rows.extend(of_receipt.into_iter().filter(|row| !matches!(row, UndoRow::Document(_))));
        self.data.changes_mut().keep(change, &rows);
        if let Some(stored) = self.data.changes_mut().get_mut(change) {
            (stored.through, stored.refused) = (stored.header.rows, refused);
        }
        Reply::Begun { change }
    }

    /// Stores the origins of an unclassified reference. Its version stays, because its units do.
    pub(crate) fn classify_document(&mut self, reference: &str, departures: &[LineDeparture]) {
        let stored = self.data.changes_mut().documents.get_mut(reference);
        let Some(document) = stored.filter(|document| document.is_unclassified) else { return };
        let document = Arc::make_mut(document);
        document.is_unclassified = false;
        for LineDeparture { sku, location, departure } in departures {
            document.depart(sku, location, departure.clone());
        }
    }

    /// Sends further units of a transfer's line, or takes open ones off it.
    ///
    /// Units that are not written off never left. Their return corrects the departure, so a later count of the origin has them already.
    fn move_transferred(
        &mut self,
        work: &mut Work,
        command: &DocumentCommand,
        line: &LinePlan,
        undo: &mut DocumentUndo,
        rows: &mut Vec<UndoRow>,
    ) -> Result<(), MovementRejection> {
        let LinePlan { sku, location, origin: Some(origin), more, .. } = line else {
            return Ok(());
        };
        let (first, cause) = (work.effects.movements.len(), format!("change:{}", work.stamp.index));
        let mut movement =
            NewMovement::new(work, MovementKind::Incoming, sku, *more, location, &cause);
        movement.reference = Some(command.reference.clone());
        let is_lost = command.verb == DocumentVerb::End(Ending::Closed);
        match *more {
            0 => return Ok(()),
            1.. => {
                (movement.kind, movement.location) = (MovementKind::Transfer, origin.as_str());
                movement.to_location = Some(location.as_str());
            }
            _ if is_lost => movement.reason = Some("lost in transit"),
            _ => movement.reason = Some("the transfer was taken back"),
        }
        self.record_and_observe(work, &movement)?;
        let document = self.data.changes_mut().update_document(&command.reference, work.stamp);
        let recalled = document.recall(sku, location, if is_lost { 0 } else { -more });
        let mut outcome = Ok(());
        for sent in recalled {
            let Departure { origin, units, occurrence } = sent.departure.clone();
            let correction = NewMovement {
                reference: movement.reference.clone(),
                reason: movement.reason,
                occurred: Some(occurrence.at),
                ..NewMovement::new(work, MovementKind::Adjustment, sku, units, &origin, &cause)
            };
            match self.correct(work, &correction, &occurrence) {
                Ok(None) => {}
                Ok(Some(_)) => {
                    let row = UndoRow::adjusted(sku, &origin, units, occurrence.at);
                    rows.push(row.placed(occurrence));
                }
                Err(rejection) => outcome = Err(rejection),
            }
            undo.recalled.push(sent);
        }
        rows.extend(Self::rows_of_movements(work, first, None));
        outcome
    }
}
