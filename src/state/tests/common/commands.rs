//! Random commands: sensible ones that mostly work, and wild ones that mostly fail.
//!
//! The strategies here make the frequent commands likely to succeed. [`derived`] adds every other command and fact.

use proptest::prelude::*;
use proptest::sample::select;
use state::allocation::policy::{Buffer, Each, Preorders, Weights};
use state::allocation::velocity::Measured;
use state::allocation::{Mode, Policy};
use state::channel::Definition;
use state::command::origin::{Lane, Origin};
use state::command::{
    ApiRequest, CheckReport, Command, Confirm, Delivery, Fact, HoldLine, ListingSpec,
    MovementRequest, Movements, Outcome, Segment, Settled, SkuSettings, StockCount, StockMove,
    UnitsToHold,
};
use state::ledger::MovementKind;
use state::limits::{DAY_MS, HOUR_MS, LEVEL_MAX, MINUTE_MS, QUANTITY_MAX, SECOND_MS};
use state::links::catalogue::Description;
use state::order::{LineImage, Removal};
use state::skus::SkuEdit;
use state::stock::escrow::events::{QuotaEvent, QuotaEventKind, QuotaReservation};
use state::stock::escrow::{Holder, QuotaGrant, Size};
use state::stock::reservation::ReservedLine;
use state::sync::edits::EditMode;
use state::{Millis, Stamp};

use super::derived::derived;
use super::fit::{fit, is_untrue};
use super::{Node, START, definition, key, policy};

pub const CHANNELS: [&str; 3] = ["ebay", "shop", "walmart"];
/// An Odoo, which gets only derived commands and facts.
pub const ERP: &str = "erp";
const SKUS: [&str; 3] = ["CUP", "MUG", "PEN"];
/// These SKUs, and one that may be a kit of them.
pub const KITS: [&str; 4] = ["CUP", "MUG", "PEN", "SET"];
pub const LOCATIONS: [&str; 2] = ["main", "outlet"];
pub const EDGE_UNITS: [i64; 8] =
    [0, -1, i64::MAX, i64::MIN, QUANTITY_MAX, QUANTITY_MAX + 1, LEVEL_MAX, -LEVEL_MAX];

/// The taste of commands: sensible, or anything that the types allow.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Taste {
    Sensible,
    Wild,
}

fn name(taste: Taste, sensible: &'static [&'static str]) -> BoxedStrategy<String> {
    let known = select(sensible).prop_map(String::from);
    match taste {
        Taste::Sensible => known.boxed(),
        Taste::Wild => prop_oneof![6 => known, 1 => Just(String::new()), 1 => ".{0,3}", 1 => Just("ü\0".repeat(999))].boxed(),
    }
}

fn units(taste: Taste) -> BoxedStrategy<i64> {
    match taste {
        Taste::Sensible => (1..9i64).boxed(),
        Taste::Wild => {
            prop_oneof![4 => 1..9i64, 3 => select(EDGE_UNITS.to_vec()), 1 => any::<i64>()].boxed()
        }
    }
}

fn number(taste: Taste) -> BoxedStrategy<u64> {
    match taste {
        Taste::Sensible => Just(0).boxed(),
        Taste::Wild => prop_oneof![4 => Just(0), 1 => Just(u64::MAX), 1 => any::<u64>()].boxed(),
    }
}

fn time(taste: Taste) -> BoxedStrategy<Millis> {
    let near = START - DAY_MS..START + DAY_MS;
    match taste {
        Taste::Sensible => near.boxed(),
        Taste::Wild => prop_oneof![4 => near, 1 => Just(u64::MAX), 1 => any::<u64>()].boxed(),
    }
}

/// The time between a command and the one before it.
fn pause(taste: Taste) -> BoxedStrategy<Millis> {
    let short = select(vec![0, 1, SECOND_MS, MINUTE_MS, HOUR_MS]);
    match taste {
        Taste::Sensible => prop_oneof![9 => short, 1 => Just(3 * DAY_MS)].boxed(),
        Taste::Wild => prop_oneof![9 => short, 1 => any::<u64>(), 1 => Just(u64::MAX)].boxed(),
    }
}

