//! The subscriptions that a client has made through a shop's API. Each gets the webhooks of its topic.

/// One topic, sent to one address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShopSubscription {
    /// Its id. No id is used twice.
    pub id: u64,
    /// The topic, as [`WebhookDraft::topic`](super::WebhookDraft::topic) names it.
    pub topic: String,
    /// The URL. Only `http://` URLs get webhooks.
    pub address: String,
    /// The key of its signatures; empty for the shop's own.
    pub secret: String,
    /// False after it was switched off, by hand or by failures.
    pub is_on: bool,
    /// Failed webhooks since the last acknowledged one.
    pub failures_in_row: u32,
}

/// The subscriptions of one shop.
#[derive(Default)]
pub(crate) struct ShopSubscriptions {
    /// Oldest first.
    pub(crate) all: Vec<ShopSubscription>,
    id_last: u64,
}

impl ShopSubscriptions {
    /// Adds one that is on, even if an equal one exists. Returns its id.
    pub(crate) fn add(&mut self, topic: &str, address: &str, secret: &str) -> u64 {
        self.id_last += 1;
        self.all.push(ShopSubscription {
            id: self.id_last,
            topic: topic.to_owned(),
            address: address.to_owned(),
            secret: secret.to_owned(),
            is_on: true,
            failures_in_row: 0,
        });
        self.id_last
    }

    pub(crate) fn get(&self, id: u64) -> Option<&ShopSubscription> {
        self.all.iter().find(|subscription| subscription.id == id)
    }

    pub(crate) fn get_mut(&mut self, id: u64) -> Option<&mut ShopSubscription> {
        self.all.iter_mut().find(|subscription| subscription.id == id)
    }

    pub(crate) fn remove(&mut self, id: u64) -> Option<ShopSubscription> {
        let at = self.all.iter().position(|subscription| subscription.id == id)?;
        Some(self.all.remove(at))
    }

    /// Those that get the webhooks of a topic.
    pub(crate) fn of_topic(&self, topic: &str) -> impl Iterator<Item = &ShopSubscription> {
        self.all
            .iter()
            .filter(move |subscription| subscription.is_on && subscription.topic == topic)
    }

    /// Returns true if one gets the webhooks of a topic.
    pub(crate) fn wants(&self, topic: &str) -> bool {
        self.of_topic(topic).next().is_some()
    }
}
