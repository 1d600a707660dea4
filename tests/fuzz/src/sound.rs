//! Checks that hold for every result of a parser.

use std::cell::RefCell;
use std::collections::BTreeSet;

use parsing::catalogue::CataloguePage;
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, Parsed};
use state::channel::Definition;
use state::command::origin::{Lane, Origin};
use state::command::{Command, Delivery, Fact, Segment, StockMove};
use state::erp::{ErpFact, OnHand};
use state::ledger;
use state::limits::{NAME_LEN_MAX, ORDER_LINES_MAX, QUANTITY_MAX};
use state::links::catalogue::{CatalogueFact, Description, Product};
use state::locations::MirrorFact;
use state::order::{LineImage, RemovalLine};
use state::{Data, Reply, Stamp, State};

/// The result may need at most this many times the bytes of the input, plus [`BYTES_MORE`]. A line may repeat its
/// order's id and its SKU, and a number may be written in full.
const TIMES_MAX: usize = 24;

/// The bytes that even the smallest body may cost, for instance for a topic and a reason.
const BYTES_MORE: usize = 2 * 4 * NAME_LEN_MAX;

/// Checks a parsed delivery. Its input had `of_bytes` bytes.
pub(crate) fn parsed(parsed: &Parsed, of_bytes: usize) {
    assert!(parsed.topic.chars().count() <= NAME_LEN_MAX, "{:?}", parsed.topic);
    if let Some(id) = &parsed.id {
        assert_eq!(parsing::plain_id(id).as_ref(), Some(id));
    }
    let essence = parsed.essence.as_ref().map_or(0, Vec::len);
    understood(&parsed.understood, parsed.topic.len() + essence, of_bytes);
}

/// Checks a parsed page. Its input had `of_bytes` bytes.
pub(crate) fn page(page: &RecordsPage, of_bytes: usize) {
    let mut size = page.next.as_ref().map_or(0, String::len);
    for record in &page.records {
        assert!(record.topic.len() <= NAME_LEN_MAX);
        serde_json::from_slice::<serde_json::Value>(&record.raw).expect("it is JSON by itself");
        size += record.raw.len() + size_of(&record.understood);
        understood(&record.understood, 0, usize::MAX);
    }
    bounded(size, of_bytes);
}

/// Checks a single record as [`page`] does.
pub(crate) fn record(record: &PolledRecord, of_bytes: usize) {
    page(&RecordsPage { records: vec![record.clone()], ..RecordsPage::default() }, of_bytes);
}

/// Checks an order as [`record`] does, if there is one.
#[expect(clippy::ref_option, reason = "what was read, as it is")]
pub(crate) fn order(order: &Option<PolledRecord>, of_bytes: usize) {
    if let Some(order) = order {
        record(order, of_bytes);
    }
}

fn bounded(size: usize, of_bytes: usize) {
    let most = of_bytes.saturating_mul(TIMES_MAX).saturating_add(BYTES_MORE);
    assert!(size <= most, "{size} bytes were made of {of_bytes}");
}

fn understood(parse_result: &ParseResult, beside: usize, of_bytes: usize) {
    bounded(beside + size_of(parse_result), of_bytes);
    match parse_result {
        ParseResult::Facts(facts) => {
            assert!(!facts.is_empty(), "nothing is no fact");
            facts.iter().for_each(fact);
            booked(facts);
        }
        ParseResult::Dead(reason) => {
            assert!(!reason.is_empty() && reason.chars().count() <= NAME_LEN_MAX, "{reason:?}");
        }
        ParseResult::Ignored(reason) => assert!(!reason.is_empty() && reason.len() <= NAME_LEN_MAX),
        ParseResult::Confirm(url) => assert!(url.starts_with("https://sns."), "{url:?}"),
    }
}

fn size_of(parse_result: &ParseResult) -> usize {
    match parse_result {
        ParseResult::Facts(facts) => crate::codec::encode(facts).len(),
        ParseResult::Ignored(text) | ParseResult::Dead(text) | ParseResult::Confirm(text) => {
            text.len()
        }
    }
}

fn name(name: &str) {
    assert!(!name.is_empty() && name.len() <= NAME_LEN_MAX, "{name:?} is no name");
}

fn optional_names<const N: usize>(names: [&Option<String>; N]) {
    names.into_iter().flatten().for_each(|text| name(text));
}

fn units(units: i64) {
    assert!((0..=QUANTITY_MAX).contains(&units), "{units} units");
}

fn on_hand(row: &OnHand) {
    name(&row.listing);
    optional_names([&row.sku]);
    units(row.units.floor().saturating_abs());
    for one in row.free.iter().flat_map(|of| of.reservations.iter().chain(&of.incoming)) {
        assert!(one.reference.len() <= NAME_LEN_MAX && one.units > 0, "{one:?}");
    }
}

fn order_lines(lines: &[LineImage]) {
    assert!(lines.len() <= ORDER_LINES_MAX);
    lines.iter().for_each(line);
    let ids: BTreeSet<&String> = lines.iter().map(|line| &line.id).collect();
    assert_eq!(ids.len(), lines.len(), "a line id is repeated in {lines:?}");
}

