//! The authorization code grant, for an app that belongs to another organisation than the store.
//!
//! Source: "Implement authorization code grant manually" and "About offline access tokens" at shopify.dev.

use runtime::text::url_encoded;

use super::connect::{NEEDED, USEFUL, base_url};
use crate::api::ApiCall;
use crate::connect::oauth::{exchange, needed, pasted_code};
use crate::settings::ChannelSettings;

/// The key of the address to which Shopify sends the browser. It must be among the app's redirect URLs.
pub(super) const REDIRECT: &str = "api.redirect_url";

const WRONG_APP: &str =
    "Check the client id and the client secret. A code works once: open the consent page again";

pub(super) fn page(settings: &ChannelSettings, state: &str) -> Result<String, String> {
    let scopes: Vec<&str> = NEEDED.iter().chain(&USEFUL).map(|(scope, _)| *scope).collect();
    needed(settings, "api.client_secret")?;
    Ok(format!(
        "{}/admin/oauth/authorize?client_id={}&scope={}&redirect_uri={}&state={}",
        base_url(needed(settings, "api.base_url")?),
        url_encoded(needed(settings, "api.client_id")?),
        scopes.join(","),
        url_encoded(needed(settings, REDIRECT)?),
        url_encoded(state),
    ))
}

/// Exchanges the code in a pasted address. Only the store of the settings is called, whichever store the address names.
pub(super) async fn finish(
    settings: &ChannelSettings,
    state: &str,
    result: &[u8],
) -> Result<ChannelSettings, String> {
    let code = pasted_code(String::from_utf8_lossy(result).trim(), state)?;
    let default_url =
        format!("{}/admin/oauth/access_token", base_url(needed(settings, "api.base_url")?));
    let call = ApiCall::post("").form(&[
        ("client_id", needed(settings, "api.client_id")?),
        ("client_secret", needed(settings, "api.client_secret")?),
        ("code", &code),
        ("expiring", "1"),
    ]);
    let granted = exchange(settings, &default_url, call, WRONG_APP).await?;
    // The refresh token ends after 90 days without use, but each use replaces it.
    let token = granted.refresh_token.map(|token| ("api.refresh_token", token));
    let token = token.or(granted.access_token.map(|token| ("api.token", token)));
    Ok(token.into_iter().collect())
}
