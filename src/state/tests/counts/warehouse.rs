//! A ledger with the actions of a merchant.

use memory_shop::MemoryShop;
use state::changes::{
    ChangeHeader, ChangeKind, ChangeRows, ChangeStep, CountedLevel, ReceivedLine, is_count,
};
use state::command::{ApiRequest, Command, Fact, MovementRequest, SkuSettings};
use state::ledger::{Level, Movement, MovementKind};
use state::notices::NoticeEvent;
use state::order::LineImage;
use state::skus::SkuMerge;
use state::{Millis, Reply};

use crate::common::{self, Node, START, definition, delivery, image_of, key, request, segment};

/// `TWIN` may be merged with `MUG`. `SET` is a kit of two `MUG` and a `CUP`.
pub(super) const SKUS: [&str; 4] = ["MUG", "TWIN", "CUP", "SET"];
pub(super) const OPENING: i64 = 500;

pub(super) struct Warehouse {
    pub(super) node: Node,
    /// The feed that sends the next files.
    pub(super) feed: Option<String>,
    /// The movements, each with its log index.
    history: Vec<(u64, Movement)>,
    deliveries: u64,
    /// The channel `market`, which sells `CUP`.
    market: MemoryShop,
}

impl Warehouse {
    pub(super) fn new(node: Node) -> Self {
        let node = Node { now: START, ..node };
        let market = MemoryShop::new(true);
        let mut new = Self { node, feed: None, history: Vec::new(), deliveries: 0, market };
        for name in ["shop", "market"] {
            new.apply(Command::PutChannel { name: name.into(), definition: definition("main") });
        }
        for (sku, channel) in [("MUG", "shop"), ("TWIN", "shop"), ("CUP", "market")] {
            new.book(MovementKind::Receipt, sku, OPENING, None);
            new.apply(common::map(sku, &[channel]));
        }
        let components = Some(vec![("CUP".into(), 1.into()), ("MUG".into(), 2.into())]);
        let settings = SkuSettings { components, ..SkuSettings::default() };
        new.apply(Command::Map { sku: "SET".into(), settings });
        new
    }

    pub(super) fn apply(&mut self, command: Command) -> Reply {
        let reply = self.try_apply(command);
        assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
        reply
    }

    pub(super) fn try_apply(&mut self, command: Command) -> Reply {
        self.node.now += 1;
        let (reply, effects) = self.node.apply(command);
        self.history.extend(effects.movements.into_iter().map(|line| (self.node.index, line)));
        reply
    }

    /// A time with whole seconds between it and every other event.
    pub(super) const fn moment(&mut self) -> Millis {
        self.node.now += 4_000;
        self.node.now - 2_000
    }

    fn name(&self, sku: &str) -> String {
        self.node.state.data().current_sku(sku).into()
    }

    pub(super) fn level(&self, sku: &str) -> Level {
        self.node.state.data().level(&self.name(sku), "main").unwrap()
    }

    pub(super) fn asks_for_count(&self) -> bool {
        let data = self.node.state.data();
        let mut notices = data.notices.entries().iter();
        let is_noticed =
            notices.any(|(_, notice)| matches!(notice.event, NoticeEvent::Recount { .. }));
        assert_eq!(data.needs_count(&self.level("MUG")), is_noticed);
        is_noticed
    }

    fn request(&self, kind: MovementKind, sku: &str, units: i64) -> MovementRequest {
        request(&self.node.index.to_string(), kind, &self.name(sku), units)
    }

    pub(super) fn book(&mut self, kind: MovementKind, sku: &str, units: i64, at: Option<Millis>) {
        let request = MovementRequest { occurred_ms: at, ..self.request(kind, sku, units) };
        self.apply(common::movements(vec![request]));
    }

    fn step(&mut self, step: ChangeStep) -> Reply {
        self.apply(Command::Change { step, token: None })
    }

    pub(super) fn change(&mut self, kind: ChangeKind, rows: ChangeRows) -> u64 {
        let (digest, feed) = (key(&self.node.index.to_string()), self.feed.clone());
        let header = ChangeHeader { kind, digest, feed, rows: 1, ..ChangeHeader::default() };
        self.step(ChangeStep::Begin(header));
        let change = self.node.index;
        self.step(ChangeStep::Piece { change, through: 1, rows });
        change
    }

    pub(super) fn undo(&mut self, change: u64) {
        self.step(ChangeStep::Undo(change));
    }

    pub(super) fn import(&mut self, kind: MovementKind, sku: &str, units: i64) -> u64 {
        self.change(
            ChangeKind::Movements,
            ChangeRows::Movements(vec![self.request(kind, sku, units)]),
        )
    }

