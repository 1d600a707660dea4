//! The settings of a channel that all nodes share.

mod capabilities;
mod sum;

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::limits::DEDUP_WINDOW_DEFAULT_MS;
use crate::{Millis, NodeId};
use serde::{Deserialize, Serialize};

use crate::movement::Class;

pub use capabilities::Capabilities;
pub use sum::{SUM_MARK, check_sum, is_sum};

/// One in this many of a day's calls is kept for sales.
const CALLS_RESERVED_FOR_SALES: u64 = 5;

/// The definition of a channel. Seeded from the first leader's config file, and changed through the API after that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a question of its own")]
pub struct Definition {
    /// The kind of marketplace. It decides how deliveries are signed and parsed.
    pub kind: String,
    /// The location that its orders draw from, unless it has `sells_from`.
    pub location: String,
    /// The node that pushes to it while that node lives; `None` for the voter with the lowest id.
    pub home: Option<NodeId>,
    /// True if quantities are pushed to it; false if no API is configured.
    pub pushes: bool,
    /// True if its orders can be fetched; false if no API is configured.
    pub fetches: bool,
    /// How long the keys of its deliveries are kept.
    pub dedup_window_ms: Millis,
    /// Allowed rate, in thousandths of a call a second.
    pub rate_milli: u64,
    /// Calls allowed at once after a pause.
    pub burst: u64,
    /// Calls allowed a day; 0 for no limit.
    pub per_day: u64,
    /// True if the channel takes a quantity only together with the one that it replaces.
    pub compares: bool,
    /// True for shadow mode: pushes are noted, and nothing is sent.
    pub shadow: bool,
    /// Settings of its kind that are no secrets, `base_url` among them.
    pub settings: BTreeMap<String, String>,
    /// The locations whose sum it shows, the first choice for an order first.
    #[serde(with = "formats::since_3")]
    pub sells_from: Vec<String>,
    /// The treatment of quantities that are changed in its admin.
    #[serde(with = "formats::since_4")]
    pub edits: EditMode,
    /// True if an upgrade replaced `overwrite` by `ask`, and nobody has chosen a mode since.
    #[serde(with = "formats::since_6")]
    pub was_overwriting: bool,
}

impl Definition {
    /// A channel with default settings: it pushes and fetches, with two calls a second, and compares.
    #[must_use]
    pub fn new(kind: impl Into<String>, location: impl Into<String>) -> Self {
        Self {
            kind: kind.into(),
            location: location.into(),
            home: None,
            pushes: true,
            fetches: true,
            dedup_window_ms: DEDUP_WINDOW_DEFAULT_MS,
            rate_milli: 2_000,
            burst: 40,
            per_day: 0,
            compares: true,
            shadow: false,
            settings: BTreeMap::new(),
            sells_from: Vec::new(),
            edits: EditMode::Ask,
            was_overwriting: false,
        }
    }

    /// Returns true if quantities are really sent to it: not in shadow mode.
    #[must_use]
    pub const fn receives_pushes(&self) -> bool {
        self.pushes && !self.shadow
    }

    /// Returns true if a push of this class is allowed after so many calls of a day.
    #[must_use]
    pub const fn allows(&self, class: Class, spent: u64) -> bool {
        let retained =
            if matches!(class, Class::Sale) { 0 } else { self.per_day / CALLS_RESERVED_FOR_SALES };
        self.per_day == 0 || self.per_day.saturating_sub(spent) > retained
    }

    #[must_use]
    pub fn capabilities(&self) -> Capabilities {
        Capabilities::of(&self.kind)
    }

    /// See [`Capabilities::shows_on_hand`].
    #[must_use]
    pub fn shows_on_hand(&self) -> bool {
        self.capabilities().shows_on_hand
    }

    /// The mode that applies. An ERP, and a channel that gets no pushes, always overwrite.
    #[must_use]
    pub fn edit_mode(&self) -> EditMode {
        if self.receives_pushes() && !self.shows_on_hand() {
            self.edits
        } else {
            EditMode::Overwrite
        }
    }

    /// Returns what is wrong with its `sells_from`, if anything.
    pub fn check_sum(&self) -> Result<(), String> {
        if self.shows_on_hand() && !self.sells_from.is_empty() {
            return Err("sells_from: an ERP has each location by itself: set odoo.locations".into());
        }
        check_sum(&self.sells_from)
    }
}

/// Who answers the questions about a channel's edits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EditMode {
    /// The stock is right, where a complete poll proves that nothing was sold. Otherwise a person answers.
    Overwrite,
    /// A person.
    #[default]
    Ask,
    /// The shop is right, if a person wrote the number or the listing was quiet. Otherwise a person answers.
    Accept,
}
