//! The settings that an action can change, and that its undo can restore. None of them is a secret.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::channel::Definition;

use crate::Millis;
use crate::command::Command;
use crate::links::catalogue::entry::LinkState;
use crate::links::catalogue::{CatalogueRequest, LinkMode};
use crate::locations::LocationKind;
use crate::stock::escrow::Size;

/// A setting with a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Setting {
    /// A setting of the channel with this name.
    Channel(String, ChannelSetting),
    /// The order of the locations.
    Locations(Vec<String>),
    /// The stated kind of a location.
    LocationKind(String, Option<LocationKind>),
    /// The backorder limit of a SKU.
    BackorderLimit(String, i64),
    /// The size of a SKU's quotas.
    Quota(String, Size),
}

/// A setting of a channel. The fields are those of the command that sets it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChannelSetting {
    Definition(Box<Definition>),
    /// The reason of a person's pause, if there is one.
    Pause(Option<String>),
    Open,
    Closed {
        until: Option<Millis>,
    },
    Places {
        places: BTreeMap<String, Option<String>>,
        sums: BTreeMap<String, Vec<String>>,
    },
    Linking(LinkMode),
    Backorders {
        ids: Vec<String>,
        intended: Option<bool>,
    },
    /// The state of a catalogue entry that has no SKU.
    Unlinked {
        id: String,
        link: LinkState,
        is_undone: bool,
    },
}

impl Setting {
    /// The setting that a person's command sets, if it does nothing else.
    #[must_use]
    pub fn of(command: Command) -> Option<Self> {
        let (channel, setting) = match command {
            Command::PutLocations(locations) => return Some(Self::Locations(locations)),
            Command::PutLocationKind { location, kind } => {
                return Some(Self::LocationKind(location, kind));
            }
            Command::PutChannel { name, definition } => {
                (name, ChannelSetting::Definition(Box::new(definition)))
            }
            Command::Pause { channel, reason, for_ms: None } => {
                (channel, ChannelSetting::Pause(Some(reason)))
            }
            Command::Resume { channel, owner: false } => (channel, ChannelSetting::Pause(None)),
            Command::OpenChannel { channel } => (channel, ChannelSetting::Open),
            Command::CloseChannel { channel, until } => (channel, ChannelSetting::Closed { until }),
            Command::PutPlaces { channel, places, sums } => {
                (channel, ChannelSetting::Places { places, sums })
            }
            Command::Catalogue { channel, request: CatalogueRequest::Mode(mode) } => {
                (channel, ChannelSetting::Linking(mode))
            }
            Command::Catalogue {
                channel,
                request: CatalogueRequest::Backorders { ids, intended },
            } => (channel, ChannelSetting::Backorders { ids, intended }),
            _ => return None,
        };
        Some(Self::Channel(channel, setting))
    }

    /// Splits an answer for several listings, because each has its own earlier value.
    #[must_use]
    pub fn parts(&self) -> Vec<Self> {
        match self {
            Self::Channel(channel, ChannelSetting::Backorders { ids, intended })
                if ids.len() > 1 =>
            {
                let part = |id: &String| ChannelSetting::Backorders {
                    ids: alloc::vec![id.clone()],
                    intended: *intended,
                };
                ids.iter().map(|id| Self::Channel(channel.clone(), part(id))).collect()
            }
            _ => alloc::vec![self.clone()],
        }
    }
}

/// A setting that an action has changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangedSetting {
    pub before: Setting,
    pub after: Setting,
    /// The start of the pause or closure in `before`.
    pub stopped_since: Option<Millis>,
}
