//! Builders of commands for the tests of this crate.
#![allow(unreachable_pub, reason = "a test program exports nothing")]

pub mod catalogue;
pub mod commands;
pub mod derived;
pub mod direct;
pub mod erp;
pub mod fit;
pub mod live;
pub mod ops;
pub mod skus;
pub mod told;
pub mod words;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use memory_shop::MemoryShop;
use state::allocation::policy::{Buffer, Each, Weights};
use state::allocation::{Mode, Policy};
use state::channel::Definition;
use state::command::origin::{Lane, Origin};
use state::command::reply::PushStep;
use state::command::{
    ApiRequest, Command, Delivery, Fact, InPlace, ListingSpec, MovementRequest, Movements, Outcome,
    Segment, Settled, SkuSettings, StockCount,
};
use state::ledger::MovementKind;
use state::limits::DAY_MS;
use state::order::{LineImage, Removal, RemovalLine};
use state::{Effects, Key, Millis, Reply, Stamp, State};

/// The files with this extension at or below a path, sorted.
pub fn files(path: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    if path.metadata().unwrap().is_dir() {
        found.extend(
            path.read_dir().unwrap().flat_map(|entry| files(&entry.unwrap().path(), extension)),
        );
        found.sort();
    } else if path.extension().is_some_and(|own| own == extension) {
        found.push(path.into());
    }
    found
}

/// The number of cases for a property; `PROPTEST_CASES` asks for more. A failure prints its case, so nothing is written
/// beside the tests.
pub fn cases(few: u32) -> proptest::test_runner::Config {
    let asked = std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok());
    proptest::test_runner::Config {
        cases: asked.unwrap_or(few),
        failure_persistence: None,
        ..proptest::test_runner::Config::default()
    }
}

/// When the tests begin: late enough for a version to be too old.
pub const START: Millis = 1_000 * DAY_MS;

/// A hash that is good enough for a test.
pub fn key(text: &str) -> Key {
    let half = |seed: u64| {
        text.bytes().fold(seed, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3).rotate_left(5)
        })
    };
    let mut key = Key::default();
    key[..8].copy_from_slice(&half(0xcbf2_9ce4_8422_2325).to_be_bytes());
    key[8..].copy_from_slice(&half(0x9e37_79b9_7f4a_7c15).to_be_bytes());
    key
}

/// A state, with the log that made it.
#[derive(Clone)]
pub struct Node {
    pub state: State,
    pub index: u64,
    pub now: Millis,
    pub movements: Vec<state::ledger::Movement>,
    pub direct: direct::DirectChanges,
    pub log: Vec<(Stamp, Command)>,
}

impl Default for Node {
    /// A new cluster.
    fn default() -> Self {
        Self {
            state: State::current(),
            index: 0,
            now: 0,
            movements: Vec::new(),
            direct: direct::DirectChanges::default(),
            log: Vec::new(),
        }
    }
}

impl Node {
    /// A new cluster at the time [`START`].
    pub fn started() -> Self {
        Self { now: START, ..Self::default() }
    }

    pub fn apply(&mut self, command: Command) -> (Reply, Effects) {
        self.index += 1;
        let stamp = Stamp { index: self.index, now: self.now };
        self.log.push((stamp, command.clone()));
        let remainders = self.direct.before(self.state.data(), &command);
        let (reply, effects) = if matches!(command, Command::Segment(_)) {
            // A node reads segments in place.
            let standard = bincode::config::standard();
            let entry = bincode::serde::encode_to_vec(command, standard).unwrap();
            let (InPlace::Segment(segment), _) =
                bincode::serde::borrow_decode_from_slice(&entry, standard).unwrap();
            self.state.apply_in_place(stamp, segment)
        } else {
            self.state.apply(stamp, command)
        };
        self.direct.record(self.state.data(), self.index, &effects.movements, remainders);
        self.movements.extend(effects.movements.iter().cloned());
        (reply, effects)
    }

