//! One node: its config, its process and its API.

use std::fs;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use bytes::Bytes;
use hyper::StatusCode;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::http::{Answer, Door, Http};

/// The timeout of operations that may be slow on a healthy node.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// A token of a node's API.
#[derive(Clone, Copy, Debug)]
pub struct Token {
    /// Its name in the config.
    pub name: &'static str,
    /// The text after `Bearer`.
    pub secret: &'static str,
    /// Some of `read`, `write` and `admin`.
    pub scopes: &'static [&'static str],
}

/// Why a node's API does not answer after its start.
#[derive(Clone, Copy, Debug)]
pub enum StartError {
    /// The process has ended.
    Ended(ExitStatus),
    /// No process answered within [`Node::patience`].
    Silent,
}

/// One node: its place on the disk and in the network, and its process while it runs. Dropping it kills the process.
pub struct Node {
    /// The `stockraft` program that it runs.
    pub program: PathBuf,
    /// Its id in the cluster.
    pub id: u64,
    pub region: String,
    pub cluster: &'static str,
    /// The address at which it listens.
    pub address: Ipv4Addr,
    /// The ports for webhooks, the API and peers.
    pub ports: [u16; 3],
    /// The directory of its config and its log.
    pub dir: PathBuf,
    /// The directory of its databases.
    pub data_dir: PathBuf,
    /// The port that other nodes dial, if it is not the node's own.
    pub advertised: Option<u16>,
    /// Its heartbeat and its election timeout, in milliseconds; without them, as measured.
    pub timing_ms: Option<[u64; 2]>,
    /// The tokens of its API. [`Self::call`] uses the first.
    pub tokens: &'static [Token],
    /// Keys added to `[raft]` in its config.
    pub raft: String,
    /// Further lines of `[listen]`.
    pub listen: String,
    /// The tables of its channels.
    pub channels: String,
    /// Tables that are added to its config, after the channels.
    pub more: String,
    pub env: Vec<(String, String)>,
    /// The limit on its open files, if it is not that of this process.
    pub files_max: Option<u64>,
    /// How long its start, its end and the founding of its cluster may take.
    pub patience: Duration,
    /// The client of all requests to it.
    pub http: Http,
    child: Option<Child>,
}

impl Node {
    /// A node on loopback without tokens and channels, with all its files below `dir`. Nothing is written or started.
    pub fn plan(program: PathBuf, id: u64, dir: PathBuf, ports: [u16; 3]) -> Self {
        Self {
            program,
            id,
            region: format!("region-{id}"),
            cluster: "tests",
            address: Ipv4Addr::LOCALHOST,
            ports,
            data_dir: dir.join("data"),
            dir,
            advertised: None,
            timing_ms: None,
            tokens: &[],
            raft: String::new(),
            channels: String::new(),
            more: String::new(),
            env: Vec::new(),
            files_max: None,
            listen: String::new(),
            patience: PATIENCE,
            http: Http::new(),
            child: None,
        }
    }

    /// The content of its config.
    pub fn config(&self) -> String {
        let Self { id, region, cluster, address, listen, raft, channels, more, .. } = self;
        let [public, admin, peer] = self.ports;
        let data_dir = self.data_dir.display();
        let timing = self.timing_ms.map_or_else(String::new, |[heartbeat, election]| {
            format!("heartbeat = \"{heartbeat}ms\"\nelection = \"{election}ms\"\n")
        });
        let advertised = self
            .advertised
            .map_or_else(String::new, |port| format!("peer_advertised = \"127.0.0.1:{port}\"\n"));
        let token = |Token { name, secret, scopes }: &Token| {
            format!("{{ name = \"{name}\", secret = \"{secret}\", scopes = {scopes:?} }},\n")
        };
        let tokens: String = self.tokens.iter().map(token).collect();
        format!(
            "[node]\nid = {id}\nregion = \"{region}\"\ndata_dir = \"{data_dir}\"\n\
             cluster = \"{cluster}\"\n\n\
             [listen]\npublic = \"{address}:{public}\"\nadmin = \"{address}:{admin}\"\n\
             peer = \"{address}:{peer}\"\n{advertised}{listen}\n\
             [admin]\ntokens = [\n{tokens}]\n\n\
             [raft]\n{timing}{raft}\n{channels}{more}"
        )
    }

