//! The options and faults of a simulated shop.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use serde::Serialize;

use super::{
    AppliedQuotas,
    book::{BookRules, Label},
};
use crate::{
    ShopError, Warehouse,
    amazon::{self, AmazonFaults, AmazonOptions},
    ebay::EbayOptions,
    options::{Costs, LIVELY_TIME_SCALE},
    shopify::{self, sign::WebhookTopic},
    sqs::SimulatedQueue,
    woocommerce::WoocommerceOptions,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ShopKind {
    /// A Shopify store: see [`crate::shopify`].
    Shopify,
    /// An Amazon seller account, which tells a queue: see [`crate::amazon`].
    Amazon,
    /// A `WooCommerce` shop: see [`crate::woocommerce`].
    WooCommerce,
    /// An eBay seller: see [`crate::ebay`].
    Ebay,
    /// A Walmart Marketplace seller: see [`crate::walmart`].
    Walmart,
    /// An Odoo warehouse: see [`crate::odoo`].
    Odoo,
    /// A shop of one's own with Standard Webhooks: see [`crate::generic`].
    Generic,
}

/// How a channel sets a quantity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingManner {
    /// Only if it shows the quantity that the caller expects.
    Compares,
    /// It overwrites the shown quantity.
    Plain,
    /// It overwrites the shown quantity some time after its answer.
    AppliesLater,
}

impl ShopKind {
    pub const ALL: [Self; 7] = [
        Self::Shopify,
        Self::Amazon,
        Self::WooCommerce,
        Self::Ebay,
        Self::Walmart,
        Self::Odoo,
        Self::Generic,
    ];

    /// How its API sets a quantity.
    #[must_use]
    pub const fn setting_manner(self) -> SettingManner {
        match self {
            Self::Shopify | Self::Generic => SettingManner::Compares,
            Self::WooCommerce | Self::Ebay | Self::Walmart | Self::Odoo => SettingManner::Plain,
            Self::Amazon => SettingManner::AppliesLater,
        }
    }

    /// The name of the kind in lower case, as in configs.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Shopify => "shopify",
            Self::WooCommerce => "woocommerce",
            Self::Amazon => "amazon",
            Self::Ebay => "ebay",
            Self::Walmart => "walmart",
            Self::Odoo => "odoo",
            Self::Generic => "generic",
        }
    }
}

/// One item that the channel sells.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShopItem {
    /// The seller's SKU, which is the same in every channel. `MUG@2` stands for the stock of `MUG` at the channel's
    /// place `2`. An item `MUG` must exist too (Shopify, Amazon, Walmart, Odoo). Several listings may have the same SKU:
    /// `MUG` then stands for the first, and `MUG#94` for the listing 94.
    pub sku: String,
    /// The channel's id of it in payloads.
    pub listing: u64,
    /// The units that it shows at the start, until somebody sets another quantity.
    pub units: i64,
}

/// The rate limit of a channel's API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AnswerRate {
    /// Calls a second, on average.
    pub per_second: u32,
    /// Calls at once after a pause.
    pub burst: u32,
}

