//! The pages of the shops: their state, and the buttons that stop selling or updating. `connect` leads a new shop to its
//! opening count, `link` links its listings, and `live` lets it be told its quantities. `backorders` lists those that sell at 0.
//! `places` maps its locations, and `test` tries the connection. `master` has the pages about an ERP's stock.
//! `status`, `tabs` and `closed` have the parts that several pages share.

mod backorders;
mod checkout;
pub(super) mod closed;
mod connect;
mod disconnect;
mod edits;
mod link;
mod live;
pub(super) mod master;
mod places;
pub(super) mod status;
pub(super) mod tabs;
mod test;

use askama::Template;
use connectors::kind::ChannelKind;
use serde::Deserialize;

use super::{Route, attention};
use crate::filters::{self, address};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::Visit;
use client::calls;
use schema::attention::{AttentionItem, AttentionList};
use schema::channels::{ChannelDetails, PauseRequestBody, RefusedListing};
use schema::conditions::Severity;
use schema::manage::{ChannelEdit, CloseRequest, MissingChannels};
use schema::page::{PAGE_MAX, Paging};
use status::ShopStatus;

pub(super) const ROUTES: &[Route] = routes![
    page "channels" => list,
    page "channels/channel" => one,
    page "channels/connect" => connect::page,
    page "channels/link" => link::page,
    page "channels/live" => live::page,
    page "channels/places" => places::page,
    action "channels/places" => places::map,
    page "channels/test" => test::page,
    action "channels/test" => test::begin,
    page "channels/backorders" => backorders::page,
    action "channels/backorders" => backorders::answer,
    page "channels/disconnect" => disconnect::page,
    action "channels/disconnect" => disconnect::disconnect,
    page "channels/edits" => edits::page,
    action "channels/edits" => edits::choose,
    page "channels/erp" => master::open,
    page "channels/differences" => master::differences,
    action "channels/differences" => master::decide,
    page "channels/checkout" => checkout::page,
    page "channels/plugin" => checkout::plugin,
    action "channels/pairing" => checkout::pair,
    action "channels/switch" => switch,
    action "channels/locations" => sell_from,
    action "channels/connect" => connect::connect,
    action "channels/opening" => connect::opening,
    action "channels/link" => link::link,
    action "channels/live" => live::live,
];

const FAILURES: usize = 50;
/// The fewest location selectors that a form shows, unless there are fewer locations.
const CHOICES: usize = 4;

fn kind_name(kind: &str) -> &str {
    ChannelKind::named(kind).map_or(kind, |kind| kind.label)
}

fn is_erp(kind: &str) -> bool {
    ChannelKind::named(kind).is_some_and(ChannelKind::is_master)
}

/// Returns true if a kind sends its webhooks to `webhook_url`.
fn has_webhook_url(kind: &str) -> bool {
    !ChannelKind::named(kind).is_some_and(ChannelKind::has_queue)
}

/// Returns true if the orders of other shops become delivery orders in this ERP.
pub(super) fn gets_orders(shop: &ChannelDetails) -> bool {
    shop.erp.as_ref().is_some_and(|erp| erp.deliveries)
}

/// All channels.
pub(super) async fn all(visit: &Visit) -> Result<Vec<ChannelDetails>, Rejection> {
    let call = calls::list_channels().query(&Paging { limit: Some(PAGE_MAX), cursor: None });
    Ok(visit.fetch(call).await?.items)
}

/// All shops, without the channel `demo` of a first start while it has neither an API nor an order.
pub(super) async fn in_use(visit: &Visit) -> Result<Vec<ChannelDetails>, Rejection> {
    let mut shops = all(visit).await?;
    let is_demo = |shop: &ChannelDetails| {
        shop.name == "demo" && !shop.definition.pushes && !shop.definition.fetches
    };
    if shops.iter().any(is_demo) {
        let query = [("channel", "demo"), ("status", "all"), ("sort", "newest"), ("limit", "1")];
        let orders = visit.fetch(calls::list_orders().query(&query)).await?;
        shops.retain(|shop| !is_demo(shop) || !orders.items.is_empty());
    }
    Ok(shops)
}

/// The status of each shop in use.
pub(super) async fn statuses(
    visit: &Visit,
    list: &AttentionList,
) -> Result<Vec<ShopStatus>, Rejection> {
    Ok(in_use(visit).await?.into_iter().map(|shop| ShopStatus::new(shop, list)).collect())
}

/// The class of a condition's note.
fn tone(item: &AttentionItem) -> &'static str {
    match item.severity.known().filter(|_| item.hidden.is_none()) {
        Some(Severity::Critical | Severity::Error) => "bad",
        Some(Severity::Warning) => "warn",
        Some(Severity::Info) | None => "",
    }
}

#[derive(Deserialize)]
struct Named {
    channel: String,
}

/// The channel that a request names.
async fn named(visit: &Visit) -> Result<ChannelDetails, Rejection> {
    visit.fetch(calls::get_channel(&visit.input::<Named>()?.channel)).await
}

fn page_of(path: &str, channel: &str) -> String {
    address(&format!("channels/{path}"), &[("channel", channel)])
}