fn fact(taste: Taste) -> BoxedStrategy<Fact> {
    let sku = prop_oneof![5 => name(taste, &SKUS).prop_map(Some), 1 => Just(None)];
    let removal =
        select(vec![Removal::Cancelled, Removal::Returned, Removal::NoRestock, Removal::Fulfilled]);
    // A line keeps its SKU for good. Its number decides which, unless the payload names none.
    let parts = (
        name(taste, &["1", "2", "3"]),
        name(taste, &["1", "2"]),
        time(taste),
        units(taste),
        sku,
        removal,
        0..13u8,
    );
    let is_wild = matches!(taste, Taste::Wild);
    let others = parts.prop_map(move |(order, line, version, quantity, sku, removal, which)| {
        let sku = sku.as_deref();
        match which {
            0 => Fact::Dead { reason: "not understood".into(), body: b"{".to_vec() },
            7 if is_wild && removal == Removal::Cancelled => Fact::ReasonOmitted { order, version },
            9 if is_wild && removal != Removal::Fulfilled => {
                Fact::OutOfStock { order, version, lines: vec![(line, quantity)] }
            }
            6 if is_wild && removal != Removal::Fulfilled => {
                Fact::Written(state::command::StockWrite {
                    id: format!("{order} {version}"),
                    listing: line,
                    old: 3,
                    new: quantity,
                    origin: state::command::WriteOrigin::Person,
                    at: version,
                })
            }
            5..11 => other(which, (order, line), version, quantity, sku),
            1 | 2 => {
                let id = format!("{line} {quantity} {removal:?}");
                super::refund(&order, version, (&id, &line, sku), quantity, removal)
            }
            3 | 4 => super::image(&order, version, &[(&line, sku, quantity), ("9", sku, 1)]),
            // Half of the line is shipped, or all of it and half is back.
            _ => {
                let (fulfilled, returned) =
                    if which == 11 { (quantity / 2, 0) } else { (quantity, quantity / 2) };
                let sku = sku.map(Into::into);
                let line =
                    LineImage { id: line, sku, quantity, fulfilled, returned, listing: None };
                super::image_of(&order, version, which == 12, vec![line])
            }
        }
    });
    prop_oneof![4 => others, 1 => catalogue()].boxed()
}

/// A fact about a catalogue of few listings, whose ids are also those of mappings and order lines.
fn catalogue() -> impl Strategy<Value = Fact> {
    let ids = || select(vec!["1", "2", "CUP", "MUG"]);
    let more = select(vec![
        "",
        ",untracked",
        ",parent=1",
        ",parent=2",
        ",variant=v",
        ",barcode=4006381333931",
    ]);
    let texts = select(vec!["CUP", "MUG", "PEN", "mug", "NEW", ""]);
    (0..8u8, ids(), ids(), texts, more, 0..4u8).prop_map(|(which, id, other, text, more, v)| {
        super::catalogue::fact(&match which {
            0 => format!("deleted {id}"),
            1 => format!("asked {id}"),
            2 => "read".into(),
            3 => format!("page P v{v} {id}={text}{more} {other}=PEN"),
            _ => format!("product P{id} v{v} {id}={text}{more}").replace("=v", &format!("=v{id}")),
        })
    })
}

/// Facts that are neither images nor removals.
fn other(
    which: u8,
    (order, listing): (String, String),
    version: u64,
    quantity: i64,
    sku: Option<&str>,
) -> Fact {
    let sku = sku.map(String::from);
    match which {
        5 => Fact::Listed { listing, sku: sku.unwrap_or_default(), version },
        6 => Fact::Shown { listing, sku, location: None, quantity, version },
        7 => Fact::Reload { order, version },
        8 => Fact::Fetched { order, asked: version },
        9 => Fact::Polled { cursor: version },
        _ => Fact::Moved(StockMove {
            id: format!("{order} {version}"),
            kind: MovementKind::Receipt,
            listing: Some(listing),
            sku,
            quantity,
            location: None,
            to_location: None,
            reference: None,
            own_order: false,
            is_count: false,
            version,
        }),
    }
}

fn delivery(taste: Taste) -> impl Strategy<Value = Delivery> {
    let facts = proptest::collection::vec(fact(taste), 0..3);
    (0..40u32, name(taste, &CHANNELS), time(taste), facts).prop_map(|(id, channel, time, facts)| {
        super::delivery(&format!("d{id}"), &channel, time, facts)
    })
}

