//! `stockraft attention …`

use std::time::Duration;

use clap::{Args, Subcommand};

use super::ask::{ask, ask_patiently};
use super::output::{Rows, line, show, table};
use super::{CommandError, NodeAddress};
use client::ApiCall;
use model::attention::{AttentionItem, AttentionList, AttentionQuery, TestMessage};

/// How long a node waits for a mail server or a chat.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Args)]
pub(super) struct AttentionArgs {
    #[command(subcommand)]
    command: Option<AttentionCommand>,
    /// Items of each kind: 20 if not given, at most 500.
    #[arg(long)]
    limit: Option<usize>,
    #[command(flatten)]
    target: NodeAddress,
}

#[derive(Subcommand)]
enum AttentionCommand {
    /// Sends a test message to the mail addresses and the chats in the node's config.
    #[command(after_help = "Example:\n  stockraft attention test")]
    Test,
}

pub(super) async fn run(args: AttentionArgs) -> Result<(), CommandError> {
    let AttentionArgs { command, limit, target } = args;
    if command.is_some() {
        return test(&target).await;
    }
    let call = ApiCall::get(&["v1", "attention"]).query(&AttentionQuery { limit, recent: false });
    show(&target, &ask::<AttentionList>(&target, call).await?, |list| rows(list));
    Ok(())
}

async fn test(target: &NodeAddress) -> Result<(), CommandError> {
    let call = ApiCall::post(&["v1", "attention", "test"]);
    let tested = ask_patiently::<TestMessage>(target, call, SEND_TIMEOUT).await?;
    show(target, &tested, |tested| table!(&tested.recipients, [name, description, sent, failure]));
    if tested.recipients.iter().any(|recipient| recipient.failure.is_some()) {
        return Err(CommandError::Operation("not every recipient took the message".into()));
    }
    Ok(())
}

fn rows(list: &AttentionList) -> Rows {
    let mut parts = Vec::new();
    if list.total == 0 {
        parts.push(vec!["All is well.".into()]);
    }
    for group in &list.groups {
        let mut lines = vec![format!("{} ({}): {}", group.title, group.total, group.command)];
        lines.extend(group.items.iter().flat_map(item_lines));
        let more = group.total.saturating_sub(group.items.len());
        lines.extend((more > 0).then(|| format!("  And {more} more.")));
        parts.push(lines);
    }
    if !list.covered.is_empty() {
        let lines = list.covered.iter().map(|item| format!("  {}{}", item.text, since(item)));
        parts.push(["Sold twice, and covered by now".into()].into_iter().chain(lines).collect());
    }
    parts.join(&String::new()).iter().map(|text| vec![line(text)]).collect()
}

fn since(item: &AttentionItem) -> String {
    item.since.as_ref().map(|since| format!(" Since {since}.")).unwrap_or_default()
}

fn item_lines(item: &AttentionItem) -> Vec<String> {
    let mut lines = vec![format!("  {}{}", item.text, since(item))];
    lines.extend(item.reason.iter().map(|reason| format!("    Reason: {reason}")));
    lines.push(format!("    {} [{}]", item.cure, item.id));
    lines
}
