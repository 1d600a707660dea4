//! Waits until every shop and every node has processed everything, and reports what it waits for.
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use state::limits::{SECOND_MS, SETTING_KEEP_MS};
use tokio::time::{Instant, sleep};

use super::busy::LatenessMeter;
use super::nodes::Nodes;
use super::offers::Offers;
use super::shops::DemoShops;
use super::visitor::Influence;
use super::{books, supplier, verdict};
use runtime::terminal::print_line;

/// The timeout of the wait. `TIMEOUT_BUSY` applies on a busy machine or with late webhooks.
const TIMEOUT: Duration = Duration::from_secs(150);
const TIMEOUT_BUSY: Duration = Duration::from_secs(360);
/// The longest wait for results that the visitor's changes may have made impossible.
const TIMEOUT_INFLUENCED: Duration = Duration::from_secs(10);
/// Time between two reports.
const SAY_EVERY: Duration = Duration::from_secs(15);
/// Time between two checks.
const LOOK: Duration = Duration::from_millis(300);
/// The first pause between two requests to read wrong listings. It doubles each time.
const READ_PAUSE_MIN: Duration = Duration::from_secs(3);
/// The longest such pause. A lost push can still arrive for this long.
const READ_PAUSE_MAX: Duration = Duration::from_millis(SETTING_KEEP_MS + SECOND_MS);

/// The progress of the wait.
#[derive(Default)]
struct Awaited {
    text: RefCell<String>,
    are_orders_counted: Cell<bool>,
}

impl Awaited {
    fn is(&self, what: impl Into<String>) {
        self.text.replace(what.into());
    }
}

/// Waits until no work is left and all quantities are right. If that takes too long, it returns the reason.
pub(super) async fn settle(
    nodes: &Nodes,
    shops: &DemoShops,
    offers: &mut Offers,
    machine: &LatenessMeter,
    has_late_webhooks: bool,
) -> Option<String> {
    let awaited = Awaited::default();
    let rest = come_to_rest_for_good(nodes, shops, offers, &awaited);
    tokio::pin!(rest);
    let (began, influence) = (Instant::now(), Influence::find(nodes));
    let mut say_after = SAY_EVERY;
    loop {
        tokio::select! {
            outcome = &mut rest => return outcome.err(),
            () = sleep(LOOK) => {}
        }
        let (what, elapsed) = (awaited.text.borrow().clone(), began.elapsed());
        let excuse = if awaited.are_orders_counted.get() {
            Influence::Quantities
        } else {
            Influence::Orders
        };
        if influence >= excuse && elapsed >= TIMEOUT_INFLUENCED {
            return None;
        }
        let most = if machine.is_busy() || has_late_webhooks { TIMEOUT_BUSY } else { TIMEOUT };
        if elapsed >= most {
            return Some(what);
        }
        if elapsed >= say_after {
            say_after += SAY_EVERY;
            print_line(&format!("{:>5} s  still waiting: {what}", elapsed.as_secs()));
        }
    }
}

async fn come_to_rest_for_good(
    nodes: &Nodes,
    shops: &DemoShops,
    offers: &mut Offers,
    awaited: &Awaited,
) -> Result<(), String> {
    awaited.is("the last webhooks of the shops");
    shops.rest().await;
    // Polls find lost webhooks.
    let node = nodes.steady();
    loop {
        match books::compare(node, shops).await {
            Ok(found) if found.are_none() => break,
            Ok(found) => awaited.is(format!("{} order lines are not counted yet", found.count())),
            Err(error) => awaited.is(error),
        }
        sleep(Duration::from_millis(500)).await;
    }
    awaited.are_orders_counted.set(true);
    // After a receipt, every share must be exact.
    awaited.is("the last receipt");
    supplier::top_up(nodes, shops, offers, 0).await?;
    let mut read_at = Instant::now() + Duration::from_secs(2);
    let mut pause = READ_PAUSE_MIN;
    awaited.is("the last notifications of the shops");
    shops.drained().await;
    loop {
        sleep(LOOK).await;
        come_to_rest(nodes, awaited).await;
        let wrong = offers.wrong_at_rest(shops).into_iter().map(|offer| offer.item.sku);
        let misbelieved = verdict::compare_beliefs(node, shops).await?.differences;
        let skus: BTreeSet<String> =
            wrong.chain(misbelieved.into_iter().map(|(sku, _)| sku)).collect();
        if skus.is_empty() {
            return Ok(());
        }
        awaited.is(format!("the quantities of {} products", skus.len()));
        if Instant::now() >= read_at {
            read_again(nodes, shops, &skus, awaited).await;
            read_at = Instant::now() + pause;
            pause = READ_PAUSE_MAX.min(pause * 2);
        }
    }
}

/// Has the listings of these SKUs read and rebalanced. The next call repeats a failed request.
///
/// A channel that cannot compare may have got a quantity over a sale at the same moment, or may have put cancelled
/// units back on sale. Only a reading shows it.
async fn read_again(nodes: &Nodes, shops: &DemoShops, skus: &BTreeSet<String>, awaited: &Awaited) {
    let node = nodes.steady();
    for (shop, _) in shops.shown() {
        let path = format!("/v1/channels/{shop}/push");
        for sku in skus {
            let _ = node.call("POST", &path, Some(&json!({ "sku": sku }))).await;
        }
    }
    come_to_rest(nodes, awaited).await;
    let _ = node.call("POST", "/v1/allocations/rebalance", None).await;
}

async fn come_to_rest(nodes: &Nodes, awaited: &Awaited) {
    while let Some(what) = busy_with(nodes).await {
        awaited.is(what);
        sleep(Duration::from_millis(200)).await;
    }
}

/// The work that the nodes still have: an inbox that is not empty, a node that is behind, or a channel with a waiting
/// push.
async fn busy_with(nodes: &Nodes) -> Option<String> {
    let mut indexes = BTreeSet::new();
    for n in 0..nodes.count() {
        let region = nodes.region(n);
        let Some(status) = nodes.status(n).await else {
            return Some(format!("{region} does not answer"));
        };
        if status["backlog"] != 0 {
            return Some(format!("the last webhooks of {region}"));
        }
        indexes.insert(status["index"].as_u64());
    }
    if indexes.len() > 1 {
        return Some("one region is behind the others".into());
    }
    let channels = match nodes.node(0).call("GET", "/v1/channels", None).await {
        Ok(page) => page["items"].clone(),
        Err(error) => return Some(error),
    };
    let waiting = |channel: &Value| {
        let units = channel["backlog"].as_u64()? + channel["in_flight"].as_u64()?;
        (units > 0).then(|| {
            format!("{} has {units} quantities to take", channel["name"].as_str().unwrap_or(""))
        })
    };
    channels.as_array().into_iter().flatten().find_map(waiting)
}
