//! Promise: a merchant runs the week in a browser. Most tests are in `tests/console/`, and drive Chromium.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use testkit::skip::{lacks, skipped};
use testkit::{Cluster, TOKEN};

use crate::support::api::upload;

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

// Without a browser, nothing else would notice a page that fails, or one that shows a product's name as HTML.
#[tokio::test(flavor = "multi_thread")]
async fn each_page_of_the_menu_is_rendered() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    upload(node, "/v1/imports/stock", "sku,on_hand\n<MUG>,7\n").await;
    let same_origin = [("sec-fetch-site", "same-origin")];
    let signed_in =
        node.api("POST", "/console/sign-in", &same_origin, format!("token={TOKEN}")).await.unwrap();
    let cookie = signed_in.header("set-cookie").split(';').next().unwrap();
    let open = async |path: &str| {
        let page = node.api("GET", path, &[("cookie", cookie)], "").await.unwrap();
        assert_eq!(page.status, 200, "{path}: {}", page.text());
        assert!(!page.text().contains("<MUG>"), "{path}");
        page.text()
    };
    let stock = open("/console/stock").await;
    assert!(stock.contains("MUG"), "{stock}");
    // An entry shows its nested links only on its own pages.
    let (mut seen, mut pages) = (BTreeSet::new(), vec![stock]);
    while let Some(page) = pages.pop() {
        let menu = page.split_once("<nav").unwrap().1.split_once("</header>").unwrap().0;
        for path in menu.split("href=\"").filter_map(|rest| rest.split(['"', '?']).next()) {
            if path.starts_with("/console/") && seen.insert(path.to_owned()) {
                pages.push(open(path).await);
            }
        }
    }
    let of_release_0_4 = "stock attention orders overview receive count reorder changes channels audit rules people \
                          settings system help";
    for name in of_release_0_4.split(' ') {
        assert!(seen.contains(&format!("/console/{name}")), "{name}: {seen:?}");
    }
}
