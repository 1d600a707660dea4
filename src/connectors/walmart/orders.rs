//! Orders of a seller on Walmart's marketplace.
//!
//! Walmart refuses a query that finds more than 10,000 orders. So the span of time is halved until it has fewer changed
//! orders, and the later spans are requested one by one.

use bytes::Bytes;
use serde_json::Value;

use super::{WalmartSettings, seller};
use crate::account::Account;
use crate::api::{ApiCall, ApiError, ChangesPage, HttpResponse};
use crate::paging::no_such_page;
use crate::report::ReportReader;
use runtime::clock;

const PATH: &str = "/v3/orders";
/// Most orders on one page, as the API allows.
pub(crate) const PAGE: usize = 200;
/// How long ago an order may have been created: the 180 days that Walmart allows, less an hour for clocks that differ.
/// Walmart's own default of a week would hide late changes of older orders.
const CREATED_MS: u64 = (180 * 24 - 1) * 3_600_000;
/// Most orders that one query may find, by the reference of "All orders".
const FOUND_MAX: u64 = 10_000;
/// The shortest span that is halved. No seller has that many orders in it, so an error has another cause.
const SPAN_MS_MIN: u64 = 60_000;

pub struct WalmartOrders {
    pub(super) seller: Account,
    pub(super) base_url: String,
    pub(super) reader: ReportReader,
}

impl WalmartOrders {
    /// Creates the client without a call. The error says what is wrong with a URL.
    pub fn new(settings: &WalmartSettings) -> Result<Self, String> {
        let base_url = settings.base_url.clone();
        Ok(Self { seller: seller(settings)?, base_url, reader: ReportReader::default() })
    }

    /// One order by the id of its purchase order; `None` if Walmart does not know it.
    pub async fn order(&self, id: &str) -> Result<Option<Bytes>, ApiError> {
        self.send(ApiCall::get(PATH).segment(id)).await?.body_if_found()
    }

    /// One page of the orders changed since a time. It is empty if there are none, or too many for one query.
    pub async fn changes(
        &self,
        since_ms: u64,
        page: Option<&str>,
    ) -> Result<ChangesPage, ApiError> {
        let (span, cursor) = match page {
            None => (Span { from: since_ms, until: None }, None),
            Some(page) => {
                let (span, cursor) = page.split_once(' ').unwrap_or((page, ""));
                let cursor = Some(cursor).filter(|cursor| !cursor.is_empty());
                (Span::named(span).ok_or_else(no_such_page)?, cursor)
            }
        };
        let now_ms = clock::now_ms();
        let body = if let Some(cursor) = cursor {
            let query = self.seller.next_query(PATH, cursor)?;
            // If a missing page counted as the end, unread orders would be left out.
            self.send(ApiCall::get(PATH).ready_query(query)).await?.success()?
        } else {
            match (self.first(span, now_ms).await, span.half(now_ms)) {
                (Ok(body), Some(half)) if found(&body) > FOUND_MAX => return Ok(half.only()),
                // The reason may be the number of orders: the error is not documented.
                (Err(ApiError::Refused(_)), Some(half)) => return Ok(half.only()),
                (body, _) => body?,
            }
        };
        let meta = meta(&body);
        let cursor = meta.get("nextCursor").and_then(Value::as_str).filter(|next| !next.is_empty());
        let next = match cursor {
            Some(cursor) => Some(format!("{} {cursor}", span.name())),
            None => span.following(now_ms).map(Span::name),
        };
        Ok(ChangesPage { body, next })
    }

    /// The first page of a span; empty if no order changed in it, which Walmart answers with "not found".
    async fn first(&self, span: Span, now_ms: u64) -> Result<Bytes, ApiError> {
        let created = clock::rfc3339(now_ms.saturating_sub(CREATED_MS));
        let call = ApiCall::get(PATH)
            .query("createdStartDate", &created)
            .query("lastModifiedStartDate", &clock::rfc3339(span.from))
            .optional_query("lastModifiedEndDate", span.until.map(clock::rfc3339).as_deref())
            .query("limit", &PAGE.to_string());
        Ok(self.send(call).await?.body_if_found()?.unwrap_or_default())
    }

    pub(super) async fn send(&self, call: ApiCall) -> Result<HttpResponse, ApiError> {
        self.seller.send(call).await
    }
}

/// A span of changes: from one time to another, both included, or until now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    from: u64,
    until: Option<u64>,
}

impl Span {
    fn named(name: &str) -> Option<Self> {
        let (from, until) = name.split_once('/')?;
        let until = if until.is_empty() { None } else { Some(until.parse().ok()?) };
        Some(Self { from: from.parse().ok()?, until })
    }

    fn name(self) -> String {
        format!("{}/{}", self.from, self.until.map(|until| until.to_string()).unwrap_or_default())
    }

    fn half(self, now_ms: u64) -> Option<Self> {
        let length = self.until.unwrap_or(now_ms).saturating_sub(self.from) / 2;
        (length >= SPAN_MS_MIN).then(|| Self { until: Some(self.from + length), ..self })
    }

    /// The next span, which is twice as long.
    fn following(self, now_ms: u64) -> Option<Self> {
        let from = self.until?;
        let until = from + 2 * (from - self.from).max(SPAN_MS_MIN);
        Some(Self { from, until: (until < now_ms).then_some(until) })
    }

    /// An empty page that leads to this span.
    fn only(self) -> ChangesPage {
        ChangesPage { body: Bytes::new(), next: Some(self.name()) }
    }
}

