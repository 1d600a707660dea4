//! Invariants of the state, one function each. Tests and the simulator call them; so may `verify`.
//!
//! A *level* is the stock of a SKU at a location, and a *movement* is a ledger line that changes
//! it. A *split* SKU gives each listing its own *share* of the stock. *Exposure* is the units that
//! listings may still sell. Labels such as `I1` are those under which the simulator reports a
//! violation.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::Amount;
use crate::allocation::Mode;
use crate::allocation::sums::is_sum;
use crate::engine::Engine;
use crate::engine::data::Data;
use crate::engine::order_index::{OrderIndex, OrderSet};
use crate::ledger::{Level, Movement, MovementKind};
use crate::links::catalogue::{LinkState, Presence};
use crate::names::ItemId;
use crate::order::{LineUnits, Order, OrderId};
use crate::queue::MessageId;

/// Sums of movements, by SKU and location: on hand, committed, reserved, escrowed.
#[derive(Clone, Debug, Default)]
pub struct Sums(BTreeMap<String, BTreeMap<String, [i64; 4]>>);

impl Sums {
    pub fn add(&mut self, movement: &Movement) {
        let Movement { kind, quantity, sku, location, .. } = movement;
        let change = match kind {
            MovementKind::Sale => [0, *quantity, 0, 0],
            MovementKind::Cancellation => [0, -quantity, 0, 0],
            MovementKind::Fulfilment => [-quantity, -quantity, 0, 0],
            MovementKind::Return | MovementKind::Receipt | MovementKind::Adjustment => {
                [*quantity, 0, 0, 0]
            }
            MovementKind::Incoming => [0, 0, 0, 0],
            MovementKind::Transfer => [-quantity, 0, 0, 0],
            MovementKind::Hold => [0, 0, *quantity, 0],
            MovementKind::Release => [0, 0, -quantity, 0],
            MovementKind::Grant => [0, 0, 0, *quantity],
            MovementKind::Surrender => [0, 0, 0, -quantity],
        };
        // Copy the names only for the first movement of a place: there may be very many movements.
        if !self.0.get(sku).is_some_and(|places| places.contains_key(location)) {
            self.0.entry(sku.clone()).or_default().insert(location.clone(), [0; 4]);
        }
        let sum = self.0.get_mut(sku).and_then(|places| places.get_mut(location));
        for (sum, change) in sum.into_iter().flatten().zip(change) {
            *sum += change;
        }
    }
}

impl<'a> FromIterator<&'a Movement> for Sums {
    fn from_iter<T: IntoIterator<Item = &'a Movement>>(movements: T) -> Self {
        let mut sums = Self::default();
        movements.into_iter().for_each(|movement| sums.add(movement));
        sums
    }
}

/// Levels are the sums of their movements (I2). `sums` must contain all movements.
pub fn levels_are_sums(data: &Data, mut sums: Sums) -> Result<(), String> {
    let is_carried_off =
        |sku: &str, sum: &[i64; 4]| *sum == [0; 4] && data.names.renames.was_given_up(sku);
    for (sku, stock) in data.stock.iter() {
        let mut by_location = sums.0.remove(sku.as_str()).unwrap_or_default();
        for (location, level) in stock.levels.iter() {
            let Level { on_hand, committed, reserved, escrowed, .. } = level;
            let sum = by_location.remove(location.as_str()).unwrap_or_default();
            if sum != [on_hand, committed, reserved, escrowed] {
                return Err(alloc::format!(
                    "{sku} at {location}: levels say {on_hand} on hand, {committed} committed, \
                     {reserved} reserved and {escrowed} in escrow, movements add up to {sum:?}"
                ));
            }
        }
        if let Some((location, _)) = by_location.iter().find(|(_, sum)| !is_carried_off(sku, sum)) {
            return Err(alloc::format!("{sku} at {location} has movements and no level"));
        }
    }
    match sums
        .0
        .iter()
        .find(|(sku, by_location)| !by_location.values().all(|sum| is_carried_off(sku, sum)))
    {
        Some((sku, _)) => Err(alloc::format!("{sku} has movements and is no SKU")),
        None => Ok(()),
    }
}

