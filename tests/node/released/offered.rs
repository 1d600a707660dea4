//! Promise: the commands, flags, metrics and settings of an earlier release are still offered. More may be added.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use ::config::Config;
use marketplace::SimulatedShop;
use marketplace::sqs::{QueueOptions, SimulatedQueue};
use runtime::clock;
use serde_json::json;
use testkit::certificates::certify;
use testkit::http::Http;
use testkit::orders::Webhook;
use testkit::{Cluster, Node, PATIENCE, orders, unique, until_true, write_private};

use super::{RELEASE_0_2, Release, WITH_INTERFACES, gone_address};
use crate::support::api::send;
use crate::support::mugs;

/// Separates a command from an argument without which it does not run.
const NEEDS: &str = " needs ";
/// A secret in the form of Standard Webhooks, which every kind of channel takes.
const SECRET: &str = "whsec_YSBzZWNyZXQgb2YgYSB0ZXN0IDAxMjM0";
/// The command that 0.6 removed. `docs/operate/upgrade.md` has the step.
const REMOVED_COMMAND: &str = "sim";

fn pinned(release: Release, name: &str) -> BTreeSet<String> {
    fs::read_to_string(release.file(name)).unwrap().lines().map(String::from).collect()
}

/// The lines of a section of a help text.
fn section<'a>(help: &'a str, heading: &'a str) -> impl Iterator<Item = &'a str> {
    let lines = help.lines().skip_while(move |line| *line != heading).skip(1);
    lines.take_while(|line| line.is_empty() || line.starts_with(' '))
}

/// The entries of a section, each with its wrapped lines joined.
fn entries(help: &str, heading: &str, indent_max: usize) -> Vec<String> {
    let mut entries: Vec<String> = Vec::new();
    for line in section(help, heading).filter(|line| !line.trim().is_empty()) {
        match entries.last_mut() {
            Some(entry) if line.len() - line.trim_start().len() > indent_max => {
                entry.extend([" ", line.trim()]);
            }
            _ => entries.push(line.trim().into()),
        }
    }
    entries
}

/// Lists a command and all below it: their flags with values and variables, their arguments, and what they need.
pub(super) fn flags(program: &Path, words: &[&str]) -> BTreeSet<String> {
    let output = Command::new(program).args(words).arg("-h").output().unwrap();
    let help = String::from_utf8(output.stdout).unwrap();
    let command = [&["stockraft"], words].concat().join(" ");
    let mut lines = BTreeSet::from([command.clone()]);
    let arguments = (1..).zip(entries(&help, "Arguments:", 2));
    let mut parameters: Vec<(String, String)> =
        arguments.map(|(n, entry)| (format!("argument {n}"), entry)).collect();
    for (name, _) in parameters.iter().filter(|(_, entry)| entry.starts_with('<')) {
        lines.insert(format!("{command}{NEEDS}{name}"));
    }
    for entry in entries(&help, "Options:", 6) {
        let names = entry.split([' ', ',']).filter(|word| !word.is_empty());
        let names = names.take_while(|word| word.starts_with('-'));
        parameters.extend(names.map(|name| (name.to_string(), entry.clone())));
    }
    for (name, entry) in parameters {
        lines.insert(format!("{command} {name}"));
        let noted = |label| Some(entry.split_once(label)?.1.split([']', '=']).next()?.to_string());
        lines.extend(noted("[env: ").map(|variable| format!("{command} {name} ${variable}")));
        for value in noted("[possible values: ").iter().flat_map(|values| values.split(", ")) {
            lines.insert(format!("{command} {name} {value}"));
        }
    }
    let usage = help.lines().find(|line| line.starts_with("Usage:")).unwrap();
    let needed = usage.split(' ').filter(|word| word.starts_with("--"));
    lines.extend(needed.map(|flag| format!("{command}{NEEDS}{flag}")));
    let headings = help.lines().filter(|line| *line == "Commands:" || line.ends_with(" commands:"));
    for entry in headings.flat_map(|heading| entries(&help, heading, 2)) {
        let name = entry.split(' ').next().unwrap();
        if name != "help" {
            lines.extend(flags(program, &[words, &[name]].concat()));
        }
    }
    lines
}

