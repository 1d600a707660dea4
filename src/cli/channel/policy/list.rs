//! `stockraft policy list`: the policies in plain words.

use state::allocation::policy::{Buffer, Each, Mode, Policy, Weights};

use crate::cli::output::{Rows, headings, line};
use config::{PreordersConfig, in_percent};

/// The policies in their order.
pub(super) fn table(policies: &[Policy]) -> Rows {
    let mut rows = vec![headings(&[
        "skus",
        "stock",
        "safety stock",
        "shows at least",
        "shows at most",
        "shows 0 up to",
    ])];
    rows.extend(policies.iter().map(row));
    if policies.iter().all(|policy| policy.sku != "*") {
        rows.push(row(&Policy { sku: "(all others)".into(), ..Policy::default() }));
    }
    rows
}

pub(super) fn row(policy: &Policy) -> Vec<String> {
    let stock = match (policy.mode, &policy.weights) {
        (Mode::Shared, _) => "shared".into(),
        (Mode::Split, Weights::Velocity) => {
            let floor = policy.floor.map(|part| format!(", at least {}", in_percent(part)));
            let cap = policy.cap.map(|part| format!(", at most {}", in_percent(part)));
            format!("split by sales{}{}", floor.unwrap_or_default(), cap.unwrap_or_default())
        }
        (Mode::Split, Weights::Fixed(named)) if named.is_empty() => "split equally".into(),
        (Mode::Split, Weights::Fixed(named)) => {
            format!("split: {}", by_channel(&Each::Named(named.clone()), |n| n.to_string()))
        }
    };
    let buffers = by_channel(&policy.buffers, |buffer| match buffer {
        Buffer::Units(units) => units.to_string(),
        Buffer::Part(part) => in_percent(part),
        Buffer::Auto => "auto".into(),
    });
    let bounds =
        [&policy.min, &policy.max, &policy.end_at].map(|each| by_channel(each, |n| n.to_string()));
    let ahead = policy
        .preorders
        .entries()
        .next()
        .map(|_| by_channel(&policy.preorders, PreordersConfig::in_words));
    let stock =
        ahead.map_or_else(|| stock.clone(), |ahead| format!("{stock}; pre-orders: {ahead}"));
    let skus = match policy.skus.len() {
        0 => line(&policy.sku),
        selected => format!("{} ({selected} selected)", line(&policy.sku)),
    };
    [skus, stock, buffers].into_iter().chain(bounds).collect()
}

fn by_channel<T: Copy>(each: &Each<T>, text: impl Fn(T) -> String) -> String {
    let one = |(channel, value): (Option<&str>, T)| {
        channel.map_or_else(|| text(value), |name| format!("{name} {}", text(value)))
    };
    let all: Vec<String> = each.entries().map(one).collect();
    if all.is_empty() { "-".into() } else { all.join(", ") }
}
