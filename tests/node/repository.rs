//! Promise: the repository keeps its own rules. Tests check the rules that a person would otherwise have to remember.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use config::Config;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The source files of the workspace.
#[expect(clippy::unwrap_used, reason = "a test may end here")]
fn sources() -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![PathBuf::from(ROOT)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && !path.ends_with("target") && !path.ends_with(".git") {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                found.push(path);
            }
        }
    }
    assert!(found.len() > 50, "the sources were not found: {found:?}");
    found
}

/// A storage library that is named everywhere can never be replaced.
#[test]
fn sled_and_bincode_are_named_in_one_file_each() {
    for (needle, home) in
        [("sled::", "cluster/src/durable/mod.rs"), ("bincode::", "cluster/src/codec/mod.rs")]
    {
        let code = |line: &str| !line.trim_start().starts_with("//");
        let users: Vec<_> = sources()
            .into_iter()
            .filter(|path| !path.ends_with("tests/node/repository.rs"))
            .filter(|path| {
                path.components().all(|part| {
                    !["tests", "benches"].map(AsRef::as_ref).contains(&part.as_os_str())
                })
            })
            .filter(|path| {
                let text = fs::read_to_string(path).unwrap();
                let product = text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
                product.lines().any(|line| code(line) && line.contains(needle))
            })
            .map(|path| path.strip_prefix(ROOT).unwrap().display().to_string())
            .collect();
        assert_eq!(users, [home], "{needle}");
    }
}

/// The macro `owns!` needs this accessor. A rule that called it could write the tables of every area.
#[test]
fn no_rule_bypasses_the_owner_of_a_table() {
    let rules = Path::new(ROOT).join("src/state/rules");
    let mut found = sources();
    found.retain(|path| {
        path.starts_with(&rules) && fs::read_to_string(path).unwrap().contains("unguarded")
    });
    assert_eq!(found, [rules.join("engine/ownership.rs")]);
}

/// A path outside the client's table is not compared with the API, and has no types.
#[test]
fn commands_and_pages_spell_no_api_path() {
    let folders = ["src/cli", "src/console"].map(|folder| Path::new(ROOT).join(folder));
    let spellings = ["/v1/", "\"v1\"", "\"v1/", "\"/cluster/", "}/cluster/"];
    let mut found = sources();
    found.retain(|path| folders.iter().any(|folder| path.starts_with(folder)));
    assert!(found.len() > 50, "the sources were not found: {found:?}");
    found.retain(|path| {
        let text = fs::read_to_string(path).unwrap();
        let mut code = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        code.any(|line| spellings.iter().any(|spelling| line.contains(spelling)))
    });
    assert!(found.is_empty(), "these must use `client::calls`: {found:?}");
}

/// The harness hides what a passing test prints, so a test that prints its own skip looks as if it had run.
#[test]
fn tests_skip_through_the_kit() {
    let own_skip = ["println!(", "\"skip"].concat();
    let is_bench = |path: &PathBuf| path.components().any(|part| part.as_os_str() == "benches");
    let mut found = sources();
    found.retain(|path| !is_bench(path) && fs::read_to_string(path).unwrap().contains(&own_skip));
    assert!(found.is_empty(), "these must call `testkit::skip`: {found:?}");
}

/// The tree of all that these packages need outside their tests. It has the folder of each crate of the workspace.
fn dependencies_of(packages: &[&str]) -> String {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--frozen", "--edges=no-dev"]);
    cargo.args(packages.iter().flat_map(|package| ["-p", package]));
    String::from_utf8(cargo.current_dir(ROOT).output().unwrap().stdout).unwrap()
}

/// A simulator in the node's crates would be built, and could be called, wherever a node is.
#[test]
fn the_crates_of_the_product_do_not_depend_on_the_lab() {
    // The API uses every other crate of a node.
    let tree = dependencies_of(&["stockraft-api", "stockraft-client"]);
    assert!(tree.contains("stockraft-node") && tree.contains("stockraft-state"), "{tree}");
    assert!(!tree.contains(&format!("{ROOT}/src/demo")), "{tree}");
}

/// Each user would build a crate for tests that the binary depends on.
#[test]
fn the_binary_depends_on_no_crate_under_tests() {
    let tree = dependencies_of(&["stockraft"]);
    assert!(tree.contains(&format!("{ROOT}/src/demo/driver")), "{tree}");
    assert!(!tree.contains(&format!("{ROOT}/tests/")), "{tree}");
}