fn request(taste: Taste) -> impl Strategy<Value = MovementRequest> {
    let kinds = MovementKind::NAMES.map(|(_, kind)| kind).to_vec();
    let channel = prop_oneof![3 => Just(None), 1 => name(taste, &CHANNELS).prop_map(Some)];
    let parts = (0..60u32, select(kinds), name(taste, &SKUS), units(taste), channel);
    let places = (name(taste, &LOCATIONS), name(taste, &LOCATIONS), name(taste, &["PO-1", "PO-2"]));
    let count = proptest::option::weighted(0.2, (units(taste), 0..200u64));
    (parts, places, count).prop_map(|(parts, (location, to, reference), count)| {
        let (id, kind, sku, quantity, channel) = parts;
        let (kind, quantity) =
            if count.is_some() { (MovementKind::Adjustment, 0) } else { (kind, quantity) };
        let request = super::request(&format!("r{id}"), kind, &sku, quantity);
        let to_location = (kind == MovementKind::Transfer).then_some(to);
        let count = count.map(|(units, index)| StockCount { units, index });
        let reference = Some(reference);
        MovementRequest { location, to_location, channel, reference, count, ..request }
    })
}

/// Requests for reservations.
fn reservation(taste: Taste) -> BoxedStrategy<ApiRequest> {
    let id = || (0..9u32).prop_map(|id| format!("hold {id}"));
    let ttl = || match taste {
        Taste::Sensible => select(vec![SECOND_MS, MINUTE_MS, HOUR_MS]).boxed(),
        Taste::Wild => time(taste),
    };
    let line = (name(taste, &KITS), units(taste), proptest::option::of(name(taste, &LOCATIONS)));
    let line = line.prop_map(|(sku, quantity, location)| HoldLine { sku, quantity, location });
    let hold =
        (id(), proptest::collection::vec(line, 0..3), ttl()).prop_map(|(id, lines, ttl_ms)| {
            ApiRequest::Hold(UnitsToHold { id, lines, channel: None, ttl_ms, reference: None })
        });
    let part = proptest::collection::vec((name(taste, &KITS), units(taste)), 1..3);
    let confirm = (id(), proptest::option::of(part))
        .prop_map(|(id, lines)| ApiRequest::Confirm(Confirm { id, lines, reference: None }));
    prop_oneof![
        4 => hold,
        2 => confirm,
        1 => id().prop_map(ApiRequest::Release),
        1 => (id(), ttl()).prop_map(|(id, ttl_ms)| ApiRequest::Extend(id, ttl_ms)),
    ]
    .boxed()
}

/// Grants of quotas, and events that their holders report.
fn escrow(taste: Taste) -> BoxedStrategy<Command> {
    let holder = || (1..3u64, 1..3u64).prop_map(|(node, book)| Holder { node, book });
    let id = || (0..9u32).prop_map(|id| format!("hold {id}"));
    let place = || (name(taste, &SKUS), name(taste, &LOCATIONS), units(taste));
    let size = prop_oneof![units(taste).prop_map(Size::Units), any::<u8>().prop_map(Size::Percent)];
    let sized = (name(taste, &SKUS), size).prop_map(|(sku, size)| {
        let settings = SkuSettings { escrow: Some(size), ..SkuSettings::default() };
        Command::Map { sku, settings }
    });
    let grant = (holder(), place()).prop_map(|(holder, (sku, location, units))| {
        Command::Grant(vec![QuotaGrant { holder, sku, location, units }])
    });
    let line = place().prop_map(|(sku, location, held)| ReservedLine {
        sku,
        location,
        parts: Vec::new(),
        held,
        confirmed: 0,
    });
    let lines = proptest::collection::vec(line, 0..3);
    let held = (id(), lines, time(taste)).prop_map(|(id, lines, ttl_ms)| {
        QuotaEventKind::Held(QuotaReservation { id, lines, channel: None, ttl_ms, reference: None })
    });
    let sold = (id(), proptest::collection::vec(units(taste), 0..3))
        .prop_map(|(id, sold)| QuotaEventKind::Confirmed { id, sold, reference: None });
    let what = prop_oneof![
        1 => Just(QuotaEventKind::Opened),
        4 => held,
        3 => sold,
        1 => id().prop_map(QuotaEventKind::Released),
        2 => id().prop_map(QuotaEventKind::Expired),
        1 => (id(), time(taste)).prop_map(|(id, ttl_ms)| QuotaEventKind::Extended(id, ttl_ms)),
        2 => place().prop_map(|(sku, location, units)| QuotaEventKind::Returned { sku, location, units }),
    ];
    let told = (holder(), what, 0..60u64, time(taste)).prop_map(|(holder, what, serial, at)| {
        let idempotency = Some((key(&format!("i{serial}")), key("told")));
        let id = format!("{holder:?} {serial} {what:?}");
        let told = QuotaEvent { holder, serial, at, idempotency, what, token: None };
        let deliveries = vec![super::delivery(&id, "", at, vec![Fact::Escrow(told)])];
        let origin = Origin { node: holder.node, incarnation: 1 };
        Command::Segment(Segment {
            origin,
            lane: Lane::Urgent,
            sequence: 0,
            durable_ms: 0,
            deliveries,
        })
    });
    let destroyed = (1..3u64, proptest::option::of(1..3u64))
        .prop_map(|(node, keeping)| Command::Destroyed { node, keeping });
    prop_oneof![1 => sized, 3 => grant, 6 => told, 1 => destroyed].boxed()
}

