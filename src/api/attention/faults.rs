//! Faults that only one node sees, such as the reason why its calls to a shop fail.
//!
//! Each node commits its own faults, so that all nodes list them and the leader can send them. A fault is committed once
//! it has lasted some seconds, so one failed call writes nothing to the log.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cluster::{Member, NodeStatus, Role};
use state::channel::connections::Stage;
use state::limits::{MINUTE_MS, NODE_FAULTS_MAX};
use state::machine::versions::Feature;
use state::notices::attention::{AttentionEvent, FaultSubject, NodeFault, shortened};
use state::{Command, Data, Millis};

use super::findings::{Findings, item};
use super::servers::{LAG_MAX, server};
use crate::AdminApi;
use crate::channels::connect;
use base::clock::now_ms;
use model::attention::{AttentionItem, AttentionKind};

/// The time between two looks.
const LOOK: Duration = Duration::from_secs(1);
/// How long a fault must last to be listed, and be gone to leave the list.
const SETTLE_MS: Millis = 3_000;
/// How long a node that has started keeps its committed faults, because it has not tried its shops yet.
const START_MS: Millis = 20_000;
/// The shortest time between two commits that only change the reasons.
const REWORD_MS: Millis = MINUTE_MS;
/// Notes of one channel that are listed.
const NOTES_MAX: usize = 5;
/// The beginnings of notes that name no fault.
const HARMLESS: [&str; 2] = ["locations: ", "catalogue: the channel offers none"];
/// Webhooks that may wait for their commit.
const BACKLOG_MAX: i64 = 100;
/// The sales that a channel may confirm late within this time.
const LATE_SALES_MAX: usize = 10;
const LATE_WITHIN_MS: Millis = 10 * MINUTE_MS;

/// A fault's subject, and the first words of its reason if the subject can have several faults.
type FaultKey = (FaultSubject, String);

fn key(subject: &FaultSubject, why: &str) -> FaultKey {
    let has_several =
        matches!(subject, FaultSubject::Channel(_) | FaultSubject::Node | FaultSubject::Setup);
    let head = why.split(':').next().filter(|_| has_several).unwrap_or_default();
    (subject.clone(), head.split(' ').take(3).collect::<Vec<_>>().join("-"))
}

/// Lists the faults of this node, and those that the members in reach have committed.
pub(super) fn list(found: &mut Findings, status: &NodeStatus, data: &Data, own: &[NodeFault]) {
    for known in status.members.iter().filter(|known| known.reachable) {
        let committed = data.attention.faults.get(&known.member.id).map_or(&[][..], Vec::as_slice);
        for fault in if known.member.id == status.id { own } else { committed } {
            add(found, data, &known.member, fault);
        }
    }
}

fn add(found: &mut Findings, data: &Data, member: &Member, fault: &NodeFault) {
    let (node, aspect) = (member.id, key(&fault.subject, &fault.why).1);
    let (kind, id, channel, text, cure) = match &fault.subject {
        FaultSubject::Calls(shop) => {
            // Refused credentials have an item of their own.
            let paused = data.channels.get(shop).and_then(|known| known.paused.as_ref());
            if paused.and_then(|paused| paused.until).is_some_and(|until| found.now < until) {
                return;
            }
            let (fails, cure) = match fault.why.as_str() {
                why if why.starts_with("its queue") => {
                    ("sends notifications that cannot be read", "Check the keys of its queue.")
                }
                why if why.contains("limits the rate") => (
                    "refuses calls because of its limit",
                    "Lower its rate, or stop other apps that use its calls.",
                ),
                _ => {
                    ("cannot be reached", "Check that the shop is up. It is tried again by itself.")
                }
            };
            let text = format!("{shop} {fails}, and may sell units that are gone.");
            (AttentionKind::ShopDown, shop.clone(), Some(shop), text, cure)
        }
        FaultSubject::Channel(shop) => {
            let text = format!("A part of the connection to {shop} does not work.");
            (
                AttentionKind::ShopWarning,
                format!("{shop}/{aspect}"),
                Some(shop),
                text,
                "Open the shop to see its state.",
            )
        }
        FaultSubject::LatePushes(shop) => {
            let text = format!("{shop} heard late of several sales in the last 10 minutes.");
            let cure = "If the shop allows more calls, raise its rate.";
            (AttentionKind::ShopWarning, format!("{shop}/late"), Some(shop), text, cure)
        }
        FaultSubject::Backup => {
            let text = format!("{} could not make its backup.", server(member));
            let cure = "Check the room on its disk, and the section [backup] of its config file. It tries again every 10 minutes.";
            (AttentionKind::Backup, node.to_string(), None, text, cure)
        }
        FaultSubject::Setup => {
            let text =
                format!("{} has a fault in a certificate or in its config file.", server(member));
            (
                AttentionKind::Setup,
                format!("{node}/{aspect}"),
                None,
                text,
                "Tell the person who runs the servers.",
            )
        }
        FaultSubject::Node => {
            let text = format!("{} does not keep up with its work.", server(member));
            (
                AttentionKind::Server,
                format!("{node}/{aspect}"),
                None,
                text,
                "Check its disk and its network.",
            )
        }
    };
    if channel.is_none_or(|name| data.channels.contains_key(name)) {
        let reason = Some(fault.why.clone()).filter(|why| !why.is_empty());
        let item = item(&id, Some(fault.since), text, cure);
        found.add(kind, AttentionItem { reason, channel: channel.cloned(), ..item });
    }
}

