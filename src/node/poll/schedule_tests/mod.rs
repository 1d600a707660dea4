//! When a node polls. Time is paused.

use state::Command;
use state::audit::AuditEvent;
use state::channel::Definition;
use state::command::ListingSpec;
use state::command::origin::Lane;
use state::ledger::MovementKind;
use state::order::LineImage;
use state::sync::checkout::{CheckoutRequest, CheckoutStep, ShopStatus};

use super::*;
use crate::fakes::{FakeCluster, FakeShop, ShopState};

mod products;
mod quantities;

const BEGAN: u64 = 1_795_200_000_000;
const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);

/// One node with one shop.
struct World {
    cluster: FakeCluster,
    shop: FakeShop,
}

fn image(order: usize, version: u64) -> Fact {
    let line =
        LineImage { id: "1".into(), sku: Some("MUG".into()), quantity: 1, ..LineImage::default() };
    Fact::Image { order: order.to_string(), version, whole: true, lines: vec![line], traits: None }
}

impl World {
    /// Starts a node whose channel has this kind and these further settings. It polls, pushes, and commits its inbox.
    fn start(kind: &str, settings: &str, state: ShopState) -> Self {
        let (cluster, shop) = (FakeCluster::new(BEGAN), FakeShop::with(1, 0));
        cluster.shared().latency = Duration::from_millis(5);
        *shop.lock() = state;
        let mut channel: ChannelConfig =
            toml::from_str(&format!("name = \"shop\"\nkind = \"{kind}\"\n{settings}")).unwrap();
        // An audit lists orders too, and these tests count the calls of polls.
        channel.poll.audit = Some(config::Millis(0));
        let Definition { rate_milli, per_day, compares, .. } = channel.definition(0);
        let definition =
            Definition { rate_milli, per_day, compares, ..Definition::new(kind, "main") };
        cluster.apply(Command::PutChannel { name: "shop".into(), definition });
        cluster.start_pusher(channel.clone(), Box::new(shop.clone()), CancellationToken::new());
        let (poller, inbox) = cluster.poller(channel, Box::new(shop.clone()));
        tokio::spawn(run(poller, CancellationToken::new()));
        let node = cluster.clone();
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(Duration::from_millis(100)).await;
                node.commit(&inbox, Lane::Urgent);
                node.commit(&inbox, Lane::Normal);
            }
        });
        Self { cluster, shop }
    }

    /// Sells a mug without a webhook. The shop's times have whole seconds.
    fn sell(&self) {
        let mut shop = self.shop.lock();
        let at = (self.cluster.now() - shop.clock_behind_ms) / 1_000 * 1_000;
        shop.stock.sell("MUG", 1, at);
    }

    fn shown(&self) -> i64 {
        self.shop.lock().stock.shows("MUG")
    }

    fn sold(&self) -> usize {
        self.cluster.read_state(|state| state.data().orders.entries().len())
    }

    /// Measures a webhook with this fact.
    fn webhook(&self, fact: Fact) {
        let (channel, topic, received_ms) =
            ("shop".into(), "order.updated".into(), self.cluster.now());
        let delivery =
            Delivery { channel, topic, received_ms, facts: vec![fact], ..Delivery::default() };
        self.cluster.metrics.webhook_delays.committed(&[delivery]);
        self.cluster.apply(Command::Tick);
    }

    /// Lets time pass. Returns the pages that were requested meanwhile.
    async fn calls_in(&self, time: Duration) -> usize {
        let before = self.shop.lock().pages;
        tokio::time::sleep(time).await;
        self.shop.lock().pages - before
    }

    /// Lets minutes pass in which the shop claims to report its changes. Returns the pages that were requested.
    async fn calls_with_events(&self, minutes: usize) -> usize {
        let mut calls = 0;
        for _ in 0..minutes {
            let status =
                ShopStatus { is_active: true, sends_events: true, unchecked: 0, plugin: None };
            let request =
                CheckoutRequest { at: self.cluster.now(), step: CheckoutStep::Status(status) };
            self.cluster.apply(Command::Checkout { channel: "shop".into(), request });
            calls += self.calls_in(MINUTE).await;
        }
        calls
    }

    /// Lets a minute pass with 10 mugs on sale. Then they are gone without an order, and the node reads that.
    async fn lose_mugs(&self, received: i64) {
        self.shop.lock().stock.set("MUG", 0);
        let spec = ListingSpec { id: "11".into(), ..ListingSpec::default() };
        self.cluster.apply(Command::List(vec![("MUG".into(), "shop".into(), spec)]));
        self.cluster.record(&[self.cluster.movement(MovementKind::Receipt, "MUG", received)]);
        self.calls_in(MINUTE).await;
        assert_eq!(self.shown(), 10);
        self.shop.lock().stock.set("MUG", 0);
        self.cluster.apply(Command::PushNow {
            channel: "shop".into(),
            sku: Some("MUG".into()),
            release_through: None,
        });
    }

    fn reason(&self) -> &'static str {
        self.cluster.metrics.poll_rate_of("shop").unwrap().reason
    }

    async fn is_cut_off_after(&self, time: Duration) -> bool {
        tokio::time::sleep(time).await;
        self.cluster.metrics.poll_rate_of("shop").unwrap().is_cut_off
    }

    fn notes(&self) -> String {
        self.cluster.metrics.notes.of("shop").into_values().map(|note| note.text).collect()
    }
}