    /// Changes the data directly, to get a record that only an upgraded cluster has.
    pub fn edit_data(&mut self, edit: impl FnOnce(&mut state::Data)) {
        let mut data = self.state.data().clone();
        edit(&mut data);
        self.state = State::new(data);
    }

    pub fn put_channel(&mut self, name: &str, definition: Definition) {
        self.apply(Command::PutChannel { name: name.into(), definition });
    }

    /// Makes node 1 the owner of a channel, and returns its epoch.
    pub fn claim(&mut self, channel: &str) -> u64 {
        let (reply, _) = self.apply(Command::Claim { channel: channel.into(), node: 1 });
        let Reply::Claimed { epoch } = reply else { panic!("{reply:?}") };
        epoch
    }

    /// Commits a receipt at `main`, whose request has this id.
    pub fn receive(&mut self, id: &str, sku: &str, units: i64) {
        self.apply(movements(vec![request(id, MovementKind::Receipt, sku, units)]));
    }

    /// Commits a new event of a channel.
    pub fn deliver(&mut self, channel: &str, facts: Vec<Fact>) {
        let event = delivery(&format!("event {}", self.index), channel, self.now, facts);
        let command = fit::fit(self, Command::Segment(segment(1, 0, vec![event])));
        self.apply(command);
    }

    /// Commits the owner's intent for a listing, and returns the step that is due.
    pub fn intend(&mut self, channel: &str, sku: &str) -> Option<PushStep> {
        let (reply, _) = self.apply(intend(channel, self.epoch(channel), sku));
        let Reply::Intended(mut steps) = reply else { panic!("{reply:?}") };
        steps.pop().map(|next| next.step)
    }

    /// Commits the owner's outcome of a listing, for the intent at this index.
    pub fn settle(
        &mut self,
        channel: &str,
        intent: u64,
        sku: &str,
        revision: u64,
        result: Settled,
    ) {
        self.apply(settle(channel, (self.epoch(channel), intent), sku, revision, result));
    }

    /// Carries out the step that is due for a listing, and commits its outcome. Returns false if none is due.
    pub fn push(&mut self, channel: &str, sku: &str, shop: &mut MemoryShop) -> bool {
        let Some(step) = self.intend(channel, sku) else { return false };
        let (revision, result) = shop.carry_out(sku, &step, shop.shows(sku));
        self.settle(channel, self.index, sku, revision, result);
        true
    }

    /// The epoch of a channel's owner, or 0.
    pub fn epoch(&self, channel: &str) -> u64 {
        let channel = self.state.data().channels.get(channel);
        channel.and_then(|channel| channel.owner).map_or(0, |owner| owner.epoch)
    }

    /// Checks everything that must hold of any state, whatever was done to it.
    pub fn check(&self) -> Result<(), String> {
        let sums = self.movements.iter().collect();
        state::machine::invariant::levels_are_sums(self.state.data(), sums)?;
        state::machine::invariant::orders_are_settled(self.state.data())?;
        state::machine::invariant::committed_has_owners(&self.state, &self.direct.all)?;
        state::machine::invariant::reserved_is_held(self.state.data())?;
        state::machine::invariant::incoming_has_documents(self.state.data())?;
        state::machine::invariant::names_are_current(self.state.data())?;
        state::machine::invariant::shares_add_up(self.state.data())?;
        state::machine::invariant::escrow_adds_up(self.state.data())?;
        state::machine::invariant::links_are_named(self.state.data())?;
        state::machine::invariant::lists_are_derived(&self.state)
    }
}

pub fn definition(location: &str) -> Definition {
    Definition::new("generic", location)
}

pub fn policy(mode: Mode, weights: &[(&str, u32)], buffers: &[(&str, i64)]) -> Policy {
    Policy {
        sku: "*".into(),
        mode,
        weights: Weights::Fixed(weights.iter().map(|(name, w)| ((*name).into(), *w)).collect()),
        buffers: Each::Named(
            buffers.iter().map(|(name, units)| ((*name).into(), Buffer::Units(*units))).collect(),
        ),
        ..Policy::default()
    }
}

