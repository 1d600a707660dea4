//! Compares the shops' quantities of one SKU with the stock that its incident states, step by step.

use std::ops::RangeInclusive;
use std::time::Duration;

use marketplace::{ShopItem, ShopKind, SimulatedShop};
use oracle::{Millis, Units};
use runtime::clock::{now_ms, rfc3339};
use serde_json::Value;

use crate::merchant::Merchant;
use crate::plan::MINUTE;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);

/// The result of one incident.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) sku: String,
    /// Each step's name, and the shops' quantities at its end.
    pub(crate) steps: Vec<String>,
    pub(crate) misses: Vec<String>,
    /// The ids of the alerts that needed a person.
    pub(crate) alerts: Vec<String>,
}

pub(crate) struct Story<'a> {
    shops: &'a [SimulatedShop],
    pub(crate) merchant: &'a Merchant,
    pub(crate) item: &'a ShopItem,
    began: Millis,
    /// The units that may be on sale.
    stock: Units,
    /// The units that Walmart's offer lacks at the end of a step.
    pub(crate) walmart_room: RangeInclusive<Units>,
    pub(crate) outcome: Outcome,
}

/// The expected effect of an event.
#[derive(Clone, Copy)]
pub(crate) struct Effect {
    /// The units that may be on sale after it.
    pub(crate) stock: Units,
    /// The time for which a shop may keep a higher quantity. None may be raised above the stock.
    pub(crate) within: Millis,
    /// The minute of the phase at which the step ends, and all shops show the stock.
    pub(crate) until: u64,
}

impl<'a> Story<'a> {
    pub(crate) fn new(
        shops: &'a [SimulatedShop],
        merchant: &'a Merchant,
        item: &'a ShopItem,
    ) -> Self {
        let outcome = Outcome { sku: item.sku.clone(), ..Outcome::default() };
        Self {
            shops,
            merchant,
            item,
            began: now_ms(),
            stock: item.units,
            walmart_room: 0..=0,
            outcome,
        }
    }

    pub(crate) fn shop(&self, kind: ShopKind) -> &'a SimulatedShop {
        self.shops.iter().find(|shop| shop.options().kind == kind).unwrap()
    }

    pub(crate) fn sku(&self) -> &'a str {
        &self.item.sku
    }

    pub(crate) fn miss(&mut self, text: &str) {
        self.outcome.misses.push(format!("{} {text}", rfc3339(now_ms())));
    }

    fn shown(&self) -> Vec<Units> {
        self.shops.iter().map(|shop| shop.available(self.sku()).unwrap()).collect()
    }

    /// Follows an event that has just happened.
    pub(crate) async fn step(&mut self, name: &str, effect: Effect) {
        self.watch(name, effect).await;
        let shown: Vec<String> = self.shown().iter().map(ToString::to_string).collect();
        self.outcome.steps.push(format!("{name} {}", shown.join("/")));
    }

    /// Checks that the stock stays as it is, up to a minute of the phase.
    pub(crate) async fn rest(&mut self, until: u64) {
        self.watch("at rest", Effect { stock: self.stock, within: 0, until }).await;
    }

    async fn watch(&mut self, name: &str, Effect { stock, within, until }: Effect) {
        let (shops, due) = (self.shops, now_ms() + within);
        let (mut before, mut is_reported) = (self.shown(), false);
        self.stock = stock;
        while now_ms() < self.began + until * MINUTE {
            let shown = self.shown();
            let is_high =
                |at: &usize| shown[*at] > stock && (now_ms() >= due || shown[*at] > before[*at]);
            if !is_reported && let Some(at) = (0..shops.len()).find(is_high) {
                let shop = &shops[at].options().name;
                self.miss(&format!(
                    "{name}: {shop} shows {}, above the stock of {stock}",
                    shown[at]
                ));
                is_reported = true;
            }
            before = shown;
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
        for (shop, shown) in shops.iter().zip(self.shown()) {
            let kind = shop.options().kind;
            let room = if kind == ShopKind::Walmart { self.walmart_room.clone() } else { 0..=0 };
            let expected = stock - room.end()..=stock - room.start();
            if !expected.contains(&shown) {
                self.miss(&format!("{name}: {} ends at {shown}, not {expected:?}", kind.as_str()));
            }
        }
    }

    /// Requires an alert about this SKU or a whole shop, and returns it.
    pub(crate) async fn alert(&mut self, code: &str) -> Option<Value> {
        let (alerts, sku) = (self.merchant.look().await, self.sku());
        let is_own =
            |item: &Value| item["code"] == code && (item["sku"] == sku || item["sku"].is_null());
        let Some(alert) = alerts.into_iter().find(is_own) else {
            self.miss(&format!("the alert {code} is missing"));
            return None;
        };
        self.outcome.alerts.push(alert["id"].as_str().unwrap().to_owned());
        Some(alert)
    }
}