/// Every line of every order has moved what it implies, or has no SKU and waits (I1).
pub fn orders_are_settled(data: &Data) -> Result<(), String> {
    for (OrderId { channel, id: order }, stored_order) in data.orders.entries().iter() {
        let stored_order = stored_order.get();
        for (id, line) in &stored_order.lines {
            let implied = line.due(stored_order.complete_version);
            if line.sku.is_some() && line.moved.net() != implied.net() {
                return Err(alloc::format!(
                    "{channel}/{order}/{id} moved {:?} instead of {:?}",
                    line.moved,
                    implied
                ));
            }
            let places = stored_order.places.get(id).cloned().unwrap_or_default();
            let desired = places.target_units(line, implied);
            if line.sku.is_some() && places.recorded != desired {
                return Err(alloc::format!(
                    "{channel}/{order}/{id} has {:?} elsewhere instead of {desired:?}",
                    places.recorded
                ));
            }
            let mut sites = places.by_site(line).into_iter().filter(|(site, _)| is_sum(site));
            let differs = |(site, units): &(String, LineUnits)| {
                places.drawn_for(site).movements().net() != units.movements().net()
            };
            if let Some((_, units)) = sites.find(differs) {
                return Err(alloc::format!(
                    "{channel}/{order}/{id} has drawn {:?} instead of {units:?}",
                    places.drawn
                ));
            }
        }
    }
    Ok(())
}

/// Committed units are the sum of the orders, if nothing else committed any.
pub fn committed_is_orders(data: &Data) -> Result<(), String> {
    let orders: Vec<Order> = data.orders.entries().iter().map(|(_, order)| order.get()).collect();
    let lines = orders.iter().flat_map(|order| {
        order.lines.iter().flat_map(|(id, line)| {
            let all = order.places.get(id).cloned().unwrap_or_default().by_location(line);
            let committed_at = move |(at, units): (String, LineUnits)| {
                Some((line.sku.as_deref()?, at, &*line.parts, units.committed))
            };
            all.into_iter().filter_map(committed_at)
        })
    });
    let lines: Vec<_> = lines.collect();
    let lines = lines.iter().map(|(sku, at, parts, units)| ((*sku, at.as_str()), *parts, *units));
    adds_up(data, "orders", lines, Level::exact_committed)
}

/// A change of a level's committed amount that no order made.
#[derive(Clone, Debug)]
pub struct DirectChange {
    /// The log index of its command.
    pub index: u64,
    /// The SKU's name in that command.
    pub sku: String,
    pub location: String,
    /// The sold amount, or the freed one below zero.
    pub amount: Amount,
}

/// Every committed unit has an owner: an open order, or a sale without an order. A level has fewer units than its open orders
/// only as far as movements without an order have freed some. `changes` must be all of them.
pub fn committed_has_owners(state: &Engine, changes: &[DirectChange]) -> Result<(), String> {
    let data = state.data();
    // The sold and the freed amounts of each level.
    let mut direct: BTreeMap<(&str, &str), (Amount, Amount)> = BTreeMap::new();
    for change in changes {
        let sku = data.names.renames.since(&change.sku, change.index.saturating_sub(1));
        let (sold, freed) = direct.entry((sku, change.location.as_str())).or_default();
        *sold += change.amount.positive();
        *freed += (-change.amount).positive();
    }
    let ordered =
        data.ordered_units(&state.order_index().ranks(OrderSet::Open, None).collect::<Vec<_>>());
    for (sku, stock) in data.stock.iter().filter(|(_, stock)| !stock.status.is_stockless) {
        for (location, Level { committed, .. }) in stock.levels.iter() {
            let (sold, freed) =
                direct.get(&(sku.as_str(), location.as_str())).copied().unwrap_or_default();
            let ordered =
                ordered.get(&(sku.clone(), location.clone())).copied().unwrap_or_default();
            if !((ordered - freed).floor()..=(ordered + sold).floor()).contains(&committed) {
                return Err(alloc::format!(
                    "{sku} at {location}: {committed} committed and {ordered} ordered; {sold} were sold and {freed} freed without an order"
                ));
            }
        }
    }
    Ok(())
}

/// All incoming units are on a line of their reference's document, and add up to its open units.
pub fn incoming_has_documents(data: &Data) -> Result<(), String> {
    let (documents, mut sums) = (&data.changes.documents, BTreeMap::<crate::Id, i64>::new());
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            for (reference, units) in level.incoming {
                let (document, key) = (documents.get(&reference), (sku.clone(), location.clone()));
                if document.is_none_or(|document| !document.lines.contains_key(&key)) {
                    return Err(alloc::format!("{reference:?} lacks {sku} at {location}"));
                }
                *sums.entry(reference).or_default() += units;
            }
        }
    }
    for (reference, document) in documents.entries().iter() {
        let (open, sum) = (document.open, sums.get(reference).copied().unwrap_or(0));
        if open != sum {
            return Err(alloc::format!("{reference:?} has {open} open and {sum} incoming"));
        }
    }
    Ok(())
}