/// Returns true if a shop can be told to show 0.
fn can_close(shop: &ChannelDetails) -> bool {
    shop.definition.pushes && !shop.definition.shadow && shop.erp.is_none()
}

pub(super) fn unlinked(shop: &ChannelDetails) -> u64 {
    shop.catalogue.as_ref().map_or(0, |catalogue| catalogue.unlinked)
}

#[derive(Template)]
#[template(path = "channels/list.html")]
struct ShopsPage<'a> {
    visit: &'a Visit,
    rows: Vec<ShopStatus>,
    /// The channels of the config file that the cluster lacks.
    missing: Vec<String>,
}

async fn list(visit: &Visit) -> Outcome {
    let MissingChannels { missing } = visit.fetch(calls::list_missing_channels()).await?;
    let list = attention::shared(visit).await?;
    let rows = statuses(visit, &list).await?;
    reply::page("Shops", &ShopsPage { visit, rows, missing })
}

#[derive(Template)]
#[template(path = "channels/channel.html")]
struct ShopPage<'a> {
    visit: &'a Visit,
    shop: &'a ChannelDetails,
    status: &'a ShopStatus,
    failures: Vec<RefusedListing>,
    locations: Vec<String>,
}

async fn one(visit: &Visit) -> Outcome {
    let list = attention::shared_with_locations(visit).await?;
    let status = ShopStatus::new(named(visit).await?, &list);
    let shop = &status.shop;
    let failures =
        calls::list_failures(&shop.name).query(&Paging { limit: Some(FAILURES), cursor: None });
    let failures = visit.fetch(failures).await?.items;
    let locations = super::files::sources(visit).await?;
    reply::page(&shop.name, &ShopPage { visit, shop, status: &status, failures, locations })
}

/// The locations that a form has chosen, in their order.
fn chosen(visit: &Visit) -> Vec<String> {
    visit.values("from").into_iter().filter(|location| !location.is_empty()).collect()
}

async fn sell_from(visit: &Visit) -> Outcome {
    let (shop, sum) = (named(visit).await?, chosen(visit));
    let done =
        Done::new(format!("{} sells from {}.", shop.name, filters::isolated(&sum.join(" + "))));
    let edit = ChannelEdit { sells_from: Some(sum), ..ChannelEdit::default() };
    visit.call(calls::edit_channel(&shop.name, &edit)).await?;
    let before = shop.definition.sources().iter().map(|location| ("from", location.as_str()));
    let fields: Vec<_> = before.chain([("channel", shop.name.as_str())]).collect();
    Ok(done.undo(address("channels/locations", &fields)).into())
}

/// The operations that need no preview.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Switch {
    Close,
    Open,
    Pause,
    Resume,
    Reconcile,
    Resync,
    Add,
}

#[derive(Deserialize)]
struct Switching {
    to: Switch,
    until: Option<String>,
}

/// Applies an operation to each `channel` of the form.
async fn switch(visit: &Visit) -> Outcome {
    let (Switching { to, until }, shops) = (visit.input()?, visit.values("channel"));
    let (effect, opposite) = match to {
        Switch::Close => ("Selling stops, and linked listings go to 0", Some("open")),
        Switch::Open => ("Selling again", None),
        Switch::Pause => ("No longer updated, and still selling what it shows", Some("resume")),
        Switch::Resume => ("Updated again", Some("pause")),
        Switch::Reconcile => ("All quantities are being checked", None),
        Switch::Resync => ("Orders and stock are being read again", None),
        Switch::Add => ("Added", None),
    };
    if shops.is_empty() {
        return Err(Rejection::new("Choose at least one shop."));
    }
    for (done, shop) in shops.iter().enumerate() {
        let call = match to {
            Switch::Close => calls::close_channel(
                shop,
                &CloseRequest { until: until.clone(), time_zone: Some(visit.zone().into()) },
            ),
            Switch::Pause => calls::pause_channel(
                shop,
                &PauseRequestBody {
                    why: Some(format!("{} stopped the updates", visit.token.name)),
                },
            ),
            Switch::Open => calls::open_channel(shop),
            Switch::Resume => calls::resume_channel(shop),
            Switch::Reconcile => calls::reconcile_channel(shop),
            Switch::Resync => calls::resync_channel(shop),
            Switch::Add => calls::add_channel(shop),
        };
        visit.call(call).await.map_err(|mut rejection| {
            let before = shops.get(..done).filter(|before| !before.is_empty());
            let before = before
                .map(|before| format!("\nIt was done for {}.", before.join(", ")))
                .unwrap_or_default();
            rejection.text = format!("{shop}: {}{before}", rejection.text);
            rejection
        })?;
    }
    let done = Done::new(format!("{effect}: {}.", shops.join(", ")));
    let Some(opposite) = opposite else { return Ok(done.into()) };
    let fields: Vec<_> =
        shops.iter().map(|shop| ("channel", shop.as_str())).chain([("to", opposite)]).collect();
    Ok(done.undo(address("channels/switch", &fields)).into())
}
