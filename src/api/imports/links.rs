//! The plan for links between listings of a catalogue and SKUs.

use std::collections::BTreeMap;

use sheets::Hint;
use state::State;
use state::changes::SkuListings;
use state::links::catalogue::{CatalogueEntry, EntrySet, Hindrance, LinkState, Presence};
use state::links::names::NameSource;

use super::chunks::{Lined, Plan, PlannedRows};
use context::Problem;
use context::http::view::nearest;
use inventory::stock::skus;
use schema::catalogue::{Link, Links};

/// A listing and the SKU that it is to have.
struct Linked {
    entry: CatalogueEntry,
    sku: String,
}

pub(super) fn plan(state: &State, channel: &str, request: &Links) -> Result<Plan, Problem> {
    let (data, kind) = (state.data(), skus::kind_of(state, channel)?);
    let mut links: BTreeMap<String, Linked> = BTreeMap::new();
    for Link { id, sku } in &request.links {
        let link = named(
            state,
            channel,
            &skus::full_id(state, channel, &kind, id),
            sku,
            request.new_skus,
        )?;

        let sku = link.sku.clone();
        if links.insert(link.entry.item.spec.id.clone(), link).is_some_and(|other| other.sku != sku)
        {
            return Err(rejection(id, "it is named for two SKUs"));
        }
    }
    let open = state.entries_in(EntrySet::Unlinked(channel), None);
    for (key, entry) in open.take_while(|_| request.suggested || request.new_skus) {
        let entry = entry.get();
        let is_plain =
            matches!(entry.link, LinkState::Open(Hindrance::NoMatch | Hindrance::Manual));
        let sku = match state.suggestions(&entry).as_slice() {
            [sku] if request.suggested => Some(sku.to_string()),
            [] if request.new_skus && request.links.is_empty() => {
                entry.text().map(|text| data.sku_named(text).into())
            }
            _ => None,
        };
        if let Some(sku) = sku
            && is_plain
            && !state.shares_its_text(key, &entry)
            && !state.shares_its_barcode(key, &entry)
        {
            links.entry(entry.item.spec.id.clone()).or_insert(Linked { entry, sku });
        }
    }
    let mut rows: BTreeMap<&str, SkuListings> = BTreeMap::new();
    for Linked { entry, sku } in links.values() {
        // A row with a single listing would replace one that a person has given the SKU, so it names these too.
        let listings = data.listed_on(channel, sku).map(|(_, listing)| listing.get());
        let is_set = |id: &str| {
            data.names.firm(channel, id).is_some_and(|named| named.source == NameSource::Set)
        };
        let stays = |id: &String| links.get(id).map_or_else(|| is_set(id), |to| to.sku == *sku);
        let listings = listings.filter(|listing| !listing.removing && stays(&listing.spec.id));
        let row = || SkuListings {
            sku: sku.clone(),
            channel: channel.into(),
            specs: listings.map(|listing| listing.spec).collect(),
        };
        let specs = &mut rows.entry(sku).or_insert_with(row).specs;
        if specs.iter().all(|spec| spec.id != entry.item.spec.id) {
            specs.extend(data.specs_of(channel, entry));
        }
    }
    let digest = connectors::key(&cluster::codec::encode(&rows));
    let rows = (1..).zip(rows.into_values()).map(|(line, row)| Lined { line, row });
    Ok(Plan::new(PlannedRows::Listings(rows.collect()), digest))
}

fn rejection(id: &str, reason: &str) -> Problem {
    Problem::unprocessable("invalid", format!("{id}: {reason}; nothing was linked"))
        .with_named_field()
}

fn named(
    state: &State,
    channel: &str,
    id: &str,
    sku: &str,
    may_be_new: bool,
) -> Result<Linked, Problem> {
    let data = state.data();
    let entry = state.entry_named(channel, id).filter(|entry| entry.presence == Presence::Listed);
    let entry = entry.ok_or_else(|| {
        rejection(id, "the catalogue has no such listing: read the catalogue again, or map the listing by its id")
    })?;
    if let Some(parent) = entry.parent() {
        return Err(rejection(id, &format!("it sells the stock of {parent}, so link that")));
    }
    let sku = data.sku_named(sku).to_string();
    skus::check(&sku, []).map_err(|reason| rejection(id, &reason))?;
    if data.stock.get(sku.as_str()).is_none() && !may_be_new {
        let near = nearest(&sku, data.stock.iter().map(|(candidate, _)| candidate.as_str()));
        let near = near.map(|near| format!(" (is {near:?} meant?)")).unwrap_or_default();
        let reason = format!("there is no SKU {sku:?}{near}");
        return Err(rejection(id, &reason).with_error(None, &reason).with_hint(&Hint::NewSkus));
    }
    Ok(Linked { entry, sku })
}
