//! The words of scripts.

use std::collections::BTreeMap;

use state::allocation::policy::{Buffer, Each, Preorders, Weights};
use state::allocation::{Mode, Policy};
use state::command::origin::Lane;
use state::command::{
    ApiRequest, AssignedUnits, CloseOrder, Command, Confirm, Fact, HoldLine, ListingSpec,
    MovementRequest, SkuSettings, StockCount, StockMove, UnitsToHold,
};
use state::ledger::MovementKind;
use state::limits::{DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS};
use state::locations::{MirrorFact, MirroredLevel};
use state::order::{CloseAs, LineImage, OrderTraits, OriginalNumber, Removal};
use state::stock::escrow::events::{QuotaEventKind, QuotaReservation};
use state::stock::escrow::{Holder, Size};
use state::stock::reservation::ReservedLine;
use state::sync::held::{UnpaidLine, UnpaidOrder};
use state::{Amount, Millis};

use super::{START, definition, image_of, refund, request};

pub fn option<'a>(options: &[&'a str], name: &str) -> Option<&'a str> {
    options.iter().find_map(|option| option.strip_prefix(name)?.strip_prefix('='))
}

pub fn number(word: &str) -> u64 {
    word.parse().unwrap()
}

pub fn duration(word: &str) -> Millis {
    let (count, unit) = word.split_at(word.len() - 1);
    let unit = match unit {
        "s" => SECOND_MS,
        "m" => MINUTE_MS,
        "h" => HOUR_MS,
        _ => DAY_MS,
    };
    number(count) * unit
}

/// `ebay=20-2` is a weight of 20 and a buffer of 2, which may also be `5%` or `auto`. With `velocity`, weights are the
/// measured sales. `min:3`, `max:20`, `end:1`, `floor:10%`, `cap:60%` and `low:25%` apply to all channels.
pub fn policy_of(mode: &str, parts: &[&str]) -> Policy {
    let mode = if mode == "split" { Mode::Split } else { Mode::Shared };
    let mut policy = Policy { mode, sku: "*".into(), ..Policy::default() };
    let (mut weights, mut buffers) = (BTreeMap::new(), BTreeMap::new());
    let percent = |text: &str| text.strip_suffix('%').map(|n| 10_000 * n.parse::<u32>().unwrap());
    for part in parts {
        if let Some((name, value)) = part.split_once(':') {
            match name {
                "sku" => policy.sku = value.into(),
                "min" => policy.min = Each::All(value.parse().unwrap()),
                "max" => policy.max = Each::All(value.parse().unwrap()),
                "end" => policy.end_at = Each::All(value.parse().unwrap()),
                "floor" => policy.floor = percent(value),
                "cap" => policy.cap = percent(value),
                "ahead" => {
                    let units = || Preorders::Units(value.parse().unwrap());
                    policy.preorders =
                        Each::All(percent(value).map_or_else(units, Preorders::Incoming));
                }
                "low" => policy.low_share = percent(value),
                _ => panic!("{part}"),
            }
            continue;
        }
        let Some((name, numbers)) = part.split_once('=') else {
            policy.weights = Weights::Velocity;
            continue;
        };
        let (weight, buffer) = numbers.split_once('-').unwrap_or((numbers, "0"));
        weights.insert(name.to_string(), weight.parse().unwrap_or(0));
        let buffer = match (buffer, percent(buffer)) {
            ("auto", _) => Buffer::Auto,
            (_, Some(part)) => Buffer::Part(part),
            (units, None) => Buffer::Units(units.parse().unwrap()),
        };
        buffers.insert(name.to_string(), buffer);
    }
    if policy.weights != Weights::Velocity {
        policy.weights = Weights::Fixed(weights);
    }
    Policy { buffers: Each::Named(buffers), ..policy }
}

/// `L1=MUG*2`: the line, the SKU or `?`, and the units.
pub fn line(word: &str) -> (&str, Option<&str>, i64) {
    let (line, rest) = word.split_once('=').unwrap();
    let (sku, quantity) = rest.split_once('*').unwrap();
    (line, Some(sku).filter(|sku| *sku != "?"), quantity.parse().unwrap())
}

