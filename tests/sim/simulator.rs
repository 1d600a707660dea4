//! The program `stockraft-sim`. `make sim ARGS=--help` builds it and lists its options.
#![forbid(unsafe_code)]

use std::process::{self, ExitCode};

use clap::Parser as _;
use runtime::terminal::{print_error, print_line};
use stockraft_sim::SimOptions;
use tracing_subscriber::EnvFilter;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let options = SimOptions::parse();
    if let Ok(filter) = EnvFilter::try_from_env("STOCKRAFT_LOG") {
        tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr).init();
    }
    // Tokio would catch the panic of a simulated node's task, and the run could pass without that task.
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        process::abort();
    }));
    if let Some(bug) = config::planted_bug()
        && !node::planted::plant(&bug)
    {
        print_error(&format!("stockraft-sim: there is no planted bug {bug:?}"));
        return ExitCode::from(2);
    }
    match stockraft_sim::run(&options, print_line) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            print_error(&format!("stockraft-sim: {error}"));
            ExitCode::FAILURE
        }
    }
}
