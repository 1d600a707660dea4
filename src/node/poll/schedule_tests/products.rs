//! When a node learns of products without a webhook, and at what cost.

use parsing::listings::{alone, with_id};
use state::links::catalogue::{CatalogueItem, CatalogueRequest, Presence, Product};

use super::*;
use crate::fakes::FakeCatalogue;

impl World {
    /// A node that has read a catalogue with the listing `old`.
    async fn with_catalogue(kind: &str, clock_behind_ms: u64) -> Self {
        let catalogue =
            Some(FakeCatalogue { has_outlines: kind == "ebay", ..FakeCatalogue::default() });
        let world = Self::start(
            kind,
            "poll = { every = \"1d\" }",
            ShopState { catalogue, clock_behind_ms, ..ShopState::default() },
        );
        world.save("old", 1);
        assert!(world.lists_after("old", MINUTE / 2).await);
        world
    }

    fn in_catalogue<T>(&self, change: impl FnOnce(&mut FakeCatalogue) -> T) -> T {
        change(self.shop.lock().catalogue.as_mut().unwrap())
    }

    fn save(&self, id: &str, quantity: i64) {
        let version = self.cluster.now() - self.shop.lock().clock_behind_ms;
        let item = CatalogueItem { quantity: Some(quantity), ..with_id(id.into()) };
        self.in_catalogue(|all| all.products.insert(id.into(), Product { version, ..alone(item) }));
    }

    fn request_reading(&self) {
        self.cluster
            .apply(Command::Catalogue { channel: "shop".into(), request: CatalogueRequest::Read });
    }

    async fn lists_after(&self, id: &str, time: Duration) -> bool {
        tokio::time::sleep(time).await;
        self.cluster
            .read_state(|state| state.entry_named("shop", id))
            .is_some_and(|entry| entry.presence == Presence::Listed)
    }
}

// A new listing sold unsynced until the daily reading. A shop's clock that is behind must not hide it.
#[tokio::test(start_paused = true)]
async fn a_new_listing_is_known_within_a_minute() {
    for (kind, behind_ms) in
        [("woocommerce", 0), ("woocommerce", 480_000), ("shopify", 0), ("odoo", 90_000)]
    {
        let world = World::with_catalogue(kind, behind_ms).await;
        for minutes in [0, 1, 12] {
            world.calls_in(minutes * MINUTE).await;
            world.save(&minutes.to_string(), 5);
            assert!(world.lists_after(&minutes.to_string(), MINUTE).await, "{kind}, {behind_ms}");
        }
        assert_eq!(world.in_catalogue(|all| (all.readings, all.look_ups)), (1, 0));
    }
}

// Each push would come back as an entry of the log, and be listed by all polls of ten minutes.
#[tokio::test(start_paused = true)]
async fn a_new_quantity_is_no_news() {
    let world = World::with_catalogue("woocommerce", 0).await;
    world.calls_in(MINUTE).await;
    let (index, listed) = (world.cluster.shared().index, world.in_catalogue(|all| all.listed));
    world.save("old", 2);
    world.calls_in(7 * MINUTE).await;
    assert_eq!(world.cluster.shared().index, index);
    assert!((1..=3).contains(&(world.in_catalogue(|all| all.listed) - listed)));
}

// A long import stamps its products with its start, which later polls have passed.
#[tokio::test(start_paused = true)]
async fn a_wide_poll_finds_a_change_that_is_listed_late() {
    let world = World::with_catalogue("odoo", 0).await;
    world.shop.lock().clock_behind_ms = 300_000;
    world.save("late", 1);
    assert!(world.lists_after("late", 11 * MINUTE).await);
    assert!(
        world.cluster.read_state(|state| state.data().catalogues.of("shop").polled)
            > BEGAN + 600_000
    );
}

// A listing that changed after Amazon had made its report was in neither the report nor a poll.
#[tokio::test(start_paused = true)]
async fn the_first_poll_covers_the_age_of_a_report() {
    let world = World::with_catalogue("amazon", 3_600_000).await;
    world.save("changed", 1);
    assert!(world.lists_after("changed", 2 * MINUTE).await);
}

// The pauses of a reading grew to an hour.
#[tokio::test(start_paused = true)]
async fn products_are_read_a_minute_after_an_outage() {
    for kind in ["woocommerce", "walmart"] {
        let world = World::with_catalogue(kind, 0).await;
        world.shop.lock().poll_error = Some(ApiError::Unreachable("502".into()));
        world.save("new", 1);
        if kind == "walmart" {
            world.request_reading();
        }
        assert!(!world.lists_after("new", 20 * MINUTE).await);
        world.shop.lock().poll_error = None;
        assert!(world.lists_after("new", MINUTE).await, "{kind}");
        assert_eq!(world.notes(), "");
    }
}

// A relisted item sold 5 of 0. The search must also end.
#[tokio::test(start_paused = true)]
async fn a_successor_is_found_also_minutes_later() {
    for kind in ["ebay", "walmart"] {
        let world = World::with_catalogue(kind, 0).await;
        world.in_catalogue(|all| all.products.clear());
        world.request_reading();
        assert!(!world.lists_after("old", 7 * MINUTE).await);
        world.save("new", 1);
        assert!(world.lists_after("new", 5 * MINUTE).await, "{kind}");
        world.calls_in(30 * MINUTE).await;
        assert_eq!(world.in_catalogue(|all| all.readings), if kind == "ebay" { 2 } else { 6 });
    }
}

// Single fetches would use up the calls that eBay allows in a day.
#[tokio::test(start_paused = true)]
async fn fetches_are_neither_many_nor_repeated() {
    let world = World::with_catalogue("ebay", 0).await;
    (0..100).for_each(|n| world.save(&n.to_string(), 1));
    assert!(world.lists_after("99", 6 * MINUTE).await);
    world.in_catalogue(|all| all.is_mute = true);
    world.save("odd", 1);
    world.calls_in(20 * MINUTE).await;
    assert_eq!(world.in_catalogue(|all| (all.readings, all.look_ups)), (2, 1));
}

// Polls of products alone would be six requests a minute to an idle shop with the plugin.
#[tokio::test(start_paused = true)]
async fn products_are_seldom_polled_while_the_shop_reports_them() {
    let world = World::with_catalogue("woocommerce", 0).await;
    world.calls_with_events(1).await;
    world.save("new", 1);
    world.calls_with_events(5).await;
    assert!(!world.lists_after("new", SECOND).await);
    world.calls_with_events(5).await;
    assert!(world.lists_after("new", SECOND).await);
}
