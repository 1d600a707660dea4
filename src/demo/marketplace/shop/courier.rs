//! Sends webhooks by the rules of their kind.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http_body_util::Full;
use hyper::{Request, Uri, Version};
use tokio::time::{Instant, sleep, timeout};

use super::{
    SentWebhook, Subscription,
    dialect::{Try, WebhookDraft, WireMessage},
    state::{ShopInner, ShopState},
};
use crate::{
    clock,
    history::{Attempt, RequestOutcome, WebhookProgress},
    random::Random,
    shopify::sign,
    wire::{answered, in_full},
};

/// The longest pause.
const WAIT_MAX: Duration = Duration::from_secs(60 * 60 * 24 * 365);

pub(super) struct WebhookJob {
    /// Its number in the log.
    number: u64,
    notice: WebhookDraft,
    targets: Arc<[Uri]>,
    /// The id of its subscription; `None` for the targets of the options.
    subscription: Option<u64>,
    /// The delay before the first try, so that later webhooks overtake it.
    delay: Duration,
    /// The target of a second copy that is sent at once.
    duplicate: Option<usize>,
    /// Chooses which answers are lost.
    fate: Random,
    answer_lost: f64,
}

/// Adds webhooks to the log, and chooses their faults: one for the targets, and one for each subscription.
pub(super) fn book(state: &mut ShopState, notices: Vec<WebhookDraft>) -> Vec<WebhookJob> {
    let mut jobs = Vec::new();
    for notice in notices {
        let subscribed = state.book.subscriptions.of_topic(notice.topic);
        let mut receivers: Vec<(Option<u64>, Arc<[Uri]>)> = subscribed
            .filter_map(|subscription| {
                Some((Some(subscription.id), [sign::target(&subscription.address).ok()?].into()))
            })
            .collect();
        if !state.targets.is_empty() && state.dialect.targets_get(notice.topic) {
            if state.subscription == Subscription::Active {
                receivers.push((None, Arc::clone(&state.targets)));
            } else {
                state.stats.unsubscribed += 1;
            }
        }
        let coalesces = !receivers.is_empty() && state.dialect.manner().coalesces;
        if coalesces && !state.waiting.insert((notice.topic, notice.subject)) {
            state.stats.coalesced += 1;
            continue;
        }
        for (subscription, targets) in receivers {
            jobs.extend(book_one(state, notice.clone(), subscription, targets));
        }
    }
    jobs
}

fn book_one(
    state: &mut ShopState,
    mut notice: WebhookDraft,
    subscription: Option<u64>,
    targets: Arc<[Uri]>,
) -> Option<WebhookJob> {
    if let Some(id) = subscription {
        notice.key = format!("{} to {id}", notice.key);
    }
    let mut fate = state.fate(&notice.key);
    notice.id = fate.uuid();
    let faults = &state.faults;
    let dropped = fate.chance(faults.drop);
    let delayed = fate.chance(faults.delay);
    let delay = fate.up_to(faults.delay_max);
    let duplicated = fate.chance(faults.duplicate);
    let target = fate.below(u64::try_from(targets.len()).unwrap_or(0));
    let answer_lost = faults.answer_lost;
    let number = state.log.push(SentWebhook {
        id: notice.id.clone(),
        topic: notice.topic,
        reference: notice.reference.clone(),
        at_ms: notice.at_ms,
        progress: if dropped { WebhookProgress::GivenUp } else { WebhookProgress::Pending },
        dropped,
        attempts: Vec::new(),
    });
    state.stats.webhooks += 1;
    if dropped {
        state.stats.dropped += 1;
        state.waiting.remove(&(notice.topic, notice.subject));
        return None;
    }
    state.stats.webhooks_pending += 1;
    Some(WebhookJob {
        number,
        notice,
        targets,
        subscription,
        delay: if delayed { delay } else { Duration::ZERO },
        duplicate: duplicated.then(|| usize::try_from(target).unwrap_or(0)),
        fate,
        answer_lost,
    })
}

/// Sends one webhook until it is accepted or given up.
pub(super) async fn deliver(inner: Arc<ShopInner>, mut job: WebhookJob) {
    tokio::select! {
        biased;
        () = inner.stop.cancelled() => {}
        accepted = run(&inner, &mut job) => finish(&inner, &job, accepted),
    }
}

async fn run(inner: &ShopInner, job: &mut WebhookJob) -> bool {
    let every = inner.options.queue_runs_every.as_millis();
    if let Some(since_run) = u128::from(clock::now_ms().unsigned_abs()).checked_rem(every) {
        job.delay += Duration::from_millis(u64::try_from(every - since_run).unwrap_or(0));
    }
    if !job.delay.is_zero() {
        sleep(job.delay).await;
    }
    let waits = inner.lock().dialect.manner().waits;
    let mut retry = 0;
    loop {
        let index = usize::try_from(retry).unwrap_or(0);
        // Only the first try has a second copy.
        let duplicate = job.duplicate.take();
        let lost = job.fate.chance(job.answer_lost);
        let Some(message) = compose(inner, job, retry + 1) else { return false };
        let first =
            attempt(inner, job, &message, Sending { target: index, retry, duplicate: false, lost });
        let accepted = match duplicate {
            None => first.await,
            Some(target) => {
                let copy = Sending { target, retry, duplicate: true, lost: false };
                tokio::join!(first, attempt(inner, job, &message, copy)).0
            }
        };
        if accepted {
            return true;
        }
        let Some(wait) = waits.get(index) else { return false };
        sleep(scaled(*wait, inner.options.time_scale)).await;
        retry += 1;
    }
}

