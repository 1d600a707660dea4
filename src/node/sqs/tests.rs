#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::collections::VecDeque;
use std::sync::Arc;

use serde_json::{Value, json};
use tokio::sync::{Semaphore, watch};

use super::*;
use marketplace::fake::{Fake, FakeRequest, reply_with};

/// A queue in memory, whose messages are their own receipts, and a list of all events in order.
#[derive(Default)]
struct Sqs {
    waiting: Mutex<VecDeque<&'static str>>,
    /// The answers to the next deletes, instead of success.
    deletes: Mutex<VecDeque<(u16, Value)>>,
    events: watch::Sender<Vec<String>>,
}

/// Handles messages as their bodies say: `busy…` is busy, `slow…` waits for a permit. Closed permits stand for a full inbox.
struct Taker {
    sqs: Arc<Sqs>,
    permits: Arc<Semaphore>,
}

impl MessageHandler for Taker {
    fn is_ready(&self) -> bool {
        if self.permits.is_closed() {
            self.sqs.event("not ready".into());
        }
        !self.permits.is_closed()
    }

    async fn take(&self, body: &str) -> MessageResult {
        self.sqs.event(format!("take {body}"));
        if body.starts_with("slow") {
            self.permits.acquire().await.unwrap().forget();
        }
        self.sqs.event(format!("taken {body}"));
        if body.starts_with("busy") { MessageResult::Busy } else { MessageResult::Durable }
    }
}

impl Sqs {
    fn event(&self, event: String) {
        self.events.send_modify(|events| events.push(event));
    }

    /// Waits for an event, and returns all events so far.
    async fn until(&self, event: &str) -> Vec<String> {
        let mut events = self.events.subscribe();
        let seen = events.wait_for(|events| events.iter().any(|one| one == event));
        let seen = tokio::time::timeout(Duration::from_secs(20), seen).await;
        seen.unwrap_or_else(|_| panic!("no {event:?} in {:?}", self.events.borrow()))
            .unwrap()
            .clone()
    }

    fn answer(&self, asked: &FakeRequest) -> Option<(u16, Value)> {
        let body = asked.json();
        let entries = body["Entries"].as_array().cloned().unwrap_or_default();
        let receipts: Vec<_> =
            entries.iter().map(|entry| entry["ReceiptHandle"].as_str().unwrap()).collect();
        let ids: Vec<_> = entries.iter().map(|entry| json!({ "Id": entry["Id"] })).collect();
        let done = json!({ "Successful": ids });
        match asked.header("x-amz-target") {
            "AmazonSQS.ReceiveMessage" => {
                let mut waiting = self.waiting.lock();
                let message = |body: &'static str| json!({ "ReceiptHandle": body, "Body": body });
                let messages: Vec<_> = waiting.drain(..).map(message).collect();
                self.event("receive".into());
                (!messages.is_empty()).then(|| (200, json!({ "Messages": messages })))
            }
            "AmazonSQS.DeleteMessageBatch" => {
                self.event(format!("delete {}", receipts.join(" ")));
                Some(self.deletes.lock().pop_front().unwrap_or((200, done)))
            }
            "AmazonSQS.ChangeMessageVisibilityBatch" => {
                let seconds = &entries[0]["VisibilityTimeout"];
                self.event(format!("hide {} for {seconds}", receipts.join(" ")));
                Some((200, done))
            }
            other => panic!("{other}"),
        }
    }
}

struct Running {
    sqs: Arc<Sqs>,
    permits: Arc<Semaphore>,
    counts: ConsumerCounts,
    stop: CancellationToken,
    consumer: tokio::task::JoinHandle<()>,
    _fake: Fake,
}

fn settings(url: &str) -> SqsSettings {
    SqsSettings {
        channel: "amazon-us".into(),
        queue_url: format!("{url}/123456789012/orders"),
        region: "us-east-1".into(),
        access_key_id: "AKIDEXAMPLE".into(),
        secret_access_key: "secret".into(),
        session_token: None,
        receivers: 1,
        wait: Duration::from_secs(20),
        visibility: Duration::from_secs(1),
    }
}

