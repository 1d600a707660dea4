//! The events of the demo besides orders: a quantity is edited in a shop, a last unit is sold, and the leader is killed
//! and restarted.

use std::time::Duration;

use tokio::time::Instant;

use super::nodes::Nodes;
use super::offers::Offers;
use super::shops::DemoShops;
use super::story::Story;
use super::{DemoOptions, last_unit};

/// The time until the leader is killed, if the demo has no end.
const KILL_AFTER: Duration = Duration::from_secs(20);
/// The time until a killed node is restarted.
const BACK_AFTER: Duration = Duration::from_secs(3);

/// The events that are still to come.
pub(super) struct Drama {
    /// True once the shops have had their first orders and their edit.
    has_begun: bool,
    last_unit_at: Option<Instant>,
    kill_at: Option<Instant>,
    back_at: Option<(usize, Instant)>,
    victim: Option<String>,
}

impl Drama {
    /// The last unit is sold after a quarter of the time. The leader is killed after half of it.
    pub(super) fn new(options: &DemoOptions, began: Instant) -> Self {
        let kill_after = options.seconds.map_or(KILL_AFTER, |s| Duration::from_secs(s) / 2);
        let has_customers = options.rate > 0.0;
        Self {
            has_begun: false,
            last_unit_at: has_customers.then_some(began + kill_after / 2),
            kill_at: (!options.calm).then_some(began + kill_after),
            back_at: None,
            victim: None,
        }
    }

    /// Runs an event that is due. `each` is the rate of orders in each shop.
    pub(super) async fn play(
        &mut self,
        nodes: &mut Nodes,
        shops: &DemoShops,
        offers: &Offers,
        each: f64,
        story: &mut Story,
    ) -> Result<(), String> {
        if !self.has_begun && offers.is_stocked() {
            self.has_begun = true;
            shops.sell_first();
            if let Some(shop) = shops.edit_by_hand() {
                // If no leader takes this request, the regular reading finds the edit.
                let _ = nodes
                    .node(0)
                    .call("POST", &format!("/v1/channels/{shop}/reconcile"), None)
                    .await;
            }
        }
        let now = Instant::now();
        if self.last_unit_at.take_if(|at| now >= *at).is_some() {
            last_unit::sell(nodes, shops, story).await?;
            shops.let_in(each);
        } else if let Some((victim, _)) = self.back_at.take_if(|(_, at)| now >= *at) {
            bring_back(nodes, victim, story)?;
        } else if self.kill_at.take_if(|at| now >= *at).is_some() {
            let victim = nodes.leader().await.unwrap_or(0);
            nodes.kill(victim);
            let region = nodes.region(victim).to_owned();
            let others: Vec<&str> =
                (0..nodes.count()).filter(|n| *n != victim).map(|n| nodes.region(n)).collect();
            story.tell(&format!(
                "{region} is killed (kill -9). It led the cluster. {} go on without it.",
                others.join(" and ")
            ));
            self.victim = Some(region);
            self.back_at = Some((victim, now + BACK_AFTER));
        }
        Ok(())
    }

    /// Whether all events are over.
    pub(super) const fn is_over(&self) -> bool {
        self.last_unit_at.is_none() && self.kill_at.is_none()
    }

    /// Restarts a killed node.
    pub(super) async fn finish(
        &mut self,
        nodes: &mut Nodes,
        story: &mut Story,
    ) -> Result<(), String> {
        if let Some((victim, at)) = self.back_at.take() {
            tokio::time::sleep_until(at).await;
            bring_back(nodes, victim, story)?;
        }
        Ok(())
    }

    /// The region of the killed node.
    pub(super) fn victim(&self) -> Option<&str> {
        self.victim.as_deref()
    }
}

fn bring_back(nodes: &mut Nodes, victim: usize, story: &mut Story) -> Result<(), String> {
    nodes.restart(victim)?;
    let region = nodes.region(victim);
    story.tell(&format!("{region} is started again with what is on its disk, and catches up."));
    Ok(())
}
