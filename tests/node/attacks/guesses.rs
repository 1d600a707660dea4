//! Clients that guess tokens.

use std::time::{Duration, Instant};

use testkit::http::{Answer, Http};
use testkit::{Cluster, Node, TOKEN, until_true};
use tokio::task::JoinSet;

async fn ask(node: &Node, http: &Http, authorization: Option<&str>) -> Answer {
    let headers: Vec<_> = authorization.map(|value| ("authorization", value)).into_iter().collect();
    http.request(node.admin(), "GET", "/cluster/status", &headers, "".into()).await.unwrap()
}

/// Everything in an answer except the time and the request id.
fn shown(response: &Answer) -> (u16, Vec<(String, String)>, String) {
    let id = response.headers["request-id"].to_str().unwrap();
    let headers =
        response.headers.iter().filter(|(name, _)| *name != "date" && *name != "request-id");
    let headers = headers.map(|(name, value)| (name.to_string(), value.to_str().unwrap().into()));
    (response.status, headers.collect(), response.text().replace(id, ""))
}

// If answers differed, they would show how close a guess was. Without a limit on guesses, a short token could be
// found by trying. But a limit for all clients together would lock out the operator whenever somebody guesses.
#[tokio::test(flavor = "multi_thread")]
async fn wrong_tokens_are_answered_the_same_and_slowly_and_keep_no_right_one_out() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    let http = Http::new();
    let reference = shown(&ask(node, &http, None).await);
    assert_eq!(reference.0, 401, "{reference:?}");
    let near = &TOKEN[..TOKEN.len() - 1];
    let wrong = [
        format!("Bearer {near}"),
        format!("Bearer {TOKEN}x"),
        format!("Bearer {}", TOKEN.to_uppercase()),
        format!("Bearer {TOKEN} {TOKEN}"),
        format!("Basic {TOKEN}"),
        format!("Bearer{TOKEN}"),
        TOKEN.to_string(),
        "Bearer ".to_string(),
        format!("Bearer {}", "x".repeat(10_000)),
        "ü".to_string(),
    ];
    for guess in &wrong {
        let began = Instant::now();
        assert_eq!(shown(&ask(node, &http, Some(guess)).await), reference, "{guess:?}");
        assert!(began.elapsed() >= Duration::from_millis(100), "{guess:?} was answered at once");
    }
    assert!(reference.1.contains(&("connection".into(), "close".into())), "{reference:?}");

    let mut guessers = JoinSet::new();
    for n in 0..200 {
        let (http, door) = (Http::new(), node.admin());
        guessers.spawn(async move {
            let guess = format!("Bearer guess-{n}");
            let headers = [("authorization", guess.as_str())];
            loop {
                let response = http.request(door, "GET", "/v1/stock", &headers, "".into()).await;
                assert!(response.is_err() || response.is_ok_and(|response| response.status == 401));
            }
        });
    }
    let right = format!("Bearer {TOKEN}");
    for _ in 0..20 {
        assert_eq!(ask(node, &http, Some(&right)).await.status, 200);
    }
    // None of the guessers was let in meanwhile.
    assert!(guessers.try_join_next().is_none());
}

// Without these lines, nobody could tell that tokens were guessed, or who has a copy of all data.
#[tokio::test(flavor = "multi_thread")]
async fn failed_logins_and_backup_downloads_are_logged() {
    let cluster = Cluster::start(1, |_| ()).await;
    let node = &cluster.nodes[0];
    ask(node, &Http::new(), Some("Bearer a-secret-guess")).await;
    assert_eq!(node.send("GET", "/cluster/backup", None).await.unwrap().status, 200);
    for what in ["a login failed", "a backup was requested"] {
        let is_it = |line: &str| line.contains(what) && line.contains("127.0.0.1:");
        until_true(what, async || node.log().lines().any(is_it)).await;
    }
    assert!(!node.log().contains("a-secret-guess"));
}
