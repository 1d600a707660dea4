//! Answers two questions about the path of a webhook and of a reservation. The answers are ratios from a single run,
//! because machines differ and are noisy:
//!
//! 1. What does a local quota save? The benchmark compares the reservations a second that one of three nodes grants
//!    from its quota with those that the cluster commits.
//! 2. What do verifying and parsing cost? The benchmark measures nanoseconds for each delivery, and for the HMAC
//!    alone.
//!
//! Run it with `make bench-paths`. Each node is a process of its own. The load comes from this process and shares the
//! machine with them.

use std::hint::black_box;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use config::Config;
use hmac::{Hmac, KeyInit, Mac};
use http_body_util::Full;
use hyper::{HeaderMap, Request};
use marketplace::load::{self, LoadPlan, LoadReport};
use node::inbox::delivery::deliver;
use node::queue::route::Router;
use parsing::signature::{Scheme, SignatureVerdict, verify};
use parsing::{Parsed, Verified};
use serde_json::json;
use sha2::Sha256;
use testkit::{Cluster, TOKEN};

use crate::Fallible;
use crate::orders::{SECRET, asked, store};

const CONNECTIONS: usize = 64;
/// Reservations in a round.
const HOLDS: usize = 5_000;

pub(crate) fn main() -> Fallible<()> {
    tokio::runtime::Runtime::new()?.block_on(grants())?;
    understanding()
}

fn per_second(report: &LoadReport) -> f64 {
    let accepted = u32::try_from(report.accepted()).map_or(0.0, f64::from);
    accepted / report.elapsed.as_secs_f64()
}

fn line(what: &str, report: &LoadReport) {
    let ms = |quantile| {
        let us = report.latency_us.value_at_quantile(quantile);
        u32::try_from(us).map_or(0.0, f64::from) / 1000.0
    };
    println!(
        "  {what:<34}{:>9.0}/s   p50 {:.2} ms   p99 {:.2} ms   refused or failed {}",
        per_second(report),
        ms(0.5),
        ms(0.99),
        report.failed + report.by_status.values().sum::<u64>() - report.accepted(),
    );
}

/// Answers the first question.
async fn grants() -> Fallible<()> {
    println!("1. reservations a second at one of three nodes");
    let cluster = Cluster::with_tables(3, "").await;
    for (sku, max) in [("AGREED", 0), ("ESCROW", 300 * HOLDS)] {
        let receipt =
            json!({ "id": sku, "kind": "receipt", "sku": sku, "quantity": 1_000 * HOLDS });
        let movements = json!({ "movements": [receipt] });
        cluster.nodes[0].call("POST", "/v1/movements", Some(&movements)).await?;
        let escrow = json!({ "escrow": { "max": max } });
        cluster.nodes[0].call("PUT", &format!("/v1/skus/{sku}"), Some(&escrow)).await?;
        granted(&cluster, sku, max / 3).await?;
    }
    for (what, sku, connections) in [
        ("agreed, one at a time", "AGREED", 1),
        ("from the quota, one at a time", "ESCROW", 1),
        ("agreed", "AGREED", CONNECTIONS),
        ("from the quota", "ESCROW", CONNECTIONS),
    ] {
        let count = if connections == 1 { HOLDS / 10 } else { HOLDS };
        let requests: Result<_, _> = (0..count).map(|_| hold(sku)).collect();
        let url = format!("http://{}", cluster.nodes[2].admin().0);
        let plan = LoadPlan { connections, per_second: None };
        line(what, &load::send(&url, requests?, plan).await?);
    }
    println!();
    Ok(())
}

