//! Tests the clients of channels' APIs with simulated channels, over real sockets, connected by a config.

mod drafts;
mod late;
mod lists;
mod nodes;
mod older;
mod paced;
mod purchases;
mod sales;
mod shipped;
mod wrong;

use std::collections::BTreeSet;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::Duration;

use marketplace::{AnswerRate, ShopFaults, ShopOptions};
use marketplace::{Outage, Warehouse};

use config::{ChannelConfig, Config};
use connectors::{OfferAddress, PushError, QuantityApi, QuantityRow, RowOutcome};
use marketplace::connect::*;
use marketplace::{ShopItem, ShopKind, SimulatedShop, odoo};

const KINDS: [ShopKind; 3] = [ShopKind::WooCommerce, ShopKind::Ebay, ShopKind::Odoo];
/// All kinds, including the one whose special cases are tested beside its client.
const ALL: [ShopKind; 5] =
    [ShopKind::WooCommerce, ShopKind::Ebay, ShopKind::Odoo, ShopKind::Walmart, ShopKind::Generic];
const SKUS: [&str; 3] = ["CAP", "MUG", "TEE"];

/// A seller who shows five of each of three SKUs, one of which is a variation.
async fn open(kind: ShopKind, change: impl FnOnce(&mut ShopOptions)) -> SimulatedShop {
    let items = SKUS.iter().zip(101..).map(|(sku, listing)| ShopItem {
        sku: (*sku).into(),
        listing,
        units: 5,
    });
    let mut options = ShopOptions::new("shop", kind);
    options.items = items.collect();
    options.parents = [(103, 100)].into();
    change(&mut options);
    SimulatedShop::start(options).await.unwrap()
}

/// A node's client for a channel, from a config with this part.
fn target(config: &str) -> Box<dyn QuantityApi> {
    let channel = channel(config);
    assert!(channel.pushes());
    channel.target().expect("its API can be asked")
}

/// A channel from a config with this part.
fn channel(channel: &str) -> ChannelConfig {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.toml");
    let mut file = std::fs::File::options();
    let mut file = file.create_new(true).write(true).mode(0o600).open(&path).unwrap();
    write!(file, "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\n[[channel]]\n{channel}")
        .unwrap();
    let config = Config::load(&path).unwrap_or_else(|faults| panic!("{faults}\n{channel}"));
    config.channels[0].clone()
}

fn connect(sender: &SimulatedShop) -> Box<dyn QuantityApi> {
    target(&shop_config(sender, "http://127.0.0.1:1/webhooks/"))
}

fn place(sender: &SimulatedShop, sku: &str) -> OfferAddress {
    let item = sender.options().items.iter().find(|item| item.sku == sku).unwrap();
    let (listing, settings) = shop_listing(sender, item);
    let settings = settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let location = if sender.options().kind == ShopKind::Odoo {
        odoo::STOCK.to_string()
    } else {
        String::new()
    };
    OfferAddress { sku: sku.into(), listing, location, settings }
}

/// Rows that shall show `quantity`, where `from` is believed to be shown.
fn rows(sender: &SimulatedShop, from: i64, quantity: i64) -> Vec<QuantityRow> {
    SKUS.iter()
        .map(|sku| QuantityRow { place: place(sender, sku), quantity, from, is_relative: false })
        .collect()
}

async fn set(
    client: &dyn QuantityApi,
    rows: &[QuantityRow],
    key: &str,
) -> Result<Vec<RowOutcome>, PushError> {
    client.set(rows, key).await.map(|answered| answered.value)
}

fn shown(sender: &SimulatedShop) -> BTreeSet<i64> {
    sender.shown().into_values().collect()
}

/// The quantities that the channel accepted for a SKU, in order.
fn told(sender: &SimulatedShop, sku: &str) -> Vec<i64> {
    let pushes = sender.pushes().into_iter();
    pushes.filter(|push| push.sku == sku && push.applied).map(|push| push.to).collect()
}

/// A channel without pushes must get none, and its share must not wait for one.
#[tokio::test]
async fn who_is_told_is_a_setting() {
    let sender = open(ShopKind::Ebay, |_| {}).await;
    let config = shop_config(&sender, "http://127.0.0.1:1/webhooks/");
    let told = |config: &str| {
        let channel = channel(config);
        (channel.pushes(), channel.definition(0).pushes)
    };
    assert_eq!(told(&config), (true, true));
    assert_eq!(told(&format!("push = false\n{config}")), (false, false));
    let keys_alone = config.replace(", refresh_token = \"simulated-refresh-token\"", "");
    assert_eq!(told(&keys_alone), (false, false));
    sender.shutdown().await;
}

