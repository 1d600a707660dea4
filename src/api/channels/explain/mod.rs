//! `/v1/explain`: how the quantity that a channel shows is computed.

mod reasons;

use axum::extract::State;
use state::allocation::policy::{Buffer, Policy, Preorders, RISK_DEFAULT_PPM};
use state::allocation::{Allocation, Mode, Other, RaiseLimit};
use state::links::names::ItemId;
use state::listing::{Listing, ListingKey};
use state::{Amount, Data, Id};

use super::allocation::of_sku;
use crate::channels::closed_until;
use config::in_percent;
use context::http::extract::{Json, Path, Query};
use context::http::view;
use context::{AdminApi, Problem};
use node::leader::poisson::float;
use node::leader::velocity::lag_of;
use node::replica::Frozen;
use node::replica::history::History;
use runtime::clock::rfc3339;
use schema::errors::decode_optional;
use schema::explain::{At, ComputationStep, ExplainQuery, Explained, Exposed, KitPart, Matched};
use schema::movements::MovementDetails;
use schema::stock::UnitsByKind;

/// Movements that are shown.
const MOVEMENTS: usize = 10;

/// Explains what a channel shows of a SKU.
///
/// The response lists the stock, the channel's share, the buffer, the units that may still be sold elsewhere, and the
/// quantities that were sent and confirmed.
#[utoipa::path(get, path = "/v1/explain/{channel}/{sku}", operation_id = "explain",
    tag = "channels", params(("channel" = String, Path), ("sku" = String, Path), ExplainQuery),
    responses((status = 200, body = Explained), (status = 404, body = Problem)))]
pub(crate) async fn explain(
    State(admin): State<AdminApi>,
    Path((channel, sku)): Path<(String, String)>,
    Query(ExplainQuery { listing }): Query<ExplainQuery>,
) -> Result<Json<Explained>, Problem> {
    admin.check_channel(&channel)?;
    let sku = admin.sku(&sku);
    let call_error = admin.metrics.notes.of_calls(&channel, &sku);
    let explained = admin.read_state(move |frozen, history| {
        of(frozen, history, (&channel, &sku), listing.as_deref(), call_error.as_deref())
    });
    explained.await.map(Json)
}

fn timed((quantity, time): (i64, u64)) -> At {
    At { quantity, time: rfc3339(time) }
}

