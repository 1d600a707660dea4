use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};

use async_trait::async_trait;
use connectors::shopify::parser::poll as shopify;
use serde_json::{Value, json};
use state::command::Command;
use state::command::origin::Lane;
use state::sync::checkout::{CheckoutRequest, CheckoutStep, PluginVersion, ShopStatus};
use tokio::sync::watch;
use tokio::time::Instant;

use super::fetch::REJECTIONS_MAX;
use super::*;
use crate::fakes::{FakeCluster, FakeInbox};
use crate::metrics::notes::NoteKind;
use config::{Config, IngestConfig};

const UPDATED: &str = "2026-11-20T15:00:00Z";
const NOW: u64 = 1_795_200_000_000;

/// Canned responses of Shopify, with an order whose refunds do not fit on a page of changes.
struct Store {
    order: Value,
    /// Pages of changes, and orders on each.
    pages: u64,
    on_a_page: u64,
    /// True if the second page names itself as the next one.
    is_stuck: bool,
    /// How often the shop answers that it does not know the order yet.
    unknown: AtomicU32,
    /// True if it deletes orders without a webhook, and lists none of those that it is asked about.
    deletes: bool,
}

fn store() -> Store {
    let connection = |nodes: Value| json!({ "nodes": nodes, "pageInfo": { "hasNextPage": false } });
    let line = json!({
        "id": "gid://shopify/LineItem/1", "sku": "MUG", "quantity": 5, "currentQuantity": 2,
        "isGiftCard": false, "variant": {
            "id": "gid://shopify/ProductVariant/7", "inventoryItem": { "tracked": true },
        },
    });
    let refund = |n: u64| {
        let line = json!({
            "lineItem": { "id": "gid://shopify/LineItem/1" }, "quantity": 1, "restockType": "CANCEL",
        });
        json!({
            "id": format!("gid://shopify/Refund/{n}"), "createdAt": UPDATED,
            "refundLineItems": connection(json!([line])),
        })
    };
    let order = json!({
        "id": "gid://shopify/Order/57", "updatedAt": UPDATED, "test": false,
        "lineItems": connection(json!([line])),
        "refunds": [refund(1), refund(2), refund(3)], "fulfillments": [],
    });
    Store {
        order,
        pages: 1,
        on_a_page: 1,
        is_stuck: false,
        unknown: AtomicU32::new(0),
        deletes: false,
    }
}

#[async_trait]
impl OrderSource for Store {
    async fn order(&self, _: &str) -> Result<Option<PolledRecord>, ApiError> {
        let once_less = |left: u32| left.checked_sub(1);
        if self.unknown.fetch_update(Ordering::Relaxed, Ordering::Relaxed, once_less).is_ok() {
            return Ok(None);
        }
        let response = json!({ "data": { "order": self.order } }).to_string();
        shopify::order(response.as_bytes()).map_err(ApiError::Refused)
    }

    async fn changes(&self, _: u64, page: Option<&str>) -> Result<RecordsPage, ApiError> {
        let page: u64 = page.map_or(0, |page| page.parse().unwrap());
        let order = |n: u64| {
            let mut order = self.order.clone();
            order["id"] = format!("gid://shopify/Order/{}", 57 + page * self.on_a_page + n).into();
            order
        };
        let orders: Vec<Value> = (0..self.on_a_page).map(order).collect();
        let next = if self.is_stuck { 1 } else { page + 1 };
        let info = json!({ "hasNextPage": next < self.pages, "endCursor": next.to_string() });
        let page = json!({ "nodes": orders, "pageInfo": info });
        let response = json!({ "data": { "orders": page } }).to_string();
        shopify::orders(response.as_bytes()).map_err(ApiError::Refused)
    }

