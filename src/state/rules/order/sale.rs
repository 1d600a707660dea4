//! One sale that several channels report: an order, and the copies that apps made of it in other shops.
//!
//! Each channel's orders are added up by SKU. The sale has the most units that any channel calls ordered, shipped and
//! returned. These units are divided among the lines, and each line books its part. So they count once, leave with the
//! first shipment, and stay committed until every channel has cancelled them.
//!
//! An ERP knows what has really left. Once it has shipped for the sale and has nothing left to ship of a SKU, its units
//! are those of the sale, also if they are fewer.
//!
//! To *book* is to record movements in the ledger. A *closing* is a person's decision on a line's
//! open units. *Other goods* are a SKU that a line had besides its current one. A *sum* is a list
//! of locations that a channel shows as one quantity.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use records::order::sale::SaleUnits;
use types::erp::LineRemainders;

use super::{CloseAs, Closing, Order, OrderId, OrderLine, RecordedUnitsByKind};
use crate::Amount;
use crate::allocation::sums::is_sum;
use crate::stock::kits::Parts;

pub use records::order::sale::LinePart;

/// A line of one of the orders of a sale.
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
struct SaleLine<'a> {
    channel: &'a str,
    is_copy: bool,
    /// True if it is a copy whose location is known. A channel with several places names that only later.
    is_placed_copy: bool,
    /// True if its channel has named the location of a shipment.
    has_placed_shipment: bool,
    /// Its location; `None` for a line at a sum that has drawn from none, and so can follow the others.
    location: Option<String>,
    /// True if some of its units are at another location than the line.
    is_spread: bool,
    /// The units that its channel reports, with the decisions of persons.
    own: SaleUnits,
    /// The units that it books besides its part: see [`set_other_goods_aside`].
    aside: SaleUnits,
    /// The units of `own` that its channel wrote off.
    written_off: i64,
    /// The parts of units that an ERP reports besides `own`.
    remainders: LineRemainders,
    /// Set if the line is an ERP's: true if the warehouse is done with it.
    is_final: Option<bool>,
    line: &'a mut OrderLine,
}

impl SaleLine<'_> {
    /// Its wanted, shipped and returned amounts.
    fn amounts(&self) -> [Amount; 3] {
        let (own, LineRemainders { wanted, shipped, returned }) = (self.own, self.remainders);
        [wanted + own.net_ordered, shipped + own.shipped, returned + own.returned]
    }

    /// Apps cancel a copy without a restock when its original is cancelled. The original says what became of the units.
    fn ignore_copied_write_off(&mut self) {
        if self.is_copy {
            let units = core::mem::take(&mut self.written_off);
            self.own.net_ordered -= units;
            self.own.shipped -= units;
        }
    }

    /// Takes as much of these amounts off the line as it has, and leaves the rest in them.
    fn give_up(&mut self, rest: &mut [Amount; 3]) {
        let (own, LineRemainders { wanted, shipped, returned }) =
            (&mut self.own, &mut self.remainders);
        let all = [
            (&mut own.net_ordered, wanted),
            (&mut own.shipped, shipped),
            (&mut own.returned, returned),
        ];
        for ((units, remainder), rest) in all.into_iter().zip(rest) {
            let has = *remainder + *units;
            let left = (has - *rest).positive();
            *rest -= has - left;
            *units = left.floor().min((*units).max(0));
            *remainder = left - *units;
        }
    }
}

/// The number of kits for which an ERP reports an amount of a component. It may have rounded a part of a unit down, by half a step.
fn kits_in(amount: Amount, each: Amount) -> i64 {
    if each.is_whole() {
        amount.div_floor(each)
    } else {
        (amount * 2 + each.min(Amount::ERP_STEP)).div_floor(each * 2)
    }
}

/// The units that an ERP reports of a SKU.
#[derive(Clone, Copy)]
struct ErpUnits {
    units: SaleUnits,
    is_final: bool,
}