// WooCommerce sends its webhooks a minute late. Polls that read their whole overlap each time would use up the shop, and
// polls by this node's clock would miss the sales of a shop whose clock is behind.
#[tokio::test(start_paused = true)]
async fn sales_without_a_webhook_are_found_within_their_window() {
    for clock_behind_ms in [0, 240_000] {
        let world =
            World::start("woocommerce", "", ShopState { clock_behind_ms, ..ShopState::default() });
        for sold in 1..=30 {
            world.sell();
            world.calls_in(Duration::from_millis(2_300)).await;
            assert_eq!(world.sold(), sold, "{clock_behind_ms} ms behind");
        }
        world.calls_in(10 * SECOND).await;
        let listed = world.shop.lock().listed;
        assert!(listed <= 30 * 4, "30 orders were listed {listed} times");
        assert_eq!((world.calls_in(MINUTE).await, world.shop.lock().listed), (30, listed));
        // A full poll comes in between.
        world.calls_in(5 * MINUTE).await;
        world.sell();
        world.calls_in(Duration::from_millis(2_300)).await;
        assert_eq!(world.sold(), 31, "{clock_behind_ms} ms behind");
    }
}

// Quick polls cost the shop something. They must also return when its webhooks stop.
#[tokio::test(start_paused = true)]
async fn polls_are_as_quick_as_webhooks_are_late() {
    for (kind, at_first, prompt, late) in [("woocommerce", 30, 2, 30), ("shopify", 0, 0, 6)] {
        let world = World::start(kind, "", ShopState::default());
        world.calls_in(SECOND).await;
        assert_eq!(world.calls_in(MINUTE).await, at_first, "{kind}");
        (0..20).for_each(|_| world.webhook(image(999, world.cluster.now())));
        assert_eq!((world.calls_in(MINUTE).await, world.reason()), (prompt, "webhooks are prompt"));
        world.sell();
        world.sell();
        world.calls_in(Duration::from_secs(205)).await;
        assert_eq!((world.calls_in(MINUTE).await, world.reason()), (late, "webhooks are late"));
    }
}

// A shop with the plugin would still get 30 polls a minute, or a broken plugin would delay each sale by a minute.
#[tokio::test(start_paused = true)]
async fn polls_rest_while_the_shop_reports_its_changes() {
    let world = World::start("woocommerce", "", ShopState::default());
    world.calls_in(SECOND).await;
    assert_eq!(world.calls_with_events(10).await, 12, "ten quick polls and two full ones");
    world.calls_in(3 * MINUTE).await;
    assert_eq!(world.calls_in(MINUTE).await, 30, "the plugin is silent");
    world.sell();
    world.calls_with_events(2).await;
    assert_eq!(world.calls_with_events(1).await, 30, "the plugin has missed a sale");
}

