//! The demo's nodes: one process for each region. They are started, killed and queried as by an operator.
#![expect(clippy::indexing_slicing, reason = "JSON indexed by name is null where nothing is")]

use std::fs;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use hyper::Method;
use serde_json::{Value, json};
use tokio::process::{Child, Command};

use super::shops::DemoShops;
use super::{BUFFER, SKUS, sku};
use client::ApiClient;

const TOKEN: &str = "demo-token-0123456789abcdef";
/// How long a node may take to answer after its start.
const START: Duration = Duration::from_secs(30);

/// Polls are frequent, so that lost webhooks are found during the demo.
pub(super) const POLL: &str = "poll = { every = \"5s\", overlap = \"10m\" }\n";

/// The directories and configs of the nodes.
pub(super) struct NodesPlan {
    dir: PathBuf,
    base_port: u16,
    regions: Vec<String>,
    policies: String,
}

impl NodesPlan {
    /// Plans a node for each region. The shops split the stock.
    pub(super) fn new(regions: &[String], base_port: u16, dir: PathBuf, shops: &DemoShops) -> Self {
        // Every shop offers the single unit of the last SKU. All others are split.
        let last = sku(SKUS);
        let each = |value: i64| {
            let sellers = shops.kinds().into_iter();
            let each = sellers.map(|(name, _)| format!("\"{name}\" = {value}"));
            each.collect::<Vec<_>>().join(", ")
        };
        let policies = format!(
            "\n[[policy]]\nsku = \"{last}\"\nmode = \"shared\"\n\
             \n[[policy]]\nsku = \"*\"\nmode = \"split\"\nweights = {{ {} }}\nbuffers = {{ {} }}\n",
            each(1),
            each(BUFFER)
        );
        Self { dir, base_port, regions: regions.to_vec(), policies }
    }

    fn port(&self, n: usize, offset: u16) -> u16 {
        let n = u16::try_from(n).unwrap_or(0);
        self.base_port.saturating_add(n * 10).saturating_add(offset)
    }

    fn node_dir(&self, n: usize) -> PathBuf {
        let region = self.regions.get(n).map_or("", String::as_str);
        self.dir.join(region)
    }

    fn config(&self, n: usize, shops: &DemoShops) -> String {
        let region = self.regions.get(n).map_or("", String::as_str);
        let data_dir = self.node_dir(n).join("data");
        format!(
            "[node]\nid = {}\nregion = \"{region}\"\ndata_dir = \"{}\"\ncluster = \"demo\"\n\n\
             [listen]\npublic = \"127.0.0.1:{}\"\nadmin = \"127.0.0.1:{}\"\n\
             peer = \"127.0.0.1:{}\"\n\n\
             [raft]\nheartbeat = \"200ms\"\nelection = \"800ms\"\nsnapshot_every = 2000\n\
             keep_log = 500\n\n\
             [ingest]\nmin_free_disk = \"64MiB\"\n\n\
             [admin]\ntokens = [{{ name = \"demo\", secret = \"{TOKEN}\", \
             scopes = [\"read\", \"write\", \"admin\"] }}]\n{}",
            n + 1,
            data_dir.display(),
            self.port(n, 0),
            self.port(n, 1),
            self.port(n, 2),
            shops.config(
                &format!("http://127.0.0.1:{}/webhooks/", self.port(n, 0)),
                self.regions.len()
            ) + &self.policies,
        )
    }
}

/// The running nodes.
pub(super) struct Nodes {
    plan: NodesPlan,
    children: Vec<Option<Child>>,
    apis: Vec<ApiClient>,
}

impl Nodes {
    /// Starts the processes, and waits until all answer.
    pub(super) async fn start(plan: NodesPlan, shops: &DemoShops) -> Result<Self, String> {
        let mut nodes = Self { children: Vec::new(), apis: Vec::new(), plan };
        for n in 0..nodes.plan.regions.len() {
            let dir = nodes.plan.node_dir(n);
            let failed = |error: std::io::Error| format!("{}: {error}", dir.display());
            fs::create_dir_all(&dir).map_err(failed)?;
            write_private(&dir.join("node.toml"), &nodes.plan.config(n, shops)).map_err(failed)?;
            let url = format!("http://127.0.0.1:{}", nodes.plan.port(n, 1));
            nodes.apis.push(ApiClient::new(&url, TOKEN).map_err(|error| error.to_string())?);
            let child = nodes.spawn(n)?;
            nodes.children.push(Some(child));
        }
        for n in 0..nodes.count() {
            nodes.answers(n).await?;
        }
        Ok(nodes)
    }

    fn spawn(&self, n: usize) -> Result<Child, String> {
        let dir = self.plan.node_dir(n);
        let failed = |error: std::io::Error| format!("cannot start a node: {error}");
        let log = fs::File::options().create(true).append(true).open(dir.join("node.log"));
        let log = log.map_err(failed)?;
        Command::new(std::env::current_exe().map_err(failed)?)
            .arg("serve")
            .arg("--config")
            .arg(dir.join("node.toml"))
            // When the demo ends in any way, the pipe is closed and the node stops.
            .arg("--stop-with-stdin")
            .stdin(Stdio::piped())
            .stdout(log.try_clone().map_err(failed)?)
            .stderr(log)
            // Ctrl-C in the terminal must only reach the demo, which then stops its nodes.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(failed)
    }