    /// Writes its config, and starts its process without waiting for anything.
    pub fn try_spawn(&mut self) -> io::Result<()> {
        if self.runs() {
            return Err(io::Error::other("it runs already"));
        }
        fs::create_dir_all(&self.dir)?;
        let config = self.dir.join("node.toml");
        try_write_private(&config, &self.config())?;
        let log = fs::File::options().create(true).append(true).open(self.dir.join("node.log"))?;
        let mut command = match self.files_max {
            None => isolated(&self.program),
            Some(files_max) => {
                let mut shell = isolated(Path::new("sh"));
                shell.args(["-c", &format!("ulimit -n {files_max} && exec \"$0\" \"$@\"")]);
                shell.arg(&self.program);
                shell
            }
        };
        command.args(["serve", "--stop-with-stdin", "--config"]).arg(config);
        command.envs(self.env.iter().cloned());
        command.stdin(Stdio::piped()).stdout(log.try_clone()?).stderr(log);
        // Ctrl-C in the terminal must only reach the starter, which may still need its nodes.
        command.process_group(0);
        self.child = Some(command.spawn()?);
        Ok(())
    }

    /// Waits until the API of its process answers.
    pub async fn wait_for_api(&mut self) -> Result<(), StartError> {
        let answered = within(self.patience, async || {
            if let Some(status) = self.exit_status() {
                return Some(Err(StartError::Ended(status)));
            }
            // Another process may answer on the same port.
            let status = self.status().await?;
            (status["id"] == self.id && status["region"] == self.region).then_some(Ok(()))
        });
        answered.await.unwrap_or(Err(StartError::Silent))
    }

    /// Waits until its process has ended. Returns `None` if it has not within [`Self::patience`].
    pub async fn wait_for_end(&mut self) -> Option<ExitStatus> {
        within(self.patience, async || self.exit_status()).await
    }

    /// Returns true if its process has ended by itself.
    pub fn has_ended(&mut self) -> bool {
        self.exit_status().is_some()
    }

    /// Forgets a process that has ended, and returns how it did.
    fn exit_status(&mut self) -> Option<ExitStatus> {
        // `wait` would close its standard input, and so stop it.
        let status = self.child.as_mut()?.try_wait().ok()??;
        self.child = None;
        Some(status)
    }

    /// Returns true while it has a process.
    pub fn runs(&self) -> bool {
        self.child.is_some()
    }

    pub fn process(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        let child = self.child.as_ref().ok_or_else(|| io::Error::other("it does not run"))?;
        Ok(kill_process(Pid::from_child(child), signal)?)
    }

