//! Connects a `WooCommerce` store: the seller's consent, and the checks.
//!
//! Source: answers of `WooCommerce` 10.5, and its `class-wc-auth.php`.

use hyper::{StatusCode, Uri};
use parsing::site::site_of;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::webhooks::MAY_NOT_SUBSCRIBE;
use super::{SCRIPT, WoocommerceOrders, WoocommerceSettings, orders};
use crate::api::{ApiCall, ApiError, HttpResponse, quoted};
use crate::connect::pasted::{base_url, is_loopback};
use crate::connect::{CHECK_WEBHOOKS, Examination, Examined, KeyNeed, KindGuide, PromptedKey};
use crate::settings::{CallLimits, ChannelConfig, ChannelSettings};
use crate::woocommerce::KIND;

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[
        "Log in to WordPress as an administrator or a shop manager.",
        "Open WooCommerce > Settings > Advanced > REST API, and choose Add key.",
        "Choose the permissions Read/Write, and copy the consumer key and the consumer secret.",
    ],
    keys: &[
        PromptedKey { key: "api.base_url", label: "Address of the shop", need: KeyNeed::Needed },
        PromptedKey { key: "api.consumer_key", label: "Consumer key", need: KeyNeed::ByConsent },
        PromptedKey {
            key: "api.consumer_secret",
            label: "Consumer secret",
            need: KeyNeed::ByConsent,
        },
    ],
    // `WooCommerce` has no limit. One PHP process answers about ten small calls a second.
    rate: CallLimits { per_second: 10.0, burst: 40, per_day: 0 },
};

/// The paths of `WordPress` that people paste with the address.
const PAGES: [&str; 5] = ["wp-admin", "wp-login.php", "wp-json", "wc-auth", "index.php"];
/// The first version that lists orders by `modified_after`.
const VERSION_MIN: [u32; 2] = [5, 8];
/// The only ports to which `WordPress` posts (`wp_http_validate_url`).
const PORTS: [u16; 3] = [80, 443, 8080];
const NEW_KEY: &str = "Make a key with the permissions Read/Write for an administrator or a shop manager, in \
    WooCommerce > Settings > Advanced > REST API";

/// The page on which the seller approves a new key. The browser ends at the store's list of keys.
pub(crate) fn consent_page(
    settings: &ChannelSettings,
    state: &str,
    callback: &str,
) -> Result<String, String> {
    let site = base_url(settings.get("api.base_url").unwrap_or_default(), &PAGES);
    crate::settings::check_base_url(&site).map_err(|reason| format!("api.base_url: {reason}"))?;
    if !(callback.starts_with("https://") || is_loopback(&site)) {
        return Err(format!("WooCommerce posts a key only to a public https address. {NEW_KEY}"));
    }
    let keys = format!("{site}/wp-admin/admin.php?page=wc-settings&tab=advanced&section=keys");
    let [state, keys, callback] =
        [state, &keys, callback].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
    Ok(format!(
        "{site}/wc-auth/v1/authorize?app_name=stockraft&scope=read_write&user_id={state}&return_url={keys}\
         &callback_url={callback}"
    ))
}

/// The key that the store has posted.
pub(crate) fn consented(state: &str, result: &[u8]) -> Result<ChannelSettings, String> {
    #[derive(Deserialize)]
    struct PostedKey {
        user_id: String,
        consumer_key: String,
        consumer_secret: String,
    }
    let key: PostedKey =
        serde_json::from_slice(result).map_err(|_| "this is no key of WooCommerce")?;
    if key.user_id != state {
        return Err("this key belongs to another consent. Begin again".into());
    }
    let keys =
        [("api.consumer_key", key.consumer_key), ("api.consumer_secret", key.consumer_secret)];
    Ok(keys.into_iter().collect())
}

pub(crate) async fn examine(request: Examined<'_>) -> Examination {
    let mut exam = Examination::default();
    let site = base_url(request.settings.get("api.base_url").unwrap_or_default(), &PAGES);
    exam.found.set("api.base_url", &site);
    exam.account = Some(site_of(&site));
    let Some(channel) = exam.channel(request.name, KIND, request.settings) else {
        return exam;
    };
    let settings = channel.api.as_ref().and_then(WoocommerceSettings::of);
    let Some(settings) = settings else { return exam };
    match find_api(settings, &mut exam).await {
        Ok(Some(store)) => {
            let checks = StoreChecks { store, channel, site, exam: &mut exam };
            if let Err(error) = checks.run().await {
                exam.failed("checking the shop", &error, NEW_KEY);
            }
        }
        Ok(None) => {}
        Err(error) => exam.failed("reading orders", &error, NEW_KEY),
    }
    exam
}

