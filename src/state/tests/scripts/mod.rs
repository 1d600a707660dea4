//! The manual of this crate, and the proof that it is true.
//!
//! Each file `tests/scripts/AREA/*.txt` tells a story: a command, `----`, and its outcome up to an empty line.
//! `UPDATE=1 make test-one T=scripts::` writes down the present outcomes.
//!
//! A command is one of
//! * movements that are requested together, a line each: `receipt MUG 5 @main ref=PO-1 id=r1`. A first line `atomic` or
//!   `idempotent KEY` (or both) says how;
//! * a delivery, `deliver CHANNEL ID`, with a line for each fact: `order 1001 v1 L1=MUG*2 L2=?*1`,
//!   `refund 1001 v2 R1 L1=MUG*1 cancelled`, `unreadable WHY`. `from=NODE.INCARNATION seq=N` names its inbox and its
//!   number there;
//! * an owner's commands: `claim`, `intend`, `observe`, `confirm`, `follow`, `refuse`, `fail`, `renew`, `give-back`. `observe`
//!   takes the remarks `lagged` and `adapted=READ,SENT`;
//! * `sync CHANNEL SKU UNITS`: the owner reads and pushes a listing until nothing is due; at first the channel shows
//!   this many units. `sync SKU`: all owners do so. `stocked SKU UNITS CHANNEL...`: a receipt that these channels show;
//! * `channel`, `remove`, `policy`, `rebalance`, `measured`, `map`, `list`, `kit`, `limits`, `locations`, `pause`,
//!   `resume`, `push`, `looked` (all orders of so long ago have arrived), `reconcile`, `decide`, `wait`, `release-units`;
//! * a SKU may have several listings on one channel: `several MUG shop 11 12`. `MUG~2` is what the channel calls the
//!   second one;
//! * `places CHANNEL 2=counter 3=` says where places of a channel are, and closes the third; in a delivery, `places L1=2`
//!   says at which place a line was sold or shipped, `assigned 1 v2 L1=2*1 L1=3*2` from which places it will be shipped, and
//!   `unplaced 1` that only fetching the order tells;
//! * `channel shop main from=main+north` and `places shop 2=north+main` sell from a sum. A policy with `ahead:100%` or
//!   `ahead:5` has pre-orders;
//! * in a delivery, `unpaid 1 v1 L1=MUG*2` holds units for an hour; `aside CHANNEL SKU UNITS` reports units that are set
//!   aside; `restore CHANNEL...` continues from a backup of the state, and waits for the orders of these channels;
//! * `each 10 COMMAND` does a command for the numbers 1 to 10 in place of `#`, and tells the last outcome;
//! * `close CHANNEL ORDER shipped`; in a delivery, `copy 7 v1 of=NUMBER
//!   L1=MUG*2` is an order that names the number of another;
//! * of an ERP, in a delivery: `sale` (see `common/erp.rs`), `on-hand v1s MUG*20` for a poll that began then, and
//!   `delivers`. `opening CHANNEL` and `overrule CHANNEL` decide on all its stock; `delivered ERP CHANNEL ORDER [as=SKU]`
//!   reports a delivery as done, and `deliveries` lists those that are due. `one-sided` lists orders; `resync ERP` and `database ERP EVENT`
//!   follow a restore;
//! * of a catalogue: `linking`, `unlink`, `backorders`, `oversold`, `catalogue`, and facts (see `common/catalogue.rs`). `L1=MUG?11*2` is a line that
//!   names a SKU and a listing;
//! * `reserve`, `sell`, `release`, `extend`; `escrow`, `grant`, `destroyed`, and `at HOLDER` with its report;
//! * `rename OLD NEW`, `merge FROM INTO`; `sku MUG name=Mug barcode=1 stock=no archived=yes`; `find WORD... sort=-sales`;
//! * `file ROW` is a change with a row such as `receipt MUG 5`, `po MUG 5`, `count MUG 5 [TIME]`, `name MUG Mug` and `kit SET
//!   MUG*2`; `undo` undoes the newest change that stands;
//! * `close CHANNEL for=7d`, `open CHANNEL`; `live CHANNEL MUG*5` goes live, and keeps that the channel showed 5;
//! * `connect CHANNEL`, then `opened CHANNEL shop` or `ledger`; in a delivery, `placed 1 v-70d v1 L1=MUG*2` is an old order, and
//!   `untracked 1 v1 L1=MUG*2` one of an item that the shop does not track;
//! * in a delivery, `mirror fba v1s MUG*5` is a reading of stock that the channel keeps, and `fulfilled NUMBER` an order from it;
//! * queries: `exported`, `wakes` (the next tick of an idle cluster), `show`, `drifts`, `reloads`, `cursor`, `due`, `idle`, `judge`.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;

