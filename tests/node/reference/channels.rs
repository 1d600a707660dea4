//! The capabilities of each kind of channel, from the registry of connectors.

use std::time::Duration;

use connectors::kind::{CheckoutSupport, QuickPolling, Role};
use connectors::{ChannelKind, KINDS};

use super::Page;

/// Says how a kind was tested.
fn testing(kind: ChannelKind) -> &'static str {
    match kind.name() {
        "woocommerce" => {
            "**Real installations**, and a simulator that is checked against recordings of WooCommerce 11.0.1."
        }
        "odoo" => {
            "**Real installations**, and a simulator that is checked against recordings of Odoo 16, 18 and 19."
        }
        "shopify" | "amazon" | "ebay" | "walmart" => {
            "**Simulator only**, built from the published documentation and schemas. No real account was used."
        }
        "generic" => "A simulator, and the example adapter `deploy/examples/adapter.py`.",
        other => panic!("say here how the kind {other} was tested"),
    }
}

fn link(kind: ChannelKind) -> String {
    format!("[{}](../channels/{}.md)", kind.label, kind.name())
}

fn yes_or_no(is_supported: bool) -> String {
    if is_supported { "yes" } else { "no" }.into()
}

fn every(interval: Duration) -> String {
    format!("every {} s", interval.as_secs_f64())
}

fn reading(kind: ChannelKind) -> Vec<String> {
    let events = if kind.has_queue() { "queue and polls" } else { "webhooks and polls" };
    let quick = match kind.polls.quick {
        QuickPolling::Every(interval) => every(interval),
        QuickPolling::WithoutWebhooks => "only without webhooks".into(),
        QuickPolling::Never => "no".into(),
    };
    let products = kind.polls.products.map_or_else(|| "no".into(), every);
    vec![link(kind), events.into(), quick, products, yes_or_no(kind.webhooks.reports_quantities)]
}

fn writing(kind: ChannelKind) -> Vec<String> {
    let pushes = match kind.role {
        Role::Shop => "yes",
        Role::Adapter => "through your adapter",
        Role::Erp { .. } => "off by default",
    };
    let checkout = match kind.checkout {
        CheckoutSupport::None => "no",
        CheckoutSupport::Requests => "from your shop's code",
        CheckoutSupport::Plugin => "with the plugin",
    };
    let backorders = yes_or_no(!kind.backorders_advice.is_empty());
    vec![link(kind), pushes.into(), yes_or_no(kind.compares(true)), checkout.into(), backorders]
}

fn connecting(kind: ChannelKind) -> Vec<String> {
    vec![link(kind), format!("`{}`", kind.name()), yes_or_no(kind.consent.is_some())]
}

#[test]
fn the_page_is_current() {
    let kinds = || KINDS.iter().copied();
    let mut page =
        Page::new("Channel support", "src/connectors and tests/node/reference/channels.rs");
    page.add("## Testing");
    page.add(
        "Run [`stockraft channel test`](../channels/test.md) on your account before you go live.",
    );
    page.table(
        &["Channel", "Tested against"],
        kinds().map(|kind| vec![link(kind), testing(kind).into()]),
    );
    page.add("## Connecting");
    page.table(&["Channel", "`--kind`", "Authorisation in a browser"], kinds().map(connecting));
    page.add("## Orders and products");
    page.add(
        "Quick polls fetch new orders while webhooks are late. Product polls find changed products between \
         full reads of the catalogue. The intervals are defaults.",
    );
    page.table(
        &["Channel", "Orders arrive by", "Quick polls", "Product polls", "Quantity webhooks"],
        kinds().map(reading),
    );
    page.add("## Stock updates");
    page.add(
        "With compare-and-set, the channel rejects a push if its quantity has changed in the meantime. \
         [Checkout protection](../channels/checkout.md) refuses the second buyer of the last unit.",
    );
    page.table(
        &["Channel", "Pushes", "Compare-and-set", "Checkout protection", "Backorder detection"],
        kinds().map(writing),
    );
    page.check("channels.md");
}
