//! Promise: one sheet exports and imports all about a product, and a past stock value has the counts and costs of its day.

use std::fs;

use serde_json::{Value, json};
use testkit::{Cluster, Node, until_true};

use super::files::{done, run};
use crate::support::api::upload;

const PATH: &str = "/v1/imports/products";

async fn stocked() -> Cluster {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    until_true("the cluster has its id", async || {
        node.get("/cluster/status").await["cluster_id"].is_string()
    })
    .await;
    let sheet = "sku,location,on_hand,name,cost,reorder point\nS,main,10,Small tee,4,20\nS,van,1,,,\n\
        L,main,5,Large tee,1.1250,20\nTotal,,16,,9,\n";
    upload(node, PATH, sheet).await;
    cluster
}

fn import(node: &Node, text: &str) -> Value {
    let file = node.dir.join("products.csv");
    fs::write(&file, text).unwrap();
    done(node, &["stock", "import", file.to_str().unwrap(), "--details"])
}

async fn product(node: &Node, sku: &str) -> Value {
    let stock = node.get(&format!("/v1/stock/{sku}")).await;
    json!([stock["name"], stock["cost"], stock["on_hand"]])
}

async fn export(node: &Node, filters: &str) -> String {
    let path = format!("/v1/export?what=products&format=csv{filters}");
    node.send("GET", &path, None).await.unwrap().text()
}

// An old sheet would take back a later edit, or its undo would leave the details behind.
#[tokio::test(flavor = "multi_thread")]
async fn the_edited_cells_of_a_sheet_are_one_change() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    upload(node, PATH, "SKU;Cost\nNEW;2,50\n").await;
    let sheet = export(node, "").await;
    assert!(sheet.contains("\nNEW,main,,,,,,,,,,2.50,") && !sheet.contains("Total"), "{sheet}");
    for (filters, rows) in [("&search=small", 2), ("&location=van", 1), ("&only=out", 1)] {
        assert_eq!(export(node, filters).await.lines().count(), rows + 1, "{filters}");
    }
    let workbook = node.dir.join("products.xlsx");
    let workbook = workbook.to_str().unwrap();
    done(node, &["stock", "export", workbook, "--what", "products"]);
    done(node, &["sku", "set", "L", "--name", "Big tee", "--cost", "6"]);
    assert_eq!(done(node, &["stock", "import", workbook, "--details"])["rows"], 0);

    let edited = sheet.replace("L,main,5", "L,main,7").replacen(",4.00,", ",4.50,", 1);
    let cost = json!({ "sku": "S", "name": "Small tee", "field": "cost", "old_value": "4.00", "new_value": "4.50" });
    assert_eq!(import(node, &edited)["preview"]["fields"], json!([cost]));
    assert_eq!(product(node, "L").await, json!(["Big tee", "6.00", 7]));
    assert_eq!(product(node, "S").await, json!(["Small tee", "4.50", 11]));
    done(node, &["change", "undo", "last", "--yes"]);
    assert_eq!(product(node, "L").await, json!(["Big tee", "6.00", 5]));
    assert_eq!(product(node, "S").await, json!(["Small tee", "4.00", 11]));

    for wrong in
        [json!({ "sku": "S", "cost": "1,250" }), json!({ "sku": "S", "discontinued": "soon" })]
    {
        assert_eq!(node.post(PATH, &wrong).await.status, 422, "{wrong}");
    }
    assert_ne!(run(node, &["sku", "set", "S", "--cost", "cheap"]).code, Some(0));
    import(node, "sku,discontinued\nS,yes\n");
    for path in ["/v1/reorder", "/v1/stock?only=low"] {
        let items = &node.get(path).await["items"];
        assert!(items[0]["sku"] == "L" && items[1].is_null(), "{items}");
    }
}