    /// SIGKILL: the process cannot flush or close anything.
    pub fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            // These only fail for a process that is gone.
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// The node's log so far.
    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.join("node.log")).unwrap_or_default()
    }

    /// The address for webhooks.
    pub fn public(&self) -> Door {
        Door((self.address, self.ports[0]).into())
    }

    /// The address of its API.
    pub fn admin(&self) -> Door {
        Door((self.address, self.ports[1]).into())
    }

    /// The URL for the webhooks of a channel.
    pub fn webhook_url(&self, channel: &str) -> String {
        format!("http://{}/webhooks/{channel}", self.public().0)
    }

    /// The description of this node for founding or joining a cluster.
    pub fn member(&self) -> Value {
        let peer = format!("{}:{}", self.address, self.advertised.unwrap_or(self.ports[2]));
        let admin = self.admin().0.to_string();
        json!({ "id": self.id, "region": self.region, "peer": peer, "admin": admin })
    }

    /// Sends a request to its API, with these headers alone.
    pub async fn api(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Result<Answer, String> {
        self.http.request(self.admin(), method, path, headers, body.into()).await
    }

    /// The value of `Authorization` for its first token.
    fn authorization(&self) -> String {
        format!("Bearer {}", self.tokens.first().map_or("", |token| token.secret))
    }

    /// Sends JSON to its API with its first token. Returns an error if no complete answer came.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Answer, String> {
        let authorization = self.authorization();
        let headers = [("authorization", &*authorization), ("content-type", "application/json")];
        let body = body.map(Value::to_string).unwrap_or_default();
        let response = self.api(method, path, &headers, body).await;
        response.map_err(|reason| format!("http://{}: {reason}", self.admin().0))
    }

    /// Like [`Self::send`], but returns the JSON of a success, and an error for a refusal.
    pub async fn call(
        &self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, String> {
        let response = self.send(method, path, body).await?;
        if !(200..300).contains(&response.status) {
            return Err(self.refusal(&response));
        }
        Ok(serde_json::from_slice(&response.body).unwrap_or_default())
    }

    /// The status of a refusal, and its reason in the node's words.
    fn refusal(&self, response: &Answer) -> String {
        let problem: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        let status = StatusCode::from_u16(response.status).unwrap_or_default();
        let detail = problem["detail"].as_str().unwrap_or_default();
        format!("http://{}: {status}: {detail}", self.admin().0)
    }

    /// All items of a list, read in pages of `page` items.
    pub async fn try_list(&self, path: &str, page: usize) -> Result<Vec<Value>, String> {
        let mut items = Vec::new();
        let mut cursor = String::new();
        let separator = if path.contains('?') { '&' } else { '?' };
        loop {
            let response =
                self.call("GET", &format!("{path}{separator}limit={page}{cursor}"), None).await?;
            let more =
                response["items"].as_array().ok_or_else(|| format!("no list: {response}"))?;
            items.extend_from_slice(more);
            let Some(next) = response["next"].as_str() else { return Ok(items) };
            cursor = format!("&cursor={next}");
        }
    }

    /// The status of the cluster as this node sees it, or `None` if it does not run or answer.
    pub async fn status(&self) -> Option<Value> {
        self.process()?;
        self.call("GET", "/cluster/status", None).await.ok()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Founds a cluster of running nodes. They may not be ready yet when this returns.
pub async fn try_found(nodes: &[&Node]) -> Result<(), String> {
    let first = nodes.first().ok_or("a cluster needs a node")?;
    let members: Vec<Value> = nodes.iter().map(|node| node.member()).collect();
    let members = json!({ "members": members }).to_string();
    let authorization = first.authorization();
    let headers = [("authorization", authorization.as_str()), ("idempotency-key", "founding")];
    let mut last = Err(String::new());
    within(first.patience, async || {
        last = first.api("POST", "/cluster/init", &headers, members.clone()).await;
        last.as_ref().is_ok_and(|response| response.status != 503).then_some(())
    })
    .await;
    let response = last?;
    if response.status == 200 { Ok(()) } else { Err(first.refusal(&response)) }
}

/// The position of the leader among these nodes, as the running ones see it.
pub async fn leader_of(nodes: &[&Node]) -> Option<usize> {
    for (n, node) in nodes.iter().enumerate() {
        if node.status().await.is_some_and(|status| status["role"] == "leader") {
            return Some(n);
        }
    }
    None
}

/// Repeats a question until there is an answer, or until `timeout` has passed.
pub async fn within<T>(timeout: Duration, mut ask: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    let began = Instant::now();
    loop {
        let response = ask().await;
        if response.is_some() || began.elapsed() >= timeout {
            return response;
        }
        // Frequent requests during a long wait would cost more than the test itself.
        let pause =
            (began.elapsed() / 8).clamp(Duration::from_millis(20), Duration::from_millis(200));
        tokio::time::sleep(pause).await;
    }
}

/// A command that does not inherit the environment variables for the token, the node and logging.
pub fn isolated(program: &Path) -> Command {
    let mut command = Command::new(program);
    for name in ["STOCKRAFT_TOKEN", "STOCKRAFT_NODE", "STOCKRAFT_LOG", "STOCKRAFT_LOG_FORMAT"] {
        command.env_remove(name);
    }
    command
}

/// Writes a file that only its owner can read, as required for files with secrets.
pub fn try_write_private(path: &Path, text: &str) -> io::Result<()> {
    let mut options = fs::File::options();
    options.create(true).write(true).truncate(true).mode(0o600);
    options.open(path)?.write_all(text.as_bytes())
}
