//! Clients that hold, release and sell units through the API, and record what they saw.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::JoinHandle;

use super::http::{Answer, Doors, Http};
use super::linearizable::{Operation, Seen, explain};
use super::{Node, TOKEN, random, until_true};

/// The pause before a client repeats a request.
const PAUSE: Duration = Duration::from_millis(20);

/// The units of one SKU that clients have at the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Units {
    /// Units that are still reserved.
    pub held: i64,
    /// Units whose reservation became a sale.
    pub sold: i64,
}

/// Data that all clients share.
struct World {
    skus: Vec<String>,
    /// The number of operations after which the clients continue with the next SKU: the search for an order takes
    /// longer with each operation on a SKU.
    each: usize,
    doors: Doors,
    clock: AtomicU64,
    seen: Mutex<BTreeMap<String, Vec<Operation>>>,
    done: AtomicUsize,
    repeated: AtomicUsize,
    stop: AtomicBool,
}

/// Several clients at work.
pub struct Holders {
    world: Arc<World>,
    clients: Vec<JoinHandle<Vec<Held>>>,
}

/// What the clients saw, and what they have.
pub struct Report {
    /// The operations, by SKU.
    pub seen: BTreeMap<String, Vec<Operation>>,
    /// The units that the clients have at the end, by SKU.
    pub units: BTreeMap<String, Units>,
    /// The number of requests that were sent again.
    pub repeated: usize,
}

impl Holders {
    /// Starts `clients` clients. They request units of these SKUs at any of these addresses, one SKU after the other.
    pub fn start(clients: u64, skus: &[String], each: usize, doors: &Doors, http: &Http) -> Self {
        let world = Arc::new(World {
            skus: skus.to_vec(),
            each,
            doors: doors.clone(),
            clock: AtomicU64::new(0),
            seen: Mutex::default(),
            done: AtomicUsize::new(0),
            repeated: AtomicUsize::new(0),
            stop: AtomicBool::new(false),
        });
        let client = |name| {
            let (world, http) = (Arc::clone(&world), http.clone());
            Client { world, http, random: name, serial: 0, name, held: Vec::new() }
        };
        let clients = (0..clients).map(|name| tokio::spawn(client(name).run())).collect();
        Self { world, clients }
    }

    /// The number of finished operations.
    pub fn done(&self) -> usize {
        self.world.done.load(Ordering::SeqCst)
    }

    /// Waits until `operations` more are finished.
    pub async fn more(&self, operations: usize) {
        let target = self.done() + operations;
        until_true("clients go on", async || self.done() >= target).await;
    }

    pub async fn stop(self) -> Report {
        self.world.stop.store(true, Ordering::SeqCst);
        let mut units: BTreeMap<String, Units> = BTreeMap::new();
        for client in self.clients {
            for held in client.await.unwrap() {
                let units = units.entry(held.sku).or_default();
                if held.sold {
                    units.sold += held.units;
                } else {
                    units.held += held.units;
                }
            }
        }
        let seen = self.world.seen.lock().unwrap().clone();
        Report { seen, units, repeated: self.world.repeated.load(Ordering::SeqCst) }
    }
}

impl Report {
    /// The number of operations for which `such` returns true.
    pub fn count(&self, such: fn(&Seen) -> bool) -> usize {
        self.seen.values().flatten().filter(|operation| such(&operation.seen)).count()
    }

    /// Checks that the operations could have happened one after the other, with `opening` units of each SKU at the
    /// beginning. Otherwise returns an error that describes the fault.
    pub fn is_linearizable(&self, opening: i64) -> Result<(), String> {
        let inexplicable = self.seen.iter().find(|(_, seen)| explain(seen, opening).is_none());
        inexplicable
            .map_or(Ok(()), |(sku, seen)| Err(format!("no order explains {sku}: {seen:#?}")))
    }

    /// Asserts that a node shows the same units of each SKU as the clients have.
    pub async fn check(&self, node: &Node, opening: i64) {
        for sku in self.seen.keys() {
            let Units { held, sold } = self.units.get(sku).copied().unwrap_or_default();
            let stock = node.get(&format!("/v1/stock/{sku}")).await;
            let numbers = ["reserved", "committed", "available"].map(|name| stock[name].as_i64());
            assert_eq!(numbers, [held, sold, opening - held - sold].map(Some), "{stock}");
        }
    }
}

struct Held {
    id: String,
    sku: String,
    units: i64,
    sold: bool,
}