/// A field with a wrong name sets nothing, and reads as nothing.
#[tokio::test]
async fn quantities_are_set_and_read() {
    for kind in ALL {
        let sender = open(kind, |_| {}).await;
        let client = connect(&sender);
        let addresses: Vec<OfferAddress> = SKUS.iter().map(|sku| place(&sender, sku)).collect();
        assert_eq!(client.read(&addresses).await.unwrap().value, [Some(5); 3], "{kind:?}");
        let outcomes = set(&*client, &rows(&sender, 5, 17), "a").await.unwrap();
        assert_eq!(outcomes, vec![RowOutcome::Confirmed; 3], "{kind:?}");
        assert_eq!(shown(&sender), [17].into(), "{kind:?}");
        assert_eq!(set(&*client, &rows(&sender, 17, 0), "b").await.unwrap().len(), 3);
        assert_eq!(client.read(&addresses).await.unwrap().value, [Some(0); 3], "{kind:?}");
        assert_eq!(told(&sender, "TEE"), [17, 0], "{kind:?}");
        assert!(sender.sell(&[("MUG", 1)]).is_err(), "nothing is shown, and nothing is sold");
        sender.shutdown().await;
    }
}

/// Units that a customer bought a moment ago must not be put on sale again.
#[tokio::test]
async fn a_sale_that_was_not_heard_of_is_not_set_over() {
    for kind in [ShopKind::WooCommerce, ShopKind::Ebay, ShopKind::Walmart, ShopKind::Generic] {
        let sender = open(kind, |_| {}).await;
        let client = connect(&sender);
        sender.sell(&[("MUG", 2)]).unwrap();
        let outcomes = set(&*client, &rows(&sender, 5, 9), "a").await.unwrap();
        let (middle, left) = (RowOutcome::Followed { read: 3, quantity: 7 }, 7);
        let expected = [RowOutcome::Confirmed, middle, RowOutcome::Confirmed];
        assert_eq!((outcomes, sender.available("MUG")), (expected.into(), Some(left)), "{kind:?}");
        // Shipped units are no longer in stock, and no additional ones are on sale.
        let order = sender.sell(&[("MUG", 1)]).unwrap();
        sender.ship(order).unwrap();
        let read = client.read(&[place(&sender, "MUG")]).await.unwrap().value;
        assert_eq!(read, [Some(left - 1)], "{kind:?}");
        sender.shutdown().await;
    }
}

/// Odoo shows the stock on hand. A sale does not change it, but a delivery does. Overwriting that would put shipped
/// units back into stock.
#[tokio::test]
async fn what_is_sold_in_odoo_is_on_hand_until_it_is_shipped() {
    let sender = open(ShopKind::Odoo, |_| {}).await;
    let client = connect(&sender);
    let read = async || client.read(&[place(&sender, "MUG")]).await.unwrap().value;
    let order = sender.sell(&[("MUG", 2)]).unwrap();
    assert_eq!(read().await, [Some(5)]);
    assert_eq!(
        set(&*client, &rows(&sender, 5, 9), "a").await.unwrap(),
        vec![RowOutcome::Confirmed; 3]
    );
    assert_eq!((read().await, sender.available("MUG")), (vec![Some(9)], Some(7)));
    sender.ship(order).unwrap();
    let outcomes = set(&*client, &rows(&sender, 9, 12), "b").await.unwrap();
    assert_eq!(outcomes, [RowOutcome::Confirmed, RowOutcome::Stale, RowOutcome::Confirmed]);
    assert_eq!(read().await, [Some(7)]);
    // Reserved units are not removed.
    sender.sell(&[("MUG", 3)]).unwrap();
    let fewer =
        QuantityRow { place: place(&sender, "MUG"), quantity: 2, from: 7, is_relative: false };
    let held = set(&*client, &[fewer], "c").await.unwrap();
    assert!(
        matches!(&held[0], RowOutcome::Held(reason) if reason.contains("reserved 3")),
        "{held:?}"
    );
    assert_eq!(read().await, [Some(7)]);
    sender.shutdown().await;
}

