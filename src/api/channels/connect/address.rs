//! Tries a channel's public address before it is saved.

use config::ChannelConfig;
use connectors::settings::canonical_url;
use node::webhook::probe::{self, ProbeOutcome};
use schema::connect::CheckResult;
use schema::errors::decode;

use super::settings::wrong;
use context::{AdminApi, Problem};

const FIX: &str = "Check its DNS record, port and proxy";

/// Refuses a new address that leads elsewhere, and warns of any other that fails.
pub(super) async fn check(
    admin: &AdminApi,
    channel: &ChannelConfig,
    stored: Option<&str>,
) -> Result<Option<CheckResult>, Problem> {
    let Some(url) = channel.webhook_url.as_deref().map(canonical_url) else { return Ok(None) };
    // A broken address must not block new credentials, and the operator may know more than a probe.
    let listed = admin.config.listen.public_urls.as_deref().unwrap_or_default();
    let is_known = stored.is_some_and(|stored| canonical_url(stored) == url)
        || listed.iter().any(|own| canonical_url(own) == url);
    let (result, cure) = match probe::run(&admin.replica, &url, &channel.name).await {
        ProbeOutcome::Reached => ("leads to stockraft".to_string(), None),
        ProbeOutcome::Elsewhere(reason) if !is_known => {
            let own = admin.config.public_urls().into_iter().find(|own| *own != url);
            let other = own.map(|own| format!(", or use {own}")).unwrap_or_default();
            return Err(wrong(format!("the public address {url} {reason}. {FIX}{other}")));
        }
        ProbeOutcome::Elsewhere(reason) | ProbeOutcome::Unconfirmed(reason) => {
            (reason, Some(FIX.to_string()))
        }
    };
    let what = format!("the public address {url} {result}");
    Ok(Some(CheckResult { what_codes: decode(&what), what, cure, command: None }))
}
