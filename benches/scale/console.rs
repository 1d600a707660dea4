//! Measures each page of the console on one node with many SKUs, two catalogues and many orders.
//!
//! `make bench-console` runs it for 100,000 SKUs, or for `SIZE`. The baseline is `GET /v1/stock/{sku}`, which reads one SKU.

use std::fmt::Write as _;
use std::time::{Duration, Instant};

use crate::large_shop::{Quantities, sku};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::{Value, json};
use testkit::http::Http;
use testkit::{CHANNEL, Cluster, Node, TOKEN, orders};
use tokio::time::{sleep, timeout};

use crate::{Fallible, large_shop};

const SIZE_DEFAULT: u64 = 100_000;
/// The bounds of a page.
const TIME_MAX: Duration = Duration::from_millis(200);
const BYTES_MAX: usize = 300_000;
/// Requests for each page.
const REQUESTS: usize = 9;
/// One SKU in so many is oversold, and another one has no listing.
const RARE: u64 = 200;
/// No further order is sent after this time.
const ORDERS_TIME: Duration = Duration::from_secs(90);
/// The timeout of an import, and of the first measurement of sales.
const PATIENCE: Duration = Duration::from_secs(600);

/// The parts that a page loads with a `POST`.
const PARTS: [&str; 3] = ["overview/next", "overview/sales", "overview/value"];
/// The pages below `/console/`. `ROWS` stands for a full page of selected SKUs.
const PAGES: [&str; 48] = [
    "stock",
    "stock?filter=out",
    "stock?filter=low",
    "stock?filter=oversold",
    "stock?filter=unlinked",
    "stock?sort=name",
    "stock?sort=-name",
    "stock?sort=-sku",
    "stock?sort=-quantity",
    "stock?sort=-sales",
    "stock?sort=days",
    "stock?search=grey+vase+172",
    "stock?search=2000000000077",
    "stock?search=e&sort=name",
    "stock/totals",
    "stock/picker?search=grey",
    "stock/sku?sku=SKU-0000007",
    "attention",
    "attention/summary",
    "orders",
    "orders?search=10000070",
    "orders/order?channel=north&order=10000070",
    "receive",
    "receive?reference=PO-1",
    "receive?reference=PO-5000",
    "receive?reference=PO-50000",
    "count",
    "reorder",
    "reorder?days=90",
    "reorder/purchase",
    "stock?location=main",
    "stock/edit?ROWS",
    "stock/transfer?ROWS",
    "help",
    "people",
    "overview",
    "settings",
    "changes",
    "changes/change?id=CHANGE",
    "channels",
    "channels/channel?channel=south",
    "channels/link?channel=south",
    "channels/live?channel=south",
    "channels/connect",
    "audit",
    "rules",
    "system",
    "system/topic?topic=labels",
];

/// The units of a SKU before its order, which takes two.
const fn units(n: u64) -> u64 {
    if n.is_multiple_of(RARE) { 1 } else { 2 + n % 90 }
}

fn name(n: u64) -> String {
    let word = |words: &'static str| {
        let mut words = words.split(' ').cycle();
        words.nth(usize::try_from(n % 35).unwrap_or(0)).unwrap_or_default()
    };
    let (colour, thing) =
        (word("Red Blue Grey Green White"), word("mug bowl jug tray vase pot pan"));
    format!("{colour} stoneware {thing} {n}")
}

/// Imports a file with a row for each of the first SKUs.
async fn import(
    node: &Node,
    path: &str,
    header: &str,
    size: u64,
    row: fn(u64) -> String,
) -> Fallible<()> {
    let mut file = format!("sku,{header}\n");
    for n in 0..size {
        writeln!(file, "{},{}", sku(n), row(n))?;
    }
    let authorization = format!("Bearer {TOKEN}");
    let response = node.api("POST", path, &[("authorization", &authorization)], file).await?;
    if response.status == 200 { Ok(()) } else { Err(format!("{path}: {}", response.text()).into()) }
}

async fn stock_up(node: &Node, size: u64) -> Fallible<()> {
    import(node, "/v1/imports/stock", "on_hand", size, |n| units(n).to_string()).await?;
    let texts = |n| format!("{},2{:011}{},{}.50", name(n), n, n % 10, n % 40);
    import(node, "/v1/imports/skus", "name,barcode,cost", size, texts).await?;
    let order = "/v1/imports/receipt?reference=PO-1";
    import(node, order, "expected", size.min(200), |_| "50".into()).await?;
    let rules = json!({ "policies": [{ "sku": "*", "mode": "shared", "max": 1_000 }] });
    node.call("PUT", "/v1/policies", Some(&rules)).await?;
    node.call("PUT", "/v1/topics/labels", Some(&json!({}))).await?;
    Ok(())
}

