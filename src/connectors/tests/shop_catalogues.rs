//! Promise: the catalogues of Shopify and `WooCommerce` are read whole, and their listings can be pushed to.
#![allow(clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::shopify::sign::WebhookTopic;
use marketplace::{Label, ShopItem, ShopKind, ShopOptions, SimulatedShop};
use parsing::catalogue::{CataloguePage, LookupResult};
use serde_json::{Value, json};
use types::catalogue::{CatalogueFact, CatalogueItem, Product, Tracking};
use types::fact::Fact;

use super::channel;
use crate::api::ApiError;
use crate::settings::ChannelConfig;
use crate::{OfferAddress, OrderSource, QuantityRow};

const OWN_PLACE: &str = "gid://shopify/Location/24826418";

fn source_at(fake: &Fake, kind: &str, keys: &str) -> Box<dyn OrderSource> {
    let api = format!("api = {{ base_url = \"{}\", {keys} }}", fake.url);
    let lines =
        format!("name = \"shop\"\nkind = \"{kind}\"\nsecrets = [\"a-secret-of-the-test\"]\n{api}");
    channel(&lines).source().unwrap()
}

/// A simulated shop, its client, and the receiver of its webhooks.
struct UntidyShop {
    shop: SimulatedShop,
    channel: ChannelConfig,
    source: Box<dyn OrderSource>,
    receiver: Fake,
}

impl UntidyShop {
    /// A mug with another SKU text, a cap, two variations of the product 4, an untracked e-book, and `more` items.
    async fn start(kind: ShopKind, more: u64, change: impl FnOnce(&mut ShopOptions)) -> Self {
        let receiver = Fake::always(200, "{}").await;
        let named = ["MUG", "CAP", "TEE-S", "TEE-M", "EBOOK"].map(String::from).into_iter();
        let skus = named.chain((0..more).map(|nth| format!("ITEM-{nth}")));
        let mug = Label {
            sku: "mug 01".into(),
            name: "Кружка <b>\"XL\"</b>".into(),
            barcode: "2000000000015".into(),
            picture: "https://shop.example/mug.png".into(),
            cost: "12.5".into(),
        };
        let mut options = ShopOptions {
            items: skus
                .zip(11..)
                .map(|(sku, listing)| ShopItem { sku, listing, units: 5 })
                .collect(),
            labels: [(11, mug), (14, Label::new(""))].into(),
            parents: [(13, 4), (14, 4)].into(),
            unmanaged: [15].into(),
            topics: WebhookTopic::ALL.into(),
            targets: vec![receiver.url.clone()],
            feed_after: Duration::from_millis(20),
            ..ShopOptions::new("shop", kind)
        };
        change(&mut options);
        let shop = SimulatedShop::start(options).await.unwrap();
        shop.subscribed().await;
        let channel = channel(&marketplace::connect::shop_config(&shop, ""));
        Self { source: channel.source().unwrap(), shop, channel, receiver }
    }

    async fn found(&self, id: &str) -> Product {
        match self.source.look_up(id).await.unwrap() {
            LookupResult::Found(product) => product,
            other => panic!("{id}: {other:?}"),
        }
    }

    async fn push(&self, item: &CatalogueItem, quantity: i64) {
        let (listing, settings) = (item.spec.id.clone(), item.spec.settings.clone());
        let place =
            OfferAddress { sku: listing.clone(), listing, location: OWN_PLACE.into(), settings };
        let row = QuantityRow { place, quantity, from: item.quantity.unwrap(), is_relative: false };
        self.channel.target().unwrap().set(&[row], &item.spec.id).await.unwrap();
    }

    /// The news in all webhooks so far.
    async fn news(&self) -> Vec<CatalogueFact> {
        self.shop.drained().await;
        let facts = self.receiver.asked().into_iter().filter_map(|sent| {
            let topic =
                [sent.header("x-shopify-topic"), sent.header("x-wc-webhook-topic")].concat();
            crate::reparse(&self.channel, &topic, &sent.body)
        });
        let news = |fact| if let Fact::Catalogue(news) = fact { Some(news) } else { None };
        facts.flatten().filter_map(news).collect()
    }
}