impl ErpUnits {
    /// Adds up an ERP's lines; `None` if there are none.
    fn of(lines: &[SaleLine<'_>]) -> Option<Self> {
        let from_line =
            |line: &SaleLine<'_>| Some(Self { units: line.own, is_final: line.is_final? });
        lines.iter().filter_map(from_line).reduce(|one, other| one.with(other, i64::saturating_add))
    }

    fn with(self, other: Self, combine: fn(i64, i64) -> i64) -> Self {
        let units = self.units.with(other.units, combine);
        Self { units, is_final: self.is_final && other.is_final }
    }
}

/// Sets the parts of all lines of one sale's orders. `has_places` tells channels with several places.
pub(crate) fn divide(orders: &mut [(OrderId, Order)], has_places: impl Fn(&str) -> bool) {
    pass_on_recipes(orders);
    pass_on_cancellations(orders);
    pass_on_closings(orders);
    let mut by_sku: BTreeMap<String, Vec<SaleLine<'_>>> = BTreeMap::new();
    for (OrderId { channel, .. }, order) in orders {
        let mut remainders =
            order.erp.as_ref().map(|erp| erp.remainders.clone()).unwrap_or_default();
        for (id, line) in &mut order.lines {
            let own = line.decided(order.complete_version);
            let Some(sku) = line.sku.clone() else {
                if let Some(part) = &mut line.part {
                    part.due = own;
                }
                continue;
            };
            let spread = order.places.get(id);
            let took_over = spread.is_some_and(|at| at.took_over);
            let is_placed = !has_places(channel)
                || took_over
                || spread.is_some_and(|at| !at.assigned.is_empty())
                || own.fulfilled > 0;
            let location = match spread.map(|at| at.drawn.as_slice()).unwrap_or_default() {
                [] if is_sum(&line.location) => None,
                [drawn] => Some(drawn.location.clone()),
                _ => Some(line.location.clone()),
            };
            let is_away = |units| spread.is_some_and(|at| !at.target_units(line, units).is_empty());
            // A return to the location of a shipment would hide both.
            let unreturned = RecordedUnitsByKind { returned: 0, ..own };
            let remainders =
                line.listing.as_ref().and_then(|id| remainders.remove(id)).unwrap_or_default();
            let is_open = own.net().0 > 0 || remainders.wanted > remainders.shipped;
            by_sku.entry(sku).or_default().push(SaleLine {
                location,
                channel,
                is_copy: order.is_copy,
                is_placed_copy: order.is_copy && is_placed,
                has_placed_shipment: spread.is_some_and(|at| at.has_shipment(line)),
                is_spread: took_over || is_away(own) || is_away(unreturned),
                own: SaleUnits::of(own),
                aside: SaleUnits::default(),
                written_off: line.written_off(order.complete_version).min(own.fulfilled),
                is_final: order.erp.as_ref().map(|erp| erp.has_shipped && !is_open),
                remainders,
                line,
            });
        }
    }
    set_other_goods_aside(&mut by_sku);
    let kit_of = |lines: &[SaleLine<'_>]| {
        let kit = lines.iter().find(|line| !line.line.parts.is_empty())?;
        Some((kit.line.sku.clone()?, kit.line.parts.clone()))
    };
    for (kit, parts) in by_sku.values().filter_map(|lines| kit_of(lines)).collect::<Vec<_>>() {
        let lines = by_sku.remove(&kit).unwrap_or_default();
        let in_shops = take_copied_kits(&mut by_sku, &parts, &lines);
        let in_erp =
            ErpUnits::of(&lines).or_else(|| take_kits(&mut by_sku, &parts, reported_max(&lines)));
        divide_sku(lines, in_erp, in_shops);
    }
    for lines in by_sku.into_values() {
        let in_erp = ErpUnits::of(&lines);
        divide_sku(lines, in_erp, SaleUnits::default());
    }
}

/// A line books the units that it shipped as other goods. Another channel may report them as lines of these goods, as the
/// delivery in an ERP does. Takes them out of the division on both sides, so that they count once.
fn set_other_goods_aside(by_sku: &mut BTreeMap<String, Vec<SaleLine<'_>>>) {
    let mut changed = Vec::new();
    for (sku, lines) in by_sku.iter() {
        for (position, line) in lines.iter().enumerate() {
            for (other, units) in line.line.shipped_as_others(line.own.shipped) {
                let returned = (units - other.shipped).min(line.own.returned).max(0);
                let is_named = by_sku.contains_key(&other.sku);
                let parts = if is_named {
                    alloc::vec![(other.sku.clone(), Amount::ONE)]
                } else {
                    other.takes()
                };
                let units = SaleUnits { returned, ..SaleUnits::all(units) };
                changed.push((sku.clone(), position, line.channel, parts, units));
            }
        }
    }
    for (sku, position, channel, parts, mut units) in changed {
        for (part, each) in &parts {
            let lines = by_sku.get(part).map(Vec::as_slice).unwrap_or_default();
            let own = by_channel(lines).get(channel).map_or(0, |sale_units| sale_units.net_ordered);
            let parts: Amount = lines.iter().map(|line| line.remainders.wanted).sum();
            units = units.with(
                SaleUnits::all(kits_in(parts + reported_max(lines).net_ordered - own, *each)),
                i64::min,
            );
        }
        let Some(line) = by_sku.get_mut(&sku).and_then(|lines| lines.get_mut(position)) else {
            continue;
        };
        units = units.with(line.own, i64::min);
        line.own = line.own.with(units, i64::saturating_sub);
        line.aside = line.aside.with(units, i64::saturating_add);
        for (part, each) in &parts {
            let (all, mut rests) = (units.of_component(*each), BTreeMap::new());
            for line in
                by_sku.get_mut(part).into_iter().flatten().filter(|line| line.channel != channel)
            {
                line.give_up(rests.entry(line.channel).or_insert(all));
                line.written_off = line.written_off.min(line.own.shipped);
            }
        }
    }
}

/// An ERP reports a kit as its components. Takes whole kits, up to the wanted ones, off its lines, and returns them.
fn take_kits(
    by_sku: &mut BTreeMap<String, Vec<SaleLine<'_>>>,
    parts: &Parts,
    net_ordered: SaleUnits,
) -> Option<ErpUnits> {
    let mut kits = ErpUnits { units: SaleUnits::all(net_ordered.net_ordered), is_final: true };
    for (part, each) in parts {
        let (lines, mut sums) = (by_sku.get(part)?, [Amount::ZERO; 3]);
        for line in lines.iter().filter(|line| line.is_final.is_some()) {
            sums.iter_mut().zip(line.amounts()).for_each(|(sum, more)| *sum += more);
        }
        let [net_ordered, shipped, returned] = sums.map(|sum| kits_in(sum, *each));
        let units = SaleUnits { net_ordered, shipped, returned };
        kits = kits.with(ErpUnits { units, ..ErpUnits::of(lines)? }, i64::min);
    }
    for (part, each) in parts {
        let mut rest = kits.units.of_component(*each);
        for line in by_sku.get_mut(part)?.iter_mut().filter(|line| line.is_final.is_some()) {
            line.give_up(&mut rest);
        }
    }
    Some(kits)
}

/// An app may copy a kit into a shop as its components. Takes the components of `kit_lines` off the lines of each shop that
/// lacks these kits, and returns the most kits that such a shop reports.
fn take_copied_kits<'a>(
    by_sku: &mut BTreeMap<String, Vec<SaleLine<'a>>>,
    parts: &Parts,
    kit_lines: &[SaleLine<'a>],
) -> SaleUnits {
    let (as_kits, ordered) = (by_channel(kit_lines), reported_max(kit_lines).net_ordered);
    let has_original = kit_lines.iter().any(|line| !line.is_copy);
    let components = parts.iter().filter_map(|(part, _)| by_sku.get(part)).flatten();
    let shops: BTreeSet<&'a str> =
        components.filter(|line| line.is_final.is_none()).map(|line| line.channel).collect();
    let mut reported = SaleUnits::default();
    for shop in shops {
        let own = as_kits.get(shop).copied();
        let lacking = ordered - own.unwrap_or_default().net_ordered;
        // A copy may omit a component that its shop does not sell.
        let mut kits = SaleUnits::all(lacking);
        for (part, each) in parts {
            let lines = by_sku.get_mut(part).into_iter().flatten();
            let units = lines.filter(|line| line.channel == shop).map(|line| {
                if has_original && own.is_none() {
                    line.ignore_copied_write_off();
                }
                line.own
            });
            if let Some(sum) = units.reduce(|sum, more| sum.with(more, i64::saturating_add)) {
                let [net_ordered, shipped, returned] =
                    sum.of_component(Amount::ONE).map(|amount| amount.div_floor(*each));
                kits = kits.with(SaleUnits { net_ordered, shipped, returned }, i64::min);
            }
        }
        for (part, each) in parts {
            // A shop's lines have whole units, so a part of one stays on its line.
            let covered = SaleUnits { net_ordered: lacking, ..kits }.of_component(*each);
            let mut rest = covered.map(|amount| Amount::ONE * amount.floor());
            for line in
                by_sku.get_mut(part).into_iter().flatten().filter(|line| line.channel == shop)
            {
                line.give_up(&mut rest);
                line.written_off = line.written_off.min(line.own.shipped);
            }
        }
        if lacking > 0 {
            reported =
                reported.with(kits.with(own.unwrap_or_default(), i64::saturating_add), i64::max);
        }
    }
    reported
}

/// The units of each channel.
fn by_channel<'a>(lines: &[SaleLine<'a>]) -> BTreeMap<&'a str, SaleUnits> {
    let mut by_channel: BTreeMap<&str, SaleUnits> = BTreeMap::new();
    for line in lines {
        let sum = by_channel.entry(line.channel).or_default();
        *sum = sum.with(line.own, i64::saturating_add);
    }
    by_channel
}