/// A call that was carried out but not answered is read back. Only a channel that compares gets it again, and must not
/// set the quantity again over later sales.
#[tokio::test]
async fn a_call_without_an_answer_is_found_to_be_carried_out() {
    for kind in KINDS.into_iter().chain([ShopKind::Generic]) {
        let sender = open(kind, |_| {}).await;
        let client = connect(&sender);
        let rows = rows(&sender, 5, 17);
        sender.set_faults(ShopFaults { push_answer_lost: 1.0, ..ShopFaults::default() });
        let lost = set(&*client, &rows, "a").await;
        assert!(matches!(lost, Err(PushError::Unknown(_))), "{kind:?}: {lost:?}");
        sender.set_faults(ShopFaults::default());
        let read = client.read(&[place(&sender, "MUG")]).await.unwrap().value;
        assert_eq!(read, [Some(17)], "{kind:?}");
        assert_eq!(told(&sender, "MUG"), [17], "{kind:?}: told once");
        if kind == ShopKind::Generic {
            let again = set(&*client, &rows, "a").await.unwrap();
            assert_eq!(again, vec![RowOutcome::Confirmed; 3]);
            assert_eq!(shown(&sender), [17].into());
            for sku in SKUS {
                assert_eq!(told(&sender, sku), [17], "{sku}: told once");
            }
        }
        sender.shutdown().await;
    }
}

/// A successful answer may contain failed rows. If they counted as confirmed, they would never be pushed again.
#[tokio::test]
async fn rows_that_fail_in_a_success_are_not_confirmed() {
    for kind in [ShopKind::WooCommerce, ShopKind::Ebay] {
        let faults = ShopFaults { row_error: 1.0, ..ShopFaults::default() };
        let sender = open(kind, |options| options.faults = faults).await;
        let client = connect(&sender);
        let outcomes = set(&*client, &rows(&sender, 5, 17), "a").await.unwrap();
        assert_eq!(outcomes, vec![RowOutcome::Unknown; 3], "{kind:?}");
        assert_eq!((shown(&sender), sender.stats().rows_refused), ([5].into(), 3), "{kind:?}");
        sender.shutdown().await;
    }
}

/// A conflict is answered 200, although nothing was applied.
#[tokio::test]
async fn a_conflict_of_odoo_is_not_applied() {
    let faults = ShopFaults { conflict: 1.0, ..ShopFaults::default() };
    let sender = open(ShopKind::Odoo, |options| options.faults = faults).await;
    let client = connect(&sender);
    let outcomes = set(&*client, &rows(&sender, 5, 17), "a").await.unwrap();
    assert_eq!(outcomes, [RowOutcome::Stale, RowOutcome::Untouched, RowOutcome::Untouched]);
    assert_eq!(shown(&sender), [5].into());
    sender.set_faults(ShopFaults::default());
    let outcomes = set(&*client, &rows(&sender, 5, 17), "b").await.unwrap();
    assert_eq!(outcomes, vec![RowOutcome::Confirmed; 3]);
    sender.shutdown().await;
}

/// A quantity that is pushed while the channel is down, limited or broken must not count as shown.
#[tokio::test]
async fn a_channel_that_is_down_took_nothing() {
    for kind in KINDS {
        let sender =
            open(kind, |options| options.rate = Some(AnswerRate { per_second: 1000, burst: 100 }))
                .await;
        let client = connect(&sender);
        let rows = rows(&sender, 5, 17);
        sender.set_outage(Outage::TooManyRequests { retry_after: 7 });
        let limited = set(&*client, &rows, "a").await;
        let wait = if kind == ShopKind::Ebay { 2_000 } else { 7_000 };
        if kind == ShopKind::Ebay {
            // The client requests a token first, which is limited as well.
            assert!(matches!(limited, Err(PushError::Limited { .. })), "{limited:?}");
        } else {
            assert_eq!(limited, Err(PushError::Limited { wait_ms: wait }), "{kind:?}");
        }
        for outage in [Outage::ServerError(502), Outage::DropAfterApply] {
            sender.set_outage(outage);
            let refused = set(&*client, &rows, "a").await;
            assert!(refused.is_err(), "{kind:?}: {refused:?}");
        }
        assert_eq!(shown(&sender), [5].into(), "{kind:?}");
        sender.shutdown().await;
    }
}

