//! `stockraft completions` and `stockraft man`, both made of the command line's own description.

use std::path::Path;

use clap::CommandFactory as _;
use clap_complete::Shell;

use super::{Cli, CommandError};
use runtime::terminal::print_line;

pub(super) fn completions(shell: Shell) {
    // The library panics if nobody reads what it writes.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "stockraft", &mut script);
    print_line(String::from_utf8_lossy(&script).trim_end());
}

pub(super) fn pages(dir: &Path) -> Result<(), CommandError> {
    let written =
        std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(Cli::command(), dir));
    written.map_err(|error| CommandError::Operation(format!("{}: {error}", dir.display())))
}
