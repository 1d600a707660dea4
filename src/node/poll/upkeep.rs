//! Keeps a channel's subscriptions in order, and warns before its credentials expire.

use std::collections::BTreeSet;
use std::time::Duration;

use connectors::connect::Subscribing;
use connectors::settings::canonical_url;
use state::Command;
use state::channel::connections::{ChannelWatch, ConnectionEvent, SubscriptionCheck};
use state::channel::webhook_route::{RouteEvent, WebhookMove};
use state::limits::DAY_MS;
use tokio::time::Instant;

use super::schedule::{Job, Next, Retries};
use super::{IDLE, PROPOSE_TIMEOUT, Poller};
use crate::inbox::RecordStore;
use crate::replica::cluster_view::ClusterView;
use config::ChannelConfig;

/// The longest time between two checks of the subscriptions. A shorter `poll.every` counts instead, and each check for
/// drift that a person asks for.
const EVERY: Duration = Duration::from_secs(300);
/// The pause after a check that failed. Each further failure doubles it.
const PAUSE: Duration = Duration::from_secs(2);
/// Failures in a row after which a person is told.
const FAILURES_MAX: u32 = 3;
/// How long before a credential expires the warning begins.
const ANNOUNCED_MS: u64 = 14 * DAY_MS;
/// The same for a version of an API. A new release must be installed by then.
const RETIREMENT_ANNOUNCED_MS: u64 = 90 * DAY_MS;

/// The expiry time of a credential that expires soon, or has expired.
#[must_use]
pub fn announced_end(channel: &ChannelConfig, now: u64) -> Option<u64> {
    channel.credential_ends.map(|ends| ends.0).filter(|ends| *ends <= now + ANNOUNCED_MS)
}

/// The version of a channel's API and the time of its retirement, if that is near or past.
#[must_use]
pub fn announced_retirement(channel: &ChannelConfig, now: u64) -> Option<(&str, u64)> {
    channel.api_retirement().filter(|(_, at)| *at <= now + RETIREMENT_ANNOUNCED_MS)
}

/// The notice that a credential expires.
fn ending(channel: &ChannelConfig, now: u64) -> Option<String> {
    let ends = announced_end(channel, now)?;
    let fix = if channel.is_connected {
        format!("run `stockraft channel connect {} --renew`", channel.name)
    } else {
        "put it into the config file, with its credential_ends".into()
    };
    let (time, verb) = (runtime::clock::rfc3339(ends), if ends <= now { "ended" } else { "ends" });
    let day = time.split('T').next().unwrap_or_default();
    Some(format!(
        "a credential {verb} on {day}, and then nothing is polled or pushed. Get a new one, and {fix}"
    ))
}

struct Upkeep {
    /// False if the job only warns of expiring credentials.
    subscribes: bool,
    every: Duration,
    due: Instant,
    retries: Retries,
    /// The last drift check and the last move of the subscriptions that a check has followed.
    reconciled: u64,
    moved: Option<WebhookMove>,
}

impl<A: ClusterView, S: RecordStore> Job<A, S> for Upkeep {
    async fn step(&mut self, poller: &Poller<A, S>) -> Next {
        let next = Next::OnChange(IDLE.min(self.every));
        let Some(watch) = poller.current_watch().await else { return next };
        poller.announce_end(&watch).await;
        let is_requested =
            std::mem::replace(&mut self.reconciled, poller.reconciled()) < self.reconciled;
        // Another node may have moved them away and back.
        let is_unchecked = self.retries.failures == 0
            && poller.channel.webhook_url.is_some()
            && !watch.route.left.is_empty();
        if self.moved != watch.route.moved || is_unchecked {
            (self.moved, self.due) = (watch.route.moved.clone(), Instant::now());
            self.retries.reset();
        }
        if self.subscribes && (self.due <= Instant::now() || is_requested) {
            let pause = if poller.follow_route(watch, self.retries.failures).await {
                self.retries.reset();
                self.every
            } else {
                self.retries.failed()
            };
            self.due = Instant::now() + pause;
        }
        next
    }

    async fn stand_by(&mut self, _: &Poller<A, S>) -> Next {
        Next::OnChange(IDLE.min(self.every))
    }
}

impl<A: ClusterView, S: RecordStore> Poller<A, S> {
    pub(super) async fn keep_up(&self) {
        let channel = &self.channel;
        let subscribes =
            channel.webhook_url.is_some() || channel.is_connected && channel.sqs.is_some();
        if !subscribes && channel.credential_ends.is_none() {
            return;
        }
        let every = Some(channel.poll.every().duration()).filter(|every| !every.is_zero());
        let every = every.unwrap_or(EVERY).clamp(PAUSE, EVERY);
        let mut upkeep = Upkeep {
            subscribes,
            every,
            due: Instant::now(),
            retries: Retries::new(PAUSE, every),
            reconciled: self.reconciled(),
            moved: None,
        };
        self.schedule(&mut upkeep).await;
    }

