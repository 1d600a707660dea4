//! The fields of an order that say where it comes from and whether it has ended. None of them is needed to book it, so a
//! field of an unexpected type counts as missing.

use parsing::originals::Originals;
use parsing::time;
use serde::Deserialize;
use serde_json::Value;
use types::limits::{DAY_MS, MINUTE_MS};
use types::order::{History, OriginalNumber};

/// An import creates an order and its shipments within this time.
const IMPORT_MS: u64 = 10 * MINUTE_MS;

/// The fields, by their names in the GraphQL API.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Marks {
    pub(super) name: Value,
    pub(super) created_at: Value,
    /// The date that the order shows. An import sets it to that of the old system.
    pub(super) processed_at: Value,
    pub(super) closed_at: Value,
    pub(super) cancelled_at: Value,
    /// In lower case in webhooks.
    pub(super) cancel_reason: Value,
    pub(super) source_name: Value,
    /// The id of the order at its source, if an app created it.
    pub(super) source_identifier: Value,
    /// A list in the API, and one text with commas in webhooks.
    pub(super) tags: Value,
    /// Pairs of `key` (`name` in webhooks) and `value`.
    pub(super) custom_attributes: Value,
}

fn ms(value: &Value) -> Option<u64> {
    time::rfc3339(value.as_str()?).ok()
}

impl Marks {
    pub(super) fn is_cancelled(&self) -> bool {
        self.cancelled_at.is_string()
    }

    /// When the order was cancelled.
    pub(super) fn cancelled(&self) -> Option<u64> {
        ms(&self.cancelled_at)
    }

    /// When the order was cancelled, if that was for lack of stock.
    pub(super) fn out_of_stock_at(&self) -> Option<u64> {
        let is_lack = self.cancel_reason.as_str()?.eq_ignore_ascii_case("inventory");
        if is_lack { ms(&self.cancelled_at) } else { None }
    }

    /// When the order was placed; 0 if unknown.
    pub(super) fn placed(&self) -> u64 {
        ms(&self.processed_at).or_else(|| ms(&self.created_at)).unwrap_or(0)
    }

    /// The signs of an order that was imported after it had ended. `first_end` is the time of its first shipment or
    /// refund, or of its cancellation.
    ///
    /// A pre-order has an old date too. But it is archived after its shipment, and shipped long after it was created.
    pub(super) fn history(&self, version: u64, first_end: Option<u64>) -> Option<History> {
        let first_end = first_end.into_iter().chain(ms(&self.cancelled_at)).min()?;
        let (placed, created) = (ms(&self.processed_at)?, ms(&self.created_at));
        let is_long_before = |time: u64, later: u64| time.saturating_add(DAY_MS) < later;
        let entered = created.map_or(first_end, |created| created.max(first_end));
        if let Some(closed) =
            ms(&self.closed_at).filter(|at| is_long_before(placed.max(*at), entered))
        {
            let imported = version.min(entered.saturating_add(IMPORT_MS));
            return Some(History { happened: closed, imported, is_certain: true });
        }
        let until =
            created.filter(|created| is_long_before(placed, *created))?.saturating_add(IMPORT_MS);
        (first_end <= until).then_some(History {
            happened: placed,
            imported: version.min(until),
            is_certain: false,
        })
    }

    /// Numbers that the order may have on the channel from which it was copied.
    pub(super) fn originals(&self) -> Vec<OriginalNumber> {
        let mut found = Originals::default();
        let source = self.source_name.as_str().unwrap_or_default();
        // Shopify's own channels put a checkout or a till's receipt there.
        if !matches!(source, "web" | "pos") {
            found.add(source, &self.source_identifier);
        }
        for attribute in self.custom_attributes.as_array().into_iter().flatten() {
            let name =
                attribute.get("key").or_else(|| attribute.get("name")).and_then(Value::as_str);
            if let Some((name, value)) = name.zip(attribute.get("value")) {
                found.add_named(name, value, true);
            }
        }
        let listed = self.tags.as_array().into_iter().flatten().filter_map(Value::as_str);
        let tags = listed.chain(self.tags.as_str().unwrap_or_default().split(','));
        tags.chain(self.name.as_str()).for_each(|text| found.add_shaped(text));
        found.0
    }
}