/// A client that can read orders; `None` after a fault. With plain permalinks, `/wp-json/` is a page or a redirect, and the
/// API is behind `/index.php`.
async fn find_api(
    settings: WoocommerceSettings,
    exam: &mut Examination,
) -> Result<Option<WoocommerceOrders>, ApiError> {
    let call = || ApiCall::get(orders::PATH).query("per_page", "1").query("_fields", "id");
    let base_url = format!("{}{SCRIPT}", settings.base_url);
    let mut store = WoocommerceOrders::new(settings.clone()).map_err(ApiError::Unusable)?;
    let mut response = store.send(call()).await;
    if is_page(&response) {
        let plain = WoocommerceSettings { base_url: base_url.clone(), ..settings };
        let plain = WoocommerceOrders::new(plain).map_err(ApiError::Unusable)?;
        let second = plain.send(call()).await;
        if !is_page(&second) {
            exam.good("the shop has plain permalinks, so its API is called through /index.php");
            exam.found.set("api.base_url", base_url);
            (store, response) = (plain, second);
        }
    }
    let response = response?;
    if exam.redirected(&response, &PAGES) {
        return Ok(None);
    }
    let is_json = serde_json::from_slice::<Value>(&response.body).is_ok();
    match response.status {
        StatusCode::NOT_FOUND => exam.add_error(
            "no API of WooCommerce responds at this address",
            "Give the address of the shop's home page, and check that WooCommerce is active. If the permalinks are \
             Plain, choose others in Settings > Permalinks",
        ),
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN if !is_json => exam.add_error(
            format!("a login or a firewall responds with {} in place of the API", response.status),
            "Let calls of /wp-json/ pass it",
        ),
        _ => return parsed::<Vec<Value>>(response).map(|_| Some(store)),
    }
    Ok(None)
}

/// Returns true if something other than the API has answered.
fn is_page(response: &Result<HttpResponse, ApiError>) -> bool {
    match response {
        Ok(response) => {
            response.status.is_redirection() || response.status == StatusCode::NOT_FOUND
        }
        Err(error) => matches!(error, ApiError::Unusable(_)),
    }
}

pub(super) fn parsed<T: DeserializeOwned>(response: HttpResponse) -> Result<T, ApiError> {
    serde_json::from_slice(&response.success()?)
        .map_err(|_| ApiError::Unreadable("it is incomplete, or not of WooCommerce".into()))
}

/// The checks of a store whose orders can be read.
struct StoreChecks<'a> {
    store: WoocommerceOrders,
    channel: ChannelConfig,
    /// The address that was given.
    site: String,
    exam: &'a mut Examination,
}

