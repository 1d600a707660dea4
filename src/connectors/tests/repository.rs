//! Promise: a kind stays in its folder, and its parsers stay pure.

use std::fs;
use std::path::Path;

use crate::KINDS;

const SRC: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// The paths in `src/` that may name kinds.
const EXCEPTIONS: &[&str] = &[
    // The registry, and the typed keys that all kinds share.
    "connectors/lib.rs",
    "connectors/common/settings/channel.rs",
    // Replay must not depend on the registry, so the state has its own table.
    "state/types/channel/capabilities.rs",
    // The words by which plugins mark the orders that they copy from marketplaces.
    "connectors/woocommerce/parser/order.rs",
    // The layouts of the files that shops export.
    "api/sheets/",
    // The simulated shops share no code with the product.
    "demo/",
    "cli/sim_marketplace/",
    // Example values.
    "api/openapi/",
    "node/config/console.rs",
    "node/config/policies.rs",
];

/// The lines of product code below a path in `src/`, each with its file. Leaves out tests and comments.
fn code(path: &str) -> Vec<(String, String)> {
    let full = Path::new(SRC).join(path);
    let stem = full.file_stem().unwrap_or_default().to_str().unwrap();
    if stem.ends_with("tests") || stem == "benches" {
        return Vec::new();
    }
    if let Ok(entries) = fs::read_dir(&full) {
        let inner = entries.map(|entry| Path::new(path).join(entry.unwrap().file_name()));
        return inner.flat_map(|inner| code(inner.to_str().unwrap())).collect();
    }
    if !full.extension().is_some_and(|end| end == "rs" || end == "html" || end == "js") {
        return Vec::new();
    }
    let text = fs::read_to_string(full).unwrap();
    let product = text.split("mod tests {").next().unwrap().lines().map(str::trim);
    product.filter(|line| !line.starts_with("//")).map(|line| (path.into(), line.into())).collect()
}

/// Returns true if a line has a name as a whole string, or in a path, a field or an identifier. A sentence does not count.
fn names(line: &str, name: &str) -> bool {
    let line = line.to_lowercase();
    if !line.contains(name) {
        return false;
    }
    ["\"NAME\"", "'NAME'", "NAME::", "::NAME", "_NAME", "NAME_"]
        .iter()
        .any(|form| line.contains(&form.replace("NAME", name)))
        || line
            .split(&format!(".{name}"))
            .skip(1)
            .any(|rest| !rest.starts_with(char::is_alphabetic))
}

// Code that asks for a name does not work for the next kind with the same capability, and no compiler says so.
#[test]
fn no_code_outside_its_folder_names_a_kind() {
    let mut lines = code("");
    lines.retain(|(file, line)| {
        KINDS.iter().any(|kind| {
            !file.starts_with(&format!("connectors/{kind}/")) && names(line, kind.name())
        })
    });
    for path in EXCEPTIONS {
        let before = lines.len();
        lines.retain(|(file, _)| !file.starts_with(path));
        assert!(lines.len() < before, "{path} needs no exception");
    }
    assert!(lines.is_empty(), "ask `KindSpec` for a capability instead: {lines:#?}");
}

// A parser that used a clock, a file or a client could give other facts for a dead letter than for its webhook.
#[test]
fn parsers_are_pure() {
    let impure = "crate:: super::super async await runtime:: tokio hyper futures getrandom uuid tracing \
                  fs:: net:: env:: process:: thread:: ::now( SystemTime Instant";
    for kind in KINDS {
        let folder = format!("connectors/{kind}/parser");
        let lines = code(&folder);
        assert!(!lines.is_empty(), "{kind} has no parser");
        for (file, line) in lines {
            let leaves_folder = file == format!("{folder}/mod.rs") && line.contains("super::");
            let is_impure = impure.split_whitespace().any(|word| line.contains(word));
            assert!(!leaves_folder && !is_impure, "{file}: {line}");
        }
    }
}
