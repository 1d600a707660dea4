//! The page `attention`: everything that waits for a person, with its fix.

use askama::Template;
use serde::Deserialize;

use super::Route;
use super::channels::closed::{self, ClosedShop};
use crate::filters::{self, address, counted, grouped, isolated};
use crate::reply::{Done, Outcome, Rejection, page, parts};
use crate::visit::{Visit, header};
use client::calls;
use schema::OpenEnum;
use schema::attention::{
    AttentionGroup, AttentionItem, AttentionKind, AttentionList, AttentionQuery, HideRequest,
    UnhideRequest,
};
use schema::channels::{PushRequest, PushSwitch};
use schema::conditions::{Action, Code, Severity};
use schema::errors::worded;
use schema::manage::ChannelEdit;
use schema::orders::{ClosingOutcome, OrderClosing};
use schema::queue::{Concerned, DELIVERIES_TOPIC, Redrive};

pub(super) const ROUTES: &[Route] = routes![
    page "attention" => list,
    page "attention/summary" => summary,
    action "attention/difference" => decide,
    action "attention/feed" => feed,
    action "attention/order" => close_order,
    action "attention/push" => push,
    action "attention/pushes" => switch_pushes,
    action "attention/release" => release,
    action "attention/restore" => end_restore_wait,
    action "attention/retry" => retry,
    action "attention/location" => keep_location,
    action "attention/hide" => hide,
    action "attention/unhide" => unhide,
    action "attention/test" => test,
];

/// Items of each kind. With more, a page with all kinds would be too large.
pub(super) const ITEMS_MAX: usize = 10;
/// Items on the page of one kind.
const KIND_ITEMS_MAX: usize = 100;

#[derive(Template)]
#[template(path = "attention.html")]
struct AttentionPage {
    list: AttentionList,
    /// The only kind that is shown.
    kind: Option<OpenEnum<AttentionKind>>,
    /// True if the page shows the hidden items.
    hidden: bool,
    may_write: bool,
    lacks_backups: bool,
}

#[derive(Template)]
#[template(path = "attention_summary.html")]
struct Summary {
    list: AttentionList,
    closed: Vec<ClosedShop>,
}

/// A button of an item: an action, or a link to the page that has the fix.
pub(super) struct Button {
    pub(super) label: String,
    pub(super) address: String,
    is_action: bool,
}

fn link(label: &str, path: &str, fields: &[(&str, &str)]) -> Button {
    Button { label: label.into(), address: address(path, fields), is_action: false }
}

fn action(label: &str, path: &str, fields: &[(&str, &str)]) -> Button {
    Button { is_action: true, ..link(label, &format!("attention/{path}"), fields) }
}

impl AttentionPage {
    fn shows(&self, group: &AttentionGroup) -> bool {
        !self.hidden && self.kind.as_ref().is_none_or(|kind| *kind == group.kind)
    }

    /// An id for an element. That of an item may hold any text.
    fn element(item: &AttentionItem) -> String {
        let id =
            percent_encoding::utf8_percent_encode(&item.id, percent_encoding::NON_ALPHANUMERIC);
        format!("item-{id}")
    }

    fn buttons(&self, item: &AttentionItem) -> Vec<Button> {
        let mut buttons = buttons(item);
        buttons.retain(|button| self.may_write || !button.is_action);
        buttons
    }
}

/// The link beside a condition on the page of its shop.
pub(super) fn shop_link(item: &AttentionItem) -> Option<Button> {
    let is_on_page = item.code != Code::PlaceAbandoned
        && matches!(
            item.action.known(),
            Some(Action::OpenChannel | Action::Resume | Action::Reopen | Action::GoLive)
        );
    let mut links = buttons(item);
    if !links.is_empty() && item.severity != Severity::Info {
        // That page has the actions.
        links.push(link("Open the fix", "attention", &[]));
    }
    links.into_iter().find(|button| !is_on_page && !button.is_action)
}

/// The actions that the page of a shop offers for a condition, because Needs attention does not list it.
pub(super) fn shop_actions(item: &AttentionItem) -> impl Iterator<Item = Button> {
    buttons(item).into_iter().filter(|button| button.is_action && item.severity == Severity::Info)
}

/// Returns true for an action that only the command line has. The page `system/commands` shows its command.
fn needs_command(item: &AttentionItem) -> bool {
    matches!(item.action.known(), Some(Action::ActivateCopy | Action::ConfirmClock))
}