// All sizes would get the title of their product.
#[tokio::test(flavor = "multi_thread")]
async fn a_cost_file_renames_no_variant() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    for path in [PATH, "/v1/imports/skus"] {
        for (file, cost) in [
            ("Handle,Title,Option1 Value,SKU,Cost\ntee,Tee,Small,S,1\ntee,,Large,L,1\n", "1.00"),
            ("SKU,Name,Cost\nS,Tee,2\nL,Tee,2\n", "2.00"),
            ("SKU,Description,Cost\nS,Tee,3\n", "3.00"),
            ("SKU,Cost\nS,1.01325E+03\nL,1\nTotal,1014.25\n", "1013.25"),
            ("SKU;Cost\nS;3,5e-01\nL;1\nTotal cost;1,35\n", "0.35"),
            ("SKU,Cost\nS,1.125E+00\n", "1.1250"),
        ] {
            upload(node, path, file).await;
            assert_eq!(product(node, "S").await, json!(["Small tee", cost, 11]), "{file}");
        }
    }
    assert!(!export(node, "").await.contains("Total"));
    for cost in ["4.00638E+12", "-1E+00", "1E+999"] {
        assert_eq!(
            node.post(PATH, &json!({ "sku": "S", "cost": cost })).await.status,
            422,
            "{cost}"
        );
    }
    done(node, &["stock", "receive", "SUM", "1"]);
    let file = node.dir.join("both.csv");
    fs::write(&file, "sku,location,on_hand,cost\nL,main,6,7\n").unwrap();
    let said = run(node, &["stock", "import", file.to_str().unwrap(), "--details", "--yes"]).out;
    assert!(said.contains("2 levels and product details imported"), "{said}");
    upload(node, PATH, "SKU,Cost\nSUM,2\n").await;
    assert_eq!(product(node, "SUM").await[1], "2.00");
    upload(node, &format!("{PATH}?columns=name%3DTitle"), "SKU,Title,Cost\nS,Tee,3\n").await;
    assert_eq!(product(node, "S").await[0], "Tee");
}

// The year-end count is entered in January, and the supplier raises a price.
#[tokio::test(flavor = "multi_thread")]
async fn a_past_value_has_the_counts_and_costs_of_its_day() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    let time = runtime::clock::rfc3339(runtime::clock::now_ms() - 2 * state::limits::DAY_MS);
    import(node, &format!("sku,on_hand,cost,counted_at\nMUG,60,4,{time}\n"));
    done(node, &["sku", "set", "MUG", "--cost", "5"]);
    let value = node.get(&format!("/v1/report/value?day={}", &time[..10])).await;
    assert_eq!(value["value"], "240.00");

    import(node, &format!("sku,location,on_hand,cost,counted_at\nJUG,van,10,7,{time}\n"));
    for (method, path, body) in [
        ("POST", "/v1/skus/JUG/merge", json!({ "into": "MUG" })),
        ("POST", "/v1/skus/MUG/merge", json!({ "into": "L" })),
        ("PUT", "/v1/location-kinds/van", json!({ "kind": "not_for_sale" })),
    ] {
        node.call(method, path, Some(&body)).await.unwrap();
        let value = node.get(&format!("/v1/report/value?day={}", &time[..10])).await;
        assert_eq!(value["value"], "310.00", "{path}");
    }
    assert_eq!(node.get("/v1/report/value").await["units"], 75);
}

// The older count would replace the newer one, and their difference would change the past value.
#[tokio::test(flavor = "multi_thread")]
async fn a_single_count_behind_a_newer_one_is_refused() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    let time = runtime::clock::rfc3339(runtime::clock::now_ms() - 2 * state::limits::DAY_MS);
    let stock = node.get("/v1/stock/L").await;
    let count = json!({ "id": "late", "kind": "adjustment", "sku": "L", "count": 30, "as_of": stock["as_of"]["index"], "occurred_at": time });
    let response = node.post("/v1/movements", &json!({ "movements": [count] })).await.text();
    assert!(response.contains("past stock values omit"), "{response}");
    assert!(response.contains(r#""field":"occurred_at""#), "{response}");
    assert_eq!(product(node, "L").await[2], 5);
    assert_eq!(node.get(&format!("/v1/report/value?day={}", &time[..10])).await["units"], 0);
}

// A cost file would be refused, or a count under an unknown heading would seem to be imported.
#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_details_alone_needs_no_option() {
    let cluster = stocked().await;
    let node = &cluster.nodes[0];
    let file = node.dir.join("costs.csv");
    for (text, code) in
        [("SKU,Cost\nL,2\n", 0), ("SKU,Cost,Found\nL,3,9\n", 1), ("SKU,Cost,On hand\nL,4,5\n", 0)]
    {
        fs::write(&file, text).unwrap();
        assert_eq!(
            run(node, &["stock", "import", file.to_str().unwrap()]).code,
            Some(code),
            "{text}"
        );
        assert_eq!(product(node, "L").await, json!(["Large tee", "2.00", 5]), "{text}");
    }
}
