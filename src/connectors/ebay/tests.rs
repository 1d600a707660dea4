//! Both APIs of one account, against the simulated eBay and against answers that it does not give.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::collections::BTreeMap;

use marketplace::fake::{Fake, FakeRequest, reply_with};
use marketplace::{Label, ShopItem, ShopKind, ShopOptions, SimulatedShop};
use parsing::ParseResult;
use parsing::catalogue::LookupResult;
use types::catalogue::{CatalogueItem, ListingSpec};
use types::fact::Fact;

use super::quantities::{EbayClient, GET};
use super::{Ebay, EbaySettings};
use crate::source::OrderSource;
use crate::{OfferAddress, PushError, QuantityApi as _, QuantityRow, RowOutcome};

fn clients(url: &str, options: &ShopOptions) -> (Box<dyn OrderSource>, EbayClient) {
    let ebay = || {
        Ebay::new(&EbaySettings {
            base_url: url.into(),
            token_url: format!("{url}/identity/v1/oauth2/token"),
            client_id: options.api_id.clone(),
            client_secret: options.api_secret.as_str().into(),
            refresh_token: Some(options.refresh_token.as_str().into()),
        })
    };
    (Box::new(super::source::EbaySource(ebay().unwrap())), EbayClient::of(ebay().unwrap(), 25))
}

/// The SKU of each item is `G` and its listing id. 1 and the variations of 10 are of the Inventory API. The variations of
/// 20 and all others are of Seller Hub: 2 has the SKU of 1, 3 and 22 have none, and 21 has markup.
async fn shop(
    more: u64,
    change: impl FnOnce(&mut ShopOptions),
) -> (SimulatedShop, Box<dyn OrderSource>, EbayClient) {
    let mut options = ShopOptions::new("ebay", ShopKind::Ebay);
    let listings = [1, 2, 3, 4, 5, 11, 12, 21, 22].into_iter().chain(100..100 + more);
    let item = |listing| ShopItem { sku: format!("G{listing}"), listing, units: 9 };
    options.items = listings.map(item).collect();
    options.parents = [(11, 10), (12, 10), (21, 20), (22, 20)].into();
    options.ebay.seller_hub = [4, 5].into_iter().chain(100..100 + more).collect();
    let (name, picture) = ("<b>Чашка</b> & 杯".into(), "https://i.example/1.jpg?a&b".into());
    let marked = Label {
        sku: "A&<B>".into(),
        name,
        barcode: "4006381333931".into(),
        picture,
        ..Label::default()
    };
    let labels = [(2, Label::new("G1")), (3, Label::default()), (22, Label::default())];
    options.labels = labels.into_iter().chain([(21, marked)]).collect();
    change(&mut options);
    let shop = SimulatedShop::start(options).await.unwrap();
    let (source, client) = clients(&shop.url(), shop.options());
    (shop, source, client)
}

/// The listings by id. None is there twice.
async fn catalogue(source: &dyn OrderSource) -> BTreeMap<String, CatalogueItem> {
    let (mut all, mut next) = (BTreeMap::new(), None);
    loop {
        let page = source.catalogue(next.as_deref()).await.unwrap().unwrap();
        assert_eq!(page.unreadable, [""; 0]);
        for item in page.products.into_iter().flat_map(|product| product.items) {
            assert_eq!(all.insert(item.spec.id.clone(), item), None);
        }
        next = page.next;
        if next.is_none() {
            return all;
        }
    }
}

fn row(spec: &ListingSpec, from: i64, quantity: i64) -> QuantityRow {
    let (listing, settings) = (spec.id.clone(), spec.settings.clone());
    QuantityRow {
        is_relative: false,
        place: OfferAddress { listing, settings, ..OfferAddress::default() },
        from,
        quantity,
    }
}

/// A row of a listing of Seller Hub that was mapped by hand.
fn hub(id: &str, from: i64, quantity: i64) -> QuantityRow {
    let settings = [("api".into(), "trading".into())].into();
    row(&ListingSpec { id: id.into(), settings }, from, quantity)
}

