//! Promise: a merchant runs the week in a browser. The tests are in `tests/console/`, and drive Chromium.

use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::skip::{lacks, skipped};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/console");
const GUIDE: &str = "guide.test.js";

fn run_in_browser(files: &[PathBuf]) {
    let browser = std::env::var("CHROMIUM").unwrap_or_else(|_| "chromium".into());
    if lacks(&["node", &browser]) {
        return;
    } else if !Path::new(FOLDER).join("node_modules").is_dir() {
        return skipped("its libraries are missing: run `npm install --prefix tests/console`");
    }
    let mut node = Command::new("node");
    node.args(["--test", "--test-reporter=spec", "--test-concurrency=2"]).args(files);
    let run = node.env("STOCKRAFT", env!("CARGO_BIN_EXE_stockraft")).output().unwrap();
    let said = [run.stdout, run.stderr].concat();
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&said));
}

#[test]
fn the_console_works_in_a_browser() {
    let files = std::fs::read_dir(FOLDER).unwrap().map(|entry| entry.unwrap().path());
    let files: Vec<_> = files
        .filter(|file| file.to_string_lossy().ends_with(".test.js") && !file.ends_with(GUIDE))
        .collect();
    assert!(files.len() > 1, "the tests were not found");
    run_in_browser(&files);
}

/// `make screenshots` runs this test alone, to renew the pictures of the guide.
#[test]
fn merchant_guide_works_as_written() {
    run_in_browser(&[Path::new(FOLDER).join(GUIDE)]);
}
