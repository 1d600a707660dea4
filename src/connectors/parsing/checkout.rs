//! The requests of a shop's checkout, and their secret. `docs/channels/checkout.md` has the protocol.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use serde::Deserialize;
use types::checkout::{Cart, CartLine, CheckoutRequest, CheckoutStep, PluginVersion, ShopStatus};
use types::limits::{MINUTE_MS, RESERVATION_TTL_MAX_MS, SECOND_MS};
use types::order::UnpaidLine;

use crate::{Verified, json};

const HOLD_DEFAULT_S: u64 = 600;
/// A time far ahead would overrule all later requests about its order.
const TOLERANCE_MS: u64 = 5 * MINUTE_MS;

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum RequestBody {
    Hold {
        at_ms: u64,
        order: String,
        hold_s: Option<u64>,
        lines: Vec<LineBody>,
    },
    Release {
        at_ms: u64,
        order: String,
    },
    Status {
        at_ms: u64,
        active: Option<bool>,
        events: Option<bool>,
        unchecked: Option<u64>,
        plugin_version: Option<String>,
    },
}

#[derive(Deserialize)]
struct LineBody {
    listing: String,
    sku: Option<String>,
    quantity: i64,
    backorder: Option<bool>,
}

/// Derives a channel's checkout secret from one of its webhook secrets, which stays hidden. Returns `None` for a public
/// key.
#[must_use]
pub fn secret(channel: &str, own: &str) -> Option<String> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, own.as_bytes());
    let derived = hmac::sign(&key, format!("stockraft checkout {channel}").as_bytes());
    (!own.starts_with("whpk_")).then(|| format!("whsec_{}", STANDARD.encode(derived)))
}

/// Parses a request that arrived at `now_ms`.
pub fn parse(body: Verified<'_>, now_ms: u64) -> Result<CheckoutRequest, String> {
    let (at, step) = match json::read(body.bytes())? {
        RequestBody::Hold { at_ms, order, hold_s, lines } => {
            json::check_lines(lines.len())?;
            let for_ms = hold_s.unwrap_or(HOLD_DEFAULT_S).saturating_mul(SECOND_MS);
            if for_ms == 0 {
                return Err("hold_s must be at least 1".into());
            }
            let lines = lines.iter().map(line).collect::<Result<_, _>>()?;
            let cart = Cart { for_ms: for_ms.min(RESERVATION_TTL_MAX_MS), lines };
            (at_ms, CheckoutStep::Hold(id("order", &order)?, cart))
        }
        RequestBody::Release { at_ms, order } => {
            (at_ms, CheckoutStep::Release(id("order", &order)?))
        }
        RequestBody::Status { at_ms, active, events, unchecked, plugin_version } => {
            let status = ShopStatus {
                is_active: active.unwrap_or(true),
                sends_events: events.unwrap_or(false),
                unchecked: unchecked.unwrap_or(0),
                plugin: plugin_version.as_deref().and_then(PluginVersion::parse),
            };
            (at_ms, CheckoutStep::Status(status))
        }
    };
    if at.abs_diff(now_ms) > TOLERANCE_MS {
        return Err("at_ms must be the current time in milliseconds: check the shop's clock".into());
    }
    Ok(CheckoutRequest { at, step })
}

fn id(what: &str, text: &str) -> Result<String, String> {
    if text.is_empty() { Err(format!("{what} is empty")) } else { json::name(what, text) }
}

fn line(body: &LineBody) -> Result<CartLine, String> {
    if body.quantity < 1 {
        return Err("a quantity must be at least 1".into());
    }
    let units = UnpaidLine {
        listing: Some(id("listing", &body.listing)?),
        sku: json::sku(body.sku.as_deref())?,
        quantity: json::quantity(body.quantity)?,
    };
    Ok(CartLine { units, is_backorder: body.backorder.unwrap_or(false) })
}