use state::allocation::velocity::Measured;
use state::command::origin::{Lane, Origin};
use state::command::{
    ApiRequest, Command, Fact, Movements, Outcome, Segment, Settled, SkuSettings,
};
use state::limits::SECOND_MS;
use state::machine::restore::RestorePlan;
use state::order::OrderId;
use state::stock::escrow::QuotaGrant;
use state::stock::escrow::events::QuotaEvent;
use state::{Millis, State};

use crate::common::told::{difference, drifts, noticed, show, told};
use crate::common::words::{
    amount_of, carried_out, close, defined, duration, fact, holder, lane_of, mapping, movement,
    number, option, place_of, policy_of, reservation, size, spec, what,
};
use crate::common::{self, Node, START, delivery, key};

/// Defines a module for each folder, a test for each script, and a list of their files.
macro_rules! scripts {
    ($($area:ident: $($name:ident)*;)*) => {
        const SCRIPTS: &[&str] = &[$($(concat!(stringify!($area), "/", stringify!($name), ".txt")),*),*];

        $(mod $area {
            $(
                #[test]
                fn $name() {
                    super::tells_the_truth(concat!(stringify!($area), "/", stringify!($name)));
                }
            )*
        })*
    };
}

scripts! {
    allocation: a_kit_and_its_parts a_kit_gives_way a_restock_during_a_raise a_share_that_is_missing
        a_sum_and_its_places a_sum_is_split a_sum_of_locations escrow_and_shares pre_orders_by_policy raises shares
        two_channels_sell_the_last_unit;
    channels: closed_channels going_live listings_taken_out owners paused places removed_channels;
    deliveries: dead_letters deliveries movements_told origins reloads;
    erp: a_copy_in_an_erp a_delivery_from_two_warehouses a_one_sided_order a_restored_erp a_sum_in_an_erp
        an_erp_is_compared;
    links: a_renamed_variation links_follow_the_shop links_in_doubt links_make_themselves links_of_a_person
        listings_that_sell_at_zero mapping orders_move_with_a_mapping several_listings;
    orders: a_copy_of_an_order an_order_older_than_its_stock an_order_that_is_not_paid_yet
        an_order_that_names_no_listing cancellations fulfilment held_units orders_closed_by_hand
        orders_in_any_order shipped_from_another_place sold_before_it_was_connected two_orders_at_two_places;
    pushes: a_lowering_that_may_be_a_sale a_refused_number a_restore a_sale_between_reading_and_setting
        an_adapted_push_without_an_answer an_answer_that_is_lost feeds pushing six_sales_after_a_receipt;
    readings: a_count_at_the_channel a_late_order_just_before_an_answer a_lost_webhook a_reading_that_lags
        a_restock_that_hides_a_sale a_second_writer an_edit_by_hand an_opening_count an_order_that_moves_and_hides_a_sale
        an_order_that_moves_is_no_part_of_an_edit an_order_that_moves_keeps_other_sales an_order_that_moves_reopens_no_sale
        drifts observations readings_told_again two_orders_that_move_excuse_no_edit two_sales_that_are_listed_late;
    skus: a_report_from_before_a_rename a_sku_is_renamed a_sku_without_stock skus_are_found skus_are_merged
        two_skus_swap_their_names;
    stock: a_late_holder counts escrow kits notices pre_orders receipt_transfer_incoming requests reservations returns;
}

#[test]
fn every_script_is_played() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
    let files = common::files(&folder, "txt");
    let found: Vec<_> =
        files.iter().map(|file| file.strip_prefix(&folder).unwrap().to_str().unwrap()).collect();
    assert_eq!(found, SCRIPTS, "`scripts!` names each file, in order");
}