    /// Two pages, each of which asks for an order that is named after its request. The second fails `unknown` times.
    async fn stock_writes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<RecordsPage, ApiError> {
        if page.is_some() && self.unknown.load(Ordering::Relaxed) > 0 {
            self.unknown.fetch_sub(1, Ordering::Relaxed);
            return Err(ApiError::Unreachable("down".into()));
        }
        let order = format!("{since_ms}/{}", page.unwrap_or("1"));
        let raw = json!(order);
        let facts = ParseResult::Facts(vec![Fact::Reload { order, version: NOW }]);
        let records = vec![PolledRecord::order(&raw, Ok(facts))];
        Ok(RecordsPage { records, next: page.is_none().then(|| "2".into()), newest_ms: Some(NOW) })
    }

    fn deletes(&self) -> bool {
        self.deletes
    }

    async fn unlisted(&self, ids: &[String]) -> Result<Vec<String>, ApiError> {
        Ok(ids.to_vec())
    }

    async fn silenced(&self, address_end: &str) -> Result<Vec<String>, ApiError> {
        Ok(vec![format!("order.created to {address_end}")])
    }
}

/// A poller of that shop. A test decides when its inbox is committed.
pub(super) struct Bench {
    pub(super) poller: Poller<FakeCluster>,
    pub(super) inbox: FakeInbox,
}

pub(super) fn bench() -> Bench {
    let text = "node = { id = 1, region = \"eu\", data_dir = \"data\" }\n\
                channel = [{ name = \"shop\", kind = \"shopify\", location = \"main\" }]\n";
    let config: Config = toml::from_str(text).unwrap();
    let definition = Command::PutChannel {
        name: "shop".into(),
        definition: state::channel::Definition {
            pushes: false,
            ..state::channel::Definition::new("shopify", "main")
        },
    };
    let cluster = FakeCluster::new(NOW);
    cluster.shared().frozen_at = Some(NOW);
    cluster.apply(definition);
    let (poller, inbox) =
        cluster.poller(config.channel("shop").unwrap().clone(), Box::new(store()));
    Bench { poller, inbox }
}

/// The intake of a removed node, which accepts nothing.
fn closed_intake(FakeInbox { inbox, .. }: &FakeInbox) -> Intake {
    Intake::new(inbox.clone(), &IngestConfig::default(), watch::channel(true).1)
}

impl Bench {
    fn agree(&mut self, lane: Lane) {
        self.poller.cluster.commit(&self.inbox, lane);
    }

    async fn fetch(&self) {
        self.poller.fetch(&mut BTreeMap::new()).await;
    }

    fn waits(&self) -> bool {
        self.poller.cluster.read_state(|state| !state.data().reloads.is_empty())
    }

    fn polled(&self) -> bool {
        self.poller.cluster.read_state(|state| state.data().channels["shop"].cursor.is_some())
    }

    fn committed(&self) -> i64 {
        self.poller.cluster.read_state(|state| {
            let stock = state.data().stock.get("MUG");
            stock.map_or(0, |stock| stock.levels.values().map(|level| level.committed).sum())
        })
    }
}

// A destroyed disk loses what was not committed yet. If the marker "polled" were committed before the poll's records,
// or the marker "fetched" before the order, nobody would ask for them again.
#[tokio::test]
async fn a_note_is_agreed_on_behind_what_it_is_about() {
    for lanes in [[Lane::Urgent, Lane::Normal], [Lane::Normal, Lane::Urgent]] {
        let mut bench = bench();
        bench.poller.poll(&mut None, NOW).await.unwrap();
        bench.agree(lanes[0]);
        assert!(!bench.polled() || bench.waits(), "polled, and the order is not known");
        bench.agree(lanes[1]);
        assert!(bench.polled() && bench.waits());
        bench.fetch().await;
        bench.agree(lanes[0]);
        assert!(bench.waits() || bench.committed() == 2, "fetched, and the order is not known");
    }
}

