//! The page `orders/holds`: the units that checkouts hold.

use askama::Template;
use serde::Deserialize;

use crate::filters;
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::checkout::CheckoutHold;
use schema::page::{ListPage, Paging};

#[derive(Template)]
#[template(path = "orders/holds.html")]
struct HoldsPage {
    holds: ListPage<CheckoutHold>,
    may_write: bool,
}

#[derive(Deserialize)]
struct Chosen {
    channel: String,
    order: String,
    #[serde(default)]
    sure: bool,
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let paging: Paging = visit.input()?;
    let holds = visit.fetch(calls::list_checkout_holds().query(&paging)).await?;
    reply::page("Checkout holds", &HoldsPage { holds, may_write: visit.may_write() })
}

pub(super) async fn release(visit: &Visit) -> Outcome {
    let Chosen { channel, order, sure } = visit.input()?;
    if !sure {
        let question = "The units go back on sale. If this buyer still pays, they may be oversold.";
        return Err(Rejection::new(question).offer("Release the units", visit.repeat_url("sure")));
    }
    visit.call(calls::release_checkout_hold(&channel, &order)).await?;
    Ok(Done::new("The units are back on sale.").into())
}
