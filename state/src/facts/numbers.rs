//! An order is more than its number: a restored shop gives numbers out again, and a copy names the number of its
//! original.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use crate::limits::{ORIGINAL_NUMBERS_MAX, SALE_ORDERS_MAX};
use crate::machine::{State, Work};
use crate::order::{LineImage, Order, OrderPlace, OrderSet, OrderTraits};
use crate::{Id, Packed};

/// The order that an image is about.
pub(super) struct Identified {
    pub(super) place: OrderPlace,
    /// The new place of an earlier order with the same number, if the image has just displaced one.
    pub(super) displaced: Option<OrderPlace>,
}

/// The place of an order whose number a later order has.
fn former_place((channel, number): &OrderPlace, key: u64) -> OrderPlace {
    (channel.clone(), alloc::format!("{number}~{:x}", key >> 32).into())
}

impl Order {
    /// Returns true if an image with the order's number is of another order. Without both keys, the image must be of an
    /// order that was placed after this one's last change, and that has other goods or follows a shipment: a person can
    /// also edit the date of an order.
    fn is_other(&self, key: u64, placed: u64, lines: &[LineImage]) -> bool {
        if key != 0 && self.key != 0 {
            return key != self.key;
        }
        let has_other_goods = lines.iter().any(|image| {
            let known = self.lines.get(&image.id).and_then(|line| line.listing.as_ref());
            known.zip(image.listing.as_ref()).is_some_and(|(known, named)| known != named)
        });
        let was_shipped = self.lines.values().any(|line| line.fulfilled > line.returned);
        placed > self.version() && (has_other_goods || was_shipped && key != 0)
    }
}

impl Work {
    /// The place of the order that a fact names by its number: where the image of the same delivery was merged.
    pub(super) fn order_place(&self, channel: &str, number: &str) -> OrderPlace {
        let former = self.former_order.as_ref().filter(|(known, _)| known == number);
        (channel.into(), former.map_or_else(|| number.into(), |(_, id)| id.clone()))
    }
}

impl State {
    /// Finds the order that an image is about. Of two orders with one number, the later one has the number, because the
    /// channel knows only that one. The earlier one is kept as `NUMBER~KEY`.
    pub(super) fn identify(
        &mut self,
        place: OrderPlace,
        version: u64,
        traits: &OrderTraits,
        lines: &[LineImage],
    ) -> Identified {
        let known = traits.key.and_then(|key| Some((key, self.order(&place)?)));
        let Some((key, known)) = known.filter(|(key, of)| of.is_other(*key, traits.placed, lines))
        else {
            return Identified { place, displaced: None };
        };
        let former = former_place(&place, key);
        if key != 0 && self.data.orders.get(&former).is_some() {
            return Identified { place: former, displaced: None };
        }
        let placed = if traits.placed == 0 { version } else { traits.placed };
        if (placed, version) < (known.placed, known.version()) {
            // The image may be of an order that was displaced before its key was known.
            let keyless = former_place(&place, 0);
            let is_it = self.order(&keyless).is_some_and(|of| of.key == 0 || of.key == key);
            return Identified { place: if is_it { keyless } else { former }, displaced: None };
        }
        let to = former_place(&place, known.key);
        self.displace(&place, &to, known);
        Identified { place, displaced: Some(to) }
    }

    /// Stores an order under another id.
    fn displace(&mut self, from: &OrderPlace, to: &OrderPlace, mut order: Order) {
        self.data.orders.remove(from);
        self.forget_order(from, &order);
        let whole = order.whole;
        for line in order.lines.values_mut().filter(|line| line.noted) {
            line.noted = false;
            let moves = line.due(whole).net() != (0, 0);
            self.data.names.note(to, line, moves);
        }
        for place in &order.same_sale {
            let Some(mut other) = self.order(place) else { continue };
            other.same_sale.iter_mut().filter(|of| *of == from).for_each(|of| of.clone_from(to));
            self.put_order(place.clone(), &other);
        }
        order.former_number = Some(from.1.to_string());
        self.put_order(to.clone(), &order);
    }

