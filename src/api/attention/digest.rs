//! The content of the digest of low stock, sold-out stock and edits in shops. `notify` sends it.

use std::cmp::Reverse;

use state::changes::ChangeKind;
use state::limits::{DAY_MS, HOUR_MS};
use state::{Data, Key, Millis};

use context::AdminApi;
use inventory::drifts;
use inventory::stock::search::holds;
use inventory::stock::shown;
use node::replica::Frozen;
use outbound::message::DigestSection;
use schema::changes::ChangeDetails;
use schema::channels::DriftDetails;
use schema::stock::{StockCondition, StockDetails};

/// Products or changes that a section names.
const NAMED_MAX: usize = 50;
/// A digest's time is committed after it is sent. The next one looks back this much further, for the edits in between.
const OVERLAP_MS: Millis = 30_000;
/// A drift has the time of its reading, and is listed only once no order explains it.
const DRIFT_DELAY_MS: Millis = HOUR_MS;

/// The start of the time that a digest covers. The first digest covers a day.
fn start(data: &Data, last: Option<Millis>) -> Millis {
    last.map_or(data.now.saturating_sub(DAY_MS), |at| at.saturating_sub(OVERLAP_MS))
}

/// The drifts in shops since the last digest that are no alerts.
pub(super) fn small(data: &Data, last: Option<Millis>) -> DigestSection<DriftDetails> {
    let since = start(data, last).saturating_sub(DRIFT_DELAY_MS);
    let mut found = super::drifts::newest_first(data);
    found.retain(|(id, drift)| {
        drift.since >= since && id.key.location().is_none() && !drifts::needs_attention(data, id)
    });
    let first = found.iter().take(NAMED_MAX).filter_map(|(id, _)| drifts::details(data, id));
    DigestSection { count: found.len(), first: first.collect() }
}

/// The accepted edits since the last digest that are not undone, newest first.
pub(super) fn edits(data: &Data, last: Option<Millis>) -> DigestSection<ChangeDetails> {
    let since = start(data, last);
    let recent = data.changes.by_id().iter().rev().take_while(|(_, change)| change.at >= since);
    let found = recent.filter(|(_, change)| {
        // All other movements come from an import or an action, which has a digest.
        change.header.kind == ChangeKind::Movements
            && change.header.digest == Key::default()
            && change.undo.is_none()
            // A rejection and a release move nothing.
            && change.chunks > 0
    });
    let count = found.clone().count();
    let first = found.take(NAMED_MAX).map(|(id, change)| inventory::changes::details(*id, change));
    DigestSection { count, first: first.collect() }
}

/// The sold-out products and the low ones, as the filters of the stock list find them. Best sellers come first.
pub(super) fn sections(
    admin: &AdminApi,
    Frozen { data, index, .. }: &Frozen,
) -> [DigestSection<StockDetails>; 2] {
    [StockCondition::Out, StockCondition::Low].map(|condition| {
        let found = data
            .stock
            .iter()
            .filter(|(sku, stock)| !stock.status.is_archived && holds(condition, data, sku))
            .filter(|(sku, _)| !admin.read().state().awaits_count(sku));
        let mut found: Vec<_> =
            found.map(|(sku, stock)| (Reverse(data.daily_sales(sku, stock)), sku)).collect();
        found.sort_unstable();
        let first =
            found.iter().take(NAMED_MAX).filter_map(|(_, sku)| shown::stock(data, *index, sku));
        DigestSection { count: found.len(), first: first.collect() }
    })
}
