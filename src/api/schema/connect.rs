//! The steps that connect a channel.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::catalogue::Linking;
use crate::conditions::Code;
use crate::errors::CodedError;
use crate::{OpenEnum, named_enum};

/// The instructions and settings that connect a kind of channel.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct KindDetails {
    pub kind: String,
    /// Where to get the credentials.
    pub steps: Vec<String>,
    /// True if the service checks the public address before it enables credentials: see `POST /v1/channels/{channel}/challenge`.
    #[serde(default)]
    pub challenge: bool,
    /// The settings to ask for, in order.
    pub keys: Vec<KindKey>,
    /// How the result of the seller's consent comes back: `posted` to the public address, or `pasted`. Null if the kind has
    /// no page for it.
    pub consent: Option<String>,
    /// This node's public HTTPS address, as a suggestion for `webhook_url`.
    pub public_url: Option<String>,
}

/// A setting that a person is asked for.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct KindKey {
    pub key: String,
    /// Its name at the service.
    pub label: String,
    /// `needed`, `optional`, `by_consent`: needed, and the consent gives it, or `for_consent`: only that needs it.
    pub need: String,
    /// Set for an `optional` key that only another one can replace: that one, in words.
    pub needed_without: Option<String>,
    /// Its value unless another is given.
    pub usually: Option<String>,
    /// True if it is never shown again.
    pub credential: bool,
    /// Its possible values, the default first; empty if it takes any text.
    #[serde(default)]
    pub choices: Vec<KindChoice>,
}

/// A value that a person can choose for a setting.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct KindChoice {
    pub value: String,
    /// The word that a person chooses.
    pub word: String,
    /// Its effect.
    pub text: String,
}

/// The settings of a connection. You can send back the response of `GET`: its other fields are ignored.
#[derive(Clone, Default, Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ConnectRequest {
    /// Needed for a new channel.
    pub kind: Option<String>,
    /// Values by the keys of a `[[channel]]`, with dots: `api.base_url`, `webhook_url`, `location`, `poll.every`. `secret` is
    /// that of its webhooks. Keys that are left out stay as they are, and an empty value removes one. With a new address,
    /// all credentials must be given again. `shop_moved`, `yes` or `no`, says whether that is the same shop; `ask` rejects a doubtful one.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
    /// How far its listings link themselves; `create` for a new channel.
    #[schema(value_type = Option<String>)]
    pub linking: Option<OpenEnum<Linking>>,
}

/// A connection, and how far it is.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ConnectionDetails {
    pub kind: String,
    /// Its settings, without the credentials.
    pub settings: BTreeMap<String, String>,
    /// The keys of the credentials that it has.
    pub credentials: Vec<String>,
    /// `catalogue`, `orders`, `webhooks`, `quantities`, `opening` and `live`. The first four go on by themselves.
    pub steps: Vec<ConnectionStep>,
    /// Causes that keep it from working, with their fixes.
    pub notes: Vec<String>,
    /// The channel's conditions, except those that `steps` covers. `notes` has a line for each.
    #[serde(default)]
    pub conditions: Vec<crate::attention::AttentionItem>,
    /// After a `PUT`: the results of the checks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<CheckResult>,
    /// How soon its sales are recorded. Null until the step `webhooks` is done.
    #[serde(default)]
    pub delay: Option<SaleDelay>,
}

impl ConnectionDetails {
    /// The condition that says so, if the first reading of the catalogue lacks a permission.
    #[must_use]
    pub fn catalogue_denial(&self) -> Option<&crate::attention::AttentionItem> {
        self.steps.iter().find(|step| step.step == ConnectStage::Catalogue && !step.done)?;
        self.conditions.iter().find(|item| {
            item.code == Code::CatalogueFailing && item.parameters.contains_key("denied")
        })
    }
}

/// The time from a sale until it is recorded, with the current settings.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct SaleDelay {
    /// True if the channel reports each order within seconds.
    pub notified: bool,
    /// Otherwise, the time between the polls that find orders. Null if polls are off.
    pub poll_every_ms: Option<u64>,
    /// The service's own delay, which comes on top: `minutes`, `until_paid`, or `late_webhooks` if no poll makes up for these.
    #[schema(value_type = Option<String>)]
    pub service_lag: Option<OpenEnum<ServiceLag>>,
    /// True if listings with few units are read about once a minute while the channel is live.
    pub reads_low_stock: bool,
    /// The step that shortens the delay: `add_webhooks`, `fix_subscriptions`, `add_queue` or `install_plugin`.
    #[schema(value_type = Option<String>)]
    pub shortened_by: Option<OpenEnum<DelayFix>>,
}