    /// Says why a person must look at a displaced order, if it is open. Closing it takes the dead letter off the list.
    pub(super) fn note_displaced(
        &mut self,
        place: &OrderPlace,
        letter: (u64, u32),
    ) -> Option<String> {
        let mut order = self.order(place).filter(|order| order.open() > 0)?;
        order.letters.push(letter);
        self.put_order(place.clone(), &order);
        let ((channel, id), units) = (place, order.open());
        Some(alloc::format!(
            "number_reused: the shop gave this order's number out before, perhaps before it was restored. The new order \
             is booked. The earlier one still holds {units} units, and the shop no longer knows it. Say what became of \
             them: stockraft order close {channel} {id} --as shipped|cancelled"
        ))
    }

    /// Joins an order with its original, and with its copies if it is new. The order itself is stored by the caller.
    pub(super) fn join_sale(
        &mut self,
        (place, order): (&OrderPlace, &mut Order),
        traits: &OrderTraits,
        is_new: bool,
    ) {
        for named in &traits.originals {
            if order.originals.len() < ORIGINAL_NUMBERS_MAX && !order.originals.contains(named) {
                order.originals.push(named.clone());
            }
        }
        if !order.is_copy
            && let Some(original) = self.original_of(place, order)
            && self.join((place, order), &original)
        {
            order.is_copy = true;
        }
        let Some(kind) = self.selling_kind(&place.0).filter(|_| is_new).map(String::from) else {
            return;
        };
        let naming = self.orders_in(OrderSet::Naming(&place.1)).take(SALE_ORDERS_MAX * 4);
        let naming: Vec<OrderPlace> = naming.map(|(other, _)| other.clone()).collect();
        for other in naming.into_iter().filter(|other| other.0 != place.0) {
            let is_copy = self.order(&other).is_some_and(|copy| {
                let mut named = copy.originals.iter();
                !copy.is_copy
                    && named.any(|of| of.number == place.1 && of.may_be_of(&place.0, &kind))
            });
            if is_copy
                && self.join((place, order), &other)
                && let Some(copy) = self.order(&other)
            {
                self.put_order(other, &Order { is_copy: true, ..copy });
            }
        }
    }

    /// The kind of a channel whose orders ship their own lines. An ERP reports shipments apart from its orders.
    fn selling_kind(&self, channel: &str) -> Option<&str> {
        let definition = &self.data.channels.get(channel)?.definition;
        (!definition.shows_on_hand()).then_some(definition.kind.as_str())
    }

    /// The order of another channel whose number an order names.
    fn original_of(&self, place: &OrderPlace, order: &Order) -> Option<OrderPlace> {
        order.originals.iter().find_map(|named| {
            let others = self.data.channels.keys().filter(|channel| **channel != place.0);
            let mut found = others.filter_map(|channel| {
                let is_named = named.may_be_of(channel, self.selling_kind(channel)?);
                is_named.then(|| (Id::from(channel.as_str()), Id::from(named.number.as_str())))
            });
            found.find(|other| self.data.orders.get(other).is_some())
        })
    }

    /// Makes one sale of those of two orders. Returns false if they are one already, or if it would be too large.
    fn join(&mut self, (place, order): (&OrderPlace, &mut Order), other: &OrderPlace) -> bool {
        let Some(known) = self.order(other).filter(|_| !order.same_sale.contains(other)) else {
            return false;
        };
        let mut all =
            [&order.same_sale[..], &known.same_sale, &[place.clone(), other.clone()]].concat();
        all.sort();
        all.dedup();
        if all.len() > SALE_ORDERS_MAX {
            return false;
        }
        let others = |of: &OrderPlace| all.iter().filter(|other| *other != of).cloned().collect();
        for member in all.iter().filter(|member| *member != place) {
            let Some(known) = self.order(member) else { continue };
            self.put_order(member.clone(), &Order { same_sale: others(member), ..known });
        }
        order.same_sale = others(place);
        true
    }

    /// The orders that the index lists in a set. Rarely one of them belongs to another set with the same hash.
    pub fn orders_in(
        &self,
        set: OrderSet<'_>,
    ) -> impl Iterator<Item = (&OrderPlace, &Packed<Order>)> + use<'_> {
        let orders = self.data.orders.entries();
        self.order_index.ranks(set, None).filter_map(|rank| orders.at_rank(rank))
    }
}