fn of(
    frozen: &Frozen,
    history: &History,
    (channel, sku): (&str, &str),
    requested: Option<&str>,
    call_error: Option<&str>,
) -> Result<Explained, Problem> {
    let data = &frozen.data;
    if data.stock.get(sku).is_none() {
        return Err(Problem::missing(format!("there is no SKU {sku:?}")));
    }
    let unknown = || Problem::missing(format!("there is no channel {channel:?}"));
    let channel_state = data.channels.get(channel).ok_or_else(unknown)?;
    let named = requested.map(|id| format!(" {id:?}")).unwrap_or_default();
    let unlisted = || Problem::missing(format!("{sku:?} has no listing{named} at {channel}"));
    let mut listings = requested_first(data, channel, sku, requested).into_iter();
    let (key, listing) = listings.next().ok_or_else(unlisted)?;
    let (name, parts) = (key.name(&sku.into()), data.stocked_parts(sku));
    let allocation = data.allocation(channel, &name).ok_or_else(unlisted)?;
    let sources = channel_state.sources_of(&listing);
    let location = sources.first().map_or("", String::as_str);
    let others: Vec<Other> =
        parts.iter().flat_map(|(part, _)| others(data, part, sources, (sku, &key))).collect();
    let about = ExplainPath {
        withheld: data.withheld(&key, sku),
        kept: data.kept(&key, sku),
        data,
        channel,
        sku,
        name: &name,
        sources,
        listing: &listing,
        allocation,
        call_error,
    };
    let (lag_ms, lag_measured) = lag_of(data, channel);
    let level = data.level(sku, location).unwrap_or_default();
    let compared = level.compared_with(channel).map(|entry| (entry.on_hand, entry.since));
    let (not_raised, not_lowered) = (about.not_raised(&others), about.not_lowered());
    Ok(Explained {
        listing_name: listing_name(data, channel, &listing),
        steps: about.steps(&others),
        off_sale: about.off_sale(&others),
        not_raised_codes: decode_optional(not_raised.as_deref()),
        not_raised,
        not_lowered_codes: decode_optional(not_lowered.as_deref()),
        not_lowered,
        parts: parts.iter().map(|(part, each)| about.part(part, each.ceil())).collect(),
        policy: matched(data, sku)?,
        others: others.into_iter().map(|other| exposed(data, other)).collect(),
        desired: allocation.desired,
        shown: listing.range.shown(),
        sent: listing.push.sent(),
        confirmed: listing.push.confirmed().map(timed),
        observed: listing.range.observed().map(timed),
        told: listing.range.reported().or(compared).map(timed),
        exposure: data.exposure(channel, &listing),
        stale_since: listing.push.stale().map(|stale| rfc3339(stale.since)),
        deadline: listing.push.stale().map(|stale| rfc3339(stale.deadline)),
        velocity_per_hour: float(listing.velocity.velocity) / 1e6,
        measured_at: (listing.velocity.at > 0).then(|| rfc3339(listing.velocity.at)),
        sold: listing.velocity.sold,
        lag_ms,
        lag_measured,
        movements: movements(data, history, parts.iter().map(|(part, _)| part.as_str()))?,
        as_of: view::as_of(frozen.index, data.now),
        location: location.into(),
        sells_from: sources.to_vec(),
        channel: channel.into(),
        sku: sku.into(),
        listing: listing.spec.id.clone(),
        other_listings: listings.map(|(_, other)| other.spec.id).collect(),
        fault: listing.push.error().map(String::from),
    })
}

/// The listings of a SKU on a channel, beginning with the one that has `id`. Empty if none has it.
fn requested_first(
    data: &Data,
    channel: &str,
    sku: &str,
    id: Option<&str>,
) -> Vec<(ListingKey, Listing)> {
    let has_id = |listing: &Listing| id.is_none_or(|id| listing.spec.ids().any(|own| own == id));
    let mut listings: Vec<_> =
        data.listed_on(channel, sku).map(|(key, listing)| (key, listing.get())).collect();
    if !listings.iter().any(|(_, listing)| has_id(listing)) {
        return Vec::new();
    }
    listings.sort_by_key(|(_, listing)| (!has_id(listing), listing.removing));
    listings
}

/// The other listings that sell a stocked SKU from one of some locations.
fn others(data: &Data, part: &str, sources: &[String], own: (&str, &ListingKey)) -> Vec<Other> {
    let mut all: Vec<Other> = Vec::new();
    for (n, location) in sources.iter().enumerate() {
        for other in data.others(part, location, Some(own)) {
            match all.iter_mut().find(|existing| {
                n > 0 && (&existing.sku, &existing.key) == (&other.sku, &other.key)
            }) {
                Some(existing) => {
                    (existing.missing, existing.held) =
                        (existing.missing + other.missing, existing.held + other.held);
                }
                None => all.push(other),
            }
        }
    }
    all
}

fn listing_name(data: &Data, channel: &str, listing: &Listing) -> Option<String> {
    let entry = data.catalogues.entries.get(&ItemId::new(channel, listing.spec.id.as_str()))?;
    entry.get().item.description.name
}

/// The policy that applies to a SKU. A selection, which may have thousands of SKUs, lists only this one.
fn matched(data: &Data, sku: &str) -> Result<Option<Matched>, Problem> {
    let Some((place, policy)) = of_sku(data, sku) else { return Ok(None) };
    let mut shown = config::PolicyConfig::from(policy);
    if !shown.skus.is_empty() {
        shown.skus = vec![sku.into()];
    }
    let policy = serde_json::value::to_raw_value(&shown);
    let policy = policy.map_err(|error| Problem::internal(error.to_string()))?;
    Ok(Some(Matched { place, version: data.policies_version, policy }))
}

