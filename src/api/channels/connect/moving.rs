//! Tells a shop that has moved from a copy of it, and from a different shop.
//!
//! Orders have random keys, so only the shop and its copies have the channel's newest orders. A fresh copy differs from the shop
//! only in that the former address does not lead to it. Each address is called with the credentials that were given for it.

use std::collections::BTreeSet;
use std::time::Duration;

use config::ChannelConfig;
use connectors::connect::{self, Examination};
use connectors::kind::CheckoutSupport;
use parsing::ParseResult;
use parsing::poll::PolledRecord;
use parsing::site::site_of;
use state::channel::connections::Stage;
use state::{Data, Millis};
use types::fact::Fact;

use super::settings::{RequestedConnection, ShopMoved, wrong};
use context::{AdminApi, Problem};

/// The number of orders that are compared.
const COMPARED_MAX: usize = 5;
/// The time after which the former address counts as silent.
const FORMER_TIMEOUT: Duration = Duration::from_secs(20);
const CONFIRM: &str = "Set shop_moved to yes if this is your live shop, or to no for a new shop";

/// The channel's newest orders that the new address has.
#[derive(Clone, Copy)]
enum SharedOrders {
    All,
    Part,
    Zero,
    /// The channel has no orders to compare.
    Unknown,
}

/// The behaviour of the former address.
#[derive(Clone, Copy)]
enum FormerAddress {
    /// It redirects to the new address, or both give the same home page.
    Forwards,
    /// It still runs a shop of its own.
    Serves,
    /// It fails, as a live shop does during an outage.
    Silent,
}

/// Returns true if the channel's shop has moved to the examined address, and adds the finding. A possible copy is rejected if
/// `shop_moved` is given. Otherwise it does not count as moved, so that no script needs an answer.
pub(super) async fn check(
    admin: &AdminApi,
    requested: &mut RequestedConnection,
    exam: &mut Examination,
) -> Result<bool, Problem> {
    // Only shops that take the plugin have both an address of the merchant's choice and orders with keys.
    let can_move = requested.kind.checkout == CheckoutSupport::Plugin;
    if !can_move || exam.has_errors() {
        return Ok(false);
    }
    let known = admin.read().state().data().connections.by_channel.get(&requested.name).cloned();
    let Some(known) = known.filter(|known| known.stage == Stage::Done) else { return Ok(false) };
    let channel = requested.take(exam)?;
    let from = known.settings.open.get("api.base_url").map_or("", String::as_str);
    let to = requested.settings.get("api.base_url").unwrap_or_default().to_owned();
    let is_same_account = known.account == requested.account(exam, &to);
    if is_same_account && from == to {
        return Ok(false);
    }
    let orders = match requested.shop_moved {
        Some(ShopMoved::No) => SharedOrders::Unknown,
        _ => shared_orders(admin, &channel).await?,
    };
    let answer = requested.shop_moved.filter(|moved| *moved != ShopMoved::Ask);
    let answer = answer.map(|moved| moved == ShopMoved::Yes);
    let decision = if is_same_account {
        check_alias(orders, answer).map(|()| true).map_err(String::from)
    } else {
        decide(orders, former_address(requested, exam, &to).await, answer)
    };
    let is_moved = match decision {
        Err(_) if requested.shop_moved.is_none() => false,
        decision => decision.map_err(wrong)?,
    };
    if is_moved {
        requested.keep_pairing();
        exam.good(format!("the shop has moved from {from}, and keeps its history"));
    } else if is_same_account {
        exam.warn(
            format!("this site lacks recent orders of {from}, so it may be a copy"),
            "Check that it is your live shop",
        );
    } else {
        exam.warn(
            format!("this counts as a different shop than {from}, and is only watched at first"),
            "Check its links before you go live",
        );
    }
    Ok(is_moved)
}

/// Accepts a site that serves the shop's home page as the same shop. The state keeps such a channel live, so it cannot
/// count as a new shop.
const fn check_alias(orders: SharedOrders, answer: Option<bool>) -> Result<(), &'static str> {
    match (orders, answer) {
        (_, Some(false)) => Err(
            "this site gives the shop's home page, so it cannot count as a different shop. Change its Site Address in \
             WordPress first",
        ),
        (SharedOrders::Part | SharedOrders::Zero, None) => Err(
            "this site gives the shop's home page but lacks recent orders, so it may be a copy. Set shop_moved to yes if \
             this is your live shop",
        ),
        _ => Ok(()),
    }
}

