//! An order as Shopify shows it, whether from a webhook or from the API, and its conversion to facts.

use std::collections::{BTreeMap, BTreeSet};

use parsing::json;
use parsing::lines::OddLines;
use types::fact::Fact;
use types::limits::MINUTE_MS;
use types::order::{
    AssignedUnits, History, LineImage, OrderTraits, RemainingUnits, Removal, RemovalLine,
};

use super::gid;
use super::marks::Marks;

#[derive(Debug)]
pub(super) struct Order {
    pub(super) id: u64,
    /// The place where the order was sold over the counter.
    pub(super) sold_at: Option<u64>,
    /// The time of the last change, in milliseconds.
    pub(super) version: u64,
    pub(super) lines: Vec<Line>,
    /// `None` if the payload leaves out refunds. Edits can then not be recognised.
    pub(super) refunds: Option<Vec<Refund>>,
    pub(super) fulfillments: Vec<Fulfillment>,
    /// The places that ship the lines, if the store was asked.
    pub(super) assigned: Vec<Assigned>,
    pub(super) marks: Marks,
}

/// Units of a line that are shipped from one place.
#[derive(Clone, Copy, Debug)]
pub(super) struct Assigned {
    pub(super) line: u64,
    pub(super) place: u64,
    pub(super) units: i64,
}

/// The goods of a line.
#[derive(Clone, Debug)]
pub(super) struct Item {
    /// The line's id.
    pub(super) line: u64,
    pub(super) variant: Option<u64>,
    /// Refunds and shipments copy the SKU of a tracked item.
    pub(super) sku: Option<String>,
    /// True if Shopify keeps stock of the item.
    pub(super) tracked: bool,
    /// True for a gift card, which never had stock. Any other item may have had some when it was ordered.
    pub(super) is_gift_card: bool,
}

#[derive(Debug)]
pub(super) struct Line {
    pub(super) item: Item,
    pub(super) quantity: i64,
    /// The units that remain after refunds, returns and edits.
    pub(super) current: Option<i64>,
    /// The units that are still to be shipped.
    pub(super) open: Option<i64>,
}

/// The units of a line that appear in refunds and shipments.
#[derive(Clone, Copy, Debug, Default)]
struct RemovedUnits {
    /// All refunded units, whatever happened to them.
    refunded: i64,
    /// The refunded units that were never shipped.
    cancelled: i64,
    /// The refunded units that did not go back to stock.
    not_restocked: i64,
    shipped: i64,
}

#[derive(Debug)]
pub(super) struct Refund {
    pub(super) id: u64,
    pub(super) version: u64,
    pub(super) lines: Vec<(Item, i64, Removal)>,
    /// The places to which units came back, by line.
    pub(super) back_at: BTreeMap<u64, u64>,
}

/// A shipment.
#[derive(Debug)]
pub(super) struct Fulfillment {
    pub(super) id: u64,
    pub(super) version: u64,
    /// The place from which it was shipped.
    pub(super) left: Option<u64>,
    pub(super) progress: Progress,
    pub(super) lines: Vec<(Item, i64)>,
}

/// The progress of a shipment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    /// The shipment has not left, and may never leave.
    Open,
    Shipped,
    /// The shipment no longer counts, whether it was shipped before or not.
    Cancelled,
}

