//! Measures how late each channel's webhooks come, so that polls can make up for them.
//!
//! Every node sees the webhooks of all nodes in the log. A webhook is as late as the change in it is old. That depends on
//! the channel's clock, so polls give a second measure: the time from a sale that a poll found to its webhook.

use std::collections::{BTreeMap, VecDeque};

use parking_lot::Mutex;
use state::Millis;
use state::command::{Delivery, Fact, Text};
use state::limits::{DAY_MS, MINUTE_MS, SECOND_MS, WINDOW_SALE_MS};

/// A later webhook leaves no time to push its sale within the window.
const LATE_MS: Millis = WINDOW_SALE_MS - SECOND_MS;
/// The newest changes, by which a channel is judged.
const SAMPLES_MAX: usize = 20;
/// Late changes among them that make the channel late. One in twenty may be late.
const LATE_SAMPLES_MIN: usize = 2;
/// Changes that prove webhooks prompt.
const PROOF_SAMPLES_MIN: usize = 10;
/// How long a channel stays late. A queue that is emptied once a minute ends each burst with prompt webhooks.
const STAYS_LATE_MS: Millis = 10 * MINUTE_MS;
/// How long a sale without a timely webhook disproves a shop's claim to report at once.
const MISSED_FOR_MS: Millis = 5 * MINUTE_MS;
/// Most sales of a channel that wait for their webhook.
const AWAITED_MAX: usize = 256;

/// Whether a channel's webhooks come in time for the window of a sale.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Punctuality {
    /// Too few changes were measured.
    #[default]
    Unknown,
    /// They come in time.
    Prompt,
    /// They come too late, or not at all.
    Late,
}

/// The state of the route from a channel's webhooks to the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WebhookPath {
    /// No obstacle is known.
    #[default]
    Open,
    /// A node is lost, and the webhooks may go to it.
    Doubtful,
    /// They go to a lost node, or their subscriptions are being moved.
    Broken,
}

/// What is known of a channel's webhooks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WebhookReport {
    /// The verdict on the newest changes.
    pub punctuality: Punctuality,
    /// The median delay of the newest webhooks; `None` if none came.
    pub delay_ms: Option<Millis>,
    /// The time of the newest webhook about an order, since this node started.
    pub last_received_ms: Option<Millis>,
    /// Authentic webhooks that could not be read, repetitions included.
    pub unreadable: u64,
    pub path: WebhookPath,
    /// True if a poll lately found a sale whose webhook did not follow in time.
    pub has_missed_sale: bool,
    /// True if the shop reports each change at once, besides its webhooks. The poller sets it.
    pub has_events: bool,
    /// True if the channel has refused all subscriptions. The poller sets it.
    pub is_unsubscribed: bool,
}

/// The delays of the channels that this node can poll.
#[derive(Default)]
pub struct WebhookDelays(Mutex<BTreeMap<String, ChannelDelays>>);

#[derive(Default)]
struct ChannelDelays {
    is_timed: bool,
    /// Delays of the newest changes, oldest first. `None` is a sale that a poll found, and no webhook in time.
    samples: VecDeque<Option<Millis>>,
    /// Sales that a poll found first, oldest first.
    awaited: VecDeque<FoundSale>,
    late_until: Millis,
    missed_until: Millis,
    unreadable: u64,
    path: WebhookPath,
    /// The time after which sales were last counted as unheard.
    sold_after: Millis,
    /// The time of the newest webhook about an order.
    last_received_ms: Option<Millis>,
    /// When the lines of an order last arrived, by any way.
    last_order_ms: Millis,
}

struct FoundSale {
    order: String,
    at: Millis,
    /// The time of the sale, by the channel's clock. At most `at`.
    sold: Millis,
    /// True once it was counted as late.
    is_overdue: bool,
}

impl WebhookDelays {
    /// Starts to count a channel's unreadable webhooks, and to measure the others if `is_timed`.
    pub fn watch(&self, channel: &str, is_timed: bool) {
        let mut channels = self.0.lock();
        channels.entry(channel.into()).or_default().is_timed = is_timed;
    }

