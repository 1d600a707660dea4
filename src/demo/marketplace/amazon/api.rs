//! Login with Amazon, and the orders API of version 2026-01-01. Calls of the other APIs are routed from here. This
//! module reads no clock and opens no socket.
//!
//! Shapes and usage plans follow Amazon's published model `orders_2026-01-01`.

use std::time::Duration;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use bytes::Bytes;
use http_body_util::Full;
use hyper::{
    Method,
    header::{HeaderName, HeaderValue},
};
use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::{
    feeds::AmazonFeeds,
    listings::{self, Plans},
    notification,
    options::UsagePlan,
    order_id, order_number,
    reports::{self, AmazonReports},
    sources,
    subscriptions::{self, Destinations},
};
use crate::{
    clock::{self, Millis},
    random::{Random, name_hash},
    shop::{
        ShopFaults, ShopOptions,
        book::{OrderBook, ShopOrder},
        call::{Answer, ShopCall, json as answer},
        tokens::IssuedTokens,
    },
};

pub(super) const RATE_LIMIT: HeaderName = HeaderName::from_static("x-amzn-ratelimit-limit");
const TOKEN_LIFE: Duration = Duration::from_secs(3600);
const TOKEN_PATH: &str = "/auth/o2/token";
/// The prefix of access tokens.
const TOKEN_PREFIX: &str = "Atza|";
const ORDERS_PATH: &str = "/orders/2026-01-01/orders";
const FBA_PATH: &str = "/fba/inventory/v1/summaries";
const PAGE_MAX: usize = 100;
const DENIED: &str = "Access to requested resource is denied.";
/// The role that the calls below a path need.
const ROLES: [(&str, &str); 6] = [
    (FBA_PATH, "Amazon Fulfillment"),
    (listings::PATH, "Product Listing"),
    (ORDERS_PATH, "Inventory and Order Tracking"),
    ("/notifications/v1/subscriptions/ORDER_CHANGE", "Inventory and Order Tracking"),
    (subscriptions::PARTICIPATIONS, "Selling Partner Insights"),
    (sources::PATH, "Selling Partner Insights"),
];

pub(crate) struct AmazonReply {
    pub(crate) status: u16,
    pub(crate) body: Value,
    /// The body, if it is not JSON.
    pub(crate) raw: Option<Bytes>,
    /// The type of that body, if it is declared.
    pub(crate) content_type: Option<Box<HeaderValue>>,
    /// The value of `x-amzn-RateLimit-Limit`.
    pub(crate) rate: Option<f64>,
}

impl AmazonReply {
    pub(super) fn new(status: u16, body: Value) -> Self {
        Self { status, body, raw: None, content_type: None, rate: None }
    }

    pub(super) fn into_answer(self) -> Answer {
        let mut response = answer(self.status, &self.body);
        if let Some(raw) = self.raw {
            *response.body_mut() = Full::new(raw);
        }
        if let Some(content_type) = self.content_type {
            response.headers_mut().insert(hyper::header::CONTENT_TYPE, *content_type);
        }
        let rate = self.rate.and_then(|rate| HeaderValue::from_str(&rate.to_string()).ok());
        response.headers_mut().extend(rate.map(|rate| (RATE_LIMIT, rate)));
        response
    }

    /// An answer whose body is not JSON.
    pub(super) fn raw(status: u16, body: impl Into<Bytes>) -> Self {
        Self { raw: Some(body.into()), ..Self::new(status, Value::Null) }
    }
}

/// An error in the shape of the Selling Partner API.
pub(crate) fn refusal(status: u16, code: &str, message: &str, details: &str) -> AmazonReply {
    let error = json!({"code": code, "message": message, "details": details});
    AmazonReply::new(status, json!({"errors": [error]}))
}

/// The answer to a call beyond the quota. It has no `Retry-After`.
pub(crate) fn over_quota() -> AmazonReply {
    refusal(429, "QuotaExceeded", "You exceeded your quota for the requested resource.", "")
}