    /// Waits until a node answers. If it ends instead, the error has its last output.
    async fn answers(&mut self, n: usize) -> Result<(), String> {
        let api = self.api(n);
        let began = Instant::now();
        while began.elapsed() < START {
            let child = self.children.get_mut(n).and_then(Option::as_mut);
            // `wait` would close its standard input, and so stop it.
            if !child.is_some_and(|child| matches!(child.try_wait(), Ok(None))) {
                break;
            }
            // Another process may answer on the same port, so the region is compared.
            let status = api.call(Method::GET, "/cluster/status", None).await;
            if status.is_ok_and(|status| status["region"] == self.region(n)) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let text = fs::read_to_string(self.plan.node_dir(n).join("node.log")).unwrap_or_default();
        let last = text.lines().last().unwrap_or("it said nothing");
        Err(format!("{} does not answer: {last}", self.region(n)))
    }

    /// Creates a cluster of all nodes.
    pub(super) async fn found(&self) -> Result<(), String> {
        let members: Vec<Value> = (0..self.count())
            .map(|n| {
                json!({
                    "id": n + 1,
                    "region": self.region(n),
                    "peer": format!("127.0.0.1:{}", self.plan.port(n, 2)),
                    "admin": format!("127.0.0.1:{}", self.plan.port(n, 1)),
                })
            })
            .collect();
        let body = json!({ "members": members });
        let founded = self.api(0).call(Method::POST, "/cluster/init", Some(&body)).await;
        founded.map(|_| ()).map_err(|error| error.to_string())
    }

    pub(super) fn count(&self) -> usize {
        self.apis.len()
    }

    pub(super) fn region(&self, n: usize) -> &str {
        self.plan.regions.get(n).map_or("", String::as_str)
    }

    pub(super) fn api(&self, n: usize) -> ApiClient {
        #[expect(clippy::indexing_slicing, reason = "n counts nodes, and each has a client")]
        self.apis[n].clone()
    }

    /// The URL of the first node's dashboard, with the token.
    pub(super) fn dashboard(&self) -> String {
        format!("http://127.0.0.1:{}/#token={TOKEN}", self.plan.port(0, 1))
    }

    /// The environment variables for commands that talk to the first node.
    pub(super) fn exports(&self) -> String {
        let port = self.plan.port(0, 1);
        format!(
            "  export STOCKRAFT_NODE=http://127.0.0.1:{port} STOCKRAFT_TOKEN={TOKEN}\n  \
             stockraft stock receive TEE-00 10"
        )
    }

    pub(super) fn webhook_url(&self, n: usize, channel: &str) -> String {
        format!("http://127.0.0.1:{}/webhooks/{channel}", self.plan.port(n, 0))
    }

    /// The status of the cluster by a node; `None` if it does not answer.
    pub(super) async fn status(&self, n: usize) -> Option<Value> {
        self.children.get(n)?.as_ref()?;
        self.api(n).call(Method::GET, "/cluster/status", None).await.ok()
    }

    /// The nodes' reason why a shop shows less of a SKU than it should.
    pub(super) async fn why_not_raised(&self, shop: &str, sku: &str) -> Option<String> {
        let path = format!("/v1/explain/{shop}/{sku}");
        let explained = self.api(0).call(Method::GET, &path, None).await.ok()?;
        explained.get("not_raised")?.as_str().map(String::from)
    }

    /// The current leader.
    pub(super) async fn leader(&self) -> Option<usize> {
        for n in 0..self.count() {
            if self.status(n).await.is_some_and(|status| status["role"] == "leader") {
                return Some(n);
            }
        }
        None
    }

    /// Sends SIGKILL, so that the node cannot flush or hand over.
    pub(super) async fn kill(&mut self, n: usize) -> Result<(), String> {
        match self.children.get_mut(n).and_then(Option::take) {
            Some(mut child) => child.kill().await.map_err(|error| error.to_string()),
            None => Ok(()),
        }
    }

    pub(super) fn restart(&mut self, n: usize) -> Result<(), String> {
        let child = self.spawn(n)?;
        if let Some(place) = self.children.get_mut(n) {
            *place = Some(child);
        }
        Ok(())
    }

    /// Sends SIGTERM to all nodes, and waits for their end.
    pub(super) async fn stop(&mut self) {
        for child in self.children.iter_mut().filter_map(Option::as_mut) {
            if let Some(id) = child.id().and_then(|id| i32::try_from(id).ok())
                && let Some(id) = rustix::process::Pid::from_raw(id)
            {
                // The process may have ended already.
                let _ = rustix::process::kill_process(id, rustix::process::Signal::TERM);
            }
        }
        for child in self.children.iter_mut().filter_map(Option::take) {
            let mut child = child;
            if tokio::time::timeout(START, child.wait()).await.is_err() {
                let _ = child.kill().await;
            }
        }
    }
}

/// Returns an error if the directory has the data of an earlier demo, because its shops no longer exist.
pub(super) fn refuse_earlier_demo(dir: &Path, regions: &[String]) -> Result<(), String> {
    let is_there = regions.iter().any(|region| dir.join(region).join("data").exists());
    let dir = dir.display();
    if is_there {
        return Err(format!(
            "{dir} holds an earlier demo, whose shops are gone. `rm -r {dir}` removes it; --dir names another folder."
        ));
    }
    Ok(())
}

/// Writes a file that only its owner can read, because it has secrets.
fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    use std::io::Write as _;
    let mut file =
        fs::File::options().create(true).write(true).truncate(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())
}
