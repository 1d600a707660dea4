//! Audits as a user runs them, and the steps that their tests share.

mod bad_input;
mod findings;
mod kinds;
mod lists;
mod masters;
// A release contains no planted bugs.
#[cfg(debug_assertions)]
mod planted;

use std::collections::BTreeSet;
use std::time::Duration;

use marketplace::{ShopFaults, ShopOptions, SimulatedShop};
use serde_json::{Value, json};
use testkit::{Node, until_true};

use crate::support::command::at;
use crate::support::seller::{Seller, shows};

/// A channel whose rate delays nothing, and at which only a requested audit looks for silent changes.
const CHANNEL: &str = "[[channel]]\nrate = { per_second = 500, burst = 500 }\n\
                       poll = { every = \"1h\", products = \"0s\", audit = \"0s\" }";
/// The opening stock of each SKU.
const UNITS: i64 = 10;

/// Starts shops and a node that has read their catalogues and orders. A listing links itself once its SKU has stock.
async fn connect(mut shops: Vec<ShopOptions>, adapt: impl Fn(&mut Node)) -> Seller {
    for shop in &mut shops {
        (shop.costs.maximum_available, shop.costs.restore_rate) = (1_000_000, 1_000_000);
        (shop.amazon.whole_seconds, shop.amazon.search_lag) = (false, Duration::ZERO);
        shop.time_scale = 1_000.0;
    }
    let seller = Seller::start(shops, |node| {
        node.channels.clear();
        node.more = node.more.replace("[[channel]]", CHANNEL);
        adapt(node);
    })
    .await;
    for shop in &seller.shops {
        channel(seller.node(), &format!("catalogue {} --read", shop.options().name)).await;
    }
    seller
}

/// Receives and counts the opening stock, and waits until each shop shows all of it.
async fn stock(seller: &Seller, skus: &[&str]) {
    seller.book("receipt", skus, UNITS - 1).await;
    seller.book("adjustment", skus, 1).await;
    let expected: Vec<_> = skus.iter().map(|sku| (*sku, UNITS)).collect();
    for shop in &seller.shops {
        shows(shop, &expected).await;
    }
    pushed(seller.node()).await;
}

/// Waits until the node has nothing left to push.
async fn pushed(node: &Node) {
    until_true("all is pushed", async || {
        let channels = node.list("/v1/channels", 100).await;
        channels.iter().all(|channel| channel["backlog"] == 0 && channel["in_flight"] == 0)
    })
    .await;
}

/// Runs `stockraft channel`, which must succeed.
async fn channel(node: &Node, words: &str) {
    let words: Vec<&str> = ["channel"].into_iter().chain(words.split(' ')).collect();
    crate::orders::search::run(node, &words).await.unwrap();
}

/// Makes a shop lose all its webhooks from now on.
fn silence(shop: &SimulatedShop) {
    shop.set_faults(ShopFaults { drop: 1.0, ..ShopFaults::default() });
}

/// The conditions that need attention.
async fn conditions(node: &Node) -> Vec<Value> {
    let attention = node.get("/v1/attention").await;
    let groups = attention["groups"].as_array().unwrap().iter();
    groups.flat_map(|group| group["items"].as_array().unwrap().clone()).collect()
}

async fn has_condition(node: &Node, code: &str) -> bool {
    conditions(node).await.iter().any(|condition| condition["code"] == code)
}

/// Waits until the status has so many verified listings.
async fn until_verified(node: &Node, listings: u64) {
    until_true("the number of verified listings is right", async || {
        node.get("/v1/attention").await["verification"]["verified"] == listings
    })
    .await;
}

/// The JSON output of `stockraft audit`.
struct Audited(Value);

/// Starts `stockraft audit` with these arguments. Its exit code must be 1 with findings, and 0 without.
fn audit(node: &Node, arguments: &[&str]) -> impl Future<Output = Audited> + use<> {
    let mut command = at(node, "audit --output json");
    command.args(arguments);
    let running = tokio::task::spawn_blocking(move || command.output().unwrap());
    async {
        let output = running.await.unwrap();
        let json = serde_json::from_slice(&output.stdout);
        let audited = Audited(json.unwrap_or_else(|_| panic!("{output:?}")));
        assert_eq!(output.status.code(), Some(i32::from(!audited.findings().is_empty())));
        audited
    }
}

impl Audited {
    fn findings(&self) -> &[Value] {
        self.0["findings"].as_array().unwrap()
    }

    /// The code, the channel and the SKU of each finding.
    fn named(&self) -> BTreeSet<String> {
        let name = |finding: &Value| {
            let words = ["code", "channel", "sku"].map(|key| finding["condition"][key].as_str());
            words.into_iter().flatten().collect::<Vec<_>>().join(" ")
        };
        self.findings().iter().map(name).collect()
    }

    /// Asserts that it has exactly these findings.
    #[track_caller]
    fn names(&self, expected: &[impl ToString]) -> &Self {
        assert_eq!(self.named(), expected.iter().map(ToString::to_string).collect(), "{}", self.0);
        self
    }

    /// Asserts that it has found nothing, and has verified all of so many listings.
    #[track_caller]
    fn verifies(&self, listings: usize) {
        let verification = &self.names(&[""; 0]).0["verification"];
        let counts = json!([verification["listings"], verification["verified"]]);
        assert_eq!(counts, json!([listings, listings]), "{}", self.0);
    }

    /// A parameter of the first finding.
    fn parameter(&self, name: &str) -> &Value {
        &self.findings()[0]["condition"]["parameters"][name]
    }
}