impl SaleDelay {
    /// The delay and the step that shortens it, for the console and the command line alike.
    #[must_use]
    pub fn text(&self) -> String {
        let found: String = match self.poll_every_ms {
            _ if self.notified => "The shop reports its orders within seconds.".into(),
            Some(ms) => format!(
                "A poll every {} s finds the sales, and other shops may sell the same units for that long.",
                ms.div_ceil(1_000)
            ),
            None => "Polls are off, so only the sales that the shop reports are recorded.".into(),
        };
        let lag = self.service_lag.as_ref().and_then(OpenEnum::known).map(|lag| match lag {
            ServiceLag::Minutes => "The service itself can list an order minutes late.",
            ServiceLag::UntilPaid => "A purchase becomes an order only once it is paid.",
            ServiceLag::LateWebhooks => "Its webhooks are often late.",
        });
        let low = self.reads_low_stock.then_some(
            "While the shop is live, listings with up to three units are read about once a minute, if the rate limit allows.",
        );
        let fix = self.shortened_by.as_ref().and_then(OpenEnum::known).map(|fix| match fix {
            DelayFix::AddWebhooks => "To get orders sooner, set up webhooks with a public address.",
            DelayFix::FixSubscriptions => "To get orders sooner, fix the missing subscriptions.",
            DelayFix::AddQueue => "To get orders within seconds, add an SQS queue in the settings.",
            DelayFix::InstallPlugin => {
                "To get orders at once, install the Stockraft plugin in the shop."
            }
        });
        [Some(found.as_str()), lag, low, fix].into_iter().flatten().collect::<Vec<_>>().join(" ")
    }
}

/// One step of a connection.
#[derive(Clone, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
pub struct ConnectionStep {
    #[schema(value_type = String)]
    pub step: OpenEnum<ConnectStage>,
    pub done: bool,
    /// Its progress or its result, in words.
    pub detail: String,
    /// The codes of `detail`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub detail_codes: Vec<CodedError>,
    /// The command that goes on from here, if the step needs a person.
    pub command: Option<String>,
}

/// The result of one check.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct CheckResult {
    pub what: String,
    /// The codes of `what`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub what_codes: Vec<CodedError>,
    /// Set if the channel works only with a limit.
    pub cure: Option<String>,
    /// The command that applies the fix, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
}

/// The page on which a seller consents.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ConsentPage {
    /// Its address. It works for an hour.
    pub url: String,
}

/// The result of a consent that a seller has pasted.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PastedConsent {
    /// The address at which the browser ended.
    pub address: String,
}

/// The state of a seller's consent.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ConsentState {
    /// True once the cluster has the credentials. A `PUT` of the connection then takes them.
    pub granted: bool,
}

/// A quantity of a channel beside the ledger's: available units, or for an ERP the units on hand.
#[derive(Clone, Deserialize, Serialize, ToSchema)]
pub struct ShopLevel {
    pub sku: String,
    pub location: String,
    /// All locations, if the shop shows their sum. `location` is the first one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sells_from: Vec<String>,
    /// The lowest quantity of the SKU's listings.
    pub shop: i64,
    /// Null if the ledger never counted it.
    pub ledger: Option<i64>,
}

impl ShopLevel {
    /// Its location, or those of its sum, for people.
    #[must_use]
    pub fn locations(&self) -> String {
        if self.sells_from.is_empty() { self.location.clone() } else { self.sells_from.join(" + ") }
    }
}

/// The differences between a channel and the ledger.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct OpeningDetails {
    /// True if the channel is or was live. Then its quantities are no count.
    pub shows_ledger: bool,
    /// Levels in which both agree. An ERP does not list these.
    pub same: u64,
    /// Levels that the ledger never counted.
    pub uncounted: u64,
    /// Listed SKUs that were never counted, and of which the channel gives no quantity.
    pub unknown: u64,
    /// The first 10 of these.
    pub unknown_skus: Vec<String>,
    /// Counted levels of which the channel has another quantity.
    pub different: u64,
    /// The first 1,000 of these, the largest difference first.
    pub differences: Vec<ShopLevel>,
    /// For an ERP without pushes: the counted levels that will take its quantity, unless the source is `ledger`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<u64>,
}

/// The choice of the opening count.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OpeningChoice {
    /// `shop`: the channel's quantities. `ledger`: nothing is counted. `new`: the channel's, where the ledger has no count.
    #[schema(value_type = String)]
    pub source: OpenEnum<OpeningSource>,
}

/// The cluster's key.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ClusterKey {
    /// The text of its file.
    pub key: String,
}

/// The values with which a service checks the address of a channel that does not exist yet.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct ChallengeDetails {
    /// The address to enter at the service.
    pub endpoint: String,
    /// The verification token to enter there. The channel keeps it as its secret.
    pub token: String,
    /// The nodes respond to the service until this time, and again once the channel is connected.
    pub until: String,
}

named_enum! { OpeningSource { Shop = "shop", Ledger = "ledger", New = "new" } }
named_enum! {
    ConnectStage {
        Catalogue = "catalogue", Orders = "orders", Webhooks = "webhooks", Quantities = "quantities",
        Opening = "opening", Live = "live",
    }
}
named_enum! { ServiceLag { Minutes = "minutes", UntilPaid = "until_paid", LateWebhooks = "late_webhooks" } }
named_enum! {
    DelayFix {
        AddWebhooks = "add_webhooks", FixSubscriptions = "fix_subscriptions", AddQueue = "add_queue",
        InstallPlugin = "install_plugin",
    }
}
