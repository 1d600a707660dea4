#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use super::*;
use hyper::header::LOCATION;
use hyper::{HeaderMap, StatusCode};
use marketplace::fake::{Fake, reply_with};

fn answer(status: u16, body: &'static str) -> HttpResponse {
    let status = StatusCode::from_u16(status).unwrap();
    HttpResponse { status, headers: HeaderMap::new(), body: body.into() }
}

/// An id with a slash or a question mark must not name another resource.
#[tokio::test]
async fn parts_of_a_url_are_encoded() {
    let fake = Fake::always(200, "{}").await;
    let api = ChannelApi::new(&format!("{}/shop/", fake.url)).unwrap();
    let call = ApiCall::get("/orders").segment("a/b?c d+é").query("filter", "[x&y=1..]");
    api.send(call).await.unwrap();
    let target = "/shop/orders/a%2Fb%3Fc%20d%2B%C3%A9?filter=%5Bx%26y%3D1..%5D";
    assert_eq!(fake.asked()[0].target, target);
}

/// An id of dots would name a parent path. A line break would add a header of its own.
#[tokio::test]
async fn what_cannot_stand_in_a_request_is_not_sent() {
    let fake = Fake::always(200, "{}").await;
    let api = ChannelApi::new(&fake.url).unwrap();
    let calls = [
        ApiCall::get("/orders").segment(".."),
        ApiCall::get("/orders").segment(""),
        ApiCall::get("/orders").bearer("a\r\nX-Evil: 1"),
        ApiCall::get("/orders").ready_query("a=b c"),
        ApiCall::get("/orders").ready_query("a=b#c"),
    ];
    for call in calls {
        let broken = api.send(call).await.unwrap_err();
        assert!(matches!(ApiError::from(broken), ApiError::Refused(_)));
    }
    assert!(fake.asked().is_empty());
}

/// A redirect would send the credential to whatever host it names.
#[tokio::test]
async fn redirects_are_not_followed() {
    let elsewhere = Fake::always(200, "{}").await;
    let to = elsewhere.url.clone();
    let fake = Fake::start(move |_| {
        let mut response = reply_with(307, "");
        response.headers_mut().insert(LOCATION, to.parse().unwrap());
        async move { response }
    })
    .await;
    let response =
        ChannelApi::new(&fake.url).unwrap().send(ApiCall::get("/").bearer("secret")).await.unwrap();
    assert!(matches!(response.success(), Err(ApiError::Refused(reason)) if reason.contains("307")));
    assert!(elsewhere.asked().is_empty());
}

/// An endless answer would fill the memory.
#[tokio::test]
async fn a_long_answer_is_cut_off() {
    let fake = Fake::always(200, "0123456789").await;
    let api = ChannelApi::new(&fake.url).unwrap();
    assert!(api.send(ApiCall::get("/")).await.is_ok());
    let broken = api.bounded(9).send(ApiCall::get("/")).await.unwrap_err();
    assert_eq!(broken, NoResponse::TooLong(9));
    assert!(matches!(ApiError::from(broken), ApiError::Unreadable(_)));
}

/// A host that accepts the call and never answers would block the caller forever. The caller must also know that the
/// call may have been carried out.
#[tokio::test]
async fn silence_is_told_from_no_connection() {
    let silent = Fake::start(|_| std::future::pending()).await;
    let api = ChannelApi::new(&silent.url).unwrap().lasting(Duration::from_millis(20));
    assert!(matches!(api.send(ApiCall::get("/")).await, Err(NoResponse::Unanswered(_))));
    let port = {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.local_addr().unwrap().port()
    };
    let api = ChannelApi::new(&format!("http://127.0.0.1:{port}")).unwrap();
    let Err(NoResponse::Unsent(reason)) = api.send(ApiCall::get("/")).await else {
        panic!("a closed port must leave the call unsent");
    };
    assert_eq!(crate::PushError::from(NoResponse::Unsent(reason.clone())).to_string(), reason);
}

/// A secret that is sent in clear text is no secret. An API at a URL with a query cannot have paths.
#[test]
fn an_api_is_at_https_without_a_query() {
    assert!(ChannelApi::new("http://example.com").is_err());
    assert!(ChannelApi::new("https://example.com/?a=b").is_err());
    assert!(ChannelApi::new("https://example.com/shop").is_ok());
}