/// Reads a catalogue. `between` runs after each page.
async fn read(
    source: &dyn OrderSource,
    mut between: impl FnMut(&CataloguePage),
) -> Result<Vec<CatalogueItem>, ApiError> {
    let (mut items, mut next) = (Vec::new(), None);
    loop {
        let page = source.catalogue(next.as_deref()).await?.unwrap();
        between(&page);
        items.extend(page.products.into_iter().flat_map(|product| product.items));
        next = page.next;
        if next.is_none() {
            return Ok(items);
        }
        tokio::time::sleep(Duration::from_millis(page.wait_ms / 100)).await;
    }
}

fn with_sku<'a>(items: &'a [CatalogueItem], sku: &str) -> &'a CatalogueItem {
    items.iter().find(|item| item.sku.as_deref() == Some(sku)).unwrap()
}

// A link is made from what the catalogue says. With a wrong or an old id, its pushes would reach no listing.
#[tokio::test]
async fn an_untidy_catalogue_is_read_followed_and_pushed_to() {
    for kind in [ShopKind::Shopify, ShopKind::WooCommerce] {
        let untidy = UntidyShop::start(kind, 0, |_| {}).await;
        let UntidyShop { shop, source, .. } = &untidy;
        let items =
            read(source.as_ref(), |page| assert!(page.unreadable.is_empty())).await.unwrap();
        let (mug, tee) = (with_sku(&items, "mug 01"), with_sku(&items, ""));
        let label = shop.product("MUG").unwrap().1.label;
        let texts = mug.description.clone();
        assert_eq!(
            [texts.name, texts.barcode, texts.picture],
            [label.name, label.barcode, label.picture].map(Some)
        );
        assert_eq!(
            (items.len(), &with_sku(&items, "EBOOK").tracking),
            (5, &Some(Tracking::Untracked))
        );
        for id in mug.spec.ids() {
            assert_eq!(untidy.found(id).await.items, std::slice::from_ref(mug), "{id}");
        }
        let product = untidy.found(&untidy.found(&tee.spec.id).await.id.unwrap()).await;
        assert_eq!((product.is_whole, product.items.len()), (true, 2));
        untidy.push(tee, 3).await;
        assert_eq!(shop.available("TEE-M"), Some(3));
        assert_eq!(source.look_up("mug 01").await, Ok(LookupResult::Unknown));

        let (order, old_product) =
            (shop.sell_one("MUG", 2).unwrap(), untidy.found(&mug.spec.id).await.id);
        shop.rename("CAP", "HAT").unwrap();
        shop.set_tracked("EBOOK", true).unwrap();
        shop.remake("MUG", 7).unwrap();
        shop.cancel(order).unwrap();
        let news = untidy.news().await;
        assert!(news.contains(&CatalogueFact::Deleted { id: old_product.unwrap() }), "{news:?}");
        let changed = news.into_iter().filter_map(|news| match news {
            CatalogueFact::Changed(product) => Some(product.items),
            _ => None,
        });
        let changed: Vec<_> = changed.flatten().collect();
        assert_eq!(with_sku(&changed, "HAT").spec.id, with_sku(&items, "CAP").spec.id);
        assert!(changed.iter().any(
            |item| item.sku.as_deref() == Some("EBOOK") && item.tracking == Some(Tracking::Own)
        ));
        assert_eq!(source.look_up(&mug.spec.id).await, Ok(LookupResult::Deleted));
        let remade = &untidy.found(&with_sku(&changed, "mug 01").spec.id).await.items[0];
        untidy.push(mug, 1).await;
        assert_eq!(
            (remade.quantity, shop.available("MUG")),
            (Some(7), Some(7)),
            "the old ids reach nothing"
        );
        untidy.push(remade, 4).await;
        assert_eq!(shop.available("MUG"), Some(4));
    }
}

// A page that ended between a variant and its levels, or a cursor that cannot be repeated, would lose listings or places.
#[tokio::test]
async fn shopifys_file_is_downloaded_once_and_resumed_anywhere() {
    let untidy =
        UntidyShop::start(ShopKind::Shopify, 1_000, |options| options.add_place("7").unwrap())
            .await;
    let mut last = None;
    let items =
        read(&*untidy.source, |page| last = page.next.clone().or(last.take())).await.unwrap();
    assert_eq!(items.len(), 1_005);
    assert!(items.iter().all(|item| item.places == ["gid://shopify/Location/7", OWN_PLACE]));
    let again = untidy.source.catalogue(last.as_deref()).await.unwrap().unwrap();
    assert!(again.products.iter().flat_map(|product| &product.items).eq(&items[1_000..]));
}

