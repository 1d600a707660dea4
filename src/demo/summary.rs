//! The screen of the demo with `--details`: once a second, the state of each node and each channel.
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use std::io::Write as _;
use std::time::Duration;

use serde_json::Value;

use super::nodes::Nodes;
use super::shops::{DemoShops, ShopTally};
use runtime::terminal::{harmless, print_line};

/// Without a terminal: seconds between two lines.
const PLAIN_EVERY: u64 = 5;

pub(super) struct Screen {
    terminal: bool,
}

impl Screen {
    pub(super) const fn new(terminal: bool) -> Self {
        Self { terminal }
    }

    pub(super) async fn show(
        &self,
        elapsed: Duration,
        nodes: &Nodes,
        shops: &DemoShops,
        story: &[String],
    ) {
        if !self.terminal && !elapsed.as_secs().is_multiple_of(PLAIN_EVERY) {
            return;
        }
        let mut lines = vec![format!("stockraft demo, {} s", elapsed.as_secs()), String::new()];
        lines.extend(node_lines(nodes).await);
        lines.push(String::new());
        lines.extend(channel_lines(nodes, shops).await);
        if self.terminal {
            lines.push(String::new());
            lines.extend(story.iter().cloned());
            lines.push("Ctrl-C ends it with a verdict".into());
            // Moves the cursor home, clears each line to its end, and then the rest of the screen.
            let cleared: Vec<String> =
                lines.iter().map(|line| format!("{}\x1b[K", harmless(line))).collect();
            let _ = writeln!(std::io::stdout(), "\x1b[H{}\x1b[J", cleared.join("\n"));
        } else {
            print_line(&lines.join("\n"));
        }
    }
}

fn number(value: &Value) -> String {
    value.as_i64().map_or_else(|| "-".into(), |n| n.to_string())
}

async fn node_lines(nodes: &Nodes) -> Vec<String> {
    let mut lines = vec![format!(
        "{:<8}{:<12}{:>10}{:>11}{:>10}{:>9}  digest",
        "node", "role", "accepted", "committed", "applied", "backlog"
    )];
    for n in 0..nodes.count() {
        let region = nodes.region(n);
        let Some(status) = nodes.status(n).await else {
            lines.push(format!("{region:<8}down"));
            continue;
        };
        let digest: String = status["digest"].as_str().unwrap_or("").chars().take(12).collect();
        lines.push(format!(
            "{:<8}{:<12}{:>10}{:>11}{:>10}{:>9}  {digest} at {}",
            region,
            status["role"].as_str().unwrap_or("-"),
            number(&status["accepted"]),
            number(&status["committed"]),
            number(&status["applied"]),
            number(&status["backlog"]),
            number(&status["index"]),
        ));
    }
    lines
}

async fn channel_lines(nodes: &Nodes, shops: &DemoShops) -> Vec<String> {
    let mut lines = vec![format!(
        "{:<16}{:>8}{:>9}{:>8}{:>11}{:>11}{:>9}",
        "channel", "orders", "webhooks", "pushed", "median ms", "worst ms", "waiting"
    )];
    for ShopTally { name, orders, sent, home, .. } in shops.tallies() {
        // Only the node that pushes to the channel has measured its windows.
        let path = format!("/v1/channels/{name}");
        let seen = nodes.node(home % nodes.count()).call("GET", &path, None).await;
        let seen = seen.unwrap_or(Value::Null);
        let (pushed, waiting) = (number(&seen["pushed"]), number(&seen["backlog"]));
        let window = ["p50_ms", "max_ms"].map(|name| number(&seen["window"][name]));
        lines.push(format!(
            "{name:<16}{orders:>8}{sent:>9}{pushed:>8}{:>11}{:>11}{waiting:>9}",
            window[0], window[1]
        ));
    }
    lines
}