/// Replaces the policies, whatever their version.
pub const fn put_policies(policies: Vec<Policy>) -> Command {
    Command::PutPolicies { policies, replaces: None }
}

pub fn map(sku: &str, channels: &[&str]) -> Command {
    let spec = |name: &&str| ListingSpec { id: format!("{name}/{sku}"), settings: BTreeMap::new() };
    let listings = channels.iter().map(|name| ((*name).to_string(), spec(name))).collect();
    let settings = SkuSettings { listings: Some(listings), ..SkuSettings::default() };
    Command::Map { sku: sku.into(), settings }
}

/// A request without an idempotency key.
pub fn ask(request: ApiRequest) -> Command {
    Command::Request { idempotency: None, request, token: None }
}

pub fn delivery(id: &str, channel: &str, received_ms: Millis, facts: Vec<Fact>) -> Delivery {
    Delivery {
        key: key(id),
        body: key(&format!("{facts:?}")),
        id: id.into(),
        channel: channel.into(),
        topic: "test".into(),
        received_ms,
        facts,
        raw: Vec::new(),
        publish: Vec::new(),
    }
}

pub fn image(order: &str, version: u64, lines: &[(&str, Option<&str>, i64)]) -> Fact {
    let line = |(id, sku, quantity): &(&str, Option<&str>, i64)| LineImage {
        id: (*id).into(),
        sku: sku.map(Into::into),
        quantity: *quantity,
        ..LineImage::default()
    };
    Fact::Image {
        order: order.into(),
        version,
        whole: false,
        lines: lines.iter().map(line).collect(),
        traits: None,
    }
}

/// An image whose lines may also name a listing, and say what was shipped and returned.
pub fn image_of(order: &str, version: u64, whole: bool, lines: Vec<LineImage>) -> Fact {
    Fact::Image { order: order.into(), version, whole, lines, traits: None }
}

pub fn refund(
    order: &str,
    version: u64,
    (id, line, sku): (&str, &str, Option<&str>),
    quantity: i64,
    removal: Removal,
) -> Fact {
    let sku = sku.map(Into::into);
    let (id, line) = (id.into(), line.into());
    let line = RemovalLine { id, line, listing: None, sku, quantity, removal };
    Fact::Removals { order: order.into(), version, lines: vec![line] }
}

pub fn segment(node: u64, sequence: u64, deliveries: Vec<Delivery>) -> Segment {
    Segment {
        origin: Origin { node, incarnation: 1 },
        lane: Lane::Urgent,
        sequence,
        durable_ms: 0,
        deliveries,
    }
}

pub fn request(id: &str, kind: MovementKind, sku: &str, quantity: i64) -> MovementRequest {
    MovementRequest {
        body: key(&format!("{kind:?} {sku} {quantity}")),
        ..MovementRequest::new(key(id), id, kind, sku, quantity, "main")
    }
}

/// A count of a SKU, after which channels are pushed whatever they show of it.
pub fn counted(sku: &str, units: i64) -> Command {
    let count = Some(StockCount { units, index: u64::MAX });
    let request = request(&format!("count of {sku}"), MovementKind::Adjustment, sku, 0);
    movements(vec![MovementRequest { count, ..request }])
}

pub fn movements(movements: Vec<MovementRequest>) -> Command {
    ask(ApiRequest::Movements(Movements { atomic: false, movements }))
}

/// An intent of one SKU in the urgent lane.
pub fn intend(channel: &str, epoch: u64, sku: &str) -> Command {
    let skus = vec![sku.into()];
    Command::Intend { channel: channel.into(), epoch, lane: Lane::Urgent, skus }
}

/// The outcome of one listing, for the intent at this index.
pub fn settle(
    channel: &str,
    (epoch, intent): (u64, u64),
    sku: &str,
    revision: u64,
    result: Settled,
) -> Command {
    let listing = format!("{channel}/{sku}");
    let outcomes = vec![Outcome { sku: sku.into(), listing, revision, result }];
    let lane = Lane::Urgent;
    Command::Settle { channel: channel.into(), epoch, lane, intent, calls: 1, outcomes }
}