/// A call, with everything that its handler may read and change.
pub(crate) struct Visit<'a> {
    pub(crate) options: &'a ShopOptions,
    pub(crate) call: &'a ShopCall,
    pub(crate) book: &'a mut OrderBook,
    pub(crate) faults: &'a ShopFaults,
    /// Chooses the faults.
    pub(crate) random: &'a mut Random,
    pub(crate) now: Millis,
}

/// The credentials and usage plans of the API.
pub(crate) struct AmazonDesk {
    tokens: IssuedTokens<()>,
    /// The seller has withdrawn the application's authorisation.
    pub(crate) revoked: bool,
    listings: Plans,
    pub(super) feeds: AmazonFeeds,
    reports: AmazonReports,
    pub(super) destinations: Destinations,
    /// The tokens of the application itself.
    grantless: IssuedTokens<()>,
    search: UsageBucket,
    order: UsageBucket,
}

impl AmazonDesk {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        let plans = &options.amazon.plans;
        Self {
            tokens: IssuedTokens::new(
                options.token_life.unwrap_or(TOKEN_LIFE),
                options.seed ^ name_hash("tokens"),
            ),
            revoked: false,
            listings: Plans::new(options),
            feeds: AmazonFeeds::new(options),
            reports: AmazonReports::new(options),
            destinations: Destinations::default(),
            grantless: IssuedTokens::new(TOKEN_LIFE, options.seed ^ name_hash("grantless")),
            search: UsageBucket::full(plans.search, options.time_scale),
            order: UsageBucket::full(plans.order, options.time_scale),
        }
    }

    /// Makes all issued access tokens invalid.
    pub(crate) fn expire_tokens(&mut self) {
        self.tokens.expire();
    }

    pub(crate) fn answer(&mut self, visit: &mut Visit<'_>) -> AmazonReply {
        let path = visit.call.path.as_str();
        if AmazonFeeds::is_storage(path) {
            return self.feeds.storage(visit);
        }
        if visit.options.amazon.is_secret_expired && path != TOKEN_PATH {
            return refusal(
                403,
                "Unauthorized",
                DENIED,
                "The LWA secret token you provided has expired.",
            );
        }
        if ROLES.iter().any(|(api, role)| {
            path.starts_with(api) && visit.options.missing_scopes.contains(*role)
        }) {
            return refusal(403, "Unauthorized", DENIED, "");
        }
        if subscriptions::is_grantless(path) {
            let token = visit.call.header("x-amz-access-token").unwrap_or_default();
            if self.grantless.grant(token, visit.now).is_none() {
                return refusal(403, "Unauthorized", DENIED, "");
            }
            return self.destinations.answer(visit);
        }
        if path.starts_with(subscriptions::PATH) {
            let refused = self.refuse_token(visit.call, visit.now);
            return refused.unwrap_or_else(|| self.destinations.answer(visit));
        }
        if path == subscriptions::PARTICIPATIONS {
            let refused = self.refuse_token(visit.call, visit.now);
            return refused.unwrap_or_else(|| subscriptions::participations(visit.options));
        }
        if path == FBA_PATH {
            let summaries = crate::warehoused::fba(&visit.book.warehoused, visit.call);
            let invalid = || refusal(400, "InvalidInput", "A parameter is missing or invalid.", "");
            let reply = summaries.map_or_else(invalid, |body| AmazonReply::new(200, body));
            return self.refuse_token(visit.call, visit.now).unwrap_or(reply);
        }
        let (is_listings, is_sources) = (path.starts_with(listings::PATH), path == sources::PATH);
        let is_reports = path.starts_with(reports::PATH);
        if !is_listings && !is_sources && !is_reports && !AmazonFeeds::is_feeds(path) {
            return self.orders(visit);
        }
        if let Some(rejection) = self.refuse_token(visit.call, visit.now) {
            return rejection;
        }
        if is_reports {
            return self.reports.answer(visit, &mut self.feeds);
        }
        if is_sources {
            return sources::list(visit.book);
        }
        if is_listings { self.listings.answer(visit) } else { self.feeds.answer(visit) }
    }

    fn orders(&mut self, visit: &mut Visit<'_>) -> AmazonReply {
        let Visit { options, call, book, now, .. } = visit;
        let now = *now;
        if call.method == Method::POST && call.path == TOKEN_PATH {
            return self.token(options, call, now);
        }
        let rest =
            if call.method == Method::GET { call.path.strip_prefix(ORDERS_PATH) } else { None };
        let Some(rest) = rest else {
            return refusal(404, "NotFound", "The resource specified does not exist.", "");
        };
        if let Some(rejection) = self.refuse_token(call, now) {
            return rejection;
        }
        let bucket = if rest.is_empty() { &mut self.search } else { &mut self.order };
        if !bucket.take(now) {
            book.push_log.counts.throttled += 1;
            return AmazonReply { rate: Some(bucket.per_second()), ..over_quota() };
        }
        let rate = Some(bucket.per_second());
        let reply = match rest.strip_prefix('/') {
            None => search(options, call, book, now).unwrap_or_else(|invalid| invalid),
            Some(id) => match order_number(id).and_then(|number| book.orders.get(&number)) {
                Some(order) => AmazonReply::new(200, json!({"order": wire(options, call, order)})),
                None => refusal(404, "NotFound", "The order was not found.", ""),
            },
        };
        AmazonReply { rate, ..reply }
    }

    /// Login with Amazon: exchanges a refresh token for an access token.
    fn token(&mut self, options: &ShopOptions, call: &ShopCall, now: Millis) -> AmazonReply {
        let wrong = |status, error, text| {
            AmazonReply::new(status, json!({"error": error, "error_description": text}))
        };
        let is = |name: &str, right: &str| call.form(name).as_deref() == Some(right);
        let is_grantless =
            is("grant_type", "client_credentials") && is("scope", subscriptions::SCOPE);
        if !is("grant_type", "refresh_token") && !is_grantless {
            let text = "The authorization grant type is not supported by the authorization server";
            return wrong(400, "unsupported_grant_type", text);
        }
        if !is("client_id", &options.api_id) || !is("client_secret", &options.api_secret) {
            return wrong(401, "invalid_client", "Client authentication failed");
        }
        if is_grantless {
            let (token, life_s) = self.grantless.issue((), now);
            return AmazonReply::new(200, json!({"access_token": token, "expires_in": life_s}));
        }
        if !is("refresh_token", &self.tokens.refresh_token(&options.refresh_token)) || self.revoked
        {
            return wrong(400, "invalid_grant", "The request has an invalid grant parameter");
        }
        let (token, life_s) = self.tokens.issue((), now);
        AmazonReply::new(
            200,
            json!({
                "access_token": format!("{TOKEN_PREFIX}{token}"),
                "refresh_token": self.tokens.use_refresh_token(&options.refresh_token, options.rotates_tokens),
                "token_type": "bearer",
                "expires_in": life_s,
            }),
        )
    }

    fn refuse_token(&self, call: &ShopCall, now: Millis) -> Option<AmazonReply> {
        let denied = |details| Some(refusal(403, "Unauthorized", DENIED, details));
        let Some(token) = call.header("x-amz-access-token") else {
            return denied("Access token is missing in the request header.");
        };
        let token = token.strip_prefix(TOKEN_PREFIX).unwrap_or_default();
        if self.tokens.grant(token, now).is_some() && !self.revoked {
            return None;
        }
        denied(if self.tokens.is_known(token) && !self.revoked {
            "The access token you provided has expired."
        } else {
            "The access token you provided is revoked, malformed or invalid."
        })
    }
}

