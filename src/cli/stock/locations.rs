//! `stockraft stock locations`

use clap::Args;

use crate::cli::ask::fetch;
use crate::cli::output::{Rows, cell, headings, show};
use crate::cli::{CommandError, NodeAddress, one_of};
use client::calls;
use schema::OpenEnum;
use schema::locations::{
    LocationChoice, LocationDetails, LocationEdit, LocationType, LocationsQuery,
};
use schema::stock::StockDetails;

#[derive(Args)]
pub(crate) struct LocationsArgs {
    /// The location whose kind is set. It may be new.
    #[arg(requires = "kind")]
    location: Option<String>,
    /// Its kind. `automatic` is `managed` while a channel or a feed reports its levels, and else `own`.
    #[arg(long, requires = "location", value_parser = one_of::<LocationChoice>())]
    kind: Option<OpenEnum<LocationChoice>>,
    #[command(flatten)]
    target: NodeAddress,
}

pub(super) async fn run(args: LocationsArgs) -> Result<(), CommandError> {
    let LocationsArgs { location, kind, target } = args;
    if let Some((location, kind)) = location.zip(kind) {
        fetch(&target, calls::put_location_kind(&location, &LocationEdit { kind })).await?;
    }
    let all = fetch(&target, calls::list_location_kinds()).await?;
    show(&target, &all, |all| {
        let header = headings(&[
            "location",
            "kind",
            "managed_by",
            "read_only",
            "for_sale",
            "available",
            "read_at",
            "unlinked",
            "shops",
        ]);
        std::iter::once(header).chain(all.items.iter().map(row)).collect()
    });
    Ok(())
}

fn row(details: &LocationDetails) -> Vec<String> {
    vec![
        cell(&details.location),
        cell(&details.role.kind),
        cell(&details.role.channel.as_ref().or(details.role.feed.as_ref())),
        cell(&details.role.read_only),
        cell(&details.role.for_sale),
        cell(&details.available),
        cell(&details.read_at),
        cell(&details.read_at.as_ref().map(|_| details.unlinked_listings)),
        cell(&Some(details.shops.join(",")).filter(|shops| !shops.is_empty())),
    ]
}

/// A further table with the locations of a SKU, if one of them is not simply the seller's own.
pub(super) fn of_sku(stock: &StockDetails) -> Rows {
    if stock.location_kinds.is_empty() {
        return Rows::new();
    }
    let rows = stock.locations.iter().map(|(location, units)| {
        let role = stock.location_kinds.get(location);
        let kind = role.map_or("own", |role| role.kind.name());
        let for_sale = role.is_none_or(|role| role.for_sale);
        vec![
            cell(location),
            cell(&kind),
            cell(&for_sale),
            cell(&units.on_hand),
            cell(&units.available),
        ]
    });
    let header = headings(&["location", "kind", "for_sale", "on_hand", "available"]);
    [Vec::new(), header].into_iter().chain(rows).collect()
}

/// Returns true if a person has given a location its kind, or another system manages it.
pub(super) async fn has_kind(target: &NodeAddress, location: &str) -> bool {
    let call = calls::list_location_kinds().query(&LocationsQuery { brief: true });
    fetch(target, call).await.is_ok_and(|all| {
        let mut same = all.items.iter().filter(|details| details.location == location);
        same.any(|details| details.is_set || details.role.kind == LocationType::Managed)
    })
}
