//! Checks that no input makes a parser, a signature check or the replicated state break its guarantees.
//!
//! A target takes any input and panics if a guarantee does not hold. libFuzzer makes the inputs. It sees which code
//! an input reached and which values it was compared with. It keeps inputs that reached new code, and changes them
//! further, byte by byte or by whole JSON values ([`mutate`]). The first inputs are in `corpus/<target>/`.
//! `src/bin/seeds.rs` makes `seed-*` from the samples and vectors of `src/channels/tests` (`make fuzz-corpus`), and the
//! others were written by hand. New inputs are stored in the build directory.
//!
//! `make fuzz SECONDS=5` runs all targets. A failing target writes its input to a file and prints the file's name.
//! `TARGET=<target> <program> <file>` runs that input alone.

mod agreed;
mod answers;
mod config;
mod files;
mod json;
mod keys;
pub mod mutate;
mod parse;
mod poll;
mod records;
pub mod sent;
mod signature;
mod signing;
mod sns;
mod sound;
mod texts;
mod time;

pub use cluster::{codec, fuzzing};

/// Takes any input, and panics if a guarantee does not hold for it.
pub type Target = fn(&[u8]);

/// The most bytes of memory that a target may use for an input of this length. This applies to targets that must not
/// allocate memory just because a length in the input claims it.
#[must_use]
pub fn memory_max(target: &str, input: usize) -> Option<usize> {
    // Each byte may become a value of hundreds of bytes, and lists allocate some room in advance.
    const SMALL: usize = 16 << 20;
    let reads = ["frame", "history", "inbox", "snapshot", "stored"].contains(&target);
    reads.then(|| codec::LIMIT + SMALL + 1024 * input)
}

/// All targets by name.
pub const TARGETS: [(&str, Target); 30] = [
    ("answers", answers::any),
    ("command", agreed::command),
    ("config", config::any),
    ("described", signature::described),
    ("files", files::any),
    ("frame", records::frame),
    ("history", records::history),
    ("inbox", records::inbox),
    ("json", json::any),
    ("keys", keys::any),
    ("parse_amazon", parse::amazon),
    ("parse_ebay", parse::ebay),
    ("parse_generic", parse::generic),
    ("parse_odoo", parse::odoo),
    ("parse_shopify", parse::shopify),
    ("parse_walmart", parse::walmart),
    ("parse_woocommerce", parse::woocommerce),
    ("poll_amazon", poll::amazon),
    ("poll_ebay", poll::ebay),
    ("poll_generic", poll::generic),
    ("poll_odoo", poll::odoo),
    ("poll_shopify", poll::shopify),
    ("poll_walmart", poll::walmart),
    ("poll_woocommerce", poll::woocommerce),
    ("signature", signature::known),
    ("snapshot", records::snapshot),
    ("sns", sns::message),
    ("stored", records::stored),
    ("texts", texts::any),
    ("time", time::any),
];
