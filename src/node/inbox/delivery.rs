//! Turns an authentic request into a [`Delivery`] with the messages that it publishes, or into nothing.

use parsing::{ParseResult, Parsed, personal};
use sha2::{Digest, Sha256};
use state::command::{Delivery, Fact};
use state::erp::ErpFact;
use state::links::catalogue::CatalogueFact;

use crate::queue::route::Router;
use connectors::key;
use types::errors::ErrorCode;

/// Bytes of a body that are kept with a delivery that waits for a mapping, and with a dead letter. A webhook is never
/// longer. A fetched order may be, and its delivery would then be too large to commit.
const RAW_BYTES_MAX: usize = 4 << 20;
/// Largest size of one delivery in bytes. One proposal holds it together with the others of its segment.
const DELIVERY_BYTES_MAX: usize = cluster::COMMAND_BYTES_MAX - (1 << 20);

/// The action for an authentic delivery.
#[derive(Debug)]
pub enum WebhookAction {
    /// Store it. With a reason: store it as a dead letter.
    Delivery(Box<Delivery>, Option<String>),
    /// Ignore it for this reason, since it changes nothing.
    Ignored(String),
    /// Confirm a subscription by a request to this URL.
    Confirm(String),
}

/// Makes a delivery, with the messages that it publishes, of a parsed body. Pure, except for what the router knows of
/// orders. A delivery that changes nothing is still stored if it publishes a message.
#[must_use]
pub fn deliver(
    router: &Router,
    channel: &str,
    parsed: Parsed,
    raw: &[u8],
    received_ms: u64,
) -> WebhookAction {
    let stored =
        |bytes: &[u8]| if router.keeps_raw { bytes.to_vec() } else { personal::strip(bytes) };
    // Most deliveries keep no body, and so pay nothing for stripping.
    let kept = || stored(raw.get(..RAW_BYTES_MAX).unwrap_or(raw));
    let (facts, mut dead, ignored) = match parsed.understood {
        ParseResult::Facts(mut facts) => {
            let dead = keep_with_odd_lines(&mut facts, kept);
            (facts, dead, None)
        }
        ParseResult::Ignored(reason) => (Vec::new(), None, Some(reason)),
        ParseResult::Confirm(url) => return WebhookAction::Confirm(url),
        ParseResult::Dead(reason) => {
            // The reason may quote the body.
            let reason = String::from_utf8_lossy(&stored(reason.as_bytes())).into_owned();
            (vec![Fact::Dead { reason: reason.clone(), body: kept() }], Some(reason), None)
        }
    };
    let sender_id = parsed.id.unwrap_or_else(|| {
        let body = hex::encode(Sha256::digest(raw));
        // An order that changes again may send the same bytes. The time makes the key differ, so it is no repetition.
        if is_undated(&facts) { format!("{body}@{received_ms}") } else { body }
    });
    let id = format!("{channel}:{sender_id}");
    let mut delivery = Delivery {
        key: key(id.as_bytes()),
        body: key(parsed.essence.as_deref().unwrap_or(raw)),
        id,
        channel: channel.into(),
        topic: parsed.topic,
        received_ms,
        raw: if facts.iter().any(may_wait) { kept() } else { Vec::new() },
        facts,
        publish: Vec::new(),
    };
    crate::planted::spoil_delivery(&mut delivery);
    delivery.publish = router.publish(&delivery, raw);
    if cluster::codec::size(&delivery) > DELIVERY_BYTES_MAX {
        // It could never be committed, and would block everything behind it.
        let reason = ErrorCode::EventTooLarge.text().to_string();
        delivery.facts = vec![Fact::Dead { reason: reason.clone(), body: kept() }];
        (delivery.raw, delivery.publish) = (Vec::new(), Vec::new());
        dead = Some(reason);
    }
    match ignored {
        Some(reason) if delivery.publish.is_empty() => WebhookAction::Ignored(reason),
        _ => WebhookAction::Delivery(Box::new(delivery), dead),
    }
}

