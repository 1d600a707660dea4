//! Many different signed `orders/create` webhooks for benchmarks. They are built first and then sent fast.
//!
//! The number of webhooks bounds the run. If there is a rate, the latency of a webhook counts from the time at which it
//! was due. So a receiver that stalls cannot hide this by slowing down the sender.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use hdrhistogram::Histogram;
use http_body_util::{BodyExt, Full};
use hyper::{Request, Uri, client::conn::http1};
use hyper_util::rt::TokioIo;
use tokio::{
    net::TcpStream,
    task::JoinSet,
    time::{Instant, sleep_until, timeout},
};

use crate::{
    ShopError, clock,
    random::Random,
    shop::ShopOptions,
    shopify::{
        API_VERSION, UTC_OFFSET_MINUTES, domain,
        payload::{LineItem, OrderPayload, ProductVariant},
        sign::{self, SignedWebhook, WebhookTopic},
    },
};

/// The timeout of one answer.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// The rate and the connections of a run.
#[derive(Clone, Copy, Debug)]
pub struct LoadPlan {
    /// Parallel connections.
    pub connections: usize,
    /// Webhooks a second over all connections. `None` sends the next one as soon as the previous one is answered.
    pub per_second: Option<u32>,
}

/// The result of a run.
#[derive(Clone, Debug)]
pub struct LoadReport {
    pub by_status: BTreeMap<u16, u64>,
    /// Webhooks without an answer.
    pub failed: u64,
    /// The time from the first request to the last answer.
    pub elapsed: Duration,
    /// The latency of the answered webhooks in microseconds.
    pub latency_us: Histogram<u64>,
}

impl LoadReport {
    /// The number of answers with 2xx.
    #[must_use]
    pub fn accepted(&self) -> u64 {
        self.by_status.range(200..300).map(|(_, count)| count).sum()
    }
}

/// Builds `count` different webhooks of one line each. They go through the items of `options` in turn, and are signed
/// with its secret. Fails if there is no item or a field cannot be a header.
pub fn prebuild(options: &ShopOptions, count: usize) -> Result<Vec<SignedWebhook>, ShopError> {
    let mut random = Random::new(options.seed);
    let base = (1_u64 << 61) + (random.below(1 << 24) << 36);
    let now = clock::now_ms();
    let at = clock::shop_time(now, UTC_OFFSET_MINUTES);
    let mut ids = (base..).step_by(2);
    let mut deliveries = Vec::with_capacity(count);
    for (item, id) in options.items.iter().cycle().zip(&mut ids).take(count) {
        let line = LineItem::new(id + 1, &ProductVariant::of(item), 1);
        let order = OrderPayload::new(id, id - base, at.clone(), vec![line]);
        deliveries.push(SignedWebhook {
            topic: WebhookTopic::OrdersCreate,
            shop_domain: domain(&options.name),
            api_version: API_VERSION.to_owned(),
            webhook_id: random.uuid(),
            event_id: random.uuid(),
            triggered_at: clock::utc_time(now),
            body: order.body(),
        });
    }
    if deliveries.len() < count {
        return Err(ShopError::Options { field: "items", reason: "must not be empty".to_owned() });
    }
    Ok(deliveries)
}

/// Signs these webhooks. This work must not be part of the measurement.
pub fn sign_all(
    deliveries: &[SignedWebhook],
    url: &str,
    secret: &str,
) -> Result<Vec<Request<Full<Bytes>>>, ShopError> {
    let target = sign::target(url)?;
    let path = target.path_and_query().map_or("/", hyper::http::uri::PathAndQuery::as_str);
    let path: Uri = path.parse().map_err(|_| ShopError::Target(url.to_owned()))?;
    deliveries
        .iter()
        .map(|delivery| {
            let mut request = delivery.request(&target, secret)?;
            // A direct connection needs only the path. The Host header is already set.
            *request.uri_mut() = path.clone();
            Ok(request)
        })
        .collect()
}

