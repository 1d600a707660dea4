//! One listing of a catalogue, as it is stored.
//!
//! A *catalogue* is the list of a channel's products. An entry holds what the channel reported
//! about a listing, and whether it is *linked*: whether its ids stand for a SKU of the ledger. A
//! listing *links itself* when it is matched automatically, for example by its barcode or its
//! *text*, the SKU as the channel spells it.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use types::catalogue::{CatalogueItem, ListingSpec, Product, Tracking};

use crate::Millis;
use crate::links::names::NamedSku;

/// Digits of the shortest barcode, without its leading zeros.
const BARCODE_LEN_MIN: usize = 6;

/// One listing of a catalogue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogueEntry {
    /// All that the channel has said about it.
    pub item: CatalogueItem,
    /// The id of its product.
    pub product: Option<String>,
    /// The version of the newest report, by the channel's clock.
    pub version: Millis,
    /// Whether the channel has it.
    pub presence: Presence,
    /// Whether it is linked.
    pub link: LinkState,
    /// The id of the listing whose stock it has sold before.
    pub previous_parent: Option<String>,
    /// How its ids were linked when it was last looked at.
    pub tie: Tie,
    /// The link that it had when it was deleted, or when its channel was removed.
    pub kept: Option<RetainedLink>,
    /// A person's answer to whether it is meant to sell at 0. It overrides the answer for its channel.
    #[serde(with = "formats::since_4")]
    pub backorders_intended: Option<bool>,
    /// When it last stopped selling at 0; 0 if it never did. Its earlier orders stay backorders.
    #[serde(with = "formats::since_4")]
    pub sold_at_zero_until: Millis,
    /// True if an undo has ended its link, and nobody has decided on it since.
    #[serde(with = "formats::since_4")]
    pub is_undone: bool,
    /// The quantity that an unlinked draft has from the product that it duplicates.
    #[serde(with = "formats::since_4")]
    pub copied_quantity: Option<i64>,
}

/// How the ids of a listing are linked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tie {
    /// Not at all.
    #[default]
    None,
    /// By a person, or to the SKU of its text.
    Sure,
    /// By themselves, to a SKU of another name.
    Apart,
}

/// Whether a channel has a listing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Presence {
    /// Only a mapping has named it.
    #[default]
    Unreported,
    /// The channel has it.
    Listed,
    /// The channel deleted it at this time.
    Deleted(Millis),
}

/// Whether a listing is linked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkState {
    /// Its ids stand for a SKU.
    Linked,
    /// A person has unlinked it.
    Excluded,
    /// It is not linked, or its link is in doubt.
    Open(Hindrance),
}

impl Default for LinkState {
    fn default() -> Self {
        Self::Open(Hindrance::Unreviewed)
    }
}

/// Why a listing is not linked, or why its link is in doubt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hindrance {
    /// Its text is no SKU, and its barcode is tried once the whole catalogue is read.
    Unreviewed,
    /// Only a person links the listings of its channel.
    Manual,
    /// Neither its text nor its barcode is that of a SKU.
    NoMatch,
    /// Its text is also that of other variants of its product, of very many listings, or of other goods.
    SharedSku,
    /// It has linked itself, and its text names another SKU.
    OtherSku,
    /// It replaces a listing that a person has unlinked.
    Successor,
    /// Several SKUs, or several listings of one channel, have its barcode.
    SharedBarcode,
    /// It sells the stock of a listing that is not linked.
    Parent,
    /// Its sales are booked on a SKU with stock, but the channel keeps no quantity of it.
    Untracked,
    /// Its SKU cannot have it, for this reason.
    Refused(String),
    /// It links itself once it is published.
    Draft,
}

/// A link that comes back with its listing or its channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetainedLink {
    pub name: NamedSku,
    /// Log index of the newest rename of any SKU at that time.
    pub renamed: u64,
    /// One for each place.
    pub specs: Vec<ListingSpec>,
}

fn filled(text: Option<&String>) -> Option<&str> {
    text.map(String::as_str).filter(|text| !text.is_empty())
}