// A manual that nobody runs is wrong within a month.
fn tells_the_truth(name: &str) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts");
    let file = folder.join(name).with_extension("txt");
    let written = std::fs::read_to_string(&file).unwrap();
    let found = play(&written);
    if std::env::var_os("UPDATE").is_some() {
        std::fs::write(&file, &found).unwrap();
    } else {
        let wrong = || difference(&written, &found);
        assert!(found == written, "{name}:\n{}UPDATE=1 writes down what was found", wrong());
    }
}

/// The character before the slot in the name of a further listing. Nobody can read it, so scripts have `~`.
const SLOT: &str = "\u{1f}";

/// Plays a script, and returns it with its outcomes.
fn play(script: &str) -> String {
    // Versions count from the beginning, so facts are a moment old.
    let mut player = Player { node: Node { now: START + SECOND_MS, ..Node::default() }, serial: 0 };
    let mut story = String::new();
    let mut block: Vec<&str> = Vec::new();
    let mut skipping = false;
    for line in script.lines() {
        skipping &= !line.is_empty();
        if skipping {
            continue;
        }
        writeln!(story, "{line}").unwrap();
        if line == "----" {
            let due = player.due();
            let named: Vec<String> = block.iter().map(|line| line.replace('~', SLOT)).collect();
            let named: Vec<&str> = named.iter().map(String::as_str).collect();
            let outcome = player.block(&named).replace(SLOT, "~");
            player.node.check().unwrap();
            story += &outcome;
            for (channel, sku, time) in player.due().difference(&due) {
                let left = time.saturating_sub(player.node.now);
                let sku = sku.replace(SLOT, "~");
                writeln!(story, "due: {channel} {sku} in {}s", left / SECOND_MS).unwrap();
            }
            block.clear();
            skipping = true;
        } else if !line.is_empty() && !line.starts_with('#') {
            block.push(line);
        }
    }
    assert!(block.is_empty(), "a block without ----: {block:?}");
    story
}

/// Plays the commands of a script, and returns the node after them.
pub(crate) fn played(commands: impl Iterator<Item = String>) -> Node {
    continued(Node { now: START + SECOND_MS, ..Node::default() }, commands)
}

/// The same, on a node that has played others.
pub(crate) fn continued(node: Node, commands: impl Iterator<Item = String>) -> Node {
    let mut player = Player { serial: node.index * 1_000, node };
    for command in commands {
        player.block(&command.replace('~', SLOT).lines().collect::<Vec<_>>());
    }
    player.node.check().unwrap();
    player.node
}

struct Player {
    node: Node,
    serial: u64,
}

fn kit(sku: &str, parts: &[&str]) -> Command {
    let parts = parts.iter().map(|part| amount_of(part)).collect();
    let settings = SkuSettings { components: Some(parts), ..SkuSettings::default() };
    Command::Map { sku: sku.into(), settings }
}

fn of_drifts(words: &[&str]) -> Command {
    match *words {
        ["reconcile", channel, unknown_for] => {
            Command::Reconcile { channel: channel.into(), unknown_for: duration(unknown_for) }
        }
        ["opening", channel] => Command::TakeOpening { channel: channel.into() },
        ["overrule", channel] => Command::Overrule { channel: channel.into() },
        ["decide", drift, how] => Command::Decide { drift: number(drift), accept: how == "accept" },
        _ => panic!("{words:?}"),
    }
}

fn of_listings(words: &[&str]) -> Command {
    match *words {
        ["list", sku, channel, id, ref settings @ ..] => {
            Command::List(vec![(sku.into(), channel.into(), spec(id, settings))])
        }
        ["places", channel, ref places @ ..] => {
            let places = places.iter().filter_map(|word| word.split_once('='));
            let sums = places.clone().filter(|(_, at)| at.contains('+'));
            let sums = sums
                .map(|(place, at)| (place.into(), at.split('+').map(Into::into).collect()))
                .collect();
            let location = |at: &str| (!at.is_empty()).then(|| at.into());
            let places = places.map(|(place, at)| (place.into(), location(at)));
            Command::PutPlaces { channel: channel.into(), places: places.collect(), sums }
        }
        ["several", sku, channel, ref ids @ ..] => {
            let rows = ids.iter().map(|id| match id.split_once('@') {
                Some((id, place)) => spec(id, &[&format!("location_id={place}")]),
                None => spec(id, &[]),
            });
            Command::List(rows.map(|spec| (sku.into(), channel.into(), spec)).collect())
        }
        _ => panic!("{words:?}"),
    }
}

