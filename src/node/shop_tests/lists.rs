//! Tests readings from a channel's list of quantities.

use super::*;

fn addresses(shop: &SimulatedShop) -> Vec<OfferAddress> {
    shop.options().items.iter().map(|item| place(shop, &item.sku)).collect()
}

/// If reserved units counted as shown, each open order would look like drift.
#[tokio::test]
async fn the_list_of_walmart_agrees_with_single_readings() {
    let shop = open(ShopKind::Walmart, |_| {}).await;
    let (client, mut all) = (connect(&shop), addresses(&shop));
    all.push(OfferAddress { listing: "GONE".into(), ..place(&shop, "CAP") });
    shop.sell(&[("MUG", 2)]).unwrap();
    let listed = client.read_list(&all, None).await.unwrap();
    assert_eq!(listed, [Some(5), Some(3), Some(5), None]);
    assert_eq!(client.read(&all).await.unwrap().value, listed);
    shop.shutdown().await;
}

/// Otherwise the units of a receipt would count as sold.
#[tokio::test]
async fn a_list_that_lags_stands_for_the_last_push() {
    let lag = Duration::from_secs(600);
    let shop = open(ShopKind::Walmart, |options| options.reading_lag = lag).await;
    let (client, all) = (connect(&shop), addresses(&shop));
    set(&*client, &rows(&shop, 5, 50), "a").await.unwrap();
    assert_eq!(client.read_list(&all, None).await.unwrap(), [Some(50); 3]);
    assert_eq!(connect(&shop).read_list(&all, None).await.unwrap(), [Some(5); 3]);
    shop.shutdown().await;
}

#[tokio::test]
async fn one_call_finds_an_unpaid_purchase_in_seller_hub() {
    let shop = open(ShopKind::Ebay, |options| {
        let item = |listing| ShopItem { sku: format!("SKU-{listing}"), listing, units: 3 };
        options.items = (201..=210).map(item).collect();
        options.parents.clear();
        options.ebay.seller_hub = (201..=210).collect();
        options.ebay.immediate_payment = false;
    })
    .await;
    let (client, all) = (connect(&shop), addresses(&shop));
    assert_eq!(client.read_list(&all, None).await.unwrap(), [Some(3); 10]);
    shop.sell(&[("SKU-201", 1)]).unwrap();
    for since_ms in [None, Some(runtime::clock::now_ms() - 600_000)] {
        let calls = shop.quota_use()["trading"].calls;
        assert_eq!(client.read_list(&all, since_ms).await.unwrap()[0], Some(2));
        assert_eq!(shop.quota_use()["trading"].calls, calls + 1);
        assert_eq!([client.sold(&all[0]), client.sold(&all[1])], [Some(1), Some(0)]);
    }
    shop.shutdown().await;
}
