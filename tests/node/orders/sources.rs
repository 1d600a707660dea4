//! Promise: polling a channel's API finds every changed order, however many pages they fill. A request for one order
//! finds exactly this order, or none if it does not exist.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use config::Config;
use connectors::OrderSource;
use connectors::api::ApiError;
use marketplace::{MoveKind, ShopItem, ShopKind, ShopOptions, SimulatedShop, amazon};
use parsing::ParseResult;
use parsing::poll::PolledRecord;
use runtime::clock;
use state::command::Fact;

/// More orders than any channel puts on one page.
const ORDERS: usize = 205;
const HOUR_MS: u64 = 3_600_000;

/// The API of the only channel in a config.
fn source(channel: &str) -> Box<dyn OrderSource> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.toml");
    let node = "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n";
    std::fs::write(&path, format!("{node}[[channel]]\nname = \"a\"\n{channel}")).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
    let config = Config::load(&path).unwrap_or_else(|faults| panic!("{:?}", faults.all()));
    config.channels[0].source().unwrap()
}

/// The orders that this part of an answer is about.
fn orders(told: &PolledRecord) -> Vec<String> {
    let ParseResult::Facts(facts) = &told.understood else { panic!("{told:?}") };
    let order = |fact: &Fact| match fact {
        Fact::Image { order, .. } | Fact::Reload { order, .. } => Some(order.clone()),
        _ => None,
    };
    facts.iter().filter_map(order).collect()
}

/// Reads all pages, and waits when the channel limits the rate. `meanwhile` is called after the first page.
async fn all_changed(source: &dyn OrderSource, meanwhile: impl Fn()) -> (BTreeSet<String>, usize) {
    let (mut seen, mut page, mut pages) = (BTreeSet::new(), None, 0);
    let since = clock::now_ms() - HOUR_MS;
    loop {
        let read = match source.changes(since, page.as_deref()).await {
            Err(ApiError::Limited { wait_ms }) => {
                tokio::time::sleep(Duration::from_millis(wait_ms)).await;
                continue;
            }
            read => read.unwrap(),
        };
        if !read.records.is_empty() {
            pages += 1;
            assert!(read.newest_ms.is_some_and(|newest| newest > since), "{:?}", read.newest_ms);
        }
        seen.extend(read.records.iter().flat_map(orders));
        if pages == 1 {
            meanwhile();
        }
        page = read.next;
        if page.is_none() {
            return (seen, pages);
        }
    }
}

async fn tells_all(source: &dyn OrderSource, expected: BTreeSet<String>, unknown: &str) {
    tells_all_while(source, expected, unknown, || ()).await;
}

async fn tells_all_while(
    source: &dyn OrderSource,
    expected: BTreeSet<String>,
    unknown: &str,
    meanwhile: impl Fn(),
) {
    let (seen, pages) = all_changed(source, meanwhile).await;
    assert_eq!(seen, expected);
    assert!(pages > 1, "all on one page: nothing is shown of those after it");
    let one = expected.first().unwrap();
    let told = source.order(one).await.unwrap().unwrap();
    assert_eq!(orders(&told), std::slice::from_ref(one));
    assert_eq!(source.order(unknown).await, Ok(None));
}

// If pages were selected by their number, an order would be skipped when others change meanwhile.
#[tokio::test]
async fn an_adapter_tells_of_every_order() {
    let (sender, expected) = sender(ShopKind::Generic).await;
    sender.shift(MoveKind::Receipt, "MUG", 3).unwrap();
    let source = source(&format!(
        "kind = \"generic\"\nsecrets = [\"{}\"]\napi = {{ base_url = \"{}/stockraft\" }}\n",
        sender.options().secret,
        sender.url()
    ));
    let first: Vec<u64> = expected.iter().take(9).map(|name| name.parse().unwrap()).collect();
    let ship = || first.iter().for_each(|order| _ = sender.ship(*order));
    let (seen, pages) = all_changed(&*source, ship).await;
    assert_eq!((seen, pages), (expected, 3));
    sender.shutdown().await;
}

