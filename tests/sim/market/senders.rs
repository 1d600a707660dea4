//! Webhooks on their way. They are signed, lost, late, repeated, overtaken, and sent again until a node answers 200. A
//! node verifies and parses them with the product's own code.

use std::time::Duration;

use bytes::Bytes;
use hyper::{HeaderMap, Method};
use marketplace::clock::utc_time;
use marketplace::generic;
use marketplace::shopify::sign::{self, WebhookTopic};
use parsing::signature::{self, Scheme, SignatureVerdict};
use serde_json::json;
use tokio::time::sleep;

use super::shop;
use crate::check::book::SentDelivery;
use crate::check::truth::LineId;
use crate::faults::FaultKind;
use crate::world::{NODES, Sim, World};
use crate::{TILLS, is_till};
use connectors::key;
use node::inbox::delivery::{WebhookAction, deliver};
use node::queue::route::Router;
use runtime::task;

/// How often a webhook is sent, and the first pause in between. Together that is about four hours, as with Shopify.
const ATTEMPTS: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_secs(10);
/// Longest pause once faults have stopped.
const PAUSE_CALM: Duration = Duration::from_secs(60);
const SHOP_SECRET: &str = "a secret of all marketplaces";
/// In base64.
const TILL_SECRET: &str = "c2VjcmV0IG9mIHRpbGxz";

/// The content of one webhook.
#[derive(Clone)]
pub(crate) struct WebhookContent {
    channel: String,
    /// The sender's own id of it.
    id: String,
    /// Its topic at marketplaces. Tills write it into the body.
    topic: Option<WebhookTopic>,
    body: Bytes,
    /// The order line that only this webhook reports, if no poll can find it.
    line: Option<LineId>,
}

/// How a channel signs.
pub(crate) fn scheme(channel: &str) -> Result<Scheme, String> {
    if is_till(channel) {
        Scheme::standard_webhooks(&[format!("whsec_{TILL_SECRET}")])
    } else {
        connectors::shopify::parser::signature::scheme(&[SHOP_SECRET])
    }
}

impl WebhookContent {
    /// A webhook of a marketplace.
    pub(crate) fn of_market(world: &mut World, m: usize, (topic, body): shop::Body) -> Self {
        let (channel, id) = (world.market(m).name.clone(), world.book.serial());
        Self { channel, id: format!("w{id}"), topic: Some(topic), body, line: None }
    }

    /// A webhook of a till about a sale with one line.
    pub(crate) fn of_till(world: &mut World, (channel, order): (&str, &str), line: LineId) -> Self {
        let (id, now) = (world.book.serial(), world.now);
        let quantity = world.log.truth.lines.get(&line).map_or(0, |line| line.real.sold);
        let body = json!({
            "type": "order.created",
            "timestamp": utc_time(i64::try_from(now).unwrap_or(0)),
            "data": {
                "order": order, "version": now, "whole": false,
                "lines": [{ "id": "1", "sku": line.2, "quantity": quantity }],
            },
        });
        let body = body.to_string().into_bytes().into();
        Self { channel: channel.into(), id: format!("w{id}"), topic: None, body, line: Some(line) }
    }

    fn key(&self) -> String {
        format!("{}:{}", self.channel, self.id)
    }

    /// The headers, signed at a time.
    fn headers(&self, now: u64) -> Option<HeaderMap> {
        if let Some(topic) = self.topic {
            let time = utc_time(i64::try_from(now).unwrap_or(0));
            let delivery = sign::SignedWebhook {
                topic,
                shop_domain: format!("{}.invalid", self.channel),
                api_version: "2026-04".into(),
                webhook_id: self.id.clone(),
                event_id: self.id.clone(),
                triggered_at: time,
                body: self.body.clone(),
            };
            return delivery.headers(SHOP_SECRET).ok();
        }
        let (id, timestamp) = (&self.id, (now / 1000).to_string());
        let code = generic::signature(TILL_SECRET, id, &timestamp, &self.body);
        let mut headers = HeaderMap::new();
        let fields =
            [("webhook-id", id), ("webhook-timestamp", &timestamp), ("webhook-signature", &code)];
        for (name, value) in fields {
            headers.insert(name, value.parse().ok()?);
        }
        Some(headers)
    }
}

/// Sends a webhook, in a task of its own.
pub(crate) fn send(sim: &Sim, world: &mut World, webhook: WebhookContent) {
    send_to(sim, world, webhook, None);
}

/// Sends a webhook, first to `first` if that is given. Further tries go to any node.
pub(crate) fn send_to(sim: &Sim, world: &mut World, webhook: WebhookContent, first: Option<usize>) {
    let sent = SentDelivery {
        channel: webhook.channel.clone(),
        line: webhook.line.clone(),
        ..SentDelivery::default()
    };
    world.book.sent.insert(webhook.key(), sent);
    world.busy += 1;
    let repeated = world.happens(FaultKind::WebhookRepeated);
    let (sim, of_task) = (sim.clone(), webhook);
    task::spawn(async move {
        attempts(&sim, &of_task, first).await;
        if repeated {
            let later = sim.with(|world| world.between(1_000, 3_600_000));
            sleep(later).await;
            let n = sim.with(|world| world.any(NODES));
            attempt(&sim, n, &of_task).await;
        }
        sim.with(|world| world.busy -= 1);
    });
}