/// Settings of a SKU, other than its listings.
fn settings(taste: Taste) -> BoxedStrategy<Command> {
    let components = proptest::collection::vec((name(taste, &KITS), units(taste)), 0..3);
    let wanted = (
        name(taste, &["SET", "PEN"]),
        proptest::option::of(components),
        proptest::option::of(units(taste)),
        proptest::option::of(units(taste)),
    );
    let settings = wanted.prop_map(|(sku, components, backorder, low_at)| {
        // Three in four of the kits have whole units.
        let each = if low_at.is_none() && backorder.is_some() {
            super::words::amount("0.75")
        } else {
            1.into()
        };
        let components =
            components.map(|all| all.into_iter().map(|(sku, units)| (sku, each * units)).collect());
        let settings = SkuSettings { components, backorder, low_at, ..SkuSettings::default() };
        Command::Map { sku, settings }
    });
    let links = select(vec![
        ("linking", "create"),
        ("linking", "manual"),
        ("unlink", "1"),
        ("unlink", "MUG"),
    ]);
    let links = (select(CHANNELS.to_vec()), links);
    let links =
        links.prop_map(|(channel, (verb, what))| super::catalogue::request(&[verb, channel, what]));
    prop_oneof![2 => settings, 1 => links].boxed()
}

/// Renames, merges, and edits of SKUs.
pub fn skus(taste: Taste) -> BoxedStrategy<Command> {
    let merge = (
        name(taste, &KITS),
        name(taste, &["CUP", "MUG", "PEN", "SET", "NEW", "NEW"]),
        any::<bool>(),
    );
    let merge =
        merge.prop_map(|(from, into, is_rename)| super::skus::merge(&from, &into, is_rename));
    let edit = (
        name(taste, &KITS),
        proptest::option::of(name(taste, &["01", "1", "2", ""])),
        any::<[Option<bool>; 2]>(),
    );
    let edit = edit.prop_map(|(sku, barcode, [is_stockless, is_archived])| {
        let description = Description { barcode, ..Description::default() };
        super::skus::edit(
            &sku,
            SkuEdit { description, is_stockless, is_archived, ..SkuEdit::default() },
        )
    });
    prop_oneof![3 => merge, 1 => edit].boxed()
}

fn report((checkpoint, node): (u64, u64)) -> Command {
    let (digests, chain) = (std::collections::BTreeMap::new(), [0; 32]);
    let report = CheckReport { digests, chain, movements: 0, error: None };
    Command::Report { checkpoint, node, report }
}

