//! Tells a shop from a copy of it. A staging copy of a site keeps the webhooks and their secret, and an app signs alike
//! for all stores in which it is installed. Only the header that names the sender differs.
//!
//! The shop itself may also name another address than the one that is configured: behind a proxy, or with an address
//! for each language. So a webhook from an unknown site is neither believed nor dropped. Its order is fetched from the
//! shop.

use std::collections::BTreeSet;

use http::HeaderMap;
use types::fact::Fact;

use crate::json::shortened;
use crate::{ParseResult, Parsed};

/// The sites whose webhooks are believed. Without any, all are.
#[derive(Clone, Debug, Default)]
pub struct Sites {
    headers: &'static [&'static str],
    existing: BTreeSet<String>,
}

impl Sites {
    /// The sites at these addresses. A webhook names its site in one of `headers`.
    pub fn new<'a>(
        headers: &'static [&'static str],
        addresses: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        Self { headers, existing: addresses.into_iter().map(site_of).collect() }
    }

    /// The sender of a webhook, shortened, if it names one that is none of these sites.
    #[must_use]
    pub fn stranger(&self, headers: &HeaderMap) -> Option<String> {
        let sender = self.headers.iter().find_map(|name| headers.get(*name))?;
        let sender = String::from_utf8_lossy(sender.as_bytes());
        let site = site_of(&sender);
        let is_known = self.existing.is_empty() || site.is_empty() || self.existing.contains(&site);
        (!is_known).then(|| shortened(&sender))
    }
}

/// An address without the parts in which one site's addresses differ: scheme, `www.`, default port, case and the end.
#[must_use]
pub fn site_of(address: &str) -> String {
    let address = address.trim().to_ascii_lowercase();
    let rest = address.split_once("://").map_or(address.as_str(), |(_, rest)| rest);
    let rest = rest.split(['?', '#']).next().unwrap_or_default();
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let host = host.strip_suffix(":443").or_else(|| host.strip_suffix(":80")).unwrap_or(host);
    let path = path.trim_matches('/').trim_end_matches("index.php").trim_end_matches('/');
    let host = host.trim_start_matches("www.").trim_end_matches('.');
    if path.is_empty() { host.into() } else { format!("{host}/{path}") }
}

/// Replaces the facts from an unknown site with a request to fetch their order. Without an order, or unless
/// `can_fetch`, the webhook is ignored.
#[must_use]
pub fn distrust(parsed: Parsed, can_fetch: bool) -> Parsed {
    let facts = match &parsed.understood {
        ParseResult::Facts(facts) if can_fetch => facts.as_slice(),
        _ => &[],
    };
    let order = facts.iter().find_map(|fact| match fact {
        Fact::Image { order, .. } | Fact::Removals { order, .. } | Fact::Reload { order, .. } => {
            Some(order)
        }
        _ => None,
    });
    let understood = order.map_or_else(
        || ParseResult::Ignored("it comes from another site than the channel's".into()),
        |order| ParseResult::Facts(vec![Fact::Reload { order: order.clone(), version: 0 }]),
    );
    // The shop itself may send the same id.
    Parsed { id: None, understood, ..parsed }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A shop that is taken for a stranger costs a call for each order. A staging copy that is taken for the shop frees
    // units that are sold.
    #[test]
    fn one_site_has_several_spellings() {
        let is_stranger = |sites: &[&str], sender: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("x-wc-webhook-source", sender.parse().unwrap());
            Sites::new(&["x-wc-webhook-source"], sites.iter().copied()).stranger(&headers).is_some()
        };
        let shop = ["https://shop.example"];
        for same in [
            "https://shop.example/",
            "http://WWW.Shop.example",
            "https://shop.example:443/?lang=de",
            "",
        ] {
            assert!(!is_stranger(&shop, same), "{same}");
        }
        for other in [
            "https://staging.shop.example/",
            "https://shop.example/staging/",
            "https://shop.example:8443/",
            "https://shop.example.test/",
        ] {
            assert!(is_stranger(&shop, other), "{other}");
            assert!(!is_stranger(&[], other) && !is_stranger(&[shop[0], other], other), "{other}");
        }
        assert!(!is_stranger(
            &["https://www.shop.example/store/index.php"],
            "http://shop.example/store/"
        ));
        assert_eq!(Sites::new(&["x-wc-webhook-source"], shop).stranger(&HeaderMap::new()), None);
    }
}
