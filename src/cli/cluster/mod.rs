//! `stockraft cluster …`

pub(crate) mod backup;
pub(crate) mod cert;
pub(crate) mod check;
pub(crate) mod doctor;
mod init;
pub(crate) mod key;
mod members;
mod rotation;
pub(crate) mod setup;
mod stopped;

use std::path::PathBuf;
use std::time::Duration;

use clap::Subcommand;

use super::ask::{fetch, fetch_with_timeout, member_client, one_node};
use super::output::{Rows, cell, headings, line, show};
use super::{CommandError, NodeAddress};
use crate::cli::cluster::backup::BackupSource;
use client::{ApiResponse, calls};
use schema::cluster::{
    Activation, AddressChange, ClusterStatus, Confirmation, LeadershipTransfer, MemberSpec,
    Recovery, VerifyQuery,
};

/// How long the last node may take to see that the others are gone, and to lead.
const RECOVERY_MAX: Duration = Duration::from_secs(60);
/// How long the leader may take to report the progress of the members.
const LEADER_RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Subcommand)]
pub(super) enum ClusterCommand {
    /// Shows a node's view of the cluster, with its certificates and each member's last reported version.
    #[command(after_help = "Example:\n  stockraft cluster status --output json")]
    #[command(visible_aliases = ["show", "list"])]
    Status {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Bootstraps a cluster from this node and any given members, and waits until they are ready.
    #[command(
        after_help = "Example:\n  stockraft cluster init --member 2,us,127.0.0.1:8092,127.0.0.1:8091"
    )]
    Init {
        /// Another node that votes from the start: ID,REGION,PEER,ADMIN.
        #[arg(long = "member", value_parser = member)]
        members: Vec<MemberSpec>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Prints a single-use command that joins a new machine to the cluster.
    #[command(after_help = "Example:\n  stockraft cluster invite --valid-for 10m")]
    Invite {
        /// The time until the token expires, up to one day.
        #[arg(long, default_value = "1h", value_parser = humantime::parse_duration)]
        valid_for: Duration,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Lists the invitations that can still be used.
    #[command(after_help = "Example:\n  stockraft cluster invitations")]
    Invitations {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Revokes an invitation.
    #[command(after_help = "Example:\n  stockraft cluster withdraw 3fa9c01b77e2")]
    Withdraw {
        /// The invitation's id in `cluster invitations`.
        id: String,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Adds a manually configured node as a learner, which replicates the log and does not vote.
    #[command(after_help = "Example:\n  stockraft cluster join 4,us2,10.0.0.4:8082,10.0.0.4:8081")]
    Join {
        /// The new member, as ID,REGION,PEER,ADMIN.
        #[arg(value_parser = member)]
        member: MemberSpec,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Makes a learner a voter.
    #[command(after_help = "Example:\n  stockraft cluster promote 4")]
    Promote {
        /// The node's id.
        id: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Makes a voter a learner.
    #[command(after_help = "Example:\n  stockraft cluster demote 4")]
    Demote {
        /// The node's id.
        id: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Removes a node permanently.
    #[command(
        after_help = "Example:\n  stockraft cluster remove 4\n  stockraft cluster remove 4 --destroyed"
    )]
    Remove {
        /// The node's id.
        id: u64,
        /// Confirm that the node and its disk are destroyed, which releases its reservation quotas. This also works after
        /// the node was removed.
        #[arg(long)]
        destroyed: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Changes the addresses of a member. Start the node at the new ones first.
    #[command(
        after_help = "Example:\n  stockraft cluster update 2 --peer us2.example.net:8082 --admin us2.example.net:8081"
    )]
    Update {
        /// The node's id.
        id: u64,
        /// The address at which the other nodes reach it.
        #[arg(long, value_name = "HOST:PORT", required_unless_present = "admin")]
        peer: Option<String>,
        /// The address of its API.
        #[arg(long, value_name = "HOST:PORT")]
        admin: Option<String>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Rotates the CA and the cluster key, and revokes all invitations, while the cluster runs.
    #[command(after_help = "Example:\n  stockraft cluster rotate")]
    Rotate(rotation::RotateArgs),
    /// Shows the progress of a rotation, and the removed nodes that make one necessary.
    #[command(after_help = "Example:\n  stockraft cluster rotation")]
    Rotation {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Transfers leadership to another voter.
    #[command(after_help = "Example:\n  stockraft cluster transfer-leader 2")]
    TransferLeader {
        /// The new leader.
        to: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Verifies and compares the replicas of all nodes. Exits with 1 on any error.
    #[command(after_help = "Example:\n  stockraft cluster verify --wait-s 600")]
    Verify {
        /// Seconds to wait for the nodes.
        #[arg(long, default_value_t = 60)]
        wait_s: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Writes all data that the node has applied to one file. Keep it on another machine.
    #[command(after_help = "Example:\n  stockraft cluster backup monday.stockraft")]
    Backup {
        /// The file to write, or - for standard output. Only its owner can read it, because it contains webhook data.
        /// A name that ends with .gz gives a compressed file.
        file: PathBuf,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Writes a backup from the data directory of a stopped node.
    #[command(
        after_help = "Example:\n  stockraft cluster backup-stopped rescue.stockraft --config /etc/stockraft/node.toml"
    )]
    BackupStopped(stopped::StoppedBackupArgs),
    /// Shows the node's scheduled backups: the newest one, the next one, and the last failure.
    #[command(after_help = "Example:\n  stockraft cluster backup-status")]
    BackupStatus {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Bootstraps a cluster from a backup, on a node that belongs to none. Unless you pass --shadow, all nodes of the old
    /// cluster and their data directories must be gone.
    #[command(
        after_help = "Example:\n  stockraft cluster restore monday.stockraft --recovery-key cluster.key\n  stockraft cluster restore --config /etc/stockraft/node.toml"
    )]
    Restore {
        #[command(flatten)]
        source: BackupSource,
        /// Restore a copy that changes no external system until `cluster activate` or `channel live`. It can run beside the
        /// original, as a drill.
        #[arg(long)]
        shadow: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Promotes a copy from `restore --shadow` to replace its original. Its channels stay in shadow mode.
    #[command(after_help = "Example:\n  stockraft cluster activate")]
    Activate {
        /// Skip the check for the original's nodes, if another program responds at one of their addresses.
        #[arg(long)]
        original_destroyed: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Accepts the node's system clock after a jump or a long downtime. Cluster time cannot go back, so check the clock in
    /// `cluster status` first.
    #[command(after_help = "Example:\n  stockraft cluster confirm-clock")]
    ConfirmClock {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Exports the recovery key, which opens the credentials and settings in backups. Store it separately from them.
    #[command(after_help = "Example:\n  stockraft cluster export-key cluster.key")]
    ExportKey {
        /// The file to write, which must be new, or - for standard output.
        file: PathBuf,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Imports the former cluster's key after a restore, so that its channels need not be reconnected.
    #[command(after_help = "Example:\n  stockraft cluster import-key cluster.key")]
    ImportKey {
        /// A file that `cluster export-key` wrote.
        file: PathBuf,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Checks a backup by restoring it to a temporary directory beside it. No node is needed.
    #[command(after_help = "Example:\n  stockraft cluster check-backup monday.stockraft")]
    CheckBackup {
        #[command(flatten)]
        source: BackupSource,
    },
    /// Lists the scheduled backups in a directory or a bucket, the newest last. No node is needed.
    #[command(
        after_help = "Example:\n  stockraft cluster list-backups --config /etc/stockraft/node.toml"
    )]
    ListBackups {
        #[command(flatten)]
        source: BackupSource,
    },
    /// Forces a single-node cluster after the disks of all other members were lost.
    #[command(after_help = "Example:\n  stockraft cluster recover --others-destroyed")]
    Recover {
        /// Confirm that no other member will ever run with its data again. If one did, stock would be oversold.
        #[arg(long, required = true)]
        others_destroyed: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Builds a snapshot on the node now.
    #[command(after_help = "Example:\n  stockraft cluster snapshot")]
    Snapshot {
        #[command(flatten)]
        target: NodeAddress,
    },
}

fn member(text: &str) -> Result<MemberSpec, String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).collect();
    let [id, region, peer, admin] = parts[..] else {
        return Err("write ID,REGION,PEER,ADMIN, as in 2,us,127.0.0.1:8092,127.0.0.1:8091".into());
    };
    let id: u64 = id.parse().map_err(|_| format!("{id:?} is no node id"))?;
    Ok(MemberSpec { id, region: region.into(), peer: peer.into(), admin: admin.into() })
}

pub(super) async fn run(command: ClusterCommand) -> Result<(), CommandError> {
    let (target, call) = match command {
        ClusterCommand::Status { target } => {
            let mut status = status(&target).await?;
            add_lag(&target, &mut status).await;
            show(&target, &status, |status| status_rows(status));
            return Ok(());
        }
        ClusterCommand::BackupStopped(args) => return stopped::run(args).await,
        ClusterCommand::Verify { wait_s, target } => return verify(&target, wait_s).await,
        ClusterCommand::ExportKey { file, target } => return key::export(&target, &file).await,
        ClusterCommand::ImportKey { file, target } => return key::import(&target, &file).await,
        ClusterCommand::Backup { file, target } => return backup::save(&target, &file).await,
        ClusterCommand::BackupStatus { target } => return backup::status(&target).await,
        ClusterCommand::Restore { source, shadow, target } => {
            return backup::restore(&target, source, shadow).await;
        }
        ClusterCommand::CheckBackup { source } => return backup::check(source).await,
        ClusterCommand::ListBackups { source } => return backup::list(source).await,
        ClusterCommand::Invite { valid_for, target } => {
            return members::invite(&target, valid_for).await;
        }
        ClusterCommand::Recover { target, .. } => return recover(&target).await,
        ClusterCommand::Init { members, target } => return init::run(&target, members).await,
        ClusterCommand::Join { member, target } => return members::add(&target, &member).await,
        ClusterCommand::Activate { original_destroyed, target } => {
            let call = calls::activate_cluster().query(&Activation { original_destroyed });
            show_done(&target, &fetch_with_timeout(&target, call, RECOVERY_MAX).await?);
            return Ok(());
        }
        ClusterCommand::ConfirmClock { target } => {
            one_node(&target)?;
            (target, calls::confirm_clock())
        }
        ClusterCommand::Promote { id, target } => (target, calls::promote_member(id)),
        ClusterCommand::Demote { id, target } => (target, calls::demote_member(id)),
        ClusterCommand::Remove { id, destroyed, target } => {
            return members::remove(&target, id, destroyed).await;
        }
        ClusterCommand::Update { id, peer, admin, target } => {
            (target, calls::update_member(&id.to_string(), &AddressChange { peer, admin }))
        }
        ClusterCommand::Invitations { target } => return members::invitations(&target).await,
        ClusterCommand::Withdraw { id, target } => (target, calls::withdraw_invitation(&id)),
        ClusterCommand::Rotate(args) => return rotation::rotate(args).await,
        ClusterCommand::Rotation { target } => return rotation::status(&target).await,
        ClusterCommand::TransferLeader { to, target } => {
            (target, calls::transfer_leadership(&LeadershipTransfer { to }))
        }
        ClusterCommand::Snapshot { target } => (target, calls::build_snapshot()),
    };
    show_done(&target, &fetch(&target, call).await?);
    Ok(())
}

fn show_done(target: &NodeAddress, response: &ApiResponse<Confirmation>) {
    show(target, response, |_| vec![vec!["done".into()]]);
}

pub(super) async fn status(
    target: &NodeAddress,
) -> Result<ApiResponse<ClusterStatus>, CommandError> {
    fetch(target, calls::cluster_status()).await
}

/// Adds how far each member is behind, which only the leader knows.
async fn add_lag(target: &NodeAddress, status: &mut ApiResponse<ClusterStatus>) {
    let other_leader = status.leader.filter(|leader| *leader != status.id);
    let leader = status.members.iter().find(|member| Some(member.id) == other_leader);
    let Some(Ok(client)) = leader.map(|leader| member_client(target, &leader.addresses.admin))
    else {
        return;
    };
    let call = calls::cluster_status();
    // Do not wait for a leader that cannot be reached from here.
    let response = tokio::time::timeout(LEADER_RESPONSE_TIMEOUT, client.fetch(&call));
    let Ok(Ok(of_leader)) = response.await else { return };
    status.amend(|status| {
        for member in &mut status.members {
            if let Some(member_view) =
                of_leader.members.iter().find(|member_view| member_view.id == member.id)
            {
                (member.matched, member.lag) = (member_view.matched, member_view.lag);
            }
        }
    });
}

async fn recover(target: &NodeAddress) -> Result<(), CommandError> {
    one_node(target)?;
    let call = calls::recover_cluster(&Recovery { others_destroyed: true });
    show(target, &fetch_with_timeout(target, call, RECOVERY_MAX).await?, |recovered| {
        let removed: Vec<String> =
            recovered.removed.iter().map(|id| format!("node {id}")).collect();
        let removed = if removed.is_empty() { "none".into() } else { removed.join(", ") };
        vec![vec![format!(
            "this node is the only member (removed: {removed}); `stockraft cluster invite` adds others"
        )]]
    });
    Ok(())
}

async fn verify(target: &NodeAddress, wait_s: u64) -> Result<(), CommandError> {
    let call = calls::verify_cluster().query(&VerifyQuery { wait_s: Some(wait_s) });
    let verdict = fetch_with_timeout(target, call, Duration::from_secs(wait_s)).await?;
    show(target, &verdict, |verdict| {
        let header = ["id", "region", "reported", "movements", "chain", "differs", "fault"];
        let mut rows = vec![headings(&header)];
        rows.extend(verdict.nodes.iter().map(|node| {
            vec![
                cell(&node.id),
                cell(&node.region),
                cell(&node.reported),
                cell(&node.movements),
                cell(&node.chain),
                cell(&node.differs.join(" ")),
                cell(&node.fault),
            ]
        }));
        rows
    });
    if verdict.ok {
        return Ok(());
    }
    let silent: Vec<String> = verdict
        .nodes
        .iter()
        .filter(|node| !node.reported)
        .map(|node| format!("node {}", node.id))
        .collect();
    let is_wrong = verdict
        .nodes
        .iter()
        .any(|node| node.fault.is_some() || (node.reported && !node.differs.is_empty()));
    Err(CommandError::Operation(if is_wrong || silent.is_empty() {
        "the nodes do not all hold the same, or not what happened".into()
    } else {
        format!("no report came from {}; the others hold the same", silent.join(", "))
    }))
}

/// The members that run another release than the node.
fn other_release(status: &ClusterStatus) -> Option<Vec<String>> {
    let others = status.members.iter().filter(|member| member.command_version == 0);
    let named = others.map(|member| format!("node {} ({})", member.id, cell(&member.region)));
    let named = named.collect::<Vec<_>>().join(", ");
    (!named.is_empty()).then(|| vec!["other release".into(), named])
}

/// The leader as a table cell. A node may remember a leader that has died or lost its majority, which is shown as the
/// former one.
fn leader(status: &ClusterStatus) -> String {
    let voters = || status.members.iter().filter(|member| member.voter);
    let has_majority = 2 * voters().filter(|voter| voter.reachable).count() > voters().count();
    match status.leader {
        Some(id) if !has_majority || voters().any(|voter| voter.id == id && !voter.reachable) => {
            format!("- (it was node {id})")
        }
        leader => cell(&leader),
    }
}

fn status_rows(status: &ClusterStatus) -> Rows {
    let mut rows = vec![
        vec![format!("node {} ({})", status.id, cell(&status.region)), cell(&status.role)],
        vec!["leader".into(), leader(status)],
        vec!["term".into(), cell(&status.term)],
        vec!["applied".into(), cell(&status.applied)],
        vec!["digest".into(), format!("{} at {}", cell(&status.digest), status.index)],
    ];
    let copy = if status.is_copy { " (a restored copy)" } else { "" };
    rows.extend(
        status.cluster_id.iter().map(|id| vec!["cluster".into(), format!("{}{copy}", cell(id))]),
    );
    rows.extend(status.restored_from.iter().map(|id| vec!["restored from".into(), cell(id)]));
    rows.extend(status.machine_time.iter().map(|time| vec!["clock".into(), cell(time)]));
    rows.extend(other_release(status));
    rows.extend(status.not_ready.iter().map(|reason| vec!["not ready".into(), line(reason)]));
    for certificate in &status.certificates {
        let renews = if certificate.renews { ", and renews itself" } else { "" };
        let default =
            || format!("{} expires at {}{renews}", certificate.purpose, cell(&certificate.ends_at));
        rows.push(vec![
            "certificate".into(),
            line(&certificate.fault.clone().unwrap_or_else(default)),
        ]);
    }
    rows.push(vec![]);
    rows.push(headings(&["id", "region", "votes", "match", "lag", "reachable", "peer", "release"]));
    rows.extend(status.members.iter().map(|member| {
        vec![
            cell(&member.id),
            cell(&member.region),
            cell(&member.voter),
            cell(&member.matched),
            cell(&member.lag),
            cell(&member.reachable),
            cell(&member.addresses.peer),
            cell(&member.release),
        ]
    }));
    let failures = status
        .members
        .iter()
        .filter_map(|member| Some(format!("node {}: {}", member.id, member.failure.as_ref()?)));
    rows.extend(failures.flat_map(|failure| [vec![], vec![line(&failure)]]));
    rows
}
