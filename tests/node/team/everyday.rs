//! Promise: goods end up at the location that was meant, a slip of the hand is questioned, and the report adds up.

use serde_json::json;
use testkit::{Cluster, orders, until_true};

use crate::support::api::{send, upload};
use crate::support::command::{at, run};

// Goods would be received where they were not ordered, or be stranded at a second "leeds".
#[tokio::test(flavor = "multi_thread")]
async fn goods_arrive_where_they_were_sent() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let command = |words| run(&mut at(node, words));
    let on_hand = async || {
        let all = &node.get("/v1/stock/MUG").await["locations"];
        ["main", "Leeds"].map(|at| all[at]["on_hand"].clone())
    };
    command("stock receive MUG 60").ends(0, "applied");
    upload(
        node,
        "/v1/imports/receipt?reference=PO-1&location=Leeds&supplier=Acme&due=2027-01-31",
        "sku,expected\nMUG,30\n",
    )
    .await;
    upload(node, "/v1/imports/receipt?reference=PO-1&delivery=first", "sku,arrived\nMUG,10\n")
        .await;
    command("stock transfer MUG 5 --to leeds").ends(0, r#""leeds" is "Leeds""#);
    assert_eq!(on_hand().await, [55, 10]);
    assert_eq!(node.list("/v1/incoming", 1).await.len(), 2);
    command("stock incoming").ends(0, "20     2027-01-31  Acme");
    command("stock incoming --arrived=").ends(0, "");
    command("stock incoming --arrived po-1").ends(0, "Leeds");
    command("stock incoming --arrived PO-1").ends(1, "nothing is on its way");
    assert_eq!(on_hand().await, [55, 35]);
    command("change undo last --yes").ends(0, "");
    command("stock incoming").ends(0, "20     2027-01-31  Acme");

    for (kind, quantity, to, doubt) in [
        ("adjustment", 50_301_234, None, "from 55 to 50,301,289"),
        ("adjustment", -56, None, "from 55 to"),
        ("transfer", 56, Some("Leeds"), "only 55"),
        ("transfer", 1, Some("Leds"), r#"is "Leeds" meant?"#),
    ] {
        let movement = json!({ "id": "1", "kind": kind, "sku": "MUG", "quantity": quantity, "to_location": to });
        let problem = node
            .post("/v1/movements?unless_large=true", &json!({ "movements": [movement] }))
            .await
            .json();
        assert!(
            problem["type"] == "implausible" && problem["detail"].as_str().unwrap().contains(doubt),
            "{problem}"
        );
    }
    command("stock receive MUG 5000").ends(0, "check this");
    assert_eq!(on_hand().await, [5055, 15]);

    send(node, "PUT", "/v1/skus/MUG", &json!({ "low_at": 3, "barcode": "4006381333931" })).await;
    let scans = &node.get("/v1/scans?lines=4006381333931+2%0A%0A99").await["items"];
    let unknown = json!({ "skus": [], "name": null, "units": 0 });
    assert_eq!(*scans, json!([{ "skus": ["MUG"], "name": null, "units": 2 }, unknown, unknown]));
    for wrong in ["-1", "12,50"] {
        let row = json!({ "sku": "MUG", "reorder_point": wrong });
        assert_eq!(node.post("/v1/imports/skus", &row).await.status, 422, "{wrong}");
    }
    upload(node, "/v1/imports/skus", "SKU;Reorder point\nMUG;12\n").await;
    assert_eq!(node.get("/v1/skus/MUG").await["low_at"], 12);
    command("change undo last --yes").ends(0, "");
    assert_eq!(node.get("/v1/skus/MUG").await["low_at"], 3);

    // The cups are no part of the transfer. They went to the first location, and with the same file to Leeds too.
    command("stock receive CUP 1").ends(0, "applied");
    command("stock transfer MUG 5 --to Leeds --reference T-1").ends(0, "applied");
    for _ in 0..2 {
        upload(node, "/v1/imports/receipt?reference=t-1", "sku,arrived\nMUG,3\nCUP,2\n").await;
    }
    assert_eq!(node.get("/v1/incoming?reference=T-1").await["items"][0]["units"], 2);
    command("stock receive MUG 2 --reference T-1").ends(0, "applied");
    assert_eq!(on_hand().await, [5050, 20]);
    let cups = &node.get("/v1/stock/CUP").await["locations"];
    assert_eq!([&cups["main"]["on_hand"], &cups["Leeds"]["on_hand"]], [1, 2]);
}

// A decimal comma would multiply the value by a hundred, or a supplier's goods would be in the accounts.
#[tokio::test(flavor = "multi_thread")]
async fn the_report_has_the_value_of_the_own_stock() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    upload(
        node,
        "/v1/imports/stock",
        "sku,location,on_hand\nMUG,main,2\nMUG,acme,500\nCUP,main,3\n",
    )
    .await;
    send(node, "PUT", "/v1/location-kinds/acme", &json!({ "kind": "supplier" })).await;
    for (cost, status, value) in [
        ("€ 1.250,5", 200, "2501.00"),
        ("0.125", 200, "0.25"),
        ("12,50", 200, "25.00"),
        ("1,250", 422, "25.00"),
        ("-1", 422, "25.00"),
        ("1.2.3", 422, "25.00"),
        ("4006381333931", 422, "25.00"),
        ("7", 200, "14.00"),
    ] {
        let row = json!({ "sku": "MUG", "name": "=Mug", "cost": cost });
        assert_eq!(node.post("/v1/imports/skus", &row).await.status, 200, "{cost}");
        if status != 200 {
            let alone = json!({ "sku": "MUG", "cost": cost });
            assert_eq!(node.post("/v1/imports/skus", &alone).await.status, status, "{cost}");
        }
        assert_eq!(node.get("/v1/report/value").await["value"], value, "{cost}");
    }
    let command = |words| run(&mut at(node, words));
    command("change undo last --yes").ends(0, "");
    command("sku rename MUG JUG").ends(0, "");
    command("report --export -").ends(0, "CUP,,main,3,,\r\nJUG,'=Mug,main,2,12.5000,25.00");
    assert_eq!(node.get("/v1/report/value?day=2020-01-01").await["units"], 0);
    for (query, skus, units) in [("", 2, 5), ("?search=jug", 1, 2), ("?only=out", 0, 0)] {
        let totals = node.get(&format!("/v1/report/totals{query}")).await;
        assert_eq!(totals, json!({ "skus": skus, "on_hand": units, "available": units }));
    }
    command("report --day 9999-01-01").ends(1, "today or earlier");
    node.webhook(&orders::create(1, "CUP", 4)).await.unwrap();
    let sales = json!({ "hours": 168, "sold": { "north": 4 }, "shortfalls": 1 });
    until_true("the sale counts", async || node.get("/v1/report/sales").await == sales).await;
    command("report").ends(0, "25.00  5      3");
}