    /// Imports a count as a node does. Returns its change, unless it is stale.
    pub(super) fn count(&mut self, sku: &str, units: i64, at: Option<Millis>) -> Option<u64> {
        let row = self.count_row(sku, units, at)?;
        Some(self.change(ChangeKind::Levels, ChangeRows::Levels(vec![row])))
    }

    /// The row that a node sends for a count, unless it is stale.
    pub(super) fn count_row(
        &self,
        sku: &str,
        units: i64,
        at: Option<Millis>,
    ) -> Option<CountedLevel> {
        let (level, sku, time) = (self.level(sku), self.name(sku), at.unwrap_or(Millis::MAX));
        if self.node.state.data().standing_count(&sku, "main").is_some_and(|count| count.at > time)
        {
            return None;
        }
        let later = self.history.iter().filter(|(index, line)| {
            self.name(&line.sku) == sku && !is_count(line) && line.occurrence(*index).at > time
        });
        let later = later.map(|(_, line)| line.kind.on_hand_sign().unwrap_or(0) * line.quantity);
        let difference = units + later.sum::<i64>() - level.on_hand;
        let seen = level.count.map_or(0, |count| count.index);
        Some(CountedLevel {
            id: "count".into(),
            sku,
            location: "main".into(),
            difference,
            seen,
            at,
        })
    }

    pub(super) fn count_now(&mut self, sku: &str, units: i64) -> u64 {
        self.count(sku, units, Some(self.node.now)).unwrap()
    }

    pub(super) fn receive(&mut self, reference: &str, sku: &str, total: i64) -> u64 {
        let (sku, location) = (self.name(sku), "main".into());
        let lines = vec![ReceivedLine { sku, location, expected: None, arrived: Some(total) }];
        let (reference, delivery) = (reference.into(), String::new());
        self.change(ChangeKind::Receipt, ChangeRows::Receipt { reference, delivery, lines })
    }

    pub(super) fn merge(&mut self, from: &str, into: &str) {
        let merge = SkuMerge { from: from.into(), into: into.into(), is_rename: false };
        self.apply(common::ask(ApiRequest::MergeSku(merge)));
    }

    pub(super) fn report(&mut self, channel: &str, fact: Fact) {
        self.deliveries += 1;
        let event = delivery(&self.deliveries.to_string(), channel, self.node.now, vec![fact]);
        self.apply(Command::Segment(segment(1, self.deliveries, vec![event])));
    }

    /// Reports the sale or the shipment of the order that left at a time.
    pub(super) fn order(&mut self, at: Millis, lines: &[(&str, i64)], is_shipped: bool) {
        let lines = lines.iter().enumerate().map(|(id, &(sku, quantity))| LineImage {
            id: id.to_string(),
            sku: Some(sku.into()),
            listing: matches!(sku, "MUG" | "TWIN").then(|| format!("shop/{sku}")),
            quantity,
            fulfilled: quantity * i64::from(is_shipped),
            ..LineImage::default()
        });
        let version = at - u64::from(!is_shipped);
        self.report("shop", image_of(&at.to_string(), version, true, lines.collect()));
    }

    fn sync_market(&mut self) {
        self.apply(Command::Claim { channel: "market".into(), node: 1 });
        self.apply(Command::Read { channel: "market".into(), listing: "CUP".into() });
        let epoch = self.node.epoch("market");
        while let Reply::Intended(steps) = self.apply(common::intend("market", epoch, "CUP"))
            && let Some(next) = steps.first()
        {
            let (revision, result) =
                self.market.carry_out("CUP", &next.step, self.market.shows("CUP"));
            self.apply(common::settle("market", (epoch, self.node.index), "CUP", revision, result));
        }
    }

    /// Lowers `CUP` at the market by hand, and waits for the drift.
    pub(super) fn edit_market(&mut self, units: i64) {
        self.sync_market();
        self.market.add("CUP", -units);
        self.sync_market();
        self.node.now += 3_700_000;
        self.report("market", Fact::Looked { began: self.node.now });
        self.sync_market();
    }

    /// Accepts the drift, unless a movement has explained it. Returns the time of its reading, and its units.
    pub(super) fn accept_drift(&mut self) -> Option<(Millis, i64)> {
        let drift = *self.node.state.data().drifts.by_listing.entries().iter().next()?.1;
        self.apply(Command::Decide { drift: drift.number, accept: true });
        Some((drift.edit.found_at?, drift.units))
    }
}
