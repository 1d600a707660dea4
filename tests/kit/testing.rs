//! Nodes as tests use them: with known tokens and one channel, and with methods that panic where a test must fail.

use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};

use driver::{PATIENCE, StartError, Token, isolated, try_write_private, within};
use rustix::process::Signal;
use serde_json::Value;

use crate::http::Answer;
use crate::node::Node;
use crate::orders::Webhook;

/// A token with all scopes.
pub const TOKEN: &str = "test-token-with-all-scopes";
/// A token that may only read.
pub const READER: &str = "test-token-that-may-look";
/// A token that may change stock.
pub const WRITER: &str = "test-token-that-may-write";
/// The secret of [`CHANNEL`].
pub const SECRET: &str = "hush-this-is-the-secret-of-a-test";
/// The channel that receives all webhooks.
pub const CHANNEL: &str = "north";

const TOKENS: [Token; 3] = [
    Token { name: "all", secret: TOKEN, scopes: &["read", "write", "admin"] },
    Token { name: "reader", secret: READER, scopes: &["read"] },
    Token { name: "writer", secret: WRITER, scopes: &["write"] },
];

/// Repeats a question until there is an answer. Panics if there is none within [`PATIENCE`].
pub async fn until<T>(what: &str, ask: impl AsyncFnMut() -> Option<T>) -> T {
    within(PATIENCE, ask).await.unwrap_or_else(|| panic!("waited too long: {what}"))
}

/// Like [`until`], but for a condition.
pub async fn until_true(what: &str, mut ask: impl AsyncFnMut() -> bool) {
    until(what, async || ask().await.then_some(())).await;
}

/// Opens a store that was just closed. A process that another test starts at that moment has a copy of the store's
/// lock, until its program runs.
pub fn unlocked<T, E: std::fmt::Debug>(open: impl Fn() -> Result<T, E>) -> Result<T, E> {
    loop {
        match open() {
            Err(error) if format!("{error:?}").contains("Locked") => std::thread::yield_now(),
            opened => return opened,
        }
    }
}

/// The path of the program under test. Cargo, from 1.94 on, and the test runner pass it in the environment. Without them, it
/// is in the folder above `deps/`, where the programs of tests and benchmarks are.
pub fn program() -> PathBuf {
    let built = || std::env::current_exe().unwrap().parent().unwrap().with_file_name("stockraft");
    std::env::var_os("CARGO_BIN_EXE_stockraft").map_or_else(built, PathBuf::from)
}

/// The `PATH` with the folder of the program under test in front, for commands that are copied from the manual.
pub fn path_with_program() -> String {
    format!("{}:{}", program().parent().unwrap().display(), std::env::var("PATH").unwrap())
}

/// A command of the program under test.
pub fn stockraft() -> Command {
    isolated(&program())
}

/// Writes a file that only its owner can read, as required for files with secrets.
pub fn write_private(path: &Path, text: &str) {
    try_write_private(path, text).unwrap();
}

impl Node {
    /// A node of the program under test that was not started, with all its files below `dir`.
    pub fn new(id: u64, dir: PathBuf) -> Self {
        fs::create_dir_all(&dir).unwrap();
        let mut node = Self::plan(program(), id, dir, ports());
        node.timing_ms = Some([150, 600]);
        node.tokens = &TOKENS;
        node.channels = format!(
            "[[channel]]\nname = \"{CHANNEL}\"\nkind = \"shopify\"\nsecrets = [\"{SECRET}\"]\n"
        );
        node
    }

    /// Starts its process without waiting for anything.
    pub fn spawn(&mut self) {
        self.try_spawn().unwrap_or_else(|error| panic!("{}: {error}", self.program.display()));
    }

    /// Starts the node and waits until its API answers. If the process ends instead, returns an error with its log.
    pub async fn try_start(&mut self) -> Result<(), String> {
        self.spawn();
        self.answers().await
    }

