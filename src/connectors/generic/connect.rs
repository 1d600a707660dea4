//! Checks that an adapter answers, and which requests it knows. Its protocol has no subscriptions.

use runtime::clock;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use super::{AdapterOrders, new_id, read, rejection};
use crate::api::ApiError;
use crate::connect::{Examination, Examined, KeyNeed, KindGuide, PromptedKey};
use crate::generic::KIND;
use crate::settings::{CallLimits, ChannelConfig};

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[
        "Run an adapter for the shop: docs/channels/generic.md has the protocol and an example.",
        "Make a secret, with: echo \"whsec_$(openssl rand -base64 32)\"",
        "Give the same secret to the adapter and here.",
        "A system that only sends events needs no adapter: leave the URL empty.",
    ],
    keys: &[
        PromptedKey { key: "api.base_url", label: "URL of the adapter", need: KeyNeed::Optional },
        PromptedKey { key: "secret", label: "Secret of the adapter", need: KeyNeed::Needed },
    ],
    rate: CallLimits { per_second: 2.0, burst: 40, per_day: 0 },
};

/// A SKU that no shop has.
const PROBE: &str = "stockraft-check";
const SAME_SECRET: &str = "Give the secret that the adapter has";

#[derive(Deserialize)]
struct Rows {
    #[serde(rename = "rows")]
    _rows: Vec<IgnoredAny>,
}

pub(crate) async fn examine(request: Examined<'_>) -> Examination {
    let mut exam = Examination::default();
    if !request.is_secret_given {
        exam.add_error("the secret is missing", SAME_SECRET);
        return exam;
    }
    // A slash at the end stays: for many servers it names another page.
    let url = request.settings.get("api.base_url").unwrap_or_default().trim();
    if url.is_empty() {
        return examine_sender(request);
    }
    exam.found
        .set("api.base_url", format!("{}{url}", if url.contains("://") { "" } else { "https://" }));
    let Some(channel) = exam.channel(request.name, KIND, request.settings) else {
        return exam;
    };
    let Some(shop) = AdapterOrders::new(&channel) else {
        exam.add_error("the settings name no adapter", "Check api.base_url");
        return exam;
    };
    if let Err(error) = read_quantity(&shop).await {
        exam.failed("asking the adapter for quantities.get", &error, SAME_SECRET);
        return exam;
    }
    exam.good("the adapter responds, and accepts the signature");
    if let Err(error) = try_optional(&mut exam, &shop).await {
        exam.failed("asking the adapter for its changes and its catalogue", &error, SAME_SECRET);
    }
    exam.good(format!("the adapter must send its webhooks to {}", webhook_address(&channel)));
    exam
}

/// Checks the settings of a system that only sends events.
fn examine_sender(request: Examined<'_>) -> Examination {
    // It has no address, so only its name tells it from other senders.
    let account = Some(format!("sender {}", request.name));
    let mut exam = Examination { account, ..Examination::default() };
    if let Some(channel) = exam.channel(request.name, KIND, request.settings) {
        exam.good("it has no adapter, so it gets no quantities and is not polled");
        exam.good(format!("it must send its events to {}", webhook_address(&channel)));
    }
    exam
}

fn webhook_address(channel: &ChannelConfig) -> String {
    channel.webhook_address().unwrap_or_else(|| format!("/webhooks/{} of stockraft", channel.name))
}

async fn read_quantity(shop: &AdapterOrders) -> Result<(), ApiError> {
    let data = json!({ "rows": [{ "sku": PROBE, "listing": PROBE }] });
    let response = shop.adapter.send_request("quantities.get", &new_id(), data).await?;
    let body = rejection(&response).map_or_else(|| response.success(), Err)?;
    read::<Rows>(&body).map(drop).map_err(ApiError::Unreadable)
}

/// Adds a warning for each request that the adapter does not know.
async fn try_optional(exam: &mut Examination, shop: &AdapterOrders) -> Result<(), ApiError> {
    let data = json!({ "since": clock::rfc3339(clock::now_ms()), "page": null });
    let changes = shop.optional("changes.list", data).await?;
    if changes
        .is_none_or(|body| crate::generic::parser::poll::deliveries(&body, &shop.settings).is_err())
    {
        exam.warn(
            "the adapter lacks changes.list, so polls are off, and a lost webhook is a lost order",
            "Add it to the adapter, and set poll.every",
        );
        exam.found.set("poll.every", "0s");
    }
    if shop.catalogue(None).await?.is_none() {
        exam.warn(
            "the adapter lacks catalogue.list",
            "Add it, or map each listing to its SKU by hand",
        );
    }
    let probed = shop.optional("catalogue.get", json!({ "id": PROBE })).await;
    let fix = "Fix it, so that a new product is known at its first order";
    if matches!(exam.optional("asking the adapter for catalogue.get", probed, fix), Some(None)) {
        exam.warn(
            "the adapter lacks catalogue.get",
            "Add it, so that a new product is known at its first order",
        );
    }
    Ok(())
}