/// An expired token is renewed without losing a push. A wrong key is reported.
#[tokio::test]
async fn tokens_and_keys() {
    let sender =
        open(ShopKind::Ebay, |options| options.token_life = Some(Duration::from_secs(3600))).await;
    let client = connect(&sender);
    assert!(set(&*client, &rows(&sender, 5, 17), "a").await.is_ok());
    sender.expire_tokens();
    // The client does not renew a token this new after a refusal.
    let refused = set(&*client, &rows(&sender, 17, 3), "b").await;
    assert!(matches!(refused, Err(PushError::Unauthorised(_))), "{refused:?}");
    let fresh = connect(&sender);
    assert!(set(&*fresh, &rows(&sender, 17, 3), "b").await.is_ok());
    sender.shutdown().await;
    // A key that may not read Odoo's locations may still set quantities, so that refusal does not count.
    for (kind, rejections) in [(ShopKind::WooCommerce, 1), (ShopKind::Odoo, 2)] {
        let sender = open(kind, |_| {}).await;
        let config = shop_config(&sender, "http://127.0.0.1:1/webhooks/");
        let wrong = config.replace(&sender.options().api_secret, "another-long-secret");
        let refused = set(&*target(&wrong), &rows(&sender, 5, 17), "a").await;
        assert!(matches!(refused, Err(PushError::Unauthorised(_))), "{kind:?}: {refused:?}");
        assert_eq!(sender.stats().unauthorized, rejections, "{kind:?}");
        sender.shutdown().await;
    }
}

/// A shop that accepts quantities from anybody who knows its URL hides that a node signs wrongly.
#[tokio::test]
async fn an_adapter_refuses_what_others_signed() {
    let sender = open(ShopKind::Generic, |_| {}).await;
    let config = shop_config(&sender, "http://127.0.0.1:1/webhooks/");
    let others = "whsec_YW5vdGhlci1zZWNyZXQtdGhhdC1ub2JvZHkta25vd3M=";
    let wrong = config.replace(&sender.options().secret, others);
    let refused = set(&*target(&wrong), &rows(&sender, 5, 17), "a").await;
    assert!(matches!(refused, Err(PushError::Unauthorised(_))), "{refused:?}");
    assert_eq!((shown(&sender), sender.stats().unauthorized), ([5].into(), 1));
    // While a secret is rotated, the node knows both, and the shop only one of them.
    let both = config.replace("secrets = [", &format!("secrets = [\"{others}\", "));
    let taken = set(&*target(&both), &rows(&sender, 5, 17), "b").await;
    assert_eq!(taken, Ok(vec![RowOutcome::Confirmed; 3]));
    sender.shutdown().await;
}

/// If a row can never be set, its error must say what to do.
#[tokio::test]
async fn faults_of_the_mapping_name_their_cure() {
    let woo = open(ShopKind::WooCommerce, |options| options.unmanaged = [102].into()).await;
    let outcomes = set(&*connect(&woo), &rows(&woo, 5, 17), "a").await.unwrap();
    assert!(
        matches!(&outcomes[1], RowOutcome::Failed(reason) if reason.contains("Stock management"))
    );
    assert_eq!((outcomes[0].clone(), woo.available("MUG")), (RowOutcome::Confirmed, Some(5)));
    woo.shutdown().await;
    let ebay = open(ShopKind::Ebay, |_| {}).await;
    let mut wrong = rows(&ebay, 5, 17);
    wrong[0].place.settings.insert("offer_id".into(), "1".into());
    let outcomes = set(&*connect(&ebay), &wrong, "a").await.unwrap();
    assert!(matches!(&outcomes[0], RowOutcome::Failed(reason) if reason.contains("offer_id")));
    // The item has more units, and the listing shows no more than its offer allows.
    wrong[1].place.settings.clear();
    (wrong[1].from, wrong[1].quantity) = (17, 20);
    let outcomes = set(&*connect(&ebay), &wrong[1..2], "b").await.unwrap();
    assert_eq!((outcomes, ebay.available("MUG")), (vec![RowOutcome::Confirmed], Some(17)));
    ebay.shutdown().await;
    let odoo = open(ShopKind::Odoo, |_| {}).await;
    let mut unknown = rows(&odoo, 0, 17);
    unknown[0].place.listing = "999".into();
    let refused = set(&*connect(&odoo), &unknown[..1], "a").await;
    assert!(matches!(refused, Err(PushError::Suspect(reason)) if reason.contains("999")));
    odoo.shutdown().await;
}

/// Oversold units must be noticed, with the channel that sold them.
#[tokio::test]
async fn an_oversell_is_seen() {
    for kind in ALL {
        let warehouse = Warehouse::open(SKUS.map(|sku| (sku, 3)));
        let truth = warehouse.clone();
        let sender = open(kind, |options| options.warehouse = Some(truth)).await;
        sender.sell(&[("MUG", 4)]).unwrap();
        assert_eq!(warehouse.oversold_units(), 1, "{kind:?}");
        let order = sender.sell(&[("TEE", 2)]).unwrap();
        sender.cancel(order).unwrap();
        assert_eq!((warehouse.units("TEE"), warehouse.units("MUG")), (3, -1), "{kind:?}");
        sender.shutdown().await;
    }
}