/// Waits until the last node has that many units of a SKU in its quota.
async fn granted(cluster: &Cluster, sku: &str, units: usize) -> Fallible<()> {
    let deadline = Instant::now() + Duration::from_secs(20);
    loop {
        let stock = cluster.nodes[2].call("GET", &format!("/v1/stock/{sku}"), None).await;
        let left = stock.ok().and_then(|stock| {
            stock["quotas"].as_object()?.values().find_map(|quotas| quotas["3"].as_u64())
        });
        if left.unwrap_or(0) >= u64::try_from(units)? {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(format!("{left:?} of {units} {sku} were granted in time").into());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn hold(sku: &str) -> Result<Request<Full<Bytes>>, hyper::http::Error> {
    let body = json!({ "sku": sku, "quantity": 1, "ttl_s": 3600 }).to_string();
    Request::post("/v1/reservations")
        .header("host", "bench")
        .header("authorization", format!("Bearer {TOKEN}"))
        .header("content-type", "application/json")
        .body(Full::new(Bytes::from(body)))
}

/// Answers the second question.
fn understanding() -> Fallible<()> {
    println!("2. nanoseconds a delivery of Shopify, one thread");
    let deliveries = load::prebuild(&store(), 2_000)?;
    let requests = load::sign_all(&deliveries, "http://127.0.0.1/webhooks/bench", SECRET)?;
    let scheme = connectors::shopify::parser::signature::scheme(&[SECRET])?;
    let timed = |what: &str, work: &dyn Fn(usize)| {
        let began = Instant::now();
        for round in 0..20 * deliveries.len() {
            work(round % deliveries.len());
        }
        let ns = began.elapsed().as_nanos() / u128::try_from(20 * deliveries.len()).unwrap_or(1);
        println!("  {what:<34}{ns:>9}");
    };
    timed("HMAC-SHA256 alone", &|n| {
        let mac = Hmac::<Sha256>::new_from_slice(SECRET.as_bytes())
            .map(|mac| mac.chain_update(&deliveries[n].body).finalize().into_bytes());
        black_box(mac.is_ok());
    });
    timed("verified", &|n| {
        let request = asked(requests[n].headers(), &deliveries[n].body);
        black_box(verify(&scheme, &request, None).is_ok());
    });
    let node = "[node]\nid = 1\nregion = \"bench\"\ndata_dir = \"data\"\n";
    let config = Config::parse(node, Path::new("bench.toml"))?;
    let router = Router::new(&config, |_, _| None);
    timed("verified, understood and routed", &|n| {
        let (headers, body) = (requests[n].headers(), &deliveries[n].body);
        if let Ok(SignatureVerdict::Genuine(verified)) =
            verify(&scheme, &asked(headers, body), None)
        {
            let parsed = connectors::shopify::parser::parse(headers, verified);
            black_box(deliver(&router, "bench", parsed, body, 1));
        }
    });
    every_channel()
}

/// The function that parses a verified body of one kind of channel.
type Understand = fn(&HeaderMap, Verified<'_>) -> Parsed;

/// Measures one delivery of each kind. All use the same HMAC, so the difference is the time for parsing.
fn every_channel() -> Fallible<()> {
    println!("   each kind's sample: HMAC alone, then verified and understood");
    let kinds: [(&str, &str, (&str, &str), Understand); 5] = [
        (
            "shopify",
            "orders_create",
            ("x-shopify-topic", "orders/create"),
            connectors::shopify::parser::parse,
        ),
        (
            "woocommerce",
            "order.created",
            ("x-wc-webhook-topic", "order.created"),
            |headers, body| {
                connectors::woocommerce::parser::parse(
                    headers,
                    body,
                    &connectors::woocommerce::parser::OrderSettings::default(),
                )
            },
        ),
        ("amazon", "ORDER_CHANGE", ("x-none", ""), |_, body| {
            connectors::amazon::parser::notification(body.bytes())
        }),
        ("ebay", "ORDER_CONFIRMATION", ("x-none", ""), connectors::ebay::parser::parse),
        ("walmart", "PO_CREATED", ("x-none", ""), connectors::walmart::parser::parse),
    ];
    let scheme = Scheme::github(&[SECRET])?;
    for (kind, sample, (name, topic), understand) in kinds {
        let root = env!("CARGO_MANIFEST_DIR");
        let body = std::fs::read(format!("{root}/src/connectors/{kind}/samples/{sample}.json"))?;
        let mac = || -> Fallible<_> {
            let mac = Hmac::<Sha256>::new_from_slice(SECRET.as_bytes())?;
            Ok(mac.chain_update(&body).finalize().into_bytes())
        };
        let mut headers = HeaderMap::new();
        headers.insert(hyper::header::HeaderName::from_static(name), topic.parse()?);
        let code = format!("sha256={}", hex::encode(mac()?));
        headers.insert("x-hub-signature-256", code.parse()?);
        let ns = |work: &dyn Fn()| {
            let began = Instant::now();
            (0..20_000).for_each(|_| work());
            began.elapsed().as_nanos() / 20_000
        };
        let alone = ns(&|| {
            black_box(mac().is_ok());
        });
        let whole = ns(&|| {
            let judged = verify(&scheme, &asked(&headers, &body), None);
            if let Ok(SignatureVerdict::Genuine(verified)) = judged {
                black_box(understand(&headers, verified));
            }
        });
        println!("  {kind:<34}{alone:>9}{whole:>9}   {} bytes", body.len());
    }
    Ok(())
}
