//! `stockraft cluster …`
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Subcommand;
use hyper::Method;
use serde_json::{Value, json};

use super::ask::{ask, ask_patiently, cell, client, show};
use super::{CommandError, NodeAddress, export};
use base::terminal::say;
use client::ApiClient;
use config::BackupKey;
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
        members: Vec<Value>,
        #[command(flatten)]
        target: NodeAddress,
    },
    /// Adds a node. It copies the log and does not vote yet.
    #[command(after_help = "Example:\n  stockraft cluster join 4,us2,10.0.0.4:8082,10.0.0.4:8081")]
    Join {
        /// ID,REGION,PEER,ADMIN.
        #[arg(value_parser = member)]
        member: Value,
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
    /// Creates a cluster from a backup, on a node that belongs to none. All nodes of the old cluster must be gone, with
    /// their data directories.
    #[command(after_help = "Example:\n  stockraft cluster restore monday.stockraft")]
    Restore {
        /// A file that `cluster backup` or a node's schedule wrote.
        file: PathBuf,
        /// The key of an encrypted backup.
        #[arg(long, value_name = "env:NAME|file:PATH", value_parser = key)]
        key: Option<BackupKey>,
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

fn member(text: &str) -> Result<Value, String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).collect();
    let [id, region, peer, admin] = parts.as_slice() else {
        return Err("write ID,REGION,PEER,ADMIN, as in 2,us,127.0.0.1:8092,127.0.0.1:8091".into());
    };
    let id: u64 = id.parse().map_err(|_| format!("{id:?} is no node id"))?;
    Ok(json!({ "id": id, "region": region, "peer": peer, "admin": admin }))
}