// A product that is called whole while it lacks variants would have each of them fetched by itself.
#[tokio::test]
async fn a_large_product_is_fetched_whole() {
    for (kind, id) in [(ShopKind::Shopify, "gid://shopify/Product/4"), (ShopKind::WooCommerce, "4")]
    {
        let as_variations =
            |options: &mut ShopOptions| options.parents.extend((16..116).map(|id| (id, 4)));
        let product = UntidyShop::start(kind, 100, as_variations).await.found(id).await;
        assert_eq!((product.is_whole, product.items.len()), (true, 102));
    }
}

fn variant_line(id: u64, padding: usize) -> String {
    let gid = |kind: &str| format!("gid://shopify/{kind}/{id}");
    let line = json!({"id": gid("ProductVariant"), "title": " ".repeat(padding), "product": {"id": gid("Product")},
        "inventoryItem": {"id": gid("InventoryItem"), "tracked": true}});
    format!(
        "{line}\n{}\n",
        json!({"location": {"id": gid("Location")}, "__parentId": gid("ProductVariant")})
    )
}

/// A store whose bulk operation is in this state. Its host of files knows no ranges.
async fn store_with(progress: Value, file: String) -> (Fake, Box<dyn OrderSource>) {
    let url = Arc::new(OnceLock::<String>::new());
    let own = Arc::clone(&url);
    let fake = Fake::start(move |asked: FakeRequest| {
        let started = json!({"bulkOperation": {"id": "1"}});
        let response =
            json!({"data": {"bulkOperation": progress, "bulkOperationRunQuery": started}});
        let response = response.to_string().replace("OWN", own.get().unwrap());
        std::future::ready(reply_with(
            200,
            if asked.method == "GET" { file.clone() } else { response },
        ))
    })
    .await;
    url.set(fake.url.clone()).unwrap();
    let source = source_at(&fake, "shopify", "token = \"shpat_12345\"");
    (fake, source)
}