/// Sends each request once to the authority of `url`, and counts the answers.
pub async fn send(
    url: &str,
    requests: Vec<Request<Full<Bytes>>>,
    plan: LoadPlan,
) -> Result<LoadReport, ShopError> {
    let target = sign::target(url)?;
    let authority = target.authority().ok_or_else(|| ShopError::Target(url.to_owned()))?;
    let address = format!("{}:{}", authority.host(), authority.port_u16().unwrap_or(80));
    let work = Arc::new(LoadWork {
        address,
        requests,
        next: AtomicUsize::new(0),
        start: Instant::now(),
        per_second: plan.per_second,
    });
    let mut senders = JoinSet::new();
    for _ in 0..plan.connections.max(1) {
        senders.spawn(LoadSender { work: Arc::clone(&work), report: LoadReport::empty() }.run());
    }
    let mut total = LoadReport::empty();
    while let Some(Ok(report)) = senders.join_next().await {
        total.add(&report);
    }
    total.elapsed = work.start.elapsed();
    Ok(total)
}

impl LoadReport {
    fn empty() -> Self {
        // A minute at most, with three digits: these bounds are always valid. A histogram that grows by itself would
        // clamp the values to its first, small range.
        let latency_us =
            Histogram::new_with_bounds(1, 60_000_000, 3).unwrap_or_else(|_| unreachable!());
        Self { by_status: BTreeMap::new(), failed: 0, elapsed: Duration::ZERO, latency_us }
    }

    fn add(&mut self, other: &Self) {
        for (status, count) in &other.by_status {
            *self.by_status.entry(*status).or_default() += count;
        }
        self.failed += other.failed;
        self.latency_us += &other.latency_us;
    }
}

struct LoadWork {
    address: String,
    requests: Vec<Request<Full<Bytes>>>,
    next: AtomicUsize,
    start: Instant,
    per_second: Option<u32>,
}

impl LoadWork {
    /// The next request, and the time at which it is due.
    fn take(&self) -> Option<(Request<Full<Bytes>>, Option<Instant>)> {
        let index = self.next.fetch_add(1, Ordering::Relaxed);
        let request = self.requests.get(index)?.clone();
        let due = self.per_second.and_then(|rate| {
            let index = u64::try_from(index).ok()?;
            let micros = index.saturating_mul(1_000_000).checked_div(u64::from(rate))?;
            Some(self.start + Duration::from_micros(micros))
        });
        Some((request, due))
    }
}

struct LoadSender {
    work: Arc<LoadWork>,
    report: LoadReport,
}

type Connection = http1::SendRequest<Full<Bytes>>;

impl LoadSender {
    async fn run(mut self) -> LoadReport {
        let mut connection: Option<Connection> = None;
        while let Some((request, due)) = self.work.take() {
            if let Some(due) = due {
                sleep_until(due).await;
            }
            let start = due.unwrap_or_else(Instant::now);
            let response = exchange(&self.work.address, &mut connection, request);
            if let Ok(Ok(status)) = timeout(ANSWER_MAX, response).await {
                *self.report.by_status.entry(status).or_default() += 1;
                let micros = u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX);
                self.report.latency_us.saturating_record(micros);
            } else {
                self.report.failed += 1;
                connection = None;
            }
        }
        self.report
    }
}

/// Sends a request over the open connection, or over a new one if there is none.
async fn exchange(
    address: &str,
    connection: &mut Option<Connection>,
    request: Request<Full<Bytes>>,
) -> Result<u16, Box<dyn std::error::Error + Send + Sync>> {
    let mut open = match connection.take().filter(|open| !open.is_closed()) {
        Some(open) => open,
        None => connect(address).await?,
    };
    open.ready().await?;
    let response = open.send_request(request).await?;
    let status = response.status().as_u16();
    response.into_body().collect().await?;
    *connection = Some(open);
    Ok(status)
}

async fn connect(address: &str) -> Result<Connection, Box<dyn std::error::Error + Send + Sync>> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let (sender, driver) = http1::handshake(TokioIo::new(stream)).await?;
    // The task ends when the sender is dropped.
    tokio::spawn(driver);
    Ok(sender)
}