impl Order {
    /// Converts the order to facts: first the image, then the refunds and shipments, oldest first.
    pub(super) fn facts(mut self) -> Result<Vec<Fact>, String> {
        json::check_lines(self.lines.len())?;
        let known = self.removed_units()?;
        let (history, reason) = (self.history(), self.out_of_stock(&known));
        let (mut lines, mut remaining, mut odd) = (Vec::new(), Vec::new(), OddLines::default());
        let mut untracked = Vec::new();
        for line in self.lines.iter().filter(|line| !line.item.is_gift_card) {
            let id = line.item.line.to_string();
            let removed_units = known.get(&line.item.line).copied().unwrap_or_default();
            let wanted = line.net_ordered(self.refunds.as_ref().map(|_| removed_units));
            let wanted =
                if line.item.tracked || wanted.is_ok() { odd.take(&id, wanted) } else { None };
            let Some(wanted) = wanted else { continue };
            let units = line.remaining(wanted, removed_units, self.marks.is_cancelled());
            remaining.extend(units.map(|units| RemainingUnits { line: id.clone(), units }));
            if line.item.tracked || line.item.variant.is_some() {
                let lines = if line.item.tracked { &mut lines } else { &mut untracked };
                let fulfilled = history.map_or(0, |history| self.gone_at_import(line, history));
                let (listing, sku) = (line.item.listing(), line.item.sku.clone());
                let (quantity, fulfilled) = (line.quantity, fulfilled.min(line.quantity));
                lines.push(LineImage { id, listing, sku, quantity, fulfilled, returned: 0 });
            }
        }
        let whole = lines.len() == self.lines.len();
        let order = self.id.to_string();
        let (placed, originals) = (self.marks.placed(), self.marks.originals());
        let name = parsing::originals::order_name(&self.marks.name, &order);
        let is_tracked = |id: &u64| lines.iter().any(|line| line.id == id.to_string());
        let assigned = self.assigned.iter().filter(|assigned| is_tracked(&assigned.line));
        let assigned = assigned.map(|assigned| {
            let units = json::quantity(assigned.units)?;
            Ok(AssignedUnits {
                line: assigned.line.to_string(),
                place: gid("Location", assigned.place),
                units,
            })
        });
        let assigned = assigned.collect::<Result<Vec<_>, String>>()?;
        let sold_at = self.sold_at.iter().flat_map(|place| {
            lines
                .iter()
                .chain(&untracked)
                .map(move |line| (line.id.clone(), gid("Location", *place)))
        });
        let refunds = self.refunds.iter().flatten().flat_map(Refund::places);
        let shipped = self.fulfillments.iter().flat_map(Fulfillment::places);
        let mut facts: Vec<Fact> =
            places(sold_at.chain(refunds).chain(shipped)).into_iter().collect();
        let traits =
            OrderTraits { placed, history, originals, name, untracked, ..OrderTraits::default() }
                .boxed();
        facts.push(Fact::Image { order, version: self.version, whole, lines, traits });
        let mut refunds = self.refunds.take().unwrap_or_default();
        refunds.sort_by_key(|refund| refund.id);
        for refund in refunds {
            facts.extend(refund.fact(self.id)?);
        }
        self.fulfillments.sort_by_key(|fulfillment| fulfillment.id);
        for fulfillment in self.fulfillments {
            facts.extend(fulfillment.fact(self.id)?);
        }
        if !remaining.is_empty() {
            // A later change of an order that was cancelled before the connection must not write it off again.
            let version = self.marks.cancelled().unwrap_or(self.version);
            facts.push(Fact::Remaining { order: self.id.to_string(), version, lines: remaining });
        }
        if !assigned.is_empty() {
            let order = self.id.to_string();
            facts.push(Fact::Assigned { order, version: self.version, units: assigned });
        }
        facts.extend(odd.fact(&self.id.to_string())?.into_iter().chain(reason));
        Ok(facts)
    }

    /// The units that were open when the order was cancelled for lack of stock.
    fn out_of_stock(&self, known: &BTreeMap<u64, RemovedUnits>) -> Option<Fact> {
        let at = self.marks.out_of_stock_at()?;
        // The cancellation's own refund may be a moment older than the cancellation.
        let earlier = self
            .refunds
            .iter()
            .flatten()
            .filter(|refund| refund.version < at.saturating_sub(MINUTE_MS));
        let mut ended = BTreeMap::<u64, i64>::new();
        for (item, units, removal) in earlier.flat_map(|refund| &refund.lines) {
            if *removal == Removal::Cancelled {
                *ended.entry(item.line).or_default() += *units;
            }
        }
        let lines = self.lines.iter().filter_map(|line| {
            let id = line.item.line;
            let removed = known.get(&id).copied().unwrap_or_default();
            let ordered = json::quantity(line.quantity).ok()?;
            let open = ordered - removed.shipped - ended.get(&id).copied().unwrap_or(0);
            (open > 0).then(|| (id.to_string(), open))
        });
        parsing::reasons::out_of_stock(&self.id.to_string(), at, lines.collect())
    }

    fn shipments(&self) -> impl Iterator<Item = &Fulfillment> {
        self.fulfillments.iter().filter(|fulfillment| fulfillment.progress == Progress::Shipped)
    }

    /// The signs of an order that was imported after it had ended.
    fn history(&self) -> Option<History> {
        let refunds = self.refunds.iter().flatten().map(|refund| refund.version);
        self.marks.history(
            self.version,
            self.shipments().map(|fulfillment| fulfillment.version).chain(refunds).min(),
        )
    }