/// A shop with the plugin, whose log fails so many times.
fn paired(plugin: Option<PluginVersion>, failures: u32) -> Bench {
    let mut bench = bench();
    bench.poller.source =
        Box::new(Store { on_a_page: 0, unknown: AtomicU32::new(failures), ..store() });
    let status = ShopStatus { is_active: true, plugin, ..ShopStatus::default() };
    let request = CheckoutRequest { at: NOW, step: CheckoutStep::Status(status) };
    bench.poller.cluster.apply(Command::Checkout { channel: "shop".into(), request });
    bench
}

// A shop whose orders can be read would never be raised again.
#[tokio::test]
async fn a_log_that_keeps_failing_stalls_no_poll() {
    let (mut bench, mut left) = (paired(PluginVersion::parse("1.1.0"), u32::MAX), None);
    bench.poller.poll(&mut left, NOW).await.unwrap_err();
    let round = bench.poller.poll(&mut left, NOW).await.unwrap().unwrap();
    assert_eq!(round.writes.until, round.began);
    bench.agree(Lane::Urgent);
    assert!(bench.polled());
}

// A poll that ends without the whole log would skip an edit whose report was lost. An older plugin has no log to ask for.
#[tokio::test]
async fn a_poll_ends_only_after_the_log_of_writes() {
    for plugin in [None, PluginVersion::parse("1.1.0")] {
        let mut bench = paired(plugin, 1);
        let mut left = None;
        assert_eq!(bench.poller.poll(&mut left, NOW).await.is_err(), plugin.is_some());
        bench.agree(Lane::Urgent);
        assert_eq!(bench.polled(), plugin.is_none());
        bench.poller.poll(&mut left, NOW).await.unwrap();
        bench.agree(Lane::Urgent);
        let read: Vec<_> = bench.poller.waiting().into_iter().map(|(order, _)| order).collect();
        let expected = plugin.map(|_| vec![format!("{NOW}/1"), format!("{NOW}/2")]);
        assert_eq!(read, expected.unwrap_or_default());
        assert!(bench.polled());
    }
}

// Units that a shop sold before it was connected, and has not shipped yet, would be sold again. If each poll asked for
// all of those orders until something changes, two months of orders would use up the shop's API limit.
#[tokio::test]
async fn the_first_poll_alone_reaches_back() {
    const DAY: u64 = 24 * 3_600_000;
    let mut bench = bench();
    assert_eq!(bench.poller.begin(NOW).from, NOW - 60 * DAY);
    bench.poller.poll(&mut None, NOW).await.unwrap();
    bench.agree(Lane::Normal);
    bench.agree(Lane::Urgent);
    assert_eq!(bench.poller.begin(NOW).from, NOW - 600_000);
}

// An order that does not fit on a page is only named there and fetched separately. The answer may have the very same
// bytes: taken for a repetition, it would be dropped, and the order lost.
#[tokio::test]
async fn an_order_told_in_the_words_that_named_it_is_taken_in() {
    let mut bench = bench();
    bench.poller.poll(&mut None, NOW).await.unwrap();
    bench.agree(Lane::Normal);
    bench.agree(Lane::Urgent);
    assert!(bench.waits());
    bench.fetch().await;
    bench.agree(Lane::Normal);
    bench.agree(Lane::Urgent);
    assert!(!bench.waits());
    assert_eq!(bench.committed(), 2);
}

// eBay reports an order before it is paid, and shows it afterwards. If it were given up at once, its units would be on
// sale until the next poll. An order that is gone for good becomes one dead letter, and is not requested forever.
#[tokio::test]
async fn an_order_that_is_not_shown_yet_is_asked_for_again() {
    for (unknown, dead) in [(1, 0), (REJECTIONS_MAX - 1, 0), (u32::MAX, 1)] {
        let mut bench = bench();
        bench.poller.poll(&mut None, NOW).await.unwrap();
        bench.agree(Lane::Normal);
        bench.agree(Lane::Urgent);
        bench.poller.source = Box::new(Store { unknown: unknown.into(), ..store() });
        let mut tried = BTreeMap::new();
        for asked in 1..=REJECTIONS_MAX {
            assert!(bench.waits(), "given up after {asked} of {unknown}");
            bench.poller.fetch(&mut tried).await;
            bench.agree(Lane::Normal);
            bench.agree(Lane::Urgent);
            if asked > unknown {
                break;
            }
            // The pause before the next try is over.
            for tried in tried.values_mut() {
                tried.next = Instant::now();
            }
        }
        assert!(!bench.waits());
        let letters = bench.poller.cluster.read_state(|state| state.data().dead.entries().len());
        assert_eq!((letters, bench.committed()), (dead, if dead == 0 { 2 } else { 0 }));
    }
}

