//! Mail and chat messages about the items of the list.
//!
//! The leader sends, and then commits which items each recipient took. So a new leader sends exactly the rest. A leader
//! that dies between the two steps causes one message to be sent twice; the other order would lose it.
//!
//! The crate `outbound` has the text, and sends it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cluster::{NodeStatus, Role};
use futures::future::join_all;
use state::notices::attention::{Attention, AttentionEvent, Recipient, RecipientEvent, shortened};
use state::{Command, Millis};
use tokio_util::sync::CancellationToken;

use super::ITEMS_MAX;
use super::items::hash;
use config::{ChatConfig, MailConfig, NotifyConfig};
use context::{AdminApi, Problem};
use outbound::message::Message;
use outbound::{chat, mail};
use runtime::Backoff;
use runtime::clock::{now_ms, rfc3339};
use schema::attention::{AttentionItem, AttentionKind, AttentionList, RecipientDetails};
use schema::conditions::Code;
use schema::errors::decode_optional;

/// The bounds of the time between two looks at the list.
const CHECK_INTERVAL_MS_MIN: Millis = 250;
const CHECK_INTERVAL_MS_MAX: Millis = 5_000;
/// How long a recipient may take for a message.
const SEND_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause after a failed send.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(300));
/// The shortest loss of the majority that is sent.
const OUTAGE_MS_MIN: Millis = 5_000;

/// A recipient in the config.
#[derive(Clone, Copy)]
enum Target<'a> {
    Mail(&'a MailConfig),
    Chat(&'a ChatConfig),
}

impl<'a> Target<'a> {
    fn all(config: &'a NotifyConfig) -> impl Iterator<Item = Self> {
        config.mail.iter().map(Self::Mail).chain(config.chats.iter().map(Self::Chat))
    }

    fn name(self) -> &'a str {
        match self {
            Self::Mail(_) => NotifyConfig::MAIL,
            Self::Chat(chat) => &chat.name,
        }
    }

    fn details(self, attention: &Attention) -> RecipientDetails {
        let recipient = attention.recipients.get(self.name());
        let description = match self {
            Self::Mail(mail) => mail.to.join(", "),
            Self::Chat(chat) => format!("the chat {} ({:?})", chat.name, chat.kind),
        };
        let failure =
            recipient.and_then(|recipient| Some(recipient.failure.as_ref()?.reason.clone()));
        RecipientDetails {
            name: self.name().into(),
            description,
            sent: recipient.and_then(|recipient| recipient.sent_at).map(rfc3339),
            failure_codes: decode_optional(failure.as_deref()),
            failure,
        }
    }

    async fn send(self, admin: &AdminApi, message: &Message<'_>) -> Result<(), String> {
        if admin.read().state().is_copy() {
            return Err(node::identity::IS_COPY.into());
        }
        let delivery = async {
            match self {
                Self::Mail(config) => {
                    let id =
                        context::random_id().map_err(|problem| problem.detail().to_string())?;
                    mail::send(config, message, &id).await
                }
                Self::Chat(config) => chat::send(config, message).await,
            }
        };
        let sent = tokio::time::timeout(SEND_TIMEOUT, Box::pin(delivery)).await;
        let sent = sent.unwrap_or_else(|_| Err(format!("no response within {SEND_TIMEOUT:?}")));
        sent.inspect_err(|reason| {
            tracing::warn!(recipient = self.name(), why = reason, "a message was not sent");
        })
    }
}

/// The recipients in a config.
pub(super) fn details(config: &NotifyConfig, attention: &Attention) -> Vec<RecipientDetails> {
    Target::all(config).map(|target| target.details(attention)).collect()
}

async fn commit(admin: &AdminApi, name: &str, event: RecipientEvent) -> Result<(), Problem> {
    admin.change(&Command::Attention(AttentionEvent::Recipient { name: name.into(), event })).await
}

/// Sends a test message with mail settings that are not saved yet.
pub async fn try_mail(admin: &AdminApi, config: &NotifyConfig) -> Result<(), String> {
    let Some(mail) = &config.mail else { return Ok(()) };
    Target::Mail(mail).send(admin, &Message::test(config)).await
}

/// Sends a test message to each recipient.
pub(super) async fn test(admin: &AdminApi) -> Vec<RecipientDetails> {
    let message = &Message::test(&admin.config.notify);
    let mut sends = Vec::new();
    for target in Target::all(&admin.config.notify) {
        sends.push(async move {
            let failure = target.send(admin, message).await.err();
            let event =
                failure.clone().map_or(RecipientEvent::Sent(Vec::new()), RecipientEvent::Failed);
            // The result is in the answer, also if it cannot be committed.
            if admin.raft.status().has_majority() {
                let _ = commit(admin, target.name(), event).await;
            }
            RecipientDetails {
                failure_codes: decode_optional(failure.as_deref()),
                failure,
                ..target.details(&admin.read().state().data().attention)
            }
        });
    }
    join_all(sends).await
}

