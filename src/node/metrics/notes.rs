//! Reasons why a channel does not work, in words for an operator.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use state::listing::sku_of;

/// Most notes of one channel. The first of them are enough to find the cause.
const NOTES_MAX: usize = 100;
/// Key of the note about the whole channel. No SKU has this name.
const CHANNEL: &str = "";

/// Key of the note about calls that set and read quantities. No SKU begins with a space.
const CALLS: &str = " calls";

/// Key of the note about webhooks from another site.
const SENDER: &str = " sender";

/// Key of the note about the channel's queue.
const QUEUE: &str = " queue";

/// Notes by channel, and by the SKU that each is about.
#[derive(Default)]
pub struct Notes(Mutex<BTreeMap<String, BTreeMap<String, String>>>);

impl Notes {
    /// Sets the reason why a channel's API fails; `None` once it answers.
    pub fn channel(&self, channel: &str, why: Option<String>) {
        self.put(channel, CHANNEL, why);
    }

    /// Sets the reason why the calls that set and read quantities fail; `None` once one succeeds.
    pub fn calls(&self, channel: &str, why: Option<String>) {
        self.put(channel, CALLS, why);
    }

    /// Sets the reason why a site's webhooks are not believed; `None` once the config may name that site.
    pub fn sender(&self, channel: &str, why: Option<String>) {
        self.put(channel, SENDER, why);
    }

    /// Sets the reason why this node cannot read a channel's queue; `None` once it can.
    pub fn queue(&self, channel: &str, why: Option<String>) {
        self.put(channel, QUEUE, why);
    }

    /// Sets the reason why a quantity is not pushed for now; `None` once there is none.
    pub fn listing(&self, channel: &str, sku: &str, why: Option<&str>) {
        self.put(channel, sku, why.map(|why| format!("{}: {why}", sku_of(sku))));
    }

    /// Drops the notes about a channel's listings, because another node pushes to it.
    pub fn forget_listings(&self, channel: &str) {
        let mut notes = self.0.lock();
        if let Some(notes) = notes.get_mut(channel) {
            notes.retain(|about, _| [CHANNEL, SENDER, QUEUE].contains(&about.as_str()));
        }
    }

    /// All notes of a channel.
    #[must_use]
    pub fn of(&self, channel: &str) -> Vec<String> {
        let notes = self.0.lock();
        notes.get(channel).into_iter().flat_map(|notes| notes.values().cloned()).collect()
    }

    /// The reason why calls for a SKU fail, or those for all listings of its channel.
    #[must_use]
    pub fn of_calls(&self, channel: &str, sku: &str) -> Option<String> {
        let notes = self.0.lock();
        let notes = notes.get(channel)?;
        notes.get(sku).or_else(|| notes.get(CALLS)).cloned()
    }

    /// The reason why the calls or the polls of a channel fail.
    #[must_use]
    pub fn of_api(&self, channel: &str) -> Option<String> {
        self.of_calls(channel, CHANNEL)
    }

    /// The reason why a site's webhooks are not believed.
    #[must_use]
    pub fn of_sender(&self, channel: &str) -> Option<String> {
        self.get(channel, SENDER)
    }

    /// The reason why this node cannot read a channel's queue.
    #[must_use]
    pub fn of_queue(&self, channel: &str) -> Option<String> {
        self.get(channel, QUEUE)
    }

    /// Returns true if a channel's polls fail, or do not come to an end.
    pub(super) fn polls_fail(&self, channel: &str) -> bool {
        self.get(channel, CHANNEL).or_else(|| self.get(channel, "pages")).is_some()
    }

    fn get(&self, channel: &str, about: &str) -> Option<String> {
        self.0.lock().get(channel)?.get(about).cloned()
    }

    fn put(&self, channel: &str, about: &str, why: Option<String>) {
        let mut notes = self.0.lock();
        let notes = notes.entry(channel.into()).or_default();
        match why {
            Some(why) if notes.len() < NOTES_MAX || notes.contains_key(about) => {
                notes.insert(about.into(), connectors::settings::without_secrets(&why).into());
            }
            Some(_) => {}
            None => {
                notes.remove(about);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A note that outlives its cause misleads an operator. A note for each of a million SKUs fills the memory.
    #[test]
    fn notes_end_with_their_cause_and_are_bounded() {
        let notes = Notes::default();
        notes.channel("erp", Some("it does not answer".into()));
        for n in 0..2 * NOTES_MAX {
            notes.listing("erp", &format!("SKU-{n}"), Some("a count waits"));
        }
        assert_eq!(notes.of("erp").len(), NOTES_MAX);
        notes.listing("erp", "SKU-0", None);
        assert!(!notes.of("erp").contains(&"SKU-0: a count waits".into()));
        notes.calls("erp", Some("it answers with a web page".into()));
        assert_eq!(notes.of("erp").len(), NOTES_MAX);
        notes.calls("erp", None);
        notes.forget_listings("erp");
        assert_eq!(notes.of("erp"), ["it does not answer"]);
        notes.channel("erp", None);
        assert_eq!(notes.of("erp"), Vec::<String>::new());
    }
}
