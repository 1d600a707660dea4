//! The former names of SKUs.
//!
//! A former name stands for its SKU until another SKU takes it. Closed orders, receipts and the rows of an undo are too
//! many to rewrite in one command. Each has a log index up to which its names are current, and follows the later renames
//! when it is used. So it finds its SKU even if two SKUs have swapped their names since.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::erp::DeliveryLine;
use types::fact::Fact;
use types::kit::Parts;
use types::policy::Policy;
use types::quota::QuotaEventKind;

use crate::changes::actions::ActionRequest;
use crate::changes::settings::Setting;
use crate::changes::{ChangeRows, ChangeStep};
use crate::collections::Visitor;
use crate::collections::buckets::Buckets;
use crate::command::{ApiRequest, Command, Segment};
use crate::ledger::SkuAt;
use crate::limits::FORMER_NAMES_MAX;
use crate::order::Order;
use crate::skus::sides::MergeSide;
use crate::stock::PastCost;
use crate::{Amount, Id, Millis};

/// All renames and merges.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Renames {
    by_name: Buckets<Id, GivenUpName>,
    /// The SKUs that went into each SKU, oldest first.
    previous: Buckets<Id, Vec<PreviousSku>>,
    /// Log index of the newest rename; 0 before the first.
    last: u64,
    /// The number of renames and merges so far.
    pub count: usize,
}

/// A name that was given up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct GivenUpName {
    /// The new name by the log index of each rename.
    into: BTreeMap<u64, Id>,
    /// True if a SKU has the name again.
    is_taken: bool,
    /// The costs that its SKU had, by the log index of each merge.
    #[serde(with = "formats::since_5")]
    costs: BTreeMap<u64, Vec<PastCost>>,
}

/// A name under which the history has movements of a SKU.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousSku {
    pub name: Id,
    /// Log index of the newest of these movements; 0 without one.
    pub newest: u64,
    /// This SKU and the one that it was merged into; `None` for a rename.
    #[serde(with = "formats::since_4")]
    pub sides: Option<Box<[MergeSide; 2]>>,
}

impl Renames {
    /// Log index of the newest rename; 0 before the first.
    #[must_use]
    pub const fn last(&self) -> u64 {
        self.last
    }

    /// Today's name of the SKU that had this name right after a log entry.
    #[must_use]
    pub fn since<'a>(&'a self, name: &'a str, index: u64) -> &'a str {
        self.between(name, index, self.last)
    }

    /// Returns true if two SKUs were the same one at the later of their log entries.
    #[must_use]
    pub fn were_one(&self, one: &SkuAt, other: &SkuAt) -> bool {
        let end = one.index.max(other.index);
        self.between(&one.name, one.index, end) == self.between(&other.name, other.index, end)
    }

    /// Follows a name through the renames after one log entry, up to another.
    fn between<'a>(&'a self, mut name: &'a str, mut index: u64, end: u64) -> &'a str {
        while index < end
            && let Some((at, into)) = self
                .by_name
                .get(name)
                .and_then(|given_up| given_up.into.range(index + 1..=end).next())
        {
            (name, index) = (into, *at);
        }
        name
    }

    /// The SKU that a name stands for today.
    #[must_use]
    pub fn current<'a>(&'a self, name: &'a str) -> &'a str {
        let given_up = self.by_name.get(name).filter(|given_up| !given_up.is_taken);
        let newest = given_up.and_then(|given_up| given_up.into.last_key_value());
        newest.map_or(name, |(index, into)| self.since(into, *index))
    }

    /// Returns true if a SKU ever gave up this name.
    #[must_use]
    pub fn was_given_up(&self, name: &str) -> bool {
        self.by_name.get(name).is_some()
    }

    /// The SKUs that were renamed to this one or merged into it, oldest first.
    #[must_use]
    pub fn previous_names(&self, sku: &str) -> &[PreviousSku] {
        self.previous.get(sku).map_or(&[], Vec::as_slice)
    }

    /// Records that `from` was renamed to, or merged into, `into` at log index `index`.
    pub fn add(&mut self, index: u64, from: PreviousSku, into: &Id) {
        let given_up = self.by_name.entry(from.name.clone());
        given_up.into.insert(index, into.clone());
        given_up.is_taken = false;
        if let Some(given_up) = self.by_name.get_mut(into) {
            given_up.is_taken = true;
        }
        let earlier = self.previous.remove(&from.name).unwrap_or_default();
        let previous = self.previous.entry(into.clone());
        previous.extend(earlier.into_iter().chain([from]));
        previous.drain(..previous.len().saturating_sub(FORMER_NAMES_MAX));
        (self.last, self.count) = (index, self.count + 1);
    }