// If a shop deletes an order without a webhook, its units would be held forever. If a channel hides orders that exist,
// an order that is not found must keep them.
#[tokio::test]
async fn an_order_that_was_deleted_holds_nothing() {
    for (deletes, committed, letters) in [(true, 0, 0), (false, 2, 1)] {
        let mut bench = bench();
        bench.poller.poll(&mut None, NOW).await.unwrap();
        bench.agree(Lane::Normal);
        bench.agree(Lane::Urgent);
        bench.fetch().await;
        bench.agree(Lane::Normal);
        bench.agree(Lane::Urgent);
        assert_eq!((bench.waits(), bench.committed()), (false, 2));
        bench.poller.source =
            Box::new(Store { unknown: u32::MAX.into(), deletes: true, ..store() });
        let mut walk = deleted::DeletedOrdersWalk::new();
        bench.poller.find_deleted(&mut walk).await.unwrap();
        bench.poller.record_silenced(&mut Instant::now()).await;
        let notes = bench.poller.metrics.notes.of("shop");
        assert_eq!(
            notes[&ChannelWork::Webhooks],
            NoteKind::WebhooksDisabled.with("order.created to /webhooks/shop")
        );
        bench.agree(Lane::Urgent);
        assert!(bench.waits());
        bench.poller.source = Box::new(Store { unknown: u32::MAX.into(), deletes, ..store() });
        let mut tried = BTreeMap::new();
        for _ in 0..REJECTIONS_MAX {
            assert_eq!(bench.committed(), 2, "given up too soon");
            bench.poller.fetch(&mut tried).await;
            bench.agree(Lane::Normal);
            bench.agree(Lane::Urgent);
            for tried in tried.values_mut() {
                tried.next = Instant::now();
            }
        }
        assert!(!bench.waits());
        let dead = bench.poller.cluster.read_state(|state| state.data().dead.entries().len());
        assert_eq!((bench.committed(), dead), (committed, letters));
    }
}

// The first poll of a busy shop has hundreds of pages. Orders that were only reported as changed meanwhile, as eBay
// does, would wait to be fetched until the last page is in. Each order on the pages would wait for the disk, or for all
// regions.
#[tokio::test]
async fn a_long_poll_leaves_time_to_fetch_orders() {
    let mut bench = bench();
    bench.poller.source = Box::new(Store { pages: 3, on_a_page: 50, ..store() });
    let mut left = None;
    bench.poller.poll(&mut left, NOW).await.unwrap();
    assert_eq!(left.unwrap().pages.page(), Some("1"));
    let writes = bench.inbox.inbox.last_written(Lane::Urgent);
    assert!(writes < 5, "{writes} writes for one page");
}

// A page that names itself as the next one would be requested without end, as fast as the channel answers.
#[tokio::test]
async fn a_page_that_leads_to_itself_ends_the_poll() {
    let mut bench = bench();
    bench.poller.source = Box::new(Store { pages: 3, is_stuck: true, ..store() });
    let mut left = None;
    bench.poller.poll(&mut left, NOW).await.unwrap();
    assert!(matches!(bench.poller.poll(&mut left, NOW).await, Err(PollPause::Endless(_))));
    assert!(left.is_none(), "the next poll begins anew");
}

