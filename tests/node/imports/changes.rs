//! Promise: a change of many SKUs shows what it would do, counts once, and can be undone while sales go on.

use std::fs;

use marketplace::ShopKind;
use marketplace::fake::Fake;
use serde_json::{Value, json};
use testkit::http::Http;
use testkit::{Cluster, Node, TOKEN, until_true};

use crate::imports::files::{Said, done, on_hand, run};
use crate::support::api::{attention, await_attention};
use crate::support::seller::{Seller, shop, shows};

/// Runs a command with a file that has this text. `FILE` in the command stands for it.
fn with_file(node: &Node, command: &str, text: &str) -> Said {
    let file = node.dir.join("file.csv");
    fs::write(&file, text).unwrap();
    let words =
        command.split(' ').map(|word| if word == "FILE" { file.to_str().unwrap() } else { word });
    run(node, &words.collect::<Vec<_>>())
}

/// The same for a command that must succeed. Returns all that it said.
fn sent(node: &Node, command: &str, text: &str) -> String {
    let Said { code, out, err } = with_file(node, command, text);
    assert_eq!(code, Some(0), "{command}: {out}{err}");
    out + &err
}

/// The units on hand as `SKU=units`.
fn stock(node: &Node) -> String {
    on_hand(node)
        .iter()
        .map(|(sku, _, units)| format!("{sku}={units}"))
        .collect::<Vec<_>>()
        .join(" ")
}

/// Undoes the change of a command that said this.
fn undo(node: &Node, said: &str) {
    let id = said.split("stockraft change undo ").nth(1).unwrap().trim();
    done(node, &["change", "undo", id, "--yes"]);
}

fn assert_says(said: &str, words: &[&str]) {
    assert!(words.iter().all(|words| said.contains(words)), "{words:?}: {said}");
}

// Only some policies are compared with their listings. Each way to close a shop must be among them.
#[tokio::test(flavor = "multi_thread")]
async fn every_policy_that_closes_a_shop_gets_a_warning() {
    let seller = Seller::open(vec![shop(ShopKind::Shopify, &["MUG", "CUP"])], "").await;
    let node = seller.node();
    sent(node, "stock import FILE", "sku,on_hand\nMUG,40\nCUP,25\n");
    for (setting, closes) in [
        (json!({ "buffers": { "shopify": "100%" } }), true),
        (json!({ "end_at": 40 }), true),
        (json!({ "max": { "shopify": 0 } }), true),
        (json!({ "max": 1 }), false),
        (json!({ "buffers": 24 }), false),
    ] {
        let mut policy = setting.clone();
        (policy["sku"], policy["mode"]) = (json!("*"), json!("shared"));
        node.call("PUT", "/v1/policies", Some(&json!({ "policies": [policy] }))).await.unwrap();
        let warnings = node.get("/v1/policies").await["warnings"].to_string();
        assert_eq!(warnings.contains("shows 0 for 2 of 2 listings"), closes, "{setting}");
    }
}