/// A fault, and the time until which it counts as present.
struct WatchedFault {
    fault: NodeFault,
    until: Millis,
}

/// The sales that a channel has confirmed late.
struct LateSales {
    /// Their number since this node started.
    count: u64,
    /// When the newest were noticed.
    times: VecDeque<Millis>,
}

/// The faults of this node.
struct FaultWatch<'a> {
    admin: &'a AdminApi,
    now: Millis,
    watched: BTreeMap<FaultKey, WatchedFault>,
    late: BTreeMap<String, LateSales>,
    committed_at: Millis,
}

/// Watches this node's faults, and commits them.
pub(super) async fn report(admin: &AdminApi) {
    let committed =
        admin.read().state().data().attention.faults.get(&admin.config.node.id).cloned();
    let now = now_ms();
    let watched = committed.into_iter().flatten().map(|fault| {
        (key(&fault.subject, &fault.why), WatchedFault { fault, until: now + START_MS })
    });
    let mut watch = FaultWatch {
        admin,
        now,
        watched: watched.collect(),
        late: BTreeMap::new(),
        committed_at: 0,
    };
    loop {
        let (status, faults) = (admin.raft.status(), watch.look());
        admin.attention.0.own_faults.lock().clone_from(&faults);
        if let Some(event) = watch.news(&status, faults).filter(|_| status.reaches_leader()) {
            watch.committed_at = watch.now;
            if let Err(problem) = admin.change(&Command::Attention(event)).await {
                tracing::debug!(?problem, "this node's faults could not be reported");
            }
        }
        tokio::time::sleep(LOOK).await;
    }
}