impl Player {
    fn due(&self) -> BTreeSet<(String, String, Millis)> {
        let state = &self.node.state;
        let of = |name: &String| {
            let due = state.due().of(name);
            due.map(|(time, sku)| (name.clone(), sku.to_string(), time)).collect::<Vec<_>>()
        };
        state.data().channels.keys().flat_map(of).collect()
    }

    #[expect(clippy::too_many_lines, reason = "one arm for each kind of command")]
    fn block(&mut self, lines: &[&str]) -> String {
        let words: Vec<&str> = lines[0].split_whitespace().collect();
        if let ["each", count, ref first @ ..] = words[..] {
            return self.each(number(count), &[&[first.join(" ").as_str()], &lines[1..]].concat());
        }
        if let Some(shown) = self.shown(&words) {
            return shown;
        }
        let command = match words[..] {
            ["wait", time] => {
                self.node.now += duration(time);
                Command::Tick
            }
            ["channel", name, location, ref more @ ..] => {
                let definition = defined(location, more);
                Command::PutChannel { name: name.into(), definition }
            }
            ["policy" | "rebalance" | "remove" | "measured", ..] => self.of_shares(&words),
            ["renew" | "give-back" | "pause" | "resume" | "push", ref rest @ ..] => {
                self.operate(words[0], rest)
            }
            ["looked", channel, ago] => {
                self.report(channel, Fact::Looked { began: self.node.now - duration(ago) })
            }
            ["delivered", erp, channel, order, ref rest @ ..] if rest.len() < 2 => {
                let data = self.node.state.data();
                self.report(erp, common::erp::delivered(data, channel, order, option(rest, "as")))
            }
            ["database", erp, ref event @ ..] => {
                self.report(erp, common::erp::database(self.node.state.data(), erp, event))
            }
            ["release-units", channel] => Command::PushNow {
                channel: channel.into(),
                sku: None,
                release_through: Some(self.node.now),
            },
            ["resync", channel] => Command::Resync { channel: channel.into() },
            ["restore", ref polled @ ..] => self.restore(polled),
            ["close", channel, ref end @ ..] if end.len() < 2 => {
                let until = option(end, "for").map(|time| self.node.now + duration(time));
                Command::CloseChannel { channel: channel.into(), until }
            }
            ["connect" | "opened", ..] => common::live::connection(&self.node, &words),
            ["open", channel] => Command::OpenChannel { channel: channel.into() },
            ["live", channel, ref shown @ ..] => {
                common::live::command(&mut self.node, channel, shown)
            }
            ["close", channel, order, outcome] => close(channel, order, outcome),
            ["take-back", channel, order, sku, ref units @ ..] => {
                take_back(channel, order, sku, units)
            }
            ["reconcile" | "decide" | "opening" | "overrule", ..] => of_drifts(&words),
            ["map", sku, ref listings @ ..] => mapping(sku, listings),
            ["locations", ref names @ ..] => {
                Command::PutLocations(names.iter().map(ToString::to_string).collect())
            }
            ["kit", sku, ref parts @ ..] => kit(sku, parts),
            ["rename" | "merge" | "sku" | "file" | "undo", ..] => {
                common::skus::command(&mut self.node, &words)
            }
            ["limits", sku, ref options @ ..] => {
                let backorder = option(options, "backorder").map(|units| units.parse().unwrap());
                let low = option(options, "low").map(|units| units.parse().unwrap());
                let settings = SkuSettings { backorder, low_at: low, ..SkuSettings::default() };
                Command::Map { sku: sku.into(), settings }
            }
            ["escrow" | "grant" | "destroyed" | "at", ..] => self.escrow(&words),
            ["reserve" | "sell" | "release" | "extend", ref rest @ ..] => {
                common::ask(reservation(words[0], rest))
            }
            ["linking" | "unlink" | "backorders", ..] => common::catalogue::request(&words),
            ["list" | "several" | "places", ..] => of_listings(&words),
            ["claim", channel, node] => {
                Command::Claim { channel: channel.into(), node: number(node) }
            }
            ["intend", channel, ref rest @ ..] => {
                let (options, skus): (Vec<&str>, Vec<&str>) =
                    rest.iter().partition(|word| word.contains('='));
                let epoch =
                    option(&options, "epoch").map_or_else(|| self.node.epoch(channel), number);
                let skus = skus.into_iter().map(String::from).collect();
                let lane = lane_of(&options);
                Command::Intend { channel: channel.into(), epoch, lane, skus }
            }
            [
                "confirm" | "follow" | "observe" | "refuse" | "fail" | "aside" | "lagged",
                channel,
                sku,
                ref rest @ ..,
            ] => self.settle(words[0], channel, sku, rest),
            ["deliver", channel, id, ref options @ ..] => {
                self.deliver((channel, id), options, &lines[1..])
            }
            _ => self.movements(lines),
        };
        self.apply(command)
    }

