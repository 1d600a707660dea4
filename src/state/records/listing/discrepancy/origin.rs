//! The likely cause of a difference: units by which a channel's quantity is outside its expected
//! range. The cause decides how the difference affects other listings, and how it ends.

use serde::{Deserialize, Serialize};

/// The likely cause of a [`Difference`](crate::listing::Difference).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "OriginRecord", into = "OriginRecord")]
pub enum DifferenceOrigin {
    /// An order that has not arrived yet, or an edit if none arrives.
    #[default]
    Order,
    /// Another program wrote the quantity. Other listings are not lowered for these units.
    SecondWriter,
    /// A push that was given up long ago may have been applied after all. Also marks a rejected surplus, so that a late restock
    /// can still explain it. Neither becomes a question.
    LatePush,
    /// A lost push or the sale of a kit explains the units as well as an order would.
    LostPushOrKit,
    /// The channel did not put restocked units back on sale, or has sold them again.
    SkippedRestock,
    /// A push took the units off sale, and an unpaid order may hold them nevertheless.
    UnpaidOrder,
}

impl DifferenceOrigin {
    /// Returns true if the units only block raises of other listings, and lower none.
    #[must_use]
    pub const fn is_doubtful(self) -> bool {
        matches!(self, Self::LostPushOrKit | Self::UnpaidOrder)
    }

    /// Returns true if no reading can show the order. The next poll ends such a difference, and no order explains it.
    #[must_use]
    pub const fn is_hidden(self) -> bool {
        matches!(self, Self::SkippedRestock | Self::UnpaidOrder)
    }
}

/// The stored form of an origin.
#[derive(Serialize, Deserialize)]
struct OriginRecord {
    is_doubtful: bool,
    is_late: bool,
    #[serde(with = "formats::since_3")]
    suspect: Suspect,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
enum Suspect {
    #[default]
    Sale,
    Hidden,
    Writer,
}

impl From<DifferenceOrigin> for OriginRecord {
    fn from(origin: DifferenceOrigin) -> Self {
        let suspect = match origin {
            DifferenceOrigin::SecondWriter => Suspect::Writer,
            _ if origin.is_hidden() => Suspect::Hidden,
            _ => Suspect::Sale,
        };
        Self {
            is_doubtful: origin.is_doubtful(),
            is_late: origin == DifferenceOrigin::LatePush,
            suspect,
        }
    }
}

impl From<OriginRecord> for DifferenceOrigin {
    fn from(record: OriginRecord) -> Self {
        match record.suspect {
            Suspect::Writer => Self::SecondWriter,
            Suspect::Hidden if record.is_doubtful => Self::UnpaidOrder,
            Suspect::Hidden => Self::SkippedRestock,
            Suspect::Sale if record.is_doubtful => Self::LostPushOrKit,
            Suspect::Sale if record.is_late => Self::LatePush,
            Suspect::Sale => Self::Order,
        }
    }
}