/// One dependency on the state would rebuild all of these for each changed rule.
#[test]
fn connectors_and_clients_do_not_depend_on_the_rules() {
    // The console uses the client, the config, the connectors and the file readers.
    let tree = dependencies_of(&["stockraft-console"]);
    assert!(tree.contains("stockraft-connectors"), "{tree}");
    // The rules and the dispatch use this crate too.
    assert!(!tree.contains("stockraft-records"), "{tree}");
}

/// A parser that is fuzzed with other versions of its dependencies is not the parser that ships.
#[test]
fn what_is_fuzzed_is_what_ships() {
    let packages = |file: &str| -> BTreeSet<(String, String)> {
        let text = fs::read_to_string(Path::new(ROOT).join(file)).unwrap();
        let lock: toml::Table = text.parse().unwrap();
        let text = |package: &toml::Value, key: &str| package[key].as_str().unwrap().to_string();
        let packages = lock["package"].as_array().unwrap().iter();
        packages.map(|package| (text(package, "name"), text(package, "version"))).collect()
    };
    let (shipped, fuzzed) = (packages("Cargo.lock"), packages("tests/fuzz/Cargo.lock"));
    let names: BTreeSet<&str> = shipped.iter().map(|(name, _)| name.as_str()).collect();
    let differ: Vec<_> =
        fuzzed.difference(&shipped).filter(|(name, _)| names.contains(name.as_str())).collect();
    assert!(differ.is_empty(), "tests/fuzz/Cargo.lock has other versions: {differ:?}");
    assert!(fuzzed.intersection(&shipped).count() > 50, "the locks were not read");
}

/// If a library for tests switches on another feature of a dependency, `make test` builds the whole node a second time.
#[test]
fn tests_use_the_dependencies_of_the_binary() {
    let packages = |selection: &[&str]| -> BTreeSet<String> {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["tree", "--frozen", "--prefix=none", "--format={p} {f}"]).args(selection);
        let tree = cargo.current_dir(ROOT).output().unwrap();
        assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
        let lines = String::from_utf8(tree.stdout).unwrap();
        lines.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
    };
    let (built, tested) = (packages(&["--edges=no-dev"]), packages(&["--workspace"]));
    let differ: Vec<_> = built.difference(&tested).collect();
    assert!(differ.is_empty(), "tests need more features of {differ:?}: name them in Cargo.toml");
}

/// The text of a page without its code blocks.
fn prose(page: &Path) -> String {
    fs::read_to_string(page).unwrap().split("```").step_by(2).collect()
}

/// Returns true if a page has a section with this anchor: the heading in lower case, without punctuation, `-` for
/// each space.
fn has_section(page: &Path, section: &str) -> bool {
    let anchor = |heading: &str| -> String {
        let heading = heading.trim_start_matches('#').trim().to_lowercase();
        let is_kept = |c: &char| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_');
        heading.chars().filter(is_kept).map(|c| if c == ' ' { '-' } else { c }).collect()
    };
    prose(page).lines().any(|line| line.starts_with('#') && anchor(line) == section)
}

/// The Markdown files of a folder, without those of its subfolders.
fn pages_in(folder: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().path());
    files.filter(|path| path.extension().is_some_and(|extension| extension == "md")).collect()
}

/// The Markdown files of a folder, at any depth.
pub(crate) fn pages_below(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let deeper = entries.filter(|path| path.is_dir()).flat_map(|path| pages_below(&path));
    deeper.chain(pages_in(folder)).collect()
}

/// The targets of a page's links and images, without those on other sites.
fn local_links(page: &Path) -> Vec<String> {
    let text = prose(page);
    let links = text.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    links.filter(|link| !link.contains("://")).map(String::from).collect()
}

/// The site has only the pages that its table of contents lists.
#[test]
fn the_summary_lists_each_page() {
    let docs = Path::new(ROOT).join("docs");
    let summary = docs.join("SUMMARY.md");
    let listed: BTreeSet<_> = local_links(&summary).iter().map(|link| docs.join(link)).collect();
    let mut missing = pages_below(&docs);
    missing.retain(|page| *page != summary && !listed.contains(page));
    assert!(missing.is_empty(), "add these to docs/SUMMARY.md: {missing:#?}");
}

/// A link to a file outside `docs/` works in the repository, and is broken on the site.
#[test]
fn no_link_leaves_the_manual() {
    let docs = Path::new(ROOT).join("docs");
    for page in pages_below(&docs) {
        let depth = page.strip_prefix(&docs).unwrap().components().count() - 1;
        let mut links = local_links(&page);
        links.retain(|link| link.starts_with('/') || link.matches("../").count() > depth);
        assert!(links.is_empty(), "{} links outside docs/: {links:?}", page.display());
    }
}

