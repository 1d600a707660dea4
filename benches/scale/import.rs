//! Measures an import of new SKUs with its preview, its undo, and the memory of `stock list`, on one node.
//!
//! `make bench-import` runs it for 100,000 SKUs and for `SIZE`. The baseline records the same units by
//! `POST /v1/movements`, which has no file to read, no preview and no undo.

use std::fmt::Write as _;
use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use testkit::{Cluster, Node, TOKEN, stockraft};

use crate::Fallible;

/// SKUs of which `stock list` is measured.
const LISTED_MAX: usize = 100_000;

/// Runs a command. Returns its duration in seconds, and its peak memory in MiB.
fn run(node: &Node, words: &[&str]) -> Fallible<(f64, u64)> {
    let (began, mut most) = (Instant::now(), 0);
    let url = format!("http://127.0.0.1:{}", node.ports[1]);
    let mut command = stockraft();
    command.args(words).args(["--token", TOKEN, "--node", &url]);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    while child.try_wait()?.is_none() {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
        let peak = status
            .lines()
            .find_map(|line| line.strip_prefix("VmHWM:")?.split_whitespace().next()?.parse().ok());
        most = most.max(peak.unwrap_or(0_u64));
        std::thread::sleep(Duration::from_millis(5));
    }
    if !child.wait()?.success() {
        return Err(format!("{words:?} failed").into());
    }
    Ok((began.elapsed().as_secs_f64(), most / 1024))
}

#[tokio::main]
pub(crate) async fn main() -> Fallible<()> {
    let size = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(LISTED_MAX);
    let rows: Vec<(String, usize)> =
        (0..size).map(|n| (format!("SKU-{n:07}"), 1 + n % 90)).collect();
    let plain = {
        let (cluster, began) = (Cluster::start(1, |_| ()).await, Instant::now());
        for (node, some) in cluster.nodes.iter().cycle().zip(rows.chunks(1_000)) {
            let receipt = |(sku, units): &(String, usize)| json!({ "id": sku, "kind": "receipt", "sku": sku, "quantity": units });
            let body = json!({ "movements": some.iter().map(receipt).collect::<Vec<Value>>() });
            node.call("POST", "/v1/movements", Some(&body)).await?;
        }
        began.elapsed().as_secs_f64()
    };
    println!("{size} new SKUs\nplain receipts        {plain:6.1} s");
    let cluster = Cluster::start(1, |_| ()).await;
    let node = cluster.nodes.first().ok_or("no node")?;
    let (path, mut text) = (node.dir.join("levels.csv"), String::from("sku,on_hand\n"));
    for (sku, units) in &rows {
        writeln!(text, "{sku},{units}")?;
    }
    std::fs::write(&path, text)?;
    let file = path.to_str().ok_or("no path")?;
    let steps: [(&str, &[&str]); 3] = [
        ("preview", &["stock", "import", file, "--dry-run"]),
        ("preview and import", &["stock", "import", file]),
        ("preview and undo", &["change", "undo", "last", "--yes"]),
    ];
    for (name, words) in steps {
        let (seconds, _) = run(node, words)?;
        println!("{name:21} {seconds:6.1} s, {:.1} times the plain receipts", seconds / plain);
    }
    println!("the node had at most  {:6} MiB", node.memory("VmHWM") / 1024);
    if size <= LISTED_MAX {
        let (seconds, most) = run(node, &["stock", "list"])?;
        println!("stock list            {seconds:6.1} s, {most} MiB");
    }
    Ok(())
}