/// `L1=?variant-1*2+shipped:1+returned:1`: a line of an image. After `?` stands the listing that it names instead of a
/// SKU.
pub fn image_line(word: &str) -> LineImage {
    let mut parts = word.split('+');
    let (id, sku, quantity) = line(parts.next().unwrap());
    let (sku, listing) = sku.map_or(("", ""), |sku| sku.split_once('?').unwrap_or((sku, "")));
    let [sku, listing] = [sku, listing].map(|text| (!text.is_empty()).then(|| text.to_string()));
    let mut line = LineImage { id: id.into(), listing, sku, quantity, ..LineImage::default() };
    for part in parts {
        let (what, units) = part.split_once(':').unwrap();
        let place = if what == "shipped" { &mut line.fulfilled } else { &mut line.returned };
        *place = units.parse().unwrap();
    }
    line
}

/// A listing with its settings: `variant_id=v-1`.
pub fn spec(id: &str, settings: &[&str]) -> ListingSpec {
    let setting = |word: &&str| word.split_once('=').map(|(key, value)| (key.into(), value.into()));
    ListingSpec { id: id.into(), settings: settings.iter().filter_map(setting).collect() }
}

/// `v2` is two milliseconds after the beginning, `v16m` is 16 minutes after it, and `v-30d` is 30 days before it.
pub fn version(word: &str) -> Millis {
    let word = word.trim_start_matches('v');
    let ms = |word: &str| {
        if word.ends_with(char::is_alphabetic) { duration(word) } else { number(word) }
    };
    word.strip_prefix('-').map_or_else(|| START + ms(word), |before| START - ms(before))
}

/// `fulfilled NUMBER`, or `mirror PLACE v1s MUG*5`.
fn mirrored(text: &str) -> MirrorFact {
    let words: Vec<&str> = text.split_whitespace().collect();
    if words[0] == "fulfilled" {
        return MirrorFact::Fulfilled(words[1].into());
    }
    let rows = words[3..].iter().map(|word| units_of(word));
    let rows = rows.map(|(sku, free)| MirroredLevel { sku, free }).collect();
    MirrorFact::Levels { place: words[1].into(), read_at: version(words[2]), rows, unlinked: 0 }
}

/// A line of a delivery.
pub fn fact(text: &str) -> Fact {
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        [how @ ("order" | "whole"), order, v, ref lines @ ..] => {
            let lines = lines.iter().map(|word| image_line(word)).collect();
            image_of(order, version(v), how == "whole", lines)
        }
        ["fulfilled" | "mirror", ..] => Fact::Mirror(mirrored(text)),
        ["untracked" | "placed", order, ref rest @ ..] => with_traits(order, rest),
        ["undeducted", order, v, ref lines @ ..] => undeducted(order, version(v), lines),
        ["unshipped", order, v, part] => unshipped(order, version(v), part),
        ["copy", order, v, of, ref lines @ ..] => copy(order, version(v), of, lines),
        ["refund", order, v, id, part, how] => {
            let removal = match how {
                "cancelled" => Removal::Cancelled,
                "returned" => Removal::Returned,
                "shipped" => Removal::Fulfilled,
                _ => Removal::NoRestock,
            };
            let (line, sku, quantity) = line(part);
            refund(order, version(v), (id, line, sku), quantity, removal)
        }
        ["listed", listing, sku, v] => {
            Fact::Listed { listing: listing.into(), sku: sku.into(), version: version(v) }
        }
        ["shown", listing, quantity, v, ref location @ ..] => Fact::Shown {
            listing: listing.into(),
            sku: None,
            location: location.first().map(|place| place.trim_start_matches('@').into()),
            quantity: quantity.parse().unwrap(),
            version: version(v),
        },
        ["moved", id, kind, listing, quantity, v, ref options @ ..] => Fact::Moved(StockMove {
            id: id.into(),
            kind: MovementKind::NAMES.iter().find(|(name, _)| *name == kind).unwrap().1,
            listing: Some(listing.into()),
            sku: None,
            quantity: quantity.parse().unwrap(),
            location: options.iter().find_map(|option| option.strip_prefix('@')).map(Into::into),
            to_location: option(options, "to").map(Into::into),
            reference: option(options, "ref").map(Into::into),
            own_order: options.contains(&"own"),
            version: version(v),
            is_count: options.contains(&"count"),
        }),
        ["sale", order, v, ref words @ ..] => super::erp::sale(order, version(v), words),
        ["on-hand", began, ref rows @ ..] => super::erp::on_hand(version(began), rows),
        ["free", began, row, ref words @ ..] => super::erp::free(version(began), row, words),
        ["rounded", id, sku] => super::erp::rounded(id, sku),
        ["unreported", sku] => super::erp::unreported(sku),
        ["delivers"] => Fact::Erp(state::erp::ErpFact::Delivers(true)),
        ["places", ref places @ ..] => {
            let places = places.iter().filter_map(|word| word.split_once('='));
            Fact::Places(places.map(|(id, place)| (id.replace('_', " "), place.into())).collect())
        }
        ["assigned", order, v, ref units @ ..] => Fact::Assigned {
            order: order.into(),
            version: version(v),
            units: units.iter().map(|word| assigned(word)).collect(),
        },
        ["unpaid", order, v, ref lines @ ..] => unpaid(order, version(v), lines),
        ["unplaced", order] => Fact::Unplaced { order: order.into() },
        ["reload", order, v] => Fact::Reload { order: order.into(), version: version(v) },
        ["fetched", order, asked] => Fact::Fetched { order: order.into(), asked: number(asked) },
        ["polled", v] => Fact::Polled { cursor: version(v) },
        ["unreadable", ref reason @ ..] => {
            Fact::Dead { reason: reason.join(" "), body: b"{".to_vec() }
        }
        _ => super::catalogue::fact(text),
    }
}

