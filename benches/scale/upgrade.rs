//! Measures the upgrade of one node with many SKUs and as many orders: after a clean stop, and after a kill.
//!
//! `make bench-upgrade RELEASED=FILE` runs it with the binary of the last release. The baseline is that binary's own restart.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures::{StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};
use testkit::{Cluster, Node, orders};

use crate::Fallible;
use crate::large_shop::sku;

/// The orders after the snapshot of the killed node.
const TAIL: u64 = 2_000;
/// The pause between two webhooks to a starting node.
const GAP: Duration = Duration::from_millis(100);

/// Sends orders of one unit, for the SKUs in turn.
async fn sell(node: &Node, numbers: std::ops::Range<u64>, size: u64) -> Fallible<()> {
    let send = async |n: u64| -> Fallible<()> {
        let status = node.webhook(&orders::create(n + 1, &sku(n % size), 1)).await?.status;
        if status == 200 { Ok(()) } else { Err(format!("an order got {status}").into()) }
    };
    futures::stream::iter(numbers).map(send).buffer_unordered(32).try_collect().await
}

async fn is_ready(node: &Node) -> bool {
    node.api("GET", "/readyz?leader", &[], "").await.is_ok_and(|response| response.status == 200)
}

/// Starts a program on a copy of some data, and sends it webhooks until it takes writes. Returns the seconds until then.
async fn start(
    name: &str,
    node: &mut Node,
    program: &Path,
    data: &Path,
    size: u64,
) -> Fallible<f64> {
    copy(data, &node.data_dir)?;
    node.program = program.into();
    node.spawn();
    let (began, mut stored, mut longest_gap) = (Instant::now(), Instant::now(), Duration::ZERO);
    let mut next = size + TAIL;
    while !is_ready(node).await {
        if node.has_ended() {
            return Err(node.log().into());
        } else if sell(node, next..next + 1, size).await.is_ok() {
            (longest_gap, stored, next) =
                (longest_gap.max(stored.elapsed()), Instant::now(), next + 1);
        }
        tokio::time::sleep(GAP).await;
    }
    let (seconds, mib) = (began.elapsed().as_secs_f64(), node.memory("VmHWM") / 1024);
    let gap = longest_gap.max(stored.elapsed());
    println!(
        "{name:28} ready after {seconds:5.1} s, at most {gap:.1?} without a webhook, {mib} MiB"
    );
    node.kill();
    Ok(seconds)
}

fn copy(from: &Path, to: &Path) -> Fallible<()> {
    let _ = std::fs::remove_dir_all(to);
    let status = std::process::Command::new("cp").arg("-a").args([from, to]).status()?;
    status.success().then_some(()).ok_or_else(|| "cp failed".into())
}

#[tokio::main]
pub(crate) async fn main() -> Fallible<()> {
    let size: u64 = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(100_000);
    let old = PathBuf::from(std::env::var_os("RELEASED").ok_or("RELEASED must name a binary")?);
    let mut cluster = Cluster::start(1, |node| node.program.clone_from(&old)).await;
    let node = cluster.nodes.first_mut().ok_or("no node")?;
    let receipt = |n| json!({ "id": sku(n), "kind": "receipt", "sku": sku(n), "quantity": 90 });
    for first in (0..size).step_by(1_000) {
        let movements: Value = (first..size.min(first + 1_000)).map(receipt).collect();
        node.call("POST", "/v1/movements", Some(&json!({ "movements": movements }))).await?;
    }
    sell(node, 0..size, size).await?;
    cluster.settle().await;
    let node = cluster.nodes.first_mut().ok_or("no node")?;
    node.call("POST", "/cluster/snapshot", Some(&json!({}))).await?;
    node.stop().await;
    let [stopped, killed] = ["stopped", "killed"].map(|name| node.dir.join(name));
    copy(&node.data_dir, &stopped)?;
    node.start().await;
    sell(node, size..size + TAIL, size).await?;
    cluster.settle().await;
    let node = cluster.nodes.first_mut().ok_or("no node")?;
    node.kill();
    copy(&node.data_dir, &killed)?;

    let snapshot =
        std::fs::read_dir(stopped.join("raft/snapshots"))?.next().ok_or("no snapshot")??;
    println!("{size} SKUs and orders, a snapshot of {} MiB", snapshot.metadata()?.len() >> 20);
    for (name, data) in [("a clean stop", &stopped), ("a kill", &killed)] {
        let restart = start(&format!("restart after {name}"), node, &old, data, size).await?;
        let upgrade =
            start(&format!("upgrade after {name}"), node, &testkit::program(), data, size).await?;
        println!("the upgrade takes {:.1} times the restart", upgrade / restart);
    }
    Ok(())
}
