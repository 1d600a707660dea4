//! `stockraft cluster backup-stopped`

use std::path::PathBuf;

use clap::Args;

use crate::cli::CommandError;
use config::Config;
use runtime::terminal::print_line;

#[derive(Args)]
pub(crate) struct StoppedBackupArgs {
    /// The file to write, which must be new.
    file: PathBuf,
    /// The node's config.
    #[arg(long)]
    config: PathBuf,
    /// An older backup of this cluster, in place of a damaged history or snapshot. The node's log must reach back to it.
    #[arg(long, value_name = "FILE")]
    base: Option<PathBuf>,
    /// Skip a log entry that crashes the nodes. May be repeated.
    #[arg(long, value_name = "INDEX")]
    skip: Vec<u64>,
}

pub(super) async fn run(args: StoppedBackupArgs) -> Result<(), CommandError> {
    let StoppedBackupArgs { file, config, base, skip } = args;
    let config = Config::load(&config).map_err(|errors| CommandError::Usage(errors.to_string()))?;
    let name = file.display().to_string();
    let written = runtime::task::blocking(move || {
        node::backup::of_stopped_node(&config, &file, base.as_deref(), skip.into_iter().collect())
    });
    let written = written.await.map_err(std::io::Error::other).flatten();
    let index = written.map_err(|error| CommandError::Operation(format!("{name}: {error}")))?;
    print_line(&format!("{name}: written, as of log index {index}"));
    Ok(())
}