// The file comes from another host. It must get no token, and one odd line of it must not stop the others.
#[tokio::test]
async fn shopifys_file_is_read_with_care() {
    let done = |url: Value| json!({"status": "COMPLETED", "url": url});
    let file = (1..=12).map(|id| variant_line(id, 200_000)).collect::<String>()
        + "{\"id\":\n"
        + &variant_line(13, 0);
    let (fake, source) = store_with(done(json!("OWN/file?Signature=s")), file).await;
    let mut pages = Vec::new();
    let items = read(&*source, |page| pages.push(page.clone())).await.unwrap();
    assert!(items.len() == 13 && items.iter().all(|item| item.places.len() == 1));
    assert_eq!(pages.iter().flat_map(|page| &page.unreadable).count(), 1);
    let downloads: Vec<_> =
        fake.asked().into_iter().filter(|asked| asked.method == "GET").collect();
    assert!(downloads.len() == 1 && downloads[0].header("x-shopify-access-token").is_empty());
    let again = source.catalogue(pages[1].next.as_deref()).await.unwrap().unwrap();
    assert_eq!(again.products[0], pages[2].products[0]);

    assert_eq!(
        read(&*store_with(done(Value::Null), String::new()).await.1, |_| {}).await,
        Ok(Vec::new())
    );
    for (progress, file, reason) in [
        (
            json!({"status": "FAILED", "errorCode": "ACCESS_DENIED"}),
            String::new(),
            "read_inventory",
        ),
        (json!({"status": "FAILED", "errorCode": "TIMEOUT"}), String::new(), "TIMEOUT"),
        (done(json!("OWN/file")), variant_line(1, 3 << 20), "longer than"),
    ] {
        let (_fake, source) = store_with(progress, file).await;
        let error = read(&*source, |_| {}).await.unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

// No scope gives an app access to bulk queries.
#[tokio::test]
async fn denied_bulk_access_names_its_setting() {
    let denied = r#"{"errors":[{"message":"Denied.","extensions":{"code":"ACCESS_DENIED"}}]}"#;
    let fake = Fake::always(200, denied).await;
    let source = source_at(&fake, "shopify", "token = \"shpat_12345\"");
    let error = read(&*source, |_| {}).await.unwrap_err().to_string();
    assert!(error.contains("Denied.") && error.contains("Allow bulk queries"), "{error}");
    assert!(!error.contains("scope"), "{error}");
}

// Pages are counted from the front, so products that are deleted during a reading would hide others.
#[tokio::test]
async fn woocommerce_skips_nothing_while_products_are_deleted() {
    let untidy = UntidyShop::start(ShopKind::WooCommerce, 330, |_| {}).await;
    let mut pages = 0;
    let delete = |_: &CataloguePage| {
        pages += 1;
        if pages == 2 {
            for nth in 0..130 {
                untidy.shop.delete_product(&format!("ITEM-{nth}")).unwrap();
            }
        }
    };
    let items = read(&*untidy.source, delete).await.unwrap();
    let ids: BTreeSet<_> = items.iter().map(|item| &item.spec.id).collect();
    assert_eq!((ids.len(), items.len()), (335, 335));
}

// Answers of WooCommerce 10.5. Older stores lack the list of all variations, and must give the same listings.
#[tokio::test]
async fn a_recorded_catalogue_of_woocommerce_is_read() {
    let recorded =
        include_str!("../woocommerce/parser/tests/recorded/woocommerce-10-catalogue.json");
    for is_old in [false, true] {
        let fake = Fake::start(move |asked: FakeRequest| {
            let recorded: Value = serde_json::from_str(recorded).unwrap();
            let (path, query) = asked.target.split_once('?').unwrap();
            let rows = |list: &str, is_wanted: &dyn Fn(&Value) -> bool| {
                let rows = recorded[list].as_array().unwrap().iter().filter(|row| is_wanted(row));
                reply_with(200, rows.cloned().collect::<Value>().to_string())
            };
            std::future::ready(match path.split('/').skip(4).collect::<Vec<_>>()[..] {
                ["products"] => rows("products", &|row| {
                    !query.contains("type=variable") || row["type"] == "variable"
                }),
                ["products", id, "variations"] => {
                    rows("variations", &|row| row["parent_id"] == id.parse::<u64>().unwrap())
                }
                ["variations"] if !is_old => rows("variations", &|_| true),
                _ => reply_with(404, r#"{"code":"rest_no_route","message":"No route"}"#),
            })
        })
        .await;
        let source = source_at(
            &fake,
            "woocommerce",
            "consumer_key = \"ck_12345\", consumer_secret = \"cs_12345\"",
        );
        let items = read(&*source, |page| assert!(page.unreadable.is_empty())).await.unwrap();
        let ids: BTreeSet<u64> = items.iter().map(|item| item.spec.id.parse().unwrap()).collect();
        assert!(
            ids.into_iter().eq((10..=21).chain(25..=35)),
            "22 to 24 are external, grouped and variable"
        );
        let told = |id: &str| {
            let item = items.iter().find(|item| item.spec.id == id).unwrap().clone();
            let (texts, parent) = (item.description, item.spec.settings.get("parent_id"));
            json!([item.sku, texts.name, texts.barcode, parent, item.quantity, item.tracking])
        };
        assert_eq!(
            told("10"),
            json!(["MUG-01", "Mug, \"large\"", "2000000000015", null, 97, "Own"])
        );
        assert_eq!(told("21"), json!(["EBOOK", "EBOOK", "", null, null, "Untracked"]));
        assert_eq!(told("26"), json!(["TEE-M", "TEE - M", "2000000000022", "24", 12, "Own"]));
        assert_eq!(told("29"), json!(["CAP-RED", "CAP - RED", "", "28", null, {"Parent": "28"}]));
        assert_eq!(told("35"), json!(["", "MIX - NOSKUOWN", "", "31", 2, "Own"]));
        assert_eq!(
            source.look_up("10").await,
            Err(ApiError::NotFound(Some("No route".into()))),
            "a missing API deletes nothing"
        );
    }
}