/// The changes from one list of [`flags`] to the other that break a script.
fn breaking_changes(released: &BTreeSet<String>, present: &BTreeSet<String>) -> Vec<String> {
    let gone = released.difference(present).filter(|line| !line.contains(NEEDS));
    let needed = present.difference(released).filter(|line| {
        line.split_once(NEEDS).is_some_and(|(command, _)| released.contains(command))
    });
    let gone = gone.map(|line| format!("{line} is gone"));
    gone.chain(needed.map(|line| format!("{line} now"))).collect()
}

// Scripts and unit files name commands and flags, and nobody reads them again for an upgrade.
#[test]
fn the_commands_and_flags_of_each_release_are_still_offered() {
    let present = flags(&testkit::program(), &[]);
    let promised = |release| {
        let mut released = pinned(release, "flags.txt");
        released.retain(|line| line.split(' ').nth(1) != Some(REMOVED_COMMAND));
        released
    };
    for release in WITH_INTERFACES {
        let released = promised(release);
        assert_eq!(breaking_changes(&released, &present), [""; 0], "release {}", release.name);
    }

    // The comparison can fail.
    let mut released = promised(RELEASE_0_2);
    released.insert("stockraft serve --quickly".into());
    released.remove("stockraft stock get needs argument 1");
    assert_eq!(
        breaking_changes(&released, &present),
        ["stockraft serve --quickly is gone", "stockraft stock get needs argument 1 now"]
    );
}

/// Reports an edit of an order. The webhook does not say what the order has now, so the node fetches the order.
async fn report_edit(node: &Node, store: &SimulatedShop) {
    let order = store.sell(&[("MUG", 1)]).unwrap();
    let edit = json!({ "order_id": order, "committed_at": clock::rfc3339(clock::now_ms()) });
    let mut webhook =
        Webhook::new("orders/edited", "edit", json!({ "order_edit": edit }).to_string());
    webhook.secret.clone_from(&store.options().secret);
    let headers = webhook.headers();
    let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let http = Http::new();
    let response =
        http.request(node.public(), "POST", "/webhooks/south", &headers, webhook.body).await;
    assert_eq!(response.unwrap().status, 200);
}

/// A node at which everything has happened that has a metric. A metric with labels is absent before its first event.
pub(super) struct BusyNode {
    cluster: Cluster,
    store: SimulatedShop,
    _queue: SimulatedQueue,
    _endpoint: tokio::net::TcpSocket,
}

impl BusyNode {
    pub(super) async fn start(program: &Path) -> Self {
        let store = mugs::store(5).await;
        let queue = SimulatedQueue::start(QueueOptions::new("orders")).await.unwrap();
        let QueueOptions { region, credentials, .. } = queue.options();
        let endpoint = gone_address();
        let more = format!(
            "poll = {{ every = \"1s\" }}\n\
             [[channel]]\nname = \"amazon\"\nkind = \"amazon\"\nsqs = {{ queue_url = \"{}\", \
             region = \"{region}\", access_key_id = \"{}\", secret_access_key = \"{}\" }}\n\
             [[endpoint]]\nname = \"printer\"\nurl = \"http://{}/\"\ntopic = \"labels\"\nsecret = \"{SECRET}\"\n",
            queue.url(),
            credentials.access_key_id,
            credentials.secret_access_key,
            endpoint.local_addr().unwrap(),
        );
        let channel = mugs::channel(&store).replace("burst = 10", "burst = 10, per_day = 100000");
        let cluster = Cluster::start(1, |node| {
            node.program = program.to_path_buf();
            certify(&node.dir.join("tls"), &[1]).unwrap();
            let tls = "[peer_tls]\nca = \"tls/ca.pem\"\ncert = \"tls/node-1.pem\"\nkey = \"tls/node-1.key\"\n";
            node.more = format!("{channel}{more}{tls}");
        })
        .await;
        let node = &cluster.nodes[0];
        mugs::connect(node, &store).await;
        mugs::receive(node, "more", 3).await;
        node.webhook(&orders::create(unique(), "MUG", 1)).await.unwrap();
        report_edit(node, &store).await;
        let message = json!({ "messages": [{ "body": "a" }] });
        send(node, "POST", "/v1/topics/labels/messages", &message).await;
        let busy = Self { cluster, store, _queue: queue, _endpoint: endpoint };
        busy.lose_the_store().await;
        busy
    }