fn unpaid(order: &str, version: u64, lines: &[&str]) -> Fact {
    let lines = lines.iter().map(|word| {
        let LineImage { listing, sku, quantity, .. } = image_line(word);
        UnpaidLine { listing, sku, quantity }
    });
    Fact::Held(UnpaidOrder {
        order: order.into(),
        version,
        for_ms: HOUR_MS,
        lines: lines.collect(),
    })
}

/// The image of an order that names the number of another: `of=NUMBER`.
fn copy(order: &str, version: u64, of: &str, lines: &[&str]) -> Fact {
    let number = option(&[of], "of").unwrap().into();
    let originals = vec![OriginalNumber { number, source: String::new() }];
    let traits = OrderTraits { originals, ..OrderTraits::default() }.boxed();
    let lines = lines.iter().map(|word| image_line(word)).collect();
    Fact::Image { order: order.into(), version, whole: true, lines, traits }
}

/// A person closes an order.
pub fn close(channel: &str, order: &str, outcome: &str) -> Command {
    let (_, outcome) = CloseAs::NAMES.into_iter().find(|(name, _)| *name == outcome).unwrap();
    super::ask(ApiRequest::CloseOrder(CloseOrder {
        channel: channel.into(),
        order: order.into(),
        outcome,
    }))
}

/// `L1=2*3`: three units of a line are shipped from the place 2.
fn assigned(word: &str) -> AssignedUnits {
    let (line, rest) = word.split_once('=').unwrap();
    let (place, units) = rest.split_once('*').unwrap();
    AssignedUnits { line: line.into(), place: place.into(), units: units.parse().unwrap() }
}

pub fn movement(
    (kind, sku, quantity): (&str, &str, &str),
    options: &[&str],
    serial: u64,
) -> MovementRequest {
    let (_, kind): (_, MovementKind) =
        *MovementKind::NAMES.iter().find(|(name, _)| *name == kind).unwrap();
    let id = option(options, "id").map_or_else(|| format!("movement {serial}"), String::from);
    let place = options.iter().find_map(|option| option.strip_prefix('@')).unwrap_or("main");
    // `=7` is a count of 7.
    let counted = quantity.strip_prefix('=').map(|units| units.parse().unwrap());
    let index = option(options, "as-of").map_or(0, number);
    let quantity = if counted.is_some() { 0 } else { quantity.parse().unwrap() };
    MovementRequest {
        count: counted.map(|units| StockCount { units, index }),
        location: place.into(),
        to_location: option(options, "to").map(Into::into),
        channel: option(options, "channel").map(Into::into),
        reference: option(options, "ref").map(Into::into),
        ..request(&id, kind, sku, quantity)
    }
}