impl CatalogueEntry {
    /// Its SKU as the channel spells it, if it has one.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        filled(self.item.sku.as_ref())
    }

    /// Its barcode, if it has one that tells goods apart. Shops also have fillers, such as 0 or "Does not apply".
    #[must_use]
    pub fn barcode(&self) -> Option<&str> {
        let is_code = |code: &&str| {
            // The check digit of an old ISBN may be an X.
            let digits = code.trim_start_matches('0').trim_end_matches('X');
            digits.len() >= BARCODE_LEN_MIN && digits.bytes().all(|byte| byte.is_ascii_digit())
        };
        filled(self.item.description.barcode.as_ref()).filter(is_code)
    }

    /// The id of the listing whose stock it sells.
    #[must_use]
    pub fn parent(&self) -> Option<&str> {
        match &self.item.tracking {
            Some(Tracking::Parent(parent)) => Some(parent),
            _ => None,
        }
    }

    /// Returns true if it is still to be reviewed, or may replace a listing whose deletion is not known yet.
    #[must_use]
    pub const fn may_link_soon(&self) -> bool {
        matches!(
            self.link,
            LinkState::Open(
                Hindrance::Unreviewed
                    | Hindrance::Draft
                    | Hindrance::SharedSku
                    | Hindrance::SharedBarcode
            )
        )
    }

    /// Returns true if its link waits to come back.
    #[must_use]
    pub const fn is_retained(&self) -> bool {
        self.kept.is_some()
    }

    /// Returns true if it has a quantity of its own, as far as is known.
    #[must_use]
    pub const fn has_quantity(&self) -> bool {
        matches!(self.item.tracking, None | Some(Tracking::Own))
    }

    /// Returns true if it may be sold beyond the ledger's stock, and nobody has decided so.
    #[must_use]
    pub fn needs_person(&self) -> bool {
        self.presence == Presence::Listed
            && match &self.link {
                LinkState::Linked | LinkState::Open(Hindrance::Draft) => false,
                LinkState::Excluded => self.is_undone,
                LinkState::Open(reason) => self.has_quantity() || *reason == Hindrance::Untracked,
            }
    }

    /// Returns true if it is linked, and a quantity of 0 does not stop its sales.
    #[must_use]
    pub fn sells_at_zero(&self) -> bool {
        self.item.sells_at_zero == Some(true)
            && self.presence == Presence::Listed
            && self.has_quantity()
            && self.tie != Tie::None
            && self.link != LinkState::Excluded
    }

    /// The entry after a report. What the report is silent about stays.
    #[must_use]
    pub fn merged(&self, product: &Product, item: &CatalogueItem) -> Self {
        fn take<T: Clone>(existing: &mut Option<T>, reported: Option<&T>) {
            if let Some(reported) = reported {
                *existing = Some(reported.clone());
            }
        }
        let mut entry = Self { presence: Presence::Listed, ..self.clone() };
        let (description, reported) = (&mut entry.item.description, &item.description);
        take(&mut description.name, reported.name.as_ref());
        take(&mut description.barcode, reported.barcode.as_ref());
        take(&mut description.picture, reported.picture.as_ref());
        let catalogue_item = &mut entry.item;
        catalogue_item.spec.id.clone_from(&item.spec.id);
        catalogue_item.spec.settings.extend(item.spec.settings.clone());
        take(&mut catalogue_item.sku, item.sku.as_ref());
        take(&mut catalogue_item.quantity, item.quantity.as_ref());
        take(&mut catalogue_item.tracking, item.tracking.as_ref());
        take(&mut catalogue_item.cost, item.cost.as_ref());
        // `false` is stored as `None`, so that a report does not alter the entries of earlier releases.
        catalogue_item.sells_at_zero =
            item.sells_at_zero.or(catalogue_item.sells_at_zero).filter(|sells| *sells);
        catalogue_item.is_draft =
            item.is_draft.or(catalogue_item.is_draft).filter(|is_draft| *is_draft);
        if !item.places.is_empty() {
            catalogue_item.places.clone_from(&item.places);
        }
        if entry.parent().is_none() {
            take(&mut entry.previous_parent, self.parent().map(String::from).as_ref());
        }
        take(&mut entry.product, product.id.as_ref());
        entry
    }
}
