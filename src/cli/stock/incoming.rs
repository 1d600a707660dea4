//! `stockraft stock incoming`

use clap::Args;

use crate::cli::ask::{fetch, fetch_all};
use crate::cli::output::{print_warning, show, table};
use crate::cli::{CommandError, NodeAddress, import};
use client::calls;
use schema::changes::ArrivalQuery;

#[derive(Args)]
pub(crate) struct IncomingArgs {
    /// Receive all incoming stock with this reference. `stockraft change undo` reverses it.
    #[arg(long, value_name = "REFERENCE")]
    arrived: Option<String>,
    /// Receive only the goods for this location.
    #[arg(long, requires = "arrived")]
    location: Option<String>,
    #[command(flatten)]
    target: NodeAddress,
}

pub(super) async fn run(args: IncomingArgs) -> Result<(), CommandError> {
    let IncomingArgs { arrived, location, target } = args;
    if let Some(reference) = arrived {
        let call = calls::receive_incoming().query(&ArrivalQuery { reference, location });
        let done = fetch(&target, call).await?;
        show(&target, &done, |done| import::receipt_lines(&done.lines));
        print_warning(done.preview.as_ref().and_then(|preview| preview.warning.as_deref()));
    } else {
        let all = fetch_all(&target, calls::list_incoming()).await?;
        show(&target, &all, |all| {
            table!(&all.items, [reference, location, lines, units, due, supplier])
        });
    }
    Ok(())
}
