//! The server of a shop's API.

use std::{io, sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::{BodyExt, Limited};
use hyper::{Request, body::Incoming, header::HeaderValue};
use serde_json::json;
use tokio::{
    net::TcpListener,
    time::{Instant, sleep},
};

use super::{
    allowance::Allowance,
    call::{self, Answer, ShopCall},
    quotas::{AppliedQuotas, CallQuota, CallsLeft},
    state::{ShopInner, ShopState},
};
use crate::{
    clock::{self, Millis},
    door::{self, CallFault, CallRefusal, ServicePort},
    options::Outage,
};

/// Answers calls until the shop closes.
pub(super) async fn serve(inner: Arc<ShopInner>, listener: TcpListener) {
    let door = ServicePort {
        address: inner.address,
        outage: inner.outage.subscribe(),
        stop: inner.stop.clone(),
        tasks: inner.tasks.clone(),
        arrivals: inner.arrivals.clone(),
    };
    let answering = door.clone();
    let handle = move |request| {
        let (inner, door) = (Arc::clone(&inner), answering.clone());
        async move { handle(&inner, &door, request).await }
    };
    door.serve(listener, handle).await;
}

/// Answers one call. An error closes the connection without an answer.
async fn handle(
    inner: &Arc<ShopInner>,
    door: &ServicePort,
    request: Request<Incoming>,
) -> Result<Answer, io::Error> {
    let arrived = clock::now_ms();
    let (parts, body) = request.into_parts();
    let call = ShopCall::new(parts.method, &parts.uri, parts.headers, Bytes::new());
    let quota = inner.lock().dialect.quota(&call);
    inner.lock().quota_use.entry(quota.name).or_default().calls += 1;
    let fails = inner.lock().aimed.fails(&call);
    let outage = if fails { Outage::ServerError(500) } else { door.outage.borrow().clone() };
    let fault = roll(inner, &outage);
    if fault == Some(CallFault::ServerError) {
        // A proxy in front of the channel answers this, in a shape of its own.
        let mut response = call::json(503, &json!({"message": "Service Unavailable"}));
        response.headers_mut().insert("retry-after", HeaderValue::from_static("1"));
        return Ok(response);
    }
    let refuse = |rejection| inner.lock().dialect.refused(rejection);
    let response =
        door.answer(outage, fault, refuse, answer(inner, call, body, quota, arrived)).await;
    if !inner.options.answer_after.is_zero() {
        sleep(inner.options.answer_after).await;
    }
    response
}

/// Chooses a random fault for this call, and counts the faults and outages.
fn roll(inner: &ShopInner, outage: &Outage) -> Option<CallFault> {
    inner.act(|state| {
        let ShopState { mishaps, faults, stats, .. } = state;
        let fault = CallFault::roll(
            mishaps,
            faults.api_error,
            faults.api_throttled,
            faults.api_answer_lost,
        );
        stats.call_faults += u64::from(*outage != Outage::None || fault.is_some());
        fault
    })
}

async fn answer(
    inner: &Arc<ShopInner>,
    mut call: ShopCall,
    body: Incoming,
    quota: CallQuota,
    arrived: Millis,
) -> Result<Answer, io::Error> {
    if let Some(rejection) = call::refuse_malformed(&call.method, &call.headers) {
        return Ok(rejection);
    }
    let body_max = inner.lock().dialect.body_bytes_max();
    let Ok(body) = Limited::new(body, body_max).collect().await else {
        return Ok(call::json(413, &json!({"message": "Payload Too Large"})));
    };
    call.body = body.to_bytes();
    if super::incidents::postpone(inner, &call) {
        return Ok(call::page(CallRefusal::ServerError(504)));
    }
    let proof = {
        let state = inner.lock();
        state.dialect.proof_for(&state.book, &call)
    };
    if let Some(proof) = proof {
        call.is_proven = super::handshake::prove(inner, proof).await;
    }
    inner.settle();
    let (response, jobs, is_lost) = inner.act(|state| {
        let left = match admit(state, inner.options.quotas, quota).map_err(whole_seconds) {
            Ok(left) => left,
            Err(wait) => {
                state.quota_use.entry(quota.name).or_default().refused += 1;
                state.book.push_log.counts.throttled += 1;
                state.stats.throttled += 1;
                let refused = state.dialect.refused(CallRefusal::Throttled { retry_after: wait });
                return (refused, Vec::new(), false);
            }
        };
        let ShopState { stats, dialect, book, faults, mishaps, quota_use, .. } = &mut *state;
        let mut response = dialect.answer(book, &call, arrived);
        if book.push_log.counts.throttled > stats.throttled {
            quota_use.entry(quota.name).or_default().refused += 1;
        } else if let Some(left) = left {
            dialect.report_limit(&mut response, left);
        }
        let refused = matches!(response.status().as_u16(), 401 | 403);
        *(if refused { &mut stats.unauthorized } else { &mut stats.calls }) += 1;
        let counts = book.push_log.counts;
        let is_lost = counts.pushes > stats.pushes && mishaps.chance(faults.push_answer_lost);
        stats.call_faults += u64::from(is_lost);
        (stats.pushes, stats.reads) = (counts.pushes, counts.reads);
        (stats.rows, stats.rows_refused) = (counts.rows, counts.rows_refused);
        (stats.stale, stats.replayed) = (counts.stale, counts.replayed);
        stats.feeds = counts.feeds;
        stats.throttled = counts.throttled;
        let happened = std::mem::take(&mut book.happened);
        let jobs = happened.into_iter().flat_map(|change| state.tell(change)).collect();
        (response, jobs, is_lost)
    });
    inner.send(jobs);
    if is_lost { Err(door::lost()) } else { Ok(response) }
}

/// Counts a call for its rate limits, and returns the one to report. The error is the time until a call is allowed.
fn admit(
    state: &mut ShopState,
    applied: AppliedQuotas,
    quota: CallQuota,
) -> Result<Option<CallsLeft>, Duration> {
    let now = Instant::now();
    let mut left = (applied == AppliedQuotas::Main).then_some(CallsLeft::PLENTY);
    if let Some(allowance) = &mut state.allowance {
        allowance.take(now)?;
        left = Some(allowance.left());
    }
    if let (AppliedQuotas::All, Some(plan)) = (applied, quota.plan) {
        let bucket =
            state.buckets.entry(quota.name).or_insert_with(|| Allowance::of_plan(plan, now));
        bucket.take(now)?;
        left = Some(bucket.left());
    }
    Ok(left)
}

/// Rounds up.
fn whole_seconds(wait: Duration) -> u32 {
    let whole = Duration::from_secs(wait.as_secs());
    let seconds = wait.as_secs() + u64::from(wait > whole);
    u32::try_from(seconds).unwrap_or(u32::MAX)
}
