//! Runs in which marketplaces sell from several warehouses, or ahead of stock.

use std::fmt;
use std::time::Duration;

use marketplace::season::{Happening, Season, sku_name};
use oracle::{JudgedItem, StockEvent};
use state::command::{ApiRequest, MovementRequest};
use state::ledger::{Movement, MovementKind};
use tokio::time::sleep;

use super::kinds::{COUNTER, StorefrontKind};
use super::storefront::Storefronts;
use super::{WARM_UP, by_place};
use crate::LOCATION;
use crate::actors::clients;
use crate::world::Sim;
use runtime::task;

const WAREHOUSES: [&str; 3] = [LOCATION, "north", "south"];
/// How long before their time goods are announced.
const ANNOUNCED: Duration = Duration::from_secs(240);
/// With pre-orders, one in so many units of the opening stock is there at first.
const AT_FIRST: i64 = 8;
/// One in so many announced deliveries arrives at another warehouse, and one in so many has half of its units.
const ASTRAY: usize = 3;
const SHORT: usize = 5;

/// Where the stock of a run lies, and when it is sold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::Args)]
pub(super) struct Layout {
    /// With --offers: three warehouses, of which each marketplace sells from some.
    #[arg(long, requires = "offers")]
    warehouses: bool,
    /// With --offers: little stock at first, and incoming goods are sold.
    #[arg(long, requires = "offers")]
    pub(super) preorders: bool,
}

impl fmt::Display for Layout {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(if self.warehouses { ", warehouses" } else { "" })?;
        to.write_str(if self.preorders { ", pre-orders" } else { "" })
    }
}

impl Layout {
    /// Returns true if an item lies in warehouses that the judge must know.
    pub(super) fn divides(self, item: &JudgedItem) -> bool {
        self != Self::default() && item.location != COUNTER
    }

    /// The warehouses that a marketplace sells from.
    pub(super) fn sells_from(self, kind: &StorefrontKind) -> &'static [&'static str] {
        if self.warehouses { kind.sells_from } else { &[LOCATION] }
    }

    /// The warehouse with a number.
    fn warehouse(self, n: usize) -> &'static str {
        WAREHOUSES.get(n % WAREHOUSES.len()).filter(|_| self.warehouses).unwrap_or(&LOCATION)
    }

    /// Divides the opening stock of an item by location.
    pub(super) fn opening(self, item: &JudgedItem, units: i64) -> Vec<(&str, i64)> {
        if !self.warehouses || !self.divides(item) {
            return vec![(&item.location, units)];
        }
        WAREHOUSES.into_iter().zip([units - units / 3 - units / 4, units / 3, units / 4]).collect()
    }

    /// Turns most of the opening stock into goods that arrive in the second half of a season with pre-orders.
    pub(super) fn delay_stock(self, season: &mut Season, seconds: u32) {
        let half_ms = u64::from(seconds) * 500;
        if self.preorders {
            for ((sku, opening), n) in season.opening.iter_mut().enumerate().zip(0..) {
                let units = *opening - *opening / AT_FIRST;
                *opening = (*opening - units).max(2);
                season.events.push((half_ms + half_ms * n / 25, Happening::Receipt { sku, units }));
            }
        }
        season.events.sort_by_key(|(at, _)| *at);
    }

    /// Announces the goods of each receipt some time before they come, in a season with pre-orders that begins after the warm-up.
    pub(super) fn announce(self, sim: &Sim, season: &Season) {
        if !self.preorders {
            return;
        }
        for (n, (at_ms, event)) in season.events.iter().enumerate() {
            let Happening::Receipt { sku, units } = *event else { continue };
            let ([(_, units), _], sim, warehouse) =
                (by_place(sku, units), sim.clone(), self.warehouse(n));
            let after = (WARM_UP + Duration::from_millis(*at_ms)).saturating_sub(ANNOUNCED);
            task::spawn(async move {
                sleep(after.max(WARM_UP / 2)).await;
                let event = StockEvent::Announced { warehouse: warehouse.into(), units };
                supply(&sim, n, sku, &[event], &[(MovementKind::Incoming, warehouse, units)]);
            });
        }
    }

    /// Receives goods at a warehouse. Of announced ones, those that do not come are cancelled.
    pub(super) fn receive(self, sim: &Sim, n: usize, sku: usize, units: i64, was_announced: bool) {
        let expected = self.warehouse(n);
        let at = self.warehouse(n + usize::from((n / WAREHOUSES.len()).is_multiple_of(ASTRAY)));
        let cancelled = if was_announced && n.is_multiple_of(SHORT) { units / 2 } else { 0 };
        let stored = StockEvent::Stored { warehouse: at.into(), units: units - cancelled };
        let ended = was_announced
            .then(|| StockEvent::Announced { warehouse: expected.into(), units: -units });
        let movements = [
            (MovementKind::Receipt, at, units - cancelled),
            (MovementKind::Incoming, expected, -cancelled),
        ];
        supply(sim, n, sku, &[stored].into_iter().chain(ended).collect::<Vec<_>>(), &movements);
    }
}

/// Tells the judge of a delivery, and books it in one request.
fn supply(
    sim: &Sim,
    n: usize,
    sku: usize,
    events: &[StockEvent],
    movements: &[(MovementKind, &str, i64)],
) {
    let item = JudgedItem::new(&sku_name(sku), LOCATION);
    sim.with(|world| {
        let now = world.now;
        for event in events {
            world.fronts().judge(now, &item, event);
        }
    });
    let request = |(kind, location, units): &(MovementKind, &str, i64)| {
        let request = clients::requested(
            &format!("delivery {n} {kind:?} {units}"),
            *kind,
            (&item.sku, location),
            *units,
        );
        MovementRequest { reference: Some(format!("PO-{n}")), ..request }
    };
    let movements: Vec<_> =
        movements.iter().filter(|(.., units)| *units != 0).map(request).collect();
    let (sim, id) =
        (sim.clone(), movements.first().map(|first| first.id.clone()).unwrap_or_default());
    let asked = ApiRequest::Movements(state::command::Movements { atomic: false, movements });
    task::spawn(async move { clients::ask(&sim, &id, asked).await });
}

impl Storefronts {
    /// Tells the judge at which warehouses the hub has committed orders, as it would tell the warehouses.
    pub(crate) fn note_committed(&mut self, now: u64, movements: &[Movement]) {
        for Movement { kind, sku, quantity, location, channel, .. } in movements {
            let units = match kind {
                MovementKind::Sale => *quantity,
                MovementKind::Cancellation => -quantity,
                _ => continue,
            };
            let is_divided = self.layout.divides(&JudgedItem::new(sku, location));
            if is_divided && let Some(channel) = channel.clone() {
                let event = StockEvent::Committed { channel, warehouse: location.clone(), units };
                self.judge(now, &JudgedItem::new(sku, LOCATION), &event);
            }
        }
    }
}
