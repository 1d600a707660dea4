//! The authorization code grant of OAuth 2, with an address that the seller pastes (RFC 6749, 4.1).

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use serde::Deserialize;

use crate::api::{ApiCall, ChannelApi, NoResponse};
use crate::settings::ChannelSettings;

/// The tokens for a code. It has at least one.
#[derive(Deserialize)]
pub(crate) struct GrantedTokens {
    pub(crate) access_token: Option<String>,
    pub(crate) refresh_token: Option<String>,
    /// In seconds.
    pub(crate) refresh_token_expires_in: Option<u32>,
}

/// Returns a setting that the consent flow requires, or an error that names it.
pub(crate) fn needed<'a>(settings: &'a ChannelSettings, key: &str) -> Result<&'a str, String> {
    settings.get(key).ok_or_else(|| format!("{key}: the seller's consent needs it"))
}

/// The code in a pasted address, or the pasted code itself. A decoded code has `#` and `+`, so both stay as they are.
pub(crate) fn pasted_code(pasted: &str, state: &str) -> Result<String, String> {
    let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let query = pasted.split_once('?').map_or(pasted, |(_, query)| query);
    let fields: BTreeMap<_, _> = query.split('&').filter_map(|one| one.split_once('=')).collect();
    if fields.contains_key("error") || fields.get("isAuthSuccessful") == Some(&"false") {
        return Err("there is no consent: the seller declined, or the request was refused. Open the consent page \
            again, and agree"
            .into());
    }
    let is_address = pasted.contains("://") || pasted.contains('?');
    let repeated = fields.get("state").and_then(|text| text.split('#').next()).map(decoded);
    let bare = pasted.split('&').next().filter(|code| !is_address && !code.is_empty());
    let code = fields.get("code").copied().or(bare).ok_or(
        "this address has no code. Agree on the consent page, and paste the address at which the browser ends",
    )?;
    if repeated.map_or(is_address, |repeated| repeated != state) {
        return Err("this address belongs to another consent: its state differs. Open the newest consent page, and \
            paste the whole address"
            .into());
    }
    Ok(decoded(code))
}

/// Sends a code to `api.token_url`, or else to the `default` issuer. `fix` is the advice for a refusal.
pub(crate) async fn exchange(
    settings: &ChannelSettings,
    default: &str,
    call: ApiCall,
    fix: &str,
) -> Result<GrantedTokens, String> {
    let issuer = ChannelApi::of_json(settings.get("api.token_url").unwrap_or(default))?;
    // The text of another answer could be a token.
    let unreadable = || "the response has no refresh token. Check api.base_url".to_owned();
    let response = issuer.send(call.for_token()).await.map_err(|error| match error {
        NoResponse::NoJson(_) => unreadable(),
        error => {
            format!("the service does not respond: {error}. Check api.base_url, and try again")
        }
    })?;
    let body = response.success().map_err(|error| {
        let reason = error.to_string();
        settings.without_credentials(&format!("no token: {}. {fix}", reason.trim_end_matches('.')))
    })?;
    let granted = serde_json::from_slice::<GrantedTokens>(&body).ok();
    granted
        .filter(|tokens| tokens.access_token.is_some() || tokens.refresh_token.is_some())
        .ok_or_else(unreadable)
}
