//! Compares the orders of all channels with the movements of a ledger, line by line.
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use std::collections::BTreeMap;

use hyper::Method;

use super::shops::DemoShops;
use super::{SKUS, sku};
use client::ApiClient;

/// The differences between a ledger and the channels, as texts.
#[derive(Default)]
pub(super) struct Differences {
    /// Order lines of all channels.
    pub(super) lines: usize,
    /// The ledger has less than the channel.
    pub(super) lost: Vec<String>,
    /// The ledger has more than the channel.
    pub(super) doubled: Vec<String>,
}

/// Units of one order line: those that the customer waits for, and those that left the shelf.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct OwedAndGone {
    committed: i64,
    shipped: i64,
}

impl OwedAndGone {
    /// The units that cannot be sold any more, and how many of them were shipped. The ledger must not have more of
    /// either.
    const fn taken(self) -> (i64, i64) {
        (self.committed + self.shipped, self.shipped)
    }
}

/// By channel, and by its order line (or SKU: see [`DemoShops::expected`]).
type Books = BTreeMap<(String, String), OwedAndGone>;

/// Compares a node's ledger with the channels. Polls find every lost webhook, so in the end no difference is left.
pub(super) async fn compare(api: &ApiClient, shops: &DemoShops) -> Result<Differences, String> {
    let mut booked = booked(api, shops).await?;
    let mut differences = Differences::default();
    for (channel, lines) in shops.expected() {
        differences.lines += lines.len();
        for (line, wanted) in lines {
            let wanted = OwedAndGone { committed: wanted.open(), shipped: -wanted.on_hand() };
            let found = booked.remove(&(channel.clone(), line.clone())).unwrap_or_default();
            differences.note(&channel, &line, found, wanted);
        }
    }
    for ((channel, line), found) in booked {
        differences.note(&channel, &line, found, OwedAndGone::default());
    }
    Ok(differences)
}

impl Differences {
    /// Returns true if there are no differences.
    pub(super) const fn are_none(&self) -> bool {
        self.lost.is_empty() && self.doubled.is_empty()
    }

    /// The number of differences.
    pub(super) const fn count(&self) -> usize {
        self.lost.len() + self.doubled.len()
    }

    fn note(&mut self, channel: &str, line: &str, found: OwedAndGone, wanted: OwedAndGone) {
        if found == wanted {
            return;
        }
        let which = if found.taken() < wanted.taken() { &mut self.lost } else { &mut self.doubled };
        which.push(format!(
            "{channel} {line}: {} committed and {} shipped, {} and {} expected",
            found.committed, found.shipped, wanted.committed, wanted.shipped
        ));
    }
}

/// The movements of all channels in the node's ledger.
async fn booked(api: &ApiClient, shops: &DemoShops) -> Result<Books, String> {
    let mut books = Books::new();
    for sku in (0..=SKUS).map(sku) {
        let mut path = format!("/v1/stock/{sku}/movements?limit=1000");
        loop {
            let page = api.call(Method::GET, &path, None).await.map_err(|e| e.to_string())?;
            for line in page["items"].as_array().into_iter().flatten() {
                let Some(channel) = line["channel"].as_str() else { continue };
                let reference = line["reference"].as_str().filter(|_| !shops.is_by_sku(channel));
                let place = reference.unwrap_or(&sku);
                let units = books.entry((channel.to_string(), place.to_string())).or_default();
                let quantity = line["quantity"].as_i64().unwrap_or(0);
                match line["kind"].as_str() {
                    Some("sale") => units.committed += quantity,
                    Some("cancellation") => units.committed -= quantity,
                    Some("fulfilment") => {
                        units.committed -= quantity;
                        units.shipped += quantity;
                    }
                    Some("return") => units.shipped -= quantity,
                    _ => {}
                }
            }
            let Some(next) = page["next"].as_str() else { break };
            path = format!("/v1/stock/{sku}/movements?limit=1000&cursor={next}");
        }
    }
    Ok(books)
}