/// The link to the page that shows an item's commands and setting keys, if it has any.
fn operator_link(item: &AttentionItem) -> Option<Button> {
    let hint = item.code.known()?.spec().operator_hint;
    let mut texts = item.reason.iter().chain([&item.cure]);
    let has_codes = !item.reason_codes.is_empty() || !item.cure_codes.is_empty();
    let is_reworded = item.channel.is_none()
        && (has_codes || texts.any(|text| schema::labels::labelled(text) != *text));
    (is_reworded || !hint.is_empty()).then(|| link("Technical details", "system/health", &[]))
}

fn restore_button(item: &AttentionItem) -> Option<Button> {
    let shop = item.parameters.get("awaited")?.as_str();
    Some(action(&format!("Stop waiting for {shop}"), "restore", &[("channel", shop)]))
}

/// The answers that a difference has, each with its result.
fn answers(item: &AttentionItem) -> impl Iterator<Item = Button> {
    let on_sale = |side: &str, result: &str| {
        Some(format!("{side} is right: {} on sale", grouped(item.parameters.get(result)?)))
    };
    let labels = if item.location.is_some() {
        let units = item.units.unwrap_or_default();
        let sign = if units > 0 { "+" } else { "" };
        [format!("The ERP is right: apply {sign}{}", grouped(units)), "My stock is right".into()]
            .map(Some)
    } else {
        [on_sale("The shop", "if_accepted"), on_sale("My stock", "if_rejected")]
    };
    let drift = ("drift", item.drift.as_deref().unwrap_or_default());
    labels.into_iter().zip(["true", "false"]).filter_map(move |(label, accept)| {
        Some(action(&label?, "difference", &[drift, ("accept", accept)]))
    })
}

