//! The plan for a file that maps listings to SKUs.

use std::collections::HashMap;

use sheets::Reading;
use sheets::listings::ListingRow;
use state::Data;
use state::changes::SkuListings;
use state::command::ListingSpec;

use super::chunks::{Lined, Plan, PlannedRows};
use super::names;
use super::upload::Upload;
use context::Problem;
use context::http::view::nearest;
use inventory::stock::skus;
use schema::changes::MappingQuery;
use schema::mapping::SkuListing;
use state::links::names::ItemId;

/// The rows so far. All listings of a SKU on a channel are one row of the change: otherwise they would count as one
/// listing that changes its id.
#[derive(Default)]
struct Mapping {
    rows: Vec<Lined<SkuListings>>,
    /// The index of each SKU and channel.
    positions: HashMap<(String, String), usize>,
    /// The index and the line of each channel and id.
    ids: HashMap<(String, String), (usize, u64)>,
}

pub(super) fn plan(data: &Data, file: &Upload, options: &MappingQuery) -> Result<Plan, Problem> {
    let mut reading = Reading::default();
    let rows = sheets::listings::read(
        file.document(),
        file.options(),
        options.channel.as_deref(),
        &mut reading,
    );
    let (mut mapping, mut valid) = (Mapping::default(), 0);
    for row in rows.map_err(|error| file.rejection(&error))? {
        let line = row.line;
        match mapping.add(data, row, &mut reading) {
            Ok(()) => valid += 1,
            Err(reason) => reading.add_error(line, reason),
        }
    }
    file.check(&mut reading, valid, "")?;
    Ok(Plan { reading, ..Plan::new(PlannedRows::Listings(mapping.rows), file.digest(options)) })
}

impl Mapping {
    fn add(&mut self, data: &Data, row: ListingRow, reading: &mut Reading) -> Result<(), String> {
        let ListingRow { line, sku, channel, spec: ListingSpec { id, settings } } = row;
        let sku = names::sku(data, &sku, reading)?;
        let Some(channel_state) = data.channels.get(&channel) else {
            let near = nearest(&channel, data.channels.keys().map(String::as_str));
            let near = near.map(|near| format!("; is {near:?} meant?")).unwrap_or_default();
            return Err(format!("there is no channel {channel:?}{near}"));
        };
        let listing = SkuListing { id, settings };
        skus::check(&sku, [&listing])?;
        let mut spec = skus::spec(&listing, &channel_state.definition.kind);
        // The catalogue knows the other ids of a listing.
        if let Some(entry) =
            data.catalogues.entries.get(&ItemId::new(channel.as_str(), spec.id.as_str()))
        {
            spec.settings =
                entry.get().item.spec.settings.into_iter().chain(spec.settings).collect();
        }
        let n =
            self.positions.get(&(sku.clone(), channel.clone())).copied().unwrap_or(self.rows.len());
        // A listing has one SKU.
        let (holder, before) =
            *self.ids.entry((channel.clone(), spec.id.clone())).or_insert((n, line));
        if holder != n {
            return Err(format!(
                "{} in {channel} stands for another SKU in line {before}",
                listing.id
            ));
        }
        if let Some(lined) = self.rows.get_mut(n) {
            lined.row.specs.push(spec);
        } else {
            self.positions.insert((sku.clone(), channel.clone()), n);
            self.rows.push(Lined { line, row: SkuListings { sku, channel, specs: vec![spec] } });
        }
        Ok(())
    }
}