    /// Plays a block for each number from 1 on, and returns the last outcome.
    fn each(&mut self, count: u64, lines: &[&str]) -> String {
        let mut outcome = String::new();
        for n in 1..=count {
            let numbered = lines.join("\n").replace('#', &n.to_string());
            outcome = self.block(&numbered.lines().collect::<Vec<_>>());
        }
        outcome
    }

    /// Continues from a backup of the state.
    fn restore(&mut self, polled: &[&str]) -> Command {
        let mut data = self.node.state.data().clone();
        let polled = polled.iter().map(ToString::to_string).collect();
        self.node.now += SECOND_MS;
        data.restore(&RestorePlan {
            now: self.node.now,
            polled,
            shadow: Some([].into()),
            ..RestorePlan::default()
        });
        self.node.state = State::new(data);
        Command::Tick
    }

    /// Applies a command, and tells all that follows.
    fn apply(&mut self, command: Command) -> String {
        let before: BTreeSet<_> = self.letters();
        let (reply, effects) = self.node.apply(command);
        let mut told = told(&reply, &effects);
        for ((index, _), notice) in self.node.state.data().notices.entries().iter() {
            if *index == self.node.index {
                told += &noticed(notice);
            }
        }
        for (_, reason) in self.letters().difference(&before) {
            writeln!(told, "dead letter: {reason}").unwrap();
        }
        told
    }

    fn letters(&self) -> BTreeSet<((u64, u32), String)> {
        let letters = self.node.state.data().dead.entries().iter();
        letters.map(|(place, letter)| (*place, letter.reason.clone())).collect()
    }

    /// A fact that the node which polls a channel reports.
    fn report(&self, channel: &str, fact: Fact) -> Command {
        let origin = Origin { node: 9, incarnation: 1 };
        let sequence = self.node.state.data().origins.last(origin, Lane::Urgent) + 1;
        let id = format!("looked {}", self.node.index);
        let deliveries = vec![delivery(&id, channel, self.node.now, vec![fact])];
        Command::Segment(Segment {
            origin,
            lane: Lane::Urgent,
            sequence,
            durable_ms: 0,
            deliveries,
        })
    }

    fn operate(&self, what: &str, rest: &[&str]) -> Command {
        let channel: String = rest[0].into();
        let epoch = option(rest, "epoch").map_or_else(|| self.node.epoch(&channel), number);
        let words: Vec<&str> = rest[1..].iter().copied().filter(|w| !w.contains('=')).collect();
        match what {
            "renew" => {
                let calls = option(rest, "calls").map_or(0, number);
                Command::Renew { channel, epoch, calls }
            }
            "give-back" => Command::Release { channel, epoch },
            "pause" => {
                let for_ms = option(rest, "for").map(duration);
                Command::Pause { channel, reason: words.join(" "), for_ms }
            }
            "resume" => Command::Resume { channel, owner: words == ["owner"] },
            _ => Command::PushNow {
                channel,
                sku: words.first().map(|sku| (*sku).into()),
                release_through: None,
            },
        }
    }

