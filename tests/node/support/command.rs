//! Runs programs as an operator does, and keeps what they said.

use std::process::{Child, Command, Stdio};

use testkit::{Node, TOKEN, stockraft};

/// The outcome of a program.
#[derive(Debug)]
pub(crate) struct Ran {
    pub(crate) code: i32,
    /// Its standard output, and then its standard error.
    pub(crate) said: String,
}

impl Ran {
    /// Checks its exit code, and that it has said these words.
    #[track_caller]
    pub(crate) fn ends(self, code: i32, words: &str) -> Self {
        assert!(
            self.code == code && self.said.contains(words),
            "not {code} and {words:?}: {}, {}",
            self.code,
            self.said
        );
        self
    }
}

/// Runs a program. Servers of the test go on meanwhile.
pub(crate) fn run(command: &mut Command) -> Ran {
    let output = tokio::task::block_in_place(|| command.output()).unwrap();
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    Ran { code: output.status.code().unwrap(), said }
}

/// A command for a node. Its words have no spaces.
pub(crate) fn at(node: &Node, words: &str) -> Command {
    let mut command = stockraft();
    command.args(words.split(' ')).env("STOCKRAFT_TOKEN", TOKEN);
    command.env("STOCKRAFT_NODE", format!("http://{}", node.admin().0));
    command
}

/// A process that is killed when this is dropped.
pub(crate) struct Running(Child);

impl Running {
    pub(crate) fn start(command: &mut Command) -> Self {
        Self(command.stdin(Stdio::null()).stdout(Stdio::null()).spawn().unwrap())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The text of a node's metrics.
pub(crate) async fn metrics(node: &Node) -> String {
    node.send("GET", "/metrics", None).await.unwrap().text()
}
