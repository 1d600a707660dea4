//! `stockraft change …`, and the previews and questions of all commands that make a change.

use std::io::{IsTerminal as _, Write as _};
use std::time::Duration;

use clap::{Args, Subcommand};

use crate::cli::ask::{fetch, fetch_at_most, fetch_with_timeout};
use crate::cli::output::{Rows, cell, line, lines, progress, show, table};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiResponse, calls};
use runtime::terminal::print_error;
use schema::changes::{ChangeDetails, ChangeStatus, ChangeType, DryRun, NewName, Preview, Undone};

/// The pause between two looks at an undo.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The error if a person says no.
pub(crate) const DECLINED: &str = "nothing was changed";
/// How much longer than other requests a preview may take.
pub(crate) const EXTRA_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Subcommand)]
pub(crate) enum ChangeCommand {
    /// Lists the changes of the last 90 days, newest first.
    #[command(after_help = "Example:\n  stockraft change list --limit 100")]
    List {
        /// Maximum number of changes to show.
        #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows one change.
    #[command(after_help = "Example:\n  stockraft change show last")]
    Show {
        /// The id of the change, or `last` for the newest that is not a single edit or movement.
        id: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Reverses a change. Later sales, shipments and receipts are kept.
    #[command(
        after_help = "Example:\n  stockraft change undo last\n  stockraft change undo 4711 --yes"
    )]
    Undo {
        /// The id of the change, or `last` for the newest that is not a single edit or movement.
        id: String,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        target: NodeAddress,
    },
}

/// Whether a change is made, and whether a person is asked first.
#[derive(Args, Clone, Copy)]
pub(crate) struct Consent {
    /// Show a preview, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    pub(crate) yes: bool,
}

impl Consent {
    /// Returns true if a person is there to be asked. A script is never asked, also if it runs in a terminal and its
    /// output is collected.
    pub(crate) fn is_interactive(self) -> bool {
        let is_terminal = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
        is_terminal && std::io::stderr().is_terminal() && !self.yes && !self.dry_run
    }

    /// Shows a preview, and returns if the change is to be made: a person says so, or `--yes`.
    pub(crate) fn require(self, preview: &Rows, question: &str) -> Result<(), CommandError> {
        if self.is_interactive() {
            return confirm(preview, question);
        }
        print_error(&lines(preview).join("\n"));
        if self.yes {
            Ok(())
        } else {
            Err(CommandError::Operation("nothing was changed: repeat this with --yes".into()))
        }
    }
}

/// Shows a preview on the terminal, and asks.
pub(crate) fn confirm(preview: &Rows, question: &str) -> Result<(), CommandError> {
    print_error(&lines(preview).join("\n"));
    let mut answer = String::new();
    let prompted = write!(std::io::stderr(), "\n{} [y/N] ", runtime::terminal::harmless(question))
        .and_then(|()| std::io::stdin().read_line(&mut answer));
    if prompted.is_ok() && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes") {
        return Ok(());
    }
    Err(CommandError::Operation(DECLINED.into()))
}

/// A sentence about the first of so many new names.
fn new_names(what: &str, names: &[NewName], count: u64) -> Option<String> {
    let name = |new: &NewName| match &new.nearest {
        Some(nearest) => format!("{:?} (is {nearest:?} meant?)", new.name),
        None => format!("{:?}", new.name),
    };
    let more =
        if usize::try_from(count).is_ok_and(|count| count > names.len()) { ", …" } else { "" };
    (!names.is_empty()).then(|| {
        format!("new {what}: {}{more}", names.iter().map(name).collect::<Vec<_>>().join(", "))
    })
}

/// The sentences of a preview that a person must not miss.
fn warnings(preview: &Preview) -> impl Iterator<Item = String> {
    let new = [
        new_names("SKUs", &preview.new_skus, preview.new_sku_count),
        new_names("locations", &preview.new_locations, 0),
    ];
    let sample = preview.sample.map(|skus| format!("these figures are of {skus} of the SKUs"));
    new.into_iter()
        .flatten()
        .chain(sample)
        .chain(preview.outdated.clone())
        .chain(preview.warning.clone())
        .chain(preview.large.iter().map(|reason| format!("large: {reason}")))
}

/// A preview as tables.
pub(crate) fn preview(preview: &Preview) -> Rows {
    let mut rows = vec![Vec::new(), vec![line(&preview.summary)]];
    rows.extend(warnings(preview).map(|warning| vec![line(&warning)]));
    let channels = table!(&preview.channels, [channel, to_zero, on_sale, changed, added, removed]);
    let fields = table!(&preview.fields, [sku, field, old_value, new_value]);
    for table in [channels, table!(&preview.largest, [sku, location, before, after]), fields] {
        if table.len() > 1 {
            rows.push(Vec::new());
            rows.extend(table);
        }
    }
    rows
}