    /// The units of a line that needed no stock any more when the order was imported.
    fn gone_at_import(&self, line: &Line, history: History) -> i64 {
        if self.marks.is_cancelled() {
            return line.quantity;
        }
        let imported =
            self.shipments().filter(|fulfillment| fulfillment.version <= history.imported);
        let units = imported
            .flat_map(|fulfillment| &fulfillment.lines)
            .filter(|(item, _)| item.line == line.item.line);
        units.fold(0, |sum, (_, units)| sum.saturating_add(*units))
    }

    /// Adds up the units in refunds and shipments, by line.
    fn removed_units(&self) -> Result<BTreeMap<u64, RemovedUnits>, String> {
        let mut lines = BTreeMap::<u64, RemovedUnits>::new();
        for (item, quantity, removal) in
            self.refunds.iter().flatten().flat_map(|refund| &refund.lines)
        {
            let (line, units) = (lines.entry(item.line).or_default(), json::quantity(*quantity)?);
            line.refunded = line.refunded.saturating_add(units);
            if *removal == Removal::Cancelled {
                line.cancelled = line.cancelled.saturating_add(units);
            } else if *removal == Removal::NoRestock {
                line.not_restocked = line.not_restocked.saturating_add(units);
            }
        }
        for (item, quantity) in self.shipments().flat_map(|fulfillment| &fulfillment.lines) {
            let (line, units) = (lines.entry(item.line).or_default(), json::quantity(*quantity)?);
            line.shipped = line.shipped.saturating_add(units);
        }
        Ok(lines)
    }
}

impl Item {
    /// A line of which only the id is known.
    pub(super) const fn unknown(line: u64) -> Self {
        Self { line, variant: None, sku: None, tracked: true, is_gift_card: false }
    }

    /// Checks a SKU. An invalid SKU of an untracked item becomes `None`, so that its order can still be read.
    pub(super) fn sku_of(text: Option<&str>, tracked: bool) -> Result<Option<String>, String> {
        json::sku(text).or_else(|reason| if tracked { Err(reason) } else { Ok(None) })
    }

    fn listing(&self) -> Option<String> {
        self.variant.map(|variant| gid("ProductVariant", variant))
    }

    fn removal(&self, id: String, quantity: i64, removal: Removal) -> Result<RemovalLine, String> {
        Ok(RemovalLine {
            id,
            line: self.line.to_string(),
            listing: if self.tracked { self.listing() } else { None },
            sku: if self.tracked { self.sku.clone() } else { None },
            quantity: json::quantity(quantity)?,
            removal,
        })
    }
}

impl Line {
    /// The ordered units without those that an edit took out. Units were edited out if they are missing from the
    /// current quantity and no refund explains them. Shipped units cannot be among them, because only a return takes
    /// those out. Only a refund says that units were restocked, so these are written off.
    fn net_ordered(&self, removed_units: Option<RemovedUnits>) -> Result<i64, String> {
        let quantity = json::quantity(self.quantity)?;
        let (Some(current), Some(removed_units)) = (self.current, removed_units) else {
            return Ok(quantity);
        };
        let missing = quantity - json::quantity(current)?;
        let edited = missing.saturating_sub(removed_units.refunded).max(0);
        // The number is negative if refunded units had been shipped.
        let open = json::quantity(self.open.unwrap_or(0).max(0))?;
        let not_edited =
            removed_units.shipped.saturating_add(removed_units.cancelled).saturating_add(open);
        Ok((quantity - edited).max(not_edited.min(quantity)))
    }

    /// The units that will still be shipped, if the image, the refunds and the shipments do not tell: the order is
    /// cancelled, a refund without a restock may be of shipped units or of others, or the line was edited.
    fn remaining(
        &self,
        net_ordered: i64,
        removed_units: RemovedUnits,
        is_cancelled: bool,
    ) -> Option<i64> {
        let owed = (net_ordered - removed_units.shipped - removed_units.cancelled).max(0);
        let is_edited = net_ordered < self.quantity;
        if is_cancelled {
            return (owed > 0 || is_edited).then_some(0);
        }
        let is_unclear = removed_units.not_restocked > 0 && self.open.is_some();
        // Units on hold do not count as open.
        let units = self.open.unwrap_or(0).max(owed - removed_units.not_restocked).clamp(0, owed);
        (is_unclear || is_edited).then_some(units)
    }
}

impl Refund {
    /// The places to which units came back, by the id of the removal.
    pub(super) fn places(&self) -> impl Iterator<Item = (String, String)> {
        let id = |line: &u64| format!("refund {}/{line}/return", self.id);
        self.back_at.iter().map(move |(line, place)| (id(line), gid("Location", *place)))
    }