/// Returns true for a move, and false for a different shop. A person's answer only fills a gap in the evidence.
fn decide(
    orders: SharedOrders,
    former: FormerAddress,
    answer: Option<bool>,
) -> Result<bool, String> {
    match (orders, former, answer) {
        (_, _, Some(false))
        | (SharedOrders::Zero, _, None)
        | (SharedOrders::Unknown, FormerAddress::Serves, None) => Ok(false),
        (SharedOrders::Zero, _, _) => {
            Err("this site has none of the shop's recent orders. Check the address".into())
        }
        (_, FormerAddress::Serves, _) => Err(
            "the shop still runs at its former address, so this site may be a staging copy. Redirect the former address \
             first, or set shop_moved to no for a new shop"
                .into(),
        ),
        (SharedOrders::All, FormerAddress::Forwards, _) | (_, _, Some(true)) => Ok(true),
        (SharedOrders::All, _, _) => Err(format!(
            "the former address does not redirect to this site, so it may be a copy. {CONFIRM}"
        )),
        (SharedOrders::Part, _, _) => Err(format!(
            "this site lacks some of the shop's recent orders, so it may be an older copy. {CONFIRM}"
        )),
        (SharedOrders::Unknown, _, _) => {
            Err(format!("the shop has no recent orders by which to recognise it. {CONFIRM}"))
        }
    }
}

async fn former_address(
    requested: &RequestedConnection,
    new: &Examination,
    to: &str,
) -> FormerAddress {
    let examined = connect::examine(&requested.name, requested.kind, &requested.stored, false);
    let Ok(former) = tokio::time::timeout(FORMER_TIMEOUT, examined).await else {
        return FormerAddress::Silent;
    };
    let is_redirected = former.redirect.as_deref().map(site_of) == Some(site_of(to));
    if is_redirected || !former.has_errors() && former.account == new.account {
        FormerAddress::Forwards
    } else if former.has_errors() {
        FormerAddress::Silent
    } else {
        FormerAddress::Serves
    }
}

async fn shared_orders(admin: &AdminApi, channel: &ChannelConfig) -> Result<SharedOrders, Problem> {
    let Some(source) = channel.source() else { return Ok(SharedOrders::Unknown) };
    let name = channel.name.clone();
    let newest = admin.read_state(move |frozen, _| Ok(newest_orders(&frozen.data, &name))).await?;
    let mut shared = 0;
    for order in &newest {
        let record = source.order(&order.id).await.map_err(|error| {
            let reason = format!("comparing orders failed: {error}. Try again in a minute");
            wrong(connectors::settings::without_secrets(&reason).into_owned())
        })?;
        shared += usize::from(record.as_ref().and_then(key_of) == Some(order.key));
    }
    Ok(match shared {
        0 if newest.is_empty() => SharedOrders::Unknown,
        0 => SharedOrders::Zero,
        _ if shared < newest.len() => SharedOrders::Part,
        _ => SharedOrders::All,
    })
}

/// An order of the ledger. The oldest sorts first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ComparedOrder {
    placed: Millis,
    id: String,
    key: u64,
}

/// The channel's newest orders that took units. Shops routinely delete the others.
fn newest_orders(data: &Data, channel: &str) -> BTreeSet<ComparedOrder> {
    let mut newest = BTreeSet::new();
    for (id, order) in data.orders.entries().iter().filter(|(id, _)| id.channel == channel) {
        let order = order.get();
        let has_units = order.lines.values().any(|line| line.quantity > 0);
        if has_units && order.key != 0 && order.previous_number.is_none() {
            newest.insert(ComparedOrder {
                placed: order.placed,
                id: id.id.to_string(),
                key: order.key,
            });
        }
        if newest.len() > COMPARED_MAX {
            newest.pop_first();
        }
    }
    newest
}

fn key_of(record: &PolledRecord) -> Option<u64> {
    let ParseResult::Facts(facts) = &record.understood else { return None };
    facts.iter().find_map(|fact| match fact {
        Fact::Image { traits, .. } => traits.as_ref()?.key,
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::FormerAddress::{Forwards, Serves, Silent};
    use super::SharedOrders::{All, Part, Unknown, Zero};
    use super::{check_alias, decide};

    // A fresh copy would go live although the merchant has said that it is a different shop.
    #[test]
    fn a_site_with_the_same_home_page_is_rejected_after_a_no() {
        for (orders, unasked) in [(All, true), (Unknown, true), (Part, false), (Zero, false)] {
            let results =
                [None, Some(true), Some(false)].map(|answer| check_alias(orders, answer).is_ok());
            assert_eq!(results, [unasked, true, false]);
        }
    }

    // A copy that is taken for the shop would get its quantities, while the shop sells unnoticed.
    #[test]
    fn an_answer_only_fills_a_gap_in_the_evidence() {
        for (orders, former, unasked, confirmed) in [
            (All, Forwards, Some(true), Some(true)),
            (All, Silent, None, Some(true)),
            (Part, Forwards, None, Some(true)),
            (Unknown, Forwards, None, Some(true)),
            (All, Serves, None, None),
            (Unknown, Serves, Some(false), None),
            (Zero, Forwards, Some(false), None),
        ] {
            let results =
                [None, Some(true), Some(false)].map(|answer| decide(orders, former, answer).ok());
            assert_eq!(results, [unasked, confirmed, Some(false)]);
        }
    }
}