fn meta(body: &[u8]) -> Value {
    let response: Value = serde_json::from_slice(body).unwrap_or_default();
    response.pointer("/list/meta").cloned().unwrap_or_default()
}

/// How many orders a query finds on all its pages.
fn found(body: &[u8]) -> u64 {
    meta(body).get("totalCount").and_then(Value::as_u64).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    async fn walmart(status: u16, body: &'static str) -> (WalmartOrders, Fake) {
        let fake = Fake::start(move |asked: FakeRequest| async move {
            match asked.target.as_str() {
                "/v3/token" => reply_with(200, r#"{"access_token":"t","expires_in":900}"#),
                _ => reply_with(status, body),
            }
        })
        .await;
        (orders(&fake), fake)
    }

    fn orders(fake: &Fake) -> WalmartOrders {
        WalmartOrders::new(&crate::tests::clients::walmart_settings(fake)).unwrap()
    }

    /// Walmart refuses a call without its headers, returns only a week by default, and refuses more than 180 days.
    #[tokio::test]
    async fn calls_have_all_that_walmart_wants() {
        let (orders, fake) = walmart(200, "{}").await;
        orders.changes(1_000, None).await.unwrap();
        orders.changes(1_000, Some("1000/ ?limit=200&soIndex=5&poIndex=a%3D")).await.unwrap();
        orders.order("1796330120075").await.unwrap();
        let asked = fake.asked();
        assert!(asked.iter().all(|one| one.header("wm_svc.name") == "Walmart Marketplace"));
        assert!(asked.iter().all(|one| one.header("accept") == "application/json"));
        let ids: std::collections::BTreeSet<_> =
            asked.iter().map(|one| one.header("wm_qos.correlation_id").to_string()).collect();
        assert_eq!(ids.len(), asked.len(), "a correlation id is repeated");
        assert!(asked[1..].iter().all(|one| one.header("wm_sec.access_token") == "t"));
        let first = asked[1].target.replace("%3A", ":");
        let created = first.strip_prefix("/v3/orders?createdStartDate=").unwrap();
        let (created, rest) = created.split_once('&').unwrap();
        assert_eq!(rest, "lastModifiedStartDate=1970-01-01T00:00:01.000Z&limit=200");
        let age_ms = clock::now_ms() - clock::parse_rfc3339(created).unwrap();
        assert!(age_ms < 180 * 24 * 3_600_000 && age_ms > 179 * 24 * 3_600_000, "{created}");
        assert_eq!(asked[2].target, "/v3/orders?limit=200&soIndex=5&poIndex=a%3D");
        assert_eq!(asked[3].target, "/v3/orders/1796330120075");
    }

    /// A poll usually finds no changed order, which is no error.
    #[tokio::test]
    async fn nothing_changed_is_not_a_fault() {
        let (orders, _fake) = walmart(404, r#"{"error":[{"code":"CONTENT_NOT_FOUND"}]}"#).await;
        assert_eq!(
            orders.changes(0, None).await,
            Ok(ChangesPage { body: Bytes::new(), next: None })
        );
    }

    /// A seller with more than 10,000 orders in two months would never finish the first poll, and orders whose webhooks
    /// were lost would never be found. Each half must be requested, without a gap between them.
    #[tokio::test]
    async fn too_many_orders_are_asked_for_in_parts() {
        let day = 86_400_000;
        let since = clock::now_ms() - 60 * day;
        // 400 orders a day.
        let changed: Vec<u64> = (0..60 * 400).map(|n| since + 1_000 + n * day / 400).collect();
        for says_total in [true, false] {
            let changed = changed.clone();
            let fake = Fake::start(move |asked: FakeRequest| {
                let response = if asked.target == "/v3/token" {
                    (200, r#"{"access_token":"t","expires_in":900}"#.to_string())
                } else {
                    shown(&changed, &asked.target, says_total)
                };
                std::future::ready(reply_with(response.0, response.1))
            })
            .await;
            let orders = orders(&fake);
            let (mut seen, mut page) = (std::collections::BTreeSet::new(), None);
            for _ in 0..200 {
                let listed = orders.changes(since, page.as_deref()).await.unwrap();
                let body: Value = serde_json::from_slice(&listed.body).unwrap_or_default();
                let shown = body.pointer("/list/elements/order").and_then(Value::as_array);
                seen.extend(shown.into_iter().flatten().filter_map(Value::as_u64));
                page = listed.next;
                if page.is_none() {
                    break;
                }
            }
            assert_eq!((page, seen.len()), (None, 60 * 400), "says the total: {says_total}");
        }
    }

    /// All orders of a span on one page, unless Walmart refuses their number.
    fn shown(changed: &[u64], target: &str, says_total: bool) -> (u16, String) {
        let target = target.replace("%3A", ":");
        let time = |name: &str| {
            let value = target.split_once(&format!("{name}="))?.1.split('&').next()?;
            clock::parse_rfc3339(value).ok()
        };
        let from = time("lastModifiedStartDate").unwrap();
        let until = time("lastModifiedEndDate").unwrap_or(u64::MAX);
        let found: Vec<u64> =
            changed.iter().copied().filter(|at| (from..=until).contains(at)).collect();
        if found.len() > 10_000 && !says_total {
            return (400, r#"{"errors":[{"code":"INVALID_REQUEST"}]}"#.into());
        }
        let meta = serde_json::json!({ "totalCount": found.len() });
        (
            200,
            serde_json::json!({ "list": { "meta": meta, "elements": { "order": found } } })
                .to_string(),
        )
    }
}