/// One client. It asks any node, and if it gets no usable answer, it asks another one with the same idempotency key.
struct Client {
    world: Arc<World>,
    http: Http,
    random: u64,
    serial: u64,
    name: u64,
    held: Vec<Held>,
}

impl Client {
    async fn run(mut self) -> Vec<Held> {
        while !self.world.stop.load(Ordering::SeqCst) {
            let now = || self.world.clock.fetch_add(1, Ordering::SeqCst);
            let from = now();
            let (sku, seen) = match random(&mut self.random, 20) {
                0..10 => self.hold().await,
                10..15 => self.release().await,
                15 => self.confirm().await,
                _ => self.read().await,
            };
            let to = self.world.clock.fetch_add(1, Ordering::SeqCst);
            let Some(seen) = seen else { continue };
            let mut all = self.world.seen.lock().unwrap();
            all.entry(sku).or_default().push(Operation { from, to, seen });
            drop(all);
            self.world.done.fetch_add(1, Ordering::SeqCst);
        }
        self.held
    }

    fn sku(&self) -> String {
        let turn = self.world.done.load(Ordering::SeqCst) / self.world.each;
        self.world.skus[turn.min(self.world.skus.len() - 1)].clone()
    }

    async fn hold(&mut self) -> (String, Option<Seen>) {
        let (sku, units) = (self.sku(), 1 + i64::try_from(random(&mut self.random, 3)).unwrap());
        let body = json!({ "sku": sku, "quantity": units, "ttl_s": 36_000 });
        let response = self.ask("POST", "/v1/reservations", &body).await;
        let seen = match response.status {
            201 => {
                let id = response.json()["id"].as_str().unwrap().to_string();
                self.held.push(Held { id, sku: sku.clone(), units, sold: false });
                Seen::Held(units)
            }
            409 => Seen::Refused(units),
            _ => panic!("{}", response.text()),
        };
        (sku, Some(seen))
    }

    async fn release(&mut self) -> (String, Option<Seen>) {
        let Some(Held { id, sku, units, .. }) = self.one_held(|_| true) else {
            return Default::default();
        };
        let response =
            self.ask("POST", &format!("/v1/reservations/{id}/release"), &Value::Null).await;
        assert_eq!(response.status, 200, "{}", response.text());
        (sku, Some(Seen::LetGo(units)))
    }

    /// Sold units were not available before either, so other clients see no change. Only units of SKUs that nobody
    /// asks for any more are sold; otherwise soon nothing would be left to hold.
    async fn confirm(&mut self) -> (String, Option<Seen>) {
        let current = self.sku();
        let Some(held) = self.one_held(|sku| sku != current) else { return Default::default() };
        let path = format!("/v1/reservations/{}/confirm", held.id);
        let response = self.ask("POST", &path, &Value::Null).await;
        assert_eq!(response.status, 200, "{}", response.text());
        let sku = held.sku.clone();
        self.held.push(Held { sold: true, ..held });
        (sku, None)
    }

    async fn read(&mut self) -> (String, Option<Seen>) {
        let sku = self.sku();
        let path = format!("/v1/stock/{sku}?consistency=linearizable");
        let response = self.ask("GET", &path, &Value::Null).await;
        assert_eq!(response.status, 200, "{}", response.text());
        (sku, Some(Seen::Available(response.json()["available"].as_i64().unwrap())))
    }

    fn one_held(&mut self, such: impl Fn(&str) -> bool) -> Option<Held> {
        let is_such = |held: &Held| !held.sold && such(&held.sku);
        let held: Vec<usize> = (0..self.held.len()).filter(|n| is_such(&self.held[*n])).collect();
        let count = u64::try_from(held.len()).unwrap();
        let which = (count > 0).then(|| usize::try_from(random(&mut self.random, count)).unwrap());
        Some(self.held.swap_remove(held[which?]))
    }

    /// Repeats a request until there is a usable answer.
    async fn ask(&mut self, method: &str, path: &str, body: &Value) -> Answer {
        self.serial += 1;
        let key = format!("{}-{}", self.name, self.serial);
        let authorization = format!("Bearer {TOKEN}");
        let headers =
            [("authorization", authorization.as_str()), ("idempotency-key", key.as_str())];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        loop {
            let door = self.world.doors.one(&mut self.random).await;
            let asked = self.http.request(*door, method, path, &headers, body.clone().into()).await;
            drop(door);
            match asked {
                // 408: the request did not arrive completely.
                Ok(response) if response.status < 500 && response.status != 408 => return response,
                _ => {
                    self.world.repeated.fetch_add(1, Ordering::SeqCst);
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
    }
}
