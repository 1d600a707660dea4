//! Clients that repeat requests that they have recorded.

use runtime::clock;
use serde_json::json;
use testkit::issuer::Issuer;
use testkit::senders::{self, Scheme};
use testkit::{Cluster, orders, unique, until};

// Someone who has recorded an authentic webhook can send it again, now or in a year. A sale must not count twice
// because of that.
#[tokio::test(flavor = "multi_thread")]
async fn what_was_recorded_counts_once_and_not_for_ever() {
    let issuer = Issuer::start().await;
    let channels = senders::config(&issuer);
    let cluster = Cluster::start(1, |node| node.more.clone_from(&channels)).await;
    let node = &cluster.nodes[0];
    let body = format!("{{\"what\": \"recorded {}\"}}", unique()).into_bytes();
    let now_s = clock::now_ms() / 1000;
    let timed = [Scheme::WalmartSignature, Scheme::StandardWebhooks, Scheme::Stripe];
    let refused = senders::named("north").sign_with("another-secret-entirely", &[], &body);
    let refused = refused.to(node).await;
    for sender in senders::SENDERS.iter().filter(|sender| timed.contains(&sender.scheme)) {
        for (age_s, status) in [(0, 202), (250, 202), (400, 401), (86_400, 401)] {
            let old = sender.sign_at(now_s - age_s, &[], &body).to(node).await;
            assert_eq!(old.status, status, "{} after {age_s} s: {}", sender.name, old.text());
            let ahead = sender.sign_at(now_s + age_s, &[], &body).to(node).await;
            assert_eq!(ahead.status, status, "{} {age_s} s ahead: {}", sender.name, ahead.text());
            if status == 401 {
                assert_eq!(old.text(), refused.text(), "{}", sender.name);
            }
        }
    }

    // This store does not sign the time. The same bytes arrive again, under the same id and under others.
    let order = 7_100_000_000_000 + 10 * unique();
    let webhook = orders::create(order, "MUG", 3);
    let mut again = webhook.clone();
    for (n, id) in [webhook.id.clone(), webhook.id.clone(), "another".into(), String::new()]
        .into_iter()
        .enumerate()
    {
        again.id = id;
        let response = node.webhook(&again).await.unwrap();
        assert!(response.status < 300, "{n}: {}", response.text());
    }
    // Under another topic, the body must mean something else or nothing.
    again.topic = "refunds/create".into();
    assert!(node.webhook(&again).await.unwrap().status < 300);
    cluster.settle().await;
    let stock = until("the order counts", async || node.try_get("/v1/stock/MUG").await).await;
    assert_eq!(stock["committed"], json!(3), "{stock}");
    let lines = node.list("/v1/stock/MUG/movements", 100).await;
    assert_eq!(lines.len(), 1, "{lines:?}");
}