/// `MUG*2`.
pub fn units_of(word: &str) -> (String, i64) {
    let (sku, units) = word.split_once('*').unwrap();
    (sku.into(), units.parse().unwrap())
}

/// `2` or `2.25`.
pub fn amount(text: &str) -> Amount {
    let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
    let thousandths: i128 = format!("{whole}{decimals:0<3}").parse().unwrap();
    Amount::from_ticks(thousandths * Amount::TICKS / 1_000)
}

/// `FLOUR*2.25`.
pub fn amount_of(word: &str) -> (String, Amount) {
    let (sku, units) = word.split_once('*').unwrap();
    (sku.into(), amount(units))
}

/// `MUG*2@main`.
pub fn place_of(word: &str) -> (String, String, i64) {
    let (units, location) = word.split_once('@').unwrap_or((word, "main"));
    let (sku, units) = units_of(units);
    (sku, location.into(), units)
}

/// `1.7`: node 1, with the journal 7 on its disk.
pub fn holder(word: &str) -> Holder {
    let (node, book) = word.split_once('.').unwrap();
    Holder { node: number(node), book: number(book) }
}

/// `opened`, `held R1 MUG*2@main for=10m`, `sold R1 1 0`, `released R1`, `expired R1`, `extended R1 20m`,
/// `returned MUG*2@main`.
pub fn what(words: &[&str]) -> QuotaEventKind {
    let id = || words[1].to_string();
    match words[0] {
        "opened" => QuotaEventKind::Opened,
        "held" => {
            let lines = words[2..].iter().filter(|word| word.contains('*')).map(|word| {
                let (sku, location, held) = place_of(word);
                ReservedLine { sku, location, parts: Vec::new(), held, confirmed: 0 }
            });
            QuotaEventKind::Held(QuotaReservation {
                id: id(),
                lines: lines.collect(),
                channel: option(words, "channel").map(Into::into),
                ttl_ms: duration(option(words, "for").unwrap_or("10m")),
                reference: None,
            })
        }
        "sold" => {
            let sold = words[2..].iter().filter_map(|word| word.parse().ok()).collect();
            QuotaEventKind::Confirmed { id: id(), sold, reference: None }
        }
        "released" => QuotaEventKind::Released(id()),
        "expired" => QuotaEventKind::Expired(id()),
        "extended" => QuotaEventKind::Extended(id(), duration(words[2])),
        "returned" => {
            let (sku, location, units) = place_of(words[1]);
            QuotaEventKind::Returned { sku, location, units }
        }
        other => panic!("{other}"),
    }
}

/// `max=10`, `percent=20`.
pub fn size(words: &[&str]) -> Size {
    let units = option(words, "max").map(|units| Size::Units(units.parse().unwrap()));
    let percent = || Size::Percent(option(words, "percent").unwrap().parse().unwrap());
    units.unwrap_or_else(percent)
}

/// `reserve R1 MUG*2 CUP*1@outlet for=10m`, `sell R1`, `sell R1 MUG*1`, `release R1`, `extend R1 10m`.
pub fn reservation(what: &str, rest: &[&str]) -> ApiRequest {
    let id: String = rest[0].into();
    let parts = || rest[1..].iter().filter(|word| word.contains('*'));
    match what {
        "reserve" => {
            let lines = parts().map(|word| {
                let (units, location) =
                    word.split_once('@').map_or((*word, None), |(u, l)| (u, Some(l)));
                let (sku, quantity) = units_of(units);
                HoldLine { sku, quantity, location: location.map(Into::into) }
            });
            let ttl_ms = duration(option(rest, "for").unwrap_or("10m"));
            let reference = option(rest, "ref").map(Into::into);
            let channel = option(rest, "channel").map(Into::into);
            ApiRequest::Hold(UnitsToHold { id, lines: lines.collect(), channel, ttl_ms, reference })
        }
        "sell" => {
            let lines: Vec<_> = parts().map(|word| units_of(word)).collect();
            let lines = (!lines.is_empty()).then_some(lines);
            ApiRequest::Confirm(Confirm {
                id,
                lines,
                reference: option(rest, "ref").map(Into::into),
            })
        }
        "release" => ApiRequest::Release(id),
        _ => ApiRequest::Extend(id, duration(rest[1])),
    }
}

