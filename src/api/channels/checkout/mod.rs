//! `/v1/channels/{channel}/checkout`: the protection of a shop's checkout, and its setup.

pub(crate) mod plugin;

use axum::Extension;
use axum::extract::State;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use connectors::ChannelKind;
use connectors::kind::CheckoutSupport;
use serde_json::json;
use state::Data;
use state::people::{AccessRequest, CredentialId};

use config::ChannelConfig;
use context::http::extract::{Json, Path};
use context::http::propose::patiently;
use context::{AdminApi, Problem};
use node::webhook::checkout;
use runtime::clock::{now_ms, rfc3339};
use schema::access::TokenDetails;
use schema::checkout::{CheckoutDetails, CheckoutPairing, ProtectionStatus};

pub(super) fn details(data: &Data, name: &str) -> Option<CheckoutDetails> {
    let (definition, now) = (&data.channels.get(name)?.definition, now_ms());
    let support =
        ChannelKind::named(&definition.kind).map_or(CheckoutSupport::None, |kind| kind.checkout);
    let protection = data.protection(name);
    let status = match support {
        CheckoutSupport::None => ProtectionStatus::Unsupported,
        _ if !protection.is_active => ProtectionStatus::Off,
        _ if !protection.is_in_contact(now) => ProtectionStatus::Silent,
        _ if definition.shadow => ProtectionStatus::Watching,
        _ => ProtectionStatus::Protected,
    };
    let has_plugin = support == CheckoutSupport::Plugin;
    let update = plugin::version().filter(|own| has_plugin && data.has_plugin_before(name, *own));
    Some(CheckoutDetails {
        status: status.into(),
        has_plugin,
        plugin_version: protection.plugin().map(|version| version.to_string()),
        plugin_update: update.map(|version| version.to_string()),
        heard_at: protection.last_seen_at.map(rfc3339),
        oversells_prevented: protection.prevented,
        unchecked: protection.unchecked(now).map_or(0, |(count, _)| count),
    })
}

fn checkout_details(admin: &AdminApi, name: &str) -> Result<CheckoutDetails, Problem> {
    details(admin.read().state().data(), name).ok_or_else(|| admin.no_channel(name))
}

/// The protection of a channel's checkout.
#[utoipa::path(get, path = "/v1/channels/{channel}/checkout", operation_id = "get_checkout",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, body = CheckoutDetails), (status = 404, body = Problem)))]
pub(crate) async fn get(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
) -> Result<Json<CheckoutDetails>, Problem> {
    checkout_details(&admin, &name).map(Json)
}

/// Reveals the secret and the addresses with which a shop asks before it sells.
///
/// The secret changes with that of the channel, and when the pairing is revoked.
#[utoipa::path(post, path = "/v1/channels/{channel}/checkout/pairing", operation_id = "pair_checkout",
    tag = "channels", params(("channel" = String, Path)),
    responses((status = 200, body = CheckoutPairing), (status = 404, body = Problem),
        (status = 422, description = "Its checkouts cannot be refused, or a secret or an address is missing", body = Problem)))]
pub(crate) async fn pair(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
) -> Result<Json<CheckoutPairing>, Problem> {
    let wrong = |reason: &str| Problem::unprocessable("rejected", reason);
    if checkout_details(&admin, &name)?.status == ProtectionStatus::Unsupported {
        return Err(wrong(
            "the checkouts of this kind of shop cannot be refused: give it safety stock, or split the stock",
        ));
    }
    let channel = admin.config.channel(&name);
    let secret = |channel: &ChannelConfig| {
        let all = checkout::secrets(admin.read().state().data(), channel);
        all.into_iter().next()
    };
    let no_secret = || {
        wrong(
            "this server has no shared secret of the shop: add one to its secrets in the config file",
        )
    };
    let channel = channel.filter(|channel| secret(channel).is_some()).ok_or_else(no_secret)?;
    let urls = checkout::urls(&admin.config, admin.read().state().data(), channel);
    if urls.is_empty() {
        return Err(wrong(
            "no public address is known: set the shop's webhook_url, or listen.public_urls",
        ));
    }
    let created = AccessRequest::Created(CredentialId::Pairing(name.clone()), None);
    patiently(|| context::access::commit(&admin, Some(&asker.name), created.clone())).await?;
    // After that commit, this node knows of each earlier revocation.
    let secret = secret(channel).ok_or_else(no_secret)?;
    let code =
        STANDARD.encode(json!({ "channel": name, "secret": secret, "urls": urls }).to_string());
    Ok(Json(CheckoutPairing { code, secret, urls }))
}