/// The key under which an item counts as sent. A further order of an oversold SKU gives a new key, and so a new alert.
fn key(item: &AttentionItem) -> u64 {
    key_with(item, item.order.as_deref().unwrap_or_default())
}

/// A merged item keeps its key when its first listing is fixed. A change of severity gives it a new key, so it is sent
/// again.
fn key_with(item: &AttentionItem, order: &str) -> u64 {
    if !item.code.known().is_some_and(Code::merges) {
        return hash(&[&item.id, order]);
    }
    let obstacle = item.parameters.get("cause").map_or("", String::as_str);
    hash(&[
        item.code.name(),
        item.channel.as_deref().unwrap_or_default(),
        obstacle,
        item.severity.name(),
    ])
}

/// Sends messages until `stop`. A message that is on its way is finished and committed first.
pub(super) async fn run(admin: &AdminApi, stop: &CancellationToken) {
    let config = &admin.config.notify;
    let mut senders: Vec<_> =
        Target::all(config).map(|target| Sender::new(admin, target)).collect();
    let interval = Duration::from_millis(
        (config.gather.0 / 4).clamp(CHECK_INTERVAL_MS_MIN, CHECK_INTERVAL_MS_MAX),
    );
    let mut had_majority_at = now_ms();
    while !senders.is_empty()
        && stop.run_until_cancelled(tokio::time::sleep(interval)).await.is_some()
    {
        let status = admin.raft.status();
        let done = if admin.read().state().is_copy() {
            Ok(())
        } else if is_cut_off(&status) {
            let is_lasting = now_ms() >= had_majority_at + config.gather.0.max(OUTAGE_MS_MIN);
            report_outage(admin, &status, &mut senders, is_lasting).await
        } else {
            had_majority_at = now_ms();
            lead(admin, &status, &mut senders).await
        };
        if let Err(problem) = done {
            tracing::debug!(?problem, "messages wait for the cluster");
        }
    }
}

fn is_cut_off(status: &NodeStatus) -> bool {
    status.role != Role::Uninitialised && !status.removed && !status.has_majority()
}