    /// Keeps the costs of a SKU that was merged into another at a log index.
    pub fn keep_costs(&mut self, name: &Id, index: u64, costs: Vec<PastCost>) {
        self.by_name.entry(name.clone()).costs.insert(index, costs);
    }

    /// The cost at a time of the SKU that had this name right after a log entry, if it was merged into another since.
    #[must_use]
    pub fn merged_cost<'a>(
        &'a self,
        mut name: &'a str,
        mut index: u64,
        time: Millis,
    ) -> Option<i64> {
        loop {
            let given_up = self.by_name.get(name)?;
            let (at, into) = given_up.into.range(index + 1..).next()?;
            let mut costs = given_up.costs.get(at).into_iter().flatten();
            if let Some(cost) = costs.find(|cost| time < cost.until) {
                return Some(cost.amount);
            }
            (name, index) = (into.as_str(), *at);
        }
    }

    /// Passes the renames to a visitor, for the digest of the state.
    pub fn visit(&self, visitor: &mut impl Visitor) {
        for (n, writes, entries) in self.by_name.buckets() {
            visitor.bucket("renames", n, writes, &entries);
        }
        for (n, writes, entries) in self.previous.buckets() {
            visitor.bucket("former SKUs", n, writes, &entries);
        }
    }

    /// Brings a name up to date that was current at a log index.
    pub fn follow(&self, name: &mut String, index: u64) {
        let today = self.since(name, index);
        if today != name {
            *name = today.into();
        }
    }

    /// The same for the components of a kit. Those that are one SKU now are added up.
    pub fn follow_parts(&self, parts: &mut Parts, index: u64) {
        change_parts(parts, |part| self.follow(part, index));
    }

    /// The same for the policies that name or select a SKU. Where a SKU has a policy already, that one stays.
    pub fn follow_policies(&self, policies: &mut Vec<Policy>, index: u64) {
        let is_exact = |sku: &str| !sku.contains(['*', '?']);
        let named = policies.iter().flat_map(|policy| policy.skus.iter().chain([&policy.sku]));
        let own: BTreeSet<String> =
            named.filter(|sku| self.since(sku, index) == sku.as_str()).cloned().collect();
        policies.retain_mut(|policy| {
            if !policy.skus.is_empty() {
                let selected = policy.skus.iter().filter_map(|sku| {
                    let today = self.since(sku, index);
                    (today == sku.as_str() || !own.contains(today)).then(|| String::from(today))
                });
                policy.skus = Arc::new(selected.collect());
                return !policy.skus.is_empty();
            }
            let today = String::from(self.since(&policy.sku, index));
            if today == policy.sku || !is_exact(&policy.sku) || !is_exact(&today) {
                return true;
            }
            policy.sku = today;
            !own.contains(&policy.sku)
        });
    }

    /// Brings the SKUs of an order up to date.
    pub fn follow_order(&self, order: &mut Order) {
        let index = core::mem::replace(&mut order.renamed, self.last);
        if index == self.last {
            return;
        }
        for line in order.lines.values_mut() {
            for other in &mut line.other_goods {
                self.follow(&mut other.sku, index);
                self.follow_parts(&mut other.parts, index);
            }
            let Some(sku) = &mut line.sku else { continue };
            let own = line.own_sku.take().unwrap_or_else(|| sku.clone());
            self.follow(sku, index);
            line.own_sku = Some(own).filter(|own| own != sku);
            self.follow_parts(&mut line.parts, index);
        }
        if let Some(delivery) = &mut order.delivery {
            for lines in [&mut delivery.before, &mut delivery.due, &mut delivery.sent] {
                change_lines(lines, |sku| self.follow(sku, index));
            }
        }
    }

    /// Replaces the former names in the facts that nodes make. Those of channels are [resolved](crate::links::names::Names::resolve) later.
    pub fn update_segment<T>(&self, segment: &mut Segment<T>) {
        if self.last == 0 {
            return;
        }
        let update = |sku: &mut String| *sku = self.current(sku).into();
        for fact in segment.deliveries.iter_mut().flat_map(|delivery| &mut delivery.facts) {
            match fact {
                Fact::Escrow(event) => {
                    if let QuotaEventKind::Held(held) = &mut event.what {
                        held.lines.iter_mut().for_each(|line| update(&mut line.sku));
                    }
                }
                Fact::Erp(types::erp::ErpFact::Delivered(report)) => {
                    change_lines(&mut report.due, update);
                    change_lines(&mut report.sent, update);
                }
                _ => {}
            }
        }
    }
}