/// Creates purchase orders of 5,000 and 50,000 lines, as far as there are SKUs.
async fn order_many_lines(node: &Node, size: u64) -> Fallible<()> {
    for total in [5_000, 50_000] {
        for first in (0..size.min(total)).step_by(5_000) {
            let skus = first..size.min(first + 5_000);
            let lines: Value = skus.map(|n| json!({ "sku": sku(n), "quantity": 1 })).collect();
            let action = if first == 0 { "create" } else { "edit" };
            let request =
                json!({ "reference": format!("PO-{total}"), "action": action, "lines": lines });
            node.call("POST", "/v1/documents/actions", Some(&request)).await?;
        }
    }
    Ok(())
}

/// Gives the first SKUs a listing in the shop that sends the orders. Sales are measured by listing.
async fn map_selling_shop(node: &Node, skus: u64) -> Fallible<()> {
    let listing = |n: u64| json!({ "sku": sku(n), "channel": CHANNEL, "id": (n + 1).to_string() });
    for first in (0..skus).step_by(1_000) {
        let listings: Value = (first..skus.min(first + 1_000)).map(listing).collect();
        node.call("POST", "/v1/listings", Some(&json!({ "listings": listings }))).await?;
    }
    Ok(())
}

/// Waits until at least so many listings are linked, and all show their quantities.
async fn await_shops(node: &Node, listings: u64) {
    let is_busy = |channel: &Value| channel["name"] != CHANNEL && channel["backlog"] != 0;
    while node.get("/v1/audits").await.pointer("/verification/listings").and_then(Value::as_u64)
        < Some(listings)
        || node.list("/v1/channels", 100).await.iter().any(is_busy)
    {
        sleep(Duration::from_secs(2)).await;
    }
}

