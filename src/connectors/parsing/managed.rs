//! Stock that a channel keeps for the seller, already parsed.

use types::limits::{NAME_LEN_MAX, QUANTITY_MAX};

/// The free units of one listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManagedLevel {
    /// The id of the listing.
    pub listing: String,
    /// The id of its goods in the warehouse. Levels with the same one repeat the same units.
    pub goods: String,
    /// The units that new orders can take.
    pub free: i64,
}

/// One page of a list of levels.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ManagedPage {
    /// The levels. A row that cannot be read is left out, so that its units are not offered.
    pub levels: Vec<ManagedLevel>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
}

impl ManagedLevel {
    /// A level from the fields of a row; `None` if it lacks a usable id or quantity.
    #[must_use]
    pub fn new(listing: Option<&str>, goods: Option<&str>, free: Option<i64>) -> Option<Self> {
        let is_id = |id: &&str| (1..=NAME_LEN_MAX).contains(&id.len());
        let listing = listing.filter(is_id)?;
        let free = free.filter(|units| *units <= QUANTITY_MAX)?.max(0);
        Some(Self {
            listing: listing.into(),
            goods: goods.filter(is_id).unwrap_or(listing).into(),
            free,
        })
    }
}

impl ManagedPage {
    /// A page of rows. If it has rows and none can be read, the service has changed its format.
    pub fn of_rows<T>(
        rows: &[T],
        next: Option<String>,
        read: impl Fn(&T) -> Option<ManagedLevel>,
    ) -> Result<Self, String> {
        let levels: Vec<_> = rows.iter().filter_map(read).collect();
        if levels.is_empty() && !rows.is_empty() {
            return Err("no row has a SKU and a quantity".into());
        }
        Ok(Self { levels, next: next.filter(|next| !next.is_empty()) })
    }
}