/// A transfer has no more units in transit than its movements have taken off the shelves. `movements` must be all of
/// them. The reference must have no other goods, and no count may include one of its corrections.
pub fn transfer_creates_no_units(
    data: &Data,
    reference: &str,
    movements: &[Movement],
) -> Result<(), String> {
    let own = movements.iter().filter(|line| line.reference.as_deref() == Some(reference));
    let shelved: i64 = own.map(|line| line.kind.on_hand_sign().unwrap_or(0) * line.quantity).sum();
    match shelved + data.changes.documents.get(reference).map_or(0, |document| document.open) {
        ..=0 => Ok(()),
        created => Err(alloc::format!("{reference:?} has created {created} units")),
    }
}

/// No SKU, set id or kit has a name that was given up.
pub fn names_are_current(data: &Data) -> Result<(), String> {
    let ids =
        data.names.names().iter().filter(|(_, name)| name.source == crate::names::NameSource::Set);
    let named: Vec<_> = ids.map(|(_, name)| name.sku).collect();
    let parts = data
        .kits
        .recipes()
        .iter()
        .flat_map(|(kit, parts)| parts.iter().map(|(part, _)| part).chain([kit]));
    let skus = data.stock.iter().map(|(sku, _)| sku).chain(&named);
    let mut all = skus.map(crate::Id::as_str).chain(parts.map(String::as_str));
    let previous = all.find(|sku| data.current_sku(sku) != *sku);
    previous.map_or(Ok(()), |sku| Err(alloc::format!("{sku} was renamed, and is still in use")))
}

/// Reserved units are those that reservations hold, those that an ERP blocks, and unfound ones (I11).
pub fn reserved_is_held(data: &Data) -> Result<(), String> {
    let held = data.reservations.entries().iter().flat_map(|(_, reservation)| &reservation.lines);
    let lines = held.map(|line| {
        ((line.sku.as_str(), line.location.as_str()), line.parts.as_slice(), line.held)
    });
    adds_up(data, "reservations", lines, |level| {
        level.exact_reserved() - level.blocked() - level.unfound
    })
}

/// Escrowed units are the sum of the quotas, none of which is below zero (I11).
pub fn escrow_adds_up(data: &Data) -> Result<(), String> {
    crate::stock::escrow::adds_up(data)
}

/// SKU and location, what one unit takes out of stock if it is a kit, and units.
type Owed<'a> = ((&'a str, &'a str), &'a [(String, Amount)], i64);

fn adds_up<'a>(
    data: &Data,
    what: &str,
    lines: impl Iterator<Item = Owed<'a>>,
    quantity: fn(&Level) -> Amount,
) -> Result<(), String> {
    let mut sums: BTreeMap<(&str, &str), Amount> = BTreeMap::new();
    for ((sku, location), parts, units) in lines {
        let own = parts.is_empty().then_some((sku, Amount::ONE));
        let parts = parts.iter().map(|(part, each)| (part.as_str(), *each));
        for (part, each) in own.into_iter().chain(parts) {
            *sums.entry((part, location)).or_default() += each * units;
        }
    }
    for (sku, stock) in data.stock.iter() {
        for (location, level) in stock.levels.iter() {
            let sum = sums.get(&(sku.as_str(), location.as_str())).copied().unwrap_or_default();
            let sum = if stock.status.is_stockless { Amount::ZERO } else { sum };
            let found = quantity(&level);
            if sum != found {
                return Err(alloc::format!("{sku} at {location}: {found}, {what} add up to {sum}"));
            }
        }
    }
    Ok(())
}

/// The exposure of a split SKU stays within its available units (I4). Kits count with the units that they take of it.
/// This holds after every raise. A fact that lowers the available units may break it until the pushes that lower the
/// listings are through.
pub fn exposure_is_covered(data: &Data, sku: &str) -> Result<(), String> {
    let split = |sku: &str| data.policy_of(sku).is_some_and(|policy| policy.mode == Mode::Split);
    let Some(stock) = data.stock.get(sku).filter(|stock| split(sku) && !stock.status.is_stockless)
    else {
        return Ok(());
    };
    for (location, level) in stock.levels.iter() {
        let mut exposed = Amount::ZERO;
        for holder in core::iter::once(sku.into()).chain(data.kits.containing(sku)) {
            let parts = data.kits.parts(&holder);
            let each =
                parts.iter().find(|(part, _)| part == sku).map_or(Amount::ZERO, |(_, each)| *each);
            let listings = data.stock.get(holder.as_str()).into_iter();
            let listings = listings.flat_map(|stock| stock.listings.packed());
            let here = listings
                .filter(|(key, listing)| data.sources_of(key, listing) == [location.as_str()]);
            let exposures =
                here.filter_map(|(key, listing)| data.exposure(key.channel(), &listing.get()));
            let sum: i64 = exposures.sum();
            exposed += each * sum;
        }
        if exposed > data.covered_at(sku, &location) {
            return Err(alloc::format!(
                "{sku} at {location}: {exposed} exposed, {} available",
                level.available()
            ));
        }
    }
    Ok(())
}

