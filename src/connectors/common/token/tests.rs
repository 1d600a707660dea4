#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use super::*;
use marketplace::fake::{Fake, FakeRequest, reply_with};

fn settings(fake: &Fake, client_in: ClientIn, grant: TokenGrant) -> TokenSettings {
    TokenSettings {
        url: format!("{}/token", fake.url),
        client_id: "app 1".into(),
        client_secret: "s&cret".into(),
        client_in,
        grant,
        dress: std::convert::identity,
    }
}

fn client_credentials() -> TokenGrant {
    TokenGrant::ClientCredentials { scope: None }
}

/// An issuer of the tokens 1, 2, 3…. Its API accepts only those from `good` on.
async fn issuer(good: u32) -> Fake {
    let given = Arc::new(AtomicU32::new(0));
    Fake::start(move |asked: FakeRequest| {
        let response = if asked.target == "/token" {
            let number = given.fetch_add(1, Ordering::SeqCst) + 1;
            reply_with(200, format!(r#"{{"access_token":"token {number}","expires_in":900}}"#))
        } else {
            let number: u32 =
                asked.header("authorization").rsplit(' ').next().unwrap().parse().unwrap();
            if number >= good { reply_with(200, "{}") } else { reply_with(401, "{}") }
        };
        async move { response }
    })
    .await
}

fn given_out(fake: &Fake) -> usize {
    fake.asked().iter().filter(|asked| asked.target == "/token").count()
}

/// The issuer refuses another form of the grant, and credentials in the wrong place.
#[tokio::test]
async fn each_issuer_is_asked_in_its_way() {
    let fake = issuer(1).await;
    let token = ApiToken::new(settings(&fake, ClientIn::Basic, client_credentials())).unwrap();
    assert_eq!(token.current(None).await.unwrap().expose(), "token 1");
    let grant = TokenGrant::RefreshToken { token: "r=1".into(), scope: Some("a b".into()) };
    let token = ApiToken::new(settings(&fake, ClientIn::Form, grant)).unwrap();
    token.current(None).await.unwrap();
    let asked = fake.asked();
    assert_eq!(asked[0].body, "grant_type=client_credentials");
    assert_eq!(asked[0].header("authorization"), "Basic YXBwIDE6cyZjcmV0");
    assert_eq!(
        asked[1].body,
        "grant_type=refresh_token&refresh_token=r%3D1&scope=a%20b&client_id=app%201&client_secret=s%26cret"
    );
    assert_eq!(asked[1].header("content-type"), "application/x-www-form-urlencoded");
    assert_eq!(asked[1].header("authorization"), "");
}

/// If each of many callers fetched its own token, they would use up the issuer's daily limit.
#[tokio::test]
async fn callers_side_by_side_share_one_token() {
    let fake = issuer(1).await;
    let token = ApiToken::new(settings(&fake, ClientIn::Form, client_credentials())).unwrap();
    let all = futures::future::join_all((0..16).map(|_| token.current(None))).await;
    assert!(all.iter().all(|one| one.as_ref().unwrap().expose() == "token 1"));
    assert_eq!(given_out(&fake), 1);
}

/// A token that was revoked early would make every call fail until its end. If a new token is refused too, it is not
/// the cause, and another one for each call would only use up the issuer's limit.
#[tokio::test]
async fn a_refused_token_is_renewed_once() {
    let fake = issuer(2).await;
    let token = ApiToken::new(settings(&fake, ClientIn::Form, client_credentials())).unwrap();
    let api = ChannelApi::new(&fake.url).unwrap();
    token.current(None).await.unwrap();
    if let Some(held) = &mut token.cache.lock().await.held {
        held.since = held.since.checked_sub(RENEWAL_AGE_MIN).unwrap();
    }
    let make = |token: &str| ApiCall::get("/orders").bearer(token);
    assert!(token.call(&api, make).await.unwrap().success().is_ok());
    assert_eq!(given_out(&fake), 2);

    let strict = issuer(u32::MAX).await;
    let token = ApiToken::new(settings(&strict, ClientIn::Form, client_credentials())).unwrap();
    let api = ChannelApi::new(&strict.url).unwrap();
    for _ in 0..5 {
        let response = token.call(&api, make).await.unwrap();
        assert!(matches!(response.success(), Err(ApiError::Unauthorised(_))));
    }
    assert_eq!(given_out(&strict), 1);
}

/// An issuer that fails would get a request for each call.
#[tokio::test]
async fn a_failure_is_shared_for_a_while() {
    let fake = Fake::always(400, r#"{"error":"invalid_grant"}"#).await;
    let token = ApiToken::new(settings(&fake, ClientIn::Form, client_credentials())).unwrap();
    for _ in 0..5 {
        let error = token.current(None).await.unwrap_err();
        assert!(
            matches!(&error, ApiError::Unauthorised(denial) if denial.reason.contains("invalid_grant"))
        );
    }
    assert_eq!(fake.asked().len(), 1);
}

/// An answer without a token must not be shown: it may contain one in another place.
#[tokio::test]
async fn an_unreadable_answer_is_not_repeated() {
    let fake = Fake::always(200, r#"{"token":"hunter22"}"#).await;
    let token = ApiToken::new(settings(&fake, ClientIn::Form, client_credentials())).unwrap();
    let error = token.current(None).await.unwrap_err();
    assert!(
        matches!(&error, ApiError::Unreadable(reason) if !reason.contains("hunter22")),
        "{error}"
    );
}

/// Without a store, a client that sent the first refresh token again would be locked out. A caller that gives up during a
/// renewal must not lose the next one either.
#[tokio::test]
async fn the_next_refresh_token_is_kept_in_memory() {
    let fake = Fake::always(200, r#"{"access_token":"one","refresh_token":"next"}"#).await;
    let grant = TokenGrant::RefreshToken { token: "first".into(), scope: None };
    let token = ApiToken::new(settings(&fake, ClientIn::Basic, grant)).unwrap();
    assert!(futures::FutureExt::now_or_never(token.current(None)).is_none());
    let adopted = token.current(None).await.unwrap();
    token.current(Some(&adopted)).await.unwrap();
    let sent: Vec<_> = fake.asked().into_iter().map(|asked| asked.body).collect();
    assert_eq!(
        sent,
        ["first", "next"].map(|of| format!("grant_type=refresh_token&refresh_token={of}"))
    );
}

fn kept(now: Instant) -> TokenCache {
    let given =
        TokenResponse { access_token: "one".into(), expires_in: Some(1_000), refresh_token: None };
    TokenCache { held: Some(HeldToken::new(given, now)), failed: None }
}

fn uses(step: &TokenStep) -> bool {
    matches!(step, TokenStep::Use(token) if token.expose() == "one")
}

/// A token that expires on its way is refused. If the issuer is down for a minute, calls with a valid token must
/// continue.
#[test]
fn a_token_is_renewed_before_its_end_and_used_until_it() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let mut kept = kept(start);
    assert!(uses(&kept.step(at(799), None)));
    assert!(matches!(kept.step(at(800), None), TokenStep::Renew));
    let down = || ApiError::Unreachable("down".into());
    assert!(kept.failed(down(), at(800)).is_ok());
    assert!(uses(&kept.step(at(801), None)));
    assert!(matches!(kept.step(at(805), None), TokenStep::Renew));
    assert!(matches!(kept.step(at(1_000), None), TokenStep::Renew));
    assert_eq!(kept.failed(down(), at(1_000)), Err(down()));
    assert!(matches!(kept.step(at(1_001), None), TokenStep::Fail(_)));
}