// A file of zeros closes a shop within a second. A person must see that before, and get out of it afterwards.
#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_file_is_previewed_and_undone() {
    let seller = Seller::open(vec![shop(ShopKind::Shopify, &["MUG", "CUP"])], "").await;
    let (node, store) = (seller.node(), &seller.shops[0]);
    let (good, zeros) = ("sku,on_hand\nMUG,40\nCUP,25\n", "sku,on_hand\nMUG,0\nCUP,0\nCUPS,0\n");
    sent(node, "stock import FILE", good);
    let preview = sent(node, "stock import FILE --dry-run", zeros);
    assert_says(
        &preview,
        &[
            "65 units removed from 2 stock levels",
            "2 of 2 listings at shopify go to 0",
            "is \"CUP\" meant?",
        ],
    );
    shows(store, &[("MUG", 40), ("CUP", 25)]).await;
    store.sell_one("MUG", 3).unwrap();
    assert_says(&sent(node, "stock import FILE", zeros), &["stockraft change undo"]);
    shows(store, &[("MUG", 0), ("CUP", 0)]).await;
    assert!(node.get("/v1/notices").await.to_string().contains("large_change"));

    done(node, &["stock", "receive", "MUG", "10"]);
    done(node, &["stock", "count", "CUP", "7"]);
    assert_eq!(run(node, &["change", "undo", "last"]).code, Some(1), "a script must say --yes");
    let undone = done(node, &["change", "undo", "last", "--yes"]);
    assert_eq!(
        undone["change"]["undo"]["reasons"],
        json!(["\"CUP\" at main: it was counted since"])
    );
    shows(store, &[("MUG", 47), ("CUP", 7)]).await;
    // The good file counts again, because another has followed it.
    assert_says(&sent(node, "stock import FILE", good), &["2 levels imported"]);
    assert_says(&sent(node, "stock import FILE", good), &["0 levels imported, 2 were before"]);

    let closing = r#"{"policies":[{"sku":"*","mode":"shared","buffers":50}]}"#;
    assert_says(&sent(node, "policy set FILE", closing), &["shopify shows 0 for 2 of 2 listings"]);
    shows(store, &[("MUG", 0), ("CUP", 0)]).await;
    done(node, &["change", "undo", "last", "--yes"]);
    sent(node, "channel map FILE", "sku,channel,id\nCUPS,shopify,2\n");
    done(node, &["change", "undo", "last", "--yes"]);
    assert_eq!(node.get("/v1/skus/CUPS").await["listings"], json!({}));
    // A mapping that another has replaced is undone together with that one.
    let mapped = [7, 8]
        .map(|id| sent(node, "channel map FILE", &format!("sku,channel,id\nCUPS,shopify,{id}\n")));
    undo(node, &mapped[0]);
    assert_eq!(
        node.get("/v1/skus/CUPS").await["listings"]["shopify"]["id"],
        "gid://shopify/InventoryItem/8"
    );
    undo(node, &mapped[1]);
    until_true("both are gone", async || node.get("/v1/skus/CUPS").await["listings"] == json!({}))
        .await;
    seller.has("CUP", "on_hand", 25).await;
    shows(store, &[("MUG", 37), ("CUP", 25)]).await;
}

// A level and a shipment cross. Each shipment must come off once, whichever of the two is reported first.
#[tokio::test(flavor = "multi_thread")]
async fn a_level_has_a_time() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let ago = |seconds: u64| runtime::clock::rfc3339(runtime::clock::now_ms() - seconds * 1_000);
    let book = async |kind: &str, sku: &str, quantity: i64, seconds| {
        let id = testkit::unique().to_string();
        let movement = json!({ "id": id, "kind": kind, "sku": sku, "quantity": quantity, "occurred_at": ago(seconds) });
        node.post("/v1/movements", &json!({ "movements": [movement] })).await;
    };
    for sku in ["CUP", "MUG"] {
        book("receipt", sku, 10, 900).await;
        book("sale", sku, 2, 800).await;
    }
    book("fulfilment", "CUP", 2, 100).await;
    let import = format!("stock import FILE --counted-at {}", ago(300));
    sent(node, &import, "sku,on_hand\nCUP,11\nMUG,8\n");
    sent(node, &import, "sku,on_hand\nCUP,10\nMUG,8\n");
    book("fulfilment", "MUG", 2, 500).await;
    assert_eq!(stock(node), "CUP=8 MUG=8");
    let older = with_file(
        node,
        "stock import FILE",
        &format!("sku,on_hand,counted_at\nMUG,1,{}\n", ago(600)),
    );
    assert_says(&older.err, &[":2: stale: \"MUG\" was counted later", "past stock values omit"]);
    // A shop's quantity lacks the units that are sold and not shipped.
    book("sale", "MUG", 3, 0).await;
    sent(node, "stock import FILE", "ID,Type,SKU,In stock?,Stock\n1,simple,MUG,1,4\n");
    assert_eq!(stock(node), "CUP=8 MUG=7");
}

