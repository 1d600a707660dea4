//! One topic: its groups, its messages and its dead letters.

use askama::Template;
use serde::Deserialize;

use super::age;
use crate::filters::{self, address, counted, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::Visit;
use client::{ApiCall, calls};
use schema::page::{ListPage, Paging};
use schema::queue::{
    Concerned, DELIVERIES_TOPIC, DeadDelivery, DeadLetterDetails, DeadLetterFilters,
    DeadLetterOrder, KeptMessage, MessageFilters, Redrive, TopicDetails,
};

const PAGE_MESSAGES: usize = 20;
/// Characters that are shown of each body, and of the one that a person has asked for.
const BODY_CHARS: usize = 1_000;
const FULL_BODY_CHARS: usize = 20_000;

/// The input of the page and of its actions.
#[derive(Deserialize)]
struct TopicInput {
    topic: String,
    /// Set to list the messages instead of the dead letters.
    #[serde(default)]
    messages: bool,
    group: Option<String>,
    reason: Option<String>,
    text: Option<String>,
    channel: Option<String>,
    cursor: Option<String>,
    /// The message that an action concerns, or of whose body more is shown.
    id: Option<String>,
}

impl TopicInput {
    fn which(&self) -> DeadLetterFilters {
        DeadLetterFilters {
            group: self.group.clone(),
            reason: self.reason.clone(),
            older_than_s: None,
        }
    }

    fn filter(&self) -> MessageFilters {
        MessageFilters {
            text: self.text.clone(),
            channel: self.channel.clone(),
            ..MessageFilters::default()
        }
    }

    const fn is_search(&self) -> bool {
        self.reason.is_some() || self.text.is_some() || self.channel.is_some()
    }

    /// The address of a page or an action below `system/`, for the same search.
    fn address(&self, path: &str, cursor: &str, id: &str) -> String {
        let Self { topic, messages, group, reason, text, channel, .. } = self;
        let search = [("group", group), ("reason", reason), ("text", text), ("channel", channel)];
        let mut fields =
            vec![("topic", topic.as_str()), ("messages", if *messages { "true" } else { "" })];
        fields.extend(search.map(|(name, value)| (name, value.as_deref().unwrap_or_default())));
        fields.extend([("cursor", cursor), ("id", id)]);
        address(&format!("system/{path}"), &fields)
    }

    /// The address of an action on one message. It leaves the search out, which would be repeated in each row.
    fn action(&self, path: &str, id: &str) -> String {
        let (group, messages) =
            (self.group.as_deref().unwrap_or_default(), self.messages.to_string());
        let fields =
            [("topic", self.topic.as_str()), ("messages", &messages), ("group", group), ("id", id)];
        address(&format!("system/{path}"), &fields)
    }
}

/// A message, a dead letter, or a delivery that could not be applied.
struct MessageRow {
    id: String,
    time: String,
    reason: Option<String>,
    /// Its key, its attempts or its origin.
    facts: Vec<String>,
    body: String,
    /// The characters of the whole body, if `body` is only its beginning.
    whole_chars: Option<usize>,
}

impl MessageRow {
    fn new(id: String, time: String, key: Option<&str>, body: String) -> Self {
        let facts = key.map(|key| format!("key {}", isolated(key))).into_iter().collect();
        Self { id, time, reason: None, facts, body, whole_chars: None }
    }

    fn dead(mut self, reason: String, attempts: u32) -> Self {
        self.facts.push(counted(attempts, "attempt"));
        Self { reason: Some(reason), ..self }
    }

    fn cut(&mut self, chars_max: usize) {
        if let Some((end, _)) = self.body.char_indices().nth(chars_max) {
            self.whole_chars = Some(self.body.chars().count());
            self.body.truncate(end);
        }
    }
}

impl From<KeptMessage> for MessageRow {
    fn from(stored: KeptMessage) -> Self {
        Self::new(stored.id, stored.enqueued_at, stored.key.as_deref(), stored.body.get().into())
    }
}

impl From<DeadLetterDetails> for MessageRow {
    fn from(dead: DeadLetterDetails) -> Self {
        Self::new(dead.id, dead.time, dead.key.as_deref(), dead.body.get().into())
            .dead(dead.reason, dead.attempts)
    }
}

impl From<DeadDelivery> for MessageRow {
    fn from(dead: DeadDelivery) -> Self {
        let body =
            dead.body.or(dead.understood).unwrap_or_else(|| "Its body is no longer kept.".into());
        let mut row = Self::new(dead.id, dead.received, None, body);
        row.facts = vec![
            dead.channel,
            isolated(&dead.topic),
            format!("delivery {}", isolated(&dead.delivery)),
        ];
        row.facts.extend(dead.base64.then(|| "body in base64".into()));
        row.dead(dead.reason, dead.attempts)
    }
}

#[derive(Template)]
#[template(path = "system/topic.html")]
struct TopicPage {
    input: TopicInput,
    /// `None` for the deliveries, which have only dead letters.
    topic: Option<TopicDetails>,
    dead: String,
    rows: ListPage<MessageRow>,
    may_write: bool,
}

async fn rows<T: serde::de::DeserializeOwned + Into<MessageRow>>(
    visit: &Visit,
    input: &TopicInput,
    call: ApiCall<ListPage<T>>,
) -> Result<ListPage<MessageRow>, Rejection> {
    let paging = Paging { limit: Some(PAGE_MESSAGES), cursor: input.cursor.clone() };
    let page: ListPage<T> =
        visit.fetch_verbatim(call.query(&input.filter()).query(&paging)).await?;
    let mut items: Vec<MessageRow> = page.items.into_iter().map(Into::into).collect();
    for row in &mut items {
        row.cut(if input.id.as_ref() == Some(&row.id) { FULL_BODY_CHARS } else { BODY_CHARS });
    }
    Ok(ListPage { items, next: page.next })
}

pub(super) async fn show(visit: &Visit) -> Outcome {
    let mut input: TopicInput = visit.input()?;
    let (name, may_write) = (input.topic.clone(), visit.may_write());
    let page = if name == DELIVERIES_TOPIC {
        input.messages = false;
        let status = visit.fetch(calls::cluster_status()).await?;
        let call = calls::list_dead(&name)
            .query(&input.which())
            .query(&DeadLetterOrder { newest_first: true });
        let rows = rows::<DeadDelivery>(visit, &input, call.read_as()).await?;
        TopicPage {
            input,
            topic: None,
            dead: filters::grouped(status.dead_deliveries),
            rows,
            may_write,
        }
    } else {
        let topic = visit.fetch(calls::get_topic(&name)).await?;
        let failing = topic.groups.iter().find(|(_, group)| group.depth.dead > 0);
        input.group = input.group.or_else(|| failing.map(|(name, _)| name.clone()));
        let rows = if input.messages {
            rows(visit, &input, calls::list_messages(&name)).await?
        } else {
            rows(visit, &input, calls::list_dead(&name).query(&input.which())).await?
        };
        TopicPage {
            input,
            dead: filters::grouped(topic.depth.dead),
            topic: Some(topic),
            rows,
            may_write,
        }
    };
    reply::page(format!("Topic {}", isolated(&name)), &page)
}

/// Retries one dead letter, or all that the search finds.
pub(super) async fn retry(visit: &Visit) -> Outcome {
    let input: TopicInput = visit.input()?;
    let ids = input.id.clone().map(|id| vec![id]);
    let redrive = Redrive { ids, which: input.which(), filter: input.filter() };
    let Concerned { messages } = visit.fetch(calls::redrive(&input.topic, &redrive)).await?;
    let letters = counted(messages, "dead letter");
    let text = match (input.topic == DELIVERIES_TOPIC, messages) {
        (true, 0) => {
            "Nothing could be applied. Fix the cause first, or delete the dead letter.".into()
        }
        (true, _) => format!("Tried {letters} again. Any that failed again stay in the list."),
        (false, _) => format!("Put {letters} back into the queue."),
    };
    Ok(Done::new(text).into())
}

pub(super) async fn delete(visit: &Visit) -> Outcome {
    let input: TopicInput = visit.input()?;
    let id = input.id.as_deref().ok_or_else(|| Rejection::new("Name the message to delete."))?;
    let call = if input.messages {
        calls::delete_message(&input.topic, id)
    } else {
        calls::delete_dead(&input.topic, id).query(&input.which())
    };
    visit.call(call).await?;
    Ok(Done::new(format!("Deleted {}.", isolated(id))).into())
}

pub(super) async fn pause(visit: &Visit) -> Outcome {
    let TopicInput { topic, .. } = visit.input()?;
    visit.call(calls::pause_topic(&topic, None)).await?;
    let done = Done::new(format!(
        "{} is paused. Workers get no message until you resume it.",
        isolated(&topic)
    ));
    Ok(done.undo(address("system/resume", &[("topic", &topic)])).into())
}

pub(super) async fn resume(visit: &Visit) -> Outcome {
    let TopicInput { topic, .. } = visit.input()?;
    visit.call(calls::resume_topic(&topic, None)).await?;
    let done = Done::new(format!("{} is resumed.", isolated(&topic)));
    Ok(done.undo(address("system/pause", &[("topic", &topic)])).into())
}
