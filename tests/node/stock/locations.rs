//! Promise: stock that another system manages is mirrored, and only stock that can be sold counts.

use marketplace::{ShopKind, ShopOptions};
use serde_json::json;
use testkit::until_true;

use crate::support::command::{at, run};
use crate::support::seller::{Seller, shop, shows};

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_sells_the_stock_at_a_marketplace() {
    for (kind, place) in [(ShopKind::Amazon, "fba-us"), (ShopKind::Walmart, "wfs")] {
        let seller = Seller::open(vec![shop(kind, &[]), shop(ShopKind::Ebay, &["MUG"])], "").await;
        let (node, name, location) =
            (seller.node(), kind.as_str(), format!("{}/{place}", kind.as_str()));
        let command = |words: &str| run(&mut at(node, words));
        let is_read = async |units: i64| {
            seller.shops[0].set_warehoused("MUG", units);
            command(&format!("channel reconcile {name}")).ends(0, "");
            until_true("the marketplace's stock is read", async || {
                node.get("/v1/stock/MUG").await["locations"][&location]["on_hand"] == units
            })
            .await;
        };
        seller.book("adjustment", &["MUG"], 2).await;
        is_read(10).await;
        assert_eq!(node.get("/v1/stock/MUG").await["sellable"], 2);
        command(&format!("stock count MUG 3 --location {location}")).ends(1, "is read-only");
        command(&format!("channel set ebay --sells-from main,{location}")).ends(0, "");
        shows(&seller.shops[1], &[("MUG", 12)]).await;
        is_read(0).await;
        shows(&seller.shops[1], &[("MUG", 2)]).await;
        command("stock locations").ends(0, &location);
    }
}

// Without the role, FBA stock would just be missing. A seller without FBA needs no such role.
#[tokio::test(flavor = "multi_thread")]
async fn a_missing_role_is_named() {
    let options = ShopOptions {
        missing_scopes: ["Amazon Fulfillment".into()].into(),
        ..shop(ShopKind::Amazon, &["MUG"])
    };
    let seller = Seller::open(vec![options], "").await;
    let status = async || seller.node().get("/v1/channels/amazon").await.to_string();
    until_true("the catalogue is read", async || {
        seller.node().get("/v1/channels/amazon").await["catalogue"]["read_at"].is_string()
    })
    .await;
    assert!(!status().await.contains("managed_stock_failing"));
    seller.shops[0].set_tracked("MUG", false).unwrap();
    run(&mut at(seller.node(), "channel catalogue amazon --read")).ends(0, "");
    seller.reports("amazon", "the role Amazon Fulfillment").await;
}

// A supplier's 500 units took a product that had sold out off the lists.
#[tokio::test(flavor = "multi_thread")]
async fn a_suppliers_stock_hides_no_product_that_sold_out() {
    let seller = Seller::open(vec![shop(ShopKind::Ebay, &["MUG"])], "").await;
    let (node, dir) = (seller.node(), tempfile::tempdir().unwrap());
    let command = |words: &str| run(&mut at(node, words));
    let file = dir.path().join("supplier.csv");
    std::fs::write(&file, "sku,on_hand\nMUG,500\n").unwrap();
    let low_at = json!({ "low_at": 4 });
    assert_eq!(node.send("PUT", "/v1/skus/MUG", Some(&low_at)).await.unwrap().status, 200);
    until_true("feeds can be set", async || {
        command("feed set supplier --location far --never-hold").code == 0
    })
    .await;
    command(&format!("feed run supplier {}", file.display())).ends(0, "");
    command("stock list --only out").ends(0, "MUG");
    assert_eq!(node.get("/v1/reorder").await["items"][0]["to_order"], 5);
    command("stock count MUG 400 --location far").ends(0, "its next file replaces this count");
    command("stock locations far --kind own").ends(0, "own");
    assert_eq!(node.get("/v1/stock?only=out").await["items"], json!([]));
    command("stock locations main --kind not_for_sale").ends(1, "\"ebay\" sells from \"main\"");
}