async fn sender(kind: ShopKind) -> (SimulatedShop, BTreeSet<String>) {
    let item = ShopItem { sku: "MUG".into(), listing: 93, units: 1_000 };
    let sender =
        SimulatedShop::start(ShopOptions { items: vec![item], ..ShopOptions::new("a", kind) })
            .await;
    let sender = sender.unwrap();
    let sold = (0..ORDERS).map(|_| sender.sell(&[("MUG", 1)]).unwrap());
    let names = sold.map(|order| sender.order_name(order).unwrap()).collect();
    (sender, names)
}

// If a page is skipped, an order that only the poll would have found is sold twice. All these orders changed within a
// second or two, and the store's timestamps are no more precise than that.
#[tokio::test]
async fn woocommerce_tells_of_every_order() {
    let (sender, expected) = sender(ShopKind::WooCommerce).await;
    let options = sender.options();
    let source = source(&format!(
        "kind = \"woocommerce\"\nsecrets = [\"{}\"]\napi = {{ base_url = \"{}\", consumer_key = \"{}\", \
         consumer_secret = \"{}\" }}\n",
        options.secret,
        sender.url(),
        options.api_id,
        options.api_secret
    ));
    tells_all(&*source, expected, "1").await;
    sender.shutdown().await;
}

// Orders that are shipped between two pages move to the end, and the others move forward: if pages were selected by
// their number, some orders would be missing.
#[tokio::test]
async fn ebay_tells_of_every_order() {
    let (sender, expected) = sender(ShopKind::Ebay).await;
    let options = sender.options();
    let source = source(&format!(
        "kind = \"ebay\"\nsecrets = [\"{}\"]\nendpoint = \"https://a.example/webhooks/a\"\n\
         api = {{ base_url = \"{}\", client_id = \"{}\", client_secret = \"{}\", \
         refresh_token = \"{}\" }}\n",
        options.verification_token,
        sender.url(),
        options.api_id,
        options.api_secret,
        options.refresh_token
    ));
    let first = expected.iter().take(9).map(|name| name.replace('-', "").parse().unwrap());
    let first: Vec<u64> = first.collect();
    let ship = || first.iter().for_each(|order| _ = sender.ship(*order));
    tells_all_while(&*source, expected, "26-00000-00000", ship).await;
    sender.shutdown().await;
}

// The next page is a separate query without the filters of the first. If this is misunderstood, the poll never ends,
// or ends too soon.
#[tokio::test]
async fn walmart_tells_of_every_order() {
    let (sender, expected) = sender(ShopKind::Walmart).await;
    let options = sender.options();
    let source = source(&format!(
        "kind = \"walmart\"\nsecrets = [\"{}\"]\nverify = {{ scheme = \"basic\", user = \"wm\" }}\n\
         api = {{ base_url = \"{}\", client_id = \"{}\", client_secret = \"{}\" }}\n",
        options.secret,
        sender.url(),
        options.api_id,
        options.api_secret
    ));
    tells_all(&*source, expected, "1").await;
    sender.shutdown().await;
}

// Moves, sales and stock are read one after the other: the last page of one of them must not end the poll.
#[tokio::test]
async fn odoo_tells_of_every_sale() {
    let (sender, expected) = sender(ShopKind::Odoo).await;
    let options = sender.options();
    let source = source(&format!(
        "kind = \"odoo\"\nsecrets = [\"{}\"]\nodoo = {{ locations = {{ 5 = \"main\" }}, customers = [2] }}\n\
         api = {{ base_url = \"{}\", token = \"{}\" }}\n",
        options.secret,
        sender.url(),
        options.api_secret
    ));
    tells_all(&*source, expected, "999999999").await;
    sender.shutdown().await;
}

