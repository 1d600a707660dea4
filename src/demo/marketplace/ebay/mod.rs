//! eBay: a seller whose notifications name an order but not its content.
//!
//! The endpoint must answer a challenge before the first notification. Each line of a paid order causes one
//! `ORDER_CONFIRMATION`. It is signed with ECDSA (P-256, SHA-1), and the API has the public key. A retry has another
//! count and date, so its body differs. Later changes of an order are only visible in the API.
//!
//! Quantities are set by `bulk_update_price_quantity`: the total of an inventory item, and the quantity of each of its
//! offers. The smaller one is shown. Listings of Seller Hub are set by the Trading API, which also lists all others.
//! No notification tells of a product.
//!
//! Source: eBay's event notification SDK, the `AsyncAPI` document of `ORDER_CONFIRMATION`, and the OAS documents of the
//! Notification, Fulfillment and Inventory APIs. eBay does not publish the times of its retries, so these are invented.

mod api;
mod consent;
mod inventory;
mod quotas;
mod subscriptions;
mod token;
mod trading;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use hyper::{HeaderMap, Method, StatusCode, Uri};
use p256::{
    ecdsa::{Signature, SigningKey, signature::hazmat::PrehashSigner},
    pkcs8::{EncodePublicKey, LineEnding},
};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    clock::{Millis, utc_time},
    door::CallRefusal,
    random::{Random, name_hash},
    shop::{
        ShopItem, ShopOptions,
        book::{OrderBook, ProductEvent, ShopChange, ShopOrder, ShopOrderLine},
        call::{Answer, ShopCall},
        dialect::{Dialect, Handshake, Partial, SendingRules, Try, WebhookDraft, WireMessage},
        quotas::CallQuota,
        tokens::IssuedTokens,
    },
    shopify::sign,
    wire::hex,
};
pub use inventory::offer_id;
use token::SellerGrant;

const TOKEN_LIFE: Duration = Duration::from_secs(7200);
const MINUTE: u64 = 60;

const MANNER: SendingRules = SendingRules {
    answer_max: Duration::from_secs(3),
    accepted: 200..=299,
    waits: &[
        Duration::from_secs(10),
        Duration::from_secs(MINUTE),
        Duration::from_secs(5 * MINUTE),
        Duration::from_secs(30 * MINUTE),
        Duration::from_secs(60 * MINUTE),
        Duration::from_secs(3 * 60 * MINUTE),
        Duration::from_secs(6 * 60 * MINUTE),
        Duration::from_secs(12 * 60 * MINUTE),
    ],
    failures_max: None,
    gone_disables: false,
    coalesces: false,
    partial: Partial::No,
    moves: &[],
};

/// The settings of a seller that concern stock.
#[derive(Clone, Debug)]
pub struct EbayOptions {
    /// Listings stay alive without stock. If not, a quantity of 0 is refused, and a listing ends with its last unit.
    ///
    /// Source: `OUT_OF_STOCK_CONTROL` in the Account API, and article 1450 of eBay's knowledge base for developers.
    pub out_of_stock_control: bool,
    /// Buyers pay when they buy. If not, a purchase takes its units at once, and is neither notified nor listed until it
    /// is paid.
    ///
    /// Source: the overview of the Fulfillment API, and the `AsyncAPI` document of `ORDER_CONFIRMATION`.
    pub immediate_payment: bool,
    /// The largest quantity to which a listing can be raised.
    ///
    /// Source: error 25026 in the Inventory API.
    pub selling_limit: Option<i64>,
    /// The item numbers of the listings that were made in Seller Hub. A listing also counts as made there if the
    /// Inventory API cannot have it: one of its items has no SKU, or the SKU of an earlier item.
    pub seller_hub: BTreeSet<u64>,
    /// The calls that the Trading API allows in a day. The other APIs have eBay's default limits.
    pub trading_calls_max: u64,
    /// Custom labels for which the Inventory API refuses a whole reading.
    ///
    /// Source: error 25708 of `bulkGetInventoryItem`.
    pub invalid_labels: BTreeSet<String>,
}

impl Default for EbayOptions {
    fn default() -> Self {
        Self {
            out_of_stock_control: true,
            immediate_payment: true,
            selling_limit: None,
            seller_hub: BTreeSet::new(),
            trading_calls_max: 5_000,
            invalid_labels: BTreeSet::new(),
        }
    }
}

