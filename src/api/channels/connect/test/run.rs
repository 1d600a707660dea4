//! One test of a channel: its order of steps, and its report.

use std::sync::Arc;
use std::time::Duration;

use config::ChannelConfig;
use connectors::OfferAddress;
use connectors::api::budget::interactive;
use connectors::api::meter::measured;
use connectors::api::recording::Exchange;
use schema::channel_test::{
    ChannelRecording, ChannelTest, ChannelTestStep, RecordedListing, TestOutcome, TestStage,
};
use state::listing::sku_of;
use tokio::time::Instant;

use super::{ChannelTests, KeptTest};
use context::AdminApi;
use schema::errors::decode;

/// The longest time for a step. Those that wait have shorter limits of their own.
const STEP_TIMEOUT: Duration = Duration::from_secs(180);
/// The settings that a recording has, because calls depend on them.
const RECORDED_KEYS: [&str; 4] =
    ["api.location_id", "api.marketplaces", "api.seller_id", "api.version"];

pub(super) struct StepResult {
    outcome: TestOutcome,
    detail: String,
    fix: String,
}

impl StepResult {
    pub(super) fn passed(detail: impl Into<String>) -> Self {
        Self { outcome: TestOutcome::Passed, detail: detail.into(), fix: String::new() }
    }

    pub(super) fn skipped(reason: impl Into<String>) -> Self {
        Self { outcome: TestOutcome::Skipped, ..Self::passed(reason) }
    }

    pub(super) fn warning(cause: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { outcome: TestOutcome::Warning, detail: cause.into(), fix: fix.into() }
    }

    pub(super) fn failed(cause: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { outcome: TestOutcome::Failed, ..Self::warning(cause, fix) }
    }
}

pub(super) struct TestRun {
    pub(super) admin: AdminApi,
    pub(super) channel: ChannelConfig,
    /// The listing. Its `sku` is the listing's name.
    pub(super) place: Option<OfferAddress>,
}

impl TestRun {
    pub(super) fn new(admin: AdminApi, channel: ChannelConfig, listing: Option<String>) -> Self {
        let place = listing.and_then(|name| {
            let spec = admin.read().state().data().listing(&channel.name, &name)?.spec;
            Some(node::push::address(&channel, &name, spec))
        });
        Self { admin, channel, place }
    }

    /// The report before the first step.
    pub(super) fn report(&self) -> ChannelTest {
        ChannelTest {
            channel: self.channel.name.clone(),
            sku: self.place.as_ref().map(|place| sku_of(&place.sku).into()),
            began: runtime::clock::rfc3339(runtime::clock::now_ms()),
            is_running: true,
            has_passed: false,
            steps: Vec::new(),
        }
    }

    /// Runs all steps. With a `webhook_wait`, the listing is lowered.
    pub(super) async fn run(self, webhook_wait: Option<Duration>, is_recorded: bool) {
        let meter = self.admin.metrics.meter(&self.channel.name);
        if is_recorded {
            meter.begin_recording();
        }
        let quantity =
            measured(Arc::clone(&meter), interactive(Box::pin(self.steps(webhook_wait)))).await;
        let exchanges = meter.end_recording();
        let recording = is_recorded.then(|| self.recording(quantity, &exchanges));
        self.change(|KeptTest { report, recording: kept }| {
            report.has_passed = report.steps.iter().all(|step| step.outcome != TestOutcome::Failed);
            (report.is_running, *kept) = (false, recording);
        });
    }