/// Without a majority there is no leader and no commit. So the first member in reach sends, and remembers that itself.
async fn report_outage(
    admin: &AdminApi,
    status: &NodeStatus,
    senders: &mut [Sender<'_>],
    is_lasting: bool,
) -> Result<(), Problem> {
    let first = status.members.iter().find(|peer| peer.reachable).map(|peer| peer.member.id);
    if is_lasting
        && first == Some(status.id)
        && senders.iter().any(|sender| !sender.has_reported_outage)
    {
        let list = super::make(admin, 1, None).await?.by_fix();
        let is_alarm = |item: &AttentionItem| item.is_of(AttentionKind::NoMajority);
        if list.alarm.is_some() {
            let message = Message::of(&admin.config.notify, &list, is_alarm);
            for sender in senders.iter_mut().filter(|sender| !sender.has_reported_outage) {
                sender.has_reported_outage = matches!(sender.send(&message).await, Some(Ok(())));
            }
        }
    }
    Ok(())
}

/// Sends the news to each recipient, if this node leads.
async fn lead(
    admin: &AdminApi,
    status: &NodeStatus,
    senders: &mut [Sender<'_>],
) -> Result<(), Problem> {
    let is_leader = status.role == Role::Leader && admin.read().state().data().seeded;
    for sender in &mut *senders {
        sender.has_reported_outage = false;
        sender.commit_sent().await?;
        if !is_leader {
            sender.changed_at.clear();
        }
    }
    if !is_leader {
        return Ok(());
    }
    // A new leader may not have applied what the former one sent.
    admin.barrier().await?;
    let mut recipients = admin.read().state().data().attention.recipients.clone();
    let list = super::make(admin, ITEMS_MAX, None).await?.by_fix();
    let mut rounds = Vec::new();
    for sender in senders {
        let recipient = recipients.remove(sender.target.name()).unwrap_or_default();
        let list = &list;
        rounds.push(async move {
            sender.round(list, &recipient).await?;
            sender.digest(&recipient).await
        });
    }
    let done = join_all(rounds).await;
    for name in recipients.keys() {
        commit(admin, name, RecipientEvent::Removed).await?;
    }
    done.into_iter().collect()
}

/// The sending to one recipient.
struct Sender<'a> {
    admin: &'a AdminApi,
    target: Target<'a>,
    /// Since when each item is listed and not sent, or sent and no longer listed.
    changed_at: BTreeMap<u64, Millis>,
    /// Items that were sent, until that is committed.
    uncommitted: Vec<u64>,
    retry_at: Millis,
    pause: Duration,
    has_reported_outage: bool,
}

impl<'a> Sender<'a> {
    const fn new(admin: &'a AdminApi, target: Target<'a>) -> Self {
        Self {
            admin,
            target,
            changed_at: BTreeMap::new(),
            uncommitted: Vec::new(),
            retry_at: 0,
            pause: BACKOFF.first,
            has_reported_outage: false,
        }
    }

    /// Sends a message; `None` during the pause after a failure.
    async fn send(&mut self, message: &Message<'_>) -> Option<Result<(), String>> {
        if now_ms() < self.retry_at {
            return None;
        }
        let sent = self.target.send(self.admin, message).await;
        (self.retry_at, self.pause) = match sent {
            Ok(()) => (0, BACKOFF.first),
            Err(_) => (
                now_ms() + u64::try_from(self.pause.as_millis()).unwrap_or_default(),
                BACKOFF.after(self.pause),
            ),
        };
        Some(sent)
    }

    async fn commit_sent(&mut self) -> Result<(), Problem> {
        if !self.uncommitted.is_empty() {
            let event = RecipientEvent::Sent(self.uncommitted.clone());
            commit(self.admin, self.target.name(), event).await?;
            self.uncommitted.clear();
        }
        Ok(())
    }

    async fn commit_failure(&self, recipient: &Recipient, reason: String) -> Result<(), Problem> {
        if recipient.failure.as_ref().is_some_and(|failure| failure.reason == shortened(&reason)) {
            return Ok(());
        }
        commit(self.admin, self.target.name(), RecipientEvent::Failed(reason)).await
    }

    /// Mails the digest, if that is due. The first digest is due at once.
    async fn digest(&mut self, recipient: &Recipient) -> Result<(), Problem> {
        let Target::Mail(MailConfig { digest: Some(schedule), .. }) = self.target else {
            return Ok(());
        };
        let (admin, name) = (self.admin, self.target.name());
        let due = recipient.digest_at.map_or(Ok(0), |last| config::cron::next(schedule, last));
        if !due.is_ok_and(|due| due.max(self.retry_at) <= now_ms()) {
            return Ok(());
        }
        let live = admin.clone();
        let [out, low] =
            admin.read_state(move |frozen, _| Ok(super::digest::sections(&live, frozen))).await?;
        let edits = super::digest::edits(admin.read().state().data(), recipient.digest_at);
        let small = super::digest::small(admin.read().state().data(), recipient.digest_at);
        if out.count + low.count + edits.count + small.count > 0 {
            let message = Message::digest(&admin.config.notify, &out, &low, &edits, &small);
            match self.send(&message).await {
                Some(Ok(())) => commit(admin, name, RecipientEvent::Sent(Vec::new())).await?,
                Some(Err(reason)) => return self.commit_failure(recipient, reason).await,
                None => return Ok(()),
            }
        }
        commit(admin, name, RecipientEvent::Digest).await
    }

    /// Compares the list with the items that were sent, and acts on differences that have lasted.
    async fn round(&mut self, list: &AttentionList, recipient: &Recipient) -> Result<(), Problem> {
        let (admin, name, now) = (self.admin, self.target.name(), now_ms());
        let config = &admin.config.notify;
        // A recipient that takes a message does not fail any more.
        let own_failure = format!("notification/{name}");
        let items = list.groups.iter().flat_map(|group| &group.items);
        let items = items.filter(|item| item.id != own_failure);
        let listed: BTreeSet<u64> = items.clone().map(key).collect();
        let new: BTreeSet<u64> =
            listed.iter().filter(|key| !recipient.sent.contains_key(key)).copied().collect();
        // A further order does not restart the wait, or the alert for a SKU that keeps selling would never be sent.
        let waiting = items.filter(|item| new.contains(&key(item))).map(|item| key_with(item, ""));
        let waiting: BTreeSet<u64> = waiting.collect();
        let gone =
            recipient.sent.iter().filter(|(key, sent)| !sent.has_ended && !listed.contains(key));
        let mut gone: Vec<u64> = gone.map(|(key, _)| *key).collect();
        let since = |key: &u64| (*key, self.changed_at.get(key).copied().unwrap_or(now));
        self.changed_at = waiting.iter().chain(&gone).map(since).collect();
        let has_lasted =
            |key: &u64| self.changed_at.get(key).is_some_and(|at| now >= at + config.gather.0);
        gone.retain(has_lasted);
        let is_due = waiting.iter().any(has_lasted);
        if !gone.is_empty() {
            self.changed_at.retain(|key, _| gone.binary_search(key).is_err());
            commit(admin, name, RecipientEvent::Ended(gone)).await?;
        }
        let past = recipient
            .sent
            .iter()
            .filter(|(_, item)| item.has_ended && now >= item.at + config.repeat_after.0);
        let past: Vec<u64> = past.map(|(key, _)| *key).collect();
        if !past.is_empty() {
            commit(admin, name, RecipientEvent::Forgotten(past)).await?;
        }
        if !is_due {
            return Ok(());
        }
        let message = Message::of(config, list, |item| new.contains(&key(item)));
        match self.send(&message).await {
            Some(Ok(())) => {
                self.changed_at.retain(|key, _| !waiting.contains(key));
                self.uncommitted = new.into_iter().collect();
                self.commit_sent().await
            }
            Some(Err(reason)) => self.commit_failure(recipient, reason).await,
            None => Ok(()),
        }
    }
}