/// A listing that both APIs list would get two shares. An id that order lines do not have would leave them to their SKU.
#[tokio::test]
async fn each_listing_of_the_catalogue_is_sold_and_set_by_its_ids() {
    let (shop, source, client) = shop(0, |_| {}).await;
    let all = catalogue(&*source).await;
    let ids = ["G1", "2", "3", "4", "5", "G11", "G12", "20[Style=21]", "20[Style=22]"];
    assert_eq!(all.len(), ids.len());
    let marked = &all["20[Style=21]"];
    assert_eq!((marked.sku.as_deref(), all["3"].sku.as_deref()), (Some("A&<B>"), Some("")));
    let expected =
        ["<b>Чашка</b> & 杯 - 21", "4006381333931", "https://i.example/1.jpg?a&b"].map(Some);
    assert_eq!(
        marked.description,
        parsing::catalogue::description(expected[0], expected[1], expected[2])
    );
    assert_eq!(all["G1"].description.barcode.as_deref(), Some(""));
    let (mut rows, mut shown) = (Vec::new(), BTreeMap::new());
    for ((item, id), quantity) in shop.options().items.iter().zip(ids).zip(10..) {
        let order = shop.order_name(shop.sell_one(&item.sku, 2).unwrap()).unwrap();
        let parse_result = source.order(&order).await.unwrap().unwrap().understood;
        let ParseResult::Facts(facts) = parse_result else { panic!("{parse_result:?}") };
        let Fact::Image { lines, .. } = &facts[0] else { panic!("{facts:?}") };
        let (named, spec) = (lines[0].listing.as_deref().unwrap(), &all[id].spec);
        let owners = all.values().filter(|one| one.spec.ids().any(|id| id == named));
        assert_eq!(owners.map(|one| &one.spec).collect::<Vec<_>>(), [spec]);
        for id in [named, id] {
            let Ok(LookupResult::Found(found)) = source.look_up(id).await else { panic!("{id}") };
            assert_eq!((&found.items[0].spec, found.items[0].quantity), (spec, Some(7)));
        }
        assert_eq!(marketplace::connect::shop_listing(&shop, item).0, id);
        rows.push(row(spec, 7, quantity));
        shown.insert(item.sku.clone(), quantity);
    }
    // Neither the id of a variation nor that of a listing depends on its SKU.
    shop.rename("G21", "NEW").unwrap();
    shop.rename("G4", "NEWER").unwrap();
    assert_eq!(client.set(&rows, "a").await.unwrap().value, vec![RowOutcome::Confirmed; 9]);
    assert_eq!(shop.shown(), shown);
    let read = client.read(&crate::compared::addresses(&rows)).await.unwrap().value;
    assert_eq!(read, (10..19).map(Some).collect::<Vec<_>>());
}

/// A listing that counts as deleted loses its link.
#[tokio::test]
async fn only_what_ebay_no_longer_has_is_deleted() {
    let (shop, source, client) = shop(0, |options| options.ebay.out_of_stock_control = false).await;
    for sku in ["G3", "G12", "G22"] {
        shop.delete_product(sku).unwrap();
    }
    shop.sell(&[("G1", 9), ("G5", 9)]).unwrap();
    shop.remake("G2", 3).unwrap();
    for id in ["2", "3", "5", "G12", "20[Style=22]"] {
        assert_eq!(source.look_up(id).await, Ok(LookupResult::Deleted), "{id}");
    }
    // An inventory item whose listing has ended, and the label of a listing of Seller Hub.
    for id in ["G1", "1", "G4"] {
        assert_eq!(source.look_up(id).await, Ok(LookupResult::Unknown), "{id}");
    }
    assert_eq!(
        catalogue(&*source).await.keys().collect::<Vec<_>>(),
        ["20[Style=21]", "23", "4", "G11"]
    );
    let places = ["3", "5", "20[Style=22]", "23"].map(|id| hub(id, 0, 0).place);
    assert_eq!(client.read(&places).await.unwrap().value, [None, None, None, Some(3)]);
}

