use super::*;
use crate::api::meter::measured;

static SERVICE: ServiceQuotas = ServiceQuotas {
    quotas: &[
        QuotaSpec::per_minute("GET /orders", 20.0).serving(&[Work::Polls]),
        QuotaSpec::per_hour("GET /orders/*", 20.0).serving(&[Work::Fetches]),
        QuotaSpec::per_hour("GET /feeds?type=stock", 1.0).serving(&[Work::Feeds]),
    ],
    cost_max: 1.0,
    usage: |response| QuotaUsage { left: response.number("left"), ..QuotaUsage::default() },
};

fn call(path: &str) -> ApiCall {
    ApiCall::get(path).limited_by(&SERVICE)
}

fn success() -> HttpResponse {
    HttpResponse { status: StatusCode::OK, headers: HeaderMap::new(), body: Bytes::new() }
}

/// Makes a call, and returns the whole seconds that it has waited.
async fn waits(priority: Priority, path: &str, response: &HttpResponse) -> u64 {
    let began = Instant::now();
    with_priority(priority, admit(&call(path))).await.unwrap().unwrap().settle(response);
    began.elapsed().as_secs()
}

// Background reads would take the calls that a sale needs.
#[tokio::test(start_paused = true)]
async fn each_priority_leaves_a_reserve() {
    measured(Arc::default(), async {
        for (priority, calls) in [(Priority::Spare, 10), (Priority::Normal, 5), (Priority::Sale, 5)]
        {
            for _ in 0..calls {
                assert_eq!(waits(priority, "/orders", &success()).await, 0);
            }
            assert!(closed_until(Work::Polls, priority).is_some());
        }
        assert_eq!(waits(Priority::Sale, "/orders", &success()).await, 3);
    })
    .await;
}

// One refusal would stop all calls, or an audit would wait until the whole reserve is back.
#[tokio::test(start_paused = true)]
async fn a_refusal_empties_one_quota_and_no_call_starves() {
    measured(Arc::default(), async {
        waits(Priority::Sale, "/orders/1", &refusal(Duration::ZERO)).await;
        assert_eq!(waits(Priority::Spare, "/orders", &success()).await, 0);
        assert!(interactive(admit(&call("/orders/2"))).await.is_err());
        assert_eq!(waits(Priority::Spare, "/orders/2", &success()).await, SALE_AFTER.as_secs());
    })
    .await;
}

// A seller with a raised limit would be held to the documented one.
#[tokio::test(start_paused = true)]
async fn a_reported_limit_replaces_the_documented_one() {
    measured(Arc::default(), async {
        let mut response = success();
        response.headers.insert("left", "1000".parse().unwrap());
        for _ in 0..100 {
            assert_eq!(waits(Priority::Spare, "/orders", &response).await, 0);
        }
    })
    .await;
}

// A feed that waited would set its old quantities over later sales.
#[tokio::test(start_paused = true)]
async fn a_feed_is_put_off_and_an_unsent_call_is_free() {
    measured(Arc::default(), async {
        assert!(admit(&call("/feeds?type=stock")).await.unwrap().is_some());
        assert_eq!(waits(Priority::Normal, "/feeds?type=stock", &success()).await, 0);
        assert!(admit(&call("/feeds?type=stock")).await.is_err());
        assert!(admit(&call("/feeds?type=price")).await.unwrap().is_none());
    })
    .await;
}