fn fact(fact: &Fact) {
    match fact {
        Fact::Image { order, lines, .. } | Fact::Erp(ErpFact::Copy { order, lines, .. }) => {
            name(order);
            order_lines(lines);
        }
        Fact::Removals { order, lines, .. } => {
            name(order);
            assert!(lines.len() <= ORDER_LINES_MAX);
            lines.iter().for_each(removal);
        }
        Fact::Listed { listing, sku, .. } => {
            name(listing);
            name(sku);
        }
        Fact::Shown { listing, sku, location, quantity, .. } => {
            name(listing);
            optional_names([sku, location]);
            units(quantity.saturating_abs());
        }
        Fact::Moved(stock) => moved(stock),
        Fact::Erp(ErpFact::OnHand { rows, .. }) => rows.iter().for_each(on_hand),
        Fact::Erp(ErpFact::Rounded { id, listing, sku, .. }) => {
            name(id);
            name(listing);
            optional_names([sku]);
        }
        Fact::Reload { order, .. }
        | Fact::Unplaced { order }
        | Fact::ReasonOmitted { order, .. }
        | Fact::OutOfStock { order, .. }
        | Fact::Mirror(MirrorFact::Fulfilled(order)) => name(order),
        Fact::Assigned { order, units: assigned, .. } => {
            name(order);
            for of in assigned {
                name(&of.line);
                name(&of.place);
                units(of.units);
            }
        }
        Fact::Held(unpaid) => {
            name(&unpaid.order);
            for line in &unpaid.lines {
                optional_names([&line.listing, &line.sku]);
                units(line.quantity);
            }
        }
        Fact::Places(places) => places.iter().for_each(place),
        Fact::Remaining { order, lines, .. } => {
            name(order);
            for of in lines {
                name(&of.line);
                units(of.units);
            }
        }
        Fact::Catalogue(CatalogueFact::Changed(changed)) => product(changed),
        Fact::Catalogue(CatalogueFact::Deleted { id } | CatalogueFact::Outdated { id }) => name(id),
        Fact::Erase(_) => {}
        Fact::Written(write) => name(&write.listing),
        // Lines that cannot be read, beside the others.
        Fact::Dead { reason, .. } => assert!(reason.starts_with("odd_line: "), "{reason}"),
        Fact::Fetched { .. }
        | Fact::Polled { .. }
        | Fact::Looked { .. }
        | Fact::Escrow(_)
        | Fact::Mirror(_)
        | Fact::Catalogue(_)
        | Fact::Erp(_) => {
            panic!("a parser says no such thing: {fact:?}")
        }
    }
}

/// Checks a page of a catalogue.
pub(crate) fn catalogue(page: &CataloguePage) {
    page.products.iter().for_each(product);
}

fn product(product: &Product) {
    optional_names([&product.id]);
    for item in &product.items {
        name(&item.spec.id);
        item.spec.ids().chain(item.places.iter().map(String::as_str)).for_each(name);
        let Description { name, barcode, picture } = &item.description;
        let texts = [&item.sku, name, barcode].into_iter().flatten();
        assert!(texts.into_iter().all(|text| text.len() <= NAME_LEN_MAX), "{item:?}");
        assert!(picture.as_ref().is_none_or(|url| url.len() <= state::limits::PICTURE_LEN_MAX));
    }
}

fn line(line: &LineImage) {
    name(&line.id);
    optional_names([&line.listing, &line.sku]);
    [line.quantity, line.fulfilled, line.returned].into_iter().for_each(units);
}

fn removal(line: &RemovalLine) {
    name(&line.id);
    name(&line.line);
    optional_names([&line.listing, &line.sku]);
    units(line.quantity);
}

fn moved(stock: &StockMove) {
    name(&stock.id);
    optional_names([&stock.listing, &stock.sku, &stock.location]);
    optional_names([&stock.to_location, &stock.reference]);
    let is_confirming_count = stock.is_count && stock.quantity == 0;
    assert!(is_confirming_count || ledger::is_quantity(stock.kind, stock.quantity), "{stock:?}");
}

/// Asserts that the state accepts these facts, and that they move nothing when they arrive again.
fn booked(facts: &[Fact]) {
    thread_local! {
        static EMPTY: RefCell<State> = RefCell::new(one_channel());
    }
    let mut state = EMPTY.with_borrow(State::clone);
    deliver(&mut state, 1, facts);
    let levels = levels(state.data());
    deliver(&mut state, 2, facts);
    assert_eq!(levels, self::levels(state.data()), "moved again by {facts:?}");
    if let Err(reason) = state::machine::invariant::orders_are_settled(state.data()) {
        panic!("{reason}, by {facts:?}");
    }
}

fn one_channel() -> State {
    // An ERP may report facts of every kind.
    let definition = Definition::new("odoo", "main");
    let mut state = State::current();
    apply(&mut state, 1, Command::PutChannel { name: "shop".into(), definition });
    state
}

fn deliver(state: &mut State, sequence: u64, facts: &[Fact]) {
    let [.., last] = sequence.to_be_bytes();
    let delivery = Delivery {
        key: [last; 16],
        channel: "shop".into(),
        facts: facts.to_vec(),
        ..Delivery::default()
    };
    let segment = Segment {
        origin: Origin { node: 1, incarnation: 1 },
        lane: Lane::Urgent,
        sequence,
        durable_ms: 0,
        deliveries: vec![delivery],
    };
    apply(state, sequence + 1, Command::Segment(segment));
}

/// Applies a command at the earliest possible time, so that no fact is too old.
fn apply(state: &mut State, index: u64, command: Command) -> Reply {
    state.apply(Stamp { index, now: index }, command).0
}

fn levels(data: &Data) -> Vec<(String, String, ledger::Level)> {
    let all = data.stock.iter().flat_map(|(sku, stock)| {
        stock
            .levels
            .iter()
            .map(move |(location, level)| (sku.to_string(), location.to_string(), level))
    });
    all.collect()
}

fn place((id, location): &(String, String)) {
    name(id);
    name(location);
}
