//! `stockraft attention …`

use std::time::Duration;

use clap::{Args, Subcommand};

use super::ask::{fetch, fetch_with_timeout};
use super::output::{Rows, line, show, show_found, table};
use super::{CommandError, NodeAddress};
use client::calls;
use schema::attention::{AttentionItem, AttentionList, AttentionQuery, HideRequest, UnhideRequest};

/// How long a node waits for a mail server or a chat.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);
/// The most items of one kind that a node lists.
const LISTED_MAX: usize = 500;

#[derive(Args)]
pub(super) struct AttentionArgs {
    #[command(subcommand)]
    command: Option<AttentionCommand>,
    #[command(flatten)]
    filter: ItemFilter,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Args)]
struct ItemFilter {
    /// Maximum number of items of each kind, up to 500. Defaults to 20.
    #[arg(long)]
    limit: Option<usize>,
    /// List the items that are snoozed or dismissed.
    #[arg(long)]
    hidden: bool,
}

#[derive(Subcommand)]
enum AttentionCommand {
    /// Lists the items that need attention. This is the default.
    #[command(after_help = "Example:\n  stockraft attention list --hidden")]
    List(ItemFilter),
    /// Shows one item, with its fix.
    #[command(after_help = "Example:\n  stockraft attention show unlinked/shopify")]
    Show {
        /// The item's id, which the list shows in brackets.
        id: String,
    },
    /// Sends a test alert to the configured email addresses and chats.
    #[command(after_help = "Example:\n  stockraft attention test")]
    Test,
    /// Hides an item for a time.
    #[command(after_help = "Example:\n  stockraft attention snooze unlinked/shopify --for 3d")]
    Snooze {
        /// The item's id, which the list shows in brackets.
        id: String,
        /// How long to hide it, up to 90 days.
        #[arg(long = "for", default_value = "1d", value_parser = humantime::parse_duration)]
        duration: Duration,
    },
    /// Hides an item until it changes.
    #[command(after_help = "Example:\n  stockraft attention dismiss unlinked/shopify")]
    Dismiss {
        /// The item's id, which the list shows in brackets.
        id: String,
    },
    /// Lists a snoozed or dismissed item again.
    #[command(after_help = "Example:\n  stockraft attention unhide unlinked/shopify")]
    Unhide {
        /// The item's id, which `attention --hidden` shows in brackets.
        id: String,
    },
}

pub(super) async fn run(args: AttentionArgs) -> Result<(), CommandError> {
    let AttentionArgs { command, filter: ItemFilter { limit, hidden }, target } = args;
    let hide = |id, for_ms| calls::hide_attention_item(&HideRequest { id, for_ms, version: None });
    let call = match command {
        None => return list(&target, limit, hidden).await,
        Some(AttentionCommand::List(own)) => {
            return list(&target, own.limit.or(limit), own.hidden || hidden).await;
        }
        Some(AttentionCommand::Show { id }) => return show_item(&target, &id).await,
        Some(AttentionCommand::Test) => return test(&target).await,
        Some(AttentionCommand::Snooze { id, duration }) => {
            hide(id, Some(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)))
        }
        Some(AttentionCommand::Dismiss { id }) => hide(id, None),
        Some(AttentionCommand::Unhide { id }) => {
            calls::unhide_attention_item(&UnhideRequest { id })
        }
    };
    show(&target, &fetch(&target, call).await?, |item| as_rows(&item_lines(item)));
    Ok(())
}

async fn list(
    target: &NodeAddress,
    limit: Option<usize>,
    hidden: bool,
) -> Result<(), CommandError> {
    let call =
        calls::list_attention().query(&AttentionQuery { limit, ..AttentionQuery::default() });
    let list = fetch(target, call).await?;
    show(target, &list, |list| {
        let shown = AttentionList::clone(list).by_fix();
        if hidden { hidden_rows(&shown) } else { rows(&shown) }
    });
    Ok(())
}

async fn show_item(target: &NodeAddress, id: &str) -> Result<(), CommandError> {
    let query = AttentionQuery { limit: Some(LISTED_MAX), ..AttentionQuery::default() };
    let list = fetch(target, calls::list_attention().query(&query)).await?.into_inner().by_fix();
    let waiting = list.groups.iter().flat_map(|group| &group.items);
    let item = waiting
        .chain(&list.hidden)
        .chain(&list.status)
        .flat_map(|item| std::iter::once(item).chain(&item.inside))
        .find(|item| item.id == id);
    show_found(target, &format!("item {id:?}"), item, |items| {
        items.iter().flat_map(|item| as_rows(&item_lines(item))).collect()
    })
}

async fn test(target: &NodeAddress) -> Result<(), CommandError> {
    let tested = fetch_with_timeout(target, calls::send_test_message(), SEND_TIMEOUT).await?;
    show(target, &tested, |tested| table!(&tested.recipients, [name, description, sent, failure]));
    if tested.recipients.iter().any(|recipient| recipient.failure.is_some()) {
        return Err(CommandError::Operation("not every recipient took the message".into()));
    }
    Ok(())
}

fn rows(list: &AttentionList) -> Rows {
    let mut parts = Vec::new();
    parts.extend(list.all_clear().map(|headline| vec![format!("{headline}.")]));
    for group in &list.groups {
        let mut lines = vec![format!("{} ({}): {}", group.title, group.total, group.command)];
        lines.extend(group.items.iter().flat_map(item_lines));
        let more = group.total.saturating_sub(group.items.len());
        lines.extend((more > 0).then(|| format!("  And {more} more.")));
        parts.push(lines);
    }
    if !list.status.is_empty() {
        let mut lines = vec!["Being handled automatically".to_owned()];
        for item in &list.status {
            lines.push(format!("  {}", item.statement()));
            lines.extend(item.part_lines(0).iter().map(|part| format!("    {part}")));
        }
        parts.push(lines);
    }
    if !list.hidden.is_empty() {
        parts.push(vec![format!(
            "Snoozed or dismissed ({}): stockraft attention --hidden",
            list.hidden.len()
        )]);
    }
    if !list.covered.is_empty() {
        let lines = list
            .covered
            .iter()
            .map(|item| format!("  {}{}", item.sentence(str::to_owned), since(item)));
        parts.push(["Oversold, and covered by now".into()].into_iter().chain(lines).collect());
    }
    parts.extend(list.verification.iter().map(|verification| vec![verification.text.clone()]));
    as_rows(&parts.join(&String::new()))
}

fn hidden_rows(list: &AttentionList) -> Rows {
    let mut lines = vec![format!(
        "Snoozed or dismissed ({}): stockraft attention unhide ID",
        list.hidden.len()
    )];
    lines.extend(list.hidden.iter().flat_map(item_lines));
    as_rows(&lines)
}

fn as_rows(lines: &[String]) -> Rows {
    lines.iter().map(|text| vec![line(text)]).collect()
}

fn since(item: &AttentionItem) -> String {
    item.since.as_ref().map(|since| format!(" Since {since}.")).unwrap_or_default()
}

pub(super) fn item_lines(item: &AttentionItem) -> Vec<String> {
    let mut lines = vec![format!("  {}{}", item.sentence(str::to_owned), since(item))];
    lines.extend(item.reason.iter().map(|reason| format!("    Reason: {reason}")));
    lines.push(format!("    {} [{}]", item.advice(), item.id));
    lines.extend(item.part_lines(usize::MAX).iter().map(|part| format!("    - {part}")));
    lines.extend(item.hidden.iter().map(|hiding| format!("    {hiding}.")));
    lines
}
