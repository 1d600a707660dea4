//! The quantity that a shop shows, and why, in a sentence. The numbers are the steps of the API's explanation.

use crate::filters::{grouped, isolated};
use schema::channels::ChannelDetails;
use schema::explain::Explained;
use schema::stock::StockDetails;

/// One listing on the page of a SKU.
pub(super) struct Shown {
    pub(super) explained: Explained,
    /// Such as "shows 0".
    pub(super) fact: String,
    /// Such as "1 available, 2 as safety stock".
    pub(super) why: String,
}

impl Shown {
    pub(super) fn new(
        mut explained: Explained,
        stock: &StockDetails,
        shop: Option<&ChannelDetails>,
    ) -> Self {
        let is_closed = shop.is_some_and(|shop| shop.closed.is_some());
        let fact = match explained.shown {
            None => format!("was not read yet, and should show {}", grouped(explained.desired)),
            Some(shown) if shown == explained.desired => format!("shows {}", grouped(shown)),
            Some(shown) => {
                format!("shows {}, and should show {}", grouped(shown), grouped(explained.desired))
            }
        };
        // The page lists the units that are off sale, each with its exact reason.
        let is_listed = !explained.off_sale.is_empty()
            && explained
                .steps
                .iter()
                .any(|step| step.what == "wanted" && step.units == explained.shown);
        if is_closed || is_listed {
            explained.not_raised = None;
        }
        Self { why: reasons(&explained, stock, is_closed).join(", "), explained, fact }
    }
}

fn reasons(explained: &Explained, stock: &StockDetails, is_closed: bool) -> Vec<String> {
    let step = |what: &str| explained.steps.iter().find(|step| step.what == what)?.units;
    let location = isolated(&explained.sells_from.join(" + "));
    let Some(available) = step("available") else {
        let on_hand =
            step("on_hand").map(|units| format!("{} on hand at {location}", grouped(units)));
        return vec![
            on_hand.unwrap_or_else(|| "this SKU has no stock, so the shop is not updated".into()),
        ];
    };
    let [share, safety_stock, offered, unheard, held] =
        ["allocated", "buffer", "available_to_sell", "unheard", "held"]
            .map(|what| step(what).unwrap_or(0));
    let others = stock.locations.iter().filter(|(name, _)| !explained.sells_from.contains(name));
    let elsewhere: i64 = others.map(|(_, units)| units.available.max(0)).sum();
    let place = if elsewhere > 0 || explained.sells_from.len() > 1 {
        format!(" at {location}")
    } else {
        String::new()
    };
    let unbounded = (share - safety_stock).max(0);
    let bound = match offered {
        _ if is_closed => Some("you have stopped selling there".into()),
        _ if stock.archived => Some("the SKU is archived".into()),
        _ if offered > unbounded => Some(format!("a rule shows at least {}", grouped(offered))),
        0 if unbounded > 0 => Some("a rule or its removal ends the listing".into()),
        _ => (offered < unbounded).then(|| format!("a rule shows at most {}", grouped(offered))),
    };
    let some = |units: i64, words: &str| (units > 0).then(|| format!("{} {words}", grouped(units)));
    let reasons = [
        Some(format!("{} available{place}", grouped(available))),
        step("outdated").and_then(|units| {
            some(-units, "not offered, because the levels of their location are outdated")
        }),
        some(step("preorders").unwrap_or(0), "more as pre-orders"),
        step("target").map(|_| format!("its share is {}", grouped(share))),
        some(safety_stock, "as safety stock"),
        bound,
        some(unheard, "gone from the shop without an order yet"),
        some(held, "held for unpaid orders, drafts or undecided edits"),
        some(step("kept").unwrap_or(0), "more from an undecided edit"),
        some(-step("kept").unwrap_or(0), "fewer, as another program set it"),
        some(step("unshipped").unwrap_or(0), "that the shop may offer again when its orders ship"),
        some(elsewhere, "more at locations that this shop does not use"),
    ];
    reasons.into_iter().flatten().collect()
}
