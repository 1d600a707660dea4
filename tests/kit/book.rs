//! Records the orders that were sent and their answers, and compares them with the ledger.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;

use super::http::{Door, Doors, Http};
use super::ledger::{Booked, by_order_line, movements};
use super::orders::{self, Webhook, line_id};
use super::{CHANNEL, Node, random, unique, until_true};

/// The pause between two orders of one sender.
const PACE: Duration = Duration::from_millis(10);

/// The result of all attempts to send one webhook.
#[derive(Clone, Copy, Debug, Default)]
struct Known {
    /// True if it was answered 200 at least once.
    promised: bool,
    /// True if at least one attempt was not answered 4xx, so that the webhook may have been accepted.
    possible: bool,
}

#[derive(Clone, Debug)]
struct Sent {
    #[expect(dead_code, reason = "a failed check prints it")]
    sku: String,
    quantity: u32,
    cancelled: u32,
    create: Known,
    refund: Known,
}

/// All orders that were sent, with their answers.
#[derive(Clone, Default)]
pub struct Book(Arc<Mutex<BTreeMap<u64, Sent>>>);

/// The numbers of orders in the book, by what their senders know.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// All orders.
    pub orders: usize,
    /// Those that were answered 200.
    pub promised: usize,
    /// Those that may have been accepted without a 200.
    pub uncertain: usize,
    /// Those that were only answered 4xx, or not sent.
    pub refused: usize,
}

enum Part {
    Create,
    Refund,
}

impl Book {
    /// Records an order before any part of it is sent.
    pub fn open(&self, order: u64, sku: &str, quantity: u32, cancelled: u32) {
        let (create, refund) = Default::default();
        let sent = Sent { sku: sku.into(), quantity, cancelled, create, refund };
        self.0.lock().unwrap().insert(order, sent);
    }

    fn note(&self, order: u64, part: &Part, status: Option<u16>) {
        let mut book = self.0.lock().unwrap();
        let sent = book.get_mut(&order).unwrap();
        let known = match part {
            Part::Create => &mut sent.create,
            Part::Refund => &mut sent.refund,
        };
        match status {
            Some(200) => (known.promised, known.possible) = (true, true),
            Some(400..500) => {}
            Some(503) | None => known.possible = true,
            Some(other) => panic!("order {order} was answered {other}"),
        }
    }

    /// The number of orders whose creation was answered 200.
    pub fn promised(&self) -> usize {
        self.0.lock().unwrap().values().filter(|sent| sent.create.promised).count()
    }

    /// Counts the orders by the answers to their creation.
    pub fn totals(&self) -> Totals {
        let book = self.0.lock().unwrap();
        let mut totals = Totals { orders: book.len(), ..Totals::default() };
        for sent in book.values() {
            match sent.create {
                Known { promised: true, .. } => totals.promised += 1,
                Known { possible: true, .. } => totals.uncertain += 1,
                Known { .. } => totals.refused += 1,
            }
        }
        totals
    }

    /// Adds the orders of another book.
    pub fn take_in(&self, other: &Self) {
        let other = other.0.lock().unwrap().clone();
        self.0.lock().unwrap().extend(other);
    }

    /// The promised orders that are missing on a node.
    pub async fn missing(&self, node: &Node) -> Vec<u64> {
        let book = self.0.lock().unwrap().clone();
        let mut missing = Vec::new();
        for (order, sent) in book.into_iter().filter(|(_, sent)| sent.create.promised) {
            let line = line_id(order).to_string();
            let known = node.try_get(&format!("/v1/orders/{CHANNEL}/{order}")).await;
            let ordered = known.and_then(|known| known["lines"][&line]["ordered"].as_i64());
            if ordered != Some(i64::from(sent.quantity)) {
                missing.push(order);
            }
        }
        missing
    }

