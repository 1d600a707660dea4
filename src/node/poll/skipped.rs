//! The parts of a catalogue that fail. A reading goes around them, so that the rest is linked.

use connectors::api::ApiError;
use parsing::catalogue::SkippedPart;
use state::State;
use state::links::catalogue::{CatalogueItem, Product, Tracking};
use state::links::names::ItemId;

/// The most parts in a row that are skipped: this many if the service refuses each one, `FAILED_IN_A_ROW_MAX` after
/// other errors. Beyond that, the whole list counts as failed.
const REFUSED_IN_A_ROW_MAX: u32 = 24;
const FAILED_IN_A_ROW_MAX: u32 = 2;
/// Parts that a note names.
const NAMED_MAX: usize = 3;

/// The parts that one reading has skipped.
#[derive(Default)]
pub(super) struct SkippedParts {
    /// The first of them, each with its error.
    named: Vec<(String, ApiError)>,
    count: usize,
    /// Those since the last page with listings.
    in_a_row: u32,
}

/// Returns true if an error may concern one part alone, and not the account or the whole service.
pub(super) const fn may_concern_part(error: &ApiError) -> bool {
    !matches!(
        error,
        ApiError::Unauthorised(_) | ApiError::Limited { .. } | ApiError::Unavailable { .. }
    )
}

impl SkippedParts {
    /// Adds a part. Returns the cursor behind it, if the reading goes on.
    pub(super) fn add(&mut self, part: SkippedPart, error: &ApiError) -> Option<String> {
        (self.count, self.in_a_row) = (self.count + 1, self.in_a_row + 1);
        if self.named.len() < NAMED_MAX {
            self.named.push((part.name, error.clone()));
        }
        let is_refused = matches!(error, ApiError::Refused(_));
        let max = if is_refused { REFUSED_IN_A_ROW_MAX } else { FAILED_IN_A_ROW_MAX };
        if self.in_a_row <= max { part.next } else { None }
    }

    /// Notes that a page had listings.
    pub(super) const fn interrupt(&mut self) {
        self.in_a_row = 0;
    }

    pub(super) fn first_error(&self) -> Option<&ApiError> {
        self.named.first().map(|(_, error)| error)
    }

    /// The names and the errors, in words; `None` if nothing was skipped.
    pub(super) fn reason(&self) -> Option<String> {
        let names: Vec<&str> = self.named.iter().map(|(name, _)| name.as_str()).collect();
        let more = self.count - names.len();
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        Some(format!("{}{more}: {}", names.join(", "), self.first_error()?))
    }

    /// Drops the listings that now seem to be shipped by the marketplace. The seller may ship them in a skipped part.
    pub(super) fn keep_tracking(&self, state: &State, channel: &str, products: &mut [Product]) {
        let is_taken_over = |item: &CatalogueItem| {
            let key = ItemId::new(channel, item.spec.id.as_str());
            let stored_tracking =
                || state.data().catalogues.entries.get(&key).map(|entry| entry.get().item.tracking);
            item.tracking == Some(Tracking::Marketplace)
                && stored_tracking().is_some_and(|tracking| tracking != item.tracking)
        };
        if self.count > 0 {
            for product in products {
                product.items.retain(|item| !is_taken_over(item));
            }
        }
    }
}