    /// The removal of the refunded units, or `None` if only money was refunded.
    pub(super) fn fact(self, order: u64) -> Result<Option<Fact>, String> {
        json::check_lines(self.lines.len())?;
        let mut lines = BTreeMap::<(u64, Removal), (Item, i64)>::new();
        for (item, quantity, removal) in
            self.lines.into_iter().filter(|(item, ..)| !item.is_gift_card)
        {
            let (_, sum) = lines.entry((item.line, removal)).or_insert((item, 0));
            *sum = sum.saturating_add(json::quantity(quantity)?);
        }
        let lines = lines.into_iter().map(|((line, removal), (item, quantity))| {
            let becomes = match removal {
                Removal::Cancelled => "cancel",
                Removal::Returned => "return",
                Removal::NoRestock | Removal::Fulfilled => "no_restock",
            };
            item.removal(format!("refund {}/{line}/{becomes}", self.id), quantity, removal)
        });
        removals(order, self.version, lines.collect::<Result<_, _>>()?)
    }
}

impl Fulfillment {
    /// The places from which units left, by the id of the removal.
    pub(super) fn places(&self) -> impl Iterator<Item = (String, String)> {
        let place = if self.progress == Progress::Shipped { self.left } else { None };
        let goods = self
            .lines
            .iter()
            .filter(|(item, _)| item.tracked || item.variant.is_some() && !item.is_gift_card);
        let lines: BTreeSet<u64> = goods.map(|(item, _)| item.line).collect();
        lines.into_iter().filter_map(move |line| {
            Some((format!("fulfillment {}/{line}", self.id), gid("Location", place?)))
        })
    }

    /// The removal of the shipped units. A cancelled shipment removes 0 units. `None` while the shipment has not
    /// left.
    pub(super) fn fact(self, order: u64) -> Result<Option<Fact>, String> {
        json::check_lines(self.lines.len())?;
        let mut lines = BTreeMap::<u64, (Item, i64)>::new();
        for (item, quantity) in self.lines.into_iter().filter(|(item, _)| !item.is_gift_card) {
            let (_, sum) = lines.entry(item.line).or_insert((item, 0));
            *sum = sum.saturating_add(json::quantity(quantity)?);
        }
        let lines = lines.into_iter().map(|(line, (item, quantity))| {
            let shipped = if self.progress == Progress::Shipped { quantity } else { 0 };
            item.removal(format!("fulfillment {}/{line}", self.id), shipped, Removal::Fulfilled)
        });
        let lines = lines.collect::<Result<_, _>>()?;
        if self.progress == Progress::Open {
            Ok(None)
        } else {
            removals(order, self.version, lines)
        }
    }
}

/// The places where lines were sold, shipped from or returned to, if any are known.
pub(super) fn places(places: impl Iterator<Item = (String, String)>) -> Option<Fact> {
    let places: Vec<(String, String)> = places.collect();
    (!places.is_empty()).then_some(Fact::Places(places))
}

#[expect(clippy::unnecessary_wraps, reason = "the last step of two functions that can fail")]
fn removals(order: u64, version: u64, lines: Vec<RemovalLine>) -> Result<Option<Fact>, String> {
    let order = order.to_string();
    Ok((!lines.is_empty()).then_some(Fact::Removals { order, version, lines }))
}

/// Reads what happened to refunded units. REST writes `cancel`, and GraphQL `CANCEL`.
pub(super) fn removal(restock_type: &str) -> Result<Removal, String> {
    match restock_type.to_ascii_lowercase().as_str() {
        "cancel" => Ok(Removal::Cancelled),
        // `legacy_restock` is deprecated, but old refunds still have it. The units were restocked, whether they had
        // been shipped or not.
        "return" | "legacy_restock" => Ok(Removal::Returned),
        "no_restock" => Ok(Removal::NoRestock),
        _ => Err(format!("restock_type {:?} is unknown", json::shortened(restock_type))),
    }
}

/// The progress that a shipment's status stands for. `open` and `pending` are deprecated.
pub(super) fn progress(status: &str) -> Result<Progress, String> {
    match status.to_ascii_lowercase().as_str() {
        "success" => Ok(Progress::Shipped),
        "cancelled" => Ok(Progress::Cancelled),
        "error" | "failure" | "open" | "pending" => Ok(Progress::Open),
        _ => Err(format!("the fulfillment status {:?} is unknown", json::shortened(status))),
    }
}
