//! `stockraft channel list`, `set`, `close` and `remove`.

use std::time::Duration;

use clap::{ArgGroup, Args};
use hyper::StatusCode;

use crate::cli::ask::{client, fetch, fetch_all};
use crate::cli::channel::connect::questions::choice;
use crate::cli::import::change::{Consent, confirm};
use crate::cli::output::{cell, line, progress, show, table};
use crate::cli::{CommandError, NodeAddress, channel, one_of};
use client::{ApiResponse, ClientError, calls};
use node::leader::chores::missing_channel_hint;
use runtime::terminal::print_error;
use schema::OpenEnum;
use schema::channels::{ChannelDetails, EditTreatment};
use schema::manage::{ChannelEdit, ChannelRemoval, CloseRequest, RemovalProgress};
use schema::orders::ClosingOutcome;

/// The pause between two looks at a removal.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Looks without progress after which the command ends: two minutes, since a listing may wait one for its push.
const IDLE_POLLS_MAX: u32 = 600;
/// Open orders that a removal names.
const ORDERS_NAMED_MAX: usize = 10;

#[derive(Args)]
#[command(group(ArgGroup::new("settings").required(true).multiple(true)))]
pub(crate) struct SetArgs {
    /// The channel.
    channel: String,
    /// The sustained rate limit in calls per second, such as 0.5.
    #[arg(long, group = "settings", value_parser = rate)]
    rate: Option<f64>,
    /// Maximum number of calls in a burst.
    #[arg(long, group = "settings")]
    burst: Option<u64>,
    /// The daily rate limit in calls, or 0 for none. For eBay, it counts Trading API calls.
    #[arg(long, group = "settings")]
    per_day: Option<u64>,
    /// The id of the node that pushes to it and polls it.
    #[arg(long, group = "settings")]
    home: Option<u64>,
    /// Clear --home, so that the voter with the lowest id pushes and polls.
    #[arg(long, group = "settings", conflicts_with = "home")]
    no_home: bool,
    /// How long duplicate events are recognised, such as 7d.
    #[arg(long, group = "settings")]
    dedup_window: Option<humantime::Duration>,
    /// Whether its orders are fetched and polled.
    #[arg(long, group = "settings", value_parser = ["on", "off"])]
    fetches: Option<String>,
    /// The locations whose total stock the channel shows, such as main,north. An order uses the first one that can ship all
    /// of it.
    #[arg(long, group = "settings", value_name = "LOCATIONS")]
    sells_from: Option<String>,
    /// Who decides on a quantity edited in the shop's admin. ask (the default): a person. accept: the shop is right, if its
    /// number is certain. overwrite: your stock is right, if nothing was sold. In doubt, both ask a person.
    #[arg(long, group = "settings", value_parser = one_of::<EditTreatment>())]
    edits: Option<OpenEnum<EditTreatment>>,
    #[command(flatten)]
    target: NodeAddress,
}

/// JSON has no infinite number, and would leave the rate out.
fn rate(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|rate: &f64| rate.is_finite()).ok_or("write a number, such as 0.5")
}