/// `ebay shop=another-id abandon`: all listings of a SKU.
pub fn mapping(sku: &str, words: &[&str]) -> Command {
    let listed = words.iter().filter(|word| **word != "abandon").map(|word| {
        let (channel, id) = word.split_once('=').unwrap_or((word, ""));
        let id = if id.is_empty() { format!("{channel}/{sku}") } else { id.into() };
        (channel.into(), ListingSpec { id, ..ListingSpec::default() })
    });
    let listings = Some(listed.collect());
    let abandon = words.contains(&"abandon");
    let settings = SkuSettings { listings, abandon, ..SkuSettings::default() };
    Command::Map { sku: sku.into(), settings }
}

pub fn defined(location: &str, more: &[&str]) -> state::channel::Definition {
    let pushes = !more.contains(&"silent");
    state::channel::Definition {
        pushes,
        fetches: pushes,
        shadow: more.contains(&"shadow"),
        home: option(more, "home").map(number),
        kind: option(more, "kind").unwrap_or("generic").into(),
        sells_from: option(more, "from")
            .map(|sum| sum.split('+').map(Into::into).collect())
            .unwrap_or_default(),
        settings: option(more, "url")
            .map(|url| ("base_url".into(), url.into()))
            .into_iter()
            .collect(),
        ..definition(location)
    }
}

pub fn lane_of(options: &[&str]) -> Lane {
    if option(options, "lane") == Some("normal") { Lane::Normal } else { Lane::Urgent }
}

/// Carries out a step of an intent as the owner of a channel, and returns the outcomes that it reports. The channel
/// compares: if it shows more than expected, it refuses the push. If it shows fewer units, the push is lowered by as
/// many.
pub fn carried_out(step: &str, shown: &mut i64) -> Option<(String, Vec<(&'static str, String)>)> {
    let words: Vec<&str> = step.split_whitespace().collect();
    let before = *shown;
    let observed = ("observe", before.to_string());
    let (from, to): (i64, i64) = match words[..] {
        ["read", ..] => return Some((format!("read: {before}"), vec![observed])),
        ["push", _, "from", from, "to", to] => (from.parse().unwrap(), to.parse().unwrap()),
        _ => return None,
    };
    if before > from {
        return Some((format!("read: {before}"), vec![("refuse", String::new()), observed]));
    }
    *shown = (to + before - from).max(0);
    let follows = before < from;
    let units = if follows { format!("{before} {shown}") } else { String::new() };
    let outcome = (if follows { "follow" } else { "confirm" }, units);
    Some((format!("pushed: from {before} to {shown}"), vec![outcome]))
}

/// An order with an untracked line, or one that says when it was placed.
fn with_traits(order: &str, words: &[&str]) -> Fact {
    let [placed @ .., v, line] = words else { panic!("{words:?}") };
    let (mut traits, mut lines) = (OrderTraits::default(), vec![image_line(line)]);
    match placed.first() {
        Some(placed) => traits.placed = version(placed),
        None => traits.untracked = std::mem::take(&mut lines),
    }
    Fact::Image {
        order: order.into(),
        version: version(v),
        whole: false,
        lines,
        traits: traits.boxed(),
    }
}

/// A whole order whose last line the shop has not deducted.
fn undeducted(order: &str, version: u64, words: &[&str]) -> Fact {
    let lines: Vec<_> = words.iter().map(|word| image_line(word)).collect();
    let undeducted = vec![lines.last().unwrap().id.clone()];
    let traits = OrderTraits { undeducted, ..OrderTraits::default() }.boxed();
    Fact::Image { order: order.into(), version, whole: true, lines, traits }
}

/// A whole order whose returned units never left.
fn unshipped(order: &str, version: u64, line: &str) -> Fact {
    let traits = OrderTraits { has_unshipped_returns: true, ..OrderTraits::default() }.boxed();
    Fact::Image { order: order.into(), version, whole: true, lines: vec![image_line(line)], traits }
}