/// The options of one shop.
///
/// [`ShopOptions::new`] has a channel without customers or faults. Use it with struct update syntax.
#[derive(Clone, Debug)]
pub struct ShopOptions {
    /// The channel's name. Payloads contain it only as a title.
    pub name: String,
    pub kind: ShopKind,
    /// The address of its API. Port 0 takes a free one.
    pub listen: SocketAddr,
    /// The key of its webhooks' signatures: the app's client secret (Shopify), the hook's secret (`WooCommerce`), the
    /// password (Walmart), or `whsec_` and base64 (generic). eBay signs with a key pair made from the seed. Odoo
    /// signs nothing; its secret is in the target's path.
    pub secret: String,
    /// The user of its API: the consumer key (`WooCommerce`) or client id (Shopify, Amazon, eBay, Walmart).
    pub api_id: String,
    /// The access token (Shopify), consumer secret (`WooCommerce`), client secret (Amazon, eBay, Walmart) or API key (Odoo).
    pub api_secret: String,
    /// The refresh token for access tokens of the seller (Amazon, eBay, Shopify).
    pub refresh_token: String,
    /// Each use of the refresh token replaces it, and the former one is refused from then on.
    pub rotates_tokens: bool,
    /// The quantity that includes held units (Shopify): `committed`, or `reserved` as before August 2026.
    pub held_as: String,
    /// The app belongs to another organisation than the store, so it needs the store's consent (Shopify).
    pub is_foreign_app: bool,
    /// The lifetime of an access token of Shopify, Amazon, eBay or Walmart. `None` is that of the real ones: a day, an hour,
    /// two hours, and a quarter of an hour. It is not scaled.
    pub token_life: Option<Duration>,
    /// The token in the answer to eBay's challenge: 32 to 80 letters, digits, `_` and `-`.
    pub verification_token: String,
    /// The endpoint that is registered with eBay. The answer to a challenge covers it. `None` means the target.
    pub endpoint: Option<String>,
    /// Walmart sends the newer event `ORDER_UPDATES` instead of one event type for each cause.
    pub walmart_order_updates: bool,
    /// The effect of a shipment on Walmart's quantity.
    pub walmart_shipped: crate::walmart::ShippedUnits,
    /// The release of Odoo. Those before 19 use JSON-RPC: the shop's name is the database, and `api_id` is the login.
    pub odoo_version: u16,
    pub items: Vec<ShopItem>,
    /// The texts of listings that show more than their item's SKU, or another one.
    pub labels: BTreeMap<u64, Label>,
    /// The location of items without a place (Shopify).
    pub location_id: u64,
    /// The subscribed topics (Shopify). [`WebhookTopic::ALL`] has all of them.
    pub topics: BTreeSet<WebhookTopic>,
    /// The cost limits of calls (Shopify).
    pub costs: Costs,
    /// The queue that it reports to instead of targets. An Amazon account without one starts its own.
    pub queue: Option<SimulatedQueue>,
    /// Options that only Amazon accounts have.
    pub amazon: AmazonOptions,
    /// The settings of a `WooCommerce` shop.
    pub woocommerce: WoocommerceOptions,
    /// The parent product of each variation (Shopify, `WooCommerce`).
    pub parents: BTreeMap<u64, u64>,
    /// Listings whose stock is not tracked. Their quantity cannot be set. Such a variation sells the stock
    /// of its parent, if that is an item too.
    pub unmanaged: BTreeSet<u64>,
    /// Listings that sell other listings together, each with its units (`WooCommerce`). A bundle has no stock of its own.
    pub bundles: BTreeMap<u64, Vec<(u64, u32)>>,
    /// Listings that are sold by length or weight (`WooCommerce`). Their units here are tenths: 15 is 1.5 in payloads.
    pub in_tenths: BTreeSet<u64>,
    /// Rights that the credentials lack, by the channel's names of them.
    pub missing_scopes: BTreeSet<String>,
    /// The settings of an eBay seller.
    pub ebay: EbayOptions,
    /// The shared stock of several channels, which detects an oversell. Without it, nothing checks for oversells.
    pub warehouse: Option<Warehouse>,
    /// The rate limit of its API. `None` is no limit.
    pub rate: Option<AnswerRate>,
    pub quotas: AppliedQuotas,
    /// The time from carrying out a call until its answer. It is not scaled.
    pub answer_after: Duration,
    /// The time until a feed (Amazon, Walmart) or a bulk operation (Shopify) is processed. It is not scaled.
    pub feed_after: Duration,
    /// How long readings keep the quantity from before a setting (Amazon, Walmart). It is not scaled.
    pub reading_lag: Duration,
    /// Webhooks wait for a queue that runs this often, as those of `WooCommerce` wait for its cron. Zero sends them at
    /// once. It is not scaled.
    pub queue_runs_every: Duration,
    /// The URLs of webhooks (`http://` only). The first is the primary one, and a retry goes to the next. Without any,
    /// only the subscriptions that a client makes get webhooks.
    pub targets: Vec<String>,
    /// Orders a second, on average. With 0, only the test sells.
    pub orders_per_second: f64,
    /// Receipts a second (generic), or receipts, transfers and scraps (Odoo), on average. Other kinds have none.
    pub moves_per_second: f64,
    /// Most units of one SKU in an order line of a random customer.
    pub line_quantity_max: u32,
    /// Random orders and their edits choose only among this many items, from the first on.
    pub random_items_max: usize,
    /// The seed of every random choice. It does not fix the time at which a choice is made.
    pub seed: u64,
    /// Divides the pauses before retries: with 1000, five hours become about 18 seconds.
    pub time_scale: f64,
    /// The pause after a failed handshake. It is not scaled.
    pub handshake_retry: Duration,
    /// Most webhook requests at a time.
    pub webhooks_in_flight_max: usize,
    /// Most webhooks in the log. The oldest are dropped first.
    pub webhooks_kept_max: usize,
    pub faults: ShopFaults,
}

