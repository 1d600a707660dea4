//! The page `system`, for the engineer. Each of its questions is answered by this node alone, without a majority.

mod members;
mod topic;

use askama::Template;

use super::Route;
use crate::filters::{self, grouped, isolated};
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;
use client::calls;
use runtime::clock::{now_ms, parse_rfc3339, rfc3339};
use schema::attention::AttentionItem;
use schema::channels::{BreakerStatus, ChannelDetails};
use schema::cluster::{BackupQuery, BackupStatus, ClusterStatus, NodeHealth, NodeRole};
use schema::joining::NewInvitation;
use schema::page::{ListPage, Paging};
use schema::queue::TopicDetails;

pub(super) const ROUTES: &[Route] = routes![
    page "system" => overview,
    page "system/backup" => backup,
    page "system/commands" => commands,
    page "system/health" => health,
    action "system/invite" => invite,
    page "system/members" => members::show,
    action "system/rotate" => members::rotate,
    action "system/withdraw" => members::withdraw,
    action "system/address" => members::update,
    page "system/topic" => topic::show,
    action "system/retry" => topic::retry,
    action "system/delete" => topic::delete,
    action "system/pause" => topic::pause,
    action "system/resume" => topic::resume,
];

/// Rows of the tables of shops and of topics.
const ROWS_MAX: usize = 100;
/// Log entries that a node may be behind without a warning.
const LAG_MAX: u64 = 1_000;
/// Deliveries that may wait in the inbox without a warning.
const BACKLOG_MAX: i64 = 100;

#[derive(Template)]
#[template(path = "system/overview.html")]
struct SystemPage {
    has_api_reference: bool,
    status: ClusterStatus,
    shops: ListPage<ChannelDetails>,
    topics: ListPage<TopicDetails>,
    backups: BackupStatus,
    is_admin: bool,
}

#[derive(Template)]
#[template(path = "system/health.html")]
struct HealthPage {
    health: NodeHealth,
}

#[derive(Template)]
#[template(path = "system/commands.html")]
struct CommandsPage {
    items: Vec<AttentionItem>,
}

/// A state in words, with the class of its colour.
struct Verdict {
    tone: &'static str,
    text: String,
}

impl SystemPage {
    fn is_alone(&self) -> bool {
        self.status.role == NodeRole::Uninitialised
    }

    /// A node by its region and id.
    fn node(&self, id: Option<u64>) -> String {
        let member = self.status.members.iter().find(|member| Some(member.id) == id);
        match (member, id) {
            (Some(member), _) => format!("{} ({})", isolated(&member.region), member.id),
            (None, Some(id)) => format!("node {id}"),
            (None, None) => "none".into(),
        }
    }

    /// The faults of the cluster, as this node sees them.
    fn troubles(&self) -> Vec<Verdict> {
        let ClusterStatus { members, not_ready, backlog, .. } = &self.status;
        let mut all = Vec::new();
        let mut add = |tone, text| all.push(Verdict { tone, text });
        if !not_ready.is_empty() {
            add("bad", format!("This node is not ready: {}.", not_ready.join("; ")));
        }
        let voters = || members.iter().filter(|member| member.voter);
        let spare =
            voters().filter(|voter| voter.reachable).count().checked_sub(voters().count() / 2 + 1);
        for member in members {
            let node = self.node(Some(member.id));
            let effect = match spare {
                _ if !member.voter => "It has no vote.".into(),
                None => "Too few voters are left to commit anything.".into(),
                Some(0) => "Not one more voter may fail.".into(),
                Some(spare) => format!("Voters that may still fail: {spare}."),
            };
            if !member.reachable {
                add("bad", format!("{node} does not respond to this node. {effect}"));
            } else if let Some(lag) = member.lag.filter(|lag| *lag > LAG_MAX) {
                add("warn", format!("{node} is {} entries behind.", grouped(lag)));
            }
        }
        if self.unapplied() > LAG_MAX {
            add(
                "warn",
                format!("This node has {} entries still to apply.", grouped(self.unapplied())),
            );
        }
        if *backlog > BACKLOG_MAX {
            add(
                "warn",
                format!("{} events in this node's inbox are not committed yet.", grouped(backlog)),
            );
        }
        for error in
            self.status.certificates.iter().filter_map(|certificate| certificate.fault.as_ref())
        {
            add("bad", format!("On this node, {}.", isolated(error)));
        }
        if self.backups_fail() {
            add("bad", "This node's last backup failed. The reason is under Backups.".into());
        }
        all
    }