// With one time for a whole count, goods that moved between two of its lines would count twice.
#[tokio::test(flavor = "multi_thread")]
async fn each_line_of_a_count_has_its_time() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let now = runtime::clock::now_ms();
    let [first, received, last] =
        [3, 2, 1].map(|minutes| runtime::clock::rfc3339(now - minutes * 60_000));
    let movements = ["A", "B", "C"].map(|sku| {
        json!({ "id": sku, "kind": "receipt", "sku": sku, "quantity": 24, "occurred_at": received })
    });
    node.post("/v1/movements", &json!({ "movements": movements })).await;
    let typed = format!("C 30\nA 2 @{first}\nB 68 @{last}\nA @{last}\n");
    sent(node, "stock import FILE --list", &typed);
    assert_eq!(stock(node), "A=27 B=68 C=30");
}

// The correction would count as goods that left after the count.
#[tokio::test(flavor = "multi_thread")]
async fn a_count_includes_the_later_correction_of_a_receipt() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let receive = "stock receive --file FILE --new-skus --replace --reference PO";
    sent(node, receive, "sku,arrived\nMUG,80\n");
    let counted = node.list("/v1/stock/MUG/movements", 9).await[0]["time"].clone();
    sent(node, receive, "sku,arrived\nMUG,8\n");
    let import = format!("stock import FILE --counted-at {}", counted.as_str().unwrap());
    sent(node, &import, "sku,on_hand\nMUG,9\n");
    assert_eq!(stock(node), "MUG=9");
}

// The reserved units would be taken off the stock on hand.
#[tokio::test(flavor = "multi_thread")]
async fn available_units_lack_the_reserved_ones() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    done(node, &["stock", "receive", "MUG", "10"]);
    let before = node.list("/v1/stock/MUG/movements", 9).await[0]["time"].clone();
    let hold = json!({ "ttl_s": 3_600, "lines": [{ "sku": "MUG", "quantity": 3 }] });
    node.post("/v1/reservations", &hold).await;
    let import = format!("stock import FILE --counted-at {}", before.as_str().unwrap());
    sent(node, &import, "sku,available\nMUG,11\n");
    assert_eq!(stock(node), "MUG=11");
    sent(node, "stock import FILE", "sku,available\nMUG,7\n");
    assert_eq!(stock(node), "MUG=10");
}

// A purchase order with one corrected cell must not be received twice.
#[tokio::test(flavor = "multi_thread")]
async fn a_receipt_books_what_differs() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    sent(node, "stock import FILE", "sku,on_hand\nCUP,0\nMUG,0\nTEE-5,0\n");
    let receive = "stock receive --file FILE --reference PO-1";
    let file = |last: &str| format!("sku,ordered,received\nCUP,10,10\nMUG,24,20\n{last}\n");
    assert_says(
        &with_file(node, receive, &file("TEE-50,5,5")).err,
        &[":4: there is no SKU \"TEE-50\"; is \"TEE-5\" meant?"],
    );
    sent(node, &format!("{receive} --new-skus"), &file("TEE-50,5,5"));
    for _ in 0..2 {
        sent(node, receive, &file("TEE-5,5,5"));
        assert_eq!(stock(node), "CUP=10 MUG=20 TEE-5=5");
    }
    let rest = "sku,qty\nMUG,3\n";
    assert_says(&with_file(node, receive, rest).err, &["--delivery", "--replace"]);
    sent(node, &format!("{receive} --delivery second"), rest);
    let line = &node.get("/v1/receipts/PO-1").await["lines"][1];
    assert_eq!((&line["arrived"], &line["open"]), (&json!(23), &json!(1)));
    done(node, &["change", "undo", "last", "--yes"]);
    let mug = node.get("/v1/stock/MUG").await;
    assert_eq!((&mug["on_hand"], &mug["incoming"]), (&json!(20), &json!(4)));
    let again = sent(
        node,
        "stock import FILE --dry-run",
        "kind,sku,quantity,reference\nreceipt,MUG,20,PO-1\n",
    );
    assert_says(&again, &["has received goods under \"PO-1\" already"]);
}

