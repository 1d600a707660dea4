//! `/v1/channels/{channel}/live`: going live as a change, with its preview.

use std::cmp::Reverse;

use axum::extract::State;
use axum::http::HeaderMap;
use state::allocation::Exposures;
use state::changes::{
    ChangeHeader, ChangeKind, ChangeRows, ChangeStep, PreviousQuantity, QuantityMeaning,
};
use state::channel::{Channel, Definition};
use state::listing::{Listing, ListingKey};
use state::{Command, Data};

use crate::channels::connect::share::without_share;
use crate::channels::pushes::{changeable, shown};
use crate::cluster::backup::activate_copy;
use context::changes::{begun, token};
use context::http::extract::{Json, Path, Query};
use context::http::propose::patiently;
use context::http::route::{Route, routes};
use context::http::view::count;
use context::wording::{counted, part_of};
use context::{AdminApi, Problem};
use inventory::changes::preview::{LISTED_MAX, Rehearsal, is_many, rehearse};
use runtime::clock::rfc3339;
use runtime::text::grouped;
use schema::changes::DryRun;
use schema::manage::{ListingDifference, LiveChannel, LivePreview};

pub(crate) const ROUTES: &[Route] = routes! {
    Write: live;
};

/// Quantities in one command.
const CHUNK_ROWS: usize = 1_000;

/// The listings of a channel so far, compared with their targets.
#[derive(Default)]
struct Comparison {
    preview: LivePreview,
    /// Listings that are on sale now.
    on_sale: u64,
    oldest_reading: Option<u64>,
    quantities: Vec<PreviousQuantity>,
}

impl Comparison {
    /// Compares all listings of a channel that is live in the rehearsal.
    fn of(rehearsal: &Rehearsal, name: &str, channel: &Channel) -> Self {
        let (data, mut all) = (rehearsal.data(), Self::default());
        for (sku, _) in data.stock.iter() {
            for (key, listing) in data.listed_on(name, sku) {
                let listing = listing.get();
                all.add(data, channel, (&key, sku), &listing);
                let in_catalogue =
                    || rehearsal.state().entry_named(name, &listing.spec.id)?.item.quantity;
                let sources = channel.sources_of(&listing);
                let is_level = sources.len() == 1 && data.kits.components(sku).is_none();
                let meaning = if !is_level || data.takes_no_stock(sku) {
                    QuantityMeaning::Nothing
                } else if channel.definition.shows_on_hand() {
                    QuantityMeaning::OnHand
                } else {
                    QuantityMeaning::Available
                };
                all.quantities.push(PreviousQuantity {
                    sku: sku.to_string(),
                    location: sources.join(" + "),
                    shown: listing.shown_min().or_else(in_catalogue),
                    listing: listing.spec.id,
                    meaning,
                });
            }
        }
        all.preview.without_share.extend(without_share(data, name));
        all.sum_up(name);
        all
    }

    fn add(
        &mut self,
        data: &Data,
        channel: &Channel,
        (key, sku): (&ListingKey, &str),
        listing: &Listing,
    ) {
        let preview = &mut self.preview;
        if !data.is_pushed(key.channel(), sku) {
            preview.unchanged += 1;
            return;
        }
        let allocation = data.allocation_of((key, sku), listing, &mut Exposures::default());
        let Some((before, after)) =
            listing.shown_min().zip(allocation.map(|allocation| allocation.uncapped))
        else {
            preview.unread += 1;
            return;
        };
        self.on_sale += u64::from(before > 0);
        self.oldest_reading = self.oldest_reading.into_iter().chain([listing.known_at()]).min();
        if listing.discrepancy.is_uncounted()
            && channel.closed.is_none()
            && listing.discrepancy.uncounted_units().is_none()
        {
            preview.uncounted += 1;
            return;
        } else if before == after || after == 0 && data.owes(sku, channel, listing) {
            preview.unchanged += 1;
            return;
        }
        preview.raised += u64::from(after > before);
        preview.lowered += u64::from(after < before && after > 0);
        preview.to_zero += u64::from(after < before && after == 0);
        let size = |difference: &ListingDifference| difference.before.abs_diff(difference.after);
        if before.abs_diff(after) > preview.largest.get(LISTED_MAX - 1).map_or(0, size) {
            let name = data.description(sku).name;
            let (sku, listing) = (sku.into(), listing.spec.id.clone());
            preview.largest.push(ListingDifference { sku, name, listing, before, after });
            preview.largest.sort_by_key(|difference| Reverse(size(difference)));
            preview.largest.truncate(LISTED_MAX);
        }
    }