/// The newest movements of some SKUs.
fn movements<'a>(
    data: &Data,
    history: &History,
    skus: impl Iterator<Item = &'a str>,
) -> Result<Vec<MovementDetails>, Problem> {
    let mut found = Vec::new();
    for sku in skus {
        for line in history.of_names(&data.history_names(sku)).take(MOVEMENTS) {
            found.push(line.map_err(|error| Problem::internal(error.to_string()))?);
        }
    }
    found.sort_by_key(|(index, ..)| std::cmp::Reverse(*index));
    found.truncate(MOVEMENTS);
    Ok(found
        .into_iter()
        .map(|(index, movement, hash)| view::movement(index, movement, &hash))
        .collect())
}

fn exposed(data: &Data, other: Other) -> Exposed {
    let Other { sku, key, each, exposure, .. } = other;
    let channel = key.channel().to_string();
    let listing = id_of(data, &key, &sku);
    Exposed { sku: sku.to_string(), channel, listing, each: each.ceil(), exposure }
}

fn id_of(data: &Data, key: &ListingKey, sku: &Id) -> String {
    let listing = data.listing(key.channel(), &key.name(sku));
    listing.map(|listing| listing.spec.id).unwrap_or_default()
}

/// The listing to explain.
struct ExplainPath<'a> {
    data: &'a Data,
    channel: &'a str,
    sku: &'a str,
    /// The channel's own id of the listing.
    name: &'a str,
    sources: &'a [String],
    listing: &'a Listing,
    allocation: Allocation,
    /// The units that stay off sale for its own drift.
    withheld: i64,
    /// The units by which only this listing differs for its own drift; below 0 after another program's fall.
    kept: i64,
    /// Why calls for it fail, if this node makes them.
    call_error: Option<&'a str>,
}