// Files, single receipts and counts of one purchase order cross. Each unit must come in once.
#[tokio::test(flavor = "multi_thread")]
async fn deliveries_counts_and_undos_cross() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let receive = |more: &str, text: &str| {
        sent(node, &format!("stock receive --file FILE --new-skus --reference {more}"), text)
    };
    receive("PO-1", "sku,expected\nA,5\nB,5\nC,5\nD,50\n");
    receive("PO-1", "sku,arrived\nA,5\n");
    for text in ["sku,arrived\nB,5\nC,5\n", "sku,arrived\nB,5\nC,5\n", "SKU,arrived\nB,5\nC,5\n"] {
        receive("po-1", text);
    }
    done(node, &["stock", "receive", "D", "20", "--reference", "PO-1"]);
    receive("PO-1 --delivery second", "sku,arrived\nD,10\n");
    receive("PO-1", "sku,arrived\nA,5\nB,5\nC,5\nD,50\n");
    assert_eq!(stock(node), "A=5 B=5 C=5 D=50");

    // A count has the true units of a receipt, whatever becomes of its file.
    receive("PO-2", "sku,arrived\nA,200\n");
    let received = receive("PO-3", "sku,arrived\nB,20\n");
    sent(node, "stock import FILE", "sku,on_hand\nA,25\nB,25\n");
    assert_says(&receive("PO-2", "sku,arrived\nA,20\n"), &["its correction moves no units"]);
    undo(node, &received);
    assert_eq!(stock(node), "A=25 B=25 C=5 D=50");
    // The undo says that the goods never came, so their real delivery comes on top of the count.
    receive("PO-3", "sku,arrived\nB,20\n");
    // A count from before a receipt lacks its units.
    let before = runtime::clock::rfc3339(runtime::clock::now_ms());
    let received = receive("PO-4", "sku,arrived\nC,500\n");
    sent(node, &format!("stock import FILE --counted-at {before}"), "sku,on_hand\nC,6\n");
    undo(node, &received);
    // Two imports are undone in the order in which they were made.
    let imports = ["sku,on_hand\nD,0\n", "sku,on_hand\nD,5\n"]
        .map(|text| sent(node, "stock import FILE", text));
    for said in &imports {
        undo(node, said);
    }
    assert_eq!(stock(node), "A=25 B=45 C=6 D=50");
    // A single receipt before the first file is part of its total.
    done(node, &["stock", "receive", "TOTAL", "5", "--reference", "po-5"]);
    receive("PO-5", "sku,arrived\nTOTAL,100\n");
    let counted = sent(node, "stock import FILE", "sku,on_hand\nTOTAL,0\n");
    receive("PO-5 --replace", "sku,arrived\nTOTAL,15\n");
    undo(node, &counted);
    assert_eq!(stock(node), "A=25 B=45 C=6 D=50 TOTAL=15");
}

