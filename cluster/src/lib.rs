//! Replicates commands, which are byte strings, by Raft: every node stores them on its disk in the same order and
//! applies them to its state machine. This crate orders the commands and does not understand them.
//!
//! # Guarantees
//!
//! * If [`Raft::propose`] returns `Ok`, the command is synced to the disks of a majority. Every node applies it
//!   exactly once, at the same position in the log.
//! * [`ProposeError::Unavailable`] and [`ProposeError::TooLarge`] mean that the command will never be applied. After
//!   [`ProposeError::Unknown`] it may or may not be.
//! * After [`Raft::barrier`], this node's state machine has applied everything that any node reported as committed
//!   before the call.
//! * The time in the entries never goes back, across leaders, restarts and restored snapshots.
//! * Data that was reported as durable survives a power loss. If it is damaged, the node does not start, and says
//!   why. Damage is never repaired by guessing.
//! * Only a peer whose certificate proves its node id can vote, append or propose.
//! * A removed node cannot change the members, and proposes only the commands that [`RemovedNodes`] allows.
//!
//! # Duties of the caller
//!
//! * Make commands idempotent. After `Unknown`, propose the command again.
//! * Keep [`StateMachine::apply`] deterministic and bounded. It runs under the machine's lock, so readers wait for
//!   one batch at most.
//! * In [`Snapshot::write`], first make the data beside the state durable. Once `write` has returned and the file is
//!   synced, the log is purged up to the snapshot. So everything that the snapshot refers to must survive a power
//!   loss by then.
//! * End the process when [`Raft::fatal`] resolves. After an error on the way to the disk, the process ends by itself
//!   ([`durable::halt`]).
//! * Give each node an id that was never used before, and set [`Timing`] above the round-trip time. A member that
//!   lost its disk receives the log again. Meanwhile it votes for no candidate that lacks committed entries. But it
//!   has forgotten its own vote, so it is safer to remove it and to add a new node.
//!
//! # Overview
//!
//! ```text
//!  propose ─▶ route ─▶ leader: stamp, batch ─▶ openraft ─▶ log ─▶ tail (memory) ─▶ transport::append ─▶ peers
//!              │ not the leader                  │          └───▶ writer thread ─▶ durable::journal
//!              └─▶ transport::mux ─▶ the leader  │                 one flush for all that waits
//!                                                ▼ committed
//!                               machine::adapter ─▶ StateMachine::apply ─▶ replies, barriers
//!                                                └▶ machine::files ─▶ transport::snapshot ─▶ peers
//! ```
//!
//! | to change | open |
//! | --- | --- |
//! | what "durable" means | `durable` |
//! | how values are encoded | `codec`; the shapes themselves are in `form` (disk) and `transport::message` (peers) |
//! | the log, what is kept of it in memory | `log`; its files: `durable::journal` |
//! | whom a node helps to lead that lost its log | `log::recovery` |
//! | when the log is purged | `purge` |
//! | how snapshots lie on disk | `machine::files` |
//! | a cluster in one file, and a new one out of it | `backup` |
//! | the backup of a node that does not run | `stopped` |
//! | how damage is found and repaired | `durable::mark`, `durable::damage`, `repair` |
//! | who may connect, and with what | `transport::serve`, `transport::tls`, `transport::outsiders` |
//! | how a proposal reaches the leader | `route` |
//! | stamping, membership, leadership | `leader`, `clock` |
//! | how long a silent leader is waited for | `election`, and `Timing` in `config` |
//! | how a node stops with its whole log applied | `drain` |
//! | how a node learns that it was removed | `removal` |
//! | a cluster of the last living node | `survivor` |
//!
//! # Reasons for the design
//!
//! *Why a thread for the log, and not a flush in each append?* A flush costs the same for one entry as for a
//! thousand. Entries that arrive during a flush form the next batch. Meanwhile they are already on their way to the
//! followers, who flush at the same time.
//!
//! *Why a journal of our own?* sled writes each entry several times, and hands each flush to another thread. A library for logs
//! would put its layout among the formats that every later release must read, and `raft-log` has not reached a stable one.
//!
//! *Why snapshots as files, when there is a database?* The database handles hundreds of megabytes badly. A file is
//! written once, synced, renamed, and read from start to end.
//!
//! *Why two forms of a snapshot?* On its own disk, a node needs only the state that lies in memory. A peer also needs
//! the data beside the state. With a single form, either every snapshot would copy that data, or a transfer would
//! lack it.
//!
//! *Why separate structs for disk and peers?* openraft's types change between its releases. Stored data must outlive
//! that, and a peer's message must be checked before openraft sees it.
//!
//! *Why a connection for each purpose?* A heartbeat must be answered before the next one is due. Behind a megabyte of
//! entries it would be late, and a busy leader would be deposed.
//!
//! *Why does a proposal fail when its connection is lost?* The entry may be in the leader's log. A retry here could
//! apply it twice, and only the caller knows whether that matters.
#![forbid(unsafe_code)]

mod backup;
pub mod clock;
pub mod codec;
mod config;
mod drain;
pub mod durable;
mod election;
mod error;
mod form;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod leader;
mod log;
mod machine;
mod purge;
mod raft;
mod removal;
mod repair;
mod route;
mod status;
mod stopped;
mod survivor;
mod transport;
mod types;

pub use backup::{Backup, RestoreAs};
pub use config::{
    CLOCK_SKEW_MS_MAX, COMMAND_BYTES_MAX, Clock, ClusterConfig, ClusterId, KeyExchange, PeerTls,
    Timing,
};
pub use error::{ChangeError, InitError, NodeStartError, ProposeError, RestoreError};
pub use machine::{
    Afterwards, CommittedCommand, Halt, Snapshot, SnapshotTransfer, StateMachine, Swap,
};
pub use raft::{ProposalReply, Raft};
pub use repair::{MachinePause, Repairs};
pub use status::{MemberStatus, NodeStatus, PeerFailure, Role};
pub use stopped::StoppedNode;
pub use transport::outsiders::RemovedNodes;
pub use transport::{ROTATED_NAME, dns_name};
pub use types::Member;
