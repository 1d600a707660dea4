//! Promise: goods end up at the location that was meant, and a slip of the hand is questioned.

use serde_json::json;
use testkit::Cluster;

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
    command("change undo last").ends(0, "");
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
    command("change undo last").ends(0, "");
    assert_eq!(node.get("/v1/skus/MUG").await["low_at"], 3);
}