    /// Returns the quantity that was read first.
    async fn steps(&self, webhook_wait: Option<Duration>) -> Option<i64> {
        let (mut quantity, mut is_lowered) = (None, false);
        let has_settings = self.step(TestStage::Settings, self.check_settings()).await;
        self.step(TestStage::Orders, self.read_orders()).await;
        let Some(place) = &self.place else {
            let none =
                StepResult::failed("the shop has no linked listing", "Link one, and test again");
            self.step(TestStage::Read, async { none }).await;
            return None;
        };
        self.step(TestStage::Product, self.read_product(place)).await;
        let is_read = self.step(TestStage::Read, self.read_first(place, &mut quantity)).await;
        let (Some(wait), Some(before), true) = (webhook_wait, quantity, has_settings && is_read)
        else {
            let reason = match (webhook_wait, quantity) {
                _ if !(has_settings && is_read) => "an earlier step has failed",
                (_, None) => "it gets no quantities",
                _ => "it needs your consent",
            };
            self.step(TestStage::Lower, async { StepResult::skipped(reason) }).await;
            return quantity;
        };
        let refused = self.admin.metrics.wrong_signatures(&self.channel.name);
        if self.step(TestStage::Lower, self.lower(place, &mut is_lowered)).await && is_lowered {
            self.step(TestStage::ReadBack, self.read_back(place, before)).await;
            self.step(TestStage::Webhook, self.await_webhook(place, wait, refused)).await;
        }
        if is_lowered {
            self.step(TestStage::Restore, self.restore(place)).await;
        }
        quantity
    }

    /// Runs one step, and reports it. Returns false if it has failed.
    async fn step(&self, stage: TestStage, work: impl Future<Output = StepResult>) -> bool {
        let running = ChannelTestStep {
            step: stage.into(),
            outcome: TestOutcome::Running.into(),
            took_ms: None,
            detail: String::new(),
            detail_codes: Vec::new(),
            fix: None,
        };
        self.change(|kept| kept.report.steps.push(running));
        let began = Instant::now();
        let result = tokio::time::timeout(STEP_TIMEOUT, work).await;
        let StepResult { outcome, detail, fix } =
            result.unwrap_or_else(|_| StepResult::failed("it took too long", "Test again later"));
        let took_ms = u64::try_from(began.elapsed().as_millis()).ok();
        let hidden = |text: &str| self.channel.without_secrets(text);
        let done = ChannelTestStep {
            step: stage.into(),
            outcome: outcome.into(),
            took_ms: if outcome == TestOutcome::Skipped { None } else { took_ms },
            detail: hidden(&detail),
            detail_codes: decode(&hidden(&detail)),
            fix: (!fix.is_empty()).then(|| hidden(&fix)),
        };
        self.change(|kept| {
            kept.report.steps.pop();
            kept.report.steps.push(done);
        });
        outcome != TestOutcome::Failed
    }

    fn change(&self, change: impl FnOnce(&mut KeptTest)) {
        if let Some(kept) = self.admin.local::<ChannelTests>().0.lock().get_mut(&self.channel.name)
        {
            change(kept);
        }
    }

    fn recording(&self, quantity: Option<i64>, exchanges: &[Exchange]) -> ChannelRecording {
        let api = self.channel.api.as_ref();
        let values = api.map(|api| {
            let marketplaces = Some(api.marketplaces.join(",")).filter(|all| !all.is_empty());
            [api.location_id.clone(), marketplaces, api.seller_id.clone(), api.version.clone()]
        });
        let settings = RECORDED_KEYS.into_iter().zip(values.unwrap_or_default());
        let settings = settings.filter_map(|(key, value)| Some((key.into(), value?)));
        let steps = self
            .admin
            .local::<ChannelTests>()
            .find(&self.channel.name, |test| Some(test.report.steps.clone()));
        let outcomes = steps
            .into_iter()
            .flatten()
            .map(|step| (step.step.to_string(), step.outcome.to_string()));
        ChannelRecording {
            format: 1,
            release: env!("CARGO_PKG_VERSION").into(),
            kind: self.channel.kind.name().into(),
            settings: settings.chain(self.channel.erp_settings()).collect(),
            listing: self.place.clone().map(|OfferAddress { sku, listing, location, settings }| {
                RecordedListing { id: listing, sku, location, settings, quantity }
            }),
            outcomes: outcomes.collect(),
            exchanges: exchanges.iter().filter_map(|one| serde_json::to_value(one).ok()).collect(),
        }
    }
}