/// A link to a renamed page or section leads nowhere.
#[test]
fn links_between_pages_lead_somewhere() {
    let root = Path::new(ROOT);
    let mut checked = 0;
    let mut broken = Vec::new();
    for page in [pages_in(root), pages_below(&root.join("docs"))].concat() {
        for link in local_links(&page) {
            let (file, section) = link.split_once('#').unwrap_or((link.as_str(), ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            if !target.exists() || !(section.is_empty() || has_section(&target, section)) {
                broken.push(format!("{}: {link}", page.strip_prefix(root).unwrap().display()));
            }
            checked += 1;
        }
    }
    assert!(checked > 50, "the links were not found: {checked}");
    assert!(broken.is_empty(), "these links lead nowhere: {broken:#?}");
}

/// Nobody finds a setting that is not explained, and a setting with a wrong explanation misleads.
#[test]
fn the_default_config_is_what_the_code_does() {
    let path = Path::new(ROOT).join("config.default.toml");
    let text = fs::read_to_string(&path).unwrap();
    let explained = Config::parse(&text, &path).unwrap();
    let bare = "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"/var/lib/stockraft\"\n";
    let defaults = Config::parse(bare, &path).unwrap();
    assert_eq!(format!("{explained:#?}"), format!("{defaults:#?}"));
}

/// Examples in comments become outdated unnoticed. So they must be a valid config too, and name each key that the
/// code knows.
#[test]
fn the_commented_settings_of_the_default_config_work() {
    let dir = tempfile::tempdir().unwrap();
    for file in
        ["ca.pem", "ca.key", "node-1.pem", "node-1.key", "admin.pem", "admin.key", "company.pem"]
    {
        fs::write(dir.path().join(file), "x").unwrap();
    }
    fs::write(dir.path().join("secret"), "whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0").unwrap();
    fs::write(dir.path().join("key"), "a1".repeat(32)).unwrap();
    fs::write(dir.path().join("chat"), "https://chat.example/hook").unwrap();
    let text = fs::read_to_string(Path::new(ROOT).join("config.default.toml")).unwrap();
    let text = text.replace("env:STOCKRAFT_BACKUP_KEY", "file:key");
    let text = text.replace("env:STOCKRAFT_CHAT_URL", "file:chat");
    let is_setting = |line: &&str| {
        let Some(commented) = line.strip_prefix("# ") else { return false };
        let key = commented.split([' ', '=']).next().unwrap_or_default();
        let is_key =
            !key.is_empty() && key.chars().all(|c| matches!(c, 'a'..='z' | '0'..='9' | '_'));
        commented.starts_with('[')
            || (is_key && commented.contains(" = "))
            || (is_key && commented.contains("  ="))
    };
    let lines = text
        .lines()
        .filter(|line| *line != "tokens = []")
        .map(|line| if is_setting(&line) { line.trim_start_matches("# ") } else { line });
    let text = lines.collect::<Vec<_>>().join("\n");
    // Values that the environment would hold are in a file here.
    let text = text.split("\"env:").enumerate().map(|(n, part)| match (n, part.split_once('"')) {
        (0, _) | (_, None) => part.to_string(),
        (_, Some((_, rest))) => format!("\"file:secret\"{rest}"),
    });
    let text: String = text.collect();
    let config = Config::parse(&text, &dir.path().join("node.toml")).unwrap();
    let shown = format!("{config:#?}");
    assert!(
        !shown.contains("whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0"),
        "a secret is shown: {shown}"
    );
    // Each kind has keys of its own: each key must be set for at least one channel.
    let keys = |value: &str| -> BTreeSet<String> {
        let set = shown.lines().filter(|line| line.contains(&format!(": {value}")));
        set.filter_map(|line| Some(line.trim().split_once(": ")?.0.to_string())).collect()
    };
    let mut unexplained: Vec<_> = keys("None").difference(&keys("Some(")).cloned().collect();
    // No file sets the store of tokens.
    unexplained.retain(|key| key != "tokens");
    assert!(unexplained.is_empty(), "not every setting is explained: {unexplained:?}");
    let kinds: BTreeSet<&str> = config.channels.iter().map(|c| c.kind.name()).collect();
    assert_eq!(kinds.len(), 7, "{kinds:?}");
    assert_eq!(config.policies.len(), 1);
    assert_eq!(config.admin.tokens.len(), 1);
}
