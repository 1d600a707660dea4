//! Stock feeds: their settings, their last attempts, and files that wait for approval.
//!
//! A *feed* is a warehouse or supplier that repeatedly sends a file of *levels*: quantities by SKU
//! and location. An implausible file is *held* for a person to approve or reject. To *seal* is to
//! encrypt.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::changes::Changes;
use crate::channel::connections::Sealed;
use crate::{Key, Millis};

/// Where the files of a feed come from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedSource {
    /// They are sent to an address with a secret, of which this is the SHA-256.
    Upload([u8; 32]),
    /// The leader fetches them from this URL. It seals the URL.
    Url(String),
    /// The leader fetches them from an encrypted URL.
    SealedUrl {
        /// The scheme and the host.
        shown: String,
        /// The whole URL.
        url: Sealed,
    },
}

impl FeedSource {
    /// A revoked upload address. No secret has this hash.
    pub const REVOKED: Self = Self::Upload([0; 32]);

    /// Returns true for an upload address that is not revoked.
    #[must_use]
    pub fn accepts_uploads(&self) -> bool {
        matches!(self, Self::Upload(_)) && *self != Self::REVOKED
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct FeedSettings {
    pub source: FeedSource,
    /// The time between two files.
    pub every_ms: Option<Millis>,
    /// How its files are read: the options of an import, as the query of a URL.
    pub reading: String,
    /// True if a level that a file lacks is 0. Otherwise it stays.
    pub zeroes_missing: bool,
    /// True if an unknown SKU is created. Otherwise its row is left out.
    pub creates_skus: bool,
    /// True if no file is held, however much it changes.
    pub is_trusted: bool,
    /// True if a redirect may lead into the node's own network.
    #[serde(with = "formats::since_4")]
    pub follows_private_redirects: bool,
}

/// A source that sends its levels repeatedly, such as a warehouse or a supplier.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StockFeed {
    pub settings: FeedSettings,
    /// When they were set.
    pub since: Millis,
    /// When a file last came, or could not be fetched.
    pub tried: Option<Millis>,
    /// Hash of the file that is held or was rejected, until another one is booked.
    pub digest: Option<Key>,
    /// Why the last file could not be fetched or read.
    pub error: Option<String>,
    /// The wrong rows of the last file that was booked.
    pub wrong_rows: Option<String>,
    /// Set while a file waits for a person.
    pub held: Option<HeldLevels>,
    /// The attempts since the last outcome.
    #[serde(with = "formats::since_4")]
    pub attempts: Option<FeedAttempts>,
    /// When a file last confirmed its levels; 0 if none has since its settings were set.
    #[serde(with = "formats::since_4")]
    pub confirmed: Millis,
    /// True once that is too long ago for a [supplier's stock](crate::locations).
    #[serde(with = "formats::since_4")]
    pub is_outdated: bool,
}

impl StockFeed {
    /// When its levels are too old: after twice the time between two files.
    #[must_use]
    pub fn outdates_at(&self) -> Option<Millis> {
        let is_sound = self.error.is_none() && self.digest.is_none();
        // Release 0.3 noted only the last try.
        let tried = if is_sound { self.tried } else { None };
        let confirmed = tried.unwrap_or(self.confirmed).max(self.since);
        Some(confirmed.saturating_add(self.settings.every_ms?.saturating_mul(2)))
    }
}

/// Attempts in a row to read one file that have no outcome: they still run, or their nodes have stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedAttempts {
    /// Hash of the uploaded file; `None` for the file at the feed's URL.
    pub upload: Option<Key>,
    pub count: u32,
    /// When the last one began.
    pub began: Millis,
}

/// The description of a file that waits for a person.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldLevels {
    /// When its levels were taken, or else when it came.
    pub at: Millis,
    /// Why it is implausible.
    pub reason: String,
}

/// The compressed bytes of such a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldFile(#[serde(with = "crate::collections::bytes")] pub Vec<u8>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FeedEvent {
    /// A person sets it up or changes it.
    Put(FeedSettings),
    /// A person removes it.
    Remove,
    /// The last file came again.
    Same,
    /// A file was booked, except for these wrong rows. It takes the place of a held one.
    Booked(Option<String>),
    /// A file waits for a person.
    Held { digest: Key, held: HeldLevels, file: HeldFile },
    /// A person drops the held file.
    Rejected,
    /// A file could not be fetched or read, for this reason.
    Failed(String),
    /// A node begins to read the upload with this hash, or else to fetch the URL.
    Attempt(Option<Key>),
    /// The leader replaces a plain URL by its sealed form.
    Seal(FeedSource),
}

impl Changes {
    /// The feeds by name.
    #[must_use]
    pub fn feeds(&self) -> &BTreeMap<String, StockFeed> {
        &self.feeds
    }

    /// The encrypted URLs of all feeds, for a key rotation.
    pub fn sealed_urls_mut(&mut self) -> impl Iterator<Item = &mut Sealed> {
        Arc::make_mut(&mut self.feeds).values_mut().filter_map(|feed| {
            match &mut feed.settings.source {
                FeedSource::SealedUrl { url, .. } => Some(url),
                FeedSource::Upload(_) | FeedSource::Url(_) => None,
            }
        })
    }

    /// Marks the levels of a feed as too old to be offered.
    pub fn outdate_feed(&mut self, name: &str) {
        if let Some(feed) = Arc::make_mut(&mut self.feeds).get_mut(name) {
            feed.is_outdated = true;
        }
    }

    /// The file of a feed that waits for a person.
    #[must_use]
    pub fn held_file(&self, feed: &str) -> Option<&HeldFile> {
        self.held.get(feed)
    }
}