async fn attempts(sim: &Sim, webhook: &WebhookContent, mut first: Option<usize>) {
    let mut pause = PAUSE_MIN;
    for _ in 0..ATTEMPTS {
        let (lost, unheard, there, n) = sim.with(|world| {
            let usual = world.between(50, 2_000);
            let late = world.happens(FaultKind::WebhookLate);
            let late = if late { world.between(5_000, 780_000) } else { Duration::ZERO };
            let any = world.any(NODES);
            let n = first.take().unwrap_or(any);
            (
                world.happens(FaultKind::WebhookLost),
                world.happens(FaultKind::AnswerLost),
                usual + late,
                n,
            )
        });
        sleep(there).await;
        if !lost && attempt(sim, n, webhook).await && !unheard {
            return;
        }
        let calm = sim.with(|world| !world.faulty);
        sleep(if calm { pause.min(PAUSE_CALM) } else { pause }).await;
        pause = (pause * 2).min(Duration::from_secs(3_600));
    }
}

/// Sends a webhook to a node, which handles it like its public listener. Returns true if it answered 200.
async fn attempt(sim: &Sim, n: usize, webhook: &WebhookContent) -> bool {
    let (door, now, clock) = sim.with(|world| {
        let now = world.now;
        let node = world.node(n);
        let known = node.replica.state.data().channels.contains_key(&webhook.channel);
        (if known { node.door.clone() } else { None }, now, node.clock(now))
    });
    let Some(door) = door else { return false };
    let Some(meant) = webhook
        .headers(now)
        .and_then(|headers| judge(sim, (webhook, &headers), clock, door.local.router()))
    else {
        return false;
    };
    let WebhookAction::Delivery(delivery, None) = meant else {
        let how = format!("{} is genuine, and was not understood: {meant:?}", webhook.key());
        sim.with(|world| world.breaks("I1", how));
        return false;
    };
    sim.with(|world| {
        world.book.sent.entry(webhook.key()).or_default().possible = true;
    });
    let waits = is_agreed_first(&webhook.channel);
    let intake = if waits { &door.quorum } else { &door.local };
    let kept = tokio::select! {
        biased;
        () = door.stop.cancelled() => return false,
        kept = intake.keep(*delivery) => kept.is_ok(),
    };
    sim.with(|world| answered(world, n, webhook, kept));
    kept
}

/// Returns true if a channel's deliveries are answered 200 only after their commit.
pub(crate) fn is_agreed_first(channel: &str) -> bool {
    TILLS.get(1) == Some(&channel)
}

/// The delivery that a node makes of a request; `None` if it is refused.
fn judge(
    sim: &Sim,
    (webhook, headers): (&WebhookContent, &HeaderMap),
    clock: u64,
    router: &Router,
) -> Option<WebhookAction> {
    let config = sim.config();
    let channel = config.channel(&webhook.channel)?;
    let scheme = channel.scheme.as_deref()?;
    let target = format!("/webhooks/{}", webhook.channel);
    let request = parsing::SignedRequest {
        method: &Method::POST,
        target: &target,
        headers,
        body: &webhook.body,
        now_ms: clock,
    };
    if sim.with(|world| world.happens(FaultKind::WebhookForged)) {
        let mut body = webhook.body.to_vec();
        let n = sim.with(|world| world.any(body.len()));
        body.get_mut(n).into_iter().for_each(|byte| *byte ^= 1);
        if signature::verify(scheme, &parsing::SignedRequest { body: &body, ..request }, None)
            .is_ok()
        {
            sim.with(|world| world.breaks("I10", "a forged body was accepted"));
        }
    }
    let judged = signature::verify(scheme, &request, None);
    let Ok(SignatureVerdict::Genuine(verified)) = judged else {
        sim.with(|world| world.tally.reach("webhook answered 401"));
        return None;
    };
    let parsed = connectors::parse(channel, headers, verified);
    Some(deliver(router, &channel.name, parsed, &webhook.body, clock))
}

fn answered(world: &mut World, n: usize, webhook: &WebhookContent, kept: bool) {
    world.tally.reach(if kept { "webhook answered 200" } else { "webhook answered 503" });
    if !kept {
        return;
    }
    let id = webhook.key();
    let agreed = world.log.head.state.data().seen.get(&key(id.as_bytes())).is_some();
    let waits = is_agreed_first(&webhook.channel);
    if waits && !agreed {
        world.breaks("I1", format!("{id} was answered 200 before it was agreed on"));
    }
    let sent = world.book.sent.entry(id.clone()).or_default();
    sent.promised = true;
    if !waits {
        sent.kept_by.insert(n);
        world.promised(&id, n);
    }
}
