//! Checks that no input makes a parser, a signature check or the replicated state break its guarantees.
//!
//! A target takes any input and panics if a guarantee does not hold. libFuzzer makes the inputs. It sees which code
//! an input reached and which values it was compared with. It keeps inputs that reached new code, and changes them
//! further, byte by byte or by whole JSON values ([`mutate`]). The first inputs are in `corpus/<target>/`.
//! `src/bin/seeds.rs` makes `seed-*` from the samples and vectors in `src/connectors` (`make fuzz-corpus`), and the
//! others were written by hand. New inputs are stored in the build directory.
//!
//! `make fuzz SECONDS=5` runs all targets. A failing target writes its input to a file and prints the file's name.
//! `TARGET=<target> <program> <file>` runs that input alone. Add it to the corpus with the fix: `make test-corpus`
//! replays the corpus without libFuzzer.

mod agreed;
mod answers;
mod backup;
mod config;
mod errors;
mod files;
mod json;
mod keys;
pub mod mutate;
pub mod parse;
mod poll;
mod records;
pub mod sent;
mod signature;
mod signing;
mod sns;
mod sound;
mod texts;
mod time;

use std::alloc::System;

use cap::Cap;
pub use cluster::{codec, fuzzing};

/// An allocation above the limit is refused, which ends the process.
#[global_allocator]
static MEMORY: Cap<System> = Cap::new(System, usize::MAX);

/// Takes any input, and panics if a guarantee does not hold for it.
pub type Target = Box<dyn Fn(&[u8])>;
type Check = fn(&[u8]);

/// Runs a target with one input, under its limit on memory.
pub fn run(name: &str, target: &Target, input: &[u8]) {
    let limit = memory_max(name, input.len()).map(|bytes| MEMORY.allocated() + bytes);
    MEMORY.set_limit(limit.unwrap_or(usize::MAX)).expect("the limit is above the use");
    target(input);
    MEMORY.set_limit(usize::MAX).expect("the limit is above the use");
}

/// The most bytes of memory that a target may use for an input of this length. This applies to targets that must not
/// allocate memory just because a length in the input claims it.
fn memory_max(target: &str, input: usize) -> Option<usize> {
    // Each byte may become a value of hundreds of bytes, and lists allocate some room in advance.
    const SMALL: usize = 16 << 20;
    let reads = ["backup", "frame", "history", "inbox", "snapshot", "stored"].contains(&target);
    reads.then(|| codec::LIMIT + SMALL + 1024 * input)
}

/// All targets by name. Each kind in the registry has `parse_<kind>` and `poll_<kind>`.
#[must_use]
pub fn targets() -> Vec<(String, Target)> {
    let mut all: Vec<(String, Target)> = Vec::new();
    for (name, check) in SHARED {
        all.push((name.into(), Box::new(check)));
    }
    for &kind in connectors::KINDS {
        let channel = parse::channel(kind);
        all.push((format!("parse_{kind}"), Box::new(move |input| parse::any(&channel, input))));
        all.push((format!("poll_{kind}"), Box::new(poll::target(kind))));
    }
    all
}

/// The targets that belong to no kind.
const SHARED: [(&str, Check); 18] = [
    ("answers", answers::any),
    ("backup", backup::any),
    ("command", agreed::command),
    ("config", config::any),
    ("described", signature::described),
    ("errors", errors::any),
    ("files", files::any),
    ("frame", records::frame),
    ("history", records::history),
    ("inbox", records::inbox),
    ("json", json::any),
    ("keys", keys::any),
    ("signature", signature::known),
    ("snapshot", records::snapshot),
    ("sns", sns::message),
    ("stored", records::stored),
    ("texts", texts::any),
    ("time", time::any),
];