pub(crate) struct EbaySeller {
    options: ShopOptions,
    key: SigningKey,
    key_id: String,
    tokens: IssuedTokens<SellerGrant>,
    /// By item: units of the inventory item beyond the quantity of its offer.
    hidden: BTreeMap<usize, i64>,
    /// Items whose listing ended with its last unit.
    ended: BTreeSet<usize>,
    /// Items whose listing was made in Seller Hub.
    hub: BTreeSet<usize>,
    /// The revisions by the Trading API, by day and item number.
    revisions: BTreeMap<(Millis, u64), u32>,
    quotas: quotas::DailyCalls,
    consent: Option<consent::ConsentCode>,
    notifications: subscriptions::NotificationSettings,
}

/// The item number of a listing id: that of its parent, for a variation.
fn item_number(book: &OrderBook, listing: u64) -> u64 {
    book.catalogue.parents.get(&listing).copied().unwrap_or(listing)
}

/// The indexes of the items whose listing was made in Seller Hub.
fn hub_items(options: &ShopOptions) -> BTreeSet<usize> {
    let number =
        |item: &ShopItem| options.parents.get(&item.listing).copied().unwrap_or(item.listing);
    let (mut numbers, mut skus) =
        (options.ebay.seller_hub.clone(), BTreeSet::from([String::new()]));
    for item in &options.items {
        if !numbers.contains(&number(item)) && !skus.insert(options.label_of(item).sku) {
            numbers.insert(number(item));
        }
    }
    let items = options.items.iter().enumerate();
    items.filter(|(_, item)| numbers.contains(&number(item))).map(|(index, _)| index).collect()
}

/// The id by which a mapping names an item of Seller Hub; `None` for an item of the Inventory API.
pub(crate) fn hub_id(options: &ShopOptions, item: &ShopItem) -> Option<String> {
    let is_plain = options.ebay.seller_hub.is_empty() && options.labels.is_empty();
    let index = options.items.iter().position(|other| other.listing == item.listing)?;
    let is_first = || options.items.iter().position(|other| other.sku == item.sku) == Some(index);
    if is_plain && options.parents.is_empty() && is_first() || !hub_items(options).contains(&index)
    {
        return None;
    }
    let variation = |parent| format!("{parent}[{}={}]", trading::SPECIFIC, item.listing);
    Some(options.parents.get(&item.listing).map_or_else(|| item.listing.to_string(), variation))
}

impl EbaySeller {
    pub(crate) fn new(options: &ShopOptions) -> Self {
        let seed = options.seed ^ name_hash(&options.name) ^ name_hash("key pair");
        Self {
            options: options.clone(),
            key: signing_key(seed),
            key_id: Random::new(seed).uuid(),
            tokens: IssuedTokens::new(
                options.token_life.unwrap_or(TOKEN_LIFE),
                seed.rotate_left(1),
            ),
            hidden: BTreeMap::new(),
            ended: BTreeSet::new(),
            hub: hub_items(options),
            revisions: BTreeMap::new(),
            quotas: quotas::DailyCalls::default(),
            consent: None,
            notifications: subscriptions::NotificationSettings::default(),
        }
    }

    fn is_of_hub(&self, book: &OrderBook, item: usize) -> bool {
        self.hub.contains(&item) || book.sku_text(item).is_empty()
    }

    /// The value of `X-EBAY-SIGNATURE` for a body.
    fn signature(&self, body: &[u8]) -> Option<String> {
        let digest = digest(&SHA1_FOR_LEGACY_USE_ONLY, body);
        let signature: Signature = self.key.sign_prehash(digest.as_ref()).ok()?;
        let signature = STANDARD.encode(signature.to_der());
        let header = json!({
            "alg": "ecdsa", "kid": self.key_id, "signature": signature, "digest": "SHA1",
        });
        Some(STANDARD.encode(header.to_string()))
    }

    /// The public key in the form of `getPublicKey`: PEM on one line.
    fn public_key(&self, key_id: &str) -> Option<Value> {
        let pem = self.key.verifying_key().to_public_key_pem(LineEnding::LF).ok()?;
        let key = pem.replace('\n', "");
        (key_id == self.key_id).then(|| json!({"key": key, "algorithm": "ECDSA", "digest": "SHA1"}))
    }
}

impl Dialect for EbaySeller {
    fn manner(&self) -> &SendingRules {
        &MANNER
    }