/// Gives the body to the dead letter about lines that could not be read, if there is one, and returns its reason.
fn keep_with_odd_lines(facts: &mut [Fact], stored: impl Fn() -> Vec<u8>) -> Option<String> {
    facts.iter_mut().find_map(|fact| {
        let Fact::Dead { reason, body } = fact else { return None };
        *body = stored();
        Some(reason.clone())
    })
}

/// Returns true if the delivery says only that an order or a product changed, and not when.
fn is_undated(facts: &[Fact]) -> bool {
    matches!(
        facts,
        [Fact::Reload { version: 0, .. }
            | Fact::Catalogue(CatalogueFact::Outdated { .. } | CatalogueFact::Deleted { .. })]
    )
}

/// Returns true if the fact has a line without a SKU, and so may have to wait for a mapping.
fn may_wait(fact: &Fact) -> bool {
    match fact {
        Fact::Image { lines, .. } | Fact::Erp(ErpFact::Copy { lines, .. }) => {
            lines.iter().any(|line| line.sku.is_none())
        }
        Fact::Moved(moved) => moved.sku.is_none(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use config::Config;

    // Odoo may send the same bytes when a quotation is confirmed as when it was written. If that counted as a
    // repetition, only the next poll would find the sale.
    #[test]
    fn an_order_that_changed_again_is_no_repetition() {
        let node = "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n";
        let router = Router::new(&Config::parse(node, Path::new("F")).unwrap(), |_, _| None);
        let key = |version, received_ms| {
            let reload = Fact::Reload { order: "57".into(), version };
            let parsed = Parsed::new("sale.order", ParseResult::Facts(vec![reload]));
            match deliver(&router, "odoo", parsed, b"{}", received_ms) {
                WebhookAction::Delivery(delivery, None) => delivery.key,
                other => panic!("{other:?}"),
            }
        };
        assert_ne!(key(0, 1), key(0, 2));
        assert_eq!(key(5, 1), key(5, 2));
    }

    // A short body may name one line, with a long SKU, in each of hundreds of shipments.
    #[test]
    fn what_says_too_much_is_a_dead_letter() {
        let line = state::order::RemovalLine {
            id: "1".into(),
            line: "1".into(),
            listing: None,
            sku: Some("x".repeat(256)),
            quantity: 1,
            removal: state::order::Removal::Fulfilled,
        };
        let removals = |n: u64| Fact::Removals {
            order: "57".into(),
            version: n,
            lines: vec![line.clone(); 50],
        };
        let parsed =
            Parsed::new("orders/updated", ParseResult::Facts((0..841).map(removals).collect()));
        match deliver(&Router::default(), "c", parsed, b"{}", 1) {
            WebhookAction::Delivery(delivery, Some(reason)) => {
                assert!(reason.starts_with("too_large"), "{reason}");
                assert!(cluster::codec::encode(&*delivery).len() < 1_000);
            }
            other => panic!("{other:?}"),
        }
    }

    // One order with a history of many megabytes would be proposed and refused forever, and everything behind it would
    // wait.
    #[test]
    fn an_order_of_any_size_can_be_agreed_on() {
        let raw = vec![b' '; 16 << 20];
        let image = Fact::Image {
            order: "57".into(),
            version: 1,
            whole: true,
            lines: vec![state::order::LineImage::default()],
            traits: None,
        };
        for said in [ParseResult::Dead("it is large".into()), ParseResult::Facts(vec![image])] {
            let parsed = Parsed::new("poll/order", said);
            let WebhookAction::Delivery(delivery, _) =
                deliver(&Router::default(), "c", parsed, &raw, 1)
            else {
                panic!("nothing")
            };
            assert!(
                cluster::codec::encode(&*delivery).len() < cluster::COMMAND_BYTES_MAX / 2 + 4096
            );
        }
    }
}