    /// Asserts that each promised order was booked exactly once, each uncertain one at most once, and no refused one,
    /// and that all quantities are the sums of the movements.
    pub async fn check(&self, node: &Node) {
        let book = self.0.lock().unwrap().clone();
        let lines = by_order_line(&ledger(node).await, |_| false).unwrap().into_iter();
        let own = lines.filter(|(line, _)| line.channel == CHANNEL);
        let mut lines: BTreeMap<String, Booked> =
            own.map(|(line, booked)| (line.reference, booked)).collect();
        for (order, sent) in &book {
            let booked = lines.remove(&format!("{order}/{}", line_id(*order))).unwrap_or_default();
            let (sold, cancelled) = (booked.of("sale"), booked.of("cancellation"));
            let (quantity, less) = (i64::from(sent.quantity), i64::from(sent.cancelled));
            let what = format!("order {order}: {sent:?}, sold {sold}, cancelled {cancelled}");
            assert!(sold == 0 || sold == quantity, "in part or twice: {what}");
            assert!(cancelled == 0 || cancelled == less, "in part or twice: {what}");
            assert!(sold != 0 || !sent.create.promised, "lost: {what}");
            assert!(sold == 0 || sent.create.possible, "out of nothing: {what}");
            assert!(cancelled == 0 || sent.refund.possible, "out of nothing: {what}");
            let owed = sold != 0 && sent.refund.promised;
            assert!(cancelled != 0 || less == 0 || !owed, "lost: {what}");
        }
        lines.retain(|_, booked| booked.0.contains_key("sale"));
        assert!(lines.is_empty(), "nobody sent {lines:?}");
        self.check_orders(node, &book).await;
    }

    /// Like [`Self::check`], but from the node's own view of each order.
    async fn check_orders(&self, node: &Node, book: &BTreeMap<u64, Sent>) {
        for (order, sent) in book {
            let line = line_id(*order).to_string();
            let known = node.try_get(&format!("/v1/orders/{CHANNEL}/{order}")).await;
            let Some(known) = known else {
                assert!(
                    !sent.create.promised && !sent.refund.promised,
                    "unknown: {order} {sent:?}"
                );
                continue;
            };
            let committed = known["lines"][&line]["committed"].as_i64().unwrap();
            let most = i64::from(sent.quantity);
            let least = most - i64::from(sent.cancelled);
            let right = if sent.create.promised { committed >= least } else { committed >= 0 };
            assert!(right && committed <= most, "order {order}: {sent:?}, but {known}");
        }
    }
}

/// All lines of a node's ledger, by SKU and newest first. Each quantity that the node shows must be their sum.
pub async fn ledger(node: &Node) -> Vec<Value> {
    let mut all = Vec::new();
    for stock in node.list("/v1/stock", 100).await {
        let sku = stock["sku"].as_str().unwrap();
        let mut lines = lines_of(node, sku).await;
        // Quotas move by themselves, also after the list was made.
        lines.retain(|line| line["index"].as_u64() <= stock["as_of"]["index"].as_u64());
        let (mut on_hand, mut committed, mut reserved, mut escrowed) = (0, 0, 0, 0);
        for line in &lines {
            let quantity = line["quantity"].as_i64().unwrap();
            match line["kind"].as_str().unwrap() {
                "sale" => committed += quantity,
                "cancellation" => committed -= quantity,
                "fulfilment" => (committed, on_hand) = (committed - quantity, on_hand - quantity),
                "receipt" | "adjustment" | "return" => on_hand += quantity,
                "hold" => reserved += quantity,
                "release" => reserved -= quantity,
                "grant" => escrowed += quantity,
                "surrender" => escrowed -= quantity,
                other => panic!("no test books a {other}"),
            }
        }
        let available = on_hand - committed - reserved - escrowed;
        let sums = [on_hand, committed, reserved, escrowed, available].map(Some);
        let shown = ["on_hand", "committed", "reserved", "escrowed", "available"]
            .map(|name| stock[name].as_i64());
        assert_eq!(shown, sums, "{sku} is not the sum of its movements: {stock}");
        all.extend(lines);
    }
    all
}

