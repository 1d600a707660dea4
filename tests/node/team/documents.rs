//! Promise: purchase orders and transfers are corrected and ended, by the old commands as by the new ones.

use serde_json::json;
use testkit::{Cluster, Node};

use crate::support::api::{send, upload};
use crate::support::command::{at, run};

// A corrected transfer would create units, and a late order would hide that its goods run out.
#[tokio::test(flavor = "multi_thread")]
async fn documents_are_corrected_and_ended() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    upload(node, "/v1/imports/stock", "sku,on_hand\nMUG,100\nCUP,1\n").await;
    a_transfer_keeps_its_units(node).await;
    a_late_order_is_closed_short(node).await;
}

async fn a_transfer_keeps_its_units(node: &Node) {
    let command = |words| run(&mut at(node, words));
    command("stock transfer MUG 50 --to north --reference T-1").ends(0, "applied");
    command("stock document receive t-1 MUG=5").ends(0, "Received transfer T-1");
    command("stock document receive T-1 MUG=46").ends(1, "in transit");
    let back = "/v1/imports/receipt?reference=T-1&delivery=back&location=main";
    upload(node, back, "sku,arrived\nMUG,45\n").await;
    command("stock incoming --arrived T-1").ends(1, "nothing is on its way");
    command("stock document create T-2 MUG=9 --from main --location north").ends(0, "Created");
    command("stock document edit T-2 MUG=4").ends(0, "5 units back at the origin");
    command("stock document cancel T-2").ends(0, "4 units back at the origin");
    let stock = node.get("/v1/stock/MUG").await;
    assert_eq!([&stock["on_hand"], &stock["incoming"]], [100, 0]);
}

async fn a_late_order_is_closed_short(node: &Node) {
    let command = |words| run(&mut at(node, words));
    send(node, "PUT", "/v1/skus/CUP", &json!({ "low_at": 10 })).await;
    command("stock document create PO-1 CUP=48 MUG=1 --due 2020-01-31").ends(0, "49 units");
    command("stock document list --overdue").ends(0, "PO-1");
    let alerts = async || node.get("/v1/attention").await["groups"].to_string();
    assert!(alerts().await.contains("goods_overdue"));
    let need = &node.get("/v1/reorder").await["items"][0];
    assert_eq!([&need["overdue"], &need["to_order"]], [48, 10]);
    let preview = "/v1/imports/receipt?reference=NOTE-7&dry_run=true";
    assert_eq!(
        upload(node, preview, "sku,arrived\nCUP,40\n").await["expected_by"],
        json!(["PO-1"])
    );

    for (words, reason) in [
        ("stock document create po-1 CUP=1", "exists already"),
        ("stock document edit PO-1 JUG=1", "no such SKU"),
        ("stock document edit PO-1 CUP=1 CUP=2", "twice"),
        ("stock document edit PO-1 CUP=1 --location mars", "no location"),
        ("stock document close PO-2", "no order or transfer"),
    ] {
        command(words).ends(1, reason);
    }
    command("stock document receive PO-1 CUP=40 MUG=2").ends(0, "than was expected");
    let close = json!({ "reference": "PO-1", "action": "close" });
    let path = "/v1/documents/actions";
    let (one, other) = tokio::join!(node.post(path, &close), node.post(path, &close));
    assert_eq!([one.status.min(other.status), one.status.max(other.status)], [200, 422]);
    assert!(!alerts().await.contains("goods_overdue"));
    let first = node.get("/v1/documents/lines?reference=PO-1&limit=1").await;
    let cups = &first["items"][0];
    assert_eq!([&cups["ordered"], &cups["arrived"], &cups["open"]], [48, 40, 0]);
    let next =
        format!("/v1/documents/lines?reference=PO-1&cursor={}", first["next"].as_str().unwrap());
    assert_eq!(node.get(&next).await["items"][0]["sku"], "MUG");
    let all = node.list("/v1/documents", 1).await;
    let statuses: Vec<_> = all.iter().filter_map(|document| document["status"].as_str()).collect();
    assert_eq!(statuses, ["closed", "cancelled", "completed"]);
    command("change undo last --yes").ends(0, "");
    assert_eq!(node.get("/v1/stock/CUP").await["incoming"], 8);
}