impl StoreChecks<'_> {
    async fn run(mut self) -> Result<(), ApiError> {
        self.check_writing().await?;
        self.check_system().await?;
        self.check_inventory().await?;
        // The checks above find settings, which an outage must not leave out. These only warn.
        let statuses = self.check_statuses().await;
        let fix = "If plugins add statuses, name them in orders.shipped or orders.cancelled";
        self.exam.optional("reading order statuses", statuses, fix);
        let webhooks = self.check_webhooks().await;
        self.exam.optional("reading webhooks", webhooks, CHECK_WEBHOOKS);
        Ok(())
    }

    /// Reads optional data. A temporary error is returned, and any other becomes a warning.
    async fn optional<T: DeserializeOwned>(
        &mut self,
        route: &str,
        fields: &str,
        fix: &str,
    ) -> Result<Option<T>, ApiError> {
        let call = ApiCall::get(&format!("/wp-json/wc/v3/{route}")).query("_fields", fields);
        match self.store.send(call).await.and_then(parsed) {
            Err(error) if error.passes() => Err(error),
            Err(error) => {
                self.exam.warn(format!("reading {route} failed: {error}"), fix);
                Ok(None)
            }
            Ok(read) => Ok(Some(read)),
        }
    }

    /// Adds a reason why no quantity can be set. A channel that only sends orders works all the same.
    fn cannot_push(&mut self, what: String, fix: &str) {
        if self.channel.can_push() {
            self.exam.add_error(what, fix);
        } else {
            self.exam.warn(what, fix);
        }
    }

    /// An empty batch needs the rights of a push, and changes nothing.
    async fn check_writing(&mut self) -> Result<(), ApiError> {
        let call = ApiCall::post("/wp-json/wc/v3/products/batch").json(&json!({}));
        match self.store.send(call).await.and_then(HttpResponse::success) {
            Ok(_) => self.exam.good("the key may read orders and change products"),
            Err(ApiError::Unauthorised(reason)) => {
                self.cannot_push(format!("the key may not change products: {reason}"), NEW_KEY);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    async fn check_system(&mut self) -> Result<(), ApiError> {
        #[derive(Deserialize)]
        struct SystemStatus {
            environment: Environment,
        }
        #[derive(Deserialize)]
        struct Environment {
            version: String,
            home_url: String,
            wp_cron: bool,
        }
        let fields = "environment.version,environment.home_url,environment.wp_cron";
        let status =
            self.optional("system_status", fields, "Check that WooCommerce is 5.8 or later");
        let Some(SystemStatus { environment }) = status.await? else { return Ok(()) };
        let numbers: Vec<u32> =
            environment.version.split('.').map_while(|part| part.parse().ok()).collect();
        let version = format!("WooCommerce {}", quoted(&environment.version));
        if numbers.as_slice() < VERSION_MIN.as_slice() {
            self.exam.add_error(format!("{version} is too old"), "Update it to 5.8 or later");
        } else {
            self.exam.good(version);
        }
        let home = site_of(&quoted(&environment.home_url));
        let mut sites = self.channel.sites.clone();
        if !sites.iter().chain([&self.site]).any(|site| site_of(site) == home) {
            self.exam.good(format!("the shop calls itself {home}, and its webhooks are believed"));
            sites.push(home.clone());
            self.exam.found.set("sites", sites.join(","));
        }
        self.exam.account = Some(home).filter(|home| !home.is_empty());
        if !environment.wp_cron && self.channel.webhook_url.is_some() {
            self.exam.warn(
                "WP-Cron is switched off, and WooCommerce sends its webhooks by it",
                "Check that the server calls wp-cron.php every minute. Polls find the sales in any case",
            );
        }
        Ok(())
    }

    async fn check_inventory(&mut self) -> Result<(), ApiError> {
        #[derive(Deserialize)]
        struct Setting {
            id: String,
            #[serde(default)]
            value: Value,
        }
        let fix = "Check that stock management is on, and set orders.hold if Hold stock is not 60 minutes";
        let settings: Option<Vec<Setting>> =
            self.optional("settings/products", "id,value", fix).await?;
        let value = |id: &str| {
            let value = &settings.iter().flatten().find(|setting| setting.id == id)?.value;
            Some(value.as_str().map_or_else(|| value.to_string(), Into::into))
        };
        if value("woocommerce_manage_stock").is_some_and(|value| value == "no") {
            self.cannot_push(
                "stock management is switched off for the whole shop".into(),
                "Switch on Manage stock in WooCommerce > Settings > Products > Inventory",
            );
        }
        let Some(minutes) = value("woocommerce_hold_stock_minutes") else { return Ok(()) };
        // An empty setting means that no stock is held. The config does not accept a duration of 0, so 1 ms stands in
        // for it.
        let minutes: u16 = minutes.parse().unwrap_or(0);
        let hold = if minutes == 0 { "1ms".into() } else { format!("{minutes}m") };
        let what = format!("unpaid orders hold their units for {minutes} minutes");
        match self.channel.meaning.woocommerce.hold_ms {
            Some(given) if given / 60_000 != u64::from(minutes) => self.exam.warn(
                format!("{what}, and orders.hold differs"),
                format!("Set orders.hold to {hold}, unless a plugin changes the time"),
            ),
            _ => {
                self.exam.good(what);
                self.exam.found.set("orders.hold", hold);
            }
        }
        Ok(())
    }

    async fn check_statuses(&mut self) -> Result<(), ApiError> {
        #[derive(Deserialize)]
        struct Status {
            slug: String,
        }
        let fix = "Name those in which the units have left in orders.shipped, and those that need none in \
            orders.cancelled";
        let unread = format!("Look for order statuses of plugins. {fix}");
        let all: Option<Vec<Status>> =
            self.optional("reports/orders/totals", "slug", &unread).await?;
        let meaning = &self.channel.meaning.woocommerce;
        let slugs = all.into_iter().flatten().map(|status| status.slug);
        let unknown: Vec<String> = slugs.filter(|slug| !meaning.knows(slug)).collect();
        if !unknown.is_empty() {
            let unknown = quoted(&unknown.join(", "));
            self.exam.warn(
                format!("orders keep their units in these statuses of plugins: {unknown}"),
                fix,
            );
        }
        Ok(())
    }

    async fn check_webhooks(&mut self) -> Result<(), ApiError> {
        let Some(url) = self.channel.webhook_url.as_deref() else { return Ok(()) };
        let port = url.parse().ok().and_then(|url: Uri| url.port_u16());
        let is_refused = is_loopback(url) || port.is_some_and(|port| !PORTS.contains(&port));
        if is_refused && !is_loopback(&self.site) {
            self.exam.warn(
                "WordPress sends webhooks only to public addresses, on the ports 443 and 8080",
                "Give such a webhook_url. Until then, polls find the sales",
            );
        }
        self.optional::<Vec<Value>>("webhooks", "id", MAY_NOT_SUBSCRIBE).await.map(drop)
    }
}

#[cfg(test)]
pub(crate) mod tests;
