//! `/checkout/{channel}`: the requests of a shop's checkout, and its events.
//!
//! A hold needs a decision, so it is committed before the response and never waits in the inbox.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster::codec;
use config::{ChannelConfig, Config};
use connectors::kind::CheckoutSupport;
use connectors::settings::canonical_url;
use hyper::{Method, Request, StatusCode, Uri};
use parsing::signature::{self, Scheme, SignatureVerdict};
use parsing::{BadSignature, Verified};
use runtime::clock;
use runtime::http::Caller;
use serde_json::json;
use state::sync::checkout::{CheckoutStep, CheckoutVerdict};
use state::{Command, Data, Reply};

use super::{WebhookResponse, WebhookServer, refuse, retry_later, signed};
use crate::listen::ClientBody;
use crate::replica::cluster_view::ClusterView as _;

/// The beginning of the paths.
pub(super) const PREFIX: &str = "/checkout/";
/// The SKUs of held edits that the response to a status names.
const HELD_SKUS_MAX: usize = 5;
/// No buyer waits longer.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(3);

/// The secrets that a channel's checkout may sign with, the current one first.
#[must_use]
pub fn secrets(data: &Data, channel: &ChannelConfig) -> Vec<String> {
    let label = match data.pairing_revoked_at(&channel.name) {
        Some(at) => format!("{} {at}", channel.name),
        None => channel.name.clone(),
    };
    let own = channel.secrets.iter();
    own.filter_map(|secret| parsing::checkout::secret(&label, secret.expose())).collect()
}

/// The addresses of a channel's checkout at all nodes, that of its webhooks first.
#[must_use]
pub fn urls(config: &Config, data: &Data, channel: &ChannelConfig) -> Vec<String> {
    let route = data.connections.watches.get(&channel.name).map(|watch| &watch.route);
    let announced = route.into_iter().flat_map(|route| &route.addresses);
    let announced = announced.filter(|(_, nodes)| !nodes.is_empty()).map(|(url, _)| url.clone());
    let first = channel.webhook_url.as_deref().map(canonical_url);
    let mut all: Vec<String> =
        first.into_iter().chain(config.public_urls()).chain(announced).collect();
    // A node behind a proxy names its listener on loopback, which no shop elsewhere can reach.
    let (is_local, mut seen) = (all.iter().all(|url| is_loopback(url)), BTreeSet::new());
    all.retain(|url| (is_local || !is_loopback(url)) && seen.insert(url.clone()));
    all.iter().map(|url| format!("{url}{PREFIX}{}", channel.name)).collect()
}

fn is_loopback(url: &str) -> bool {
    url.parse::<Uri>().is_ok_and(|uri| uri.host().is_some_and(connectors::settings::is_loopback))
}

/// The number of a shop's undecided drifts, and the SKUs of the newest, for a notice in its admin.
fn held_edits(data: &Data, channel: &str) -> serde_json::Value {
    let mut held: Vec<_> = data.drifts.of_shop(channel).collect();
    held.sort_unstable_by_key(|(_, drift)| drift.number);
    let newest = held.iter().rev().take(HELD_SKUS_MAX);
    let skus: Vec<&str> = newest.map(|(id, _)| id.sku.as_str()).collect();
    json!({ "count": held.len(), "skus": skus })
}

impl WebhookServer {
    pub(super) async fn checkout(
        &self,
        request: Request<ClientBody>,
    ) -> Result<WebhookResponse, WebhookResponse> {
        let received_ms = clock::now_ms();
        let (head, body) = request.into_parts();
        if head.method != Method::POST {
            return Err(refuse(StatusCode::METHOD_NOT_ALLOWED, "send it by POST"));
        }
        let path = head.uri.path().strip_prefix(PREFIX).unwrap_or_default();
        let of_event = path.strip_suffix("/events");
        let channel = self.channel(of_event.unwrap_or(path))?;
        if channel.kind.checkout == CheckoutSupport::None {
            return Err(refuse(
                StatusCode::NOT_FOUND,
                "this kind of channel has no checkout protection",
            ));
        }
        let complete = self.body(&head, body).await?;
        self.lull.wait().await;
        let accepted = self.cluster.read_state(|state| secrets(state.data(), channel));
        let scheme = Scheme::standard_webhooks(&accepted).map_err(|_| BadSignature);
        let verdict = scheme
            .and_then(|scheme| signature::verify(&scheme, &signed(&head, &complete.bytes), None));
        let Ok(SignatureVerdict::Genuine(verified)) = verdict else {
            let reason = "signature not accepted: check the shop's clock, or pair it again";
            return Err(refuse(StatusCode::UNAUTHORIZED, reason));
        };
        Caller::prove(&head.extensions);
        if let Some(site) = channel.meaning.sites.stranger(&head.headers) {
            let reason = format!(
                "{site} is not the channel's address: if it is no copy, add it to the channel's `sites`"
            );
            return Err(refuse(StatusCode::FORBIDDEN, &reason));
        }
        if of_event.is_none() {
            return self.decide(channel, verified).await;
        }
        let parsed = connectors::parse(channel, &head.headers, verified);
        self.store(channel, parsed, &complete.bytes, received_ms).await
    }

    async fn decide(
        &self,
        channel: &ChannelConfig,
        body: Verified<'_>,
    ) -> Result<WebhookResponse, WebhookResponse> {
        let request = parsing::checkout::parse(body, clock::machine_ms())
            .map_err(|reason| refuse(StatusCode::BAD_REQUEST, &reason))?;
        // Fail at once, so that the shop has time to try another region.
        if !self.cluster.status().reaches_leader() {
            return Err(retry_later("this node reaches no leader"));
        }
        self.lull.wait().await;
        if self.cluster.read_state(|state| state.is_copy()) {
            return Err(retry_later("this cluster is a copy that is not activated"));
        }
        let reads_writes =
            matches!(&request.step, CheckoutStep::Status(status) if status.plugin.is_some());
        let command = Command::Checkout { channel: channel.name.clone(), request };
        let reply = self.cluster.propose(&command, PROPOSE_TIMEOUT).await;
        let reply = reply.map_err(|error| retry_later(&error.to_string()))?;
        let response = match codec::decode(&reply.bytes) {
            Ok(Reply::Checkout(CheckoutVerdict::Held)) => json!({ "result": "held" }),
            Ok(Reply::Checkout(CheckoutVerdict::Passed)) => json!({ "result": "passed" }),
            Ok(Reply::Checkout(CheckoutVerdict::Released)) => json!({ "result": "released" }),
            Ok(Reply::Checkout(CheckoutVerdict::Refused(lacking))) => {
                let lacking = lacking.iter().map(
                    |listing| json!({ "listing": listing.listing, "available": listing.available }),
                );
                json!({ "result": "refused", "lacking": lacking.collect::<Vec<_>>() })
            }
            Ok(Reply::Done) => {
                let urls =
                    self.cluster.read_state(|state| urls(&self.config, state.data(), channel));
                let keys: Vec<_> =
                    channel.orders.iter().flat_map(|orders| &orders.original_keys).collect();
                let held = self.cluster.read_state(|state| held_edits(state.data(), &channel.name));
                json!({ "result": "noted", "held_edits": held, "urls": urls, "original_keys": keys, "reads_writes": reads_writes })
            }
            _ => return Err(retry_later("the cluster did not accept the request")),
        };
        Ok((StatusCode::OK, response))
    }
}