    fn settle(&self, what: &str, channel: &str, sku: &str, rest: &[&str]) -> Command {
        let listing = self.node.state.data().listing(channel, sku).unwrap();
        let in_flight = listing.push.in_flight().map_or(0, |push| push.revision);
        let revision = option(rest, "revision").map_or(in_flight, number);
        let result = match what {
            "confirm" => Settled::Confirmed,
            "observe" => Settled::Observed(rest[0].parse().unwrap()),
            "refuse" => Settled::Refused,
            "lagged" => Settled::Lagged,
            "aside" => Settled::SetAside(rest[0].parse().unwrap()),
            "follow" => {
                let [read, quantity] = [0, 1].map(|n| rest[n].parse().unwrap());
                Settled::Followed { read, quantity }
            }
            _ => Settled::Failed(rest.join(" ")),
        };
        let epoch = option(rest, "epoch").map_or_else(|| self.node.epoch(channel), number);
        let intent = option(rest, "intent").map_or(self.node.index, number);
        let settle = common::settle(channel, (epoch, intent), sku, revision, result);
        let Command::Settle { channel, epoch, intent, calls, mut outcomes, .. } = settle else {
            panic!("{settle:?}")
        };
        outcomes[0].listing = option(rest, "id").map_or(listing.spec.id, Into::into);
        if let Some((read, quantity)) =
            option(rest, "adapted").and_then(|sent| sent.split_once(','))
        {
            let [read, quantity] = [read, quantity].map(|units| units.parse().unwrap());
            let result = Settled::Adapted { read, quantity };
            outcomes.insert(0, Outcome { result, ..outcomes[0].clone() });
        }
        if rest.contains(&"lagged") {
            outcomes.push(Outcome { result: Settled::Lagged, revision: 0, ..outcomes[0].clone() });
        }
        Command::Settle { channel, epoch, lane: lane_of(rest), intent, calls, outcomes }
    }

    fn of_shares(&self, words: &[&str]) -> Command {
        match *words {
            ["policy", mode, ref parts @ ..] => common::put_policies(vec![policy_of(mode, parts)]),
            ["rebalance"] => Command::Rebalance(None),
            ["rebalance", ref skus @ ..] => {
                Command::Rebalance(Some(skus.iter().map(ToString::to_string).collect()))
            }
            ["remove", channel, ref how @ ..] => {
                let abandon = how.contains(&"abandon");
                Command::RemoveChannel { channel: channel.into(), abandon }
            }
            ["measured", channel, sku, velocity, buffer] => {
                self.measured((channel, sku), number(velocity), buffer.parse().unwrap())
            }
            _ => panic!("{words:?}"),
        }
    }

    /// Reports a velocity in units an hour, and the buffer that follows.
    fn measured(&self, (channel, sku): (&str, &str), velocity: u64, buffer: i64) -> Command {
        let until = self.node.state.data().listing(channel, sku).unwrap().velocity.sold;
        Command::Measured(vec![Measured {
            channel: channel.into(),
            sku: sku.into(),
            velocity: velocity * 1_000_000,
            at: self.node.now,
            until,
            buffer,
        }])
    }

    fn deliver(&self, (channel, id): (&str, &str), options: &[&str], facts: &[&str]) -> Command {
        let facts: Vec<Fact> = facts.iter().map(|line| fact(line)).collect();
        let from = option(options, "from").unwrap_or("1.1");
        let (node, incarnation) = from.split_once('.').unwrap();
        let origin = Origin { node: number(node), incarnation: number(incarnation) };
        let lane = if options.contains(&"normal") { Lane::Normal } else { Lane::Urgent };
        let next = self.node.state.data().origins.last(origin, lane) + 1;
        let sequence = option(options, "seq").map_or(next, number);
        let deliveries = vec![delivery(id, channel, self.node.now, facts)];
        Command::Segment(Segment { origin, lane, sequence, durable_ms: 0, deliveries })
    }

