//! The events of reservations that a node made from its regional quota.

use alloc::string::String;
use alloc::vec::Vec;

use crate::{Key, Millis, NodeId};
use serde::{Deserialize, Serialize};

use crate::kit::Parts;

/// An event of a holder's quotas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaEvent {
    pub holder: Holder,
    /// Its number among all events of the holder: 1, 2, 3 …
    pub serial: u64,
    /// When it happened, by that node's clock. The node's answer to its caller has the same time.
    pub at: Millis,
    /// Hashes of the `Idempotency-Key` and of the request, if it had a key.
    pub idempotency: Option<(Key, Key)>,
    /// The kind of event.
    pub what: QuotaEventKind,
    /// The name of the token of the request; `None` if the holder acted by itself.
    #[serde(with = "formats::since_3")]
    pub token: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuotaEventKind {
    /// The holder has a journal, and may be granted quotas.
    Opened,
    /// It reserved units.
    Held(QuotaReservation),
    /// It sold reserved units.
    Confirmed {
        /// The reservation.
        id: String,
        /// Units sold of each line since the reservation was granted. If two reports name the same units, they count
        /// once.
        sold: Vec<i64>,
        /// The caller's new reference.
        reference: Option<String>,
    },
    /// It released a reservation.
    Released(String),
    /// A reservation expired, by that node's monotonic clock.
    Expired(String),
    /// A reservation lasts this long from then on.
    Extended(String, Millis),
    /// It returns units of its quota, and has taken them out already.
    Returned { sku: String, location: String, units: i64 },
}

/// Units reserved from quotas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaReservation {
    pub id: String,
    /// The units, by SKU and location.
    pub lines: Vec<ReservedLine>,
    /// The channel that will sell them.
    pub channel: Option<String>,
    /// How long they are reserved.
    pub ttl_ms: Millis,
    /// The caller's own reference.
    pub reference: Option<String>,
}

impl QuotaEventKind {
    /// The reservation that the event is about.
    #[must_use]
    pub fn id(&self) -> Option<&str> {
        match self {
            Self::Opened | Self::Returned { .. } => None,
            Self::Held(held) => Some(&held.id),
            Self::Confirmed { id, .. }
            | Self::Released(id)
            | Self::Expired(id)
            | Self::Extended(id, _) => Some(id),
        }
    }

    /// The units that the event takes from quotas, by SKU and location.
    pub fn takes(&self) -> impl Iterator<Item = (&str, &str, i64)> {
        let lines = match self {
            Self::Held(held) => held.lines.as_slice(),
            _ => &[],
        };
        let returned = match self {
            Self::Returned { sku, location, units } => {
                Some((sku.as_str(), location.as_str(), *units))
            }
            _ => None,
        };
        let held = lines.iter().map(|line| (line.sku.as_str(), line.location.as_str(), line.held));
        held.chain(returned)
    }

    /// Its size in bytes, roughly.
    #[must_use]
    pub fn len(&self) -> usize {
        let lines = match self {
            Self::Held(held) => held.lines.as_slice(),
            _ => &[],
        };
        lines.iter().map(|line| line.sku.len() + line.location.len() + 32).sum::<usize>() + 1024
    }

    /// Always false.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        false
    }
}

/// A holder of quotas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Holder {
    pub node: NodeId,
    /// The id of the journal on its disk: a random number, drawn when the disk was new.
    pub book: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReservedLine {
    pub sku: String,
    pub location: String,
    /// The stock that one unit took when it was granted, by SKU, if this is a kit; otherwise empty.
    pub parts: Parts,
    /// Units still held.
    pub held: i64,
    /// Sold units.
    pub confirmed: i64,
}