// Nobody watches a feed at night. A broken file must not close the shops, and must not go unnoticed.
#[tokio::test(flavor = "multi_thread")]
async fn a_feed_is_booked_or_held() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    sent(node, "stock import FILE", "sku,on_hand\nA,5\nB,5\nC,5\nD,0\nE,0\nF,0\n");
    let feed = done(node, &["feed", "set", "north", "--missing", "zero", "--columns", "on_hand=N"]);
    let path = feed["upload_path"].as_str().unwrap();
    let upload = async |path: &str, text: &str| {
        Http::new()
            .request(node.public(), "PUT", path, &[], text.to_owned().into())
            .await
            .unwrap()
            .status
    };
    assert_eq!(upload("/feeds/north/guess", "sku,n\nA,1\n").await, 404);
    assert_eq!(upload(path, "sku,n\nA,5\nB,6\nUNKNOWN,1\n").await, 200);
    assert_eq!(
        (stock(node).as_str(), node.list("/v1/stock/A/movements", 9).await.len()),
        ("A=5 B=6", 1)
    );
    // A level stays if its SKU is spelt differently, one of its lots is wrong, or it was counted later.
    let old = format!(
        "{path}?counted_at={}",
        runtime::clock::rfc3339(runtime::clock::now_ms() - 600_000)
    );
    for (path, text, reason) in [
        (path, "sku,n\nA,5\nb,6\n", "it lacks \\\"B\\\""),
        (
            path,
            "sku,lot,n\nA,1,5\nB,1,2\nB,2,4O\nC,,0\nD,,0\nE,,0\nF,,0\n",
            "is not a whole number",
        ),
        (&old, "sku,n\nA,1\nB,1\n", "stale"),
    ] {
        let status = upload(path, text).await;
        assert_says(&node.get("/v1/feeds/north").await.to_string(), &[reason]);
        assert_eq!(stock(node), "A=5 B=6", "{status}");
    }
    assert_eq!(upload(path, "<html>").await, 422);
    assert_eq!(node.get("/v1/feeds/north").await["status"], "failing");
    assert_eq!(await_attention(node, "feed_failing").await["feed"], "north");
    assert_eq!(upload(path, "sku,n\nA,0\nC,1\n").await, 202);
    assert_eq!(
        (stock(node).as_str(), &node.get("/v1/feeds/north").await["status"]),
        ("A=5 B=6", &json!("held"))
    );
    done(node, &["stock", "receive", "C", "2"]);
    done(node, &["feed", "accept", "north", "--yes"]);
    assert_eq!(stock(node), "C=3");
    assert_eq!(attention(node, "feed_failing").await, None);

    let server = Fake::always(200, "Item;Qty\nA;9\n").await;
    let feed =
        done(node, &["feed", "set", "south", "--url", &format!("{}/a?key=secret", server.url)]);
    assert!(!feed.to_string().contains("key=secret"), "{feed}");
    until_true("the leader fetches it", async || node.get("/v1/stock/A").await["on_hand"] == 9)
        .await;
    done(node, &["stock", "adjust", "A", "-4", "--reason", "broken"]);
    assert_eq!(done(node, &["feed", "run", "south"])["status"], "same");
}

// A kill leaves a part of a change or of its undo. The rest must follow, and no row may count twice.
#[tokio::test(flavor = "multi_thread")]
async fn a_change_and_its_undo_survive_kills() {
    const ROWS: usize = 6_000;
    let mut cluster = Cluster::start(1, |_| ()).await;
    let node = &mut cluster.nodes[0];
    let file: Vec<String> = (0..ROWS).map(|n| format!("S{n},2\n")).collect();
    let file = format!("sku,on_hand\n{}", file.concat());
    let token = format!("Bearer {TOKEN}");
    let import = async |node: &Node| {
        node.api("POST", "/v1/imports/stock", &[("authorization", &token)], file.clone()).await
    };
    let last = async |node: &Node| node.try_get("/v1/changes/last").await.unwrap_or(Value::Null);
    let begun =
        until_true("a piece is done", async || last(node).await["rows_done"].as_u64() > Some(0));
    tokio::select! { _ = import(node) => {} () = begun => {} }
    node.kill();
    node.start().await;
    // A change needs attention after 30 s without a piece. On a busy machine, the kill may come after the last piece.
    until_true("the unfinished change is listed", async || {
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        let (change, item) = (last(node).await, attention(node, "unfinished_change").await);
        change["rows_done"] == ROWS || item.is_some_and(|item| item["change"] == change["id"])
    })
    .await;
    assert_eq!(import(node).await.unwrap().status, 200);
    assert_eq!(attention(node, "unfinished_change").await, None);
    assert_eq!(on_hand(node).iter().map(|(.., units)| *units).collect::<Vec<_>>(), vec![2; ROWS]);
    assert_eq!(node.list("/v1/changes", 9).await.len(), 1);

    let undo = async || node.post("/v1/changes/last/undo", &json!({})).await.status;
    assert_eq!(tokio::join!(undo(), undo()), (200, 200));
    node.kill();
    node.start().await;
    until_true("the undo ends by itself", async || last(node).await["status"] == "undone").await;
    assert_eq!(stock(node), "");
}
