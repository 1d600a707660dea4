//! Measures the memory of a node with a year of orders, while it reports and makes a backup.
//!
//! Run it with `make bench-memory`. A number as argument sets the days. If `CGROUP` names the directory of a cgroup, the nodes join it.

use std::path::Path;
use std::time::Duration;
use std::{env, fs, process};

use cluster::{Raft, codec};
use runtime::clock;
use serde_json::Value;
use state::limits::DAY_MS;
use testkit::http::Http;
use testkit::{Node, TOKEN};
use tokio::runtime::Runtime;

use crate::Fallible;
use crate::goods::Goods;
use crate::node::{PROPOSE, answers, built_by_child, plan, receive};

pub(crate) const DAYS: u64 = 365;
const GOODS: Goods = Goods { skus: 5_000, is_shipped: true };
const SEGMENTS_A_DAY: u64 = 10;
const SEGMENT_ORDERS: u64 = 50;
/// The days between two receipts of all SKUs. Their ids expire sooner, so they can be used again.
const RECEIPT_DAYS: u64 = 183;
const PEAK_MB_MAX: u64 = 512;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(900);
/// The pages below `/console/`.
const PAGES: [&str; 10] = [
    "overview",
    "attention",
    "stock?sort=-sales",
    "stock/sku?sku=TEE-000000007",
    "orders",
    "orders?search=TEE-000000007",
    "reorder?days=90",
    "changes",
    "audit",
    "system",
];

/// Has a child process record the days, and measures the binary on its data.
pub(crate) fn run(runtime: &Runtime, days: u64) -> Fallible<()> {
    println!("{days} days of {} orders, {} SKUs", SEGMENTS_A_DAY * SEGMENT_ORDERS, GOODS.skus);
    println!("{:24}    RSS  anonymous   peak", "MB");
    let dir = tempfile::tempdir()?;
    let mut planned = plan(dir.path(), 1);
    planned.raft.clear();
    planned.more.clear();
    planned.http = Http::patient(RESPONSE_TIMEOUT);
    // The step from the simulated clock to the real one is a jump.
    planned.env.push(("STOCKRAFT_TRUST_CLOCK".into(), "1".into()));
    let mut node = built_by_child(planned, &["year", &days.to_string()])?;
    node.spawn();
    runtime.block_on(measure(&node, days))
}

/// Records the days up to now, with a node in this process.
pub(crate) fn build(runtime: &Runtime, config: &Path, days: u64) -> Fallible<()> {
    join_cgroup(process::id())?;
    clock::simulate(clock::now_ms() - days * DAY_MS);
    runtime.block_on(crate::node::build(config, async |raft: &Raft| sell(raft, days).await))?;
    check_memory("snapshot and stop", process::id())
}

async fn sell(raft: &Raft, days: u64) -> Fallible<()> {
    for day in 0..days {
        if day.is_multiple_of(RECEIPT_DAYS) {
            receive(raft, GOODS).await?;
        }
        for n in day * SEGMENTS_A_DAY..(day + 1) * SEGMENTS_A_DAY {
            let now = clock::now_ms() + DAY_MS / SEGMENTS_A_DAY;
            clock::simulate(now);
            let segment = GOODS.segment(n + 1, n * SEGMENT_ORDERS, SEGMENT_ORDERS, now);
            raft.propose(codec::encode(&segment), PROPOSE).await?;
        }
        if (day + 1).is_multiple_of(60) || day + 1 == days {
            check_memory(&format!("day {}", day + 1), process::id())?;
        }
    }
    Ok(())
}

async fn measure(node: &Node, days: u64) -> Fallible<()> {
    let pid = node.process().ok_or("the node does not run")?;
    join_cgroup(pid)?;
    answers(node, "/readyz").await?;
    check_memory("start of the binary", pid)?;
    open_pages(node).await?;
    check_memory("console", pid)?;
    let began = clock::rfc3339(clock::now_ms() - days * DAY_MS);
    let (first_day, _) = began.split_once('T').ok_or("a time without a date")?;
    node.call("GET", "/v1/report/sales", None).await?;
    node.call("GET", &format!("/v1/report/value?day={first_day}"), None).await?;
    check_memory("reports", pid)?;
    let backup = node.send("GET", "/cluster/backup?compress=true", None).await?;
    if backup.status != 200 {
        return Err(format!("the backup failed: {}", backup.text()).into());
    }
    check_memory(&format!("backup of {} MB", backup.body.len() / 1_000_000), pid)?;
    // Rejected orders would make the figures too low.
    let topic = node.call("GET", "/v1/topics/orders.changed", None).await?;
    let recorded = topic.get("published").and_then(Value::as_u64).unwrap_or(0);
    if recorded < days * SEGMENTS_A_DAY * SEGMENT_ORDERS {
        return Err(format!("only {recorded} orders were recorded").into());
    }
    Ok(())
}

async fn open_pages(node: &Node) -> Fallible<()> {
    let same_origin = [("sec-fetch-site", "same-origin")];
    let session =
        node.api("POST", "/console/sign-in", &same_origin, format!("token={TOKEN}")).await?;
    let cookie = session.header("set-cookie").split(';').next().unwrap_or_default();
    for page in PAGES {
        let response =
            node.api("GET", &format!("/console/{page}"), &[("cookie", cookie)], "").await?;
        if response.status != 200 {
            return Err(format!("{page} has status {}", response.status).into());
        }
    }
    Ok(())
}

fn join_cgroup(pid: u32) -> Fallible<()> {
    let Some(dir) = env::var_os("CGROUP") else { return Ok(()) };
    let members = Path::new(&dir).join("cgroup.procs");
    if !members.exists() {
        return Err("CGROUP is not the directory of a cgroup".into());
    }
    Ok(fs::write(members, pid.to_string())?)
}

/// Prints the memory of a process after a step, and fails if its peak is too high.
fn check_memory(step: &str, pid: u32) -> Fallible<()> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let megabytes = |field: &str| -> Fallible<u64> {
        let value = status.lines().find_map(|line| line.strip_prefix(field));
        let kib: u64 = value.ok_or("the node has ended")?.trim_end_matches("kB").trim().parse()?;
        Ok(kib * 1_024 / 1_000_000)
    };
    let peak = megabytes("VmHWM:")?;
    println!("{step:24} {:6} {:10} {peak:6}", megabytes("VmRSS:")?, megabytes("RssAnon:")?);
    if peak < PEAK_MB_MAX { Ok(()) } else { Err(format!("the peak is {peak} MB").into()) }
}