// Polls would take the calls that pushes need, or a slow shop's processor, or more than the operator allows.
#[tokio::test(start_paused = true)]
async fn quick_polls_spare_the_shop() {
    let slow = || ShopState { poll_time: SECOND, ..ShopState::default() };
    for (settings, shop, calls) in [
        ("", slow(), 12),
        ("rate = { per_second = 0.2, burst = 4 }", ShopState::default(), 6),
        ("rate = { per_second = 2, burst = 4, per_day = 14400 }", ShopState::default(), 2),
        ("poll = { every = \"1m\" }", ShopState::default(), 2),
        ("poll = { every = \"1h\", quick = \"4s\" }", ShopState::default(), 30),
        ("poll = { quick = \"0s\" }", ShopState::default(), 0),
        ("poll = { every = \"0s\", quick = \"4s\" }", ShopState::default(), 0),
    ] {
        let world = World::start("woocommerce", settings, shop);
        world.calls_in(Duration::from_millis(5_500)).await;
        assert_eq!(world.calls_in(2 * MINUTE).await, calls, "{settings}");
    }
}

// A shop that limits calls would refuse pushes because of polls. Polls that stayed slow would find sales late for good.
#[tokio::test(start_paused = true)]
async fn quick_polls_give_way_and_return() {
    for error in [ApiError::Limited { wait_ms: 1_000 }, ApiError::Unreachable("503".into())] {
        let world = World::start("woocommerce", "", ShopState::default());
        world.calls_in(SECOND).await;
        world.shop.lock().poll_error = Some(error.clone());
        assert!(world.calls_in(MINUTE).await <= 5, "{error}");
        assert_eq!(world.notes().contains("503"), matches!(error, ApiError::Unreachable(_)));
        world.shop.lock().poll_error = None;
        world.calls_in(Duration::from_secs(1_300)).await;
        assert_eq!(world.calls_in(MINUTE).await, 30, "{error}");
    }
}

// The retry of one lost call takes a slow shop longer than a failure needs to become an alert.
#[tokio::test(start_paused = true)]
async fn a_failed_poll_is_noted_when_its_retries_fail_or_are_far_off() {
    for (error, noted) in [
        (ApiError::Unreachable("502".into()), [false, false, true]),
        (ApiError::Unavailable { wait_ms: 1_000 }, [false, false, true]),
        (ApiError::Unavailable { wait_ms: 30_000 }, [true; 3]),
        (ApiError::NotFound(None), [true; 3]),
    ] {
        let world = World::start("amazon", "", ShopState::default());
        world.calls_in(SECOND).await;
        world.shop.lock().poll_error = Some(error.clone());
        for expected in noted {
            while world.calls_in(SECOND / 10).await == 0 {}
            world.calls_in(SECOND / 2).await;
            let notes = world.cluster.metrics.notes.of("shop");
            assert_eq!(notes.contains_key(&ChannelWork::Polls), expected, "{error}");
        }
    }
}

// The polls themselves succeed, so nothing else tells that deleted orders may hold units.
#[tokio::test(start_paused = true)]
async fn a_failed_search_for_deleted_orders_is_repeated_and_noted() {
    let world = World::start("woocommerce", "", ShopState::default());
    world.sell();
    world.calls_in(10 * SECOND).await;
    world.shop.lock().unlisted = Some(Err(ApiError::Unreachable("502".into())));
    world.calls_in(20 * MINUTE).await;
    assert_eq!(world.notes(), "no response: 502");
    world.shop.lock().unlisted = Some(Ok(Vec::new()));
    world.calls_in(5 * MINUTE).await;
    assert_eq!(world.notes(), "");
}

