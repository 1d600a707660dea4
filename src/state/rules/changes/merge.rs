//! Merges a SKU into another. A rename is a merge into a SKU that is new.
//!
//! One command moves the stock together with the listings, so no channel is told another quantity in between. The units
//! leave the old name and arrive under the new one as movements, so levels stay the sums of their movements.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;

use records::skus::sides::MergeSide;

use crate::allocation::Mode;
use crate::engine::dues::IndexEntries;
use crate::engine::order_index::OrderSet;
use crate::engine::{Engine, Work};
use crate::limits::{LISTINGS_ON_CHANNEL_MAX, NAME_LEN_MAX, RENAMES_MAX};
use crate::listing::{Listing, ListingId, ListingKey};
use crate::names::trimmed;
use crate::skus::renames::CAUSE;
use crate::skus::{PreviousSku, SkuMerge, SkuTexts, TextSource};
use crate::stock::Stock;
use crate::stock::booking::NewMovement;
use crate::stock::kits::Kits;
use crate::stock::reservation::{Reservation, ReservedLine};
use crate::stock::sides::merged_counts;
use crate::stock::stockless::movements_of;
use crate::{Data, Id};

fn names(reservation: &Reservation, sku: &str) -> bool {
    let has =
        |line: &ReservedLine| line.sku == sku || line.parts.iter().any(|(part, _)| part == sku);
    reservation.lines.iter().any(has)
}

/// A merge that is possible.
struct MergePlan {
    from: Id,
    into: Id,
    /// Both SKUs as they were. A new one has the default.
    source: Arc<Stock>,
    target: Arc<Stock>,
    is_rename: bool,
    /// The key that each listing gets.
    keys: BTreeMap<ListingKey, ListingKey>,
    /// The source and the target, if each keeps its counts.
    sides: Option<Box<[MergeSide; 2]>>,
}

impl Data {
    /// Finds a free key for each listing of a SKU among those of another.
    fn keys_in(
        &self,
        source: &Stock,
        target: &Stock,
    ) -> Result<BTreeMap<ListingKey, ListingKey>, String> {
        let mut taken: BTreeSet<ListingKey> = target.listings.keys().collect();
        let mut keys = BTreeMap::new();
        for key in source.listings.keys() {
            let channel = key.channel();
            let is_erp = self.channels.get(channel).is_some_and(|channel| {
                channel.definition.shows_on_hand() && channel.definition.receives_pushes()
            });
            if is_erp && target.listings.keys().any(|other| other.channel() == channel) {
                return Err(alloc::format!(
                    "both have a product in {channel:?}, and each would be set to the stock of both: take one of \
                     these listings out first"
                ));
            }
            let further =
                (2..=LISTINGS_ON_CHANNEL_MAX).map(|slot| ListingKey::further(channel, slot));
            let free =
                core::iter::once(key.clone()).chain(further).find(|key| !taken.contains(key));
            let free = free.ok_or_else(|| {
                alloc::format!(
                    "together they have more than {LISTINGS_ON_CHANNEL_MAX} listings on {channel:?}: take some out first"
                )
            })?;
            taken.insert(free.clone());
            keys.insert(key.clone(), free);
        }
        Ok(keys)
    }

    /// The kits after a merge, or the reason why the stock of both does not go together.
    fn kits_after(&self, plan: &MergePlan) -> Result<Kits, String> {
        let MergePlan { from, into, source, target, .. } = plan;
        let is_kit = |sku: &str| self.kits.components(sku).is_some();
        if !plan.is_rename {
            let pairs = [(from, into, target), (into, from, source)];
            for (one, other, stock) in pairs {
                if is_kit(one) && (!stock.is_empty() || self.escrow.skus.get(other).is_some()) {
                    return Err(types::errors::merge_bundle_with_stock(one, other));
                } else if self.is_stockless(one) && !stock.status.is_stockless {
                    return Err(types::errors::merge_stockless(one, other));
                }
            }
        }
        let mut sum = Stock::clone(target);
        for (location, level) in source.levels.iter() {
            for (kind, units, reference) in movements_of(&level, 1) {
                let recorded = sum.levels.record_amount(kind, units, &location, None, reference);
                recorded
                    .map_err(|rejection| alloc::format!("at {location}: {}", rejection.reason()))?;
            }
        }
        let mut kits = self.kits.clone();
        let merged = kits.merge(from, into);
        merged.map_err(|reason| {
            alloc::format!("{reason}; {}", types::errors::ErrorCode::MergeBreaksBundle.text())
        })?;
        Ok(kits)
    }
}