    fn unapplied(&self) -> u64 {
        self.status.committed.unwrap_or(0).saturating_sub(self.status.applied.unwrap_or(0))
    }

    fn pushes(&self, shop: &ChannelDetails) -> Verdict {
        let owner = self.status.members.iter().find(|member| Some(member.id) == shop.owner);
        let deadline = shop.next_deadline.as_ref().and_then(|time| parse_rfc3339(time).ok());
        let (tone, text) = match owner {
            _ if shop.paused.is_some() => ("bad", "paused"),
            _ if super::channels::gets_orders(shop) && !shop.definition.pushes => {
                ("", "gets delivery orders")
            }
            _ if !shop.definition.pushes => ("", "read-only"),
            _ if shop.definition.shadow => ("", "in shadow"),
            None => ("bad", "no owner"),
            Some(owner) if !owner.reachable => ("bad", "owner is silent"),
            _ if deadline.is_some_and(|deadline| deadline < now_ms()) => ("bad", "late"),
            _ if shop.backlog > 0 => ("warn", "pushing"),
            _ => ("good", "up to date"),
        };
        Verdict { tone, text: text.into() }
    }

    /// The address of the system page of a shop's owner, which alone knows why its calls fail. `None` on that node.
    fn owner_page(&self, shop: &ChannelDetails) -> Option<String> {
        let mut others = self.status.members.iter().filter(|member| member.id != self.status.id);
        let owner = others.find(|member| Some(member.id) == shop.owner)?;
        Some(format!("//{}/console/system", owner.addresses.admin))
    }

    fn backups_fail(&self) -> bool {
        let time = |text: Option<&str>| parse_rfc3339(text?).ok();
        time(self.backups.failed_at.as_deref()) > time(self.backups.made_at.as_deref())
    }
}

/// A number that may be unknown.
fn known(number: Option<u64>) -> String {
    number.map_or_else(|| "–".into(), grouped)
}

/// A time of a shop's pushes, if it has had any.
fn push_time(shop: &ChannelDetails, ms: u64) -> String {
    if shop.pushed == 0 { "–".into() } else { filters::span(ms) }
}

/// A share from 0 to 1. It is rounded down, so that one late push in a million shows.
fn percent(share: Option<f64>) -> String {
    share.map_or_else(|| "–".into(), |share| format!("{} %", (share * 10_000.0).floor() / 100.0))
}

/// The age of the oldest message.
fn age(seconds: Option<f64>) -> String {
    let age = seconds.and_then(|seconds| std::time::Duration::try_from_secs_f64(seconds).ok());
    let ms = age.and_then(|age| u64::try_from(age.as_millis()).ok());
    ms.map_or_else(|| "–".into(), filters::span)
}

async fn overview(visit: &Visit) -> Outcome {
    let paging = Paging { limit: Some(ROWS_MAX), cursor: None };
    let page = SystemPage {
        has_api_reference: !visit.is_console_public(),
        status: visit.fetch(calls::cluster_status()).await?,
        shops: visit.fetch(calls::list_channels().query(&paging)).await?,
        topics: visit.fetch(calls::list_topics().query(&paging)).await?,
        backups: visit.fetch(calls::backup_status()).await?,
        is_admin: visit.is_admin(),
    };
    reply::page("System", &page)
}

async fn health(visit: &Visit) -> Outcome {
    reply::page("Health", &HealthPage { health: visit.fetch(calls::cluster_health()).await? })
}

async fn commands(visit: &Visit) -> Outcome {
    let items = super::attention::for_operator(visit).await?;
    reply::page("Commands to run", &CommandsPage { items })
}

async fn invite(visit: &Visit) -> Outcome {
    let NewInvitation { token, .. } = visit.fetch(calls::invite_node(None)).await?;
    let command = format!("stockraft join {token} --region REGION --host HOST");
    Ok(Done::new(format!("Run this on the new machine within an hour. It works once: {command}"))
        .into())
}

async fn backup(visit: &Visit) -> Outcome {
    let time: String = rfc3339(now_ms()).chars().take(19).filter(|c| *c != ':').collect();
    visit
        .download(
            calls::backup().query(&BackupQuery { compress: true }),
            &format!("{time}Z.stockraft"),
        )
        .await
}
