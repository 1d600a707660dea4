//! Connects an eBay seller: the guide, the seller's consent, and the checks.

use std::net::IpAddr;

use hyper::Uri;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use runtime::clock::{now_ms, rfc3339};
use serde_json::json;

use super::orders::{PATH as ORDERS, SCOPE};
use super::quantities::SET;
use super::subscriptions::{NO_ALERT_ADDRESS, NO_SCOPE, SUBSCRIPTIONS};
use super::{Ebay, EbaySettings};
use crate::api::{ApiCall, ApiError};
use crate::connect::oauth::{exchange, needed, pasted_code};
use crate::connect::{CHECK_WEBHOOKS, Examination, Examined, KeyNeed, KindGuide, PromptedKey};
use crate::ebay::KIND;
use crate::ebay::parser::catalogue::total;
use crate::settings::{CallLimits, ChannelConfig, ChannelSettings, check_base_url};

const PRODUCTION: &str = "https://api.ebay.com";
/// The scopes of a consent, below [`SCOPE`].
const SCOPES: [&str; 4] =
    ["", "/sell.inventory", "/sell.fulfillment", "/commerce.notification.subscription"];
const WRONG_KEYSET: &str = "Copy the App ID and the Cert ID of one keyset from developer.ebay.com/my/keys. A keyset of \
    the sandbox needs api.base_url set to https://api.sandbox.ebay.com. A new keyset stays disabled until you subscribe to account \
    deletions: connecting with --challenge gives the address and the token for that";
const WRONG_CODE: &str =
    "A code works once, for 5 minutes, and with its RuName. Open the consent page again";
const CONSENT_AGAIN: &str = "Connect again without api.refresh_token, and let the seller consent";

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[
        "At developer.ebay.com/my/keys, create a production keyset. Copy its App ID and its Cert ID.",
        "eBay enables the keyset once you subscribe to marketplace account deletions there, or get an exemption. \
         Stockraft gives you the address and the verification token for that form.",
        "Under User Tokens, add a sign-in with OAuth, and copy its RuName. Keep eBay's own accept page.",
        "In the seller's account, switch on the out-of-stock option.",
        "Open the consent page as the seller, agree, and paste the address at which the browser ends.",
    ],
    keys: &[
        PromptedKey {
            key: "api.base_url",
            label: "API address",
            need: KeyNeed::Usually(PRODUCTION),
        },
        PromptedKey { key: "api.client_id", label: "App ID (Client ID)", need: KeyNeed::Needed },
        PromptedKey {
            key: "api.client_secret",
            label: "Cert ID (Client Secret)",
            need: KeyNeed::Needed,
        },
        PromptedKey { key: "api.ru_name", label: "RuName", need: KeyNeed::ForConsent },
        PromptedKey { key: "api.refresh_token", label: "Refresh token", need: KeyNeed::ByConsent },
        PromptedKey {
            key: "api.alert_email",
            label: "Email address for eBay's alerts about notifications",
            need: KeyNeed::Optional,
        },
    ],
    // The Inventory API allows 2 million calls a day, however they are spread. A catalogue takes one for each SKU.
    // `per_day` is the limit of the Trading API.
    rate: CallLimits { per_second: 23.0, burst: 800, per_day: 5_000 },
};

/// The address of the API: the scheme and the host of the given one.
fn base_url(settings: &ChannelSettings) -> Result<String, String> {
    let given = settings.get("api.base_url").unwrap_or(PRODUCTION).trim().to_ascii_lowercase();
    let (scheme, rest) = given.split_once("://").unwrap_or(("https", &given));
    let url = format!("{scheme}://{}", rest.split(['/', '?', '#']).next().unwrap_or_default());
    check_base_url(&url).map_err(|reason| format!("api.base_url: {reason}"))?;
    Ok(url)
}

pub(crate) fn consent_page(settings: &ChannelSettings, state: &str) -> Result<String, String> {
    let ru_name = needed(settings, "api.ru_name")?;
    if ru_name.contains("://") {
        return Err(
            "api.ru_name: give the name that eBay shows under User Tokens, not a URL".into()
        );
    }
    let scopes = SCOPES.map(|scope| format!("{SCOPE}{scope}")).join(" ");
    let [id, ru_name, scopes, state] =
        [needed(settings, "api.client_id")?, ru_name, &scopes, state]
            .map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
    Ok(format!(
        "{}/oauth2/authorize?client_id={id}&response_type=code&redirect_uri={ru_name}&scope={scopes}&state={state}",
        base_url(settings)?.replacen("://api.", "://auth.", 1)
    ))
}

