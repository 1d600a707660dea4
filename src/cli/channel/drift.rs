//! `stockraft drift …`

use clap::{Args, Subcommand};

use crate::cli::ask::{fetch, fetch_all};
use crate::cli::import::change::Consent;
use crate::cli::output::{Rows, cell, headings, show, show_found, table};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiResponse, calls};
use schema::channels::{DriftDetails, DriftFilter, DriftsDecision};

#[derive(Subcommand)]
pub(crate) enum DriftCommand {
    /// Lists the quantities of channels that no order explains, with the units on sale now and after each decision.
    #[command(after_help = "Example:\n  stockraft drift list")]
    List {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows one drift.
    #[command(after_help = "Example:\n  stockraft drift show 17")]
    Show {
        /// The id of the drift.
        id: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Accepts the channel's quantity as a count at the time when it was read. `change undo` takes it back.
    #[command(
        after_help = "Example:\n  stockraft drift accept 17\n  stockraft drift accept --channel woo --only 17,19,20"
    )]
    Accept(DecisionArgs),
    /// Keeps the ledger's quantity and puts withheld units back on sale, or restores it if an ERP has replaced it.
    #[command(
        after_help = "Example:\n  stockraft drift reject 17\n  stockraft drift reject --channel woo --only 17,19,20"
    )]
    Reject(DecisionArgs),
}

#[derive(Args)]
pub(crate) struct DecisionArgs {
    /// The id of the drift.
    #[arg(required_unless_present = "channel", conflicts_with_all = ["channel", "only", "dry_run"])]
    id: Option<String>,
    /// Resolve all drifts of this channel instead, after a preview.
    #[arg(long)]
    channel: Option<String>,
    /// Resolve only these drifts of the channel, separated by commas.
    #[arg(long, value_name = "IDS", value_delimiter = ',', requires = "channel")]
    only: Vec<String>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    target: NodeAddress,
}

pub(crate) async fn run(command: DriftCommand) -> Result<(), CommandError> {
    let (args, accept) = match command {
        DriftCommand::List { target } => {
            let drifts = fetch_all(&target, calls::list_drifts()).await?;
            show(&target, &drifts, |drifts| drift_rows(&drifts.items));
            return Ok(());
        }
        DriftCommand::Show { id, target } => {
            let drifts = fetch_all(&target, calls::list_drifts()).await?;
            let drift = drifts.items.iter().find(|drift| drift.id == id);
            return show_found(&target, &format!("drift {id:?}"), drift, drift_rows);
        }
        DriftCommand::Accept(args) => (args, true),
        DriftCommand::Reject(args) => (args, false),
    };
    let Some(id) = &args.id else { return decide_all(&args, accept).await };
    let call = if accept { calls::accept_drift(id) } else { calls::reject_drift(id) };
    let decided = fetch(&args.target, call).await?;
    show(&args.target, &decided, |decided| table!([decided], [id, status, change]));
    Ok(())
}

fn drift_rows(drifts: &[ApiResponse<DriftDetails>]) -> Rows {
    let mut rows = table!(drifts, [id, channel, sku, units, since]);
    add_answers(&mut rows, &drifts.iter().map(|drift| &**drift).collect::<Vec<_>>());
    let locations: Vec<String> = drifts.iter().map(|response| location(response)).collect();
    let has_cause = drifts.iter().any(|drift| drift.cause.is_some());
    if has_cause || locations.iter().any(|at| Some(at) != locations.first()) {
        add_column(&mut rows, "location", locations.into_iter());
    }
    if has_cause {
        add_column(&mut rows, "cause", drifts.iter().map(|response| cell(&response.cause)));
    }
    rows
}

/// Adds the quantity that each shop showed, and the units on sale now and after each answer.
fn add_answers(rows: &mut Rows, drifts: &[&DriftDetails]) {
    if drifts.iter().all(|drift| drift.on_sale.is_none()) {
        return;
    }
    let accepted = |drift: &&DriftDetails| match drift.to_count() {
        Some(stock) => cell(&format!("count {stock}")),
        None => cell(&drift.if_accepted),
    };
    add_column(rows, "shown", drifts.iter().map(|drift| cell(&drift.shown)));
    add_column(rows, "shown_at", drifts.iter().map(|drift| cell(&drift.shown_at)));
    add_column(rows, "on_sale", drifts.iter().map(|drift| cell(&drift.on_sale)));
    add_column(rows, "if_accepted", drifts.iter().map(accepted));
    add_column(rows, "if_rejected", drifts.iter().map(|drift| cell(&drift.if_rejected)));
}

/// An additional table with the drifts in shops; empty without any.
pub(in crate::cli) fn question_rows(drifts: &[DriftDetails]) -> Rows {
    if drifts.is_empty() {
        return Rows::new();
    }
    let mut rows = vec![headings(&["drift", "channel", "sku"])];
    rows.extend(
        drifts.iter().map(|drift| vec![cell(&drift.id), cell(&drift.channel), cell(&drift.sku)]),
    );
    add_answers(&mut rows, &drifts.iter().collect::<Vec<_>>());
    rows.insert(0, Vec::new());
    rows
}

fn location(drift: &DriftDetails) -> String {
    cell(&drift.location.clone().unwrap_or_else(|| drift.sells_from.join(",")))
}

fn add_column(rows: &mut Rows, heading: &str, cells: impl Iterator<Item = String>) {
    for (row, cell) in rows.iter_mut().zip(std::iter::once(heading.into()).chain(cells)) {
        row.push(cell);
    }
}

async fn decide_all(args: &DecisionArgs, accept: bool) -> Result<(), CommandError> {
    let (DecisionArgs { only, consent, target, .. }, channel) =
        (args, args.channel.as_deref().unwrap_or_default());
    let call = calls::list_drifts().query(&DriftFilter { channel: Some(channel.into()) });
    let mut drifts = fetch_all(target, call).await?;
    drifts.items.retain(|drift| only.is_empty() || only.contains(&drift.id));
    let own = drifts.items.iter().filter(|response| {
        response.channel == channel && (response.location.is_none() || response.followed)
    });
    if let Some(id) = only.iter().find(|id| !own.clone().any(|drift| drift.id == **id)) {
        return Err(CommandError::Operation(format!(
            "no listing of {channel:?} has the drift {id:?}: see `stockraft drift list`"
        )));
    }
    let Some(newest) = own.clone().next_back() else {
        let reason = format!("no listing of {channel:?} has a drift: see `stockraft drift list`");
        return Err(CommandError::Operation(reason));
    };
    let mut preview = table!(own.clone(), [id, sku, units, available]);
    add_answers(&mut preview, &own.clone().map(|drift| &**drift).collect::<Vec<_>>());
    if newest.followed {
        let after = own.clone().map(|response| {
            cell(&response.available.map(|units| units.saturating_add(response.units)))
        });
        add_column(&mut preview, "if_accepted", after);
    }
    add_column(&mut preview, "location", own.clone().map(|response| location(response)));
    if consent.dry_run {
        show(target, &drifts, |_| preview);
        return Ok(());
    }
    consent.require(&preview, if accept { "Accept them all?" } else { "Reject them all?" })?;
    let selection =
        (!only.is_empty() || newest.followed).then(|| own.map(|drift| drift.id.clone()).collect());
    let decision = DriftsDecision { through: newest.id.clone(), accept, only: selection };
    let decided = fetch(target, calls::decide_drifts(channel, &decision)).await?;
    show(target, &decided, |decided| table!([decided], [change, left]));
    Ok(())
}
