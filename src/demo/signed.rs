//! The signed T-shirt: every shop offers all of its units, and only the script and the visitor buy it.

use std::time::Duration;

use tokio::time::Instant;

use super::checkouts::{Checkouts, racers};
use super::nodes::Nodes;
use super::shops::DemoShops;
use super::story::Story;
use super::{SIGNED, supplier};

/// The time after which a race waits only for its own two shops. The visitor may have closed another one.
const RACE_AFTER: Duration = Duration::from_secs(3);
/// The time after which the reason for a shop's old quantity is printed.
const PATIENCE: Duration = Duration::from_secs(20);
/// The time after which an old quantity fails the verdict.
const LIMIT: Duration = Duration::from_secs(140);
/// The units of a receipt.
const RECEIPT: i64 = 10;

/// A change of the stock that some shops do not show yet.
struct PendingChange {
    since: Instant,
    starts_race: bool,
    is_late: bool,
}

/// The sales and receipts of the signed T-shirt.
#[derive(Default)]
pub(super) struct SignedShirt {
    pending: Option<PendingChange>,
    checkouts: Checkouts,
}

impl SignedShirt {
    /// Returns true if no change is on its way to the shops.
    pub(super) const fn is_idle(&self) -> bool {
        self.pending.is_none()
    }

    fn await_shops(&mut self, starts_race: bool) {
        self.pending = Some(PendingChange { since: Instant::now(), starts_race, is_late: false });
    }

    /// Sells a unit in a shop, unless it is the last one: most shops cannot ask before they sell.
    pub(super) fn buy(&mut self, shop: &str, shops: &DemoShops, story: &mut Story) {
        if shops.warehouse.units(SIGNED) <= 1 {
            story.tell("Too few units are left. Receive more, or race for the last one.");
        } else if shops.sell_one(shop, SIGNED) {
            story.tell(&format!("You bought one {SIGNED} at {shop}."));
            self.await_shops(false);
        } else {
            story.tell(&format!("{shop} does not offer {SIGNED} now."));
        }
    }

    /// Receives more units.
    pub(super) async fn receive(
        &mut self,
        nodes: &Nodes,
        shops: &DemoShops,
        story: &mut Story,
    ) -> Result<(), String> {
        supplier::record(nodes, shops, &[(SIGNED.to_owned(), RECEIPT)]).await?;
        story.tell(&format!("{RECEIPT} units of {SIGNED} arrive."));
        self.await_shops(false);
        Ok(())
    }

    /// Sets the stock to one unit. The race starts once the shops show it.
    pub(super) async fn prepare_race(
        &mut self,
        nodes: &Nodes,
        shops: &DemoShops,
        story: &mut Story,
    ) -> Result<(), String> {
        let units = 1 - shops.warehouse.units(SIGNED);
        if units != 0 {
            supplier::record(nodes, shops, &[(SIGNED.to_owned(), units)]).await?;
        }
        story.tell(&format!("{SIGNED} has one unit. The race starts once the shops show it."));
        self.await_shops(true);
        Ok(())
    }

    /// Reports when the shops have followed the last change, and then runs a prepared race.
    pub(super) async fn follow(
        &mut self,
        nodes: &Nodes,
        shops: &DemoShops,
        story: &mut Story,
    ) -> Result<(), String> {
        self.checkouts.keep_alive(nodes).await;
        let Some(mut change) = self.pending.take() else { return Ok(()) };
        let (behind, waited) = (shops_behind(shops), change.since.elapsed());
        let (units, seconds) = (units_left(shops), waited.as_secs_f64());
        if behind.is_empty() {
            story.tell(&format!("All {} shops show {units} after {seconds:.1} s.", shops.count()));
        }
        let are_racers_ready = waited >= RACE_AFTER
            && racers(shops)
                .is_some_and(|both| both.iter().all(|shop| !behind.contains(&shop.options().name)));
        if change.starts_race && units == 1 && (behind.is_empty() || are_racers_ready) {
            // The shops begin to follow at the first checkout.
            self.await_shops(false);
            story.tell(&self.checkouts.race(nodes, shops).await?);
            return Ok(());
        }
        if behind.is_empty() {
            return Ok(());
        }
        if waited >= LIMIT {
            let behind = behind.join(", ");
            return Err(format!("{behind} did not show {units} of {SIGNED} within {seconds:.0} s"));
        }
        if waited >= PATIENCE && !change.is_late {
            change.is_late = true;
            for shop in behind {
                let reason = nodes.why_not_raised(&shop, SIGNED).await;
                let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
                story.tell(&format!("{shop} does not show {units} yet{reason}."));
            }
        }
        self.pending = Some(change);
        Ok(())
    }
}

/// The quantity that each shop should show.
pub(super) fn units_left(shops: &DemoShops) -> i64 {
    shops.warehouse.units(SIGNED).max(0)
}

/// The shops that show another quantity.
fn shops_behind(shops: &DemoShops) -> Vec<String> {
    let units = units_left(shops);
    let offered = shops.offered().into_iter();
    offered.filter(|(_, skus)| skus.get(SIGNED) != Some(&units)).map(|(shop, _)| shop).collect()
}