    /// Like [`Self::try_start`], but for a process that was already spawned.
    pub async fn answers(&mut self) -> Result<(), String> {
        self.wait_for_api().await.map_err(|error| match error {
            StartError::Ended(status) => format!("{status}: {}", self.log()),
            StartError::Silent => panic!("waited too long: a node answers after its start"),
        })
    }

    /// Starts the node and waits until its API answers.
    pub async fn start(&mut self) {
        self.try_start().await.unwrap();
    }

    /// The memory of its process in KiB, as the kernel counts it: `VmRSS` now, `VmHWM` at most so far.
    pub fn memory(&self, field: &str) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.process().unwrap()));
        let status = status.unwrap();
        let value = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        value.unwrap().trim().trim_end_matches(" kB").parse().unwrap()
    }

    /// The processor time of its process so far.
    pub fn processor_seconds(&self) -> f64 {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.process().unwrap())).unwrap();
        // The times in user space and in the kernel, in hundredths of a second.
        let ticks = stat.split(' ').skip(13).take(2).map(|ticks| ticks.parse::<f64>().unwrap());
        ticks.sum::<f64>() / 100.0
    }

    /// Writes another config, and reloads it with SIGHUP.
    pub fn reload(&self, config: &str) {
        write_private(&self.dir.join("node.toml"), config);
        self.signal(Signal::HUP).unwrap();
    }

    /// SIGSTOP: the process is suspended.
    pub fn freeze(&self) {
        self.signal(Signal::STOP).unwrap();
    }

    /// SIGCONT: the process continues.
    pub fn thaw(&self) {
        self.signal(Signal::CONT).unwrap();
    }

    /// SIGTERM. Waits until the process has ended.
    pub async fn stop(&mut self) -> ExitStatus {
        self.signal(Signal::TERM).unwrap();
        self.wait_for_end().await.expect("waited too long: a node ends after SIGTERM")
    }

    /// The JSON at a path, or `None` if the answer was not 200.
    pub async fn try_get(&self, path: &str) -> Option<Value> {
        let response = self.send("GET", path, None).await.ok()?;
        (response.status == 200).then(|| response.json())
    }

    /// The JSON at a path, which must exist.
    pub async fn get(&self, path: &str) -> Value {
        let response = self.send("GET", path, None).await;
        let response = response.unwrap_or_else(|error| panic!("GET {path}: {error}"));
        assert_eq!(response.status, 200, "GET {path}: {}", response.text());
        response.json()
    }

    /// Posts JSON with the token for all scopes.
    pub async fn post(&self, path: &str, body: &Value) -> Answer {
        self.send("POST", path, Some(body)).await.unwrap()
    }

    /// All items of a list, read page by page.
    pub async fn list(&self, path: &str, page: usize) -> Vec<Value> {
        self.try_list(path, page).await.unwrap_or_else(|error| panic!("GET {path}: {error}"))
    }

    /// Sends a webhook to this node.
    pub async fn webhook(&self, webhook: &Webhook) -> Result<Answer, String> {
        webhook.send(&self.http, self.public()).await
    }
}

/// Three free ports in a row. They are below the range that the system uses for outgoing connections: otherwise a
/// killed node might find its port taken when it starts again. The first one stays bound for UDP, which reserves
/// the three against tests in other processes.
pub fn ports() -> [u16; 3] {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let blocks = 2_000;
    let own = u16::try_from(std::process::id() % u32::from(blocks)).unwrap();
    for _ in 0..blocks {
        let block = (own * 7 + NEXT.fetch_add(1, Ordering::Relaxed)) % blocks;
        let first = 10_000 + block * 10;
        let all = [first, first + 1, first + 2];
        if let Ok(reservation) = UdpSocket::bind(("127.0.0.1", first))
            && all.iter().all(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        {
            std::mem::forget(reservation);
            return all;
        }
    }
    panic!("no free ports");
}

/// A pseudo-random number from 0 to `below` - 1. It depends only on `state`, which it changes.
pub fn random(state: &mut u64, below: u64) -> u64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 33) % below
}

/// A number that this process has not used before.
pub fn unique() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}
