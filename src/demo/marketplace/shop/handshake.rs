//! Has a target prove that it belongs to the seller before the first webhook.

use std::sync::Arc;

use hyper::{StatusCode, Uri};
use tokio::time::sleep;

use super::{
    Subscription,
    courier::exchange,
    dialect::Handshake,
    state::{ShopInner, ShopState},
};
use crate::history::RequestOutcome;

/// Runs the handshake whenever a subscription is pending, until the shop closes.
pub(super) async fn keep(inner: Arc<ShopInner>) {
    tokio::select! {
        biased;
        () = inner.stop.cancelled() => {}
        () = forever(&inner) => {}
    }
}

async fn forever(inner: &ShopInner) {
    let pending = |s: &ShopState| s.subscription == Subscription::Pending && !s.targets.is_empty();
    let mut tried = 0;
    loop {
        inner.wait_until(pending).await;
        if !shake(inner, tried).await {
            sleep(inner.options.handshake_retry).await;
        }
        tried += 1;
    }
}

/// Tries each target once. Returns true if nothing is pending.
async fn shake(inner: &ShopInner, tried: usize) -> bool {
    let (targets, handshake) = {
        let state = inner.lock();
        let targets = Arc::clone(&state.targets);
        let Some(target) = tried.checked_rem(targets.len()).and_then(|at| targets.get(at)) else {
            return true;
        };
        let nonce = state.fate(&format!("challenge {tried}")).uuid();
        let handshake = state.dialect.handshake(target, &nonce);
        (Arc::clone(&state.targets), handshake)
    };
    let Some(handshake) = handshake else {
        inner.act(|state| state.subscription = Subscription::Active);
        return true;
    };
    let proven = prove(inner, handshake).await;
    inner.act(|state| {
        let stale = !same(&state.targets, &targets);
        if proven {
            state.stats.handshakes += 1;
        } else {
            state.stats.handshakes_failed += 1;
        }
        if proven && !stale && state.subscription == Subscription::Pending {
            state.subscription = Subscription::Active;
        }
        proven || stale
    })
}

/// Sends the request of a handshake. Returns true if the answer passes its check.
pub(super) async fn prove(inner: &ShopInner, handshake: Handshake) -> bool {
    let Handshake { request, proves } = handshake;
    let answer_max = inner.lock().dialect.manner().answer_max;
    match exchange(inner, request, answer_max).await {
        RequestOutcome::Answered { status, body } => {
            StatusCode::from_u16(status).is_ok_and(|status| proves(status, &body))
        }
        _ => false,
    }
}

fn same(one: &Arc<[Uri]>, other: &Arc<[Uri]>) -> bool {
    Arc::ptr_eq(one, other)
}