impl ExplainPath<'_> {
    fn part(&self, part: &str, each: i64) -> KitPart {
        let mut quantities = UnitsByKind::default();
        let levels = self.sources.iter().filter_map(|location| self.data.level(part, location));
        levels.for_each(|level| quantities.add(&view::units(&level)));
        KitPart { sku: part.into(), each, quantities }
    }

    /// The steps up to the units that may be sold: the available ones, and pre-orders if a policy allows some.
    fn stock_steps(&self) -> Vec<ComputationStep> {
        let Self { data, channel, sku, sources, .. } = *self;
        let is_kit = data.kits.components(sku).is_some();
        let reason = if is_kit {
            "as often as the scarcest component allows"
        } else {
            "less what is sold, held"
        };
        let at = |location: &String| match sources {
            [_] => format!("at {location}"),
            _ => format!("{} at {location}", data.available(sku, location)),
        };
        let places = sources.iter().map(at).collect::<Vec<_>>().join(" + ");
        let mut available = data.available_in(sku, sources);
        let mut steps = vec![ComputationStep {
            what: "available".into(),
            units: Some(available),
            why: format!("{places}, {reason}"),
        }];
        let outdated = sources.iter().filter(|location| data.is_outdated_location(location));
        for location in outdated {
            let units = data.available(sku, location).max(0);
            let why = format!("the levels of {location} are outdated");
            steps.push(ComputationStep { what: "outdated".into(), units: Some(-units), why });
            available -= units;
        }
        let parts = data.stocked_parts(sku);
        if let Some(rules) = parts.iter().find_map(|(part, _)| data.preorders(part)) {
            let why = match rules.of(channel) {
                _ if is_kit => {
                    "sold ahead of stock, as the policies of its components allow".into()
                }
                Some(Preorders::Incoming(part)) => {
                    format!("sold ahead of stock: {} of the incoming units", in_percent(part))
                }
                Some(Preorders::Units(_)) => "sold ahead of stock: fixed by the policy".into(),
                None => "it sells none; those of other channels wait for their own goods".into(),
            };
            let units = Some(data.saleable(sku, channel, sources) - available);
            steps.push(ComputationStep { what: "preorders".into(), units, why });
        }
        steps
    }

    fn steps(&self, others: &[Other]) -> Vec<ComputationStep> {
        let Self { data, channel, sku, name, sources, allocation, .. } = self;
        let policy = of_sku(data, sku).map(|(_, policy)| policy);
        let sells = !data.takes_no_stock(sku) && !self.shows_on_hand();
        let mut steps = if sells { self.stock_steps() } else { Vec::new() };
        let mut step = |what: &str, units, why: String| {
            steps.push(ComputationStep { what: what.into(), units, why });
        };
        if data.takes_no_stock(sku) {
            step("desired", None, "the SKU has no stock, so nothing is pushed".into());
            return steps;
        }
        if self.shows_on_hand() {
            let why = format!("what lies at {}, sold or not", sources.concat());
            step("on_hand", Some(allocation.allocated), why);
            let found = allocation.uncapped - allocation.allocated;
            let why = "found there, and the movement is awaited: left as it is";
            step("unheard", Some(found), why.into());
            step("desired", Some(allocation.desired), "what it should show now".into());
            return steps;
        }
        match policy.filter(|policy| policy.mode == Mode::Split) {
            Some(_) => {
                let target = data.target(channel, name);
                let why = if data.kits.related(sku).len() > 1 {
                    "its part of that, after bundles and components have divided it"
                } else {
                    "its part of that by the policy's weights"
                };
                step("target", target, why.into());
                let moved = "its share: what it was allotted and has not sold";
                step("allocated", Some(allocation.allocated), moved.into());
            }
            None => step(
                "allocated",
                Some(allocation.allocated),
                "shared: all that is available".into(),
            ),
        }
        let buffer =
            policy.map_or_else(|| "no policy matches".into(), |policy| self.buffer(policy));
        step("buffer", Some(allocation.buffer), buffer);
        let bounds = policy.map(|policy| self.bounds(policy)).unwrap_or_default();
        let bounds =
            if data.is_archived(sku) { "0, since the SKU is archived".into() } else { bounds };
        let bounds = self.closed().unwrap_or(bounds);
        step("available_to_sell", Some(allocation.available_to_sell), bounds);
        steps.extend(self.limit_steps(others));
        steps
    }

    /// The steps from the quantity that the policy allows to the target.
    fn limit_steps(&self, others: &[Other]) -> Vec<ComputationStep> {
        let Self { listing, allocation, .. } = self;
        let mut steps = Vec::new();
        let mut step = |what: &str, units, why: String| {
            steps.push(ComputationStep { what: what.into(), units, why });
        };
        let unheard = "missing on the channel: sales whose orders are on their way";
        step("unheard", Some(listing.missing()), unheard.into());
        let unresolved =
            "taken off sale by a push without a response, or sold, alone or in a bundle";
        step("unresolved", Some(listing.doubtful()), unresolved.into());
        let held = listing.held()
            + listing.range.drafts()
            + self.withheld
            + others.iter().map(|other| other.each * other.held).sum::<Amount>().ceil();
        let mut why = String::from("available to sell, less unheard");
        if held > 0 {
            let held_by = "held by channels for unpaid or draft orders, set aside there, or lowered there and not decided on";
            step("held", Some(held), held_by.into());
            why += " and held. The channel's own held units come on top: it subtracts them itself";
        }
        if self.kept != 0 {
            let kept_for = if self.kept > 0 {
                "added in the shop and not decided on; only this listing offers them"
            } else {
                "removed by another program and not decided on; only this listing lacks them"
            };
            step("kept", Some(self.kept), kept_for.into());
            why += ". Kept units are added to that";
        }
        if listing.carried() > 0 {
            why += ". Units that were added in the shop come on top, until its orders are checked";
        }
        if let Some(units) = self.resalable() {
            step("unshipped", Some(units), reasons::UNSHIPPED.into());
            why += ". At most allocated, less unshipped";
        }
        step("wanted", Some(allocation.uncapped), why);
        let (room, why) =
            room(if self.closed().is_some() { RaiseLimit::Open } else { allocation.room });
        step("room", room, why.into());
        step("desired", Some(allocation.desired), "what it should show now".into());
        steps
    }

    /// The reason for a target of 0, if the channel is closed.
    fn closed(&self) -> Option<String> {
        let closure = self.data.channels.get(self.channel)?.closed?;
        Some(format!("0, since the shop is {}", closed_until(self.channel, closure)))
    }

    /// Returns true if the channel shows the units on hand, so that shares and buffers do not matter.
    fn shows_on_hand(&self) -> bool {
        let channel = self.data.channels.get(self.channel);
        channel.is_some_and(|candidate| candidate.definition.shows_on_hand())
    }

    fn buffer(&self, policy: &Policy) -> String {
        let Self { data, channel, listing, .. } = self;
        match policy.buffers.of(channel) {
            None => "the policy names none".into(),
            Some(Buffer::Units(_)) => "fixed by the policy".into(),
            Some(Buffer::Part(part)) => format!("{} of the share, rounded up", in_percent(part)),
            Some(Buffer::Auto) if listing.velocity.at == 0 => {
                "auto: nothing was measured yet, so nothing is held back".into()
            }
            Some(Buffer::Auto) => {
                let (lag, measured) = lag_of(data, channel);
                let how = if measured { "measured" } else { "promised, not measured yet" };
                let risk = in_percent(policy.risk.unwrap_or(RISK_DEFAULT_PPM));
                let whose =
                    if policy.mode == Mode::Split { "it sells" } else { "other channels sell" };
                format!(
                    "auto: the least that {whose} more than with a chance of {risk} at the most, while a change \
                     takes {lag} ms to get there ({how})"
                )
            }
        }
    }

    fn bounds(&self, policy: &Policy) -> String {
        let Self { data, channel, allocation, .. } = self;
        if data.channels.get(*channel).is_some_and(|candidate| candidate.leaving.is_some()) {
            return "0, since the shop is being removed".into();
        }
        if self.listing.removing {
            return "0, since it is no listing of the SKU any more".into();
        }
        let mut reason = vec![String::from("allocated, less the buffer")];
        let shown = allocation.available_to_sell;
        if allocation.buffer > allocation.allocated {
            reason.push("the buffer is larger than the share".into());
        }
        for (name, bound) in [("at least", &policy.min), ("at the most", &policy.max)] {
            if let Some(bound) = bound.of(channel).filter(|bound| *bound == shown) {
                reason.push(format!("{name} {bound}"));
            }
        }
        if let Some(end) = policy.end_at.of(channel)
            && shown == 0
        {
            reason.push(format!("the listing ends at {end} or less"));
        }
        reason.join("; ")
    }
}

/// The most to which a listing may be raised, and why.
const fn room(limit: RaiseLimit) -> (Option<i64>, &'static str) {
    match limit {
        RaiseLimit::Open => (None, "no raise is wanted, or nothing stands against it"),
        RaiseLimit::Unknown => (None, "another listing of the same stock was never read"),
        RaiseLimit::To(room) => (Some(room), "available, less what may still be sold elsewhere"),
        RaiseLimit::Doubtful(room) => (Some(room), "available, less what may have been sold here"),
        RaiseLimit::Left(room) => {
            (Some(room), "what its components' own listings leave of them to bundles")
        }
        RaiseLimit::Uncounted => (None, "the ledger never counted it, so it is left alone"),
        RaiseLimit::Disputed => (None, "it differed before pushes began, so it is left alone"),
        RaiseLimit::OrdersUnread => (None, "no raise until the orders of the channel can be read"),
        RaiseLimit::Restored => (None, "no raise until the orders since the backup are in"),
    }
}