// The origin would get units that are back on its shelf, or that have arrived in place of ordered ones.
#[tokio::test(flavor = "multi_thread")]
async fn a_cancellation_returns_only_units_that_are_away() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let command = |words: &str| run(&mut at(node, words));
    upload(node, "/v1/imports/stock", "sku,on_hand\nMUG,100\nCUP,100\nJUG,100\nPOT,100\n").await;
    let order = json!({ "id": "order", "kind": "incoming", "sku": "JUG", "quantity": 10, "location": "north", "reference": "T-JUG" });
    send(node, "POST", "/v1/movements", &json!({ "movements": [order] })).await;
    for (sku, then, on_shelf) in [
        ("MUG", "stock adjust MUG 15 --reason back", 100),
        ("CUP", "stock receive CUP 20 --reference NOTE-1", 100),
        ("JUG", "stock receive JUG 20 --location north --reference T-JUG", 80),
    ] {
        command(&format!("stock transfer {sku} 20 --to north --reference T-{sku}")).ends(0, "");
        command(then).ends(0, "");
        let cancel = format!("stock document cancel T-{sku}");
        command(&cancel).ends(1, "put back or delivered");
        command(&format!("stock count {sku} {on_shelf}")).ends(0, "");
        command(&cancel).ends(0, "Cancelled");
        let stock = node.get(&format!("/v1/stock/{sku}")).await;
        assert_eq!([&stock["on_hand"], &stock["incoming"]], [100, 0], "{sku}");
    }

    command("stock transfer POT 20 --to north --reference T-POT").ends(0, "");
    command("stock adjust POT 15 --reason back").ends(0, "");
    let adjustment = node.get("/v1/changes").await["items"][0]["id"].to_string();
    command("stock document edit T-POT POT=14").ends(1, "put back or delivered");
    command("stock document edit T-POT POT=15").ends(0, "5 units back");
    command(&format!("change undo {adjustment} --yes")).ends(0, "");
    command("stock receive POT 50 --reference NOTE-2").ends(0, "");
    command("stock document cancel T-POT").ends(0, "15 units back");
    assert_eq!(node.get("/v1/stock/POT").await["on_hand"], 150);

    upload(node, "/v1/imports/stock", "sku,on_hand\nPAN,100\nLID,100\nTIN,100\nBOX,100\n").await;
    units_that_are_back_do_not_arrive(node).await;
    doubted_units_arrive_only_if_entered(node).await;

    // An unrelated undo shares the empty reference, and puts nothing back.
    let transfer = json!({ "id": "bare", "kind": "transfer", "sku": "BOX", "quantity": 20, "location": "main", "to_location": "north" });
    send(node, "POST", "/v1/movements", &json!({ "movements": [transfer] })).await;
    command("stock adjust BOX -3 --location main --reason lost").ends(0, "");
    let loss = node.get("/v1/changes").await["items"][0]["id"].to_string();
    command(&format!("change undo {loss} --yes")).ends(0, "");
    let arrived = node.post("/v1/incoming/arrived?reference=&location=north", &json!({})).await;
    assert_eq!(arrived.status, 200, "{}", arrived.text());
}

// This adjustment leaves the units open, as a receipt at the origin did in release 0.4.
async fn units_that_are_back_do_not_arrive(node: &Node) {
    let command = |words: &str| run(&mut at(node, words));
    command("stock transfer PAN 50 --to north --reference T-PAN").ends(0, "");
    let transfer = node.get("/v1/changes").await["items"][0]["id"].to_string();
    let back = json!({ "id": "back", "kind": "adjustment", "sku": "PAN", "quantity": 45, "reference": "T-PAN" });
    send(node, "POST", "/v1/movements", &json!({ "movements": [back] })).await;
    let (undo, refusal) = (format!("/v1/changes/{transfer}/undo"), "put back or delivered");
    for words in [
        "stock document receive T-PAN",
        "stock document receive T-PAN PAN=6",
        "stock incoming --arrived T-PAN",
        "stock receive PAN 6 --reference T-PAN",
    ] {
        command(words).ends(1, refusal);
    }
    let receipt = |id: &str, units: i64| json!({ "id": id, "kind": "receipt", "sku": "PAN", "quantity": units, "location": "north", "reference": "T-PAN" });
    for (path, body) in [
        ("/v1/imports/receipt?reference=T-PAN", json!({ "sku": "PAN", "arrived": 6 })),
        ("/v1/imports/stock", receipt("file", 6)),
        (
            "/v1/movements",
            json!({ "atomic": true, "movements": [receipt("a", 3), receipt("b", 3)] }),
        ),
        (format!("{undo}?dry_run=true").as_str(), json!({})),
        (undo.as_str(), json!({})),
    ] {
        let response = node.post(path, &body).await.text();
        assert!(response.contains(refusal), "{path}: {response}");
    }
    for outcome in ["applied", "duplicate"] {
        let request = json!({ "movements": [receipt("rest", 5)] });
        assert_eq!(
            node.post("/v1/movements", &request).await.json()["results"][0]["outcome"],
            outcome
        );
    }
    command("stock document close T-PAN").ends(0, "Closed");
    let stock = node.get("/v1/stock/PAN").await;
    assert_eq!([&stock["on_hand"], &stock["incoming"]], [100, 0]);
}

async fn doubted_units_arrive_only_if_entered(node: &Node) {
    let command = |words: &str| run(&mut at(node, words));
    // A withdrawn order marks a line as the upgrade from release 0.4 does.
    for (sku, units) in [("TIN", 1), ("TIN", -1), ("LID", 1), ("LID", -1)] {
        let order = json!({ "id": format!("{sku}{units}"), "kind": "incoming", "sku": sku, "quantity": units, "location": "north", "reference": format!("T-{sku}") });
        send(node, "POST", "/v1/movements", &json!({ "movements": [order] })).await;
    }
    for sku in ["BOX", "TIN", "LID"] {
        command(&format!("stock transfer {sku} 20 --to north --reference T-{sku}")).ends(0, "");
    }
    let undo = format!("change undo {} --yes", node.get("/v1/changes").await["items"][0]["id"]);
    command("stock adjust LID 20 --reason back").ends(0, "");
    command("stock incoming --arrived T-LID").ends(1, "enter the units");
    command(&undo).ends(1, "put back or delivered");
    upload(node, "/v1/imports/stock", "sku,location,on_hand\nLID,main,99\nTIN,main,82\n").await;
    command("stock document cancel T-LID").ends(0, "Cancelled");
    command("stock document receive T-TIN").ends(1, "enter the units");
    command("stock document receive T-TIN TIN=20").ends(0, "count it there");
    // Ordinary work at the origin stops no transfer of this release.
    command("stock receive BOX 5 --reference NOTE-3").ends(0, "");
    command("stock adjust BOX 1 --reason found").ends(0, "");
    command("stock incoming --arrived T-BOX").ends(0, "");
    for (sku, units) in [("BOX", 106), ("TIN", 102), ("LID", 99)] {
        let stock = node.get(&format!("/v1/stock/{sku}")).await;
        assert_eq!([&stock["on_hand"], &stock["incoming"]], [units, 0], "{sku}");
    }
}