/// The shares of a split SKU can be shipped together, have all its free units, and none is below zero. Not checked during
/// a walk over all SKUs, which may not have reached some of them.
pub fn shares_add_up(data: &Data) -> Result<(), String> {
    data.stock.iter().try_for_each(|(sku, _)| {
        data.audit_shares(sku).map_or(Ok(()), |finding| Err(alloc::format!("{finding:?}")))
    })
}

/// A listing that the catalogue calls linked stands for a SKU that exists.
pub fn links_are_named(data: &Data) -> Result<(), String> {
    for (ItemId { channel, id }, entry) in data.catalogues.entries.iter() {
        let (entry, name) = (entry.get(), data.names.firm(channel, id));
        let is_live =
            data.channels.get(channel.as_str()).is_some_and(|channel| channel.leaving.is_none());
        let is_linked = entry.link == LinkState::Linked && entry.presence == Presence::Listed;
        let is_named = name.as_ref().is_some_and(|name| data.stock.get(&name.sku).is_some());
        if is_live && is_linked && !is_named && !entry.is_retained() {
            return Err(alloc::format!("{id} of {channel} is linked to {name:?}"));
        }
    }
    Ok(())
}

/// The derived lists equal those that are derived anew from the same data.
pub fn lists_are_derived(state: &Engine) -> Result<(), String> {
    let again = Engine::new(state.data().clone(), || OrderIndex::of(state.data().orders.entries()));
    let same = state.data().channels.keys().all(|channel| {
        state.due().of(channel).eq(again.due().of(channel))
            && state.flights().of(channel).eq(again.flights().of(channel))
            && state.urgent().of(channel).eq(again.urgent().of(channel))
            && state.failures().of(channel).eq(again.failures().of(channel))
            && state.waiting_units(channel).eq(again.waiting_units(channel))
            && state.counts(channel) == again.counts(channel)
            && state.next_timer() == again.next_timer()
            && state.next_removal_deadline() == again.next_removal_deadline()
            && state.next_scan() == again.next_scan()
    });
    let same = same && state.short() == again.short() && state.holds() == again.holds();
    let same = same && state.overlaps() == again.overlaps();
    let same = same && state.held_ends == again.held_ends;
    let same = same && state.escrowed() == again.escrowed();
    if state.data().barcodes != again.data().barcodes || state.data().stock != again.data().stock {
        return Err("the barcodes or the velocities differ from the SKUs".into());
    }
    if state.order_index() != again.order_index() {
        return Err("the index differs from the orders".into());
    }
    if !state.catalogue.has_entries_of(&again.catalogue) {
        return Err("the index differs from the catalogues".into());
    }
    if state.queue() != again.queue() {
        return Err("a derived list differs from the topics".into());
    }
    if same { Ok(()) } else { Err("a derived list differs from the listings".into()) }
}

/// The counts of each topic match its messages, and every message that a group holds exists.
pub fn queue_is_sound(data: &Data) -> Result<(), String> {
    let queue = &data.queue;
    let mut messages = 0;
    for topic in queue.topics.values().chain(queue.leaving.values()) {
        messages += topic.depth();
        let lanes = topic.urgent.messages.iter().chain(topic.normal.messages.iter());
        let delayed = topic.delayed.iter().map(|(_, delayed)| &delayed.message);
        let sizes = lanes.map(|(_, message)| message).chain(delayed).map(|m| u64::from(m.bytes));
        if topic.bytes != sizes.sum::<u64>() {
            return Err(alloc::format!("topic {}: its bytes do not add up", topic.number));
        }
        for group in topic.all_groups() {
            let name = alloc::format!("group {} of topic {}", group.number, topic.number);
            for (id, _) in group.held.iter() {
                if topic.message(MessageId(id)).is_none() || group.dead.get(id).is_some() {
                    return Err(alloc::format!("{name} holds a message that is gone or given up"));
                }
            }
            let gone = |(id, _): (u64, _)| topic.message(MessageId(id)).is_none();
            if group.dead.iter().any(|(id, dead)| gone((id, dead))) {
                return Err(alloc::format!("{name} gave up a message that is gone"));
            }
        }
    }
    if messages == queue.messages {
        Ok(())
    } else {
        Err(alloc::format!("{messages} messages are kept, {} are counted", queue.messages))
    }
}