impl ShopOptions {
    /// A channel without stock, customers or faults.
    pub fn new(name: impl Into<String>, kind: ShopKind) -> Self {
        let secret = match kind {
            ShopKind::Shopify => "shpss_simulated",
            ShopKind::Generic => "whsec_c2ltdWxhdGVkLXNlY3JldC1vZi0yNC1ieXRlcw==",
            _ => "simulated-secret-of-a-sender",
        };
        let (api_id, api_secret, refresh_token) = match kind {
            ShopKind::Amazon => amazon::CREDENTIALS,
            ShopKind::Shopify => ("simulated-id", "shpat_simulated", "shprt_simulated"),
            _ => ("simulated-id", "simulated-api-secret", "simulated-refresh-token"),
        };
        Self {
            name: name.into(),
            kind,
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            secret: secret.to_owned(),
            api_id: api_id.to_owned(),
            api_secret: api_secret.to_owned(),
            refresh_token: refresh_token.to_owned(),
            rotates_tokens: false,
            held_as: "committed".into(),
            is_foreign_app: false,
            token_life: None,
            verification_token: "simulated_verification_token_of_a_seller".to_owned(),
            endpoint: None,
            walmart_order_updates: false,
            walmart_shipped: crate::walmart::ShippedUnits::Deducted,
            odoo_version: 19,
            items: Vec::new(),
            labels: BTreeMap::new(),
            location_id: 24_826_418,
            topics: [
                WebhookTopic::OrdersCreate,
                WebhookTopic::OrdersCancelled,
                WebhookTopic::RefundsCreate,
            ]
            .into(),
            costs: Costs::default(),
            queue: None,
            amazon: AmazonOptions::default(),
            woocommerce: WoocommerceOptions::default(),
            parents: BTreeMap::new(),
            unmanaged: BTreeSet::new(),
            bundles: BTreeMap::new(),
            in_tenths: BTreeSet::new(),
            missing_scopes: BTreeSet::new(),
            ebay: EbayOptions::default(),
            warehouse: None,
            rate: None,
            quotas: AppliedQuotas::Main,
            answer_after: Duration::ZERO,
            feed_after: Duration::from_millis(500),
            reading_lag: Duration::ZERO,
            queue_runs_every: Duration::ZERO,
            targets: Vec::new(),
            orders_per_second: 0.0,
            moves_per_second: 0.0,
            line_quantity_max: 3,
            random_items_max: usize::MAX,
            seed: 1,
            time_scale: 1.0,
            handshake_retry: Duration::from_secs(1),
            webhooks_in_flight_max: 256,
            webhooks_kept_max: 100_000,
            faults: ShopFaults::default(),
        }
    }

    /// A busy shop for the demo and tests. It has all faults that can be detected later. A Shopify store reports
    /// everything and does not slow down pushes.
    pub fn lively(name: impl Into<String>, kind: ShopKind) -> Self {
        Self {
            time_scale: LIVELY_TIME_SCALE,
            faults: ShopFaults::lively(kind),
            topics: WebhookTopic::ALL.into(),
            costs: Costs { maximum_available: 20_000, restore_rate: 1000, ..Costs::default() },
            // Orders change faster here than in any real shop.
            amazon: AmazonOptions { whole_seconds: false, ..AmazonOptions::default() },
            ..Self::new(name, kind)
        }
    }

    /// The rules for its orders.
    pub(super) const fn book_rules(&self) -> BookRules {
        match self.kind {
            ShopKind::Shopify => shopify::BOOK_RULES,
            ShopKind::Amazon => amazon::BOOK_RULES,
            _ => BookRules {
                id_min: 0,
                tick_ms: 1,
                refund_ends_units: false,
                paid_later: matches!(self.kind, ShopKind::Ebay) && !self.ebay.immediate_payment,
                relists: true,
            },
        }
    }

    pub(crate) fn check(&self) -> Result<(), ShopError> {
        let wrong =
            |field, reason: &str| Err(ShopError::Options { field, reason: reason.to_owned() });
        if self.name.is_empty() {
            return wrong("name", "must not be empty");
        }
        if !(self.time_scale.is_finite() && self.time_scale > 0.0) {
            return wrong("time_scale", "must be above zero");
        }
        for (field, rate) in [
            ("orders_per_second", self.orders_per_second),
            ("moves_per_second", self.moves_per_second),
        ] {
            if !(rate.is_finite() && rate >= 0.0) {
                return wrong(field, "must be zero or above");
            }
        }
        if self.webhooks_in_flight_max == 0 || self.webhooks_kept_max == 0 {
            return wrong("webhooks_in_flight_max, webhooks_kept_max", "must be above zero");
        }
        if self.line_quantity_max == 0 {
            return wrong("line_quantity_max", "must be above zero");
        }
        if !(15..=21).contains(&self.odoo_version) {
            return wrong("odoo_version", "must be between 15 and 21");
        }
        let mut parts = self.bundles.values().flatten();
        if parts.any(|(part, _)| self.items.iter().all(|item| item.listing != *part)) {
            return wrong("bundles", "each part must be the listing of an item");
        }
        self.check_places()
    }
}

