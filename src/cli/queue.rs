//! `stockraft queue …`

use std::time::Duration;

use clap::{Args, Subcommand};

use super::ask::{fetch, fetch_all, fetch_at_most, fetch_with_timeout};
use super::output::{Rows, cell, headings, show, table};
use super::{CommandError, NodeAddress};
use client::{ApiCall, ApiResponse, calls};
use schema::page::ListPage;
use schema::queue::{
    DELIVERIES_TOPIC, DeadDelivery, DeadLetterFilters, DeadLetterOrder, MessageFilters,
    PauseRequest, Redrive, TopicDetails,
};

/// Timeout for a redrive of all dead letters.
const REDRIVE_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Subcommand)]
pub(super) enum QueueCommand {
    /// Lists the topics and their depth.
    #[command(after_help = "Example:\n  stockraft queue topics")]
    #[command(visible_alias = "list")]
    Topics {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows the depth of one topic.
    #[command(after_help = "Example:\n  stockraft queue show orders.created")]
    Show {
        /// The topic.
        topic: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows messages of a topic without leasing them.
    #[command(
        after_help = "Example:\n  stockraft queue peek orders.created --order 450789469 --limit 5"
    )]
    Peek {
        /// The topic.
        topic: String,
        #[command(flatten)]
        filter: ContentFilterArgs,
        /// Maximum number of messages to show.
        #[arg(long, default_value_t = 20)]
        limit: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows dead letters and their reasons. The topic `deliveries` has the channel events that could not be applied.
    #[command(after_help = "Example:\n  stockraft queue dlq orders.created --reason timeout")]
    Dlq {
        /// The topic.
        topic: String,
        #[command(flatten)]
        which: DeadLetterArgs,
        #[command(flatten)]
        filter: ContentFilterArgs,
        /// Show the newest first. Only the topic `deliveries` supports this.
        #[arg(long)]
        newest_first: bool,
        /// Maximum number of messages to show.
        #[arg(long, default_value_t = 20)]
        limit: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Retries dead letters: the given ids, or all that match the filters.
    #[command(after_help = "Example:\n  stockraft queue redrive orders.created --reason timeout")]
    Redrive {
        /// The topic.
        topic: String,
        /// Ids, as `dlq` shows them.
        ids: Vec<String>,
        #[command(flatten)]
        which: DeadLetterArgs,
        #[command(flatten)]
        filter: ContentFilterArgs,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Pauses a topic, or one key: nothing is leased until it is resumed.
    #[command(after_help = "Example:\n  stockraft queue pause orders.created --key 450789469")]
    Pause {
        /// The topic.
        topic: String,
        /// Only messages with this key.
        #[arg(long)]
        key: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Resumes a topic or a key.
    #[command(after_help = "Example:\n  stockraft queue resume orders.created")]
    Resume {
        /// The topic.
        topic: String,
        /// Only messages with this key.
        #[arg(long)]
        key: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
}

/// Filters for the content of messages.
#[derive(Args)]
pub(super) struct ContentFilterArgs {
    /// Text anywhere in the body.
    #[arg(long)]
    text: Option<String>,
    /// A field `order` of the body, at any depth.
    #[arg(long)]
    order: Option<String>,
    /// A field `sku` of the body, at any depth.
    #[arg(long)]
    sku: Option<String>,
    /// A field `channel` of the body, at any depth.
    #[arg(long)]
    channel: Option<String>,
    /// A field `delivery` of the body, at any depth.
    #[arg(long)]
    delivery: Option<String>,
}

/// Filters for dead letters.
#[derive(Args)]
pub(super) struct DeadLetterArgs {
    /// The consumer group in which the message failed.
    #[arg(long, default_value = "default")]
    group: String,
    /// Text anywhere in the reason.
    #[arg(long)]
    reason: Option<String>,
    /// Dead-lettered at least this long ago.
    #[arg(long)]
    older_than: Option<humantime::Duration>,
}

impl From<ContentFilterArgs> for MessageFilters {
    fn from(ContentFilterArgs { text, order, sku, channel, delivery }: ContentFilterArgs) -> Self {
        Self { text, order, sku, channel, delivery, key: None }
    }
}

impl From<DeadLetterArgs> for DeadLetterFilters {
    fn from(DeadLetterArgs { group, reason, older_than }: DeadLetterArgs) -> Self {
        Self { group: Some(group), reason, older_than_s: older_than.map(|age| age.as_secs()) }
    }
}

pub(super) async fn run(command: QueueCommand) -> Result<(), CommandError> {
    match command {
        QueueCommand::Topics { target } => {
            let all = fetch_all(&target, calls::list_topics()).await?;
            show(&target, &all, |all| topics(&all.items));
        }
        QueueCommand::Show { topic, target } => {
            show_topic(&target, calls::get_topic(&topic)).await?;
        }
        QueueCommand::Peek { topic, filter, limit, target } => {
            let call = calls::list_messages(&topic).query(&MessageFilters::from(filter));
            let stored = fetch_at_most(&target, call, limit).await?;
            show(&target, &stored, |stored| table!(&stored.items, [id, key, enqueued_at, body]));
        }
        QueueCommand::Dlq { topic, which, filter, newest_first, limit, target } => {
            let call = calls::list_dead(&topic)
                .query(&DeadLetterFilters::from(which))
                .query(&DeadLetterOrder { newest_first })
                .query(&MessageFilters::from(filter));
            if topic == DELIVERIES_TOPIC {
                let dead =
                    fetch_at_most(&target, call.read_as::<ListPage<DeadDelivery>>(), limit).await?;
                show(&target, &dead, |dead| {
                    table!(
                        &dead.items,
                        [id, reason, attempts, time, channel, topic, delivery, body]
                    )
                });
            } else {
                let dead = fetch_at_most(&target, call, limit).await?;
                show(&target, &dead, |dead| {
                    table!(&dead.items, [id, reason, attempts, time, key, body])
                });
            }
        }
        QueueCommand::Redrive { topic, ids, which, filter, target } => {
            let ids = (!ids.is_empty()).then_some(ids);
            let request = Redrive { ids, which: which.into(), filter: filter.into() };
            let redriven =
                fetch_with_timeout(&target, calls::redrive(&topic, &request), REDRIVE_TIMEOUT)
                    .await?;
            show(&target, &redriven, |redriven| {
                vec![vec![format!("{} messages are tried again", redriven.messages)]]
            });
        }
        QueueCommand::Pause { topic, key, target } => {
            show_topic(&target, calls::pause_topic(&topic, Some(&PauseRequest { key }))).await?;
        }
        QueueCommand::Resume { topic, key, target } => {
            show_topic(&target, calls::resume_topic(&topic, Some(&PauseRequest { key }))).await?;
        }
    }
    Ok(())
}

async fn show_topic(target: &NodeAddress, call: ApiCall<TopicDetails>) -> Result<(), CommandError> {
    show(target, &fetch(target, call).await?, |topic| topics(std::slice::from_ref(topic)));
    Ok(())
}

fn topics(topics: &[ApiResponse<TopicDetails>]) -> Rows {
    let mut rows =
        vec![headings(&["topic", "ready", "delayed", "leased", "dead", "oldest", "paused"])];
    rows.extend(topics.iter().map(|topic| {
        let age = topic.oldest_age_s.and_then(|age| Duration::try_from_secs_f64(age.floor()).ok());
        vec![
            cell(&topic.name),
            cell(&topic.depth.ready),
            cell(&topic.depth.delayed),
            cell(&topic.depth.leased),
            cell(&topic.depth.dead),
            cell(&age.map(|age| humantime::format_duration(age).to_string())),
            cell(&topic.paused),
        ]
    }));
    rows
}