impl Engine {
    /// Renames a SKU, or merges it into another: all of it or nothing. A repeated request changes nothing.
    pub fn merge_sku(&mut self, work: &mut Work, request: &SkuMerge) -> Result<(), String> {
        let Some(plan) = self.plan_merge(request, work.stamp.index)? else { return Ok(()) };
        let kits = self.data.kits_after(&plan)?;
        let MergePlan { from, into, source, .. } = &plan;
        // The old components of a kit lose the exposure of its listings.
        for related in self.data.kits.related(from) {
            work.touch(&related, None);
        }
        self.data.replace_kits(kits);
        self.carry_settings(work, &plan);
        self.carry_levels(work, &plan);
        self.carry_listings(work, &plan);

        let newest = self.data.remove_sku(from).map_or(0, |stock| stock.newest);
        self.overlaps.change(source.overlap, 0);
        self.short.remove(from);
        self.journal.merged.extend([from.clone(), into.clone()]);
        let earlier = self.data.names.renames.last();
        let previous = PreviousSku { name: from.clone(), newest, sides: plan.sides.clone() };
        self.data.rename_sku(work.stamp.index, previous, into);
        if !plan.is_rename {
            self.data.keep_merged_costs(work.stamp.index, from, source);
        }
        self.data.merge_receipts(from, into, work.stamp);
        self.follow_owed(from, earlier);
        self.follow_policies(work, into, earlier);
        self.merge_stocktake_lines(work, from, into, plan.is_rename);
        if !plan.is_rename {
            work.shares.full.insert(into.clone());
            // If either SKU was counted, resume the listings of the other one that waited for a count.
            for location in self.stock_mut(into).levels.keys().collect::<Vec<_>>() {
                self.record_counted(work, into, &location);
            }
        }
        work.touch(into, None);
        Ok(())
    }

    /// Returns `None` if the merge is done already.
    fn plan_merge(&self, request: &SkuMerge, index: u64) -> Result<Option<MergePlan>, String> {
        let (data, is_rename) = (&self.data, request.is_rename);
        if data.names.renames.count >= RENAMES_MAX {
            return Err(alloc::format!(
                "{RENAMES_MAX} SKUs were renamed already, which is the most"
            ));
        }
        let from = data.sku_named(&request.from);
        let new = trimmed(&request.into);
        let into = if is_rename {
            data.names.skus.find(new).unwrap_or(new)
        } else {
            data.sku_named(&request.into)
        };
        let source =
            data.stock.get(from).ok_or_else(|| alloc::format!("there is no SKU {from:?}"))?;
        if from == into {
            let is_repeated = request.from != request.into;
            return is_repeated.then_some(None).ok_or_else(|| "both names are the same".into());
        }
        let target = match (data.stock.get(into), is_rename) {
            (Some(target), false) => Arc::clone(target),
            (None, true) if (1..=NAME_LEN_MAX).contains(&into.len()) => Arc::default(),
            (None, true) => return Err(alloc::format!("a SKU has 1 to {NAME_LEN_MAX} bytes")),
            (None, false) => {
                return Err(types::errors::merge_target_missing(into, from));
            }
            (Some(_), true) => {
                return Err(types::errors::sku_exists(into));
            }
        };
        data.check_no_quotas(from)?;
        let is_held = |id: &&String| {
            data.reservations.get(*id).is_some_and(|reservation| names(reservation, from))
        };
        if let Some(id) = self.escrowed.iter().map(|(_, id)| id).find(is_held) {
            return Err(alloc::format!(
                "a node holds {from:?} from its quota, for the reservation {id:?}: confirm or release that first"
            ));
        }
        let keys = data.keys_in(source, &target)?;
        let (from, into, source) = (from.into(), into.into(), Arc::clone(source));
        // Each side of a merge keeps its own stock counts.
        let sides = (!is_rename).then(|| {
            let skus = [(&from, &source), (&into, &target)];
            Box::new(skus.map(|(sku, stock)| self.merge_side(sku, stock, index)))
        });
        Ok(Some(MergePlan { from, into, source, target, is_rename, keys, sides }))
    }

    /// The SKU that stays keeps its settings and texts, and gets those that it lacks.
    fn carry_settings(&mut self, work: &mut Work, plan: &MergePlan) {
        let MergePlan { from, into, source, .. } = plan;
        let stock = self.stock_mut(into);
        let margins = source.margins.get();
        stock.margins.change(|own| own.low_at = own.low_at.or(margins.low_at));
        if stock.past_costs.is_none() && stock.margins.get().unit_cost().is_none() {
            stock.past_costs.clone_from(&source.past_costs);
        }
        if plan.is_rename {
            stock.margins.change(|own| own.backorder = margins.backorder);
            stock.status = source.status;
        }
        self.change_cost(into, |own| {
            own.cost = own.cost.or(margins.cost);
            own.shop_cost = own.shop_cost.or(margins.shop_cost);
        });
        let mut texts = self.data.texts(into);
        for (text, other) in texts.all_mut().into_iter().zip(self.data.texts(from).into_all()) {
            let wins = other.source == TextSource::Person && text.source != TextSource::Person;
            if wins || text.text.is_empty() {
                *text = other;
            }
        }
        self.put_texts(work, from, &SkuTexts::default());
        self.put_texts(work, into, &texts);
    }

