//! `stockraft stock reorder`

use std::path::PathBuf;

use clap::Args;

use super::export::{self, ExportedFormat};
use crate::cli::ask::{client, fetch_at_most};
use crate::cli::output::{Rows, show, table};
use crate::cli::{CommandError, NodeAddress, import};
use client::{ApiResponse, calls};
use schema::reorder::{DAYS_DEFAULT, ReorderExportQuery, ReorderLine, ReorderQuery};

#[derive(Args)]
pub(crate) struct ReorderArgs {
    /// The days that the stock must last, from now.
    #[arg(long, default_value_t = DAYS_DEFAULT)]
    days: u32,
    /// Maximum number of SKUs to show. Defaults to all.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,
    /// Write the SKUs that must be ordered to this file (csv or xlsx), or - for standard output. `stock receive --file`
    /// reads it as a purchase order.
    #[arg(long, value_name = "FILE", conflicts_with = "limit")]
    export: Option<PathBuf>,
    /// The time zone for day boundaries, such as Europe/Berlin. Defaults to this machine's.
    #[arg(long, allow_hyphen_values = true)]
    time_zone: Option<String>,
    #[command(flatten)]
    target: NodeAddress,
}

pub(crate) async fn run(args: ReorderArgs) -> Result<(), CommandError> {
    let ReorderArgs { limit, target, .. } = args;
    let (days, time_zone) = (Some(args.days), args.time_zone.or_else(import::own_zone));
    if let Some(file) = args.export {
        let format = ExportedFormat::of(&file).map(Into::into);
        let call = calls::export_reorder().query(&ReorderExportQuery { days, time_zone, format });
        let download = client(&target)?.download(&call).await?;
        return export::save(&target, download, &file, "units to order", export::SHARED).await;
    }
    let query = ReorderQuery { days, time_zone, ..ReorderQuery::default() };
    let call = calls::list_reorder().query(&query);
    // The columns depend on all lines, so the list is not printed page by page.
    let page = fetch_at_most(&target, call, limit.unwrap_or(u64::MAX)).await?;
    show(&target, &page, |page| lines(&page.items));
    Ok(())
}

fn lines(lines: &[ApiResponse<ReorderLine>]) -> Rows {
    let mut rows =
        table!(lines, [sku, available, incoming, sales_per_day, is_new, runs_out, to_order]);
    // Most ledgers have no pre-orders and one location. The name comes last, because it has spaces.
    let columns = [
        lines.iter().any(|line| line.overdue > 0).then(|| table!(lines, [overdue])),
        lines.iter().any(|line| line.preordered > 0).then(|| table!(lines, [preordered])),
        lines.iter().any(|line| !line.locations.is_empty()).then(|| table!(lines, [locations])),
        Some(table!(lines, [name])),
    ];
    for column in columns.into_iter().flatten() {
        rows.iter_mut().zip(column).for_each(|(row, cells)| row.extend(cells));
    }
    rows
}