    /// Measures the webhooks among committed deliveries.
    pub fn committed(&self, deliveries: &[Delivery<impl Text>]) {
        let mut channels = self.0.lock();
        for delivery in deliveries {
            let Some(channel) = channels.get_mut(&*delivery.channel) else { continue };
            if delivery.facts.iter().any(|fact| matches!(fact, Fact::Image { .. })) {
                channel.last_order_ms = delivery.received_ms;
            }
            if !delivery.topic.starts_with("poll/") {
                channel.received(delivery);
            }
        }
    }

    /// Records a sale that a poll found before any webhook brought it.
    pub fn found(&self, channel: &str, order: &str, sold: Millis, now: Millis) {
        let mut channels = self.0.lock();
        let Some(ChannelDelays { awaited, sold_after, .. }) = channels.get_mut(channel) else {
            return;
        };
        if awaited.iter().all(|sale| sale.order != order) {
            if awaited.len() == AWAITED_MAX {
                // The oldest sales since the last webhook show how long a busy shop has been silent.
                let is_unheard = awaited.front().is_some_and(|sale| sale.sold > *sold_after);
                awaited.remove(if is_unheard { AWAITED_MAX / 2 } else { 0 });
            }
            awaited.push_back(FoundSale {
                order: order.into(),
                at: now,
                sold: sold.min(now),
                is_overdue: false,
            });
        }
    }

    /// Records whether a channel's webhooks can reach a node.
    pub fn set_path(&self, channel: &str, path: WebhookPath) {
        if let Some(channel) = self.0.lock().get_mut(channel) {
            channel.path = path;
        }
    }

    /// The time of a channel's newest webhook about an order, since this node started.
    #[must_use]
    pub fn last_received_ms(&self, channel: &str) -> Option<Millis> {
        self.0.lock().get(channel)?.last_received_ms
    }

    /// When the lines of an order last arrived, by any way; 0 if none has since this node started.
    pub(crate) fn last_order_ms(&self, channel: &str) -> Millis {
        self.0.lock().get(channel).map_or(0, |channel| channel.last_order_ms)
    }

    /// Counts the sales that polls found, and whose webhooks have not come.
    #[must_use]
    pub fn unheard(&self, channel: &str, sold_after: Millis, found_before: Millis) -> usize {
        let mut channels = self.0.lock();
        let Some(channel) = channels.get_mut(channel) else { return 0 };
        channel.sold_after = sold_after;
        channel
            .awaited
            .iter()
            .filter(|sale| sold_after < sale.sold && sale.at < found_before)
            .count()
    }

    /// Judges a channel's webhooks.
    #[must_use]
    pub fn report(&self, channel: &str, now: Millis) -> WebhookReport {
        let mut channels = self.0.lock();
        channels.get_mut(channel).map(|channel| channel.report(now)).unwrap_or_default()
    }
}

impl ChannelDelays {
    fn received<T: Text>(&mut self, delivery: &Delivery<T>) {
        let now = delivery.received_ms;
        let changed = delivery.facts.iter().find_map(|fact| match fact {
            Fact::Image { order, version, .. } => Some((&**order, *version)),
            Fact::Reload { order, version } => Some((order, *version)),
            _ => None,
        });
        let Some((order, version)) = changed else {
            let is_dead = |fact: &Fact<T>| matches!(fact, Fact::Dead { .. });
            self.unreadable += u64::from(delivery.facts.iter().any(is_dead));
            return;
        };
        // The polls of some kinds have the topics of their webhooks.
        self.last_received_ms = self.is_timed.then_some(now);
        // Some webhooks have no time, and some are about an order that last changed long ago.
        let age = Some(now.saturating_sub(version)).filter(|age| *age < DAY_MS);
        let position = self.awaited.iter().position(|sale| sale.order == order);
        let found = position.and_then(|position| self.awaited.remove(position));
        if let Some(delay) = age.max(found.map(|sale| now.saturating_sub(sale.at))) {
            self.sample(Some(delay), now);
        }
    }

