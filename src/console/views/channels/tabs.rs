//! The heading and the tabs above the pages of one shop.

use askama::Template;

use super::{kind_name, page_of, places};
use crate::reply::{self, Outcome, Reply};
use crate::visit::Visit;
use client::calls;
use schema::channels::ChannelDetails;

/// The path of each tab below `channels/`, and its label.
const TABS: [(&str, &str); 9] = [
    ("channel", "Overview"),
    ("link", "Listings"),
    ("places", "Locations"),
    ("backorders", "Backorders"),
    ("edits", "Edits"),
    ("differences", "Differences"),
    ("checkout", "Checkout protection"),
    ("connect", "Connection"),
    ("test", "Test"),
];

struct Tab {
    address: String,
    label: &'static str,
    is_current: bool,
}

#[derive(Template)]
#[template(path = "channels/tabs.html")]
struct TabbedPage<'a> {
    name: &'a str,
    kind: &'a str,
    tabs: Vec<Tab>,
    content: &'a str,
}

/// Returns true if a shop has the tab with this path. `is_connected` is false for a channel of a config file.
fn has_tab(shop: &ChannelDetails, is_connected: bool, path: &str) -> bool {
    match path {
        "places" => places::are_listed(&shop.definition.kind) || !shop.places.is_empty(),
        "edits" | "checkout" => shop.erp.is_none(),
        "differences" => shop.erp.is_some() && shop.definition.fetches,
        "connect" => is_connected,
        "test" => shop.definition.fetches,
        _ => true,
    }
}

/// Puts a shop's heading and tabs above a page that is one of its tabs.
pub(crate) async fn with_tabs(visit: &Visit, path: &str, outcome: Outcome) -> Outcome {
    let current = path.strip_prefix("channels/").unwrap_or_default();
    // The form for new credentials has the path of a tab, and a heading of its own.
    if TABS.iter().all(|(tab, _)| *tab != current) || visit.has("renew") {
        return outcome;
    }
    let Some(name) = visit.values("channel").pop() else { return outcome };
    let Ok(Reply::Page { title, content }) = outcome else { return outcome };
    let shop = visit.fetch(calls::get_channel(&name)).await?;
    let is_connected = visit.find(calls::get_connection(&name)).await?.is_some();
    let tabs = TABS
        .into_iter()
        .filter(|(tab, _)| *tab == current || has_tab(&shop, is_connected, tab))
        .map(|(tab, label)| Tab { address: page_of(tab, &name), label, is_current: tab == current })
        .collect();
    let kind = kind_name(&shop.definition.kind);
    reply::page(title, &TabbedPage { name: &name, kind, tabs, content: &content })
}