    /// Receives units of a SKU, lists it, and lets each channel show its target.
    fn stocked(&mut self, sku: &str, units: &str, channels: &[&str]) -> String {
        for channel in channels {
            if !self.node.state.data().channels.contains_key(*channel) {
                self.block(&[&format!("channel {channel} main")]);
            }
            self.block(&[&format!("claim {channel} 1")]);
        }
        self.block(&[&format!("receipt {sku} {units}")]);
        self.block(&[&format!("map {sku} {}", channels.join(" "))]);
        self.sync_all(sku);
        show(self.node.state.data(), sku)
    }

    /// Lets all owners do what is due for a SKU. Each channel has taken its own sales off, and shows what it restocked.
    fn sync_all(&mut self, sku: &str) -> String {
        let listings = self.node.state.data().stock.get(sku).unwrap().listings.clone();
        let mut told = String::new();
        // In `split` mode, raises follow the lowerings.
        for key in listings.keys().chain(listings.keys()) {
            let (channel, name) = (key.channel(), key.name(&sku.into()));
            let Some(listing) = self.node.state.data().listing(channel, &name) else { continue };
            let units = listing.range.shown().unwrap_or(0) - listing.range.open().sold
                + listing.range.open().restocked;
            let steps = self.sync(channel, &name, &units.to_string());
            let steps = steps.lines().filter(|step| !step.starts_with("nothing"));
            steps.for_each(|step| writeln!(told, "{} {step}", key.name(&channel.into())).unwrap());
        }
        if told.is_empty() { "nothing to push\n".into() } else { told }
    }

    /// Lets the owner of a channel do all that is due for a listing, which shows `units` at first.
    fn sync(&mut self, channel: &str, sku: &str, units: &str) -> String {
        let (mut told, mut shown) = (String::new(), units.parse().unwrap());
        for _ in 0..5 {
            let step = self.block(&[&format!("intend {channel} {sku}")]);
            let Some((done, outcomes)) = carried_out(&step, &mut shown) else {
                return if told.is_empty() { step } else { told };
            };
            writeln!(told, "{done}").unwrap();
            for (outcome, units) in outcomes {
                self.block(&[&format!("{outcome} {channel} {sku} {units}")]);
            }
        }
        panic!("{channel} never comes to rest: {told}")
    }

    /// Queries, and commands of several steps.
    fn shown(&mut self, words: &[&str]) -> Option<String> {
        match *words {
            ["show", sku] => Some(show(self.node.state.data(), sku)),
            ["stocked", sku, units, ref channels @ ..] => Some(self.stocked(sku, units, channels)),
            ["sync", sku] => Some(self.sync_all(sku)),
            ["sync", channel, sku, units] => Some(self.sync(channel, sku, units)),
            ["oversold", sku, channel] => {
                Some(common::catalogue::show_oversold(&self.node.state, sku, channel))
            }
            ["catalogue", channel] => Some(common::catalogue::show(&self.node.state, channel)),
            ["find", ref words @ ..] => Some(common::skus::found(self.node.state.data(), words)),
            ["drifts"] => Some(drifts(self.node.state.data())),
            ["deliveries"] => Some(common::erp::deliveries(self.node.state.data())),
            ["one-sided"] => Some(common::erp::one_sided(self.node.state.data())),
            ["exported"] => Some(common::live::exported(self.node.state.data())),
            ["wakes"] => Some(format!(
                "in {:?} s\n",
                self.node.state.wakes_at().map(|at| (at - self.node.now) / SECOND_MS)
            )),
            ["reloads"] => Some(self.reloads()),
            ["cursor", channel] => Some(self.cursor(channel)),
            ["due", ref nodes @ ..] => Some(self.due_to(nodes)),
            ["idle", of, ref nodes @ ..] => Some(self.idle(of, nodes)),
            ["judge", of, ref rest @ ..] => Some(self.judge(of, rest)),
            _ => None,
        }
    }

    fn escrow(&self, words: &[&str]) -> Command {
        match *words {
            ["escrow", sku, ref options @ ..] => {
                let escrow = Some(size(options));
                let settings = SkuSettings { escrow, ..SkuSettings::default() };
                Command::Map { sku: sku.into(), settings }
            }
            ["grant", of, units] => {
                let (sku, location, units) = place_of(units);
                Command::Grant(vec![QuotaGrant { holder: holder(of), sku, location, units }])
            }
            ["destroyed", node, ref rest @ ..] => {
                let keeping = option(rest, "keeping").map(number);
                Command::Destroyed { node: number(node), keeping }
            }
            ["at", of, ref rest @ ..] => self.told(of, rest),
            _ => panic!("{words:?}"),
        }
    }