    /// Waits for a push, a poll and a fetch, and then lets all calls fail.
    async fn lose_the_store(&self) {
        until_true("a push, a poll and a fetch", async || {
            let metrics = self.metrics().await;
            ["pushes_confirmed", "polls", "orders_fetched"]
                .iter()
                .all(|name| metrics.contains(&format!("stockraft_{name}_total")))
        })
        .await;
        self.store.shutdown().await;
        mugs::receive(&self.cluster.nodes[0], "too late", 1).await;
    }

    /// The names of all metrics with their types, of their series, and of each label of a series.
    pub(super) async fn metrics(&self) -> BTreeSet<String> {
        // Prometheus asks for this format. The comments of the other one name a counter with its suffix.
        let token = format!("Bearer {}", testkit::TOKEN);
        let headers = [("authorization", &*token), ("accept", "application/openmetrics-text")];
        let response = self.cluster.nodes[0].api("GET", "/metrics", &headers, "").await.unwrap();
        let mut names = BTreeSet::new();
        for line in response.text().lines() {
            if line.starts_with('#') {
                names.extend(line.strip_prefix("# TYPE ").map(String::from));
                continue;
            }
            let (series, rest) = line.split_once(['{', ' ']).unwrap();
            let labels = rest.split(',').filter_map(|label| label.split_once('='));
            names.extend(labels.map(|(label, _)| format!("{series}{{{label}}}")));
            names.insert(series.into());
        }
        names
    }
}

// If a metric or a label is renamed, a merchant's alert on the old name never fires.
#[tokio::test(flavor = "multi_thread")]
async fn the_metrics_of_each_release_are_still_offered() {
    let node = BusyNode::start(&testkit::program()).await;
    let mut missing: BTreeSet<String> =
        WITH_INTERFACES.into_iter().flat_map(|release| pinned(release, "metrics.txt")).collect();
    let began = Instant::now();
    while !missing.is_empty() {
        assert!(began.elapsed() < PATIENCE, "these metrics are gone: {missing:#?}");
        missing = &missing - &node.metrics().await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// A default config in which the settings in comments are in force. Its secrets are in the files `secret`, `key` and `chat`.
fn with_all_settings(default: &str) -> String {
    let mut text = String::new();
    for line in default.lines().filter(|line| *line != "tokens = []") {
        let is_key = |key: &str| key.trim_end().chars().all(|c| c.is_alphanumeric() || c == '_');
        let setting = line.strip_prefix("# ").filter(|rest| {
            rest.starts_with('[') || rest.split_once(" = ").is_some_and(|(key, _)| is_key(key))
        });
        text.extend([setting.unwrap_or(line), "\n"]);
    }
    text = text.replace("env:STOCKRAFT_BACKUP_KEY", "file:key");
    text = text.replace("env:STOCKRAFT_CHAT_URL", "file:chat");
    while let Some(start) = text.find("\"env:") {
        let end = start + 1 + text[start + 1..].find('"').unwrap();
        text.replace_range(start..=end, "\"file:secret\"");
    }
    text
}

// An upgraded node starts with the config that it had. If it refused a key, the upgrade would stop there.
#[test]
fn the_settings_of_each_release_are_still_read() {
    let dir = tempfile::tempdir().unwrap();
    for file in [
        "ca.pem",
        "node-1.pem",
        "node-1.key",
        "ca.key",
        "admin.pem",
        "admin.key",
        "company.pem",
        "secret",
    ] {
        write_private(&dir.path().join(file), SECRET);
    }
    let key = "a1".repeat(32);
    write_private(&dir.path().join("key"), &key);
    write_private(&dir.path().join("chat"), "https://chat.example/hook");
    let parse = |text: &str| Config::parse(text, &dir.path().join("node.toml"));
    for release in WITH_INTERFACES {
        let default = fs::read_to_string(release.file("config.default.toml")).unwrap();
        parse(&default).unwrap();
        assert!(parse(&with_all_settings(&default)).unwrap().channels.len() >= 7);
        assert!(parse(&default.replace("keep_log =", "kept_log =")).is_err());
    }
}
