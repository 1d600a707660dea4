//! The node at its default settings, and what a merchant does and sees through its API.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use marketplace::SimulatedShop;
use marketplace::connect::shop_settings;
use oracle::{Millis, Units};
use runtime::clock::{now_ms, rfc3339};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::http::Http;
use testkit::{Node, TOKEN};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::plan::{HOUR, Setup};

/// The time between two looks at the alerts and the audits.
pub(crate) const LOOK_INTERVAL: Millis = 30_000;

/// The time and the first text of each alert, by its id.
pub(crate) type Alerts = BTreeMap<String, String>;
/// The result of each audit, by its channel and the time of its end.
pub(crate) type Audits = BTreeMap<(String, String), Value>;

/// The answer to a question.
#[derive(Clone, Copy)]
pub(crate) enum Answer {
    ShopIsRight,
    StockIsRight,
}

pub(crate) struct Merchant {
    api: Node,
    running: JoinHandle<Result<(), String>>,
    stop: CancellationToken,
    alerts: Mutex<Alerts>,
    audits: Mutex<Audits>,
    _dir: TempDir,
}

impl Merchant {
    /// Starts a cluster of one node in this process. Its config has only addresses and tokens.
    pub(crate) async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut api = Node::plan(testkit::program(), 1, dir.path().into(), testkit::ports());
        api.tokens =
            &[testkit::Token { name: "owner", secret: TOKEN, scopes: &["read", "write", "admin"] }];
        api.http = Http::patient(Duration::from_secs(600));
        let path = dir.path().join("node.toml");
        testkit::write_private(&path, &api.config());
        let config = config::Config::load(&path).unwrap();
        let (node, stop) =
            (Box::pin(server::Node::start(config)).await.unwrap(), CancellationToken::new());
        let running = tokio::spawn(node.run(stop.clone().cancelled_owned()));
        tokio::time::sleep(Duration::from_secs(5)).await;
        api.call("POST", "/cluster/init", Some(&json!({ "members": [api.member()] })))
            .await
            .unwrap();
        tokio::time::sleep(Duration::from_secs(30)).await;
        Self { api, running, stop, alerts: Mutex::default(), audits: Mutex::default(), _dir: dir }
    }

    pub(crate) async fn stop(self) {
        self.stop.cancel();
        self.running.await.unwrap().unwrap();
    }

    /// Connects a shop with the defaults of the console's form. Returns the time until it is live.
    pub(crate) async fn connect(&self, shop: &SimulatedShop, setup: Setup) -> Millis {
        let (began, path) = (now_ms(), format!("/v1/channels/{}", shop.options().name));
        let mut settings: BTreeMap<String, String> = shop_settings(shop).into_iter().collect();
        match setup {
            Setup::Polls => settings.retain(|key, _| !key.starts_with("sqs.")),
            Setup::Webhooks if shop.options().queue.is_some() => {}
            Setup::Webhooks => {
                settings.insert("webhook_url".into(), format!("http://{}", self.api.public().0));
            }
        }
        let request = json!({ "kind": shop.options().kind.as_str(), "settings": settings });
        let connection = format!("{path}/connection");
        let mut details = self.api.call("PUT", &connection, Some(&request)).await.unwrap();
        let is_ready = |details: &Value| {
            let steps = details["steps"].as_array().unwrap().iter();
            steps.take_while(|step| step["step"] != "opening").all(|step| step["done"] == true)
        };
        while !is_ready(&details) {
            assert!(now_ms() < began + 3 * HOUR, "connecting does not end: {details}");
            tokio::time::sleep(Duration::from_secs(10)).await;
            details = self.api.get(&connection).await;
            tracing::debug!(steps = %details["steps"]);
        }
        let opening = json!({ "source": "new" });
        self.api.call("POST", &format!("{path}/opening"), Some(&opening)).await.unwrap();
        self.api.call("POST", &format!("{path}/live"), None).await.unwrap();
        now_ms() - began
    }

    /// Uploads the file of a delivery.
    pub(crate) async fn receive(&self, csv: String) {
        self.upload("/v1/imports/receipt?reference=PO-1", csv).await;
    }

    pub(crate) async fn count(&self, sku: &str, on_hand: Units) {
        self.upload("/v1/imports/stock", format!("sku,on_hand\n{sku},{on_hand}\n")).await;
    }

    pub(crate) async fn accept_edits(&self, shop: &SimulatedShop) {
        let path = format!("/v1/channels/{}/settings", shop.options().name);
        self.api.call("POST", &path, Some(&json!({ "edits": "accept" }))).await.unwrap();
    }

    /// Answers the question of an alert.
    pub(crate) async fn answer(&self, alert: &Value, answer: Answer) {
        let id = alert["drift"].as_str().unwrap();
        let action = match answer {
            Answer::ShopIsRight => "accept",
            Answer::StockIsRight => "reject",
        };
        self.api.call("POST", &format!("/v1/drifts/{id}/{action}"), None).await.unwrap();
    }

    pub(crate) async fn request_audit(&self, shop: &SimulatedShop) {
        let path = format!("/v1/audits?channel={}", shop.options().name);
        self.api.call("POST", &path, None).await.unwrap();
    }

    async fn upload(&self, path: &str, csv: String) {
        let headers =
            [("authorization", &*format!("Bearer {TOKEN}")), ("content-type", "text/csv")];
        let response = self.api.api("POST", path, &headers, csv).await.unwrap();
        assert_eq!(response.status, 200, "{}", response.text());
    }

    /// Notes the items that ask for action, and the audits that have ended. Returns those items.
    pub(crate) async fn look(&self) -> Vec<Value> {
        let list = self.api.get("/v1/attention").await;
        let groups = list["groups"].as_array().unwrap().iter();
        let items = groups.flat_map(|group| group["items"].as_array().unwrap());
        let alerts: Vec<Value> = items.filter(|item| item["severity"] != "info").cloned().collect();
        for item in &alerts {
            let key = item["id"].as_str().unwrap().to_owned();
            self.alerts.lock().unwrap().entry(key).or_insert_with(|| {
                tracing::info!(%item, "alert");
                format!("{} {}", rfc3339(now_ms()), item["text"])
            });
        }
        for audit in self.api.get("/v1/audits").await["audits"].as_array().unwrap() {
            if let Some(ended) = audit["ended_at"].as_str() {
                let key = (audit["channel"].as_str().unwrap_or("ledger").into(), ended.into());
                if self.audits.lock().unwrap().insert(key, audit.clone()).is_none() {
                    tracing::info!(%audit);
                }
            }
        }
        alerts
    }

    /// The alerts that were seen since the last call.
    pub(crate) fn take_alerts(&self) -> Alerts {
        std::mem::take(&mut self.alerts.lock().unwrap())
    }

    pub(crate) fn audits(&self) -> Audits {
        self.audits.lock().unwrap().clone()
    }
}