/// The request of one try; `None` if the subscription has ended.
fn compose(inner: &ShopInner, job: &WebhookJob, number: u32) -> Option<WireMessage> {
    if job.targets.is_empty() {
        return None;
    }
    let mut guard = inner.lock();
    let ShopState { dialect, book, waiting, subscription, .. } = &mut *guard;
    waiting.remove(&(job.notice.topic, job.notice.subject));
    let subscription = match job.subscription {
        Some(id) => Some(book.subscriptions.get(id).filter(|subscription| subscription.is_on)?),
        None if *subscription == Subscription::Disabled => return None,
        None => None,
    };
    let try_ = Try { number, site: inner.address, now: clock::now_ms(), subscription };
    Some(dialect.compose(book, &job.notice, &try_))
}

fn pick(targets: &[Uri], nth: usize) -> Option<&Uri> {
    nth.checked_rem(targets.len()).and_then(|at| targets.get(at))
}

fn scaled(wait: Duration, time_scale: f64) -> Duration {
    Duration::try_from_secs_f64(wait.as_secs_f64() / time_scale).unwrap_or(WAIT_MAX).min(WAIT_MAX)
}

/// One request of a try.
#[derive(Clone, Copy)]
struct Sending {
    target: usize,
    retry: u32,
    duplicate: bool,
    /// The sender does not see the answer.
    lost: bool,
}

/// Sends one request and records the result. Returns whether the sender takes it as accepted.
async fn attempt(
    inner: &ShopInner,
    job: &WebhookJob,
    message: &WireMessage,
    sending: Sending,
) -> bool {
    let Some(uri) = pick(&job.targets, sending.target) else { return false };
    let Ok(_permit) = inner.permits.acquire().await else { return false };
    let at_ms = clock::now_ms();
    let start = Instant::now();
    let mut request = sign::request(uri, message.headers.clone(), message.body.clone());
    if message.old_http {
        *request.version_mut() = Version::HTTP_10;
    }
    let outcome = if let Some(queue) = &inner.options.queue {
        let id = queue.send(&String::from_utf8_lossy(&message.body));
        RequestOutcome::Answered { status: 200, body: id }
    } else {
        let answer_max = inner.lock().dialect.manner().answer_max;
        exchange(inner, request, answer_max).await
    };
    let (target, took) = (uri.to_string(), start.elapsed());
    let Sending { retry, duplicate, lost, .. } = sending;
    let attempt = Attempt { at_ms, target, retry, duplicate, took, outcome };
    note(inner, job, attempt, lost)
}

/// Sends a request and reads the whole answer.
pub(super) async fn exchange(
    inner: &ShopInner,
    request: Request<Full<Bytes>>,
    answer_max: Duration,
) -> RequestOutcome {
    let exchange = async {
        match inner.client.request(request).await {
            Ok(response) => answered(response).await,
            Err(error) => RequestOutcome::Failed(in_full(&error)),
        }
    };
    timeout(answer_max, exchange).await.unwrap_or(RequestOutcome::TimedOut)
}

/// Records an answer. Returns whether the sender takes it as a success.
fn note(inner: &ShopInner, job: &WebhookJob, attempt: Attempt, lost: bool) -> bool {
    inner.act(|state| {
        let ShopState { stats, log, dialect, .. } = state;
        let manner = dialect.manner();
        stats.attempts += 1;
        stats.retries += u64::from(attempt.retry > 0 && !attempt.duplicate);
        stats.duplicates += u64::from(attempt.duplicate);
        stats.answers_lost += u64::from(lost);
        let status = match &attempt.outcome {
            RequestOutcome::Answered { status, .. } => Some(*status),
            _ => None,
        };
        let taken = status.is_some_and(|status| manner.accepted.contains(&status));
        let is_gone = manner.gone_disables && status == Some(410);
        if let Some(delivery) = log.get_mut(job.number) {
            // The receiver has accepted it, even if the sender does not know.
            if taken {
                delivery.progress = WebhookProgress::Acknowledged;
            }
            delivery.attempts.push(attempt);
        }
        if is_gone {
            switch_off(state, job);
        }
        taken && !lost
    })
}

fn finish(inner: &ShopInner, job: &WebhookJob, accepted: bool) {
    inner.act(|state| {
        state.stats.webhooks_pending -= 1;
        let own = job.subscription.map(|id| state.book.subscriptions.get_mut(id));
        let count = own.map_or(Some(&mut state.failures_in_row), |own| {
            own.map(|subscription| &mut subscription.failures_in_row)
        });
        let failures = count.map_or(0, |count| {
            *count = if accepted { 0 } else { *count + 1 };
            *count
        });
        if accepted {
            state.stats.acknowledged += 1;
            return;
        }
        state.stats.given_up += 1;
        let delivery = state.log.get_mut(job.number);
        if let Some(delivery) = delivery.filter(|d| d.progress == WebhookProgress::Pending) {
            delivery.progress = WebhookProgress::GivenUp;
        }
        let max = state.dialect.manner().failures_max;
        if max.is_some_and(|max| failures >= max) {
            switch_off(state, job);
        }
    });
}

fn switch_off(state: &mut ShopState, job: &WebhookJob) {
    match job.subscription.map(|id| state.book.subscriptions.get_mut(id)) {
        Some(Some(subscription)) => subscription.is_on = false,
        Some(None) => {}
        None => state.subscription = Subscription::Disabled,
    }
}
