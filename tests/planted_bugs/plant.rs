//! Promise: the tests find bugs. Each bug of a list is put into a copy of the source, and the test of the broken
//! invariant must fail.
//!
//! One copy contains all bugs, each behind a number that is checked when a test runs. So everything is built only
//! once, and then run once for each bug.
#![allow(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "tests fail by panicking"
)]

mod bugs;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{BufRead as _, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::Mutex;
use std::thread;

use bugs::{BUGS, Bug, Test};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// The function that is added to each member with bugs, and that returns true if a bug is active.
const SWITCH: &str = r#"
pub(crate) fn planted(number: usize) -> bool {
    extern crate std;
    static ASKED: std::sync::LazyLock<Option<usize>> =
        std::sync::LazyLock::new(|| std::env::var("STOCKRAFT_PLANTED_BUG").ok()?.parse().ok());
    *ASKED == Some(number)
}
"#;

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let (path, target) = (entry.path(), to.join(entry.file_name()));
        if path.ends_with("target") || path.ends_with("node_modules") {
            continue;
        }
        if path.is_dir() {
            copy(&path, &target);
        } else {
            fs::copy(&path, &target).unwrap();
        }
    }
}

/// Copies the repository to a place where it may be changed, with every bug in it.
fn workspace() -> PathBuf {
    let root = Path::new(ROOT);
    let to = Path::new(env!("CARGO_TARGET_TMPDIR")).join("planted");
    // Files that were moved or deleted since the last run must not stay in the copy.
    let _ = fs::remove_dir_all(&to);
    let manifest = fs::read_to_string(root.join("Cargo.toml")).unwrap();
    for folder in ["src", "cluster", "tests", "benches", "deploy"] {
        copy(&root.join(folder), &to.join(folder));
    }
    fs::copy(root.join("Cargo.lock"), to.join("Cargo.lock")).unwrap();
    // With a version of its own, the copy does not overwrite the built files of the original.
    let version = concat!("version = \"", env!("CARGO_PKG_VERSION"), "\"");
    let planted = concat!("version = \"", env!("CARGO_PKG_VERSION"), "-planted\"");
    assert!(manifest.contains(version), "the copy has no version of its own");
    fs::write(to.join("Cargo.toml"), manifest.replacen(version, planted, 1)).unwrap();
    for file in BUGS.iter().map(|bug| bug.file).collect::<BTreeSet<_>>() {
        plant(file, &to.join(file));
    }
    let lib_of = |bug: &Bug| {
        let mut libs = Path::new(bug.file).ancestors().map(|folder| to.join(folder).join("lib.rs"));
        libs.find(|lib| lib.exists()).unwrap()
    };
    for lib in BUGS.iter().map(lib_of).collect::<BTreeSet<_>>() {
        let mut lib = OpenOptions::new().append(true).open(lib).unwrap();
        lib.write_all(SWITCH.as_bytes()).unwrap();
    }
    to
}

/// Puts the bugs of a file into its copy, each behind its number.
fn plant(file: &str, copy: &Path) {
    let mut source = fs::read_to_string(copy).unwrap();
    let mut places = Vec::new();
    for (number, bug) in BUGS.iter().enumerate().filter(|(_, bug)| bug.file == file) {
        let found: Vec<_> = source.match_indices(bug.right).map(|(place, _)| place).collect();
        let [place] = found[..] else { panic!("{file} has changed: {}", bug.right) };
        places.push((place, number, bug));
    }
    // Begins at the end of the file, so that the other places do not move.
    places.sort_unstable_by_key(|(place, ..)| Reverse(*place));
    let mut free = source.len();
    for (place, number, Bug { right, wrong, .. }) in places {
        let end = place + right.len();
        assert!(end <= free, "another bug stands in this place of {file}: {right}");
        let either = format!("if crate::planted({number}) {{ {wrong} }} else {{ {right} }}");
        source.replace_range(place..end, &either);
        // A function that calls `planted` cannot be const, nor can one of the same name that calls it.
        let function = &source[source[..place].rfind("fn ").unwrap()..];
        let head = &function[..=function.find('(').unwrap()];
        source = source.replace(&format!("const {head}"), &format!("      {head}"));
        free = place;
    }
    fs::write(copy, source).unwrap();
}

/// Runs cargo in the copy, with the target directory and the features of the original: the dependencies are built
/// already.
fn cargo(workspace: &Path, args: &[&str]) -> Output {
    let target = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap();
    let mut command = Command::new(env!("CARGO"));
    command.args(args).current_dir(workspace).env("CARGO_TARGET_DIR", target);
    // CI lints through this wrapper, and the planted code has warnings.
    command.env_remove("RUSTC_WORKSPACE_WRAPPER");
    // Otherwise build scripts that read cargo's variables about this package would run again, here and outside.
    for (name, _) in std::env::vars_os() {
        let of_package = ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_CRATE_", "CARGO_BIN_"];
        if of_package.iter().any(|prefix| name.to_string_lossy().starts_with(prefix)) {
            command.env_remove(name);
        }
    }
    command.output().unwrap()
}

