//! The demo's own web page, with the shops' quantities and the visitor's buttons.
//!
//! The demo's process serves it, so it outlives a killed node, and the console needs no code for the demo.

use std::net::Ipv4Addr;

use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::Html;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;

use super::nodes::Nodes;
use super::shops::DemoShops;
use super::story::Story;
use super::{SIGNED, signed};

/// The most actions that can wait.
const ACTIONS_MAX: usize = 8;
/// An action needs this header, which a browser does not let other sites send.
const ACTION_HEADER: &str = "stockraft-demo";

/// A button that the visitor pressed.
pub(super) enum Action {
    /// Buys a signed T-shirt in this shop.
    Buy(String),
    Receive,
    Race,
    /// Kills the node of this region.
    Kill(String),
}

/// The handlers' ends of the channels to the demo.
#[derive(Clone)]
struct DemoLink {
    view: watch::Receiver<Value>,
    actions: mpsc::Sender<Action>,
}

/// The page's server. It stops when it is dropped.
pub(super) struct DemoPage {
    pub(super) url: String,
    pub(super) actions: mpsc::Receiver<Action>,
    view: watch::Sender<Value>,
    server: JoinHandle<()>,
}

impl DemoPage {
    /// Serves the page on loopback.
    pub(super) async fn serve(port: u16) -> Result<Self, String> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(|error| {
            format!("cannot listen on port {port}: {error}. --base-port chooses other ports.")
        })?;
        let view = watch::Sender::new(Value::Null);
        let (sender, actions) = mpsc::channel(ACTIONS_MAX);
        let router: Router = Router::new()
            .route("/", get(Html(include_str!("page.html"))))
            .route("/view", get(current_view))
            .route("/actions/{*action}", post(queue_action))
            .with_state(DemoLink { view: view.subscribe(), actions: sender });
        let server = tokio::spawn(async move {
            // The server retries after errors, and never returns.
            let _ = axum::serve(listener, router).await;
        });
        Ok(Self { url: format!("http://127.0.0.1:{port}/"), actions, view, server })
    }

    /// Updates the page. Its quantities come from the shops themselves.
    pub(super) fn show(&self, nodes: &Nodes, shops: &DemoShops, story: &Story, is_open: bool) {
        let offered = shops.offered().into_iter();
        let offered: Vec<Value> = offered
            .map(|(name, skus)| json!({ "name": name, "shown": skus.get(SIGNED) }))
            .collect();
        let regions: Vec<Value> = (0..nodes.count())
            .map(|n| json!({ "name": nodes.region(n), "runs": nodes.node(n).runs(), "console": nodes.console(n) }))
            .collect();
        self.view.send_replace(json!({
            "open": is_open,
            "units": signed::units_left(shops),
            "orders": shops.orders(),
            "oversold": shops.warehouse.oversold_units(),
            "shops": offered,
            "regions": regions,
            "events": story.events(),
        }));
    }
}

impl Drop for DemoPage {
    fn drop(&mut self) {
        self.server.abort();
        // Open connections outlive the listener.
        self.view.send_replace(Value::Null);
    }
}

async fn current_view(State(link): State<DemoLink>) -> Json<Value> {
    Json(link.view.borrow().clone())
}

async fn queue_action(
    State(link): State<DemoLink>,
    Path(path): Path<String>,
    headers: HeaderMap,
) -> StatusCode {
    if !headers.contains_key(ACTION_HEADER) {
        return StatusCode::FORBIDDEN;
    }
    let action = match path.split_once('/') {
        Some(("buy", shop)) => Action::Buy(shop.to_owned()),
        Some(("kill", region)) => Action::Kill(region.to_owned()),
        None if path == "receive" => Action::Receive,
        None if path == "race" => Action::Race,
        _ => return StatusCode::NOT_FOUND,
    };
    if link.actions.try_send(action).is_ok() {
        StatusCode::ACCEPTED
    } else {
        StatusCode::TOO_MANY_REQUESTS
    }
}