/// An application has 5,000 calls of the Trading API a day.
#[tokio::test]
async fn many_listings_take_few_calls() {
    let (shop, source, client) = shop(420, |_| {}).await;
    let mut calls = 0;
    let mut made = || shop.calls().len() - std::mem::replace(&mut calls, shop.calls().len());
    let all = catalogue(&*source).await;
    let first = made();
    assert_eq!((all.len(), catalogue(&*source).await.len()), (429, 429));
    // The token and three offers are not asked for again.
    assert!(first < 32 && made() == first - 4, "{first}");
    let rows: Vec<_> = (100..108).map(|id| row(&all[&id.to_string()].spec, 9, 4)).collect();
    client.read(&crate::compared::addresses(&rows)).await.unwrap();
    assert_eq!(made(), 2);
    assert_eq!(client.set(&rows, "a").await.unwrap().value, vec![RowOutcome::Confirmed; 8]);
    assert_eq!((made(), client.calls().rows_max, client.calls().calls_a_set), (4, 4, 5));
    assert_eq!(client.set(&[hub("100", 4, 4)], "b").await.unwrap().value, [RowOutcome::Confirmed]);
    assert_eq!(made(), 1);
}

/// The errors of a call do not name their rows. A sale that is not reported yet must not be offered again.
#[tokio::test]
async fn each_row_of_seller_hub_has_its_own_outcome() {
    let (shop, _, client) = shop(1, |options| {
        options.ebay.out_of_stock_control = false;
        options.ebay.selling_limit = Some(50);
    })
    .await;
    shop.sell_one("G2", 2).unwrap();
    let rows =
        [("1", 3), ("2", 5), ("3", 0), ("4", 51), ("20", 1), ("TEE", 1), ("100", 1), ("6", 1)];
    let outcomes = client.set(&rows.map(|(id, units)| hub(id, 9, units)), "a").await.unwrap().value;
    let expected = [
        "Failed 21919474",
        "Followed read: 7, quantity: 3",
        "Confirmed ",
        "Failed selling limit",
        "Failed 20[Style=21]",
        "Failed item number",
        "Confirmed ",
        "Failed does not know",
    ];
    for (outcome, expected) in outcomes.iter().zip(expected) {
        let (outcome, (kind, reason)) = (format!("{outcome:?}"), expected.split_once(' ').unwrap());
        assert!(outcome.starts_with(kind) && outcome.contains(reason), "{outcome}");
    }
    assert_eq!(["G2", "G3", "G4", "G100"].map(|sku| shop.available(sku).unwrap()), [3, 0, 9, 1]);
    // eBay refuses a token with the status 200. Only one that is not new is replaced.
    shop.expire_tokens();
    let rows = [hub("100", 1, 2)];
    assert!(matches!(client.set(&rows, "b").await, Err(PushError::Unauthorised(_))));
    tokio::time::pause();
    tokio::time::advance(std::time::Duration::from_secs(61)).await;
    tokio::time::resume();
    // The shop closes idle connections meanwhile.
    tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    assert_eq!(client.set(&rows, "c").await.unwrap().value, [RowOutcome::Confirmed]);
}

