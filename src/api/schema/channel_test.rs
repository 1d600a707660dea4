//! The test of a channel against its service.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::errors::CodedError;
use crate::{OpenEnum, named_enum};

/// A test to begin.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ChannelTestRequest {
    /// The SKU of the listing. By default it is one with much stock.
    pub sku: Option<String>,
    /// The consent to lower the listing by one unit, and to restore it. Without it, the test only reads.
    pub lower: bool,
    /// True to keep the exchanges with the service, without secrets or personal data.
    pub record: bool,
    /// The longest wait for the webhook: 90 by default, and 120 at most.
    pub webhook_wait_s: Option<u64>,
}

/// A test that runs or has ended. Only the node that runs it knows it.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct ChannelTest {
    pub channel: String,
    /// The SKU of the listing; null if the channel has none.
    pub sku: Option<String>,
    pub began: String,
    /// True until it has ended.
    pub is_running: bool,
    /// True if it has ended, and no step has failed.
    pub has_passed: bool,
    /// The steps so far.
    pub steps: Vec<ChannelTestStep>,
}

/// One step of a test.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct ChannelTestStep {
    /// `settings`, `orders`, `product`, `read`, `lower`, `read_back`, `webhook` or `restore`.
    #[schema(value_type = String, example = "lower")]
    pub step: OpenEnum<TestStage>,
    /// `running`, `passed`, `warning`, `failed` or `skipped`.
    #[schema(value_type = String, example = "passed")]
    pub outcome: OpenEnum<TestOutcome>,
    /// The time that it took; null while it runs, or if it was skipped.
    pub took_ms: Option<u64>,
    /// The result, or the cause of a failure.
    pub detail: String,
    /// The codes of `detail`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub detail_codes: Vec<CodedError>,
    /// The next step after a failure or a warning.
    pub fix: Option<String>,
}

/// The exchanges of a test, for a bug report.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct ChannelRecording {
    /// The version of this format: 1.
    pub format: u32,
    /// The release that made it.
    pub release: String,
    pub kind: String,
    /// The settings that shape the calls, without addresses or credentials.
    pub settings: BTreeMap<String, String>,
    /// The tested listing.
    pub listing: Option<RecordedListing>,
    /// The outcome of each step.
    pub outcomes: BTreeMap<String, String>,
    /// The calls that this node made to the channel during the test, in order.
    #[schema(value_type = Vec<Object>)]
    pub exchanges: Vec<serde_json::Value>,
}

/// The listing of a recording.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct RecordedListing {
    /// The channel's id of it.
    pub id: String,
    /// Its SKU in the ledger.
    #[serde(default)]
    pub sku: String,
    /// The channel's id of its location; empty if it has none.
    pub location: String,
    /// Further settings of its mapping.
    pub settings: BTreeMap<String, String>,
    /// The quantity that the step `read` found.
    pub quantity: Option<i64>,
}

named_enum! {
    TestStage {
        Settings = "settings", Orders = "orders", Product = "product", Read = "read", Lower = "lower",
        ReadBack = "read_back", Webhook = "webhook", Restore = "restore",
    }
}
named_enum! {
    TestOutcome { Running = "running", Passed = "passed", Warning = "warning", Failed = "failed", Skipped = "skipped" }
}