    fn sum_up(&mut self, name: &str) {
        let (preview, on_sale) = (&mut self.preview, self.on_sale);
        let figures = [
            (preview.raised, "raised"),
            (preview.lowered, "lowered"),
            (preview.to_zero, "to 0"),
            (preview.unchanged, "unchanged"),
            (preview.unread, "not read yet"),
            (preview.uncounted, "never counted"),
        ];
        let figures = figures
            .iter()
            .filter(|(n, _)| *n > 0)
            .map(|(n, what)| format!(", {} {what}", grouped(n)));
        let all = counted(count(self.quantities.len()), "listing");
        preview.summary =
            format!("{name} goes live with {all}{}", figures.collect::<Vec<_>>().concat());
        if is_many(preview.to_zero, on_sale) {
            preview
                .large
                .push(format!("{} listings at {name} go to 0", part_of(preview.to_zero, on_sale)));
        }
        preview.oldest_reading = self.oldest_reading.map(rfc3339);
    }
}

/// Turns off the shadow mode of a channel, so that its quantities are updated.
///
/// That is a change. It keeps the quantities that the channel showed for `…/export`, and its undo puts the channel back
/// into shadow mode. A restored copy is activated first, as by `/cluster/activate`.
#[utoipa::path(post, path = "/v1/channels/{channel}/live", operation_id = "make_channel_live",
    tag = "channels", params(("channel" = String, Path), DryRun),
    responses((status = 200, body = LiveChannel), (status = 404, body = Problem), (status = 409, body = Problem)))]
pub(crate) async fn live(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
) -> Result<Json<LiveChannel>, Problem> {
    let (change, preview) = go_live(&admin, &name, dry_run, token(&headers)?).await?.unzip();
    Ok(Json(LiveChannel { channel: shown(&admin, &name)?.0, change: change.flatten(), preview }))
}

/// Returns the id of the change, if one was made, and the preview. Returns `None` if the channel is live already.
async fn go_live(
    admin: &AdminApi,
    name: &str,
    dry_run: bool,
    token: Option<String>,
) -> Result<Option<(Option<u64>, LivePreview)>, Problem> {
    let channel = changeable(admin, name).await?;
    if !channel.definition.shadow {
        return Ok(None);
    }
    // Until then the ledger lacks its open orders, and would offer their units again.
    crate::channels::connect::opening::ready(admin, name)?;
    let definition = Definition { shadow: false, ..channel.definition.clone() };
    let command = Command::PutChannel { name: name.into(), definition };
    let (tried, own) = (command.clone(), name.to_string());
    let compared = rehearse(admin, move |rehearsal| {
        rehearsal.apply(tried)?;
        Ok(Comparison::of(rehearsal, &own, &channel))
    });
    let Comparison { preview, quantities, .. } = compared.await?;
    if dry_run {
        return Ok(Some((None, preview)));
    }
    activate_copy(admin, schema::cluster::Activation::default()).await?;
    let header = ChangeHeader {
        kind: ChangeKind::Live,
        name: name.into(),
        // A second try finishes a change that broke off.
        digest: connectors::key(format!("live {name}").as_bytes()),
        rows: count(quantities.len()) + 1,
        summary: preview.summary.clone(),
        is_idle: true,
        large: preview.large.first().cloned(),
        ..ChangeHeader::default()
    };
    // The change goes on to its end, even if the client leaves.
    let done = runtime::task::detached(carry_out(admin.clone(), header, quantities, token)).await;
    Ok(Some((done.map_err(|error| Problem::internal(error.to_string()))??, preview)))
}

/// Returns the id of the change; `None` if somebody else made the channel live meanwhile.
async fn carry_out(
    admin: AdminApi,
    header: ChangeHeader,
    quantities: Vec<PreviousQuantity>,
    token: Option<String>,
) -> Result<Option<u64>, Problem> {
    let commit = async |step| {
        let command = Command::Change { step, token: token.clone() };
        patiently(|| admin.commit(&command)).await
    };
    let change = begun(&commit(ChangeStep::Begin(header)).await?)?;
    let (mut chunks, mut through) = (0, 0);
    for rows in quantities.chunks(CHUNK_ROWS) {
        through += count(rows.len());
        let rows = ChangeRows::Quantities { chunk: chunks, rows: rows.to_vec() };
        commit(ChangeStep::Piece { change, through, rows }).await?;
        chunks += 1;
    }
    commit(ChangeStep::Piece { change, through: through + 1, rows: ChangeRows::Live { chunks } })
        .await?;
    Ok(admin.read().state().data().changes.by_id().contains_key(&change).then_some(change))
}
