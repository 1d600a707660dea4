//! Promise: every command in the manual is valid, and the examples that need no shop work when pasted.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use clap::error::ErrorKind;
use testkit::{PATIENCE, path_with_program, ports, skip, stockraft};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::repository::pages_below;
use crate::support::command::run;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
/// The pages of `docs/use` that run on one node, in this order.
const PASTED: &str = "api ledger import changes skus report reservations preorders allocation locations warehouses orders feeds";
/// The names that stand for a reader's own shop.
const SHOPS: [&str; 4] = ["ebay", "myshop", "shopify", "woo"];

fn shell_blocks(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap().replace("\\\n", "");
    text.split("```sh\n").skip(1).map(|rest| rest.split("```").next().unwrap().into()).collect()
}

/// The words of a line's first command, without quotes.
fn words(line: &str) -> Vec<String> {
    let (mut found, mut quote) = (vec![String::new()], None::<char>);
    for character in line.chars() {
        match (quote, character) {
            (None, '#' | '|' | '&' | ';' | '<' | '>') => break,
            (None, ' ') => found.push(String::new()),
            (None, '\'' | '"') => quote = Some(character),
            (Some(open), _) if open == character => quote = None,
            _ => found.last_mut().unwrap().push(character),
        }
    }
    found.retain(|word| !word.is_empty());
    found
}

// An example that needs a shop or several machines would keep a flag that is gone.
#[test]
fn every_command_of_the_manual_parses() {
    let root = Path::new(ROOT);
    let (mut parser, mut checked) = (stockraft::cli::command(), 0);
    for page in pages_below(&root.join("docs")).into_iter().chain([root.join("README.md")]) {
        let script = shell_blocks(&page).concat();
        for line in script.lines().filter(|line| line.trim_start().starts_with("stockraft ")) {
            if let Err(error) = parser.try_get_matches_from_mut(words(line)) {
                let is_indirect = ["$", "env:", "file:"].iter().any(|mark| line.contains(mark));
                let lacks_value = is_indirect && error.kind() == ErrorKind::ValueValidation;
                assert!(lacks_value, "{}: {line}\n{error}", page.display());
            }
            checked += 1;
        }
    }
    assert!(checked > 100, "the commands were not found: {checked}");
}

// New users paste the examples as soon as `serve` has printed its token.
#[tokio::test(flavor = "multi_thread")]
async fn the_examples_work_as_soon_as_serve_has_printed_its_token() {
    if skip::lacks(&["openssl", "curl"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let [public, admin, peer] = ports().map(|port| port.to_string());
    let mut serve = tokio::process::Command::from(stockraft());
    serve.args(["serve", "--public-port", &public, "--admin-port", &admin, "--peer-port", &peer]);
    serve.current_dir(dir.path()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut node = serve.kill_on_drop(true).spawn().unwrap();
    let mut printed = BufReader::new(node.stdout.take().unwrap()).lines();
    let mut prelude = String::from("curl() { command curl --fail \"$@\"; }\n");
    while !prelude.contains("STOCKRAFT_NODE") {
        let next = tokio::time::timeout(PATIENCE, printed.next_line()).await.unwrap();
        let line = next.unwrap().unwrap();
        if line.starts_with("export ") {
            prelude.extend([line.as_str(), "\n"]);
        }
    }
    let paste = |block: &str| {
        let own =
            block.replace(":8080", &format!(":{public}")).replace(":8081", &format!(":{admin}"));
        let mut shell = Command::new("sh");
        shell.arg("-exc").arg(format!("{prelude}{own}"));
        run(shell.current_dir(dir.path()).env("PATH", path_with_program())).ends(0, "").said
    };
    paste("curl $STOCKRAFT_NODE/readyz?leader");
    for name in PASTED.split(' ') {
        for block in shell_blocks(&Path::new(ROOT).join(format!("docs/use/{name}.md"))) {
            if !block.split_whitespace().any(|word| SHOPS.contains(&word)) {
                paste(&block);
            }
        }
    }
    let overdue = paste("stockraft order list --older-than 14d --json");
    assert!(overdue.contains("\"items\": []"), "{overdue}");
}