/// Returns a page of orders, sorted by their creation or their last change, oldest first.
fn search(
    options: &ShopOptions,
    call: &ShopCall,
    book: &OrderBook,
    now: Millis,
) -> Result<AmazonReply, AmazonReply> {
    let invalid = |text: &str| refusal(400, "InvalidInput", text, "");
    let lag =
        Duration::try_from_secs_f64(options.amazon.search_lag.as_secs_f64() / options.time_scale);
    let lag = lag.ok().and_then(|lag| Millis::try_from(lag.as_millis()).ok());
    let newest = now.saturating_sub(lag.unwrap_or(Millis::MAX));
    let newest =
        if options.amazon.whole_seconds { newest - newest.rem_euclid(1000) } else { newest };
    let max = match call.param("maxResultsPerPage") {
        None => PAGE_MAX,
        Some(text) => text
            .parse()
            .ok()
            .filter(|max| (1..=PAGE_MAX).contains(max))
            .ok_or_else(|| invalid("maxResultsPerPage must be between 1 and 100."))?,
    };
    let time = |name: &str| {
        let parsed = call.param(name).map(str::parse::<Timestamp>).transpose();
        let parsed = parsed.map_err(|_| invalid(&format!("{name} is not an ISO 8601 time.")))?;
        Ok(parsed.map(Timestamp::as_millisecond))
    };
    let by_creation = call.param("createdAfter").is_some();
    let (start, end) = if by_creation {
        ("createdAfter", "createdBefore")
    } else {
        ("lastUpdatedAfter", "lastUpdatedBefore")
    };
    let page = if let Some(token) = call.param("paginationToken") {
        SearchPage::read(token).ok_or_else(|| invalid("The paginationToken is not valid."))?
    } else {
        let Some(after) = time("createdAfter")?.xor(time("lastUpdatedAfter")?) else {
            return Err(invalid("Either createdAfter or lastUpdatedAfter is required."));
        };
        let before = time(end)?;
        if before.is_some_and(|before| before > newest || before < after) {
            return Err(invalid(&format!("{end} must be after {start} and 2 minutes old.")));
        }
        SearchPage { next: (after, 0), before: before.unwrap_or(newest) }
    };
    let position = |order: &ShopOrder| {
        (if by_creation { order.created_ms } else { order.modified_ms }, order.id)
    };
    let mut found: Vec<&ShopOrder> = book
        .modified_between(page.next, Millis::MAX)
        .filter(|order| (page.next..=(page.before, u64::MAX)).contains(&position(order)))
        .collect();
    found.sort_by_key(|order| position(order));
    let mut found = found.into_iter().filter(|order| wanted(options, call, order));
    let orders: Vec<Value> =
        found.by_ref().take(max).map(|order| wire(options, call, order)).collect();
    let next = found.next().map(position);
    let mut body = json!({
        "orders": orders,
        end: written(options, page.before),
    });
    if let (Some(body), Some(next)) = (body.as_object_mut(), next) {
        let token = SearchPage { next, ..page }.write();
        body.insert("pagination".to_owned(), json!({"nextToken": token}));
    }
    Ok(AmazonReply::new(200, body))
}

