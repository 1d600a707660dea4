//! `stockraft report`

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::ask::{client, fetch, fetch_all, fetch_at_most};
use super::output::{show, table};
use super::stock::export;
use super::{CommandError, NodeAddress, import};
use client::calls;
use schema::report::ValueQuery;

/// SKUs that run out next.
const RUNNING_OUT: u64 = 5;

#[derive(Args)]
pub(super) struct ReportArgs {
    /// Value the stock at the end of this day, in this computer's time zone.
    #[arg(long)]
    day: Option<String>,
    /// Only write the value of each level to this CSV file, or - for standard output.
    #[arg(long, value_name = "FILE")]
    export: Option<PathBuf>,
    #[command(flatten)]
    target: NodeAddress,
}

pub(super) async fn run(args: ReportArgs) -> Result<(), CommandError> {
    let (target, query) =
        (&args.target, ValueQuery { day: args.day, time_zone: import::own_zone() });
    if let Some(file) = &args.export {
        let download = client(target)?.download(&calls::export_value().query(&query)).await?;
        return export::save(target, download, file, "values", export::SHARED).await;
    }
    let value = fetch(target, calls::report_value().query(&query)).await?;
    let sales = fetch(target, calls::report_sales()).await?;
    let attention = fetch(target, calls::list_attention()).await?;
    let shops = fetch_all(target, calls::list_channels()).await?.items;
    let shops: Vec<_> = shops.iter().map(|shop| sales.of_shop(shop)).collect();
    let next = fetch_at_most(target, calls::list_reorder(), RUNNING_OUT).await?.items;
    let tables = [
        table!(attention.verification.as_slice(), [listings, verified, not_synced]),
        table!([&sales], [hours, shortfalls]),
        table!(&shops, [channel, sold, usual_ms, slowest_ms, oversells_prevented]),
        table!([&value], [value, units, units_without_cost]),
        table!(&next, [sku, available, runs_out, name]),
    ];
    let all = json!({ "verification": attention.verification, "sales": sales, "shops": shops, "stock": value, "runs_out": next });
    show(target, &all, |_| tables.join(&Vec::new()));
    Ok(())
}