/// Policies, rebalances and measurements.
fn shares(taste: Taste) -> BoxedStrategy<Command> {
    let weights = || prop_oneof![any::<[u32; 3]>(), [0..9u32, 0..9u32, 1..9u32]];
    let mode = || select(vec![Mode::Shared, Mode::Split, Mode::Split]);
    let numbers = (units(taste), units(taste), any::<u32>(), 0..1_100_000_u32);
    let put = (mode(), weights(), numbers, 0..8u8).prop_map(|(mode, w, numbers, which)| {
        let weights = [0, 1, 2].map(|n| (CHANNELS[n], w[n]));
        let (units, bound, part, low) = numbers;
        let policy = policy(mode, &weights, &[("shop", units)]);
        let bounds = Policy { low_share: Some(low), max: Each::All(bound), ..policy.clone() };
        super::put_policies(vec![match which {
            0 => policy,
            1 => Policy { preorders: Each::All(Preorders::Incoming(low)), ..policy },
            2 => Policy { preorders: Each::All(Preorders::Units(bound)), ..policy },
            3 => Policy { weights: Weights::Velocity, floor: Some(part), ..policy },
            4 => Policy { weights: Weights::Velocity, cap: Some(low), ..policy },
            5 => Policy { buffers: Each::All(Buffer::Part(part)), ..bounds },
            6 => Policy { buffers: Each::All(Buffer::Auto), end_at: Each::All(bound), ..policy },
            _ => bounds,
        }])
    });
    let measured = (name(taste, &CHANNELS), name(taste, &SKUS), time(taste), units(taste));
    let measured = (measured, 0..9u64, number(taste)).prop_map(|(of, until, velocity)| {
        let (channel, sku, at, buffer) = of;
        let velocity = velocity.max(until * 1_000_000);
        Command::Measured(vec![Measured { channel, sku, velocity, at, until, buffer }])
    });
    let rebalance = proptest::option::of(proptest::collection::vec(name(taste, &KITS), 0..3));
    let removed = (name(taste, &CHANNELS), any::<bool>())
        .prop_map(|(channel, abandon)| Command::RemoveChannel { channel, abandon });
    let lagged = (name(taste, &CHANNELS), time(taste))
        .prop_map(|(channel, lag)| Command::Lagged { node: 1, lags: [(channel, (lag, 9))].into() });
    prop_oneof![
        8 => put,
        4 => measured,
        4 => rebalance.prop_map(Command::Rebalance),
        1 => removed,
        1 => lagged,
    ]
    .boxed()
}

/// Commands of the owners of channels.
fn pushes(taste: Taste) -> BoxedStrategy<Command> {
    let channel = || name(taste, &CHANNELS);
    // A further listing has its own name.
    let sku = || {
        let slot = select(vec!["", "", "\u{1f}2", "\u{1f}3"]);
        (name(taste, &SKUS), slot).prop_map(|(sku, slot)| sku + slot)
    };
    let settled = prop_oneof![
        3 => Just(Settled::Confirmed),
        3 => units(taste).prop_map(Settled::Observed),
        1 => Just(Settled::Refused),
        1 => Just(Settled::Failed("gone".into())),
    ];
    let numbers = || (number(taste), number(taste), number(taste));
    let settle = (channel(), sku(), numbers(), settled).prop_map(
        |(channel, sku, (epoch, intent, revision), result)| {
            let listing = format!("{channel}/{sku}");
            let outcomes = vec![Outcome { sku, listing, revision, result }];
            Command::Settle { channel, epoch, lane: Lane::Urgent, intent, calls: 1, outcomes }
        },
    );
    let lane = || select(vec![Lane::Urgent, Lane::Normal]);
    let intend = (channel(), number(taste), lane(), proptest::collection::vec(sku(), 0..4));
    let intend = intend.prop_map(|(channel, epoch, lane, skus)| Command::Intend {
        channel,
        epoch,
        lane,
        skus,
    });
    let epoch = || (channel(), number(taste));
    let owned = prop_oneof![
        (epoch(), number(taste)).prop_map(|((channel, epoch), calls)| Command::Renew {
            channel,
            epoch,
            calls
        }),
        epoch().prop_map(|(channel, epoch)| Command::Release { channel, epoch }),
        (channel(), proptest::option::of(time(taste))).prop_map(|(channel, for_ms)| {
            Command::Pause { channel, reason: "asked".into(), for_ms }
        }),
        (channel(), any::<bool>()).prop_map(|(channel, owner)| Command::Resume { channel, owner }),
        (channel(), proptest::option::of(sku())).prop_map(|(channel, sku)| Command::PushNow {
            channel,
            sku,
            release_through: None
        }),
        (channel(), time(taste))
            .prop_map(|(channel, unknown_for)| Command::Reconcile { channel, unknown_for }),
        (1..8_u64, any::<bool>()).prop_map(|(drift, accept)| Command::Decide { drift, accept }),
    ];
    prop_oneof![8 => intend, 8 => settle, 1 => owned].boxed()
}