#[rustfmt::skip]
fn buttons(item: &AttentionItem) -> Vec<Button> {
    let [channel, sku, order, feed, location] =
        [("channel", &item.channel), ("sku", &item.sku), ("order", &item.order), ("feed", &item.feed), ("location", &item.location)]
        .map(|(name, value)| (name, value.as_deref().unwrap_or_default()));
    let (yes, no) = (("accept", "true"), ("accept", "false"));
    let shop = link("Open the shop", "channels/channel", &[channel]);
    let goods = link("Open the SKU", "stock/sku", &[sku]);
    let sale = item.order.as_ref().map(|_| link("Open the order", "orders/order", &[channel, order]));
    match item.action.known().unwrap_or(Action::None) {
        Action::OpenSku | Action::Explain => sale.into_iter().chain([goods]).collect(),
        Action::RenewCredentials => vec![link("Enter credentials", "channels/connect", &[channel, ("renew", "true")]), shop],
        Action::Resume => {
            vec![Button { is_action: true, ..link("Update again", "channels/switch", &[channel, ("to", "resume")]) }, shop]
        }
        Action::Resync => {
            vec![Button { is_action: true, ..link("Resynchronise", "channels/switch", &[channel, ("to", "resync")]) }, shop]
        }
        Action::Redrive => {
            vec![action("Try again", "retry", &[channel]), link("Technical details", "system/topic", &[("topic", DELIVERIES_TOPIC)])]
        }
        Action::Push => vec![action("Try again", "push", &[channel, sku]), goods],
        Action::EndRestoreWait => restore_button(item).into_iter().collect(),
        Action::DecideDrift => answers(item).chain([goods]).collect(),
        Action::OpenChannel if item.code == Code::SecondWriter => vec![link("Review the changes", "channels/edits", &[channel]), shop],
        Action::DecideDrifts => vec![link("Review the changes", "channels/edits", &[channel])],
        Action::ListDifferences | Action::ListDrifts => vec![link("See the differences", "channels/differences", &[channel])],
        Action::DecideFeed => {
            let since = ("since", item.since.as_deref().unwrap_or_default());
            vec![action("Apply the file", "feed", &[feed, since, yes]), action("Drop it", "feed", &[feed, since, no])]
        }
        Action::OpenFeed => vec![link("See the changes", "changes", &[])],
        Action::OpenChange => vec![link("Open the change", "changes/change", &[("id", &item.change.unwrap_or_default().to_string())])],
        Action::ListOverdue => vec![link("See what is overdue", "receive", &[])],
        Action::CloseOrder => {
            let close = |label, outcome| action(label, "order", &[channel, order, ("outcome", outcome)]);
            [close("It was shipped", "shipped"), close("It was cancelled", "cancelled")].into_iter().chain(sale).collect()
        }
        Action::OpenOrder => sale.into_iter().collect(),
        Action::LinkListings => vec![link("Link listings", "channels/link", &[channel])],
        Action::DecideBackorders => {
            let answer = |label, response| Button { is_action: true, ..link(label, "channels/backorders", &[channel, ("answer", response)]) };
            vec![answer("Intended", "intended"), answer("Not intended", "unintended"), link("Answer by listing", "channels/backorders", &[channel])]
        }
        Action::ListBackorders => vec![link("See the listings", "channels/backorders", &[channel])],
        Action::Count => vec![link("Count stock", "count", &[]), shop],
        Action::GoLive => vec![link("Go live", "channels/live", &[channel]), shop],
        Action::KeepLocation => vec![action("Keep this location", "location", &[location, yes]), link("Set its kind", "stock/locations", &[]), goods],
        Action::ListLocations => vec![link("Open Locations", "stock/locations", &[])],
        Action::Audit => vec![Button { is_action: true, ..link("Audit again", "audit/start", &[channel]) }],
        Action::TestMessage => vec![action("Try again", "test", &[])],
        Action::OpenChannel if item.code == Code::PlaceAbandoned => vec![link("See the location", "channels/places", &[channel])],
        Action::OpenChannel | Action::Reopen => vec![shop],
        Action::Connect => vec![link("Open the connection", "channels/connect", &[channel]), shop],
        Action::ListDeliveries => vec![link("See them", "attention", &[("kind", "erp_delivery")])],
        Action::OpenTopic => vec![link("See the messages", "system/topic", &[("topic", item.parameters.get("topic").map_or("", String::as_str))])],
        Action::RotateKeys | Action::ShowRotation => vec![link("Open Keys and members", "system/members", &[])],
        Action::SaveRecoveryKey => vec![link("Save the recovery key", "settings", &[])],
        Action::OpenSystem => vec![link("Open System", "system", &[])],
        Action::ActivateCopy | Action::ConfirmClock => vec![link("Open System", "system/commands", &[])],
        Action::UseAdapter => vec![action("Use the adapter", "pushes", &[channel, ("pushes", "true")])],
        Action::StopPushes => vec![action("Stop sending quantities", "pushes", &[channel, ("pushes", "false")])],
        Action::SetPlace => vec![link("Map the location", "channels/places", &[channel])],
        Action::None => operator_link(item).into_iter().collect(),
    }
}

async fn fetch(visit: &Visit, limit: usize, recent: bool) -> Result<AttentionList, Rejection> {
    let query = AttentionQuery { limit: Some(limit), recent, channel: None };
    visit.fetch(calls::list_attention().query(&query)).await
}

/// The list that all open pages share. It is at most 2 seconds old.
pub(super) async fn shared(visit: &Visit) -> Result<AttentionList, Rejection> {
    fetch(visit, ITEMS_MAX, true).await
}

/// The items that only a command can fix.
pub(super) async fn for_operator(visit: &Visit) -> Result<Vec<AttentionItem>, Rejection> {
    let list = fetch(visit, KIND_ITEMS_MAX, false).await?;
    let items = list.groups.into_iter().flat_map(|group| group.items);
    Ok(items.chain(list.notes).chain(list.hidden).filter(needs_command).collect())
}

async fn for_locations(visit: &Visit) -> Result<AttentionList, Rejection> {
    let query = AttentionQuery { limit: None, recent: true, channel: None };
    visit.fetch(calls::list_attention().query(&query)).await
}

/// Like [`shared`], for a page that also calls [`locations`]. A node caches one list, so two limits would evict each other.
pub(super) async fn shared_with_locations(visit: &Visit) -> Result<AttentionList, Rejection> {
    let mut list = for_locations(visit).await?;
    for group in &mut list.groups {
        group.items.truncate(ITEMS_MAX);
    }
    Ok(list)
}

/// The locations that items name, for other pages.
pub(super) async fn locations(visit: &Visit) -> Result<Vec<String>, Rejection> {
    let list = for_locations(visit).await?;
    let items = list.groups.into_iter().flat_map(|group| group.items).chain(list.hidden);
    Ok(items.filter_map(|item| item.location).collect())
}