/// Sends an order for each SKU, and waits until sales are measured. Returns the number of orders.
async fn sell(node: &Node, size: u64) -> Fallible<u64> {
    let began = Instant::now();
    let order = async |n: u64| -> Fallible<()> {
        let webhook = orders::create(10_000_000 + 10 * n, &sku(n), 2);
        loop {
            match node.webhook(&webhook).await?.status {
                200 => return Ok(()),
                429 | 503 if began.elapsed() < PATIENCE => sleep(Duration::from_millis(200)).await,
                status => return Err(format!("a webhook was answered with {status}").into()),
            }
        }
    };
    let skus = (0..size).take_while(|_| began.elapsed() < ORDERS_TIME);
    let sent = stream::iter(skus).map(order).buffer_unordered(64);
    let sent = sent.try_fold(0, async |sent, ()| Ok(sent + 1)).await?;
    loop {
        // Only a command moves the time of the cluster, by which sales are measured.
        node.call("PUT", &format!("/v1/skus/{}", sku(0)), Some(&json!({}))).await?;
        let is_booked =
            node.status().await.is_some_and(|status| status.get("backlog") == Some(&json!(0)));
        let best = node.get("/v1/stock?sort=-sales&limit=1").await;
        if is_booked && best.pointer("/items/0/sales_per_day").and_then(Value::as_f64) > Some(0.0) {
            return Ok(sent);
        } else if began.elapsed() > PATIENCE {
            return Err("no sales were measured".into());
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// The answers to one address.
struct Measurement {
    status: u16,
    median: Duration,
    slowest: Duration,
    bytes: usize,
}

async fn measure(node: &Node, path: &str, header: (&str, &str)) -> Fallible<Measurement> {
    let (mut times, mut status, mut bytes) = ([Duration::ZERO; REQUESTS], 0, 0);
    let method = if PARTS.iter().any(|part| path.ends_with(part)) { "POST" } else { "GET" };
    for time in &mut times {
        let began = Instant::now();
        let response =
            node.api(method, path, &[header, ("sec-fetch-site", "same-origin")], "").await?;
        *time = began.elapsed();
        (status, bytes) = (status.max(response.status), bytes.max(response.body.len()));
    }
    times.sort_unstable();
    Ok(Measurement { status, median: times[REQUESTS / 2], slowest: times[REQUESTS - 1], bytes })
}

/// Prints a row for each list of a stocktake in which so many SKUs differ.
async fn measure_stocktake(node: &Node, cookie: &str, lines: u64) -> Fallible<()> {
    let opened = node.call("POST", "/v1/stocktakes", Some(&json!({}))).await?;
    let id = opened.get("id").ok_or("no stocktake")?;
    for first in (0..lines).step_by(1_000) {
        let list: Vec<_> =
            (first..lines.min(first + 1_000)).map(|n| format!("{} 99", sku(n))).collect();
        let counts = json!({ "list": list.join("\n") });
        node.call("POST", &format!("/v1/stocktakes/{id}/counts"), Some(&counts)).await?;
    }
    for view in ["uncounted", "counted", "differences"] {
        let path = format!("/console/count/stocktake?id={id}&lines={view}");
        let Measurement { status, median, slowest, bytes } =
            measure(node, &path, ("cookie", cookie)).await?;
        if status != 200 {
            return Err(format!("{path}: status {status}").into());
        }
        let is_slow = median > TIME_MAX * u32::try_from(lines.div_ceil(5_000))?;
        let (page, mark) =
            (format!("stocktake of {lines}: {view}"), if is_slow { "  too slow" } else { "" });
        let [median, slowest] = [median, slowest].map(|time| time.as_secs_f64() * 1e3);
        println!("{page:44} {median:9.1} {slowest:11.1} {bytes:9}{mark}");
    }
    node.call("POST", &format!("/v1/stocktakes/{id}/cancel"), None).await?;
    Ok(())
}

/// Prints a row for each page. Returns the number of pages that were not shown.
async fn measure_pages(node: &Node, size: u64) -> Fallible<usize> {
    let same_origin = [("sec-fetch-site", "same-origin")];
    let response =
        node.api("POST", "/console/sign-in", &same_origin, format!("token={TOKEN}")).await?;
    let cookie = response.header("set-cookie").split(';').next().unwrap_or_default();
    // The oldest change is the import of all stock.
    let changes = node.list("/v1/changes", 100).await;
    let change =
        changes.iter().filter_map(|change| change.get("id")?.as_u64()).min().ok_or("no change")?;
    let authorization = format!("Bearer {TOKEN}");
    let plain =
        measure(node, "/v1/stock/SKU-0000007", ("authorization", &authorization)).await?.median;
    println!("the baseline takes {:.2} ms\n", plain.as_secs_f64() * 1e3);
    println!("{:44} median ms  slowest ms     bytes   baselines", "page");
    let mut failed = 0;
    let rows: Vec<String> = (0..50).map(|n| format!("sku={}", sku(n))).collect();
    for page in PAGES.iter().chain(&PARTS) {
        let path = page.replace("CHANGE", &change.to_string()).replace("ROWS", &rows.join("&"));
        let Measurement { status, median, slowest, bytes } =
            measure(node, &format!("/console/{path}"), ("cookie", cookie)).await?;
        let marks = [
            (status != 200).then(|| format!("  status {status}")),
            (median > TIME_MAX).then(|| "  too slow".into()),
            (median <= TIME_MAX && slowest > TIME_MAX).then(|| "  too slow at times".into()),
            (bytes > BYTES_MAX).then(|| "  too large".into()),
        ];
        let (marks, ratio) =
            (marks.into_iter().flatten().collect::<String>(), median.div_duration_f64(plain));
        let [median, slowest] = [median, slowest].map(|time| time.as_secs_f64() * 1e3);
        println!("{page:44} {median:9.1} {slowest:11.1} {bytes:9} {ratio:11.0}{marks}");
        failed += usize::from(status != 200);
    }
    for lines in [5_000, 50_000] {
        measure_stocktake(node, cookie, size.min(lines)).await?;
    }
    Ok(failed)
}

#[tokio::main]
pub(crate) async fn main() -> Fallible<()> {
    let size = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(SIZE_DEFAULT);
    let listed = size - size / RARE;
    let shown = || Quantities::new((0..listed).map(|n| units(n).cast_signed()).collect());
    let (_south, south) = large_shop::start("south", shown()).await;
    let (_west, west) = large_shop::start("west", shown()).await;
    let cluster = Cluster::start(1, |node| {
        node.http = Http::patient(PATIENCE);
        node.more = format!(
            "{south}{west}[allocation]\nmeasure_every = \"10s\"\nreconcile_every = \"1h\"\n"
        );
    })
    .await;
    let node = cluster.nodes.first().ok_or("no node")?;
    stock_up(node, size).await?;
    order_many_lines(node, size).await?;
    timeout(PATIENCE, await_shops(node, 2 * listed)).await?;
    map_selling_shop(node, listed).await?;
    println!(
        "{size} SKUs with three listings, two of them in catalogues, {} orders",
        sell(node, size).await?
    );
    timeout(PATIENCE, await_shops(node, 2 * listed)).await?;
    match measure_pages(node, size).await? {
        0 => Ok(()),
        failed => Err(format!("{failed} pages were not answered with 200").into()),
    }
}