fn put_channel(taste: Taste) -> impl Strategy<Value = Command> {
    let sum = proptest::collection::vec(name(taste, &LOCATIONS), 0..3);
    (name(taste, &CHANNELS), number(taste), any::<[bool; 5]>(), sum, derived(taste)).prop_map(
        |(name, window, is, sells_from, edits)| {
            let definition = definition("main");
            let dedup_window_ms = definition.dedup_window_ms.saturating_add(window);
            let [pushes, compares, shadow, is_erp, is_rare] = is;
            let kind = if is_erp && is_rare { "odoo".into() } else { definition.kind };
            let definition = Definition {
                kind,
                dedup_window_ms,
                pushes,
                compares,
                shadow,
                sells_from,
                edits,
                ..definition
            };
            Command::PutChannel { name, definition }
        },
    )
}

/// Any command. Those with many forms come more often.
fn derived_command(taste: Taste) -> BoxedStrategy<Command> {
    let event = |channel: &str, fact: Fact| {
        let delivery = super::delivery(&format!("{fact:?}"), channel, START, vec![fact]);
        Command::Segment(super::segment(1, 0, vec![delivery]))
    };
    let channel = || select([&CHANNELS[..], &[ERP]].concat());
    prop_oneof![
        8 => derived(taste),
        4 => (channel(), derived(taste)).prop_map(move |(channel, fact)| event(channel, fact)),
        2 => derived(taste).prop_map(move |fact| event(ERP, Fact::Erp(fact))),
        1 => (0..30).prop_map(move |units| {
            let row = format!("MUG*{units}");
            event(ERP, super::erp::free(Millis::MAX, &row, &[&format!("free={}", units / 2)]))
        }),
        1 => any::<bool>().prop_map(|accept| Command::Decide { drift: 0, accept }),
        2 => derived(taste).prop_map(super::ask),
        4 => derived(taste).prop_map(|step| Command::Change { step, token: None }),
        1 => (channel(), derived(taste))
            .prop_map(|(channel, event)| Command::Connection { channel: channel.into(), event }),
        1 => (channel(), derived(taste))
            .prop_map(|(channel, request)| Command::Checkout { channel: channel.into(), request }),
    ]
    .boxed()
}

fn command(taste: Taste) -> BoxedStrategy<Command> {
    let channel = || name(taste, &CHANNELS);
    let sku = || name(taste, &SKUS);
    let lane = select(vec![Lane::Urgent, Lane::Normal]);
    let deliveries = proptest::collection::vec(delivery(taste), 0..4);
    let segment = (1..3u64, 1..11u64, lane, number(taste), deliveries).prop_map(
        |(node, incarnation, lane, sequence, deliveries)| {
            let origin = Origin { node, incarnation };
            Command::Segment(Segment { origin, lane, sequence, durable_ms: 0, deliveries })
        },
    );
    let asked = proptest::collection::vec(request(taste), 0..5);
    let movements = (any::<bool>(), proptest::option::of(0..9u32), asked).prop_map(
        |(atomic, idempotency, movements)| {
            let idempotency =
                idempotency.map(|n| (key(&format!("i{n}")), key(&format!("{}", n % 3))));
            let request = ApiRequest::Movements(Movements { atomic, movements });
            Command::Request { idempotency, request, token: None }
        },
    );
    let map = (sku(), 0..8usize).prop_map(|(sku, which)| {
        let named: Vec<&str> =
            (0..3).filter(|n| which >> n & 1 == 1).map(|n| CHANNELS[n]).collect();
        super::map(&sku, &named)
    });
    // Several rows are several listings on one channel.
    let ids = proptest::collection::vec(name(taste, &["1", "2", "3"]), 1..4);
    let list = (sku(), channel(), ids).prop_map(|(sku, channel, ids)| {
        let spec = |id| ListingSpec { id, ..ListingSpec::default() };
        Command::List(ids.into_iter().map(|id| (sku.clone(), channel.clone(), spec(id))).collect())
    });
    let further = (sku(), channel(), proptest::sample::subsequence(vec!["4", "5", "6"], 0..4));
    let further = further.prop_map(|(sku, channel, ids)| {
        let spec = |id: &str| ListingSpec { id: id.into(), ..ListingSpec::default() };
        let more = Some([(channel, ids.into_iter().map(spec).collect())].into());
        Command::Map { sku, settings: SkuSettings { more, ..SkuSettings::default() } }
    });
    prop_oneof![
        30 => derived_command(taste),
        6 => segment,
        4 => movements,
        2 => put_channel(taste),
        2 => shares(taste),
        2 => map,
        2 => list,
        1 => further,
        1 => (channel(), 1..3u64).prop_map(|(channel, node)| Command::Claim { channel, node }),
        8 => pushes(taste),
        1 => Just(Command::Tick),
        4 => reservation(taste).prop_map(super::ask),
        1 => settings(taste),
        3 => skus(taste),
        5 => escrow(taste),
        1 => proptest::collection::vec(name(taste, &LOCATIONS), 0..3).prop_map(Command::PutLocations),
        1 => prop_oneof![Just(Command::Checkpoint), (0..200u64, 1..4u64).prop_map(report)],
    ]
    .boxed()
}

