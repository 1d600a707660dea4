//! Promise: a merchant runs the week in a browser. The tests are in `tests/console/`, and drive Chromium.

use std::path::Path;
use std::process::Command;

use testkit::skip::{lacks, skipped};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/console");

#[test]
fn the_console_works_in_a_browser() {
    let browser = std::env::var("CHROMIUM").unwrap_or_else(|_| "chromium".into());
    if lacks(&["node", &browser]) {
        return;
    } else if !Path::new(FOLDER).join("node_modules").is_dir() {
        return skipped("its libraries are missing: run `npm install --prefix tests/console`");
    }
    let files = std::fs::read_dir(FOLDER).unwrap().map(|entry| entry.unwrap().path());
    let files: Vec<_> = files.filter(|file| file.to_string_lossy().ends_with(".test.js")).collect();
    assert!(files.len() > 1, "the tests were not found");
    let mut node = Command::new("node");
    node.args(["--test", "--test-reporter=spec", "--test-concurrency=2"]).args(files);
    let run = node.env("STOCKRAFT", env!("CARGO_BIN_EXE_stockraft")).output().unwrap();
    let said = [run.stdout, run.stderr].concat();
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&said));
}