    async fn announce_end(&self, watch: &ChannelWatch) {
        let at =
            self.channel.credential_ends.map(|day| day.0).filter(|at| watch.announced != Some(*at));
        if let Some((at, reason)) = at.zip(ending(&self.channel, (self.clock)())) {
            tracing::warn!(channel = self.channel.name, "{reason}");
            self.commit_event(ConnectionEvent::Ends { at, reason }).await;
        }
    }

    /// Subscribes at the current address, and unsubscribes at all former ones. Returns false if that must be retried.
    async fn follow_route(&self, watch: ChannelWatch, failures: u32) -> bool {
        let Some(configured) = self.channel.webhook_url.as_deref() else {
            return self.check_subscriptions(&self.channel, &watch, failures).await;
        };
        let (url, left) = (watch.route.current(configured), &watch.route.left);
        // A node that woke from a pause may have subscribed at the configured address again.
        let previous: BTreeSet<&str> =
            left.iter().map(String::as_str).chain([configured]).collect();
        let mut has_left = true;
        // Some services allow one subscription for a topic, so the former ones go first.
        for previous in previous {
            if canonical_url(previous) == canonical_url(url) {
                continue;
            }
            let channel = self.channel.at_address(previous);
            if let Err(error) = self.source.subscribe(&channel, Subscribing::Leave).await {
                let reason = channel.without_secrets(&error.to_string());
                tracing::warn!(
                    channel = channel.name,
                    why = reason,
                    "its former webhooks stay for now"
                );
                has_left = false;
            }
        }
        self.check_subscriptions(&self.channel.at_address(url), &watch, failures).await
            && has_left
            && (left.is_empty()
                || self.commit_event(ConnectionEvent::Route(RouteEvent::Left(left.clone()))).await)
    }

    /// Checks and repairs the subscriptions, and commits the news. Returns false if that must be tried again.
    async fn check_subscriptions(
        &self,
        channel: &ChannelConfig,
        watch: &ChannelWatch,
        failures: u32,
    ) -> bool {
        let (version, previous) = (self.channel.connection_version, watch.subscriptions.clone());
        let is_renewed = previous.as_ref().is_some_and(|check| check.version == version);
        let how = if is_renewed { Subscribing::Repair } else { Subscribing::Renew };
        let (check, made, is_done) = match self.source.subscribe(channel, how).await {
            Ok(all) => {
                let working = u32::try_from(all.found.len() + all.made.len()).unwrap_or(u32::MAX);
                // The new node fails a challenge until it has applied the move.
                if working == 0 && watch.is_moving() && failures < FAILURES_MAX {
                    return false;
                }
                (SubscriptionCheck { version, working, trouble: all.missing }, all.made, true)
            }
            Err(error) => {
                let passes = error.passes();
                let reason = format!(
                    "its webhooks cannot be subscribed to, so polls may find sales late: {error}"
                );
                let reason = self.channel.without_secrets(&reason);
                tracing::warn!(channel = self.channel.name, "{reason}");
                // The words of an error may change with each try.
                if passes && failures < FAILURES_MAX
                    || previous.as_ref().is_some_and(|check| check.trouble.is_some())
                {
                    return false;
                }
                (
                    SubscriptionCheck {
                        trouble: Some(reason),
                        ..previous.clone().unwrap_or_default()
                    },
                    Vec::new(),
                    false,
                )
            }
        };
        if made.is_empty() && previous.as_ref() == Some(&check) {
            return is_done;
        } else if is_renewed && !made.is_empty() {
            tracing::warn!(
                channel = self.channel.name,
                topics = made.join(", "),
                "webhooks were made anew"
            );
        }
        self.commit_event(ConnectionEvent::Subscribed { check, made }).await && is_done
    }

    /// Commits an event, and returns true once this node has applied it.
    pub(super) async fn commit_event(&self, event: ConnectionEvent) -> bool {
        let command = Command::Connection { channel: self.channel.name.clone(), event };
        let Ok(reply) = self.cluster.propose(&command, PROPOSE_TIMEOUT).await else { return false };
        self.cluster.applied(reply.index).await;
        true
    }
}

#[cfg(test)]
mod tests {
    use connectors::settings::ChannelSettings;

    use super::*;

    // After its retirement, Shopify serves another version without an error.
    #[test]
    fn a_retirement_is_announced_90_days_before() {
        let settings = ChannelSettings::from_iter([
            ("api.base_url", "https://example.myshopify.com"),
            ("api.token", "the token of the app"),
            ("api.version", "2026-04"),
            ("location", "main"),
            ("secret", "the secret of the webhooks"),
        ]);
        let channel = settings.channel("shop", connectors::shopify::KIND).unwrap();
        let at = parsing::time::rfc3339("2027-04-16T15:00:00Z").unwrap();
        assert_eq!(announced_retirement(&channel, at - 91 * DAY_MS), None);
        assert_eq!(announced_retirement(&channel, at - 90 * DAY_MS), Some(("2026-04", at)));
    }
}