/// The most units that any channel reports.
fn reported_max(lines: &[SaleLine<'_>]) -> SaleUnits {
    by_channel(lines)
        .into_values()
        .fold(SaleUnits::default(), |max, sale_units| max.with(sale_units, i64::max))
}

/// Gives lines that are new in a sale the components that its kits were sold with.
fn pass_on_recipes(orders: &mut [(OrderId, Order)]) {
    let is_new = |line: &OrderLine| line.moved == RecordedUnitsByKind::default();
    let lines = orders.iter().flat_map(|(_, order)| order.lines.values());
    let kits = lines.filter(|line| !is_new(line) && !line.parts.is_empty());
    let sold: BTreeMap<_, _> = kits.map(|line| (line.sku.clone(), line.parts.clone())).collect();
    for line in orders.iter_mut().flat_map(|(_, order)| order.lines.values_mut()) {
        if let Some(parts) = sold.get(&line.sku)
            && is_new(line)
        {
            line.parts.clone_from(parts);
        }
    }
}

/// Gives orders that are new in a sale a person's cancellation of it, if they were placed before that. It would have closed them
/// too, had they arrived in time.
fn pass_on_cancellations(orders: &mut [(OrderId, Order)]) {
    let mut cancelled: BTreeMap<String, Closing> = BTreeMap::new();
    for line in orders.iter().flat_map(|(_, order)| order.lines.values()) {
        let last = line.part.as_ref().and_then(|part| part.closings.last());
        let closing = last.filter(|closing| closing.outcome == CloseAs::Cancelled);
        cancelled.extend(line.sku.clone().zip(closing.copied()));
    }
    let is_new = |order: &Order| order.lines.values().all(|line| line.part.is_none());
    for (_, order) in orders.iter_mut().filter(|(_, order)| is_new(order)) {
        let placed = order.placed_at();
        for line in order.lines.values_mut() {
            let closing = line.sku.as_ref().and_then(|sku| cancelled.get(sku));
            if let Some(closing) = closing.filter(|closing| placed <= closing.time) {
                line.take_closing(*closing, order.complete_version);
            }
        }
    }
}

/// Gives lines that are new in a sale the decisions that its units have left the stock on hand already. Otherwise such a
/// line would take them a second time.
fn pass_on_closings(orders: &mut [(OrderId, Order)]) {
    let mut gone: BTreeMap<String, Closing> = BTreeMap::new();
    for line in orders.iter().flat_map(|(_, order)| order.lines.values()) {
        let mut closings = line.part.iter().flat_map(|part| &part.closings);
        let closing =
            closings.find(|closing| matches!(closing.outcome, CloseAs::Counted | CloseAs::Booked));
        gone.extend(line.sku.clone().zip(closing.copied()));
    }
    for (_, order) in orders {
        for line in order.lines.values_mut().filter(|line| line.part.is_none()) {
            let Some(closing) = line.sku.as_ref().and_then(|sku| gone.get(sku)) else { continue };
            line.take_closing(*closing, order.complete_version);
        }
    }
}

/// Sets the part of each line of one SKU.
///
/// The lines take the sale's units in turn, each up to its own ordered units. If their locations
/// differ, the line that best knows where the units are comes first; otherwise the one that has
/// booked the most. `as_components` has the kits that shops report as their components.
fn divide_sku(mut lines: Vec<SaleLine<'_>>, in_erp: Option<ErpUnits>, as_components: SaleUnits) {
    if lines.iter().any(|line| !line.is_copy) {
        lines.iter_mut().for_each(SaleLine::ignore_copied_write_off);
    }
    let (by_channel, by_lines) = (by_channel(&lines), reported_max(&lines));
    let max = by_lines.with(as_components, i64::max);
    let mut rest = match in_erp {
        Some(ErpUnits { units, is_final: true }) => {
            SaleUnits { returned: units.returned.max(max.returned.min(units.shipped)), ..units }
        }
        Some(ErpUnits { units, is_final: false }) => max.with(units, i64::max),
        None => max,
    };
    // Lines of a kit book the returns that other channels report of its components.
    let mut unclaimed = (rest.returned - by_lines.returned).max(0);
    let locations: BTreeSet<&String> = lines.iter().flat_map(|line| &line.location).collect();
    let is_apart = locations.len() > 1 || lines.iter().any(|line| line.is_spread);
    if is_apart {
        // The channel that ships knows where the units are. Orders are copied to where they are packed.
        let shipped =
            |line: &SaleLine<'_>| by_channel.get(line.channel).map(|sale_units| sale_units.shipped);
        lines.sort_by_key(|line| {
            let is_final = line.is_final == Some(true);
            Reverse((
                is_final,
                line.has_placed_shipment,
                shipped(line),
                line.is_placed_copy,
                !line.is_copy,
            ))
        });
    } else {
        // The line that has booked the units keeps them, which saves movements.
        lines.sort_by_key(|line| {
            (Reverse(SaleUnits::of(line.line.moved).net_ordered), line.is_copy)
        });
    }
    // A line that has recorded a return keeps that return.
    let keep = |line: &mut SaleLine<'_>| {
        let recorded = if is_apart { 0 } else { line.line.part_mut().due.returned };
        let retained = recorded.min(line.own.returned).min(rest.returned);
        (rest.returned, line.own.returned) =
            (rest.returned - retained, line.own.returned - retained);
        retained
    };
    let retained: Vec<i64> = lines.iter_mut().map(keep).collect();
    for (SaleLine { own, aside, line, .. }, retained) in lines.into_iter().zip(retained) {
        let net_ordered = own.net_ordered.min(rest.net_ordered);
        let returned = (own.returned + core::mem::take(&mut unclaimed)).min(rest.returned);
        let part = SaleUnits { net_ordered, shipped: net_ordered.min(rest.shipped), returned };
        rest = rest.with(part, i64::saturating_sub);
        let part = SaleUnits { returned: returned + retained, ..part };
        line.part_mut().due = part.with(aside, i64::saturating_add).movements();
    }
}