// An inbox that is full for a moment would restart the first poll hours after it began.
#[tokio::test]
async fn a_poll_goes_on_after_what_could_not_be_kept() {
    let mut bench = bench();
    bench.poller.source = Box::new(Store { pages: 3, ..store() });
    let mut left = None;
    bench.poller.poll(&mut left, NOW).await.unwrap();
    let open = std::mem::replace(&mut bench.poller.intake, closed_intake(&bench.inbox));
    assert!(bench.poller.poll(&mut left, NOW).await.is_err());
    let round = left.as_ref().unwrap();
    assert_eq!((round.pages.page(), round.pause()), (Some("1"), RETRY_DELAY));
    bench.poller.intake = open;
    bench.poller.poll(&mut left, NOW).await.unwrap();
    bench.poller.poll(&mut left, NOW).await.unwrap();
    assert!(left.is_none());
    bench.agree(Lane::Urgent);
    assert!(bench.polled());
    assert_eq!(bench.poller.waiting().len(), 3);
}

// If the cursor runs ahead of what was read, an order is never requested again: one that changed on a page already
// read, or all orders until the time that a wrong clock gave to one of them.
#[test]
fn a_cursor_is_not_ahead_of_its_poll() {
    let mut round = PollRound::new(10_000, 6_000, 20_000);
    assert_eq!((round.from, round.cursor()), (4_000, None));
    assert!(!round.record_stored(None, Some(15_000), Some("2".into())).unwrap());
    assert!(round.record_stored(None, None, None).unwrap());
    assert_eq!(round.cursor(), Some(15_000));
    round.record_stored(None, Some(90_000), None).unwrap();
    assert_eq!(round.cursor(), Some(20_000));
    assert_eq!(PollRound::new(100, 600, 20_000).from, 0);
    assert_eq!(PollRound::new(10_000, 0, 20_000).from, 8_000);
}

// A channel with a thousand changed orders and a limit of some pages at a time would be asked for the first pages
// forever, or be asked in vain without end.
#[test]
fn a_poll_goes_on_where_the_channel_had_enough() {
    let (second, every) = (Duration::from_secs(1), Duration::from_secs(300));
    let mut round = PollRound::new(0, 0, 1);
    round.record_stored(None, None, Some("2".into())).unwrap();
    assert_eq!(round.pause(), Duration::ZERO);
    let mut pauses = Vec::new();
    for _ in 0..10 {
        round = round.put_off(&ApiError::Limited { wait_ms: 3_000 }.into(), every);
        pauses.push(round.pause());
    }
    assert_eq!(round.pages.page(), Some("2"));
    assert_eq!(pauses.first_chunk(), Some(&[3 * second, 4 * second, 8 * second]));
    assert_eq!(pauses.last(), Some(&every));
    round.record_stored(None, None, Some("3".into())).unwrap();
    assert_eq!(round.pause(), Duration::ZERO);
    // The last page is requested again, in case the end of the poll could not be recorded.
    assert!(round.record_stored(None, None, None).unwrap());
    assert_eq!(round.pages.page(), Some("3"));
}

/// The image of an Amazon order of two mugs.
fn amazon_order(id: &str, placed: u64, changed: u64, shipped: i64) -> Fact {
    let item = json!({ "orderItemId": "1", "quantityOrdered": 2, "product": { "sellerSku": "MUG" },
        "fulfillment": { "quantityFulfilled": shipped } });
    let status = if shipped == 0 { "UNSHIPPED" } else { "SHIPPED" };
    let body = json!({ "order": { "orderId": id, "createdTime": runtime::clock::rfc3339(placed), "orderItems": [item],
        "lastUpdatedTime": runtime::clock::rfc3339(changed), "fulfillment": { "fulfillmentStatus": status } } });
    let record = connectors::amazon::parser::poll::order(body.to_string().as_bytes()).unwrap();
    let ParseResult::Facts(mut facts) = record.understood else { panic!("{body}") };
    facts.remove(0)
}