    /// An event that a holder reports, through an inbox of its node.
    fn told(&self, of: &str, rest: &[&str]) -> Command {
        let holder = holder(of);
        let status = self.node.state.data().escrow.holders().get(&holder);
        let next = status.map_or(0, |status| status.serial) + 1;
        let serial = option(rest, "serial").map_or(next, number);
        let idempotency = option(rest, "key").map(|name| (key(name), key("body")));
        let at = self.node.now - option(rest, "ago").map_or(0, duration);
        let told = QuotaEvent { holder, serial, at, idempotency, what: what(rest), token: None };
        let origin = Origin { node: holder.node, incarnation: 1 };
        let sequence = self.node.state.data().origins.last(origin, Lane::Urgent) + 1;
        let id = format!("escrow {of} {serial} {}", rest.join(" "));
        let deliveries = vec![delivery(&id, "", self.node.now, vec![Fact::Escrow(told)])];
        Command::Segment(Segment {
            origin,
            lane: Lane::Urgent,
            sequence,
            durable_ms: 0,
            deliveries,
        })
    }

    fn due_to(&self, nodes: &[&str]) -> String {
        let nodes: Vec<u64> = nodes.iter().map(|node| number(node)).collect();
        let due = self.node.state.data().grants_due(&nodes).into_iter().map(|grant| {
            let QuotaGrant { holder, sku, location, units } = grant;
            format!("grant {}.{} {sku}*{units}@{location}\n", holder.node, holder.book)
        });
        due.collect()
    }

    fn idle(&self, of: &str, nodes: &[&str]) -> String {
        let nodes: Vec<u64> = nodes.iter().map(|node| number(node)).collect();
        let idle = self.node.state.data().idle(holder(of), &nodes, |_, _| 0).into_iter();
        let idle = idle.map(|(sku, location, units)| format!("idle {sku}*{units}@{location}\n"));
        idle.collect::<Vec<_>>().concat()
    }

    /// The answer of a holder by itself, if it has spent nothing that the cluster does not know.
    fn judge(&self, of: &str, rest: &[&str]) -> String {
        let ApiRequest::Hold(asked) = reservation("reserve", rest) else { unreachable!() };
        format!("{:?}\n", self.node.state.evaluate_in_escrow(holder(of), &asked, |_, _| 0))
    }

    fn movements(&mut self, lines: &[&str]) -> Command {
        let (mut atomic, mut idempotency, mut movements) = (false, None, Vec::new());
        for line in lines {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                ["atomic"] => atomic = true,
                ["idempotent", name] => idempotency = Some((key(name), key(&lines.join("\n")))),
                [kind, sku, quantity, ref options @ ..] => {
                    self.serial += 1;
                    movements.push(movement((kind, sku, quantity), options, self.serial));
                }
                _ => panic!("{line}"),
            }
        }
        let request = ApiRequest::Movements(Movements { atomic, movements });
        Command::Request { idempotency, request, token: None }
    }

    fn cursor(&self, channel: &str) -> String {
        let cursor = self.node.state.data().channels[channel].cursor;
        cursor.map_or("never polled\n".into(), |at| format!("polled through v{}\n", at - START))
    }

    fn reloads(&self) -> String {
        let reloads = self.node.state.data().reloads.iter();
        let told = reloads.map(|((channel, order), reload)| {
            format!("{channel} must fetch {order}, asked at {}\n", reload.requested)
        });
        told.collect()
    }
}

/// `take-back CHANNEL ORDER SKU sellable=1 damaged=1`
fn take_back(channel: &str, order: &str, sku: &str, units: &[&str]) -> Command {
    let [sellable, damaged] =
        ["sellable", "damaged"].map(|name| option(units, name).map_or(0, |n| n.parse().unwrap()));
    let goods = state::stock::returns::ReturnedGoods { sku: sku.into(), sellable, damaged };
    common::ask(state::command::ApiRequest::Return(OrderId::new(channel, order), goods))
}
