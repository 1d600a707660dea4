//! The words of scripts about an ERP. It calls a product by its SKU.

use std::fmt::Write as _;

use state::command::Fact;
use state::erp::{
    DatabaseEvent, DatabaseStage, DeliveryLine, DeliveryReport, ErpFact, ErpImage, ErpOrder,
    ErpOrigin, FreeStock, LineLocation, LineRemainders, OnHand, OpenMove, OrderMove, OrderedAmount,
};
use state::order::{LineImage, OrderId, OrderTraits, OriginalNumber};
use state::{Amount, Data, Millis};

use super::words::{amount, amount_of, image_line, option, place_of};

/// `MUG*20 CUP*3@outlet`: the quantities of a poll.
pub fn on_hand(began: Millis, rows: &[&str]) -> Fact {
    let rows = rows.iter().map(|word| {
        let (sku, location, units) = place_of(word);
        OnHand { listing: sku.clone(), sku: Some(sku), location, units: units.into(), free: None }
    });
    Fact::Erp(ErpFact::OnHand { began, rows: rows.collect() })
}

/// One row of a poll with its free units: `MUG*20 free=5 expired=2 archived=1`. `held:M1=MO1*3` is a reservation with its id
/// and its reference, and `due:M2=PO*30` an expected receipt. `ordered=2.5` is the reservation of an order.
/// `promised:M3=OUT1*4` is unreserved demand, and `changing` marks a reading that crossed a movement.
pub fn free(began: Millis, row: &str, words: &[&str]) -> Fact {
    let number = |name| option(words, name).map_or(Amount::ZERO, amount);
    let moves = |kind| {
        let all = words.iter().filter_map(|word| word.strip_prefix(kind)?.split_once('='));
        let open = all.map(|(id, units)| {
            let (reference, _, units) = place_of(units);
            OpenMove { id: id.into(), reference, units }
        });
        open.collect()
    };
    let free = Some(FreeStock {
        units: number("free"),
        reservations: moves("held:"),
        expired: number("expired"),
        archived: number("archived"),
        other: Amount::ZERO,
        ordered: option(words, "ordered")
            .map(amount)
            .map(|amount| OrderedAmount { units: amount.floor(), remainders: amount.remainder() }),
        incoming: moves("due:"),
        promised: moves("promised:"),
        is_changing: words.contains(&"changing"),
    });
    let ((sku, units), location) = (amount_of(row), "main".into());
    let rows = vec![OnHand { listing: sku.clone(), sku: Some(sku), location, units, free }];
    Fact::Erp(ErpFact::OnHand { began, rows })
}

/// The report that a movement had a part of a unit.
pub fn rounded(id: &str, sku: &str) -> Fact {
    let (id, listing, location) = (id.into(), sku.into(), "main".into());
    Fact::Erp(ErpFact::Rounded { id, listing, sku: None, location, is_arrival: false })
}

/// The report that a poll had no product for a SKU.
pub fn unreported(sku: &str) -> Fact {
    Fact::Erp(ErpFact::Unreported(vec![(sku.into(), "main".into())]))
}

