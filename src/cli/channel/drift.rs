//! `stockraft drift …`

use clap::Subcommand;

use crate::cli::ask::{ask, ask_all};
use crate::cli::output::{show, table};
use crate::cli::{CommandError, NodeAddress};
use client::ApiCall;
use model::channels::{Decided, DriftDetails};

#[derive(Subcommand)]
pub(crate) enum DriftCommand {
    /// Lists differences between channels and the ledger that nothing explains and nobody has decided on.
    #[command(after_help = "Example:\n  stockraft drift list")]
    List {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Accepts a drift: the channel was right. It is read again, and the ledger's stock is adjusted.
    #[command(after_help = "Example:\n  stockraft drift accept 17")]
    Accept {
        /// The id of the drift.
        id: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Rejects a drift: the ledger is right, and nothing is moved.
    #[command(after_help = "Example:\n  stockraft drift reject 17")]
    Reject {
        /// The id of the drift.
        id: String,
        #[command(flatten)]
        target: NodeAddress,
    },
}

pub(crate) async fn run(command: DriftCommand) -> Result<(), CommandError> {
    let (id, what, target) = match command {
        DriftCommand::List { target } => {
            let drifts = ask_all::<DriftDetails>(&target, ApiCall::get(&["v1", "drifts"])).await?;
            show(&target, &drifts, |drifts| {
                if drifts.items.iter().all(|drift| drift.cause.is_none()) {
                    return table!(&drifts.items, [id, channel, sku, units, since]);
                }
                table!(&drifts.items, [id, channel, sku, units, since, location, cause])
            });
            return Ok(());
        }
        DriftCommand::Accept { id, target } => (id, "accept", target),
        DriftCommand::Reject { id, target } => (id, "reject", target),
    };
    let decided = ask::<Decided>(&target, ApiCall::post(&["v1", "drifts", &id, what])).await?;
    show(&target, &decided, |decided| table!([decided], [id, status]));
    Ok(())
}