    fn carry_levels(&mut self, work: &mut Work, plan: &MergePlan) {
        let MergePlan { from, into, source, target, .. } = plan;
        work.record(&self.data, from, source);
        work.record(&self.data, into, target);
        let how = if plan.is_rename { "was renamed to" } else { "was merged into" };
        let reason = alloc::format!("{from} {how} {into}");
        for (location, level) in source.levels.iter() {
            for (sku, sign) in [(from, -1), (into, 1)] {
                for (kind, units, reference) in movements_of(&level, sign) {
                    let movement = NewMovement {
                        reference: reference.map(ToString::to_string),
                        reason: Some(&reason),
                        ..NewMovement::new(work, kind, sku, 0, &location, CAUSE).of_amount(units)
                    };
                    // `kits_after` has checked that the merged level takes these units.
                    let _ = self.write_lines(work, &movement);
                }
            }
            let own = target.levels.get(location.as_str());
            let is_doubted = own.iter().chain([&level]).any(|side| self.data.needs_count(side));
            let mut sum = self.stock_mut(into).levels.entry(&location);
            if let Some((own, sides)) = own.zip(plan.sides.as_deref()) {
                sum.doubted = if is_doubted { work.stamp.index } else { 0 };
                sum.is_counted |= level.is_counted;
                sum.unfound += level.unfound;
                sum.unfound_at = sum.unfound_at.max(level.unfound_at);
                sum.put_counts(merged_counts(sides, &level, &own));
                match (&mut sum.compared, level.compared) {
                    (Some(compared), Some(more)) => compared.add_followed(&more),
                    (compared @ None, more) => *compared = more,
                    (Some(_), None) => {}
                }
                match (&mut sum.erp, level.erp) {
                    (Some(erp), Some(more)) => erp.add(&more),
                    (erp @ None, more) => *erp = more,
                    (Some(_), None) => {}
                }
            } else {
                *sum = level;
            }
        }
        work.record_merged(from, into, plan.is_rename);
    }

    /// Moves the listings with all that is known of them, their drifts, and the units that they hold.
    fn carry_listings(&mut self, work: &Work, plan: &MergePlan) {
        let MergePlan { from, into, keys, .. } = plan;
        let none = IndexEntries::of(&Listing::default());
        for (old, new) in keys {
            let old = ListingId { key: old.clone(), sku: from.clone() };
            let new = ListingId { key: new.clone(), sku: into.clone() };
            let mut listing = self.change_listing(&old, core::mem::take).unwrap_or_default();
            self.dues.change(&old, none, IndexEntries::default());
            // The outcome of a push will come under the old name. So the listing is read, as after a lost answer.
            listing.mark_push_lost(work.stamp.now);
            self.stock_mut(into).listings.insert(&new.key, &Listing::default());
            self.dues.change(&new, IndexEntries::default(), none);
            self.change_listing(&new, |empty| *empty = listing);
        }
        let moved = |key: &ListingKey| ListingId {
            key: keys.get(key).unwrap_or(key).clone(),
            sku: into.clone(),
        };
        let drifts = self.data.drifts.by_listing.entries().iter().filter(|(id, _)| id.sku == *from);
        for (id, drift) in drifts.map(|(id, drift)| (id.clone(), *drift)).collect::<Vec<_>>() {
            self.data.forget_drift(&id);
            // The next poll compares an ERP with the stock of both.
            if plan.is_rename || id.key.location().is_none() {
                self.data.move_drift(&moved(&id.key), drift);
            }
        }
        self.data.move_holds(from, moved);
    }

    /// Rewrites the reservations, and the orders that are open or that an ERP has yet to get.
    fn follow_owed(&mut self, from: &str, earlier: u64) {
        let sets = [OrderSet::OpenOf(from), OrderSet::Undelivered, OrderSet::DeliveryWaits];
        let orders = sets.into_iter().flat_map(|set| self.orders_in(set));
        for order_id in orders.map(|(order_id, _)| order_id.clone()).collect::<BTreeSet<_>>() {
            if let Some(order) = self.order(&order_id) {
                self.put_order(order_id, &order);
            }
        }
        let ids = self
            .data
            .reservations
            .entries()
            .iter()
            .filter(|(_, reservation)| names(reservation, from));
        for id in ids.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.data.rename_reserved_skus(&id, earlier);
        }
    }

    fn follow_policies(&mut self, work: &Work, into: &Id, earlier: u64) {
        let mut policies = self.data.policies.clone();
        self.data.names.renames.follow_policies(&mut policies, earlier);
        if policies != self.data.policies {
            self.data.replace_policies(policies, work.stamp.index);
        }
        // The new name may match another pattern, and only a split SKU has shares.
        if self.data.policy_of(into).is_none_or(|policy| policy.mode != Mode::Split) {
            for key in self.stock_mut(into).listings.keys().collect::<Vec<_>>() {
                self.change_listing(&ListingId { key, sku: into.clone() }, |listing| {
                    listing.allocated = 0;
                });
            }
        }
    }
}