async fn list(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        kind: Option<OpenEnum<AttentionKind>>,
        #[serde(default)]
        hidden: bool,
    }
    let Input { kind, hidden } = visit.input()?;
    // The page after an action must show its effect, so only a refresh takes a shared list.
    let is_refresh = header(&visit.parts.headers, "console-refresh").is_some();
    let list = fetch(visit, if kind.is_some() { KIND_ITEMS_MAX } else { ITEMS_MAX }, is_refresh)
        .await?
        .by_fix();
    let kind = kind.filter(|kind| list.groups.iter().any(|group| group.kind == *kind));
    let hidden = hidden && !list.hidden.is_empty();
    let lacks_backups = super::settings::lacks_backups(visit).await?;
    page(
        "Needs attention",
        &AttentionPage { list, kind, hidden, lacks_backups, may_write: visit.may_write() },
    )
}

async fn summary(visit: &Visit) -> Outcome {
    let list = shared(visit).await?.by_fix();
    let closed = closed::shops(visit, &list).await?;
    parts(&Summary { list, closed })
}

async fn hide(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        id: String,
        version: Option<String>,
        days: Option<u64>,
    }
    let Input { id, version, days } = visit.input()?;
    let undo = address("attention/unhide", &[("id", &id)]);
    let for_ms = days.map(|days| days.saturating_mul(types::limits::DAY_MS));
    let request = HideRequest { id, for_ms, version: if days.is_none() { version } else { None } };
    visit.call(calls::hide_attention_item(&request)).await?;
    let snoozed = days.map(|days| format!("Snoozed for {}.", counted(days, "day")));
    Ok(Done::new(snoozed.as_deref().unwrap_or("Dismissed until it changes.")).undo(undo).into())
}

async fn unhide(visit: &Visit) -> Outcome {
    let request = UnhideRequest { id: visit.values("id").pop().unwrap_or_default() };
    visit.call(calls::unhide_attention_item(&request)).await?;
    Ok(Done::new("The item is listed again.").into())
}

async fn decide(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        drift: String,
        accept: bool,
    }
    let Input { drift, accept } = visit.input()?;
    let call = if accept { calls::accept_drift(&drift) } else { calls::reject_drift(&drift) };
    let change = match visit.fetch(call).await {
        // A refusal would leave the outdated question on the page.
        Err(rejection) if rejection.is_outdated => return Ok(Done::new(rejection.text).into()),
        decided => decided?.change,
    };
    // A decision on an ERP's quantity records no change, so it has no undo.
    let done = match (change, accept) {
        (None, true) => "The difference is applied.",
        _ => super::stock::off_sale::answered(accept),
    };
    Ok(super::changes::undoable(Done::new(done), change).into())
}

async fn feed(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        feed: String,
        /// The arrival time of the file that the person saw.
        since: Option<String>,
        accept: bool,
    }
    let Input { feed, since, accept } = visit.input()?;
    let list = fetch(visit, KIND_ITEMS_MAX, false).await?;
    let mut items = list.groups.iter().flat_map(|group| &group.items).chain(&list.hidden);
    if !items.any(|item| item.feed.as_ref() == Some(&feed) && item.since == since) {
        return Err(Rejection::new(
            "This file is no longer held. If a newer one is, decide on that.",
        ));
    }
    if !accept {
        visit.call(calls::reject_feed_file(&feed)).await?;
        return Ok(Done::new(format!("The file of {feed} is dropped.")).into());
    }
    let recorded = visit.fetch(calls::accept_feed_file(&feed)).await?;
    let (rows, change) = recorded.import.map_or((0, None), |import| (import.rows, import.change));
    let done = Done::new(format!("The file of {feed} is applied: {}.", counted(rows, "row")));
    Ok(super::changes::undoable(done, change).into())
}

async fn close_order(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        channel: String,
        order: String,
        outcome: OpenEnum<ClosingOutcome>,
    }
    let Input { channel, order, outcome } = visit.input()?;
    if !visit.has("sure") {
        let question = format!("Close the order as {outcome}? This cannot be undone.");
        return Err(Rejection::new(question).offer("Close it for good", visit.repeat_url("sure")));
    }
    let done = Done::new(format!("The order is closed as {outcome}."));
    visit.call(calls::close_order(&channel, &order, &OrderClosing { outcome })).await?;
    Ok(done.into())
}

