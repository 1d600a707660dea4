//! Dead letters of channels. Those that wait for a link are named by product and order number.

use std::collections::{BTreeMap, BTreeSet};

use state::links::names::{ItemId, Waiter};
use state::{Data, Id, Millis, State};

use super::findings::Findings;
use super::items::{self, EXAMPLES_MAX, examples, named};
use schema::conditions::{Condition, short_id};
use state::order::OrderId;

/// Some dead letters of one channel.
#[derive(Default)]
struct Pile {
    count: u64,
    since: Option<Millis>,
    newest: (u64, u32),
}

/// The dead letters of one channel.
#[derive(Default)]
pub(super) struct ChannelLetters {
    unlinked: Pile,
    /// The first listings that wait for a link, each with the number of an order.
    sales: BTreeSet<(Id, Option<String>)>,
    others: Pile,
}

/// Sorts all dead letters by channel and cause. This may be slow.
pub(super) fn sort(data: &Data) -> BTreeMap<Id, ChannelLetters> {
    let (mut all, mut unlinked) = (BTreeMap::<Id, ChannelLetters>::new(), BTreeSet::new());
    let dead = data.dead.entries();
    if dead.is_empty() {
        return all;
    }
    for (ItemId { channel, id: listing }, waiters) in data.names.waiting().iter() {
        for waiter in waiters {
            let (letters, number) = match waiter {
                Waiter::Movement { letter, .. } => (vec![*letter], None),
                Waiter::Order(id) => {
                    let order = data
                        .orders
                        .get(&OrderId::new(channel.clone(), id.clone()))
                        .map(state::Packed::get);
                    let waits = |line: &state::order::OrderLine| {
                        line.waits && line.listing.as_deref() == Some(listing.as_str())
                    };
                    let Some(order) = order.filter(|order| order.lines.values().any(waits)) else {
                        continue;
                    };
                    (order.letters, order.name.or_else(|| Some(id.to_string())))
                }
            };
            if letters.iter().any(|letter| dead.get(letter).is_some()) {
                unlinked.extend(letters);
                let sales = &mut all.entry(channel.clone()).or_default().sales;
                sales.extend((sales.len() <= EXAMPLES_MAX).then(|| (listing.clone(), number)));
            }
        }
    }
    for (position, letter) in dead.iter() {
        let letters = all.entry(letter.channel.as_str().into()).or_default();
        let pile =
            if unlinked.contains(position) { &mut letters.unlinked } else { &mut letters.others };
        pile.count += 1;
        pile.since = Some(pile.since.unwrap_or(Millis::MAX).min(letter.time));
        pile.newest = pile.newest.max(*position);
    }
    all
}

pub(super) fn list(found: &mut Findings, state: &State, all: &BTreeMap<Id, ChannelLetters>) {
    for (channel, ChannelLetters { unlinked, sales, others }) in all {
        let sale = |(id, number): &(Id, Option<String>)| {
            let product = state
                .entry_named(channel, id)
                .map_or_else(|| named(short_id(id)), |entry| items::listing(&entry));
            number
                .iter()
                .fold(product, |product, number| format!("{product} in order {}", named(number)))
        };
        if unlinked.count > 0 {
            let condition = Condition::sales_unlinked(
                channel,
                unlinked.count,
                examples(sales.iter().map(sale)),
            );
            found.add(condition.keyed(channel).since(unlinked.since));
        }
        if others.count > 0 {
            let newest = state.data().dead.entries().get(&others.newest);
            let condition = Condition::dead_letters(channel, others.count).since(others.since);
            found.add(condition.keyed(channel).reason(newest.map(|letter| letter.reason.clone())));
        }
    }
}
