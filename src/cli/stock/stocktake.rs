//! `stockraft stocktake …`

use clap::{Args, Subcommand};

use crate::cli::ask::{fetch, fetch_with_timeout};
use crate::cli::import::change::{Consent, EXTRA_TIMEOUT, preview};
use crate::cli::output::{Rows, line, show, table};
use crate::cli::{CommandError, NodeAddress, one_of};
use client::calls;
use schema::OpenEnum;
use schema::changes::Imported;
use schema::page::{PAGE_MAX, Paging};
use schema::stocktakes::{
    ApplyStocktakeQuery, NewCounts, NewStocktake, StocktakeDetails, StocktakeQuery,
    StocktakeSummary, StocktakeView,
};

#[derive(Args)]
pub(crate) struct StocktakeArgs {
    #[command(subcommand)]
    command: StocktakeCommand,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Subcommand)]
enum StocktakeCommand {
    /// Lists the open and recent stocktakes, newest first.
    #[command(after_help = "Example:\n  stockraft stocktake list")]
    List,
    /// Shows the progress, with the uncounted SKUs, the counts or the differences.
    #[command(after_help = "Example:\n  stockraft stocktake show 4711 --lines differences")]
    Show {
        /// The id of the stocktake.
        id: u64,
        /// The lines to show. The default is the uncounted SKUs.
        #[arg(long, value_parser = one_of::<StocktakeView>())]
        lines: Option<OpenEnum<StocktakeView>>,
        /// The start of the next page, as the previous page names it.
        #[arg(long)]
        cursor: Option<String>,
    },
    /// Opens a stocktake of a location, or of some of its SKUs.
    #[command(after_help = "Example:\n  stockraft stocktake open --location main")]
    Open {
        /// The SKUs to count. Without any, the whole location is counted.
        skus: Vec<String>,
        /// The location. The default is the first configured one.
        #[arg(long)]
        location: Option<String>,
    },
    /// Saves a count. No stock changes yet.
    #[command(after_help = "Example:\n  stockraft stocktake count 4711 MUG-01 40 --add")]
    Count {
        /// The id of the stocktake.
        id: u64,
        /// A SKU or a barcode.
        sku: String,
        /// The counted units.
        units: u32,
        /// Add the units to an earlier count.
        #[arg(long, conflicts_with = "replace")]
        add: bool,
        /// Replace an earlier count.
        #[arg(long)]
        replace: bool,
    },
    /// Makes a SKU uncounted again.
    #[command(after_help = "Example:\n  stockraft stocktake clear 4711 MUG-01")]
    Clear {
        /// The id of the stocktake.
        id: u64,
        /// The SKU.
        sku: String,
    },
    /// Applies all counts as one change. Uncounted SKUs stay as they are.
    #[command(after_help = "Example:\n  stockraft stocktake apply 4711")]
    Apply {
        /// The id of the stocktake.
        id: u64,
        #[command(flatten)]
        consent: Consent,
    },
    /// Ends a stocktake without changing any stock.
    #[command(after_help = "Example:\n  stockraft stocktake cancel 4711")]
    Cancel {
        /// The id of the stocktake.
        id: u64,
    },
}

pub(crate) async fn run(
    StocktakeArgs { command, target }: StocktakeArgs,
) -> Result<(), CommandError> {
    let call = match command {
        StocktakeCommand::List => {
            let all = fetch(&target, calls::list_stocktakes()).await?;
            show(&target, &all, |all| summaries(&all.items));
            return Ok(());
        }
        StocktakeCommand::Show { id, lines, cursor } => {
            let call = calls::get_stocktake(id).query(&StocktakeQuery { lines });
            let details =
                fetch(&target, call.query(&Paging { limit: Some(PAGE_MAX), cursor })).await?;
            show(&target, &details, |details| described(details));
            return Ok(());
        }
        StocktakeCommand::Count { id, sku, units, add, replace } => {
            let named = |is_set: bool| if is_set { vec![sku.clone()] } else { Vec::new() };
            // With a space, the line could be the name of another SKU.
            let list = format!("{sku}\t{units}");
            let counts = NewCounts { list, add: named(add), replace: named(replace) };
            let saved = fetch(&target, calls::save_counts(id, &counts)).await?;
            show(&target, &saved, |saved| table!(&saved.lines, [sku, counted, name]));
            return Ok(());
        }
        StocktakeCommand::Apply { id, consent } => return apply(&target, id, consent).await,
        StocktakeCommand::Open { skus, location } => {
            calls::open_stocktake(&NewStocktake { location, skus })
        }
        StocktakeCommand::Clear { id, sku } => calls::clear_count(id, &sku),
        StocktakeCommand::Cancel { id } => calls::cancel_stocktake(id),
    };
    let summary = fetch(&target, call).await?;
    show(&target, &summary, |summary| summaries(std::slice::from_ref(&**summary)));
    Ok(())
}

fn summaries(all: &[StocktakeSummary]) -> Rows {
    table!(all, [id, location, status, opened_at, opened_by, change, applied_value])
}

fn described(details: &StocktakeDetails) -> Rows {
    let mut tables = vec![table!(
        std::iter::once(details),
        [stocktake.location, stocktake.status, counted, uncounted]
    )];
    if let Some(totals) = &details.totals {
        tables.push(table!(
            std::iter::once(totals),
            [units_found, units_missing, value, without_cost]
        ));
        tables.push(table!(&details.lines, [sku, counted, difference, value, warning]));
    } else {
        tables.push(table!(&details.lines, [sku, counted, counted_by, counted_at, name]));
    }
    if let Some(next) = &details.next {
        tables.push(vec![vec![line(&format!(
            "for more lines, use `stocktake show` with --cursor {next}"
        ))]]);
    }
    tables.join(&Vec::<String>::new())
}

/// The effect of applying, the rows that are left out, and the undo.
fn effect(imported: &Imported) -> Rows {
    let undo = imported.change.map(|id| format!("to undo it: stockraft change undo {id}"));
    let notes = imported.faults.iter().chain(&imported.notes).chain(&undo);
    let tables = imported.preview.iter().flat_map(preview).chain([Vec::new()]);
    tables.chain(notes.map(|note| vec![line(note)])).collect()
}

async fn apply(target: &NodeAddress, id: u64, consent: Consent) -> Result<(), CommandError> {
    let query = StocktakeQuery { lines: Some(StocktakeView::Differences.into()) };
    let review = fetch(target, calls::get_stocktake(id).query(&query)).await?;
    if !consent.dry_run {
        consent.require(&described(&review), "Apply it?")?;
    }
    let approval =
        ApplyStocktakeQuery { revision: Some(review.stocktake.revision), dry_run: consent.dry_run };
    let imported =
        fetch_with_timeout(target, calls::apply_stocktake(id).query(&approval), EXTRA_TIMEOUT)
            .await?;
    show(target, &imported, |imported| effect(imported));
    if imported.refused > 0 {
        return Err(CommandError::Operation("some counts are left out".into()));
    }
    Ok(())
}