// Odoo leaves records with an empty field out of a negated search. So with a mark for copies, its own sales without a
// customer's reference were never found, and their units stayed on sale.
#[tokio::test]
async fn odoo_tells_its_own_sales_beside_marked_copies() {
    let item = ShopItem { sku: "MUG".into(), listing: 93, units: 10 };
    let options = ShopOptions { items: vec![item], ..ShopOptions::new("a", ShopKind::Odoo) };
    let sender = SimulatedShop::start(options).await.unwrap();
    let order = sender.sell(&[("MUG", 4)]).unwrap();
    for (mark, is_own) in [("client_order_ref = \"SHOP-\"", true), ("name = \"S\"", false)] {
        let options = sender.options();
        let source = source(&format!(
            "kind = \"odoo\"\nsecrets = [\"{}\"]\napi = {{ base_url = \"{}\", token = \"{}\" }}\n\
             odoo = {{ locations = {{ 5 = \"main\" }}, customers = [2], mirrored = {{ {mark} }} }}\n",
            options.secret,
            sender.url(),
            options.api_secret
        ));
        let sales = source.changes(clock::now_ms() - HOUR_MS, Some("sales:")).await.unwrap();
        let fetched = source.order(&order.to_string()).await.unwrap().unwrap();
        assert_eq!(sales.records, std::slice::from_ref(&fetched), "{mark}");
        let ParseResult::Facts(facts) = fetched.understood else { panic!("{fetched:?}") };
        assert_eq!(matches!(facts[..], [Fact::Image { .. }]), is_own, "{facts:?}");
    }
    sender.shutdown().await;
}

// Amazon refuses a page token without the filters of the first page, and an order without its fulfillment cannot be
// parsed.
#[tokio::test]
async fn amazon_tells_of_every_order() {
    let items = vec![ShopItem { sku: "MUG".into(), listing: 0, units: 1_000 }];
    let mut options = ShopOptions { items, ..ShopOptions::new("amazon", ShopKind::Amazon) };
    (options.amazon.search_lag, options.amazon.whole_seconds) = (Duration::ZERO, false);
    let account = SimulatedShop::start(options).await.unwrap();
    let sold: Vec<u64> = (0..ORDERS).map(|_| account.sell(&[("MUG", 1)]).unwrap()).collect();
    for order in &sold {
        account.pay(*order).unwrap();
    }
    let expected = sold.into_iter().map(amazon::order_id).collect();
    let options = account.options();
    let source = source(&format!(
        "kind = \"amazon\"\nsns = {{ topics = [\"arn:aws:sns:us-east-1:123456789012:a\"] }}\n\
         api = {{ base_url = \"{0}\", token_url = \"{0}/auth/o2/token\", client_id = \"{1}\", \
         client_secret = \"{2}\", refresh_token = \"{3}\", marketplaces = [\"{4}\"], seller_id = \"A0SELLER\" }}\n",
        account.url(),
        options.api_id,
        options.api_secret,
        options.refresh_token,
        options.amazon.marketplace_id
    ));
    tells_all(&*source, expected, "000-0000000-0000000").await;
    account.shutdown().await;
}

// A page costs almost the whole rate limit of a store: a throttled page must be read later, not skipped.
#[tokio::test]
async fn shopify_tells_of_every_order() {
    let items = vec![ShopItem { sku: "MUG".into(), listing: 50_001, units: 1_000 }];
    let options = ShopOptions { items, ..ShopOptions::new("north", ShopKind::Shopify) };
    let store = SimulatedShop::start(options).await.unwrap();
    let expected = (0..30).map(|_| store.sell_one("MUG", 1).unwrap().to_string()).collect();
    let options = store.options();
    let source = source(&format!(
        "kind = \"shopify\"\nsecrets = [\"{}\"]\napi = {{ base_url = \"http://{}\", token = \"{}\" }}\n",
        options.secret,
        store.address(),
        options.api_secret
    ));
    tells_all(&*source, expected, "1").await;
    store.shutdown().await;
}