async fn run(messages: &[&'static str], deletes: &[(u16, Value)]) -> Running {
    let sqs = Arc::new(Sqs {
        waiting: Mutex::new(messages.iter().copied().collect()),
        deletes: Mutex::new(deletes.iter().cloned().collect()),
        events: watch::Sender::default(),
    });
    let answering = Arc::clone(&sqs);
    let fake = Fake::start(move |asked| {
        let response = answering.answer(&asked);
        async move {
            match response {
                Some((status, body)) => reply_with(status, body.to_string()),
                // There is nothing to receive, so the call hangs, as a long poll does.
                None => std::future::pending().await,
            }
        }
    })
    .await;
    let permits = Arc::new(Semaphore::new(0));
    let taker = Taker { sqs: Arc::clone(&sqs), permits: Arc::clone(&permits) };
    let (counts, stop) = (ConsumerCounts::default(), CancellationToken::new());
    let consumer = Consumer::new(settings(&fake.url), taker, counts.clone()).unwrap();
    let stopped = stop.clone();
    let consumer = tokio::spawn(async move { consumer.run(&stopped).await });
    Running { sqs, permits, counts, stop, consumer, _fake: fake }
}

fn place(events: &[String], event: &str) -> usize {
    events.iter().position(|one| one == event).unwrap()
}

/// A message that is deleted before it is durable is lost with the next power failure.
#[tokio::test]
async fn a_message_is_deleted_only_after_it_is_durable() {
    let running = run(&["slow"], &[]).await;
    let events = running.sqs.until("take slow").await;
    assert!(!events.iter().any(|event| event.starts_with("delete")));
    running.permits.add_permits(1);
    let events = running.sqs.until("delete slow").await;
    assert!(place(&events, "taken slow") < place(&events, "delete slow"));
}

/// A node with a full disk would keep hiding sales from the other nodes.
#[tokio::test]
async fn a_node_that_cannot_store_receives_nothing() {
    let running = run(&["a"], &[]).await;
    running.permits.close();
    running.sqs.until("not ready").await;
    running.stop.cancel();
    running.consumer.await.unwrap();
    assert_eq!(running.sqs.waiting.lock().len(), 1);
}

/// A message that could not be stored and is deleted all the same is lost.
#[tokio::test]
async fn a_busy_message_stays_in_the_queue() {
    let running = run(&["a", "busy", "b"], &[]).await;
    running.sqs.until("delete a b").await;
    running.stop.cancel();
    running.consumer.await.unwrap();
    let events = running.sqs.events.borrow().clone();
    let deletes: Vec<_> = events.iter().filter(|event| event.starts_with("delete")).collect();
    assert_eq!(deletes, ["delete a b"]);
    assert_eq!((running.counts.busy.get(), running.counts.deleted.get()), (1, 2));
}

/// A message whose visibility ends while it is handled is delivered again, and handled twice.
#[tokio::test]
async fn slow_work_is_kept_hidden_and_what_is_done_is_deleted_meanwhile() {
    let running = run(&["quick", "slow"], &[]).await;
    let events = running.sqs.until("hide slow for 1").await;
    assert!(!events.contains(&"taken slow".into()));
    let events = running.sqs.until("delete quick").await;
    assert!(!events.contains(&"taken slow".into()));
    running.stop.cancel();
    running.permits.add_permits(1);
    running.consumer.await.unwrap();
    assert!(running.counts.extended.get() >= 1);
    assert_eq!(running.counts.deleted.get(), 2);
}

/// A batch answers 200 although some of its entries failed. Those messages would arrive again for no reason.
#[tokio::test]
async fn what_failed_of_a_batch_is_tried_again() {
    let failed = json!({ "Id": "1", "Code": "InternalError", "SenderFault": false });
    let partly = json!({ "Successful": [{ "Id": "0" }, { "Id": "2" }], "Failed": [failed] });
    let running = run(&["a", "b", "c"], &[(200, partly)]).await;
    let events = running.sqs.until("delete b").await;
    assert!(events.contains(&"delete a b c".into()));
}

/// A receipt that is no longer valid never will be. Retries would delay the others.
#[tokio::test]
async fn a_receipt_that_is_not_good_is_given_up() {
    let failed = json!({ "Id": "0", "Code": "ReceiptHandleIsInvalid", "SenderFault": true });
    let running = run(&["a"], &[(200, json!({ "Failed": [failed] }))]).await;
    running.sqs.until("delete a").await;
    running.stop.cancel();
    running.consumer.await.unwrap();
    assert_eq!((running.counts.undeleted.get(), running.counts.deleted.get()), (1, 0));
    let events = running.sqs.events.borrow().clone();
    assert_eq!(events.iter().filter(|event| event.starts_with("delete")).count(), 1);
}

/// A fault of SQS during a delete would leave the whole batch in the queue.
#[tokio::test]
async fn a_delete_that_broke_off_is_tried_again() {
    let fault = json!({ "__type": "com.amazonaws.sqs#InternalError" });
    let running = run(&["a"], &[(500, fault)]).await;
    running.sqs.until("delete a").await;
    let mut events = running.sqs.events.subscribe();
    let twice = |events: &Vec<String>| events.iter().filter(|one| *one == "delete a").count() == 2;
    events.wait_for(twice).await.unwrap();
    running.stop.cancel();
    drop(events);
    running.consumer.await.unwrap();
    assert_eq!((running.counts.deleted.get(), running.counts.failures.get()), (1, 1));
}

/// If a node stopped in the middle, its messages would wait for their visibility to end.
#[tokio::test]
async fn what_was_received_is_finished_when_it_stops() {
    let running = run(&["slow"], &[]).await;
    running.sqs.until("take slow").await;
    running.stop.cancel();
    running.permits.add_permits(1);
    running.consumer.await.unwrap();
    let events = running.sqs.events.borrow().clone();
    assert_eq!(events, ["receive", "take slow", "taken slow", "delete slow"]);
}

/// Without long polls an idle queue costs a request every few milliseconds. Without a visibility of our own, it is
/// unknown when half of it is over.
#[tokio::test]
async fn a_receive_waits_and_is_signed() {
    let fake = Fake::start(|_| std::future::pending()).await;
    let given = SqsSettings { session_token: Some("session".into()), ..settings(&fake.url) };
    let queue = SqsQueue::new(&given).unwrap();
    let brief = tokio::time::timeout(Duration::from_millis(200), queue.receive());
    assert!(brief.await.is_err());
    let asked = &fake.asked()[0];
    assert_eq!(asked.target, "/");
    assert_eq!(asked.header("content-type"), "application/x-amz-json-1.0");
    assert_eq!(asked.header("x-amz-security-token"), "session");
    let wanted = json!({
        "QueueUrl": format!("{}/123456789012/orders", fake.url),
        "MaxNumberOfMessages": 10, "WaitTimeSeconds": 20, "VisibilityTimeout": 1,
    });
    assert_eq!(asked.json(), wanted);
    let authorization = asked.header("authorization");
    assert!(
        authorization.starts_with("AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/"),
        "{authorization}"
    );
    assert!(authorization.contains("/us-east-1/sqs/aws4_request"), "{authorization}");
    let signed = "SignedHeaders=content-type;host;x-amz-date;x-amz-security-token;x-amz-target";
    assert!(authorization.contains(signed), "{authorization}");
}

/// SQS answers 400 to much that is not the request's fault. A rate limit would be reported as a fault, and a revoked
/// key would be tried forever in silence.
#[tokio::test]
async fn the_name_of_an_error_says_what_it_is() {
    let of = |status: u16, name: &'static str| async move {
        let body = json!({ "__type": name, "message": "as it is" }).to_string();
        let fake = Fake::start(move |_| std::future::ready(reply_with(status, body.clone()))).await;
        SqsQueue::new(&settings(&fake.url)).unwrap().receive().await.err().unwrap()
    };
    let denied = of(400, "com.amazon.coral.service#AccessDeniedException").await;
    assert_eq!(denied, ApiError::unauthorised("AccessDeniedException: as it is".into()));
    assert!(matches!(of(403, "InvalidClientTokenId").await, ApiError::Unauthorised(_)));
    assert!(matches!(of(400, "ExpiredToken").await, ApiError::Unauthorised(_)));
    let throttled = of(400, "com.amazonaws.sqs#RequestThrottled").await;
    assert!(matches!(throttled, ApiError::Limited { .. }));
    let unknown = of(400, "com.amazonaws.sqs#QueueDoesNotExist").await;
    assert_eq!(unknown, ApiError::Refused("QueueDoesNotExist: as it is".into()));
    assert!(matches!(of(500, "InternalError").await, ApiError::Unreachable(_)));
}