// Half a minute of maintenance slowed the polls for 19 minutes, and the status blamed the rate.
#[tokio::test(start_paused = true)]
async fn polls_are_at_full_speed_a_minute_after_an_outage() {
    let maintenance = ApiError::Unavailable { wait_ms: OUTAGE_PAUSE_MS_MAX };
    for (kind, error, calls) in [
        ("woocommerce", maintenance.clone(), 30),
        ("woocommerce", ApiError::Unusable("a page of HTML".into()), 30),
        ("woocommerce", ApiError::NotFound(None), 30),
        ("amazon", maintenance, 0),
        ("amazon", ApiError::Unreachable("502".into()), 0),
    ] {
        let world = World::start(kind, "", ShopState::default());
        world.calls_in(SECOND).await;
        world.shop.lock().poll_error = Some(error.clone());
        world.calls_in(16 * MINUTE).await;
        assert!(!world.notes().contains("rate"), "{}", world.notes());
        world.shop.lock().poll_error = None;
        world.sell();
        world.calls_in(MINUTE + SECOND / 2).await;
        assert_eq!((world.sold(), world.calls_in(MINUTE).await), (1, calls), "{kind}: {error}");
    }
}

// Raises would overwrite sales that nobody records, or stay stopped although orders arrive.
#[tokio::test(start_paused = true)]
async fn failing_polls_cut_a_channel_off_until_orders_arrive() {
    for kind in ["shopify", "woocommerce"] {
        for (error, ends_within) in [
            (ApiError::unauthorised("read_orders".into()), 6 * MINUTE),
            (ApiError::NotFound(None), 40 * SECOND),
        ] {
            let world = World::start(kind, "", ShopState::default());
            world.shop.lock().poll_error = Some(error);
            assert!(world.is_cut_off_after(MINUTE).await, "{kind}");
            world.webhook(Fact::Reload { order: "1".into(), version: 0 });
            assert!(world.is_cut_off_after(10 * SECOND).await, "{kind}: the order is only named");
            world.webhook(image(1, world.cluster.now()));
            assert!(!world.is_cut_off_after(10 * SECOND).await, "{kind}");
            assert!(world.is_cut_off_after(10 * MINUTE).await, "{kind}");
            world.shop.lock().poll_error = None;
            assert!(!world.is_cut_off_after(ends_within).await, "{kind}");
        }
    }
}

// A shop would stay sold out after a receipt, although nothing is broken.
#[tokio::test(start_paused = true)]
async fn one_failure_or_a_rate_limit_cuts_no_channel_off() {
    let limited = ApiError::Limited { wait_ms: 1_000 };
    for (error, seconds) in [(ApiError::NotFound(None), 5), (limited, 400)] {
        let world = World::start("shopify", "", ShopState::default());
        for second in 0..400 {
            world.shop.lock().poll_error = (second < seconds).then(|| error.clone());
            assert!(!world.is_cut_off_after(SECOND).await, "{error}");
        }
    }
}

// A shop may send an error in place of the order. The sale would wait for the next full poll.
#[tokio::test(start_paused = true)]
async fn an_unreadable_webhook_starts_a_poll() {
    let world = World::start("woocommerce", "poll = { every = \"5m\" }", ShopState::default());
    world.calls_in(MINUTE).await;
    world.sell();
    (0..50).for_each(|_| world.webhook(Fact::Dead { reason: "no route".into(), body: Vec::new() }));
    world.calls_in(SECOND).await;
    assert_eq!((world.sold(), world.calls_in(MINUTE).await), (1, 0));
}

// If nothing else happens, the time of the last log entry is from before the units went missing. A poll with that time
// would end no wait, and nobody would be asked for minutes longer.
#[tokio::test(start_paused = true)]
async fn the_poll_for_missing_units_ends_their_wait() {
    let world = World::start("shopify", "poll = { every = \"1h\" }", ShopState::default());
    let questions =
        || world.cluster.read_state(|state| state.data().drifts.of_shop("shop").count());
    world.lose_mugs(10).await;
    assert_eq!((world.calls_in(Duration::from_secs(175)).await, questions()), (1, 0));
    // The poll fails once.
    world.shop.lock().poll_error = Some(ApiError::NotFound(None));
    assert_eq!(world.calls_in(6 * SECOND).await, 1);
    world.shop.lock().poll_error = None;
    assert_eq!((world.calls_in(5 * SECOND).await, questions()), (1, 1));
}