impl Command {
    /// Changes each SKU that it names. Segments have [`Renames::update_segment`].
    pub fn for_each_sku(&mut self, mut update: impl FnMut(&mut String)) {
        match self {
            Command::Map { sku, settings } => {
                update(sku);
                settings.components.iter_mut().flatten().for_each(|(part, _)| update(part));
            }
            Command::List(rows) => rows.iter_mut().for_each(|(sku, ..)| update(sku)),
            Command::Rebalance(Some(skus)) => skus.iter_mut().for_each(update),
            Command::PushNow { sku: Some(sku), .. } => update(sku),
            Command::Request { request, .. } => match request {
                ApiRequest::Action(_, ActionRequest::EditSku(sku, settings)) => {
                    update(sku);
                    settings.components.iter_mut().flatten().for_each(|(part, _)| update(part));
                }
                ApiRequest::Action(_, ActionRequest::Set(_, setting)) => {
                    if let Setting::BackorderLimit(sku, _) | Setting::Quota(sku, _) = &mut **setting
                    {
                        update(sku);
                    }
                }
                ApiRequest::Movements(request)
                | ApiRequest::Action(_, ActionRequest::Movements(request)) => {
                    request.movements.iter_mut().for_each(|movement| update(&mut movement.sku));
                }
                ApiRequest::Hold(request) => {
                    request.lines.iter_mut().for_each(|line| update(&mut line.sku));
                }
                ApiRequest::Confirm(request) => {
                    request.lines.iter_mut().flatten().for_each(|(sku, _)| update(sku));
                }
                _ => {}
            },
            Command::Change { step: ChangeStep::ClassifyDocument(_, lines), .. } => {
                for line in lines {
                    update(&mut line.sku);
                }
            }
            Command::Change { step: ChangeStep::Document(command), .. } => {
                command.lines.iter_mut().for_each(|line| update(&mut line.sku));
                command.departures.iter_mut().for_each(|line| update(&mut line.sku));
            }
            Command::Change { step: ChangeStep::Piece { rows, .. }, .. } => match rows {
                ChangeRows::Levels(rows) => rows.iter_mut().for_each(|row| update(&mut row.sku)),
                ChangeRows::Movements(rows) => rows.iter_mut().for_each(|row| update(&mut row.sku)),
                ChangeRows::Receipt { lines, .. } => {
                    lines.iter_mut().map(|line| &mut line.sku).for_each(update);
                }
                ChangeRows::Listings(rows) => rows.iter_mut().for_each(|row| update(&mut row.sku)),
                ChangeRows::Skus(rows) => {
                    for row in rows {
                        update(&mut row.sku);
                        row.components.iter_mut().flatten().for_each(|(part, _)| update(part));
                    }
                }
                ChangeRows::Policies { .. }
                | ChangeRows::Quantities { .. }
                | ChangeRows::Live { .. } => {}
            },
            _ => {}
        }
    }
}

/// Changes the SKUs of components, and adds up those that are the same then.
pub fn change_parts(parts: &mut Parts, change: impl Fn(&mut String)) {
    for (mut sku, units) in core::mem::take(parts) {
        change(&mut sku);
        match parts.iter_mut().find(|(candidate, _)| *candidate == sku) {
            Some((_, sum)) => *sum += units,
            None => parts.push((sku, units)),
        }
    }
}

/// The same for the lines of a delivery, which stay sorted. An unknown number makes its sum unknown.
fn change_lines(lines: &mut Vec<DeliveryLine>, change: impl Fn(&mut String)) {
    for line in lines.iter_mut() {
        change(&mut line.sku);
    }
    lines.sort_by(|one, other| (&one.sku, &one.location).cmp(&(&other.sku, &other.location)));
    lines.dedup_by(|line, retained| {
        let is_same = (&line.sku, &line.location) == (&retained.sku, &retained.location);
        if is_same {
            let is_known = line.wanted.min(retained.wanted) >= 0;
            retained.wanted = if is_known { retained.wanted + line.wanted } else { -Amount::ONE };
            retained.shipped += line.shipped;
        }
        is_same
    });
}
