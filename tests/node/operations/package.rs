//! Promise: the package has all that a machine needs, and the configs of the compose file are valid.

use std::fs;
use std::path::Path;
use std::process::Command;

use testkit::{TOKEN, program, skip, stockraft};

use crate::operations::tls::cert;
use crate::support::command::run;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// The relative links that lead nowhere, in the pages at or below a path.
fn dead_links(path: &Path) -> Vec<String> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flat_map(|entry| dead_links(&entry.unwrap().path())).collect();
    } else if path.extension().is_none_or(|ending| ending != "md") {
        return Vec::new();
    }
    let page = fs::read_to_string(path).unwrap();
    let links = page.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
    let dead = links.filter(|link| !link.contains(':') && !path.with_file_name(link).exists());
    dead.map(|link| format!("{}: {link}", path.display())).collect()
}

// A package is built once for each release, which is late to find that a file has moved.
#[tokio::test(flavor = "multi_thread")]
async fn the_package_has_the_program_its_unit_and_its_manual() {
    if skip::lacks(&["dpkg-deb", "dpkg-shlibdeps", "objcopy"]) {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut build = Command::new(format!("{ROOT}/deploy/package/build"));
    // To compress an unoptimised binary well would take a minute.
    build.arg(program()).arg(dir.path()).env("DPKG_DEB_COMPRESSOR_TYPE", "none").env("GZIP", "-1");
    let made = run(&mut build).ends(0, "-linux.tar.gz");
    let package = made.said.lines().find(|line| line.contains("/stockraft_")).unwrap();
    run(Command::new("dpkg-deb").args(["--field", package, "Depends"])).ends(0, "libc6 (>= ");
    let root = dir.path().join("root");
    run(Command::new("dpkg-deb").args(["--extract", package]).arg(&root)).ends(0, "");
    for file in
        ["lib/systemd/system/stockraft.service", "usr/share/man/man1/stockraft-cluster-invite.1.gz"]
    {
        assert!(root.join(file).is_file(), "{file}");
    }
    assert!(
        fs::read_to_string(root.join("usr/share/bash-completion/completions/stockraft"))
            .unwrap()
            .contains("--others-destroyed")
    );
    let pages = root.join("usr/share/doc/stockraft");
    assert!(pages.join("examples/adapter.py").is_file());
    assert_eq!(dead_links(&pages), [""; 0]);
    // A release that changed this file would have dpkg ask at each upgrade whether to replace a node's config.
    run(Command::new("cksum").arg(root.join("etc/stockraft/node.toml"))).ends(0, "702206350 231 ");
    let mut check = Command::new(root.join("usr/bin/stockraft"));
    run(check.args(["check", "--config"]).arg(root.join("etc/stockraft/node.toml")))
        .ends(0, "no faults");
}

// No test runs a container, so a renamed setting would be found by the first user of the compose file.
#[tokio::test(flavor = "multi_thread")]
async fn the_configs_of_the_compose_file_are_valid() {
    let dir = tempfile::tempdir().unwrap();
    cert(dir.path(), "ca");
    let compose =
        fs::read_to_string(format!("{ROOT}/compose.yaml")).unwrap().replace("/etc/stockraft/", "");
    let configs: Vec<&str> = compose.split("content: |\n").skip(1).collect();
    assert_eq!(configs.len(), 3);
    for text in configs {
        let (file, lines) =
            (dir.path().join("node.toml"), text.lines().take_while(|line| line.contains(" = ")));
        fs::write(&file, lines.collect::<Vec<_>>().join("\n")).unwrap();
        run(stockraft().args(["check", "--config"]).arg(file).env("STOCKRAFT_TOKEN", TOKEN))
            .ends(0, "no faults");
    }
}