/// An eBay that answers a call of the Trading API with these elements. Its Inventory API refuses all SKUs.
async fn answering(
    response: impl Fn(&str, &str) -> String + Clone + Send + 'static,
) -> (Fake, Box<dyn OrderSource>, EbayClient) {
    let fake = Fake::start(move |asked: FakeRequest| {
        std::future::ready(match asked.header("x-ebay-api-call-name") {
            "" if asked.target == GET => reply_with(400, r#"{"errors":[{"errorId":25707}]}"#),
            "" => reply_with(200, r#"{"access_token":"t","total":1}"#),
            name => {
                let fields = response(name, &String::from_utf8_lossy(&asked.body));
                reply_with(200, format!("<R>{fields}</R>"))
            }
        })
    })
    .await;
    let (source, client) = clients(&fake.url, &ShopOptions::new("ebay", ShopKind::Ebay));
    (fake, source, client)
}

const ITEM: &str = "<Item><ItemID>7</ItemID><SKU>S</SKU><Site>UK</Site><Quantity>13</Quantity>\
    <InventoryTrackingMethod>SKU</InventoryTrackingMethod><Seller><UserID>other</UserID></Seller>\
    <SellingStatus><QuantitySold>8</QuantitySold></SellingStatus></Item>";

/// A unit that is sold between the reading and the revision would be on sale again.
#[tokio::test]
async fn a_sale_during_a_push_is_taken_off_again() {
    let (fake, source, client) = answering(|name, body| match name {
        "GetItem" => format!("<Ack>Success</Ack>{ITEM}"),
        "GetUser" => "<Ack>Success</Ack><User><UserID>own</UserID></User>".into(),
        _ => format!(
            "<Ack>Success</Ack><InventoryStatus><SKU>S</SKU><ItemID>7</ItemID><Quantity>{}</Quantity></InventoryStatus>",
            9 + if body.contains(">3<") { 3 } else { 2 }
        ),
    })
    .await;
    let outcomes = client.set(&[hub("7", 5, 3)], "a").await.unwrap().value;
    assert_eq!(outcomes, [RowOutcome::Followed { read: 4, quantity: 2 }]);
    assert_eq!(client.sold(&hub("7", 5, 3).place), Some(9));
    let last = fake.asked().pop().unwrap();
    assert!(
        String::from_utf8_lossy(&last.body).contains("<SKU>S</SKU><ItemID>7</ItemID><Quantity>2<")
    );
    assert_eq!(last.header("x-ebay-api-siteid"), "3");
    assert_eq!(source.look_up("7").await, Ok(LookupResult::Unknown), "it is another seller's");
}

/// A row that may have been set must be read. One that is given up gets no further quantity.
#[tokio::test]
async fn answers_to_a_revision_are_taken_for_what_they_are() {
    let error = |ack: &str, code: u64, more: &str| {
        format!("<Ack>{ack}</Ack><Errors><ErrorCode>{code}</ErrorCode>{more}</Errors>")
    };
    for (response, expected) in [
        (error("Warning", 21_917_092, "<SeverityCode>Warning</SeverityCode>"), "Confirmed"),
        (
            error("Failure", 10_007, "<ErrorClassification>SystemError</ErrorClassification>"),
            "Unknown",
        ),
        (error("Failure", 518, ""), "Held"),
        (error("Failure", 1, "<LongMessage>revised too often</LongMessage>"), "Held"),
        (error("Failure", 21_916_750, "<LongMessage>revise an ended item</LongMessage>"), "Failed"),
        (error("Failure", 21_916_799, ""), "Refused"),
        ("<Ack>Failure</Ack>".into(), "Unknown"),
        ("<p>".into(), "Unknown"),
    ] {
        let (_fake, _, client) = answering(move |name, _| {
            if name == "GetItem" { format!("<Ack>Success</Ack>{ITEM}") } else { response.clone() }
        })
        .await;
        let outcome = client.set(&[hub("7", 5, 3)], "a").await.unwrap().value.remove(0);
        assert!(format!("{outcome:?}").starts_with(expected), "{expected}: {outcome:?}");
    }
}

/// A page of many variations may exceed the limits, and one odd listing must not hide the others.
#[tokio::test]
async fn a_page_that_is_too_large_is_read_in_smaller_ones() {
    let (_fake, source, _) = answering(|_, body| {
        if body.contains("<EntriesPerPage>200<") {
            return "<a/>".repeat(200_000);
        }
        let auction = ITEM.replace("<Site>", "<ListingType>Chinese</ListingType><Site>");
        let other = ITEM.replace(">7<", ">8<").replace(">S<", ">T<");
        let has_more = body.contains("<PageNumber>1<");
        format!(
            "<Ack>Success</Ack><HasMoreItems>{has_more}</HasMoreItems>\
             <ItemArray><Item/>{auction}{ITEM}{other}</ItemArray>"
        )
    })
    .await;
    let page = source.catalogue(None).await.unwrap().unwrap();
    assert_eq!((page.products.len(), page.unreadable.len()), (2, 1));
    assert_eq!(page.products[0].items[0].quantity, Some(5));
    assert_eq!(source.catalogue(Some(&page.next.unwrap())).await.unwrap().unwrap().next, None);
}
