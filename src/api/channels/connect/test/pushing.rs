//! The steps of a test that lower a listing and restore it. They only ask for a [`TestPush`](state::listing::TestPush) and watch
//! the state. The channel's owner makes the calls, as for any sale.

use std::time::Duration;

use connectors::OfferAddress;
use runtime::text::counted;
use schema::conditions::Severity;
use state::channel::connections::ConnectionEvent;
use state::listing::{Listing, TestStep};
use state::{Command, Data};
use tokio::time::{Instant, sleep};

use super::run::{StepResult, TestRun};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The longest wait for a listing to come to rest, for a push, and for a reading to show that push.
const REST_WAIT: Duration = Duration::from_secs(30);
const PUSH_WAIT: Duration = Duration::from_secs(100);
const READ_WAIT: Duration = Duration::from_secs(60);
const READ_AGAIN: Duration = Duration::from_secs(2);

impl TestRun {
    /// Waits until the state has a result for the listing.
    async fn until<T>(
        &self,
        address: &OfferAddress,
        wait: Duration,
        find: impl Fn(&Data, &Listing) -> Option<T>,
    ) -> Option<T> {
        let (name, latest) = (&self.channel.name, Instant::now() + wait);
        let look = || {
            let replica = self.admin.read();
            let data = replica.state().data();
            find(data, &data.listing(name, &address.sku)?)
        };
        loop {
            let found = look();
            if found.is_some() || latest <= Instant::now() {
                return found;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn propose(&self, address: &OfferAddress, step: TestStep) -> Result<(), String> {
        let event = ConnectionEvent::Test(address.sku.clone(), step);
        let command = Command::Connection { channel: self.channel.name.clone(), event };
        self.admin.change(&command).await.map_err(|problem| problem.detail().into())
    }

    /// Waits until the listing shows its target, and returns that. The error is the cause.
    async fn pushed(&self, address: &OfferAddress) -> Result<i64, String> {
        let name = &self.channel.name;
        let ended = self.until(address, PUSH_WAIT, |data, listing| {
            let target = data.allocation(name, &address.sku).map(|allocation| allocation.desired);
            let is_shown = listing.push.test_push().is_none() || listing.range.shown() == target;
            if is_shown && listing.push.in_flight().is_none() && !listing.range.must_read() {
                return listing.range.shown().map(Ok);
            }
            let channel = data.channels.get(name).filter(|channel| channel.is_paused(data.now));
            let paused =
                channel.and_then(|channel| channel.paused.clone()).map(|paused| paused.reason);
            listing.push.error().map(String::from).or(paused).map(Err)
        });
        ended.await.unwrap_or_else(|| Err(self.trouble()))
    }

    /// The most urgent condition of the channel, for a push that does not end.
    fn trouble(&self) -> String {
        let replica = self.admin.read();
        let items = attention::of_channel(&self.admin, replica.state(), &self.channel.name);
        let item =
            items.into_iter().find(|item| item.severity != Severity::Info && item.reason.is_some());
        let late = format!("no update was confirmed within {} s", PUSH_WAIT.as_secs());
        item.and_then(|item| item.reason)
            .map_or_else(|| late.clone(), |reason| format!("{late}: {reason}"))
    }

    /// Has the listing read and lowered. `is_begun` is set once it may need a restore.
    pub(super) async fn lower(&self, address: &OfferAddress, is_begun: &mut bool) -> StepResult {
        let (name, fix) = (&self.channel.name, "Test again later, or with another SKU");
        // A test whose node was lost may have left the listing lowered.
        let is_left = self
            .until(address, Duration::ZERO, |_, listing| listing.push.test_push())
            .await
            .is_some();
        if is_left && self.propose(address, TestStep::Restore).await.is_ok() {
            self.until(address, REST_WAIT, |_, listing| {
                listing.push.test_push().is_none().then_some(())
            })
            .await;
        }
        let read = Command::Read { channel: name.clone(), listing: address.sku.clone() };
        if let Err(problem) = self.admin.change(&read).await {
            return StepResult::failed(problem.detail(), fix);
        }
        let settled = |data: &Data, listing: &Listing| {
            let is_final = listing.push.error().is_some()
                || listing.discrepancy.is_uncounted()
                || listing.push.stale().is_none()
                    && listing.push.in_flight().is_none()
                    && listing.discrepancy.unexplained().found().is_empty();
            (is_final || data.check_testable(name, &address.sku).is_ok()).then_some(())
        };
        self.until(address, REST_WAIT, settled).await;
        let before = self.admin.read().state().data().check_testable(name, &address.sku);
        let before = match before {
            Ok(before) => before,
            Err(reason) => {
                return StepResult::failed(format!("it cannot be lowered: {reason}"), fix);
            }
        };
        *is_begun = true;
        if let Err(reason) = self.propose(address, TestStep::Lower).await {
            return StepResult::failed(format!("it cannot be lowered: {reason}"), fix);
        }
        match self.pushed(address).await {
            Ok(after) => {
                StepResult::passed(format!("the shop accepted {after} in place of {before}"))
            }
            Err(reason) => {
                StepResult::failed(reason, "Check that the credentials may set quantities")
            }
        }
    }

    pub(super) async fn read_back(&self, address: &OfferAddress, before: i64) -> StepResult {
        let latest = Instant::now() + READ_WAIT;
        loop {
            match self.quantity(address).await {
                Ok(Some(units)) if units < before => {
                    return StepResult::passed(format!("it shows {units}"));
                }
                Ok(_) if Instant::now() < latest => sleep(READ_AGAIN).await,
                Ok(units) => {
                    return StepResult::failed(
                        format!(
                            "the shop accepted the quantity, and still shows {}",
                            units.unwrap_or(before)
                        ),
                        "Check for a cache in front of its API, and for another app that sets quantities",
                    );
                }
                Err(failure) => return failure,
            }
        }
    }

    /// `refused` is the number of this node's refused webhooks before the lowering.
    pub(super) async fn await_webhook(
        &self,
        address: &OfferAddress,
        wait: Duration,
        refused: u64,
    ) -> StepResult {
        let (channel, name) = (&self.channel, &self.channel.name);
        let check = {
            let replica = self.admin.read();
            let watch = replica.state().data().connections.watches.get(name);
            watch.and_then(|watch| watch.subscriptions.clone()).unwrap_or_default()
        };
        let is_expected = channel.kind.webhooks.reports_quantities;
        match check.trouble {
            _ if channel.has_polls_only() => return StepResult::skipped("it has no webhooks"),
            Some(reason) if check.working == 0 => return StepResult::failed(reason, ""),
            Some(reason) if !is_expected => return StepResult::warning(reason, ""),
            _ if !is_expected => {
                return StepResult::skipped("this kind sends no webhook for a new quantity");
            }
            _ => {}
        }
        let newly_refused = || self.admin.metrics.wrong_signatures(name).saturating_sub(refused);
        let has_come = self.until(address, wait, |_, listing| {
            let has_come = listing.push.test_push().is_some_and(|test| test.webhook_at.is_some());
            (has_come || newly_refused() > 0).then_some(has_come)
        });
        match has_come.await {
            Some(true) => StepResult::passed("it has arrived"),
            Some(false) => StepResult::failed(
                format!("{} had a wrong signature", counted(newly_refused(), "webhook")),
                if channel.is_connected {
                    format!(
                        "Connect {name} again, which renews its subscriptions. Delete webhooks that were made by hand"
                    )
                } else {
                    "Put the secret of the shop's webhooks into its secrets in the config file"
                        .into()
                },
            ),
            None => StepResult::failed(
                format!("no webhook arrived within {} s", wait.as_secs()),
                format!(
                    "Check that the shop can reach {}, that it sends webhooks for quantities with the right secret, \
                     and that its own queue of webhooks runs",
                    channel.webhook_url.as_deref().unwrap_or("the public address of stockraft")
                ),
            ),
        }
    }

    pub(super) async fn restore(&self, address: &OfferAddress) -> StepResult {
        let fix = "The listing is restored by itself as soon as updates work again";
        let restored = match self.propose(address, TestStep::Restore).await {
            Ok(()) => self.pushed(address).await,
            Err(reason) => Err(reason),
        };
        match restored {
            Ok(units) => StepResult::passed(format!("it shows {units}")),
            Err(reason) => StepResult::failed(reason, fix),
        }
    }
}
