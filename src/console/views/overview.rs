//! The home page. Sales, the value and the products that run out read much of the ledger, so they follow as parts.

use askama::Template;

use super::channels::status::ShopStatus;
use super::{Route, attention, channels, settings};
use crate::filters::{self, counted};
use crate::reply::{self, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::OpenEnum;
use schema::attention::{AttentionKind, AttentionList};
use schema::conditions::Code;
use schema::page::ListPage;
use schema::reorder::ReorderLine;
use schema::report::{SalesReport, ShopFigures, StockValue, ValueQuery};

pub(super) const ROUTES: &[Route] = routes![
    page "overview" => page,
    page "overview/export" => export,
    action "overview/next" => next,
    action "overview/sales" => sales,
    action "overview/value" => value,
];

#[derive(Template)]
#[template(path = "overview/page.html")]
struct HomePage {
    list: AttentionList,
    rows: Vec<ShopStatus>,
    is_admin: bool,
    lacks_backups: bool,
}

impl HomePage {
    /// The tone and the sentence that say whether the shops match the stock. Only an audit can confirm it.
    fn verdict(&self) -> (&'static str, String) {
        let audit = self.list.verification.clone().unwrap_or_default();
        let shops = self.rows.iter().filter(|row| row.is_out_of_sync).count();
        let unlinked: u64 = self.rows.iter().map(|row| channels::unlinked(&row.shop)).sum();
        let listings = audit.not_synced.max(unlinked);
        if self.list.alarm.is_some() {
            ("bad", "This server cannot check your shops".into())
        } else if shops > 0 {
            ("bad", format!("{} may not match your stock", counted(shops, "shop")))
        } else if listings > 0 {
            ("warn", format!("{} may not match your stock", counted(listings, "listing")))
        } else if self.list.groups.iter().any(|group| group.urgent) {
            ("bad", "An urgent problem needs your attention".into())
        } else if self.list.open_drifts > 0 {
            ("", "The audit has found no mismatch so far".into())
        } else if audit.verified == audit.listings.max(1) {
            ("good", "Your shops match your stock".into())
        } else {
            ("", "No mismatch found so far".into())
        }
    }

    /// The oversells that checkouts have prevented, if any checkout is protected.
    fn prevented(&self) -> Option<u64> {
        let checkouts = self.rows.iter().filter_map(|row| row.shop.checkout.as_ref());
        checkouts
            .filter(|checkout| checkout.heard_at.is_some())
            .map(|checkout| checkout.oversells_prevented)
            .reduce(u64::saturating_add)
    }
}

#[derive(Template)]
#[template(path = "overview/next.html")]
struct NextPart {
    next: ListPage<ReorderLine>,
}

#[derive(Template)]
#[template(path = "overview/sales.html")]
struct SalesPart {
    sales: SalesReport,
    shops: Vec<ShopFigures>,
}

#[derive(Template)]
#[template(path = "overview/value.html")]
struct ValuePart {
    stock: StockValue,
    day: String,
}

impl SalesPart {
    /// The length of a shop's bar, in percent.
    fn bar(&self, shop: &ShopFigures) -> i64 {
        shop.sold.max(0).saturating_mul(100)
            / self.shops.iter().map(|figures| figures.sold).fold(1, i64::max)
    }

    fn times(shop: &ShopFigures) -> Option<(String, String)> {
        shop.usual_ms.map(filters::span).zip(shop.slowest_ms.map(filters::span))
    }
}

async fn page(visit: &Visit) -> Outcome {
    let list = attention::shared(visit).await?;
    let rows = channels::statuses(visit, &list).await?;
    let (is_admin, lacks_backups) = (visit.is_admin(), settings::lacks_backups(visit).await?);
    let list = without_questions(list.by_fix());
    reply::page("Home", &HomePage { list, rows, is_admin, lacks_backups })
}

/// Takes the questions out of the groups, because they have a card of their own.
fn without_questions(mut list: AttentionList) -> AttentionList {
    let is_question = |code: &OpenEnum<Code>| {
        matches!(code.known(), Some(Code::Drift | Code::DriftWithheld | Code::ManyDrifts))
    };
    let counts = list.counts.iter().filter(|count| is_question(&count.code));
    let questions: usize = counts.map(|count| count.total).sum();
    for group in list.groups.iter_mut().filter(|group| group.kind == AttentionKind::Difference) {
        group.items.retain(|item| !is_question(&item.code));
        group.total = group.total.saturating_sub(questions).max(group.items.len());
    }
    list.groups.retain(|group| group.total > 0);
    list
}

async fn next(visit: &Visit) -> Outcome {
    let call = calls::list_reorder().query(&[("limit", "5"), ("time_zone", visit.zone())]);
    reply::parts(&NextPart { next: visit.fetch(call).await? })
}

async fn sales(visit: &Visit) -> Outcome {
    let sales = visit.fetch(calls::report_sales()).await?;
    let shops = channels::in_use(visit).await?.iter().map(|shop| sales.of_shop(shop)).collect();
    reply::parts(&SalesPart { sales, shops })
}

fn query(visit: &Visit) -> Result<ValueQuery, Rejection> {
    Ok(ValueQuery { time_zone: Some(visit.zone().into()), ..visit.input()? })
}

async fn value(visit: &Visit) -> Outcome {
    let query = query(visit)?;
    let stock = visit.fetch(calls::report_value().query(&query)).await?;
    reply::parts(&ValuePart { stock, day: query.day.unwrap_or_default() })
}

async fn export(visit: &Visit) -> Outcome {
    visit.download(calls::export_value().query(&query(visit)?), "stock-value.csv").await
}