#[derive(Args)]
pub(crate) struct CloseArgs {
    /// The channel.
    channel: String,
    /// When to reopen automatically: a time such as 2027-01-07T08:00:00+01:00, or a date for the start of that day.
    #[arg(long)]
    until: Option<String>,
    /// The time zone for a time without one, such as Europe/Berlin or +01:00. Defaults to UTC.
    #[arg(long, requires = "until")]
    time_zone: Option<String>,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
pub(crate) struct RemoveArgs {
    /// The channel.
    channel: String,
    /// Remove it immediately, and leave its quantities unchanged. Without this flag, a terminal prompts, and a script sets
    /// them to 0.
    #[arg(long)]
    abandon: bool,
    /// Close its open orders, as `order close --as` does. Without this flag, a terminal prompts, and in a script they keep
    /// their units.
    #[arg(long, value_name = "OUTCOME", value_parser = one_of::<ClosingOutcome>())]
    open_orders: Option<OpenEnum<ClosingOutcome>>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    target: NodeAddress,
}

/// The states of a channel, in words.
fn state(channel: &ChannelDetails) -> String {
    let states = [
        (channel.listings_left.is_some(), "leaving"),
        (channel.closed.is_some(), "closed"),
        (channel.paused.is_some(), "paused"),
        (channel.definition.shadow, "shadow"),
    ];
    let states: Vec<&str> =
        states.into_iter().filter_map(|(is, name)| is.then_some(name)).collect();
    if states.is_empty() { "live".into() } else { states.join(",") }
}

pub(crate) async fn list(target: &NodeAddress) -> Result<(), CommandError> {
    let all = fetch_all(target, calls::list_channels()).await?;
    show(target, &all, |all| {
        let mut rows = table!(&all.items, [name, definition.kind, owner, backlog, in_flight]);
        let states =
            ["state".into()].into_iter().chain(all.items.iter().map(|response| state(response)));
        rows.iter_mut().zip(states).for_each(|(row, state)| row.push(state));
        rows
    });
    let file = fetch(target, calls::list_missing_channels()).await?;
    file.missing.iter().for_each(|name| print_error(&missing_channel_hint(&cell(name))));
    Ok(())
}

pub(crate) async fn set(args: SetArgs) -> Result<(), CommandError> {
    let SetArgs {
        channel,
        rate,
        burst,
        per_day,
        home,
        no_home,
        dedup_window,
        fetches,
        edits,
        sells_from,
        target,
    } = args;
    let sells_from = sells_from.as_deref().map(channel::locations);
    let dedup_window_ms =
        dedup_window.map(|window| u64::try_from(window.as_millis()).unwrap_or(u64::MAX));
    let fetches = fetches.map(|switch| switch == "on");
    let edit = ChannelEdit {
        per_second: rate,
        burst,
        per_day,
        home,
        no_home,
        dedup_window_ms,
        fetches,
        edits,
        sells_from,
    };
    let changed = fetch(&target, calls::edit_channel(&channel, &edit)).await?;
    show(&target, &changed, |response| {
        let mut rows = table!(
            [response],
            [
                name,
                rate.per_second,
                rate.burst,
                definition.per_day,
                definition.home,
                definition.dedup_window_ms,
                definition.fetches
            ]
        );
        let sources = ["sells_from".into(), cell(&response.definition.sources().join(","))];
        rows.iter_mut().zip(sources).for_each(|(row, sources)| row.push(sources));
        rows.iter_mut()
            .zip(table!([response], [definition.edits]))
            .for_each(|(row, edits)| row.extend(edits));
        rows
    });
    if edit.sells_from.is_some() {
        for note in &changed.notes {
            print_error(&line(note));
        }
    }
    Ok(())
}

pub(crate) async fn close(args: CloseArgs) -> Result<(), CommandError> {
    let CloseArgs { channel, until, time_zone, target } = args;
    let call = calls::close_channel(&channel, &CloseRequest { until, time_zone });
    let closed = fetch(&target, call).await?;
    show(&target, &closed, |response| channel::line(response));
    closed.notes.iter().for_each(|note| print_error(&cell(note)));
    Ok(())
}

/// The effect of a removal, in words.
fn removal_effect(channel: &ChannelDetails, abandon: bool) -> String {
    let name = &channel.name;
    let how = if abandon {
        "is removed at once, and goes on selling what it shows"
    } else if connectors::ChannelKind::named(&channel.definition.kind)
        .is_some_and(connectors::ChannelKind::is_master)
    {
        "is removed, and keeps its quantities"
    } else if !channel.definition.pushes || channel.definition.shadow {
        "gets no pushes, so it is removed only if all its listings show 0 already. --abandon leaves them as they are"
    } else if channel.paused.is_some() {
        "is paused. Once it is resumed, all its listings go to 0, and then it is removed"
    } else {
        "is removed once all its listings are lowered to 0"
    };
    format!(
        "{name} {how}.\nThe other channels get its share. Its later sales are not recorded. Its links are kept for 30 days."
    )
}

/// Describes the open orders of a channel; `None` if it has none.
async fn open_orders(target: &NodeAddress, channel: &str) -> Result<Option<String>, CommandError> {
    let call = calls::list_orders().query(&[("channel", channel)]);
    let mut orders = fetch_all(target, call).await?.items;
    orders.sort_by(|one, other| one.placed.cmp(&other.placed));
    let units: i64 = orders.iter().map(|order| order.open).sum();
    let mut lines = vec![format!("Open orders: {}. Their committed units: {units}.", orders.len())];
    lines.extend(orders.iter().take(ORDERS_NAMED_MAX).map(|response| {
        let copy = response
            .same_sale
            .first()
            .map(|copy| format!(" (left to its copy on {})", copy.channel));
        let (number, skus) =
            (response.number.as_ref().unwrap_or(&response.order), response.skus.join(", "));
        line(&format!("- {number}: {} of {skus}{}", response.open, copy.unwrap_or_default()))
    }));
    let unnamed = orders.len().saturating_sub(ORDERS_NAMED_MAX);
    lines.extend((unnamed > 0).then(|| format!("- and {unnamed} more")));
    Ok((!orders.is_empty()).then(|| lines.join("\n")))
}

/// Asks for the parts of a removal that no flag has decided.
fn complete(
    removal: &mut ChannelRemoval,
    channel: &ChannelDetails,
    orders: Option<&str>,
) -> Result<(), CommandError> {
    orders.into_iter().for_each(print_error);
    let can_lower =
        channel.definition.pushes && !channel.definition.shadow && channel.erp.is_none();
    let question = "Leave its quantities, or set them to 0?";
    removal.abandon = removal.abandon
        || !can_lower
        || choice(question, &["leave", "zero"], Some("leave"))? == "leave";
    if orders.is_some() && removal.open_orders.is_none() {
        let words = ["keep", "shipped", "cancelled"];
        let response = choice("Keep these orders open, or close them?", &words, Some("keep"))?;
        removal.open_orders = (response != "keep").then(|| response.as_str().into());
    }
    Ok(())
}

/// The effect of a removal on the open orders, in words.
fn orders_effect(removal: &ChannelRemoval) -> String {
    let kept = "Its open orders need attention until you close them (`stockraft order close`) or connect the shop again.";
    let closed = |outcome| format!("Its open orders are closed as {}.", cell(outcome));
    removal.open_orders.as_ref().map_or_else(|| kept.into(), closed)
}

pub(crate) async fn remove(args: RemoveArgs) -> Result<(), CommandError> {
    let RemoveArgs { channel, consent, target, .. } = args;
    let mut removal = ChannelRemoval { abandon: args.abandon, open_orders: args.open_orders };
    let response = fetch(&target, calls::get_channel(&channel)).await?;
    let orders = open_orders(&target, &channel).await?;
    if consent.is_interactive() {
        complete(&mut removal, &response, orders.as_deref())?;
    }
    let mut effect = vec![removal_effect(&response, removal.abandon)];
    if !consent.is_interactive() {
        effect.extend(orders.clone());
    }
    effect.extend(orders.as_ref().map(|_| orders_effect(&removal)));
    let effect = effect.join("\n");
    if consent.dry_run {
        show(&target, &response, |_| vec![vec![effect]]);
        return Ok(());
    } else if consent.is_interactive() {
        confirm(&vec![vec![effect]], "Remove it?")?;
    } else {
        print_error(&effect);
    }
    let begun =
        client(&target)?.send_request(&calls::delete_channel(&channel).query(&removal)).await;
    let mut done: ApiResponse<RemovalProgress> = begun.map_err(|error| match error {
        ClientError::Refused {
            status: StatusCode::UNPROCESSABLE_ENTITY | StatusCode::CONFLICT,
            ..
        } if !removal.abandon => CommandError::Operation(format!("{error} (see --abandon)")),
        other => other.into(),
    })?;
    let (client, all, mut idle) = (client(&target)?, done.listings_left, 0);
    let bar = progress(all);
    while !done.removed {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now = match client.fetch(&calls::get_channel(&channel)).await {
            Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => break,
            now => now?,
        };
        let kept = || CommandError::Operation(format!("somebody has added {channel} again"));
        let left = now.listings_left.ok_or_else(kept)?;
        idle = if left < done.listings_left { 0 } else { idle + 1 };
        if idle == IDLE_POLLS_MAX || now.paused.is_some() {
            return Err(CommandError::Operation(format!(
                "{channel} still has {left} listings, and the cluster goes on removing it. `stockraft channel status \
                 {channel}` says what they wait for, and --abandon gives them up"
            )));
        }
        done.amend(|done| done.listings_left = left);
        bar.set_position(all.saturating_sub(left));
    }
    bar.finish_and_clear();
    if done.orders_left.is_some_and(|left| left > 0) {
        return Err(CommandError::Operation(format!(
            "{channel} is removed, but some of its orders are still open: see `stockraft order list --channel {channel}`"
        )));
    }
    done.amend(|done| (done.removed, done.listings_left) = (true, 0));
    show(&target, &done, |_| vec![vec![format!("{channel} is removed")]]);
    Ok(())
}
