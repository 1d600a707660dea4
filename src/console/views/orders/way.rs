//! The timeline of an order as steps in a merchant's words.

use crate::filters::{self, address, counted, grouped, isolated};
use crate::wording::{labelled, plain};
use runtime::clock::parse_rfc3339;
use schema::errors::worded;
use schema::movements::MovementType;
use schema::orders::{OrderEvent, OrderStatus, OrderWay, ToldChannel, UpdateStatus};

/// SKUs that a step names.
const NAMED_MAX: usize = 5;

/// One step of the timeline.
#[derive(Default)]
pub(super) struct Step {
    /// The class of its state; empty for a step that is not expected to happen.
    pub(super) tone: &'static str,
    pub(super) title: String,
    pub(super) time: Option<String>,
    pub(super) detail: String,
    /// The shop's page on which a person can unblock this step.
    pub(super) shop_page: Option<String>,
}

impl Step {
    fn done(title: impl Into<String>, time: &str, detail: String) -> Self {
        Self { tone: "good", title: title.into(), time: Some(time.into()), detail, shop_page: None }
    }
}

/// The time between two times of the API; `None` if clocks have put them in the wrong sequence.
fn between(earlier: &str, later: &str) -> Option<String> {
    parse_rfc3339(later).ok()?.checked_sub(parse_rfc3339(earlier).ok()?).map(filters::span)
}

/// The sale, each shop that must show it, and then the later movements.
pub(super) fn steps(way: &OrderWay) -> Vec<Step> {
    let order = &way.summary;
    let mut steps =
        vec![Step::done(format!("Placed in {}", order.channel), &order.placed, String::new())];
    let sale = way.events.iter().position(|event| event.kind == MovementType::Sale);
    for (n, event) in way.events.iter().enumerate() {
        if Some(n) != sale {
            steps.push(movement_step(event));
            continue;
        }
        if let Some(received) = &event.received {
            let delay = between(&order.placed, received).map(|delay| format!("{delay} later"));
            steps.push(Step::done("Received by stockraft", received, delay.unwrap_or_default()));
        }
        steps.push(movement_step(event));
        steps.extend(way.channels.iter().map(|channel| told(channel, event)));
    }
    if sale.is_none() {
        let detail = match order.status.known() {
            _ if !way.complete => "Its products have moved too often since to find it.",
            Some(OrderStatus::Unpaid) => "The shop holds the units until the order is paid.",
            Some(OrderStatus::SameSale) => "Another order of the same sale has recorded the units.",
            Some(OrderStatus::History) => "The units had left before the order was imported.",
            _ => "No units were recorded as sold under this order.",
        };
        let is_copy = order.status == OrderStatus::SameSale;
        let title = if is_copy { "Recorded with the original order" } else { "No sale on record" };
        steps.insert(1, Step { title: title.into(), detail: detail.into(), ..Step::default() });
    }
    steps
}

fn movement_step(event: &OrderEvent) -> Step {
    let title = match event.kind.known() {
        Some(MovementType::Sale) => "Sale recorded",
        Some(MovementType::Cancellation) => "Put back on sale",
        Some(MovementType::Fulfilment) => "Left the stock",
        Some(MovementType::Return) => "Came back",
        Some(MovementType::Transfer) => "Moved to another location",
        _ => event.kind.name(),
    };
    let named = event.units.iter().take(NAMED_MAX);
    let mut parts: Vec<String> =
        named.map(|(sku, units)| format!("{} × {}", grouped(units), isolated(sku))).collect();
    let more = event.units.len().saturating_sub(NAMED_MAX);
    parts.extend((more > 0).then(|| counted(more, "more SKU")));
    let person = event.booked_by.as_ref().and_then(|by| by.token.as_deref());
    let context = person
        .map(|name| format!("by {}", isolated(name)))
        .into_iter()
        .chain(event.reason.as_deref().map(|reason| isolated(&plain(reason))));
    let detail: Vec<String> = std::iter::once(parts.join(", ")).chain(context).collect();
    Step::done(title, &event.time, detail.join(" · "))
}

fn told(channel: &ToldChannel, sale: &OrderEvent) -> Step {
    let shop = &channel.channel;
    let reason = isolated(&labelled(&worded(
        channel.why.as_deref().unwrap_or_default(),
        &channel.why_codes,
    )));
    if channel.moved_again {
        let (title, detail) = (
            format!("{shop} showed the new quantity"),
            "The time of this update is not on record.".into(),
        );
        return Step { tone: "good", title, detail, ..Step::default() };
    } else if let Some(time) = &channel.shown_by {
        let delay = between(&sale.time, time).map(|delay| format!("{delay} after it was recorded"));
        return Step::done(
            format!("{shop} showed the new quantity"),
            time,
            delay.unwrap_or_default(),
        );
    }
    let (tone, title, detail) = match channel.status.known() {
        Some(UpdateStatus::Unchanged) => {
            ("good", "needed no update", "Its quantity was still right.")
        }
        Some(UpdateStatus::Waiting) => {
            ("warn", "is being updated", "It has not confirmed the new quantity yet.")
        }
        Some(UpdateStatus::Uncounted) => {
            ("warn", "is not updated", "The product was never counted. Count it first.")
        }
        Some(UpdateStatus::Refused) => ("bad", "refuses the update", reason.as_str()),
        Some(UpdateStatus::Paused) => {
            ("bad", "waits, because updating is stopped", reason.as_str())
        }
        Some(UpdateStatus::Shadow) => ("", "is not updated", "stockraft is watching only."),
        Some(UpdateStatus::NotPushed | UpdateStatus::Shown) | None => {
            ("", "is not updated", "stockraft sends no quantities there.")
        }
    };
    let shop_page =
        matches!(tone, "warn" | "bad").then(|| address("channels/channel", &[("channel", shop)]));
    Step { tone, title: format!("{shop} {title}"), time: None, detail: detail.into(), shop_page }
}