/// Readings that find an edit, so that there is a drift to decide.
fn edit_in_shop(channel: &str) -> [(Millis, Command); 4] {
    let read = |units| super::settle(channel, (0, 0), "MUG", 0, Settled::Observed(units));
    [(0, read(2)), (HOUR_MS, read(30)), (HOUR_MS, read(30)), (HOUR_MS, Command::Tick)]
}

/// Commands with the pauses before them. The first books opening stock, without which nearly all holds are refused.
pub fn commands(taste: Taste, most: usize) -> impl Strategy<Value = Vec<(Millis, Command)>> {
    let stocked = proptest::sample::subsequence(SKUS.to_vec(), 1..=SKUS.len());
    let later = proptest::collection::vec((pause(taste), command(taste)), 1..most);
    let edited = proptest::option::of(select(CHANNELS.to_vec()));
    (stocked, 1..40i64, edited, later).prop_map(|(stocked, units, edited, later)| {
        let receipt = |sku| super::request(sku, MovementKind::Receipt, sku, units);
        let opening = super::movements(stocked.into_iter().map(receipt).collect());
        [(0, opening)]
            .into_iter()
            .chain(edited.into_iter().flat_map(edit_in_shop))
            .chain(later)
            .collect()
    })
}

/// A node with channels, ready for random commands.
pub fn node() -> Node {
    let mut node = Node::started();
    let modes = [EditMode::Overwrite, EditMode::Accept, EditMode::Ask];
    let shops = CHANNELS.into_iter().zip(modes);
    let shops =
        shops.map(|(name, edits)| (name.into(), Definition { edits, ..definition("main") }));
    let erp = Definition { pushes: false, ..Definition::new("odoo", "outlet") };
    let channels = shops.chain([(ERP.into(), erp)]).collect();
    node.apply(Command::Seed {
        channels,
        policies: vec![policy(Mode::Split, &[], &[])],
        locations: Vec::new(),
    });
    for channel in CHANNELS {
        node.apply(Command::Claim { channel: channel.into(), node: 1 });
    }
    node.apply(super::map("MUG", &CHANNELS));
    node
}

/// Fits commands to a node and applies them, and regularly checks what must hold of any state.
pub fn run(node: &mut Node, commands: Vec<(Millis, Command)>) -> Result<(), TestCaseError> {
    for (n, (pause, command)) in commands.into_iter().enumerate() {
        node.now = node.now.saturating_add(pause);
        let command = fit(node, command);
        if is_untrue(&command) {
            // It must still not panic.
            node.state.clone().apply(Stamp { index: node.index + 1, now: node.now }, command);
        } else {
            node.apply(command);
        }
        if n % 8 == 0 {
            node.check().map_err(TestCaseError::fail)?;
        }
    }
    node.check().map_err(TestCaseError::fail)
}

/// A state that is made from a log alone.
pub fn replayed(log: &[(Stamp, Command)]) -> state::State {
    let mut state = state::State::current();
    for (stamp, command) in log {
        state.apply(*stamp, command.clone());
    }
    state
}
