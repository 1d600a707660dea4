//! Skips a test for which this machine lacks something. Every test skips through here, so that no skip is silent.

use std::io::Write as _;

/// Prints that the current test, or a part of it, is skipped. Panics in CI, which must run everything.
///
/// Call it on the thread of the test, which has the test's name. The test runner lists the printed lines at its end.
pub fn skipped(reason: &str) {
    needs(&format!("more than Rust ({reason})"));
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    let line = format!("skipped: {test}: {}\n", reason.replace('\n', " "));
    // The harness hides what `eprintln!` prints in a passing test, but not what is written to the stream itself.
    std::io::stderr().write_all(line.as_bytes()).unwrap();
    let in_ci = std::env::var("CI").is_ok_and(|value| value == "true");
    assert!(!in_ci, "no test may be skipped with CI=true: {reason}");
}

/// Fails a test of `make test` that asks for root or a tool, even on a machine that has it.
pub(crate) fn needs(what: &str) {
    let is_quick = std::env::var("STOCKRAFT_TEST_TIER").is_ok_and(|tier| tier == "quick");
    assert!(!is_quick, "this test needs {what}: list it under `slow` in tests/tiers.toml");
}

/// Returns true, and reports a skip, if one of these programs is not on the `PATH`.
#[must_use]
pub fn lacks(programs: &[&str]) -> bool {
    needs(&programs.join(", "));
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_missing =
        |program: &&&str| !std::env::split_paths(&path).any(|dir| dir.join(program).is_file());
    let missing = programs.iter().find(is_missing);
    missing.inspect(|program| skipped(&format!("{program} is not installed"))).is_some()
}
