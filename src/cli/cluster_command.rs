//! `stockraft cluster …`

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;

use super::ask::{ask, ask_all, ask_patiently, client};
use super::output::{Rows, cell, headings, show, table};
use super::{CommandError, NodeAddress, export, key};
use base::terminal::say;
use client::{Answer, ApiCall, ApiClient};
use config::BackupKey;
use model::channels::ChannelDetails;
use model::cluster::{
    BackupStatus, CheckVerdict, ClusterStatus, Confirmation, Founding, LeadershipTransfer,
    MemberSpec, MemberView, NodeRemoval, RestoreQuery, VerifyQuery,
};
use node::backup::{self, Opener};

/// How long a node may take to start a backup.
const BACKUP_MAX: Duration = Duration::from_secs(10 * 60);
/// How long a backup may take to be sent and restored.
const RESTORE_MAX: Duration = Duration::from_secs(60 * 60);

/// How long the leader may take to report the progress of the members.
const LEADER_ANSWERS: Duration = Duration::from_secs(2);

#[derive(Subcommand)]
pub(super) enum ClusterCommand {
    /// Shows a node's view of the cluster.
    #[command(after_help = "Example:\n  stockraft cluster status --output json")]
    Status {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Creates a cluster from this node alone, or with the nodes named.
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
    /// Adds a node. It copies the log and does not vote yet.
    #[command(after_help = "Example:\n  stockraft cluster join 4,us2,10.0.0.4:8082,10.0.0.4:8081")]
    Join {
        /// ID,REGION,PEER,ADMIN.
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
        /// The node and its disk are destroyed: its quotas become available to all again. You can also report this
        /// after the node was removed.
        #[arg(long)]
        destroyed: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Asks the leader to hand over to a voter.
    #[command(after_help = "Example:\n  stockraft cluster transfer-leader 2")]
    TransferLeader {
        /// The new leader.
        to: u64,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Has all nodes check their replicas, and compares them. Exit code 1 if anything is wrong.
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
        /// The file to write, or - for standard output. Only you may read it, because it holds the data of webhooks.
        file: PathBuf,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Shows the node's scheduled backups: the newest one, the next one, and the last failure.
    #[command(after_help = "Example:\n  stockraft cluster backup-status")]
    BackupStatus {
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Creates a cluster from a backup, on a node that belongs to none. All nodes of the old cluster must be gone, with
    /// their data directories.
    #[command(after_help = "Example:\n  stockraft cluster restore monday.stockraft")]
    Restore {
        /// A file that `cluster backup` or a node's schedule wrote.
        file: PathBuf,
        /// The key of an encrypted backup.
        #[arg(long, value_name = "env:NAME|file:PATH", value_parser = key)]
        key: Option<BackupKey>,
        /// Sends nothing to any channel until `channel live`. Book what happened since the backup before that.
        #[arg(long)]
        shadow: bool,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Writes the key that encrypts the credentials of connected channels. No backup has it, so keep it apart from them.
    #[command(after_help = "Example:\n  stockraft cluster export-key cluster.key")]
    ExportKey {
        /// The file to write, which must be new, or - for standard output.
        file: PathBuf,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Gives a restored cluster the key of the former one, so that its channels need not be connected again.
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
        /// A file that `cluster backup` or a node's schedule wrote.
        file: PathBuf,
        /// The key of an encrypted backup.
        #[arg(long, value_name = "env:NAME|file:PATH", value_parser = key)]
        key: Option<BackupKey>,
    },
    /// Builds a snapshot on the node now.
    #[command(after_help = "Example:\n  stockraft cluster snapshot")]
    Snapshot {
        #[command(flatten)]
        target: NodeAddress,
    },
}

fn key(source: &str) -> Result<BackupKey, String> {
    BackupKey::parse(config::named_secret(source)?.expose())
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
    let change =
        |id: u64, what: &str| ApiCall::post(&["cluster", "members", &id.to_string(), what]);
    let (target, call) = match command {
        ClusterCommand::Status { target } => {
            let mut status = status(&target).await?;
            add_lag(&target, &mut status).await;
            show(&target, &status, |status| status_rows(status));
            return Ok(());
        }
        ClusterCommand::Verify { wait_s, target } => return verify(&target, wait_s).await,
        ClusterCommand::ExportKey { file, target } => return key::export(&target, &file).await,
        ClusterCommand::ImportKey { file, target } => return key::import(&target, &file).await,
        ClusterCommand::Backup { file, target } => {
            let other = |error: &dyn std::fmt::Display| {
                CommandError::Operation(format!("{}: {error}", file.display()))
            };
            if is_other_file(&file).map_err(|error| other(&error))? {
                return Err(other(&"it is there and is no backup, so it is not overwritten"));
            }
            // The node writes a snapshot before it answers.
            let client = client(&target)?.patient(BACKUP_MAX);
            let backup = client.download("/cluster/backup").await?;
            return export::save(&target, backup, &file, "all", export::PRIVATE).await;
        }
        ClusterCommand::BackupStatus { target } => return backup_status(&target).await,
        ClusterCommand::Restore { file, key, shadow, target } => {
            return restore(&target, &file, key, shadow).await;
        }
        ClusterCommand::CheckBackup { file, key } => return check_backup(file, key).await,
        ClusterCommand::Init { members, target } => {
            (target, ApiCall::post(&["cluster", "init"]).body(&Founding { members }))
        }
        ClusterCommand::Join { member, target } => {
            let call = ApiCall::post(&["cluster", "members"]).body(&member);
            let id = member.id;
            show(&target, &ask::<Confirmation>(&target, call).await?, |_| {
                let next =
                    format!("node {id} learns; `stockraft cluster promote {id}` gives it a vote");
                vec![vec![next]]
            });
            return Ok(());
        }
        ClusterCommand::Promote { id, target } => (target, change(id, "promote")),
        ClusterCommand::Demote { id, target } => (target, change(id, "demote")),
        ClusterCommand::Remove { id, destroyed, target } => {
            if !destroyed {
                is_member(&target, id).await?;
            }
            let call = ApiCall::delete(&["cluster", "members", &id.to_string()]);
            (target, call.query(&NodeRemoval { destroyed }))
        }
        ClusterCommand::TransferLeader { to, target } => {
            let call = ApiCall::post(&["cluster", "transfer-leadership"]);
            (target, call.body(&LeadershipTransfer { to }))
        }
        ClusterCommand::Snapshot { target } => (target, ApiCall::post(&["cluster", "snapshot"])),
    };
    show_done(&target, &ask(&target, call).await?);
    Ok(())
}

fn show_done(target: &NodeAddress, answer: &Answer<Confirmation>) {
    show(target, answer, |_| vec![vec!["done".into()]]);
}

async fn status(target: &NodeAddress) -> Result<Answer<ClusterStatus>, CommandError> {
    ask(target, ApiCall::get(&["cluster", "status"])).await
}

async fn backup_status(target: &NodeAddress) -> Result<(), CommandError> {
    let status = ask::<BackupStatus>(target, ApiCall::get(&["cluster", "backup-status"])).await?;
    show(target, &status, |status| {
        if status.schedule.is_none() {
            return vec![vec![
                "this node makes no backups: add [backup] to its config file".into(),
            ]];
        }
        table!([status], [schedule, to, encrypted, made_at, due_at, failures, failed_at, failure])
    });
    Ok(())
}

/// Returns true if the path is a file that a backup must not replace.
fn is_other_file(path: &Path) -> std::io::Result<bool> {
    let is_there = path.is_file() && std::fs::metadata(path)?.len() > 0;
    Ok(is_there && !backup::is_backup(path)?)
}

/// Opens a backup for reading, and decrypts it if necessary.
fn open(file: &Path, key: Option<&BackupKey>) -> std::io::Result<Box<dyn Read + Send>> {
    let from = BufReader::new(File::open(file)?);
    if let Some(key) = key_for(file, key)? {
        return Ok(Box::new(Opener::new(from, key)?));
    }
    Ok(Box::new(from))
}

/// The key that a file needs; `None` if it is not encrypted.
fn key_for<'a>(file: &Path, key: Option<&'a BackupKey>) -> std::io::Result<Option<&'a BackupKey>> {
    let mut first = Vec::new();
    File::open(file)?.take(16).read_to_end(&mut first)?;
    if !backup::is_sealed(&first) {
        return Ok(None);
    }
    let missing = "it is encrypted: name its key, as in --key env:STOCKRAFT_BACKUP_KEY";
    key.map(Some).ok_or_else(|| std::io::Error::other(missing))
}

async fn check_backup(file: PathBuf, key: Option<BackupKey>) -> Result<(), CommandError> {
    let name = file.display().to_string();
    let check = move || {
        let key = key_for(&file, key.as_ref());
        let key = key.map_err(|error| format!("{}: {error}", file.display()))?;
        let mut scratch = file.clone().into_os_string();
        scratch.push(".check");
        backup::check(&file, key, Path::new(&scratch))
    };
    let checked = tokio::task::spawn_blocking(check).await;
    let index =
        checked.map_err(|error| error.to_string()).flatten().map_err(CommandError::Operation)?;
    say(&format!("{name}: it can be restored, as of log index {index}"));
    Ok(())
}

/// Adds how far each member is behind, which only the leader knows.
async fn add_lag(target: &NodeAddress, status: &mut Answer<ClusterStatus>) {
    let other_leader = status.leader.filter(|leader| *leader != status.id);
    let leader = status.members.iter().find(|member| Some(member.id) == other_leader);
    let (Some(leader), Some(token)) = (leader, &target.token) else { return };
    let Ok(client) = ApiClient::new(&leader.addresses.admin, token) else { return };
    let call = ApiCall::get(&["cluster", "status"]);
    // Do not wait for a leader that cannot be reached from here.
    let asked = tokio::time::timeout(LEADER_ANSWERS, client.fetch::<ClusterStatus>(&call));
    let Ok(Ok(of_leader)) = asked.await else { return };
    status.amend(|status| {
        for member in &mut status.members {
            if let Some(known) = of_leader.members.iter().find(|known| known.id == member.id) {
                (member.matched, member.lag) = (known.matched, known.lag);
            }
        }
    });
}

/// Returns an error if there is no such member. After a mistyped id, an operator would believe that the node was
/// removed.
async fn is_member(target: &NodeAddress, id: u64) -> Result<(), CommandError> {
    let members: Vec<u64> = status(target).await?.members.iter().map(|member| member.id).collect();
    if members.contains(&id) {
        return Ok(());
    }
    let members: Vec<String> = members.iter().map(u64::to_string).collect();
    let members = members.join(", ");
    Err(CommandError::Operation(format!("node {id} is no member; the members are {members}")))
}

async fn restore(
    target: &NodeAddress,
    file: &Path,
    key: Option<BackupKey>,
    shadow: bool,
) -> Result<(), CommandError> {
    let failed = |error| CommandError::Operation(format!("{}: {error}", file.display()));
    let backup = open(file, key.as_ref()).map_err(failed)?;
    let client = client(target)?.patient(RESTORE_MAX);
    let call = ApiCall::post(&["cluster", "restore"]).query(&RestoreQuery { shadow });
    let answer = if status(target).await?.role == ClusterStatus::UNINITIALISED {
        client.decode(&client.upload(call.target()?, backup).await?)?
    } else {
        // This node will refuse. Ask without the file, because a refusal during the upload would look like a broken
        // connection.
        client.fetch(&call).await?
    };
    // A token for the cluster need not be allowed to read channels.
    let channels = ask_all::<ChannelDetails>(target, ApiCall::get(&["v1", "channels"])).await;
    let channels = channels.map(|all| all.items).unwrap_or_default();
    show(target, &answer, |_: &Answer<Confirmation>| {
        let in_shadow = channels.iter().filter(|channel| channel.definition.shadow).map(|channel| {
            let name = cell(&channel.name);
            format!(
                "nothing is sent to {name}: book what happened since the backup, then `stockraft channel live {name}`"
            )
        });
        std::iter::once("done".into()).chain(in_shadow).map(|line| vec![line]).collect()
    });
    Ok(())
}

async fn verify(target: &NodeAddress, wait_s: u64) -> Result<(), CommandError> {
    let call = ApiCall::get(&["cluster", "verify"]).query(&VerifyQuery { wait_s: Some(wait_s) });
    let verdict = ask_patiently::<CheckVerdict>(target, call, Duration::from_secs(wait_s)).await?;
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
    Err(CommandError::Operation("the nodes do not all hold the same, or not what happened".into()))
}

/// The members that keep the others from using newer commands.
fn to_upgrade(status: &ClusterStatus) -> Option<Vec<String>> {
    let latest = status.members.iter().map(|member| member.command_version).max()?;
    let older = status.members.iter().filter(|member| member.command_version < latest);
    let named = older.map(|member| format!("node {} ({})", member.id, cell(&member.region)));
    let named = named.collect::<Vec<_>>().join(", ");
    (!named.is_empty()).then(|| vec!["to upgrade".into(), named])
}

/// The release of a member. A node of 0.2 names none, but it knows the version of commands that each member reported.
fn release(member: &MemberView) -> Option<&str> {
    member.release.as_deref().or_else(|| state::versions::release(member.command_version))
}

fn status_rows(status: &ClusterStatus) -> Rows {
    let mut rows = vec![
        vec![format!("node {} ({})", status.id, cell(&status.region)), cell(&status.role)],
        vec!["leader".into(), cell(&status.leader)],
        vec!["term".into(), cell(&status.term)],
        vec!["applied".into(), cell(&status.applied)],
        vec!["digest".into(), format!("{} at {}", cell(&status.digest), status.index)],
    ];
    rows.extend(to_upgrade(status));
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
            cell(&release(member)),
        ]
    }));
    rows
}
