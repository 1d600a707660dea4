//! Facts about a channel that only this node knows. The API turns them into conditions.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use connectors::settings::without_secrets;
use parking_lot::Mutex;
use state::notices::attention::shortened;

/// Notes about the listings of one channel. The channel's own notes do not count towards it.
const LISTINGS_MAX: usize = 1_000;

/// A part of the work for a channel. Each has at most one note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChannelWork {
    /// Polling for orders.
    Polls,
    /// Setting and reading quantities.
    Pushes,
    /// Reading its queue of notifications.
    Queue,
    /// Checking which site sends its webhooks.
    Sender,
    /// Following the pages of a poll.
    Pages,
    /// Reading its catalogue.
    Catalogue,
    /// Polling for changed products.
    Products,
    /// Reading the stock that it keeps for the seller.
    Mirrors,
    /// Checking that its webhooks are switched on.
    Webhooks,
    /// Checking that its webhooks arrive.
    Arrival,
    /// Moving its subscriptions.
    Failover,
    /// Making deliveries in an ERP.
    Deliveries,
    /// Reading an ERP's stock.
    Stock,
    /// Following an ERP's kits.
    Kits,
    /// Reading the sales of an ERP's tills.
    Tills,
    /// Matching an ERP's locations.
    Locations,
}

/// The meaning of a note. Unless a variant says otherwise, the note's text is the error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoteKind {
    /// Polls fail. It has the advice for the error, which may be empty.
    PollsFailing(&'static str),
    /// The rate limit keeps refusing polls.
    PollsLimited,
    /// All calls for quantities fail.
    PushesFailing,
    /// The rate limit refuses calls for quantities.
    PushesLimited,
    /// The calls for some listings fail.
    SomePushesFailing,
    /// The queue cannot be read.
    QueueFailing,
    /// Webhooks come from the site in the text, which is not the channel's.
    ForeignSite,
    /// A poll has too many pages.
    EndlessPages,
    /// The catalogue is being read, and had this many listings so far.
    CatalogueReading(usize),
    /// The channel offers no catalogue.
    CatalogueUnsupported,
    /// The catalogue cannot be read. It has the advice for the error, which may be empty.
    CatalogueFailing(&'static str),
    /// The same, for lack of a permission.
    CatalogueDenied(&'static str),
    /// Some parts of the catalogue cannot be read. The text of the note names them.
    CataloguePartial,
    /// Polls of changed products fail. It has the advice for the error, which may be empty.
    ProductPollsFailing(&'static str),
    /// The stock that it keeps for the seller cannot be read. It has the advice for the error, which may be empty.
    MirrorsFailing(&'static str),
    /// This many rows of the catalogue cannot be read.
    CatalogueRowsUnreadable(usize),
    /// The channel has switched off the webhooks in the text.
    WebhooksDisabled,
    /// Its subscriptions have moved to the address in the text.
    WebhooksMoved,
    /// No webhook can arrive at the address in the text.
    WebhooksStuck(StuckCause),
    /// Polls find sales, and no webhook comes.
    WebhooksSilent {
        /// True if a node is down, or was lately removed or restored.
        is_node_lost: bool,
    },
    /// Deliveries have been due for minutes. The text has their number, and the last error.
    DeliveriesLate,
    /// No deliveries are made, because quantities are pushed.
    DeliveriesWhilePushed,
    /// No deliveries are made in shadow mode.
    DeliveriesInShadow,
    /// The stock of this many products has vanished without movements.
    StockVanished(usize),
    /// The bills of materials cannot be read.
    KitsUnreadable,
    /// This many kits differ from the ledger's.
    KitsDiffer(usize),
    /// Tills update stock at closing, and the key may not read their sales.
    TillsUnreadable,
    /// The text says how the locations match.
    Locations,
}

/// The reason why subscriptions have not moved to a living node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StuckCause {
    /// No living node has a public address.
    NoAddress,
    /// A person has entered the address at the channel.
    MadeByHand,
    /// `failover_after` is 0.
    SwitchedOff,
    /// The channel has not accepted the new address.
    MoveFailed,
}

/// The state of one part of the work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    pub kind: NoteKind,
    /// The service's own text, without secrets. It may be empty.
    pub text: String,
}

impl NoteKind {
    /// A note with the service's own text.
    #[must_use]
    pub fn with(self, text: impl Display) -> Note {
        Note { kind: self, text: shortened(&without_secrets(&text.to_string())) }
    }
}

impl From<NoteKind> for Note {
    fn from(kind: NoteKind) -> Self {
        Self { kind, text: String::new() }
    }
}

/// The reason why a listing does not show its quantity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListingNote {
    /// The channel defers its push, in these words.
    Deferred(String),
    /// The channel accepted a push, and a later reading lacks it.
    NotShown {
        /// The push.
        revision: u64,
        /// The quantity in that reading.
        shown: i64,
        /// The time between the two.
        age: Duration,
    },
}

/// The place that a channel's pushes reach without `api.location_id`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum DefaultPlace {
    /// The account does not say.
    #[default]
    Unknown,
    /// The channel has not responded yet.
    Requested,
    /// Its id.
    Listed(String),
}