/// Builds the tests that must find the bugs. Returns their programs, by member and file.
fn build(workspace: &Path) -> BTreeMap<(&'static str, &'static str), PathBuf> {
    let tests: BTreeSet<_> = BUGS.iter().map(|bug| (bug.caught_by.0, bug.caught_by.1)).collect();
    let mut args = vec!["test", "--workspace", "--offline", "--no-run"];
    args.push("--message-format=json-render-diagnostics");
    // Optimising the state takes longer than these tests, which end at their first failure.
    let levels = ["state", "rules", "records", "types", "queue"]
        .map(|name| format!("--config=profile.dev.package.stockraft-{name}.opt-level=0"));
    args.extend(levels.iter().map(String::as_str));
    args.extend(tests.iter().flat_map(|(_, file)| ["--test", *file]));
    let built = cargo(workspace, &args);
    let said = String::from_utf8_lossy(&built.stderr);
    assert!(built.status.success(), "it does not build:\n{said}");
    let artifacts = String::from_utf8_lossy(&built.stdout).into_owned();
    let artifacts = artifacts.lines().map(|line| serde_json::from_str(line).unwrap());
    let artifacts: Vec<serde_json::Value> = artifacts.collect();
    let program = |(member, file): (&str, &str)| {
        let manifest = workspace.join(member).join("Cargo.toml");
        let mut artifacts = artifacts.iter().filter(|artifact| {
            let of = artifact["manifest_path"].as_str().map(Path::new);
            of == Some(manifest.as_path()) && artifact["target"]["name"] == file
        });
        let built = artifacts.find_map(|artifact| artifact["executable"].as_str());
        PathBuf::from(built.unwrap_or_else(|| panic!("there is no test {file} of {member}")))
    };
    tests.into_iter().map(|test| (test, program(test))).collect()
}

/// Runs a test with a bug, or without one and with fewer cases. Returns true if it passed, and its output.
fn run(workspace: &Path, program: &Path, test: Test, bug: Option<usize>) -> (bool, String) {
    let mut command = Command::new(program);
    command.arg(test.2).args((!test.2.ends_with("::")).then_some("--exact"));
    command.current_dir(workspace.join(test.0));
    // A failure is enough; its shortest form is not needed.
    command.env("PROPTEST_MAX_SHRINK_ITERS", "0").env("RUST_TEST_THREADS", "1");
    match bug {
        Some(number) => command.env("STOCKRAFT_PLANTED_BUG", number.to_string()),
        None => command.env("PROPTEST_CASES", "20"),
    };
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut said = String::new();
    for line in BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok) {
        if bug.is_some() && line.ends_with("... FAILED") {
            child.kill().unwrap();
        }
        said.extend([&line, "\n"]);
    }
    (child.wait().unwrap().success(), said)
}

// The bugs are planted rarely. Without this, the change that moves one of their lines would not learn of it.
#[test]
fn each_bug_has_one_place_in_the_source() {
    for Bug { file, right, .. } in BUGS {
        let source = fs::read_to_string(Path::new(ROOT).join(file)).expect(file);
        assert_eq!(source.matches(right).count(), 1, "{file} has changed: {right}");
    }
}

// A test that has never failed proves nothing: it may check nothing, or never reach its subject.
#[test]
#[ignore = "it builds a copy of the source, which takes minutes: `make test-planted`"]
fn every_planted_bug_is_caught() {
    let workspace = workspace();
    let programs = build(&workspace);
    let tests: BTreeSet<_> = BUGS.iter().map(|bug| bug.caught_by).collect();
    let with = BUGS.iter().enumerate().map(|(number, bug)| (bug.caught_by, Some((number, bug))));
    let runs = Mutex::new(tests.into_iter().map(|test| (test, None)).chain(with));
    let next = || runs.lock().unwrap().next();
    let lane = || {
        let mut wrong = Vec::new();
        while let Some((test, bug)) = next() {
            let program = &programs[&(test.0, test.1)];
            let began = std::time::Instant::now();
            let (passed, said) = run(&workspace, program, test, bug.map(|(number, _)| number));
            match bug {
                None if said.contains("running 0 tests") => {
                    wrong.push(format!("there is no {test:?}"));
                }
                None if passed => {}
                None => wrong.push(format!("{test:?} fails without any bug:\n{said}")),
                Some((_, bug)) if passed => wrong.push(format!("{test:?} missed: {}", bug.breaks)),
                Some((_, bug)) => {
                    println!("{test:?} caught in {:.0?}: {}", began.elapsed(), bug.breaks);
                }
            }
        }
        wrong
    };
    let lanes = thread::available_parallelism().map_or(1, usize::from);
    let wrong: Vec<_> = thread::scope(|scope| {
        let running: Vec<_> = (0..lanes).map(|_| scope.spawn(lane)).collect();
        running.into_iter().flat_map(|lane| lane.join().unwrap()).collect()
    });
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
