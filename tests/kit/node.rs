//! The node of tests: the driver's node, to which the kit adds a network namespace and methods that panic.

use std::io;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;

use serde_json::Value;

use crate::http::Door;
use crate::wan::Namespace;

/// One node. It has all fields and methods of [`driver::Node`]. Dropping it kills its process.
pub struct Node {
    driven: driver::Node,
    /// The network namespace in which it runs, if it is not that of this process.
    pub network: Option<Namespace>,
}

impl Node {
    /// A node on loopback without tokens and channels, with all its files below `dir`. Nothing is written or started.
    pub fn plan(program: PathBuf, id: u64, dir: PathBuf, ports: [u16; 3]) -> Self {
        Self { driven: driver::Node::plan(program, id, dir, ports), network: None }
    }

    /// Writes its config, and starts its process in its namespace without waiting for anything.
    pub fn try_spawn(&mut self) -> io::Result<()> {
        match &self.network {
            None => self.driven.try_spawn(),
            Some(network) => network.run(|| self.driven.try_spawn()),
        }
    }
}

/// Tests pass these methods by name, as in `nodes.iter().map(Node::admin)`. Such a path does not follow `Deref`.
impl Node {
    /// The address of its API.
    pub fn admin(&self) -> Door {
        self.driven.admin()
    }

    /// The address for webhooks.
    pub fn public(&self) -> Door {
        self.driven.public()
    }

    /// The description of this node for founding or joining a cluster.
    pub fn member(&self) -> Value {
        self.driven.member()
    }

    /// Returns true while it has a process.
    pub fn runs(&self) -> bool {
        self.driven.runs()
    }

    pub fn process(&self) -> Option<u32> {
        self.driven.process()
    }

    /// The node's log so far.
    pub fn log(&self) -> String {
        self.driven.log()
    }

    /// SIGKILL: the process cannot flush or close anything.
    pub fn kill(&mut self) {
        self.driven.kill();
    }
}

impl Deref for Node {
    type Target = driver::Node;

    fn deref(&self) -> &driver::Node {
        &self.driven
    }
}

impl DerefMut for Node {
    fn deref_mut(&mut self) -> &mut driver::Node {
        &mut self.driven
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            let log = self.log();
            let tail: Vec<&str> = log.lines().rev().take(15).collect();
            eprintln!("node {} said last:", self.id);
            for line in tail.iter().rev() {
                eprintln!("  {line}");
            }
        }
    }
}