pub(crate) async fn consented(
    settings: &ChannelSettings,
    state: &str,
    result: &[u8],
) -> Result<ChannelSettings, String> {
    let code = pasted_code(String::from_utf8_lossy(result).trim(), state)?;
    let default_url = format!("{}/identity/v1/oauth2/token", base_url(settings)?);
    let ru_name = needed(settings, "api.ru_name")?;
    let call = ApiCall::post("")
        .basic(needed(settings, "api.client_id")?, needed(settings, "api.client_secret")?)
        .form(&[("grant_type", "authorization_code"), ("code", &code), ("redirect_uri", ru_name)]);
    let granted =
        exchange(settings, &default_url, call, &format!("{WRONG_CODE}. {WRONG_KEYSET}")).await?;
    let token =
        granted.refresh_token.ok_or("the response has no refresh token. Check api.base_url")?;
    let mut given = ChannelSettings::from_iter([("api.refresh_token", token)]);
    if let Some(seconds) = granted.refresh_token_expires_in {
        let ends = rfc3339(now_ms().saturating_add(u64::from(seconds) * 1_000));
        given.set("credential_ends", ends.split('T').next().unwrap_or_default());
    }
    Ok(given)
}

/// Returns true if the eBay at `base` can send to an address. Only a simulated one is reached by http.
fn can_deliver(base: &str, url: &str) -> bool {
    let uri: Uri = url.parse().unwrap_or_default();
    let is_name = |host: &str| host.contains('.') && host.parse::<IpAddr>().is_err();
    let is_public = uri.scheme_str() == Some("https") && uri.host().is_some_and(is_name);
    is_public || base.starts_with("http://") && check_base_url(url).is_ok()
}

pub(crate) async fn examine(Examined { name, settings, .. }: Examined<'_>) -> Examination {
    let mut result = Examination::default();
    let Ok(base) = base_url(settings).map_err(|reason| result.add_error(reason, "")) else {
        return result;
    };
    if settings.get("webhook_url").is_some_and(|url| !can_deliver(&base, url)) {
        result.found.set("webhook_url", "");
        result.warn(
            "eBay cannot send to this webhook address, so polls find the sales",
            "Give stockraft a public https address with a host name",
        );
    }
    result.found.set("api.base_url", &base);
    result.found.set("api.ru_name", "");
    let Some(channel) = result.channel(name, KIND, settings) else { return result };
    let ebay = channel.api.as_ref().and_then(EbaySettings::of).map(|settings| Ebay::new(&settings));
    let Some(Ok(ebay)) = ebay else {
        result.add_error("the settings of the API cannot be used", "Check api.base_url");
        return result;
    };
    if let Err(error) = ebay.check(&channel, settings, &mut result).await {
        result.failed(
            "calling eBay",
            &error,
            if error.refuses_grant() { CONSENT_AGAIN } else { WRONG_KEYSET },
        );
    }
    result.account = result.account.take().map(|user| format!("{user} at {base}"));
    result
}

impl Ebay {
    /// Adds the findings. An error ends the checks, because further calls would fail too.
    async fn check(
        &self,
        channel: &ChannelConfig,
        given: &ChannelSettings,
        result: &mut Examination,
    ) -> Result<(), ApiError> {
        let items = self.count("/sell/inventory/v1/inventory_item").await?;
        // A token with `sell.inventory.readonly` reads too. An update without rows changes nothing.
        let no_rows = ApiCall::post(SET).json(&json!({ "requests": [] }));
        if items.is_none() || self.of_seller(no_rows).await?.status == 403 {
            result.add_error(
                "the token lacks the scope sell.inventory, for quantities",
                CONSENT_AGAIN,
            );
        }
        if self.count(ORDERS).await?.is_none() {
            result
                .add_error("the token lacks the scope sell.fulfillment, for orders", CONSENT_AGAIN);
        }
        let user = self.user().await?;
        if user.is_empty() {
            return Err(ApiError::Unreadable("it names no seller".into()));
        }
        result.good(format!("eBay knows the seller {}", crate::api::quoted(&user)));
        result.account = Some(user);
        let option = self.keeps_sold_out().await;
        let fix = "Check that it is on in the seller's account, under Selling preferences";
        if result.optional("reading the out-of-stock option", option, fix) == Some(false) {
            result.add_error(
                "the out-of-stock option is off: eBay refuses a quantity of 0, and ends sold-out listings",
                "Switch it on in the seller's account, under Selling preferences",
            );
        }
        if channel.webhook_url.is_some() {
            let checked = self.check_notifications(given, result).await;
            result.optional("checking the notifications", checked, CHECK_WEBHOOKS);
        }
        Ok(())
    }

    /// Adds a warning for each reason why eBay cannot send notifications.
    async fn check_notifications(
        &self,
        given: &ChannelSettings,
        result: &mut Examination,
    ) -> Result<(), ApiError> {
        let polls = "eBay cannot send notifications, so polls find the sales";
        if self.of_seller(ApiCall::get(SUBSCRIPTIONS)).await?.status == 403 {
            result.warn(polls, NO_SCOPE);
        }
        if given.get("api.alert_email").is_none() && !self.has_alert_address().await? {
            result.warn(polls, NO_ALERT_ADDRESS);
        }
        Ok(())
    }

    /// The number of records in a list; `None` if the token lacks its scope.
    async fn count(&self, path: &str) -> Result<Option<u64>, ApiError> {
        let response = self.of_seller(ApiCall::get(path).query("limit", "1")).await?;
        if response.status == 403 {
            return Ok(None);
        }
        total(&response.success()?).map(Some).map_err(ApiError::Unreadable)
    }
}