    fn tell(&mut self, book: &OrderBook, change: ShopChange, _now: Millis) -> Vec<WebhookDraft> {
        if let ShopChange::Product { item, event: ProductEvent::Created } = change {
            self.ended.remove(&item);
            self.hidden.remove(&item);
        }
        let (ShopChange::Placed { order } | ShopChange::Paid { order }) = change else {
            return Vec::new();
        };
        let Some(order) = book.orders.get(&order) else { return Vec::new() };
        if !self.options.ebay.out_of_stock_control {
            let items = order.lines.iter().map(|line| line.item);
            self.ended.extend(items.filter(|item| book.on_sale(*item) == 0));
        }
        if !order.paid {
            return Vec::new();
        }
        let notice = |(number, line): (u32, &ShopOrderLine)| {
            let at = order.modified_ms;
            let mut notice = WebhookDraft::new("ORDER_CONFIRMATION", order.id, number, at);
            notice.reference = self.order_name(order);
            notice.data = json!({"order": {
                "orderId": notice.reference,
                "orderLineItems": [{
                    "orderLineItemId": line.id.to_string(),
                    "listingId": line.parent.unwrap_or(line.listing).to_string(),
                    "quantity": line.ordered,
                }],
            }});
            notice
        };
        (1..).zip(&order.lines).map(notice).collect()
    }

    fn compose(&mut self, _book: &OrderBook, notice: &WebhookDraft, try_: &Try<'_>) -> WireMessage {
        let body = json!({
            "metadata": {"topic": notice.topic, "schemaVersion": "1.0", "deprecated": false},
            "notification": {
                "notificationId": notice.id,
                "eventDate": utc_time(notice.at_ms),
                "publishDate": utc_time(try_.now),
                "publishAttemptCount": try_.number,
                "data": notice.data,
            },
        });
        let body = Bytes::from(body.to_string());
        let signature = self.signature(&body).unwrap_or_default();
        let agent = ("user-agent", "eBayNioHttpClient 1.0");
        WireMessage::json(&[("x-ebay-signature", &signature), agent], body)
    }

    fn handshake(&self, target: &Uri, nonce: &str) -> Option<Handshake> {
        let endpoint = self.options.endpoint.clone().unwrap_or_else(|| target.to_string());
        challenge(target, nonce, &self.options.verification_token, &endpoint)
    }

    fn proof_for(&self, _book: &OrderBook, call: &ShopCall) -> Option<Handshake> {
        subscriptions::challenge(self, call, crate::clock::now_ms())
    }

    fn quota(&self, call: &ShopCall) -> CallQuota {
        CallQuota::named(quotas::of(&self.options.ebay, &call.path).map_or("other", |(api, _)| api))
    }

    fn answer(&mut self, book: &mut OrderBook, call: &ShopCall, now: Millis) -> Answer {
        api::answer(self, book, call, now)
    }

    fn refused(&self, rejection: CallRefusal) -> Answer {
        match rejection {
            CallRefusal::ServerError(status) => {
                token::error(status, 25001, "API_INVENTORY", "A system error has occurred.")
            }
            // eBay does not name a wait.
            CallRefusal::Throttled { .. } => {
                token::error(429, 2001, "ACCESS", "Too many requests.")
            }
        }
    }

    fn expire_tokens(&mut self) {
        self.tokens.expire();
    }

    /// `12-34567-89012`.
    fn order_name(&self, order: &ShopOrder) -> String {
        let digits = format!("{:012}", order.id);
        let (first, rest) = digits.split_at_checked(digits.len() - 10).unwrap_or(("", &digits));
        let (second, third) = rest.split_at_checked(5).unwrap_or((rest, ""));
        format!("{first}-{second}-{third}")
    }
}

/// The challenge for a target. The right answer covers the verification token and the registered endpoint.
fn challenge(target: &Uri, nonce: &str, token: &str, endpoint: &str) -> Option<Handshake> {
    let code = nonce.replace('-', "");
    let text = target.to_string();
    let join = if text.contains('?') { '&' } else { '?' };
    let asked: Uri = format!("{text}{join}challenge_code={code}").parse().ok()?;
    let mut request = sign::request(&asked, HeaderMap::new(), Bytes::new());
    *request.method_mut() = Method::GET;
    let hash = Sha256::new().chain_update(&code).chain_update(token).chain_update(endpoint);
    let wanted = hex(&hash.finalize());
    let proves = move |status: StatusCode, body: &str| {
        let reply: Value = serde_json::from_str(body).unwrap_or_default();
        let response = reply.get("challengeResponse").and_then(Value::as_str);
        status == StatusCode::OK && response == Some(&*wanted)
    };
    Some(Handshake { request, proves: Box::new(proves) })
}

/// A key pair that depends only on the seed. It is not secret.
fn signing_key(seed: u64) -> SigningKey {
    let hash =
        |nth: u64| Sha256::new().chain_update(seed.to_be_bytes()).chain_update(nth.to_be_bytes());
    let mut keys = (0..u64::MAX).map(|nth| SigningKey::from_slice(&hash(nth).finalize()));
    // About one of 2^32 hashes is not a valid key.
    keys.find_map(Result::ok).unwrap_or_else(|| unreachable!())
}
