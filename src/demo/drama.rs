//! The events of the demo besides orders: the steps of its script, and the visitor's actions.

use std::time::Duration;

use tokio::time::Instant;

use super::DemoOptions;
use super::nodes::Nodes;
use super::offers::Offers;
use super::page::Action;
use super::shops::DemoShops;
use super::signed::SignedShirt;
use super::story::Story;

/// The time from the first orders until the leader is killed, if the demo has no end.
const KILL_AFTER: Duration = Duration::from_secs(20);
/// The time until a node is restarted, if the script or the visitor killed it.
const BACK_AFTER: Duration = Duration::from_secs(3);
const VISITOR_BACK_AFTER: Duration = Duration::from_secs(10);
/// The longest time for which customers wait until all listings have stock.
const STOCKED_WITHIN: Duration = Duration::from_secs(60);
/// The longest time for which customers wait for the audit. Their orders would make it read listings again.
const AUDITED_WITHIN: Duration = Duration::from_secs(5);

/// The steps of the script, in order.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Race,
    Receive,
    Audit,
    Open,
    Edit,
    Kill,
    End,
}

/// The progress of the events.
pub(super) struct Drama<'a> {
    options: &'a DemoOptions,
    shops: &'a DemoShops,
    next: Step,
    /// The time of the first orders. Before them, the start of the script or of the audit.
    began: Instant,
    signed: SignedShirt,
    has_visitor: bool,
    back_at: Option<(usize, Instant)>,
}

impl<'a> Drama<'a> {
    pub(super) fn new(options: &'a DemoOptions, shops: &'a DemoShops) -> Self {
        let signed = SignedShirt::default();
        Self {
            options,
            shops,
            next: Step::Race,
            began: Instant::now(),
            signed,
            has_visitor: false,
            back_at: None,
        }
    }

    /// Runs the events that are due.
    pub(super) async fn play(
        &mut self,
        nodes: &mut Nodes,
        offers: &Offers,
        story: &mut Story,
    ) -> Result<(), String> {
        if self.back_at.is_some_and(|(_, at)| Instant::now() >= at) {
            self.restart(nodes, story)?;
        }
        if !nodes.has_majority() {
            return Ok(());
        }
        self.signed.follow(nodes, self.shops, story).await?;
        let kill_after = self.options.seconds.map_or(KILL_AFTER, |s| Duration::from_secs(s) / 2);
        let (elapsed, is_idle) = (self.began.elapsed(), self.signed.is_idle());
        match self.next {
            Step::Race => {
                self.next = Step::Receive;
                self.signed.prepare_race(nodes, self.shops, story).await?;
            }
            Step::Receive if is_idle => {
                self.next = Step::Audit;
                self.signed.receive(nodes, self.shops, story).await?;
            }
            Step::Audit if is_idle && (offers.is_stocked() || elapsed >= STOCKED_WITHIN) => {
                // If this request fails, the scheduled audits begin within a minute.
                let _ = nodes.steady().call("POST", "/v1/audits", None).await;
                (self.next, self.began) = (Step::Open, Instant::now());
                story.tell("An audit compares every listing with the stock.");
            }
            Step::Open if elapsed >= AUDITED_WITHIN || nodes.are_listings_verified().await => {
                self.open(story);
            }
            Step::Edit if elapsed >= kill_after / 2 => {
                self.next = if self.options.calm { Step::End } else { Step::Kill };
                self.edit(nodes, story).await;
            }
            Step::Kill if elapsed >= kill_after => {
                self.next = Step::End;
                // A visitor who uses the buttons chooses when to kill a region.
                if !self.has_visitor {
                    // The first node serves the printed link, and its restart would end the console's session.
                    let leader = nodes.leader().await.filter(|leader| *leader != 0);
                    self.kill(nodes, leader.unwrap_or(nodes.count() - 1), BACK_AFTER, story).await;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Runs an action of the visitor.
    pub(super) async fn act(
        &mut self,
        action: Action,
        nodes: &mut Nodes,
        story: &mut Story,
    ) -> Result<(), String> {
        self.has_visitor = true;
        match action {
            Action::Buy(shop) => self.signed.buy(&shop, self.shops, story),
            _ if !nodes.has_majority() => story.tell("Wait until the killed region is back."),
            Action::Receive => self.signed.receive(nodes, self.shops, story).await?,
            Action::Race => self.signed.prepare_race(nodes, self.shops, story).await?,
            Action::Kill(region) => {
                let victim = (0..nodes.count()).find(|n| nodes.region(*n) == region);
                match victim {
                    Some(n) if nodes.all_respond().await => {
                        self.kill(nodes, n, VISITOR_BACK_AFTER, story).await;
                    }
                    Some(_) => story.tell("Only one region can be down at a time."),
                    None => story.tell("There is no such region."),
                }
            }
        }
        Ok(())
    }

    /// Returns true once the shops have customers.
    pub(super) const fn is_open(&self) -> bool {
        matches!(self.next, Step::Edit | Step::Kill | Step::End)
    }

    /// Returns true once the script has ended and the time is up.
    pub(super) fn is_over(&self) -> bool {
        self.next == Step::End
            && self.options.seconds.is_some_and(|seconds| self.began.elapsed().as_secs() >= seconds)
    }

    fn open(&mut self, story: &mut Story) {
        (self.next, self.began) = (Step::Edit, Instant::now());
        let rate = self.options.rate;
        self.shops.let_in(rate);
        self.shops.sell_first();
        story.tell(&format!("The shops are open. Orders per second: {rate}."));
    }

    async fn edit(&self, nodes: &Nodes, story: &mut Story) {
        let Some(shop) = self.shops.edit_by_hand() else { return };
        story.tell(&format!(
            "Somebody raises a quantity by hand at {shop}. stockraft will set it back."
        ));
        // If no leader accepts this request, the periodic reading finds the edit.
        let _ = nodes.steady().call("POST", &format!("/v1/channels/{shop}/reconcile"), None).await;
    }

    async fn kill(&mut self, nodes: &mut Nodes, victim: usize, down: Duration, story: &mut Story) {
        let role = if nodes.leader().await == Some(victim) { " It led the cluster." } else { "" };
        nodes.kill(victim);
        self.back_at = Some((victim, Instant::now() + down));
        let others = if nodes.has_majority() {
            " The other regions take its orders, and their consoles report the outage."
        } else {
            ""
        };
        story.tell(&format!("{} is killed (kill -9).{role}{others}", nodes.region(victim)));
    }

    /// Restarts a killed node.
    pub(super) fn restart(&mut self, nodes: &mut Nodes, story: &mut Story) -> Result<(), String> {
        let Some((victim, _)) = self.back_at.take() else { return Ok(()) };
        nodes.restart(victim)?;
        story.tell(&format!("{} restarts from its disk, and catches up.", nodes.region(victim)));
        Ok(())
    }
}