/// The lines of one SKU.
pub async fn lines_of(node: &Node, sku: &str) -> Vec<Value> {
    movements(node, [sku]).await.unwrap()
}

fn part_of(webhook: &Webhook) -> Part {
    if webhook.topic == "refunds/create" { Part::Refund } else { Part::Create }
}

/// Several senders that send webhooks until they are stopped.
pub struct Traffic {
    book: Book,
    stop: Arc<AtomicBool>,
    senders: Vec<tokio::task::JoinHandle<()>>,
}

impl Traffic {
    /// Starts the senders. Each sends one order after another to one of these addresses: some orders twice or three
    /// times and to several nodes, some with a refund before or after them, some with a forged signature.
    pub fn start<D: Into<Door> + Copy>(book: &Book, doors: &[D], senders: u64) -> Self {
        Self::paced(book, &Doors::new(doors), senders, PACE, &Http::new())
    }

    /// Like [`Self::start`], but with a given pause between two orders of one sender.
    pub fn paced(book: &Book, doors: &Doors, senders: u64, pace: Duration, http: &Http) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let senders = (0..senders).map(|n| {
            let sender = Sender {
                book: book.clone(),
                doors: doors.clone(),
                pace,
                http: http.clone(),
                random: 1_000 + n,
                next: 1_000_000_000_000 * unique(),
            };
            tokio::spawn(sender.run(Arc::clone(&stop)))
        });
        Self { book: book.clone(), senders: senders.collect(), stop }
    }

    /// Waits until `orders` more orders were answered 200.
    pub async fn more(&self, orders: usize) {
        let before = self.book.promised();
        until_true("more orders are answered 200", async || {
            self.book.promised() >= before + orders
        })
        .await;
    }

    /// Stops sending, and returns once all answers have arrived.
    pub async fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for sender in self.senders {
            sender.await.unwrap();
        }
    }
}

struct Sender {
    book: Book,
    doors: Doors,
    pace: Duration,
    http: Http,
    random: u64,
    next: u64,
}

impl Sender {
    async fn run(mut self, stop: Arc<AtomicBool>) {
        while !stop.load(Ordering::Relaxed) {
            let order = self.next;
            self.next += 10;
            self.order(order).await;
            // The nodes under test share the few cores of this machine.
            tokio::time::sleep(self.pace).await;
        }
    }

    async fn order(&mut self, order: u64) {
        let sku = format!("SKU-{}", self.below(5));
        let quantity = 1 + u32::try_from(self.below(4)).unwrap();
        let cancelled = u32::from(self.below(3) == 0);
        self.book.open(order, &sku, quantity, cancelled);
        let mut create = orders::create(order, &sku, quantity);
        if self.below(20) == 0 {
            create.secret = "the secret of somebody else".into();
            self.send(order, &create).await;
            return;
        }
        let refund = orders::refund(order, &sku, quantity, cancelled);
        let refund_first = self.below(2) == 0;
        if cancelled > 0 && refund_first {
            self.send(order, &refund).await;
        }
        self.send(order, &create).await;
        if cancelled > 0 && !refund_first {
            self.send(order, &refund).await;
        }
        // Senders repeat deliveries, and to any node.
        if self.below(4) == 0 {
            self.send(order, &create).await;
        }
        if self.below(8) == 0 {
            // Another delivery of the same order, as when two topics report it.
            create.id = format!("again-{order}");
            create.topic = "orders/updated".into();
            self.send(order, &create).await;
        }
    }

    fn below(&mut self, below: u64) -> u64 {
        random(&mut self.random, below)
    }

    async fn send(&mut self, order: u64, webhook: &Webhook) {
        let door = self.doors.one(&mut self.random).await;
        let response = webhook.send(&self.http, *door).await;
        drop(door);
        if response.is_err() {
            // A node that is down refuses at once: without a pause, its senders would do nothing else.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        let status = response.ok().map(|response: super::http::Answer| response.status);
        self.book.note(order, &part_of(webhook), status);
    }
}
