//! Tests that run the simulator. They use virtual time only, so a busy machine changes none of their results.

mod invariants;
mod offers;
// A release contains no planted bugs.
#[cfg(debug_assertions)]
mod planted;

/// Runs the simulator with this planted bug, or with none. Returns its exit code and its output.
fn run(bug: Option<&str>, options: &str) -> (Option<i32>, String) {
    let run = testkit::stockraft()
        .arg("sim")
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
