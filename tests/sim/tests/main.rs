//! Tests that run the simulator. They use virtual time only, so a busy machine changes none of their results.
//!
//! `SIM_SEED` is the first seed, by default 1. The output of a failed test has the command of each of its runs.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

mod invariants;
mod offers;
mod planted;

/// The `n`th seed, counted from 1.
fn seed(n: u64) -> u64 {
    let first = std::env::var("SIM_SEED").ok().filter(|text| !text.is_empty());
    first.map_or(1_u64, |text| text.parse().expect("SIM_SEED is a number")).wrapping_add(n - 1)
}

/// Returns true if the seeds are not the default ones. Only those are known to cause each rare event.
fn has_fresh_seeds() -> bool {
    seed(1) != 1
}

/// Runs the simulator with this planted bug, or with none. Returns its exit code and its output.
fn run(bug: Option<&str>, options: &str) -> (Option<i32>, String) {
    eprintln!("SIM_SEED={}: stockraft-sim {options}", seed(1));
    // A shell script that wraps the compiler drops `CARGO_BIN_EXE_stockraft-sim`, because of its hyphen.
    let program =
        std::env::current_exe().unwrap().parent().unwrap().with_file_name("stockraft-sim");
    let run = std::process::Command::new(program)
        .args(options.split_whitespace())
        .envs(bug.map(|bug| ("STOCKRAFT_PLANTED_BUG", bug)))
        .output()
        .unwrap();
    (run.status.code(), String::from_utf8_lossy(&[run.stderr, run.stdout].concat()).into_owned())
}

/// Runs the simulator. Returns true if it found no fault, and its output.
fn sim(options: &str) -> (bool, String) {
    let (code, output) = run(None, options);
    (code == Some(0), output)
}
