//! Promise: a table that was edited in a spreadsheet changes only the levels that the person meant.

use std::fs;

use serde_json::{Value, json};
use testkit::{Cluster, Node, until_true};

use super::files::{done, on_hand, run};

/// A cluster with 10 units each of the SKUs A to D. Three of C are reserved.
async fn stocked() -> Cluster {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    until_true("the cluster has its id", async || {
        node.get("/cluster/status").await["cluster_id"].is_string()
    })
    .await;
    import(node, "sku,on_hand\nA,10\nB,10\nC,10\nD,10\n", &[]);
    done(node, &["reservation", "create", "C=3"]);
    cluster
}

fn export(node: &Node, format: &str) -> String {
    run(node, &["stock", "export", "-", "--format", format]).out
}

fn saved(node: &Node, text: &str) -> String {
    let file = node.dir.join("edited.csv");
    fs::write(&file, text).unwrap();
    file.to_str().unwrap().into()
}

fn import(node: &Node, text: &str, flags: &[&str]) -> Value {
    done(node, &[&["stock", "import", &saved(node, text)], flags].concat())
}

fn refusal(node: &Node, text: &str) -> String {
    let said = run(node, &["stock", "import", &saved(node, text)]);
    assert_ne!(said.code, Some(0), "{}", said.out);
    said.err
}

fn lose(node: &Node, sku: &str, units: i64) {
    done(node, &["stock", "adjust", sku, &(-units).to_string()]);
}

fn units(node: &Node) -> Vec<i64> {
    on_hand(node).into_iter().map(|(.., units)| units).collect()
}

// An unedited row would put units back on sale that have left since the export.
#[tokio::test(flavor = "multi_thread")]
async fn only_the_edited_rows_of_an_export_count() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    let workbook = node.dir.join("stock.xlsx");
    done(node, &["stock", "export", workbook.to_str().unwrap()]);
    let (csv, jsonl) = (export(node, "csv"), export(node, "jsonl"));
    lose(node, "A", 4);
    assert_eq!(import(node, &jsonl, &[])["passed_over"], 4);
    assert_eq!(done(node, &["stock", "import", workbook.to_str().unwrap()])["passed_over"], 4);

    let copied = csv.lines().last().unwrap().replace("D,main", "E,main");
    let edited = csv.replace("B,main,10", "B,main,12").replace(",3,0,0,7,", ",3,0,0,2,")
        + &copied
        + "\nTotal,,52";
    assert_eq!(import(node, &edited, &[])["imported"], 3);
    assert_eq!(units(node), [6, 12, 5, 10, 10]);
    assert_eq!(node.get("/v1/stock/C").await["available"], 2);
    assert_eq!(import(node, &edited, &[])["repeated"], 3);

    import(node, &csv, &["--columns", "as_exported="]);
    assert_eq!(units(node), [10; 5]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_changed_on_both_sides_is_a_conflict() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    let csv = export(node, "csv");
    lose(node, "A", 4);
    let of_b = csv.replace("B,main,10", "B,main,12");
    let of_both = of_b.replace("A,main,10", "A,main,11");
    let said = refusal(node, &of_both);
    assert!(said.contains(":2: conflict: on_hand of \"A\"") && said.contains("is 6"), "{said}");
    assert_eq!(units(node), [6, 10, 10, 10]);
    run(node, &["stock", "import", &saved(node, &of_both), "--skip-bad"]);
    assert_eq!(units(node), [6, 12, 10, 10]);

    // The level is back at its exported quantity, and the edit must not count again.
    lose(node, "B", 2);
    assert!(refusal(node, &of_b).contains(":3: conflict"));
    let contrary = csv.replace("C,main,10,0,3,0,0,7", "C,main,11,0,3,0,0,6");
    assert!(refusal(node, &contrary).contains("different amounts"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_preview_warns_of_an_outdated_file() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    let (plain, csv) = (export(node, "plain-csv"), export(node, "csv"));
    // The row of A has lost its original values, beside a valid edit.
    let of_a = csv.lines().find(|line| line.starts_with("A,")).unwrap();
    let edited = csv.replace(of_a, "A,main,10,0,0,0,0,10,").replace("B,main,10", "B,main,12");
    assert!(plain.contains(",available\r\nA,main,10,0,0,0,0,10\r\n"), "{plain}");
    lose(node, "A", 4);
    let warning = |text: &str| import(node, text, &["--dry-run"])["preview"]["outdated"].clone();
    for old in [&plain, &edited, "ID,Type,SKU,In stock?,Stock\n1,simple,A,1,9\n2,simple,B,1,9\n"] {
        assert!(warning(old).as_str().unwrap().contains("1 level, such as \"A\" at"), "{old}");
    }
    assert_eq!(warning("sku,on_hand\nA,7\nB,0\n"), Value::Null);
    assert!(warning("sku,available\nC,10\n").is_string(), "it is older than the reservation");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_location_may_have_a_column() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    assert!(refusal(node, "PO,SKU,Main\nPO-7,A,2\n").contains("goods that arrive"));
    let known = json!({ "locations": ["main", "Orl\u{e9}ans"] });
    node.call("PUT", "/v1/locations", Some(&known)).await.unwrap();
    let table =
        "Stock take\nSKU,Price,Main,Qty (Orle\u{301}ans),Van\nA,99,1,2,3\nB,99,,4,\nTotal,,1,6,3\n";
    let response = import(node, table, &["--locations", "Van=van"]);
    assert!(response["notes"].to_string().contains("not read: \\\"Price\\\"\""), "{response}");
    let levels: Vec<String> =
        on_hand(node).iter().map(|(sku, at, units)| format!("{sku} {at} {units}")).collect();
    assert_eq!(
        levels.join(", "),
        "A Orl\u{e9}ans 2, A main 1, A van 3, B Orl\u{e9}ans 4, B main 10, C main 10, D main 10"
    );
}

// Some programs save accents decomposed. The file would create a second SKU, or revive the exported quantity.
#[tokio::test(flavor = "multi_thread")]
async fn a_file_may_encode_accents_differently() {
    let cluster = stocked().await;
    let (node, one, two) = (&cluster.nodes[0], "TH\u{c9}", "THE\u{301}");
    assert!(refusal(node, &format!("sku,on_hand\n{one},1\n{two},2\n")).contains("earlier row"));
    import(node, &format!("sku,on_hand\n{one},7\n"), &[]);
    let csv = export(node, "csv");
    lose(node, two, 2);
    import(node, &csv.replace(one, two).replace("B,main,10", "B,main,12"), &[]);
    assert_eq!(units(node), [10, 12, 10, 10, 5]);
    assert_eq!(node.get("/v1/stock?search=e%CC%81").await["items"][0]["sku"], one);
    assert_eq!(node.get("/v1/stock?sku=THE%CC%81").await["items"][0]["sku"], one);
}