// Each missing unit would make a busy shop list its orders of ten minutes again, while quick polls wait.
#[tokio::test(start_paused = true)]
async fn a_poll_for_missing_units_lists_little_of_woocommerce() {
    let world = World::start("woocommerce", "poll = { every = \"5m\" }", ShopState::default());
    for _ in 0..3 {
        world.calls_in(MINUTE + SECOND).await;
        world.sell();
    }
    world.calls_in(2 * MINUTE).await;
    assert_eq!((world.sold(), std::mem::take(&mut world.shop.lock().listed)), (3, 3));
    world.lose_mugs(13).await;
    assert!(world.calls_in(9 * SECOND).await > 0);
    assert!(world.shop.lock().listed < 3, "{}", world.shop.lock().listed);
}

// The shop would be called as fast as it answers, without end and without a word.
#[tokio::test(start_paused = true)]
async fn endless_pages_are_slowed_given_up_and_named() {
    let world =
        World::start("generic", "", ShopState { next_page: Some(|n| n), ..ShopState::default() });
    // A page that repeats its records is as fruitless as an empty one.
    world.sell();
    assert!(world.calls_in(15 * SECOND).await < 50);
    assert!(world.notes().contains("pages"), "{}", world.notes());
    world.calls_in(3 * MINUTE).await;
    assert_eq!(world.calls_in(4 * MINUTE).await, 0);
    assert!(world.notes().contains("given up"), "{}", world.notes());
    world.shop.lock().next_page = Some(|n| n % 3);
    assert_eq!(world.calls_in(2 * MINUTE).await, 4);
    assert!(world.notes().contains("read before"), "{}", world.notes());
    world.shop.lock().next_page = None;
    assert_eq!((world.calls_in(5 * MINUTE).await, world.notes()), (1, String::new()));
}

// A shop that sells nothing, or that never had webhooks, would be an alarm. One whose webhooks stop would be none.
#[tokio::test(start_paused = true)]
async fn webhooks_that_stop_are_noted() {
    let world = World::start("shopify", "poll = { every = \"30s\" }", ShopState::default());
    let is_noted_after = async |sales: usize| {
        world.calls_in(5 * SECOND).await;
        (0..sales).for_each(|_| world.sell());
        world.calls_in(6 * MINUTE).await;
        world.cluster.metrics.notes.of("shop").contains_key(&ChannelWork::Arrival)
    };
    assert!(!is_noted_after(2).await);
    world.webhook(image(999, world.cluster.now()));
    assert!(!is_noted_after(0).await);
    assert!(!is_noted_after(1).await);
    assert!(is_noted_after(1).await);
    world.webhook(image(999, world.cluster.now()));
    assert!(!is_noted_after(0).await);
}

// Each audit would spend Amazon's few searches on the same first pages, and none would complete.
#[tokio::test(start_paused = true)]
async fn an_audit_resumes_its_orders_after_a_rate_limit() {
    for (limited_for, is_complete) in [(7 * MINUTE, true), (40 * MINUTE, false)] {
        let state = ShopState { next_page: Some(|n| n), poll_time: SECOND, ..ShopState::default() };
        let world = World::start("amazon", "poll = { every = \"0s\" }", state);
        world
            .cluster
            .apply(Command::Audit { channel: Some("shop".into()), event: AuditEvent::Requested });
        assert!(world.calls_in(10 * SECOND).await > 1);
        world.shop.lock().poll_error = Some(ApiError::Limited { wait_ms: 1_000 });
        world.shop.lock().next_page = None;
        world.calls_in(limited_for).await;
        world.shop.lock().poll_error = None;
        world.calls_in(6 * MINUTE).await;
        let audit = world.cluster.read_state(|state| state.data().audits.of(Some("shop")));
        assert_eq!(audit.report.unwrap().orders_until.is_some(), is_complete);
        assert_eq!(world.shop.lock().first_pages, 1);
    }
}