/// A position in the results of a search.
#[derive(Clone, Copy)]
struct SearchPage {
    next: (Millis, u64),
    before: Millis,
}

impl SearchPage {
    fn write(self) -> String {
        let ((at, number), before) = (self.next, self.before);
        URL_SAFE_NO_PAD.encode(format!("{at}.{number}.{before}"))
    }

    fn read(token: &str) -> Option<Self> {
        let text = String::from_utf8(URL_SAFE_NO_PAD.decode(token).ok()?).ok()?;
        let (at, rest) = text.split_once('.')?;
        let (number, before) = rest.split_once('.')?;
        let next = (at.parse().ok()?, number.parse().ok()?);
        Some(Self { next, before: before.parse().ok()? })
    }
}

fn wanted(options: &ShopOptions, call: &ShopCall, order: &ShopOrder) -> bool {
    let is = |name: &str, value: &str| {
        let list = call.list(name);
        list.is_empty() || list.contains(&value)
    };
    is("marketplaceIds", &options.amazon.marketplace_id)
        && is("fulfilledBy", fulfilled_by(order))
        && is("fulfillmentStatuses", status(order))
}

/// An order in the shape of the API. It includes the fulfillment only if the call asks for `FULFILLMENT`.
fn wire(options: &ShopOptions, call: &ShopCall, order: &ShopOrder) -> Value {
    let full = call.list("includedData").contains(&"FULFILLMENT");
    let has_reason = order.out_of_stock && call.list("includedData").contains(&"CANCELLATION");
    let cancellation = || json!({"cancellationExecution": {"cancelledBy": "MERCHANT", "cancelReason": "NoInventory"}});
    let items: Vec<Value> = order
        .lines
        .iter()
        .map(|line| {
            let fulfillment = json!({
                "quantityFulfilled": line.fulfilled,
                "quantityUnfulfilled": line.unshipped(),
            });
            let mut item = json!({
                "orderItemId": line.id.to_string(),
                "quantityOrdered": line.ordered,
                "product": {"sellerSku": line.sku_text, "title": line.sku_text},
            });
            extend(&mut item, full.then_some(("fulfillment", fulfillment)));
            extend(&mut item, has_reason.then(|| ("cancellation", cancellation())));
            item
        })
        .collect();
    let mut wire = json!({
        "orderId": order_id(order.id),
        "createdTime": written(options, order.created_ms),
        "lastUpdatedTime": written(options, order.modified_ms),
        "salesChannel": {
            "channelName": "AMAZON",
            "marketplaceId": options.amazon.marketplace_id,
            "marketplaceName": "Amazon.com",
        },
        "orderItems": items,
    });
    let fulfillment = json!({
        "fulfillmentStatus": status(order),
        "fulfilledBy": fulfilled_by(order),
        "fulfillmentServiceLevel": "STANDARD",
    });
    extend(&mut wire, full.then_some(("fulfillment", fulfillment)));
    wire
}

