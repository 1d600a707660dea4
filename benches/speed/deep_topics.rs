//! Answers two questions about topics. The answers are ratios from one run, because machines differ and are noisy:
//!
//! 1. What does it cost to acknowledge messages one by one? The benchmark counts log entries for each message, with a
//!    thousand workers.
//! 2. What does a deep topic cost? The benchmark measures the memory of a node with many messages, and how fast they
//!    are processed, in turn with a shallow topic on the same node.
//!
//! `make bench-paths` answers both, the second with 200,000 messages. With a number as argument, only the second
//! runs, with that many messages. Each node is a process of its own.
//! The load comes from this process and shares the machine with them.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Instant;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use testkit::Cluster;
use tokio::task::JoinSet;

use crate::workers::{BODY_BYTES, publish, work};
use crate::{Fallible, ours};

const CONNECTIONS: usize = 64;
/// Workers that acknowledge their messages one by one, and the messages of each.
const WORKERS: usize = 1_000;
const EACH: usize = 20;
const DEPTH: usize = 200_000;
const SHALLOW: usize = 1_000;
/// Messages in one batch, and in a round that publishes and processes them. The depth stays about the same.
const WORKED: [(usize, usize); 2] = [(1, 1_000), (100, 6_400)];
const ROUNDS: u32 = 5;
/// The number of times that memory is measured until the full depth is reached.
const PARTS: usize = 10;

pub(crate) fn main() -> Fallible<()> {
    let most = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: most, maximum: most })?;
    let runtime = tokio::runtime::Runtime::new()?;
    let size = std::env::args().find_map(|argument| argument.parse().ok());
    runtime.block_on(async {
        if size.is_none() {
            println!("messages of {BODY_BYTES} bytes, {CONNECTIONS} connections\n");
            entries().await?;
        }
        depth(size.unwrap_or(DEPTH)).await
    })
}

/// Answers the first question.
async fn entries() -> Fallible<()> {
    let cluster = Cluster::with_tables(3, "").await;
    let mut workers = ours::connections(&cluster, "entries", WORKERS).await?;
    publish(&mut workers, EACH, WORKERS * EACH).await?;
    let mut busy = Vec::new();
    for mut worker in workers {
        let leases = worker.lease(EACH).await?;
        busy.push((worker, leases));
    }
    let before = last_log(&cluster).await?;
    let began = Instant::now();
    let mut finishing = JoinSet::new();
    for (mut worker, leases) in busy {
        finishing.spawn(async move {
            let mut done = 0;
            for lease in leases {
                done += worker.ack(vec![lease]).await?;
            }
            Fallible::Ok(done)
        });
    }
    let mut done = 0;
    while let Some(finished) = finishing.join_next().await {
        done += u32::try_from(finished??)?;
    }
    let took = began.elapsed().as_secs_f64();
    let written = u32::try_from(last_log(&cluster).await? - before)?;
    println!("1. {WORKERS} workers finish one message after the other, three nodes");
    println!(
        "  {done} messages at {:.0}/s, {written} entries of the log: {:.4} a message\n",
        f64::from(done) / took,
        f64::from(written) / f64::from(done)
    );
    Ok(())
}

async fn last_log(cluster: &Cluster) -> Fallible<u64> {
    let mut last = 0;
    for node in &cluster.nodes {
        let status = node.call("GET", "/cluster/status", None).await?;
        last = last.max(status["last_log"].as_u64().ok_or("no last_log")?);
    }
    Ok(last)
}

/// Answers the second question.
async fn depth(size: usize) -> Fallible<()> {
    println!("2. one node, {SHALLOW} messages against {size}");
    let cluster = Cluster::with_tables(1, "").await;
    let roomy = json!({ "messages_max": 10_000_000, "bytes_max": 1_u64 << 40 });
    cluster.nodes[0].call("PUT", "/v1/topics/depth", Some(&roomy)).await?;
    let mut shallow = ours::connections(&cluster, "shallow", CONNECTIONS).await?;
    publish(&mut shallow, SHALLOW, SHALLOW).await?;
    let mut deep = ours::connections(&cluster, "depth", CONNECTIONS).await?;
    println!("  in memory {} MiB at {SHALLOW}", memory(&cluster));
    let mut known = 0;
    for part in 1..=PARTS {
        let more = size * part / PARTS - known;
        let rate = publish(&mut deep, 100, more).await?;
        known += more;
        println!(
            "  {} MiB at {known}; {} MiB on disk; published at {rate:.0}/s",
            memory(&cluster),
            mebibytes(&cluster.nodes[0].data_dir)?
        );
    }
    // The earlier connections were idle meanwhile and are closed.
    shallow = ours::connections(&cluster, "shallow", CONNECTIONS).await?;
    for (batch, count) in WORKED {
        let mut seconds = [0.0; 2];
        for _ in 0..ROUNDS {
            for (seconds, queues) in seconds.iter_mut().zip([&mut shallow, &mut deep]) {
                publish(queues, batch, count).await?;
                *seconds += f64::from(u32::try_from(count)?) / work(queues, batch, count).await?;
            }
        }
        let done = f64::from(ROUNDS) * f64::from(u32::try_from(count)?);
        println!(
            "  finished a second by {batch}: {:.0} shallow, {:.0} deep, {:.2} times as long",
            done / seconds[0],
            done / seconds[1],
            seconds[1] / seconds[0]
        );
    }
    println!("  in memory {} MiB after the work", memory(&cluster));
    Ok(())
}

/// The memory in MiB that the first node uses.
fn memory(cluster: &Cluster) -> u64 {
    cluster.nodes[0].memory("VmRSS") >> 10
}

/// The size in MiB of all files in a directory and its subdirectories.
fn mebibytes(dir: &Path) -> Fallible<u64> {
    let mut bytes = 0;
    let mut open = vec![dir.to_path_buf()];
    while let Some(dir) = open.pop() {
        for entry in std::fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                open.push(entry.path());
            } else {
                bytes += entry.metadata()?.blocks() * 512;
            }
        }
    }
    Ok(bytes >> 20)
}