#[derive(Default)]
struct ChannelNotes {
    default_place: DefaultPlace,
    work: BTreeMap<ChannelWork, Note>,
    /// By the names of the listings.
    listings: BTreeMap<String, ListingNote>,
}

#[derive(Default)]
pub struct Notes(Mutex<BTreeMap<String, ChannelNotes>>);

impl Notes {
    /// Sets the note about a part of the work; `None` once there is nothing to say.
    pub fn set(&self, channel: &str, work: ChannelWork, note: Option<Note>) {
        let mut all = self.0.lock();
        if let Some(note) = note {
            all.entry(channel.into()).or_default().work.insert(work, note);
        } else if let Some(notes) = all.get_mut(channel) {
            notes.work.remove(&work);
        }
    }

    /// Sets the reason why a channel defers the push of a listing; `None` once it does not.
    pub fn defer(&self, channel: &str, listing: &str, reason: Option<&str>) {
        if let Some(reason) = reason {
            let note = ListingNote::Deferred(shortened(&without_secrets(reason)));
            self.set_listing(channel, listing, Some(note));
        } else if let Some(notes) = self.0.lock().get_mut(channel)
            && matches!(notes.listings.get(listing), Some(ListingNote::Deferred(_)))
        {
            // An unshown push keeps its note, so that its repetition inherits the age.
            notes.listings.remove(listing);
        }
    }

    pub fn set_listing(&self, channel: &str, listing: &str, note: Option<ListingNote>) {
        let mut all = self.0.lock();
        if let Some(note) = note {
            let listings = &mut all.entry(channel.into()).or_default().listings;
            if listings.len() < LISTINGS_MAX || listings.contains_key(listing) {
                listings.insert(listing.into(), note);
            }
        } else if let Some(notes) = all.get_mut(channel) {
            notes.listings.remove(listing);
        }
    }

    pub fn set_default_place(&self, channel: &str, place: DefaultPlace) {
        self.0.lock().entry(channel.into()).or_default().default_place = place;
    }

    /// Returns true if `place` is the channel's default one, or the channel has not responded yet.
    #[must_use]
    pub fn may_be_default_place(&self, channel: &str, place: &str) -> bool {
        self.0.lock().get(channel).is_some_and(|notes| match &notes.default_place {
            DefaultPlace::Unknown => false,
            DefaultPlace::Requested => true,
            DefaultPlace::Listed(id) => id == place,
        })
    }

    /// Drops the notes about a channel's pushes, because another node makes them now.
    pub fn forget_pushes(&self, channel: &str) {
        if let Some(notes) = self.0.lock().get_mut(channel) {
            notes.work.remove(&ChannelWork::Pushes);
            notes.listings.clear();
        }
    }

    /// The notes about a channel as a whole.
    #[must_use]
    pub fn of(&self, channel: &str) -> BTreeMap<ChannelWork, Note> {
        self.0.lock().get(channel).map(|notes| notes.work.clone()).unwrap_or_default()
    }

    /// The notes about a channel's listings.
    #[must_use]
    pub fn of_listings(&self, channel: &str) -> BTreeMap<String, ListingNote> {
        self.0.lock().get(channel).map(|notes| notes.listings.clone()).unwrap_or_default()
    }

    /// How long a listing has shown this quantity in place of an accepted one.
    #[must_use]
    pub fn not_shown_for(&self, channel: &str, listing: &str, quantity: i64) -> Duration {
        let all = self.0.lock();
        match all.get(channel).and_then(|notes| notes.listings.get(listing)) {
            Some(ListingNote::NotShown { shown, age, .. }) if *shown == quantity => *age,
            _ => Duration::ZERO,
        }
    }

    /// The reason why the calls for a listing fail, or those for all listings of its channel.
    #[must_use]
    pub fn of_calls(&self, channel: &str, listing: &str) -> Option<String> {
        let all = self.0.lock();
        let notes = all.get(channel)?;
        match notes.listings.get(listing) {
            Some(ListingNote::Deferred(reason)) => Some(reason.clone()),
            _ => notes.work.get(&ChannelWork::Pushes).map(|note| note.text.clone()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A note for each of a million SKUs fills the memory. A bound that they shared would hide a failing poll.
    #[test]
    fn listings_are_bounded_apart_from_their_channel() {
        let notes = Notes::default();
        for n in 0..2 * LISTINGS_MAX {
            notes.defer("erp", &format!("SKU-{n}"), Some("a count waits"));
        }
        assert_eq!(notes.of_listings("erp").len(), LISTINGS_MAX);
        let failure = NoteKind::PollsFailing("").with("no response");
        notes.set("erp", ChannelWork::Polls, Some(failure.clone()));
        notes.set("erp", ChannelWork::Pushes, Some(NoteKind::PushesFailing.with("a web page")));
        notes.defer("erp", "SKU-0", None);
        assert_eq!(notes.of_calls("erp", "SKU-0").unwrap(), "a web page");
        notes.forget_pushes("erp");
        assert_eq!(notes.of_calls("erp", "SKU-1"), None);
        assert_eq!(notes.of("erp"), [(ChannelWork::Polls, failure)].into());
        notes.set("erp", ChannelWork::Polls, None);
        assert!(notes.of("erp").is_empty());
    }
}
