//! Promise: units that wait are shown with their reason, and a person releases only those that they saw.

use serde_json::json;
use testkit::clock::faketime;
use testkit::{Cluster, TOKEN, until_true};

use crate::support::command::{at, run};
use crate::support::console::{Browser, address};
use crate::support::mugs;

const PUSH: &str = "/v1/channels/south/push";

// Without polls, no evidence ever arrives. A page that was open for a while must not free a later sale.
#[tokio::test(flavor = "multi_thread")]
async fn a_person_releases_the_units_that_they_saw() {
    let Some(faketime) = faketime() else { return };
    let store = mugs::store(40).await;
    let mut cluster = Cluster::start(1, |node| {
        node.with_clock(&faketime);
        node.more = mugs::channel(&store) + "poll = { every = \"0s\", audit = \"0s\" }\n";
    })
    .await;
    let node = &cluster.nodes[0];
    mugs::connect(node, &store).await;
    let missing = async |units: i64| node.get("/v1/channels/south").await["missing"] == units;
    let lose = async |units: i64, clock_s: i64| {
        store.set_available("MUG", 40 - units).unwrap();
        assert_eq!(node.post(PUSH, &json!({})).await.status, 200);
        until_true("the units are missing", async || missing(units).await).await;
        node.set_clock(clock_s);
        until_true("the units are overdue", async || {
            let stock = node.get("/v1/stock/MUG").await;
            stock["off_sale"].as_array().unwrap().iter().any(|entry| entry["releasable"] == units)
        })
        .await;
    };
    lose(7, 21 * 60).await;
    run(&mut at(node, "stock explain south MUG")).ends(0, "orders could not be checked");
    run(&mut at(node, "channel status south")).ends(0, "orders could not be checked");
    assert!(node.get("/v1/attention").await.to_string().contains("units_waiting"));

    run(&mut at(node, "stock list --only off_sale")).ends(0, "orders could not be checked");
    let console = Browser::sign_in(node, TOKEN).await;
    let list = console.page("stock/off-sale").await;
    assert!(list.contains("Select 7 units of MUG in south"), "{list}");
    let page = console.page("stock/sku?sku=MUG").await;
    assert!(page.contains("Release 7 units"), "{page}");
    let action = address(&page, "/console/attention/release");

    lose(9, 42 * 60).await;
    for body in [
        json!({ "sku": "MUG", "release_through": "2999-01-01T00:00:00Z" }),
        json!({ "sku": "MUG", "release_through": "now" }),
        json!({ "release_through": "2020-01-01T00:00:00Z" }),
        json!({ "sku": "MUG", "end_restore_wait": true }),
    ] {
        assert_eq!(node.post(PUSH, &body).await.status, 422, "{body}");
    }
    run(&mut at(node, "channel push south --end-restore-wait")).ends(0, "south");
    run(&mut at(node, "channel push south MUG --release")).ends(1, "--yes");
    assert!(missing(9).await);
    let response = console.act(action).await;
    assert!(missing(2).await, "{response}");
    run(&mut at(node, "channel push south --all --release --yes")).ends(0, "change undo");
    until_true("all units are on sale", async || store.available("MUG") == Some(40)).await;
    run(&mut at(node, "change undo last --yes")).ends(0, "");
    until_true("the last two are off sale again", async || store.available("MUG") == Some(38))
        .await;
    cluster.nodes[0].stop().await;
    store.shutdown().await;
}