// Amazon updates orders long after they shipped. One that the first poll left out would be deducted as a new sale.
#[tokio::test]
async fn a_skipped_order_takes_no_stock_when_it_changes() {
    use state::limits::DAY_MS;
    let bench = bench();
    let cluster = &bench.poller.cluster;
    let on_hand = || cluster.read_state(|state| state.data().level("MUG", "main").unwrap().on_hand);
    let (old, later) = (NOW - 5 * DAY_MS, NOW + 3 * DAY_MS);
    cluster.record(&[cluster.movement(state::ledger::MovementKind::Receipt, "MUG", 10)]);
    cluster.deliver(amazon_order("open", old, old, 0));
    cluster.shared().frozen_at = Some(later);
    cluster.apply(Command::Tick);
    for changed in [old, later] {
        let listed = [amazon_order("skipped", old, changed, 2)];
        assert!(cluster.read_state(|state| state.audit_order("shop", &listed)).is_none());
    }
    for changed in [later - DAY_MS, later] {
        cluster.deliver(amazon_order("skipped", old, changed, 2));
        assert_eq!((on_hand(), bench.committed()), (10, 2));
    }
    cluster.deliver(amazon_order("open", old, later, 2));
    assert_eq!((on_hand(), bench.committed()), (8, 0));
    cluster.deliver(amazon_order("missed", NOW + 1_000, later, 2));
    assert_eq!((on_hand(), bench.committed()), (6, 0));
}

// A tag on a shipped order that the first poll left out would take stock, or an audit would call the order missing.
#[tokio::test]
async fn a_skipped_shopify_order_moves_only_its_restock() {
    let bench = bench();
    let cluster = &bench.poller.cluster;
    let on_hand = || cluster.read_state(|state| state.data().level("MUG", "main").unwrap().on_hand);
    cluster.record(&[cluster.movement(state::ledger::MovementKind::Receipt, "MUG", 10)]);
    let (old, now) = ("2026-11-10T00:00:00Z", runtime::clock::rfc3339(NOW));
    let units = |quantity: i64| {
        let line = json!({ "lineItem": { "id": "gid://shopify/LineItem/1" }, "quantity": quantity, "restockType": "RETURN" });
        json!({ "nodes": [line], "pageInfo": { "hasNextPage": false } })
    };
    let refund =
        json!({ "id": "gid://shopify/Refund/1", "createdAt": now, "refundLineItems": units(1) });
    for (id, changed, returned) in [(1, old, 0), (2, now.as_str(), 0), (3, now.as_str(), 1)] {
        let mut order = store().order;
        order["id"] = format!("gid://shopify/Order/{id}").into();
        order["createdAt"] = old.into();
        order["updatedAt"] = changed.into();
        order["lineItems"]["nodes"][0]["currentQuantity"] = json!(5 - returned);
        order["refunds"] = if returned == 0 { json!([]) } else { json!([refund]) };
        order["fulfillments"] = json!([{ "id": "gid://shopify/Fulfillment/1", "createdAt": old,
            "status": "SUCCESS", "fulfillmentLineItems": units(5) }]);
        let body = json!({ "data": { "order": order } }).to_string();
        let record = shopify::order(body.as_bytes()).unwrap().unwrap();
        let ParseResult::Facts(facts) = record.understood else { panic!("{body}") };
        let finding = cluster.read_state(|state| state.audit_order("shop", &facts));
        assert_eq!(finding.is_some(), returned > 0, "{id}");
        for fact in facts {
            cluster.deliver(fact);
        }
        assert_eq!((on_hand(), bench.committed()), (10 + returned, 0), "{id}");
    }
}

// An order that shipped while its shop was disconnected would stay committed.
#[tokio::test]
async fn open_orders_of_an_earlier_connection_need_the_whole_first_poll() {
    let bench = bench();
    bench.poller.cluster.deliver(amazon_order("open", NOW, NOW, 0));
    assert!(bench.poller.begin(NOW).skips_finished);
    assert!(bench.poller.may_inherit_orders(NOW + state::limits::DAY_MS));
}