    fn sample(&mut self, delay: Option<Millis>, now: Millis) {
        if !self.is_timed {
            return;
        }
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back(delay);
        if self.has_late_samples() {
            self.late_until = now.saturating_add(STAYS_LATE_MS);
        }
    }

    fn has_late_samples(&self) -> bool {
        let late = self.samples.iter().filter(|delay| delay.is_none_or(|delay| delay > LATE_MS));
        late.count() >= LATE_SAMPLES_MIN
    }

    fn report(&mut self, now: Millis) -> WebhookReport {
        let mut overdue = 0;
        for sale in self.awaited.iter_mut().filter(|sale| !sale.is_overdue) {
            sale.is_overdue = now.saturating_sub(sale.at) > LATE_MS;
            overdue += usize::from(sale.is_overdue);
        }
        if overdue > 0 {
            self.missed_until = now.saturating_add(MISSED_FOR_MS);
        }
        (0..overdue).for_each(|_| self.sample(None, now));
        let punctuality = if self.has_late_samples() || now < self.late_until {
            Punctuality::Late
        } else if self.samples.len() >= PROOF_SAMPLES_MIN {
            Punctuality::Prompt
        } else {
            Punctuality::Unknown
        };
        let mut delays: Vec<Millis> = self.samples.iter().flatten().copied().collect();
        delays.sort_unstable();
        let delay_ms = delays.get(delays.len() / 2).copied();
        WebhookReport {
            punctuality,
            delay_ms,
            last_received_ms: self.last_received_ms,
            unreadable: self.unreadable,
            path: self.path,
            has_missed_sale: now < self.missed_until,
            has_events: false,
            is_unsubscribed: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Millis = 1_795_200_000_000;

    fn watched() -> WebhookDelays {
        let delays = WebhookDelays::default();
        delays.watch("shop", true);
        delays
    }

    fn delivery(topic: &str, order: u64, version: Millis, received_ms: Millis) -> Delivery {
        let facts = vec![Fact::Reload { order: order.to_string(), version }];
        let (channel, topic) = ("shop".into(), topic.into());
        Delivery { channel, topic, received_ms, facts, ..Delivery::default() }
    }

    // The last webhooks of each run of a shop's queue are prompt. Polls would slow down after each run.
    #[test]
    fn the_end_of_a_burst_does_not_prove_webhooks_prompt() {
        let delays = watched();
        let sent = |age: Millis, now| delivery("order.updated", 1, now - age, now);
        delays.committed(&vec![sent(MINUTE_MS, NOW); 3]);
        assert_eq!(delays.report("shop", NOW).delay_ms, Some(MINUTE_MS));
        delays.committed(&vec![sent(500, NOW); SAMPLES_MAX]);
        assert_eq!(delays.report("shop", NOW + MINUTE_MS).punctuality, Punctuality::Late);
        assert_eq!(delays.report("shop", NOW + STAYS_LATE_MS).punctuality, Punctuality::Prompt);
    }

    // A shop whose clock is ahead would seem prompt. Records of polls would count as late webhooks.
    #[test]
    fn polls_measure_without_the_channels_clock() {
        let delays = watched();
        delays.committed(&vec![delivery("poll/order", 1, NOW - MINUTE_MS, NOW); SAMPLES_MAX]);
        assert_eq!(delays.report("shop", NOW), WebhookReport::default());
        delays.found("shop", "1", NOW, NOW);
        delays.found("shop", "2", NOW, NOW);
        assert_eq!(delays.report("shop", NOW + LATE_MS).punctuality, Punctuality::Unknown);
        assert_eq!(delays.report("shop", NOW + LATE_MS + 1).punctuality, Punctuality::Late);
        let later = NOW + MINUTE_MS;
        delays.committed(&[delivery("order.updated", 1, later + MINUTE_MS, later)]);
        assert_eq!(delays.report("shop", later).delay_ms, Some(MINUTE_MS));
    }
}