/// Random faults, as probabilities between 0 and 1, with their times.
#[derive(Clone, Debug, PartialEq)]
pub struct ShopFaults {
    /// A webhook is sent twice at once, the second time to any of the targets.
    pub duplicate: f64,
    /// A webhook waits before its first attempt, so that later ones overtake it.
    pub delay: f64,
    /// The longest wait.
    pub delay_max: Duration,
    /// A webhook is never sent. Only the API shows the event.
    pub drop: f64,
    /// The answer to a webhook is lost: the receiver accepted it, and the sender does not know.
    pub answer_lost: f64,
    /// An order of a random customer is cancelled later.
    pub cancel: f64,
    /// An order of a random customer holds its units until it is paid or cancelled (`WooCommerce`).
    pub unpaid: f64,
    /// An order is reduced later: by a refund (Shopify, `WooCommerce`), a cancelled line (Walmart) or fewer units
    /// (generic). An Amazon order is shipped in two parts. Other kinds have no reductions.
    pub partial: f64,
    /// The share of refunds without a restock.
    pub no_restock: f64,
    /// The merchant edits an order later (Shopify): adds a line, or takes units out of one, which are then for sale
    /// again.
    pub edit: f64,
    /// An order that is not cancelled is shipped later. Half of Shopify's are shipped in parts.
    pub ship: f64,
    /// A cancelled order is moved to the trash later (`WooCommerce` only). Then its API no longer lists the order, so a
    /// client that missed the webhook cannot find the cancellation there.
    pub trash: f64,
    /// The shortest time between two changes of an order.
    pub change_after_min: Duration,
    /// The longest time between two changes of an order.
    pub change_after_max: Duration,
    /// An API call is answered with 503, and not carried out.
    pub api_error: f64,
    /// An API call is refused because of a rate limit.
    pub api_throttled: f64,
    /// An API call is carried out. Then the connection is closed without an answer.
    pub api_answer_lost: f64,
    /// The same, only for calls that set quantities.
    pub push_answer_lost: f64,
    /// A row of a bulk call is not carried out. The answer is a success that says so.
    pub row_error: f64,
    /// The list of all quantities leaves out a SKU that single calls know (Walmart).
    pub omitted: f64,
    /// A row of a feed is reported as applied, and was not (Amazon, Walmart).
    pub report_lies: f64,
    /// A feed is refused as a whole, and its report does not name the row (Walmart).
    pub feed_error: f64,
    /// Stock moves between a count and its application, so the count is not applied (Odoo).
    pub conflict: f64,
    /// A delivery leaves a second quant at its location, as deliveries do that end at the same time (Odoo).
    pub double_quant: f64,
    pub amazon: AmazonFaults,
}

impl ShopFaults {
    /// The faults of [`ShopOptions::lively`].
    #[must_use]
    pub fn lively(kind: ShopKind) -> Self {
        let (partial, edit, ship) =
            if kind == ShopKind::Shopify { (0.1, 0.1, 0.3) } else { (0.0, 0.0, 0.2) };
        let api_throttled = if kind == ShopKind::Amazon { 0.01 } else { 0.0 };
        Self {
            duplicate: 0.1,
            delay: 0.1,
            delay_max: Duration::from_secs(2),
            cancel: 0.1,
            partial,
            edit,
            ship,
            answer_lost: 0.02,
            api_error: 0.01,
            api_throttled,
            api_answer_lost: 0.01,
            push_answer_lost: 0.02,
            row_error: 0.002,
            conflict: 0.01,
            // Some channels report the time of a change in whole seconds.
            change_after_min: Duration::from_millis(2_100),
            change_after_max: Duration::from_secs(5),
            ..Self::default()
        }
    }
}

impl Default for ShopFaults {
    fn default() -> Self {
        Self {
            duplicate: 0.0,
            delay: 0.0,
            delay_max: Duration::from_secs(1),
            drop: 0.0,
            answer_lost: 0.0,
            cancel: 0.0,
            unpaid: 0.0,
            partial: 0.0,
            no_restock: 0.25,
            edit: 0.0,
            ship: 0.0,
            trash: 0.0,
            change_after_min: Duration::ZERO,
            change_after_max: Duration::from_secs(2),
            api_error: 0.0,
            api_throttled: 0.0,
            api_answer_lost: 0.0,
            push_answer_lost: 0.0,
            row_error: 0.0,
            omitted: 0.0,
            report_lies: 0.0,
            feed_error: 0.0,
            conflict: 0.0,
            double_quant: 0.0,
            amazon: AmazonFaults::default(),
        }
    }
}