#[derive(Deserialize)]
struct ShopInput {
    channel: String,
    sku: Option<String>,
}

async fn push(visit: &Visit) -> Outcome {
    let ShopInput { channel, sku } = visit.input()?;
    visit
        .call(calls::push_channel(&channel, &PushRequest { sku, ..PushRequest::default() }))
        .await?;
    Ok(Done::new(format!(
        "The quantity is sent again. If {channel} refuses it, it comes back here."
    ))
    .into())
}

async fn release(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        channel: String,
        sku: String,
        through: String,
    }
    let Input { channel, sku, through } = visit.input()?;
    let call = calls::push_channel(&channel, &PushRequest::release(&sku, &through));
    let change = visit.fetch(call).await?.change;
    let done = Done::new("The units are released. Any that went missing later stay off sale.");
    Ok(super::changes::undoable(done, change).into())
}

async fn end_restore_wait(visit: &Visit) -> Outcome {
    let ShopInput { channel, .. } = visit.input()?;
    let request = PushRequest { end_restore_wait: true, ..PushRequest::default() };
    visit.call(calls::push_channel(&channel, &request)).await?;
    Ok(Done::new(format!("The restore no longer waits for the orders of {channel}.")).into())
}

/// Switches a channel's pushes. A channel that gets them is also polled.
async fn switch_pushes(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        channel: String,
        pushes: bool,
    }
    let Input { channel, pushes } = visit.input()?;
    if pushes {
        let edit = ChannelEdit { fetches: Some(true), ..ChannelEdit::default() };
        visit.call(calls::edit_channel(&channel, &edit)).await?;
    }
    visit.call(calls::switch_pushes(&channel, &PushSwitch { pushes, overwrite: false })).await?;
    let when = if pushes { "now" } else { "no longer" };
    Ok(Done::new(format!("Quantities are {when} sent to {channel}.")).into())
}

async fn retry(visit: &Visit) -> Outcome {
    let ShopInput { channel, .. } = visit.input()?;
    let mut which = Redrive::default();
    which.filter.channel = Some(channel);
    let Concerned { messages } = visit.fetch(calls::redrive(DELIVERIES_TOPIC, &which)).await?;
    if messages == 0 {
        return Err(Rejection::new(
            "These messages still cannot be read. Look at them, and record their sales by hand.",
        ));
    }
    let messages = counted(messages, "message");
    Ok(Done::new(format!("Tried {messages} again. Those that still cannot be recorded stay here."))
        .into())
}

/// Appends a location to the ordered list, which confirms that it is no misspelling, or removes it again.
async fn keep_location(visit: &Visit) -> Outcome {
    #[derive(Deserialize)]
    struct Input {
        location: String,
        accept: bool,
    }
    let Input { location, accept } = visit.input()?;
    let mut locations = visit.fetch(calls::get_locations()).await?;
    let name = isolated(&location);
    if locations.locations.first().is_none_or(|first| *first == location) {
        return Err(Rejection::new(format!(
            "Stock is recorded at the first location if you name none, so a shop should sell from it. Let one sell \
             from {name}, or put another location first."
        )));
    }
    locations.locations.retain(|candidate| *candidate != location);
    locations.locations.extend(accept.then(|| location.clone()));
    visit.call(calls::put_locations(&locations)).await?;
    if !accept {
        return Ok(Done::new(format!("{name} is listed again.")).into());
    }
    let undo = address("attention/location", &[("location", &location), ("accept", "false")]);
    Ok(Done::new(format!("{name} is now one of your locations. No shop sells from it."))
        .undo(undo)
        .into())
}

async fn test(visit: &Visit) -> Outcome {
    let tested = visit.fetch(calls::send_test_message()).await?;
    let lines = tested.recipients.iter().map(|to| match &to.failure {
        Some(reason) => format!(
            "Not sent to {}: {}.",
            to.description,
            isolated(&worded(reason, &to.failure_codes))
        ),
        None => format!("A test message was sent to {}.", to.description),
    });
    let text = lines.collect::<Vec<_>>().join("\n");
    if tested.recipients.iter().any(|to| to.failure.is_some()) {
        return Err(Rejection::new(text));
    }
    Ok(Done::new(text).into())
}
