//! The areas of `rules` are layers. Most calls between them are methods of `Engine` or `Data` and need no import, so the compiler
//! accepts a call to a higher area. The tables in `rules/lib.rs` give the order and its exceptions.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

const RULES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../rules");

/// The code of a folder, without comments and tests.
fn code_in(path: &Path) -> String {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().map(|entry| code_in(&entry.unwrap().path())).collect();
    }
    let text = fs::read_to_string(path).unwrap();
    let lines = text.lines().take_while(|line| *line != "#[cfg(test)]");
    lines.flat_map(|line| [line.split("//").next().unwrap(), "\n"]).collect()
}

/// The blocks of code that begin with an unindented line and end with an unindented brace.
fn blocks(code: &str) -> impl Iterator<Item = (&str, &str)> {
    code.split("\n}\n").map(|block| match block.rsplit_once("\nimpl ") {
        Some((_, block)) => block.split_once(" {").unwrap(),
        None => ("", block),
    })
}

/// The variable through which the rules call the methods of a type.
fn receiver(type_name: &str) -> Option<&'static str> {
    match type_name {
        "Engine" => Some("engine"),
        "Data" | "GuardedData" => Some("data"),
        "Work" => Some("work"),
        _ => None,
    }
}

/// The texts by which code uses an area: the path of its module, and the calls of its methods.
fn uses_of(area: &str, code: &str) -> Vec<String> {
    let mut uses = vec![format!("crate::{area}::")];
    for (type_name, block) in blocks(code) {
        let Some(receiver) = receiver(type_name) else { continue };
        for line in block.lines().filter(|line| line.starts_with("    pub")) {
            let name = line.split_once("fn ").unwrap().1.split(['(', '<']).next().unwrap();
            uses.push(format!("{receiver}.{name}("));
        }
    }
    uses
}

/// Removes the white space of code, and replaces `self` by the receiver for its type.
fn with_receivers(code: &str) -> String {
    let blocks = blocks(code).map(|(type_name, block)| {
        let block: String = block.split_whitespace().collect();
        block.replace("self.", &format!("{}.", receiver(type_name).unwrap_or("self")))
    });
    blocks.collect::<String>().replace("state.", "engine.")
}

#[test]
fn an_area_calls_only_those_below_it() {
    let rules = Path::new(RULES);
    let map = fs::read_to_string(rules.join("lib.rs")).unwrap().replace(['[', ']'], "");
    let rows =
        map.lines().filter_map(|line| Some(line.strip_prefix("//! | `")?.split_once("` |")?.0));
    let (allowed, areas): (Vec<&str>, Vec<&str>) = rows.partition(|row| row.contains('→'));
    let folders =
        fs::read_dir(rules).unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir());
    assert_eq!(folders.count(), areas.len(), "rules/lib.rs must list every area");

    let (mut uses_above, mut upward) = (Vec::new(), BTreeMap::<String, Vec<String>>::new());
    for area in areas {
        let code = code_in(&rules.join(area));
        let calls = with_receivers(&code);
        for (above, text) in uses_above.iter().filter(|(_, text)| calls.contains(text)) {
            upward.entry(format!("{area} → {above}")).or_default().push(String::clone(text));
        }
        uses_above.extend(uses_of(area, &code).into_iter().map(|text| (area, text)));
    }
    let allowed: BTreeSet<String> = allowed.iter().map(|row| row.replace('`', "")).collect();
    assert!(upward.keys().eq(&allowed), "rules/lib.rs lists other upward calls than {upward:#?}");
}