fn extend(value: &mut Value, member: Option<(&str, Value)>) {
    let members: Option<&mut Map<String, Value>> = value.as_object_mut();
    if let (Some(members), Some((name, member))) = (members, member) {
        members.insert(name.to_owned(), member);
    }
}

/// The status in the spelling of the API, which differs from that of notifications.
fn status(order: &ShopOrder) -> &'static str {
    match notification::status(order) {
        "Pending" => "PENDING",
        "Unshipped" => "UNSHIPPED",
        "PartiallyShipped" => "PARTIALLY_SHIPPED",
        "Shipped" => "SHIPPED",
        _ => "CANCELLED",
    }
}

fn fulfilled_by(order: &ShopOrder) -> &'static str {
    if order.by_marketplace { "AMAZON" } else { "MERCHANT" }
}

fn written(options: &ShopOptions, at: Millis) -> String {
    if options.amazon.whole_seconds { clock::utc_seconds(at) } else { clock::utc_time(at) }
}

/// The token bucket of one usage plan.
pub(super) struct UsageBucket {
    rate: UsagePlan,
    time_scale: f64,
    level: f64,
    /// The time of the last call; `None` before the first.
    at: Option<Millis>,
}

impl UsageBucket {
    pub(super) fn full(rate: UsagePlan, time_scale: f64) -> Self {
        Self { rate, time_scale, level: rate.burst, at: None }
    }

    /// The calls a second that it allows.
    pub(super) fn per_second(&self) -> f64 {
        self.rate.per_second * self.time_scale
    }

    /// Takes one token; false if there is none.
    pub(super) fn take(&mut self, now: Millis) -> bool {
        let last = self.at.unwrap_or(now);
        let passed_ms = u64::try_from(now - last).unwrap_or(0);
        let passed = Duration::from_millis(passed_ms).as_secs_f64() * self.time_scale;
        self.at = Some(now.max(last));
        // Time passes in milliseconds, so a smaller bucket would allow less than the stated rate.
        let burst = self.rate.burst.max(self.per_second() / 1000.0);
        self.level = (self.level + passed * self.rate.per_second).min(burst);
        let some = self.level >= 1.0;
        if some {
            self.level -= 1.0;
        }
        some
    }
}