impl FaultWatch<'_> {
    /// Returns the faults that have lasted.
    fn look(&mut self) -> Vec<NodeFault> {
        self.now = now_ms();
        self.look_at_node();
        let channels: Vec<_> = self.admin.read().state().data().channels.keys().cloned().collect();
        for name in &channels {
            self.look_at_channel(name);
        }
        self.watched.retain(|_, watched| self.now <= watched.until);
        // The time of the last sight is `SETTLE_MS` before `until`.
        let lasting = self.watched.values().filter(|of| of.until >= of.fault.since + 2 * SETTLE_MS);
        lasting.take(NODE_FAULTS_MAX).map(|watched| watched.fault.clone()).collect()
    }

    fn see(&mut self, subject: FaultSubject, why: &str) {
        let key = key(&subject, why);
        let since = self.watched.get(&key).map_or(self.now, |known| known.fault.since);
        let fault = NodeFault {
            subject,
            why: shortened(&connectors::settings::without_secrets(why)),
            since,
        };
        self.watched.insert(key, WatchedFault { fault, until: self.now + SETTLE_MS });
    }

    fn look_at_node(&mut self) {
        let crate::AdminParts { config, measures, inbox, raft, tls, .. } = &**self.admin;
        let reload = measures
            .fitness
            .reload_failure()
            .map(|why| format!("its config file was refused: {why}"));
        for why in tls.faults().into_iter().map(|fault| fault.text).chain(reload) {
            self.see(FaultSubject::Setup, &why);
        }
        if let Some(why) = measures.backup.fault().filter(|_| config.backup.is_some()) {
            self.see(FaultSubject::Backup, &why);
        }
        if let Err(why) = inbox.ready() {
            self.see(FaultSubject::Node, &format!("it refuses webhooks: {why}"));
        }
        let (status, backlog) = (raft.status(), measures.backlog.get());
        if backlog > BACKLOG_MAX {
            self.see(FaultSubject::Node, &format!("webhooks wait to be booked: {backlog}"));
        }
        let behind = status.behind();
        if behind > LAG_MAX {
            self.see(FaultSubject::Node, &format!("log entries wait to be applied: {behind}"));
        }
    }

    fn look_at_channel(&mut self, name: &str) {
        let (admin, measures) = (self.admin, &self.admin.measures);
        let mut notes = {
            let replica = admin.read();
            let data = replica.state().data();
            let is_connected = data.connections.stage(name) == Stage::Done;
            if is_connected { connect::notes(admin, data, name) } else { Vec::new() }
        };
        let is_pushed_here = measures.breaker_of(name).is_some();
        // A node keeps its notes when another one takes the channel over.
        if is_pushed_here || measures.poll_pace_of(name).is_some() {
            // No listing has this name, so the second is the note about all pushes.
            let of_api = [
                measures.notes.of_api(name),
                measures.notes.of_calls(name, " "),
                measures.notes.of_queue(name),
            ];
            let is_of_api = |note: &String| of_api.iter().flatten().any(|why| why == note);
            notes.extend(measures.notes.of(name).into_iter().filter(|note| !is_of_api(note)));
            if let Some(why) = of_api.iter().flatten().next() {
                self.see(FaultSubject::Calls(name.into()), why);
            }
        } else {
            notes.extend(measures.notes.of_sender(name));
            if let Some(why) = measures.notes.of_queue(name) {
                self.see(FaultSubject::Calls(name.into()), &why);
            }
        }
        notes.retain(|note| !HARMLESS.iter().any(|harmless| note.starts_with(harmless)));
        for note in notes.iter().take(NOTES_MAX) {
            self.see(FaultSubject::Channel(name.into()), note);
        }
        if self.is_late(name) && is_pushed_here {
            self.see(FaultSubject::LatePushes(name.into()), "");
        }
    }

    /// Returns true if a channel has confirmed too many sales late.
    fn is_late(&mut self, name: &str) -> bool {
        let sales = self.admin.measures.windows(name).remove("sale");
        let count = sales.map_or(0, |sales| sales.histogram.len().saturating_sub(sales.in_time));
        let late =
            self.late.entry(name.into()).or_insert(LateSales { count, times: VecDeque::new() });
        late.times.extend((late.count..count).take(LATE_SALES_MAX).map(|_| self.now));
        late.times.drain(..late.times.len().saturating_sub(LATE_SALES_MAX));
        late.times.retain(|time| self.now < time + LATE_WITHIN_MS);
        late.count = count;
        late.times.len() == LATE_SALES_MAX
    }

    /// The event that brings the committed faults up to date. The leader also drops those of former members.
    fn news(&self, status: &NodeStatus, faults: Vec<NodeFault>) -> Option<AttentionEvent> {
        let replica = self.admin.read();
        let state = Some(replica.state()).filter(|state| state.uses(Feature::Attention))?;
        let all = &state.data().attention.faults;
        let committed = all.get(&status.id).map_or(&[][..], Vec::as_slice);
        let key = |fault: &NodeFault| key(&fault.subject, &fault.why);
        let is_reworded = committed != faults && self.now >= self.committed_at + REWORD_MS;
        if is_reworded || !committed.iter().map(key).eq(faults.iter().map(key)) {
            return Some(AttentionEvent::Faults { node: status.id, faults });
        }
        let former = all.keys().find(|node| status.members.iter().all(|of| of.member.id != **node));
        let node = *former.filter(|_| status.role == Role::Leader)?;
        Some(AttentionEvent::Faults { node, faults: Vec::new() })
    }
}