/// Says what a change has done, and how to undo it.
pub(crate) fn print_done(id: u64, preview: &Preview) {
    print_error(&line(&format!("change {id}: {}", preview.summary)));
    warnings(preview).for_each(|warning| print_error(&line(&warning)));
    print_error(&format!("to undo it: stockraft change undo {id}"));
}

/// All that an undo leaves as it is.
fn retained_rows(change: &ChangeDetails) -> Rows {
    let Some(undo) = &change.undo else { return Rows::new() };
    let counts =
        [("new SKUs that stay", change.new_skus), ("rows that cannot be undone", undo.kept)];
    let counts = counts.iter().filter(|(_, n)| *n > 0).map(|(what, n)| format!("{what}: {n}"));
    counts.chain(undo.reasons.iter().map(|reason| line(reason))).map(|row| vec![row]).collect()
}

fn described(change: &ChangeDetails) -> Rows {
    let ChangeDetails {
        id,
        kind,
        name,
        by,
        feed,
        time,
        status,
        rows,
        rows_done,
        refused,
        summary,
        ..
    } = change;
    let undone = change.undo.as_ref().map(|undo| format!("{} by {}", undo.time, cell(&undo.by)));
    let fix = match (status.known(), kind.known()) {
        (Some(ChangeStatus::Unfinished), Some(ChangeType::Live)) => {
            ": repeat `stockraft channel live`, or undo it"
        }
        (Some(ChangeStatus::Unfinished), _) => ": send its file again, or undo it",
        _ => "",
    };
    let facts = [
        ("change", Some(format!("{id}: {kind}, {name}"))),
        ("made", Some(format!("{time} by {}", cell(&by.as_ref().or(feed.as_ref()))))),
        ("status", Some(format!("{status}{fix}"))),
        ("rows", Some(format!("{rows_done} of {rows}, {refused} refused"))),
        ("effect", (!summary.is_empty()).then(|| summary.clone())),
        ("large", change.large.clone()),
        ("undo until", change.undo_until.clone()),
        ("no undo", change.advice().map(String::from)),
        ("undone", undone),
    ];
    facts.into_iter().filter_map(|(name, fact)| Some(vec![name.into(), line(&fact?)])).collect()
}

pub(crate) async fn run(command: ChangeCommand) -> Result<(), CommandError> {
    match command {
        ChangeCommand::List { limit, target } => {
            let page = fetch_at_most(&target, calls::list_changes(), limit).await?;
            show(&target, &page, |page| {
                table!(&page.items, [id, time, kind, name, by, status, summary])
            });
        }
        ChangeCommand::Show { id, target } => {
            let change = fetch(&target, calls::get_change(&id)).await?;
            show(&target, &change, |change| [described(change), retained_rows(change)].concat());
        }
        ChangeCommand::Undo { id, consent, target } => undo(&target, &id, consent).await?,
    }
    Ok(())
}

async fn undo(target: &NodeAddress, id: &str, consent: Consent) -> Result<(), CommandError> {
    let call = |id: &str, dry_run| calls::undo_change(id).query(&DryRun { dry_run });
    let planned: ApiResponse<Undone> =
        fetch_with_timeout(target, call(id, true), EXTRA_TIMEOUT).await?;
    let ChangeDetails { id, kind, name, time, .. } = &planned.change;
    let mut rows = vec![vec![line(&format!("the undo of change {id} ({kind}, {name}, {time}):"))]];
    rows.extend(planned.preview.iter().flat_map(preview).chain(retained_rows(&planned.change)));
    if consent.dry_run && !planned.repeated {
        show(target, &planned, |_| rows);
        return Ok(());
    }
    if !planned.repeated {
        consent.require(&rows, "Undo it?")?;
    }
    // `last` may be another change by now.
    let id = id.to_string();
    let mut done = fetch(target, call(&id, consent.dry_run)).await?;
    let left =
        |change: &ChangeDetails| change.undo.as_ref().map_or(0, |undo| u64::from(undo.parts_left));
    let (all, bar) = (left(&done.change), progress(left(&done.change)));
    while left(&done.change) > 0 {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = fetch(target, calls::get_change(&id)).await.inspect_err(|_| {
            print_error(&format!(
                "the cluster finishes the undo by itself: see `stockraft change show {id}`"
            ));
        })?;
        bar.set_position(all.saturating_sub(left(&now)));
        done.amend(|done| done.change = now.into_inner());
    }
    bar.finish_and_clear();
    let message = if done.repeated { "was undone before" } else { "is undone" };
    show(target, &done, |done| {
        [vec![vec![format!("change {id} {message}")]], retained_rows(&done.change)].concat()
    });
    Ok(())
}