pub(super) async fn run(command: ClusterCommand) -> Result<(), CommandError> {
    let (target, method, path, body) = match command {
        ClusterCommand::Status { target } => {
            let mut status = ask(&target, Method::GET, "/cluster/status", None).await?;
            add_lag(&target, &mut status).await;
            show(&target, &status, table);
            return Ok(());
        }
        ClusterCommand::Verify { wait_s, target } => return verify(&target, wait_s).await,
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
        ClusterCommand::Restore { file, key, target } => return restore(&target, &file, key).await,
        ClusterCommand::CheckBackup { file, key } => return check_backup(file, key).await,
        ClusterCommand::Init { members, target } => {
            (target, Method::POST, "/cluster/init".into(), Some(json!({ "members": members })))
        }
        ClusterCommand::Join { member, target } => {
            let answer = ask(&target, Method::POST, "/cluster/members", Some(&member)).await?;
            let id = &member["id"];
            show(&target, &answer, |_| {
                let next =
                    format!("node {id} learns; `stockraft cluster promote {id}` gives it a vote");
                vec![vec![next]]
            });
            return Ok(());
        }
        ClusterCommand::Promote { id, target } => {
            (target, Method::POST, format!("/cluster/members/{id}/promote"), None)
        }
        ClusterCommand::Demote { id, target } => {
            (target, Method::POST, format!("/cluster/members/{id}/demote"), None)
        }
        ClusterCommand::Remove { id, destroyed, target } => {
            if !destroyed {
                is_member(&target, id).await?;
            }
            let destroyed = if destroyed { "?destroyed=true" } else { "" };
            (target, Method::DELETE, format!("/cluster/members/{id}{destroyed}"), None)
        }
        ClusterCommand::TransferLeader { to, target } => {
            let body = Some(json!({ "to": to }));
            (target, Method::POST, "/cluster/transfer-leadership".into(), body)
        }
        ClusterCommand::Snapshot { target } => {
            (target, Method::POST, "/cluster/snapshot".into(), None)
        }
    };
    let answer = ask(&target, method, &path, body.as_ref()).await?;
    show(&target, &answer, |_| vec![vec!["done".into()]]);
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
async fn add_lag(target: &NodeAddress, status: &mut Value) {
    let leader = status["leader"].as_u64().filter(|leader| Some(*leader) != status["id"].as_u64());
    let members = status["members"].as_array().into_iter().flatten();
    let admin = members
        .filter(|member| leader.is_some() && member["id"].as_u64() == leader)
        .find_map(|member| member["addresses"]["admin"].as_str());
    let (Some(admin), Some(token)) = (admin, &target.token) else { return };
    let Ok(leader) = ApiClient::new(admin, token) else { return };
    let asked = leader.call(Method::GET, "/cluster/status", None);
    // Do not wait for a leader that cannot be reached from here.
    let Ok(Ok(known)) = tokio::time::timeout(LEADER_ANSWERS, asked).await else { return };
    for member in status["members"].as_array_mut().into_iter().flatten() {
        let known = known["members"].as_array().into_iter().flatten();
        if let Some(known) = known.clone().find(|known| known["id"] == member["id"]) {
            (member["match"], member["lag"]) = (known["match"].clone(), known["lag"].clone());
        }
    }
}

/// Returns an error if there is no such member. After a mistyped id, an operator would believe that the node was
/// removed.
async fn is_member(target: &NodeAddress, id: u64) -> Result<(), CommandError> {
    let status = ask(target, Method::GET, "/cluster/status", None).await?;
    let members: Vec<u64> = status["members"]
        .as_array()
        .map(|members| members.iter().filter_map(|member| member["id"].as_u64()).collect())
        .unwrap_or_default();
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
) -> Result<(), CommandError> {
    let failed = |error| CommandError::Operation(format!("{}: {error}", file.display()));
    let backup = open(file, key.as_ref()).map_err(failed)?;
    let client = client(target)?.patient(RESTORE_MAX);
    let status = ask(target, Method::GET, "/cluster/status", None).await?;
    let answer = if status["role"] == "uninitialised" {
        client.upload("/cluster/restore", backup).await?
    } else {
        // This node will refuse. Ask without the file, because a refusal during the upload would look like a broken
        // connection.
        client.call(Method::POST, "/cluster/restore", None).await?
    };
    show(target, &answer, |_| vec![vec!["done".into()]]);
    Ok(())
}

async fn verify(target: &NodeAddress, wait_s: u64) -> Result<(), CommandError> {
    let path = format!("/cluster/verify?wait_s={wait_s}");
    let longer = Duration::from_secs(wait_s);
    let verdict = ask_patiently(target, Method::GET, &path, None, longer).await?;
    show(target, &verdict, |verdict| {
        let header = ["id", "region", "reported", "movements", "chain", "differs", "fault"];
        let mut rows = vec![header.map(Into::into).into()];
        for node in verdict["nodes"].as_array().into_iter().flatten() {
            let differs = node["differs"].as_array().into_iter().flatten().map(cell);
            let differs = differs.collect::<Vec<_>>().join(" ");
            let mut row: Vec<String> = header.iter().map(|name| cell(&node[name])).collect();
            row.splice(5..6, [differs]);
            rows.push(row);
        }
        rows
    });
    if verdict["ok"] == true {
        return Ok(());
    }
    Err(CommandError::Operation("the nodes do not all hold the same, or not what happened".into()))
}

/// The members that keep the others from using newer commands.
fn to_upgrade(status: &Value) -> Option<Vec<String>> {
    let members = status["members"].as_array()?;
    let version = |member: &Value| member["command_version"].as_u64();
    let latest = members.iter().filter_map(version).max()?;
    let older = members.iter().filter(|member| version(member).is_some_and(|known| known < latest));
    let named =
        older.map(|member| format!("node {} ({})", cell(&member["id"]), cell(&member["region"])));
    let named = named.collect::<Vec<_>>().join(", ");
    (!named.is_empty()).then(|| vec!["to upgrade".into(), named])
}

fn table(status: &Value) -> Vec<Vec<String>> {
    let leader = &status["leader"];
    let mut rows = vec![
        vec![
            format!("node {} ({})", cell(&status["id"]), cell(&status["region"])),
            cell(&status["role"]),
        ],
        vec!["leader".into(), cell(leader)],
        vec!["term".into(), cell(&status["term"])],
        vec!["applied".into(), cell(&status["applied"])],
        vec!["digest".into(), format!("{} at {}", cell(&status["digest"]), cell(&status["index"]))],
    ];
    rows.extend(to_upgrade(status));
    rows.push(vec![]);
    rows.push(
        ["id", "region", "votes", "match", "lag", "reachable", "peer"].map(Into::into).into(),
    );
    for member in status["members"].as_array().into_iter().flatten() {
        let columns = ["id", "region", "voter", "match", "lag", "reachable"];
        let mut row: Vec<String> = columns.iter().map(|name| cell(&member[name])).collect();
        row.push(cell(&member["addresses"]["peer"]));
        rows.push(row);
    }
    rows
}
