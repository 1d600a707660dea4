//! The page `receive`: goods that are ordered or have arrived, by purchase order. `files` previews and books them.

use askama::Template;
use serde::Deserialize;

use super::channels::master::Masters;
use super::{Route, changes, files};
use crate::filters;
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;
use client::calls;
use model::changes::{
    ArrivalQuery, Imported, IncomingGoods, IncomingQuery, ReceiptDetails, ReceiptSummary,
};
use model::page::{ListPage, Paging};

pub(super) const ROUTES: &[Route] =
    routes![page "receive" => page, action "receive/all" => all_arrived];

const ORDERS: usize = 15;

#[derive(Deserialize)]
struct PageParams {
    #[serde(default)]
    reference: String,
    older: Option<String>,
    /// The cursor of the incoming goods.
    after: Option<String>,
    location: Option<String>,
}

#[derive(Template)]
#[template(path = "receive.html")]
struct ReceivePage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
    masters: Masters,
    reference: String,
    order: Option<ReceiptDetails>,
    orders: ListPage<ReceiptSummary>,
    incoming: ListPage<IncomingGoods>,
}

async fn page(visit: &Visit) -> Outcome {
    let PageParams { reference, older, after, .. } = visit.input()?;
    let paging = Paging { limit: Some(ORDERS), cursor: older };
    let incoming = Paging { limit: Some(ORDERS), cursor: after };
    let order = visit.find(calls::get_receipt(&reference)).await?;
    let own = IncomingQuery { reference: order.as_ref().map(|order| order.reference.clone()) };
    let locations = files::locations(visit).await?;
    let masters = Masters::of(visit, &locations).await?;
    let page = ReceivePage {
        visit,
        locations,
        masters,
        order,
        orders: visit.fetch(calls::list_receipts().query(&paging)).await?,
        incoming: visit.fetch(calls::list_incoming().query(&own).query(&incoming)).await?,
        reference,
    };
    reply::page("Receive", &page)
}

impl ReceivePage<'_> {
    /// The ERP in which the order's goods are received.
    fn master(&self) -> Option<&String> {
        self.incoming.items.iter().find_map(|goods| goods.master.as_ref())
    }

    /// Returns true if goods are on their way that the lines of the order lack, as the other products of a transfer.
    fn has_unlisted(&self) -> bool {
        let lines = self.order.iter().flat_map(|order| &order.lines);
        let listed: i64 = lines.filter_map(|line| line.open).map(|open| open.max(0)).sum();
        self.incoming.items.iter().map(|goods| goods.units).sum::<i64>() > listed
    }
}

async fn all_arrived(visit: &Visit) -> Outcome {
    let PageParams { reference, location, .. } = visit.input()?;
    let call = calls::receive_incoming().query(&ArrivalQuery { reference, location });
    let Imported { change, preview, .. } = visit.fetch(call).await?;
    let units = filters::counted(preview.map_or(0, |preview| preview.units_up), "unit");
    Ok(changes::undoable(Done::new(format!("Received: {units}.")), change).into())
}