/// An order of an ERP. `L1=MUG*3` is a line with the units that the warehouse has for it, `out:M1=L1*2@outlet` a shipment,
/// `back:M2=L1*1` a return, and `at:L1=outlet` or `at:L1=main*2+outlet*1` the locations of a line.
/// `of=1001` names an original, `from=shop` its
/// channel, and `ordered:MUG*2` the goods as they were ordered. `marked`, `returns` and `delivery` say who made it.
/// `unfinished` is a delivery whose rest is not given up, and `elsewhere` one that a warehouse outside the ledger has shipped.
/// `rest:MUG*0.5` is a part of a unit beyond a line, which has left with `shipped`. `stopped` is cancelled after picking.
pub fn sale(order: &str, version: Millis, words: &[&str]) -> Fact {
    let all = |kind: &'static str| words.iter().filter_map(move |word| word.strip_prefix(kind));
    let one_move = |word: &str, is_return| {
        let (id, units) = word.split_once('=').unwrap();
        let (line, location, quantity) = place_of(units);
        OrderMove { id: id.into(), line, is_return, quantity, location, version }
    };
    let moves: Vec<OrderMove> = all("out:")
        .map(|word| one_move(word, false))
        .chain(all("back:").map(|word| one_move(word, true)))
        .collect();
    let locations = all("at:").filter_map(|word| word.split_once('='));
    let located = |(line, at): (&str, &str)| {
        let parts = at.split('+').filter_map(|part| part.split_once('*'));
        let units = parts.map(|(at, units)| (at.into(), units.parse().unwrap())).collect();
        LineLocation { line: line.into(), location: at.split('*').next().unwrap().into(), units }
    };
    let locations = locations.map(located);
    let origins = [
        ("marked", ErpOrigin::Marked),
        ("returns", ErpOrigin::MarkedWithReturns),
        ("delivery", ErpOrigin::Delivery),
    ];
    let origin =
        origins.into_iter().find(|(word, _)| words.contains(word)).map(|(_, origin)| origin);
    let is_elsewhere = words.contains(&"elsewhere");
    let is_shipped = words.contains(&"shipped");
    let rest = |(sku, wanted): (String, Amount)| {
        (
            sku,
            LineRemainders {
                wanted,
                shipped: wanted * i64::from(is_shipped),
                returned: Amount::ZERO,
            },
        )
    };
    let kept = ErpOrder {
        origin: origin.unwrap_or_default(),
        has_shipped: !moves.is_empty() && !words.contains(&"unfinished")
            || is_elsewhere
            || is_shipped,
        remainders: all("rest:").map(amount_of).map(rest).collect(),
        ships_elsewhere: is_elsewhere,
        is_cancelled_after_picking: words.contains(&"stopped"),
        ordered: all("ordered:").map(|word| image_line(&format!("={word}"))).collect(),
    };
    let source = option(words, "from").unwrap_or_default();
    let original = option(words, "of")
        .map(|number| OriginalNumber { number: number.into(), source: source.into() });
    let traits = Box::new(OrderTraits {
        originals: original.into_iter().collect(),
        erp: Some(ErpImage { order: kept, locations: locations.collect(), moves }),
        ..OrderTraits::default()
    });
    let lines = words.iter().filter(|word| word.starts_with('L')).map(|word| image_line(word));
    let (order, whole, lines): (_, _, Vec<LineImage>) = (order.into(), true, lines.collect());
    match origin {
        Some(_) => Fact::Erp(ErpFact::Copy { order, version, whole, lines, traits }),
        None => Fact::Image { order, version, whole, lines, traits: Some(traits) },
    }
}

/// The report that all due units of an order's delivery were carried out. Its lines may name their SKU by a former name.
pub fn delivered(data: &Data, channel: &str, order: &str, former: Option<&str>) -> Fact {
    let known = data.orders.get(&OrderId::new(channel, order)).unwrap().get();
    let mut due = known.delivery.map(|delivery| delivery.due).unwrap_or_default();
    if let Some(former) = former {
        for line in &mut due {
            line.sku = former.into();
        }
    }
    let (channel, order, sent) = (channel.into(), order.into(), due.clone());
    Fact::Erp(ErpFact::Delivered(DeliveryReport { channel, order, due, sent, waits: None }))
}

/// The deliveries that are due.
pub fn deliveries(data: &Data) -> String {
    let all = data.orders.entries().iter().filter_map(|(_, order)| order.get().delivery);
    let mut due: Vec<_> = all.filter(|delivery| delivery.is_due()).collect();
    due.sort_by(|one, other| one.name.cmp(&other.name));
    let mut told = String::new();
    for delivery in due {
        write!(told, "{}:", delivery.name).unwrap();
        for DeliveryLine { sku, location, wanted, shipped } in &delivery.due {
            let at = if location == "main" { String::new() } else { format!("@{location}") };
            write!(told, " {wanted} {sku}{at}, {shipped} shipped;").unwrap();
        }
        told += if delivery.due.is_empty() { " cancel\n" } else { "\n" };
    }
    if told.is_empty() { "none is due\n".into() } else { told }
}

/// An event of a resync: `restored`, `forget ORDER`, `redeliver NAME`, or the end of the stage `orders` or `deliveries`.
pub fn database(data: &Data, erp: &str, words: &[&str]) -> Fact {
    let event = match *words {
        ["restored"] => DatabaseEvent::Restored,
        ["forget", order] => DatabaseEvent::Forget(order.into()),
        ["redeliver", name] => DatabaseEvent::Redeliver(name.into()),
        ["orders"] => DatabaseEvent::Finished(DatabaseStage::Orders),
        ["deliveries"] => DatabaseEvent::Finished(DatabaseStage::Deliveries),
        _ => panic!("{words:?}"),
    };
    Fact::Erp(ErpFact::Database { resynced: data.channels[erp].erp.database.resynced, event })
}

/// The orders with a shipment or a cancellation on one side only.
pub fn one_sided(data: &Data) -> String {
    let all = data.orders.entries().iter().filter_map(|(OrderId { channel, id }, order)| {
        let found = order.get().one_sided()?;
        Some(format!("{channel} {id}: {:?} {}\n", found.event, found.units))
    });
    let all: std::collections::BTreeSet<String> = all.collect();
    if all.is_empty() { "none\n".into() } else { all.into_iter().collect() }
}