/// The retry is a long poll, so the note of one failure would be an alert until the next order.
#[tokio::test]
async fn only_a_lasting_failure_is_noted() {
    let mut lasting = vec![false; 4];
    lasting.push(true);
    for (statuses, expected) in [
        (vec![500, 200, 500, 200], vec![false; 4]),
        (vec![500; 5], lasting),
        (vec![403, 200], vec![true, false]),
    ] {
        let statuses = Arc::new(Mutex::new(VecDeque::from(statuses)));
        let fake = Fake::start(move |_| {
            let status = statuses.lock().pop_front().unwrap_or(200);
            std::future::ready(reply_with(status, "{}".to_string()))
        })
        .await;
        let (sender, notes) = futures::channel::mpsc::unbounded();
        let note = move |reason: Option<String>| sender.unbounded_send(reason.is_some()).unwrap();
        let counts = ConsumerCounts { note: Some(Arc::new(note)), ..ConsumerCounts::default() };
        let taker = Taker { sqs: Arc::default(), permits: Arc::new(Semaphore::new(0)) };
        let consumer = Consumer::new(settings(&fake.url), taker, counts).unwrap();
        let stop = CancellationToken::new();
        tokio::select! {
            () = consumer.run(&stop) => panic!("it has stopped"),
            seen = notes.take(expected.len()).collect::<Vec<_>>() => assert_eq!(seen, expected),
        }
    }
}

/// A fault that lasts a night must neither fill the disk nor be logged once and forgotten.
#[test]
fn a_fault_is_said_once_a_minute() {
    let (mut last, now) = (None, Instant::now());
    let due = [0, 1, 59, 60, 61, 120].map(|s| is_due(&mut last, now + Duration::from_secs(s)));
    assert_eq!(due, [true, false, false, true, false, true]);
}

/// Pauses that grow without a limit leave a queue unread long after it is back.
#[test]
fn pauses_grow_to_a_bound() {
    for failures in 1..100 {
        let whole = BACKOFF.delay(failures - 1);
        let pause = pause(failures);
        assert!(pause >= whole / 2 && pause < whole, "{failures}: {pause:?}");
    }
}

/// A seller's credentials must not be sent in clear text.
#[test]
fn a_queue_is_at_https() {
    for url in ["http://sqs.us-east-1.amazonaws.com/1/q", "sqs.us-east-1.amazonaws.com/1/q", ""] {
        let settings = SqsSettings { queue_url: url.into(), ..settings("") };
        assert!(SqsQueue::new(&settings).is_err(), "{url}");
    }
}