/// If a fault of the channel counted as final, an order would be lost. If a fault of ours were repeated, it would be
/// repeated forever.
#[test]
fn statuses_say_whether_to_try_again() {
    let of = |status| answer(status, "{}").success().unwrap_err();
    assert!(matches!(of(401), ApiError::Unauthorised(_)));
    assert!(matches!(of(403), ApiError::Unauthorised(_)));
    assert!(matches!(of(404), ApiError::NotFound(_)));
    assert!(matches!(of(429), ApiError::Limited { wait_ms: 2000 }));
    assert!(matches!(of(400), ApiError::Refused(_)));
    assert!(matches!(of(422), ApiError::Refused(_)));
    for again in [408, 425, 500, 502, 503, 504, 520] {
        assert!(matches!(of(again), ApiError::Unreachable(_)), "{again}");
    }
    assert_eq!(answer(200, "x").success().unwrap(), "x");
}

/// If a proxy's 404 page counted as the API's answer, an order would be given up.
#[test]
fn only_the_api_itself_says_that_something_is_unknown() {
    assert_eq!(answer(404, r#"{"errors":[]}"#).body_if_found(), Ok(None));
    assert_eq!(answer(404, "<html>").body_if_found(), Err(ApiError::NotFound(None)));
    assert_eq!(answer(404, "").body_if_found(), Err(ApiError::NotFound(None)));
    assert!(answer(200, "{}").body_if_found().unwrap().is_some());
}

/// Without its reason, a refusal cannot be fixed. The rest of the body may hold a customer's data.
#[test]
fn a_refusal_says_why_in_the_channels_words() {
    let of = |body| answer(400, body).success().unwrap_err().to_string();
    let said = of(r#"{"errors":[{"message":"Invalid filter"}],"debug":"Traceback of Jane"}"#);
    assert_eq!(said, "refused: 400 Bad Request: Invalid filter");
    assert_eq!(of("<html>Jane"), "refused: 400 Bad Request");
}

/// A next page on another host would send the credential there.
#[test]
fn a_next_page_is_on_the_same_host_and_path() {
    let api = ChannelApi::new("https://api.example.com/v1").unwrap();
    let of = |next: &'static str| api.next_query("/orders", next);
    assert_eq!(of("?a=b"), Ok("a=b"));
    assert_eq!(of("/v1/orders?a=b&c=d%20"), Ok("a=b&c=d%20"));
    assert_eq!(of("https://api.example.com/v1/orders?a=b"), Ok("a=b"));
    for foreign in [
        "https://evil.example.com/v1/orders?a=b",
        "https://api.example.com.evil.com/v1/orders?a=b",
        "https://api.example.com@evil.com/v1/orders?a=b",
        "http://api.example.com/v1/orders?a=b",
        "//evil.example.com/v1/orders?a=b",
        "/v1/customers?a=b",
        "/v1/orders/../customers?a=b",
        "/v1/orders",
        "",
    ] {
        assert!(of(foreign).is_err(), "{foreign}");
    }
}

/// A secret in a log is no longer secret.
#[test]
fn a_credential_is_not_shown() {
    assert_eq!(format!("{:?}", Credential::from("hunter22")), "Credential");
}

/// One plugin that prints a warning would stop all pushes and polls, and the operator would not learn what it printed.
#[tokio::test]
async fn text_around_json_is_skipped_and_other_text_is_quoted() {
    let of = |status, body| async move {
        let fake = Fake::always(status, body).await;
        ChannelApi::of_json(&fake.url).unwrap().send(ApiCall::get("/")).await
    };
    let warned = "\u{feff}<br />\n<b>Deprecated</b>: x in <b>a.php</b><br />\n[1]\n<!-- cached -->";
    assert_eq!(of(200, warned).await.unwrap().body, "[1]");
    let unknown = of(404, "\nNotice: x in a.php\n{\"code\":\"no\"}").await.unwrap();
    assert_eq!(unknown.body_if_found(), Ok(None));
    let page = "<html><title>Log in</title><script>\n{}\n</script></html>";
    assert_eq!(
        of(404, page).await.unwrap().body_if_found(),
        Err(ApiError::NotFound(Some("Log in".into())))
    );
    let broken = of(200, page).await.unwrap_err();
    assert!(matches!(crate::PushError::from(broken.clone()), crate::PushError::Unknown(_)));
    let ApiError::Unusable(reason) = broken.into() else { panic!("it needs no newer release") };
    assert!(reason.contains("\"Log in\"") && reason.contains("error log"), "{reason}");
}

/// The clients parse errors too, so the bound must hold whatever the status is.
#[tokio::test]
async fn an_answer_with_too_many_values_reaches_no_client() {
    let many = Bytes::from(format!("[{}{{}}]", r#"{"a":0},"#.repeat(json::VALUES_MAX / 6)));
    for status in [200, 400] {
        let many = many.clone();
        let fake = Fake::start(move |_| std::future::ready(reply_with(status, many.clone()))).await;
        let response = ChannelApi::of_json(&fake.url).unwrap().send(ApiCall::get("/")).await;
        assert!(matches!(response, Err(NoResponse::TooLarge(_))), "{status}");
    }
}
