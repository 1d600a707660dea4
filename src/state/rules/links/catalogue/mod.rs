//! Catalogues: the listings that channels have, and their links to SKUs. `docs/use/catalogue.md` is the manual.
//!
//! A link is a [name](crate::names) for each id of a listing, and a [listing](crate::listing) of the SKU if quantities
//! can be pushed to it. An entry only records what the channel said, and why there is no link.
//!
//! 1. **Ids outlast texts.** A link stays when the channel changes the SKU's text.
//! 2. **A person's link stays** until its listing is deleted, and a listing that a person has unlinked stays so.
//! 3. **Absence deletes nothing.** A listing that a list leaves out is fetched, and only that answer can delete it.
//!
//! | module | job |
//! | --- | --- |
//! | `intake` | merges facts into entries |
//! | `matching` | finds the SKU of a listing |
//! | `links` | brings names and listings into line with an entry |
//! | `costs` | gives a SKU the unit cost of one of its listings |
//! | `doubts` | judges links that a text or a barcode contradicts |
//! | `duplicates` | tells the quantity of a duplicated product from a count |
//! | `lines` | lets order lines wait for a listing that must be fetched |
//! | `backorders` | listings that keep selling at 0, and the units that they have sold so |
//! | `sweep` | looks at all entries of a channel again; keeps the links of a removed channel |

mod backorders;
mod costs;
mod doubts;
mod duplicates;
mod intake;
mod lines;
mod links;
mod matching;
mod sweep;

use crate::engine::{Engine, Work};
use crate::listing::Listing;
use crate::names::ItemId;
use crate::{Packed, Reply, limits};

pub use crate::engine::catalogue_index::{CatalogueCounts, EntrySet};
pub use costs::ShopCost;
pub use records::links::catalogue::entry::{CatalogueEntry, Hindrance, LinkState, Presence};
pub use records::links::catalogue::{CatalogueRequest, Catalogues, ChannelCatalogue, LinkMode};
pub(crate) use sweep::ShopMatch;
pub use types::catalogue::{CatalogueFact, CatalogueItem, Description, Product, Tracking};

impl Engine {
    /// Applies a request about the catalogue of a channel. Rejects an unknown channel.
    pub fn catalogue_request(
        &mut self,
        work: &mut Work,
        channel: &str,
        request: CatalogueRequest,
    ) -> Reply {
        if !self.data.channels.contains_key(channel) {
            return Reply::Rejected(alloc::format!("there is no channel {channel:?}"));
        }
        match request {
            CatalogueRequest::Mode(mode) => {
                self.catalogue_mut(channel).mode = mode;
                self.begin_sweep(channel, work.stamp.now);
            }
            CatalogueRequest::Read => self.catalogue_mut(channel).requested_at = work.stamp.now,
            CatalogueRequest::Unlink { ids, .. } | CatalogueRequest::Backorders { ids, .. }
                if ids.len() > limits::LISTING_ROWS_MAX =>
            {
                return Reply::Rejected("too many listings in one request".into());
            }
            CatalogueRequest::Backorders { ids, intended } => {
                return self.answer_backorders(channel, &ids, intended);
            }
            CatalogueRequest::Unlink { ids, abandon } => {
                if let Err(reason) = self.unlink(work, channel, &ids, abandon) {
                    return Reply::Rejected(reason);
                }
            }
        }
        Reply::Done
    }

    fn catalogue_mut(&mut self, channel: &str) -> &mut ChannelCatalogue {
        self.data.catalogues_mut().channels.entry(channel.into()).or_default()
    }

    /// Has a listing fetched at its first refusal, because it may be deleted or no longer tracked.
    pub(crate) fn want_refused(&mut self, channel: &str, listing: &Listing) {
        if listing.push.failures() == 0 && self.entry_named(channel, &listing.spec.id).is_some() {
            self.want(channel, &listing.spec.id);
        }
    }

    /// Has an id fetched, if the channel can be asked. Beyond the limit, the daily reading finds it.
    fn want(&mut self, channel: &str, id: &str) {
        let fetches =
            self.data.channels.get(channel).is_some_and(|channel| channel.definition.fetches);
        let requested = &mut self.data.catalogues_mut().requested;
        if fetches && requested.len() < limits::WANTED_LISTINGS_MAX {
            requested.insert(ItemId::new(channel, id));
        }
    }

    /// Stores or removes an entry.
    fn put_entry(&mut self, key: &ItemId, entry: Option<&CatalogueEntry>) {
        let entries = &mut self.data.catalogues_mut().entries;
        let (before, after) = (entries.get(key).cloned(), entry.map(Packed::new));
        if before == after {
            return;
        }
        match after {
            Some(after) => entries.insert(key.clone(), after),
            None => entries.remove(key),
        };
        self.catalogue.change(key, before.as_ref().map(Packed::get).as_ref(), entry);
    }
}
