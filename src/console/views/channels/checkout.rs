//! The protection of a shop's checkout: its state, the plugin and the pairing code.

use askama::Template;

use super::named;
use crate::filters;
use crate::reply::{self, Outcome};
use crate::visit::Visit;
use client::calls;
use schema::checkout::{CheckoutDetails, CheckoutPairing, ProtectionStatus};

#[derive(Template)]
#[template(path = "channels/checkout.html")]
struct CheckoutPage {
    channel: String,
    checkout: CheckoutDetails,
    is_supported: bool,
    is_admin: bool,
}

#[derive(Template)]
#[template(path = "channels/pairing.html")]
struct PairingPart {
    pairing: CheckoutPairing,
}

impl PairingPart {
    /// Returns true if no other machine can reach the code's addresses.
    fn is_local(&self) -> bool {
        let mut uris = self.pairing.urls.iter().filter_map(|url| url.parse::<hyper::Uri>().ok());
        uris.all(|uri| uri.host().is_some_and(runtime::http::is_loopback))
    }
}

/// The class and the text of a status.
pub(super) fn pill(checkout: &CheckoutDetails) -> (&'static str, &'static str) {
    match checkout.status.known() {
        Some(ProtectionStatus::Protected) => ("good", "checkout protected"),
        Some(ProtectionStatus::Watching) => ("warn", "checkout protected once live"),
        Some(ProtectionStatus::Silent) => ("warn", "checkout not heard from"),
        Some(ProtectionStatus::Off) | None => ("", "checkout not protected"),
        Some(ProtectionStatus::Unsupported) => ("", "checkout cannot be protected"),
    }
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let channel = named(visit).await?.name;
    let checkout = visit.fetch(calls::get_checkout(&channel)).await?;
    let is_supported = checkout.status != ProtectionStatus::Unsupported;
    reply::page(
        "Checkout protection",
        &CheckoutPage { channel, checkout, is_supported, is_admin: visit.is_admin() },
    )
}

pub(super) async fn plugin(visit: &Visit) -> Outcome {
    let channel = named(visit).await?.name;
    visit.download(calls::get_checkout_plugin(&channel), "stockraft.zip").await
}

pub(super) async fn pair(visit: &Visit) -> Outcome {
    let channel = named(visit).await?.name;
    reply::parts(&PairingPart {
        pairing: visit.fetch_without_key(calls::pair_checkout(&channel)).await?,
    })
}
