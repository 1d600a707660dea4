//! Which quantities of products have their listing read.

use parsing::listings::{alone, with_id};
use state::links::catalogue::{CatalogueFact, CatalogueItem, CatalogueRequest, Product};

use super::*;
use crate::fakes::FakeCatalogue;
use crate::poll::quantities::ProductCall;

fn mug(quantity: i64, version: u64) -> Product {
    let sku = Some("MUG".into());
    let item = CatalogueItem { sku, quantity: Some(quantity), ..with_id("11".into()) };
    Product { version, ..alone(item) }
}

impl World {
    /// A shop that rightly shows 10 mugs.
    async fn with_mugs(kind: &str) -> Self {
        let catalogue =
            Some(FakeCatalogue { has_outlines: kind == "ebay", ..FakeCatalogue::default() });
        let settings = "poll = { every = \"1d\", products = \"20s\" }";
        let world = Self::start(kind, settings, ShopState { catalogue, ..ShopState::default() });
        world.shop.lock().stock.set("MUG", 0);
        let spec = ListingSpec { id: "11".into(), ..ListingSpec::default() };
        world.cluster.apply(Command::List(vec![("MUG".into(), "shop".into(), spec)]));
        world.receive_mugs(10).await;
        world.list_mugs(10, 1);
        world.read_catalogue();
        world.calls_in(MINUTE).await;
        assert_eq!(world.shown(), 10);
        world
    }

    async fn receive_mugs(&self, units: i64) {
        self.cluster.record(&[self.cluster.movement(MovementKind::Receipt, "MUG", units)]);
        self.calls_in(MINUTE).await;
    }

    fn list_mugs(&self, quantity: i64, version: u64) {
        let mut shop = self.shop.lock();
        shop.catalogue.as_mut().unwrap().products.insert("11".into(), mug(quantity, version));
    }

    fn read_catalogue(&self) {
        let request = CatalogueRequest::Read;
        self.cluster.apply(Command::Catalogue { channel: "shop".into(), request });
    }
}

// An old export, or a batch that landed late, stayed on sale until the next drift check.
#[tokio::test(start_paused = true)]
async fn a_wrong_quantity_is_corrected_whichever_call_fetched_it() {
    for kind in ["woocommerce", "shopify", "ebay"] {
        for call in [ProductCall::Changes, ProductCall::Catalogue, ProductCall::LookUp] {
            let world = World::with_mugs(kind).await;
            world.shop.lock().stock.set("MUG", 15);
            world.list_mugs(15, 1);
            match call {
                ProductCall::Changes => world.list_mugs(15, world.cluster.now()),
                ProductCall::Catalogue => world.read_catalogue(),
                ProductCall::LookUp => {
                    let outdated = CatalogueFact::Outdated { id: "11".into() };
                    world.cluster.deliver(Fact::Catalogue(outdated));
                }
            }
            // eBay's daily quota keeps its polls three minutes apart.
            world.calls_in(if kind == "ebay" { 4 * MINUTE } else { MINUTE }).await;
            assert_eq!(world.shown(), 10, "{kind}");
        }
    }
}

// A product's webhook updated only the catalogue, although it has the quantity too.
#[tokio::test(start_paused = true)]
async fn only_an_unexpected_quantity_in_a_product_webhook_is_read() {
    let world = World::with_mugs("shopify").await;
    for quantity in [10, 15] {
        let reads = world.shop.lock().reads;
        world.shop.lock().stock.set("MUG", quantity);
        let changed = CatalogueFact::Changed(mug(quantity, world.cluster.now()));
        world.cluster.deliver(Fact::Catalogue(changed));
        world.calls_in(10 * SECOND).await;
        assert_eq!(world.shop.lock().reads > reads, quantity != 10);
        assert_eq!(world.shown(), 10);
    }
}

// A batch that had timed out put a sold-out product on sale again, after the last reading that the timeout causes.
#[tokio::test(start_paused = true)]
async fn a_batch_that_lands_after_a_newer_push_is_corrected() {
    let world = World::with_mugs("woocommerce").await;
    tokio::spawn(world.cluster.clone().tick());
    world.shop.lock().stalls = true;
    world.receive_mugs(2).await;
    world.cluster.record(&[world.cluster.movement(MovementKind::Sale, "MUG", 12)]);
    world.calls_in(MINUTE).await;
    assert_eq!(world.shown(), 0);
    let late = world.shop.lock().stalled[0].quantity;
    world.shop.lock().stock.set("MUG", late);
    world.list_mugs(late, world.cluster.now());
    world.calls_in(MINUTE).await;
    assert_eq!((late, world.shown()), (12, 0));
    assert!(world.cluster.read_state(|state| state.data().drifts.by_listing.entries().is_empty()));
}

// The state ignores a report that is older than the last webhook.
#[tokio::test(start_paused = true)]
async fn a_quantity_with_an_older_time_is_read_too() {
    let world = World::with_mugs("woocommerce").await;
    let (listing, version) = ("11".into(), world.cluster.now() + 1_000);
    world.cluster.deliver(Fact::Shown {
        listing,
        sku: None,
        location: None,
        quantity: 10,
        version,
    });
    world.shop.lock().stock.set("MUG", 15);
    world.list_mugs(15, version - 1_000);
    world.calls_in(MINUTE).await;
    assert_eq!(world.shown(), 10);
}

// A cached page must not take units off sale.
#[tokio::test(start_paused = true)]
async fn an_outdated_quantity_costs_one_reading() {
    let world = World::with_mugs("woocommerce").await;
    let (pushes, reads) = (world.shop.sent().len(), world.shop.lock().reads);
    world.list_mugs(3, 1);
    world.read_catalogue();
    world.calls_in(2 * MINUTE).await;
    assert_eq!(world.shop.lock().reads, reads + 1);
    assert_eq!(world.shop.sent().len(), pushes);
}

// Each push would cost a reading, and so would each page that a push overtakes.
#[tokio::test(start_paused = true)]
async fn the_echo_of_a_push_commits_nothing() {
    let world = World::with_mugs("woocommerce").await;
    let channel = toml::from_str("name = \"shop\"\nkind = \"woocommerce\"").unwrap();
    let (poller, _inbox) = world.cluster.poller(channel, Box::new(world.shop.clone()));
    let baseline = poller.baseline(ProductCall::Catalogue);
    world.receive_mugs(2).await;
    for (quantity, is_echo) in [(10, true), (12, true), (11, false)] {
        let index = world.cluster.shared().index;
        poller.compare_quantities(&baseline, &[mug(quantity, 1)]).await;
        assert_eq!(world.cluster.shared().index == index, is_echo, "{quantity}");
    }
}
