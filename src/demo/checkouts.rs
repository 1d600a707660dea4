//! The two shops that ask before they sell, and their race for a last unit.

use std::time::Duration;

use driver::checkout::{PairedCheckout, hold};
use marketplace::{ShopKind, SimulatedShop};
use runtime::clock::machine_ms;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::SIGNED;
use super::nodes::Nodes;
use super::shops::DemoShops;

/// The time between two status requests. A checkout without them stops counting as protected.
const STATUS_EVERY: Duration = Duration::from_secs(5);

/// The main file of the plugin, whose header has its version.
const PLUGIN: &str = include_str!("../../deploy/woocommerce/stockraft/stockraft.php");

/// The two shops of a race, if the demo has both.
pub(super) fn racers(shops: &DemoShops) -> Option<[&SimulatedShop; 2]> {
    Some([shops.of_kind(ShopKind::WooCommerce)?, shops.of_kind(ShopKind::Generic)?])
}

/// The checkouts. They are paired for the first race.
#[derive(Default)]
pub(super) struct Checkouts {
    paired: Option<[PairedCheckout; 2]>,
    status_at: Option<Instant>,
}

impl Checkouts {
    /// Sends the status of each checkout, if it is due.
    pub(super) async fn keep_alive(&mut self, nodes: &Nodes) {
        let Some(paired) = &self.paired else { return };
        if self.status_at.is_some_and(|at| at.elapsed() < STATUS_EVERY) {
            return;
        }
        self.status_at = Some(Instant::now());
        // Without a version, the console would ask for a plugin update. The generic shop has no plugin.
        let version = PLUGIN.lines().find_map(|line| line.strip_prefix(" * Version:"));
        for (checkout, version) in paired.iter().zip([version.map(str::trim), None]) {
            let status = json!({
                "type": "status", "at_ms": machine_ms(), "active": true, "events": false, "unchecked": 0,
                "plugin_version": version,
            });
            // The next status replaces a lost one.
            let _ = checkout.send(nodes.steady(), &status).await;
        }
    }

    /// Lets two buyers check out in two shops, which ask different regions. Returns a sentence about the result.
    pub(super) async fn race(
        &mut self,
        nodes: &Nodes,
        shops: &DemoShops,
    ) -> Result<String, String> {
        let Some([first, second]) = racers(shops) else {
            let seller = shops.kinds().into_iter().find(|(shop, _)| shops.sell_one(shop, SIGNED));
            let (seller, _) = seller.ok_or("no shop sells the last unit")?;
            return Ok(format!(
                "{seller} sold it. A race needs the channels woocommerce and generic."
            ));
        };
        let (winner, loser) = (&first.options().name, &second.options().name);
        let near = nodes.steady();
        let far = nodes.survivors().next().unwrap_or(near);
        let paired = match self.paired.take() {
            Some(paired) => paired,
            None => [
                PairedCheckout::pair(near, winner).await?,
                PairedCheckout::pair(near, loser).await?,
            ],
        };
        let [one, other] = &*self.paired.insert(paired);
        let order = first.check_out(&[(SIGNED, 1)]).map_err(|error| error.to_string())?;
        let is_refused =
            |response: Value| response.get("result").is_some_and(|value| value == "refused");
        let began = Instant::now();
        if is_refused(one.ask(near, &hold(first, &order.to_string(), SIGNED)).await?) {
            first.cancel(order).map_err(|error| error.to_string())?;
            return Ok(format!("The checkout of {winner} refused the unit, so there was no race."));
        }
        let apart_ms = began.elapsed().as_millis();
        if !is_refused(other.ask(far, &hold(second, &format!("rival-{order}"), SIGNED)).await?) {
            return Err(format!("two checkouts got the last unit of {SIGNED}"));
        }
        first.pay(order).map_err(|error| error.to_string())?;
        Ok(format!(
            "Two buyers check out {apart_ms} ms apart. {winner} sells the unit, and {loser} says \"out of stock\": one oversell prevented."
        ))
    }
}
