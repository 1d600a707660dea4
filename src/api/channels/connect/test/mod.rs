//! `/v1/channels/{channel}/test`: tries a channel against its service, step by step.
//!
//! The node that is asked runs the test and keeps its result. The lowering itself is a part of the replicated state, so it ends even
//! if this node is lost.
//!
//! | module | holds |
//! | --- | --- |
//! | `run` | one test: its order of steps, and its report |
//! | `reading` | the steps that change nothing |
//! | `events` | the rules for an adapter's order events |
//! | `pushing` | the steps that lower a listing and restore it |

mod events;
mod pushing;
mod reading;
mod run;

use std::collections::BTreeMap;
use std::time::Duration;

use axum::extract::State;
use parking_lot::Mutex;
use schema::channel_test::{ChannelRecording, ChannelTest, ChannelTestRequest};
use state::Data;

use context::http::extract::{Json, Path};
use context::{AdminApi, Problem};
use run::TestRun;

const WEBHOOK_WAIT_S: u64 = 90;
const WEBHOOK_WAIT_S_MAX: u64 = 120;
/// SKUs among which a listing is chosen.
const CANDIDATES_MAX: usize = 1_000;

/// The newest test of each channel on this node.
#[derive(Default)]
struct ChannelTests(Mutex<BTreeMap<String, KeptTest>>);

#[derive(Clone)]
struct KeptTest {
    report: ChannelTest,
    recording: Option<ChannelRecording>,
}

impl ChannelTests {
    fn find<T>(&self, name: &str, part: impl FnOnce(&KeptTest) -> Option<T>) -> Option<T> {
        self.0.lock().get(name).and_then(part)
    }
}

/// The name of the listing to test: one that can be lowered, with as much stock as possible.
fn choose_listing(data: &Data, channel: &str, sku: Option<&str>) -> Option<String> {
    let names = |sku: &str| -> Vec<String> {
        data.listed_on(channel, sku).map(|(key, _)| key.name(&sku.into()).to_string()).collect()
    };
    let all: Vec<String> = match sku {
        Some(sku) => names(data.sku_named(sku)),
        None => data.stock.iter().flat_map(|(sku, _)| names(sku)).take(CANDIDATES_MAX).collect(),
    };
    all.into_iter().rev().max_by_key(|name| data.check_testable(channel, name).ok())
}

/// Begins a test of a channel.
///
/// The test checks the settings, and reads orders, a product and its quantity. With `lower`, it also lowers that listing by one unit,
/// reads it back, waits for its webhook, and restores it. That works in shadow mode too. Follow the test with `GET` on the same node.
#[utoipa::path(post, path = "/v1/channels/{channel}/test", operation_id = "begin_channel_test", tag = "channels",
    params(("channel" = String, Path)), request_body = ChannelTestRequest,
    responses((status = 200, body = ChannelTest), (status = 404, body = Problem),
        (status = 409, description = "A test is running, or the channel has no API", body = Problem),
        (status = 422, body = Problem)))]
pub(super) async fn begin(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Json(request): Json<ChannelTestRequest>,
) -> Result<Json<ChannelTest>, Problem> {
    admin.barrier().await?;
    admin.check_channel(&name)?;
    let ChannelTestRequest { sku, lower, record, webhook_wait_s } = request;
    let wait_s = webhook_wait_s.unwrap_or(WEBHOOK_WAIT_S);
    if wait_s > WEBHOOK_WAIT_S_MAX {
        let reason = format!("at most {WEBHOOK_WAIT_S_MAX}");
        return Err(Problem::unprocessable("webhook_wait_s", reason).at("webhook_wait_s"));
    }
    let in_file = admin.config.channel(&name).filter(|channel| !channel.is_connected).cloned();
    let config =
        in_file.or_else(|| admin.vault.channel(&name).ok()).filter(|channel| channel.api.is_some());
    let config = config.ok_or_else(|| {
        Problem::conflict(
            "no_api",
            format!("this server has no credentials for the API of {name:?}"),
        )
    })?;
    let (channel, wanted) = (name.clone(), sku.clone());
    let listing = admin
        .read_state(move |frozen, _| Ok(choose_listing(&frozen.data, &channel, wanted.as_deref())));
    let listing = listing.await?;
    if listing.is_none()
        && let Some(sku) = sku
    {
        return Err(Problem::unprocessable(
            "sku",
            format!("there is no listing of {sku:?} in {name}"),
        ));
    }
    let run = TestRun::new(admin.clone(), config, listing);
    let report = run.report();
    let tests = admin.local::<ChannelTests>();
    let mut all = tests.0.lock();
    if all.get(&name).is_some_and(|test| test.report.is_running) {
        return Err(Problem::conflict("running", format!("a test of {name:?} is running")));
    }
    all.insert(name, KeptTest { report: report.clone(), recording: None });
    drop(all);
    let webhook_wait = lower.then(|| Duration::from_secs(wait_s));
    tokio::spawn(run.run(webhook_wait, record));
    Ok(Json(report))
}

/// The newest test of a channel on this node.
#[utoipa::path(get, path = "/v1/channels/{channel}/test", operation_id = "get_channel_test", tag = "channels",
    params(("channel" = String, Path)), responses((status = 200, body = ChannelTest), (status = 404, body = Problem)))]
pub(super) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelTest>, Problem> {
    let report = admin.local::<ChannelTests>().find(&name, |kept| Some(kept.report.clone()));
    report
        .map(Json)
        .ok_or_else(|| Problem::missing(format!("this node has run no test of {name:?}")))
}

/// The exchanges of the newest test on this node, if it was recorded and has ended.
#[utoipa::path(get, path = "/v1/channels/{channel}/test/recording", operation_id = "get_channel_recording", tag = "channels",
    params(("channel" = String, Path)), responses((status = 200, body = ChannelRecording), (status = 404, body = Problem)))]
pub(super) async fn recording(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<ChannelRecording>, Problem> {
    let recording = admin.local::<ChannelTests>().find(&name, |kept| kept.recording.clone());
    recording
        .map(Json)
        .ok_or_else(|| Problem::missing(format!("this node has no recording of {name:?}")))
}
