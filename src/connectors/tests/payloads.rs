//! Samples, random damage to them, and checks that hold for every parsed payload.

use std::collections::BTreeSet;

use parsing::ParseResult;
use parsing::poll::RecordsPage;
use proptest::prelude::*;
use serde_json::Value;
use types::catalogue::CatalogueFact;
use types::fact::Fact;
use types::limits::{NAME_LEN_MAX, ORDER_LINES_MAX, QUANTITY_MAX};

fn folder(kind: &str, channel: &str) -> String {
    format!("{}/{channel}/{kind}", env!("CARGO_MANIFEST_DIR"))
}

/// The settings of property tests. `PROPTEST_CASES` asks for more cases. A failure prints its input, so no file is
/// written beside the tests.
pub(crate) fn cases() -> ProptestConfig {
    ProptestConfig { failure_persistence: None, ..ProptestConfig::default() }
}

/// A sample's bytes.
pub(crate) fn sample(channel: &str, file: &str) -> Vec<u8> {
    std::fs::read(format!("{}/{file}", folder("samples", channel))).unwrap()
}

pub(crate) fn sample_json(channel: &str, file: &str) -> Value {
    serde_json::from_slice(&sample(channel, file)).unwrap()
}

/// Asserts that `parsed` and `not_parsed` together name all samples of a channel, and that every golden file belongs
/// to a parsed sample.
pub(crate) fn assert_all_named(channel: &str, parsed: &[&str], not_parsed: &[(&str, &str)]) {
    let files = |kind: &str| -> BTreeSet<String> {
        let entries = std::fs::read_dir(folder(kind, channel)).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    };
    let named = parsed.iter().chain(not_parsed.iter().map(|(file, _)| file));
    assert_eq!(files("samples"), named.map(ToString::to_string).collect());
    assert_eq!(files("golden"), parsed.iter().map(|file| format!("{file}.txt")).collect());
}

/// A page without the raw records, for a golden file.
pub(crate) fn shown(page: &RecordsPage) -> String {
    let records: Vec<_> =
        page.records.iter().map(|record| (record.topic, &record.understood)).collect();
    format!("{records:#?}\nnext: {:?}\nnewest_ms: {:?}", page.next, page.newest_ms)
}

/// The facts. Fails the test if there are none.
pub(crate) fn facts(parse_result: ParseResult) -> Vec<Fact> {
    match parse_result {
        ParseResult::Facts(facts) => facts,
        other => panic!("{other:?}"),
    }
}

/// Asserts that the payload is a dead letter whose reason contains `reason`.
pub(crate) fn assert_dead(parse_result: &ParseResult, reason: &str) {
    match parse_result {
        ParseResult::Dead(cause) => {
            assert!(cause.contains(reason), "{cause:?} does not say {reason:?}");
        }
        other => panic!("{other:?} is not dead for {reason:?}"),
    }
}

/// Any JSON, with values that often break parsers of numbers and names.
pub(crate) fn any_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<u64>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        (-3_i64..5).prop_map(Value::from),
        "[ -~]{0,12}".prop_map(Value::from),
        "-?[0-9]{1,22}(\\.[0-9]{0,3})?".prop_map(Value::from),
        (250_usize..260).prop_map(|length| Value::from("ü".repeat(length))),
    ];
    leaf.prop_recursive(3, 24, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            prop::collection::btree_map("[a-zA-Z_]{1,12}", inner, 0..4)
                .prop_map(|map| Value::Object(map.into_iter().collect())),
        ]
    })
}

/// The sample with up to three values replaced, and sometimes with a list repeated.
pub(crate) fn spoilt(sample: Value) -> impl Strategy<Value = Value> {
    let change = (any::<prop::sample::Index>(), any_json(), any::<bool>());
    prop::collection::vec(change, 0..4).prop_map(move |changes| {
        let mut value = sample.clone();
        for (place, replacement, repeats) in changes {
            let mut places = Vec::new();
            collect_places(&value, String::new(), &mut places);
            let place = value.pointer_mut(&places[place.index(places.len())]).unwrap();
            match place {
                Value::Array(list) if repeats => list.extend(list.clone()),
                _ => *place = replacement,
            }
        }
        value
    })
}

fn collect_places(value: &Value, place: String, places: &mut Vec<String>) {
    match value {
        Value::Array(list) => {
            let inner = list.iter().enumerate();
            inner.for_each(|(n, value)| collect_places(value, format!("{place}/{n}"), places));
        }
        Value::Object(map) => {
            // Names with a slash or a tilde would have to be escaped.
            let plain = map.iter().filter(|(key, _)| !key.contains(['/', '~']));
            plain.for_each(|(key, value)| collect_places(value, format!("{place}/{key}"), places));
        }
        _ => {}
    }
    places.push(place);
}

/// Asserts everything that the state expects of a parsed payload.
#[expect(clippy::too_many_lines, reason = "one arm for each kind of fact")]
pub(crate) fn assert_sound(parse_result: &ParseResult) {
    let facts = match parse_result {
        ParseResult::Facts(facts) => facts,
        ParseResult::Dead(reason) => {
            return assert!(
                !reason.is_empty() && reason.chars().count() <= NAME_LEN_MAX,
                "{reason:?}"
            );
        }
        _ => return,
    };
    assert!(!facts.is_empty());
    let is_name = |name: &str| !name.is_empty() && name.len() <= NAME_LEN_MAX;
    let is_optional_name = |name: &Option<String>| name.as_deref().is_none_or(is_name);
    let is_quantity = |quantity: i64| (0..=QUANTITY_MAX).contains(&quantity);
    for fact in facts {
        match fact {
            Fact::Image { order, lines, .. } => {
                assert!(is_name(order) && lines.len() <= ORDER_LINES_MAX, "{fact:?}");
                for line in lines {
                    assert!(is_name(&line.id) && is_optional_name(&line.listing), "{fact:?}");
                    assert!(is_optional_name(&line.sku) && is_quantity(line.quantity), "{fact:?}");
                    let in_order = line.returned <= line.fulfilled;
                    // Units of a cancelled line may have been shipped before.
                    let ordered = line.fulfilled <= line.quantity || line.quantity == 0;
                    assert!(in_order && ordered, "{fact:?}");
                    assert!(line.returned >= 0, "{fact:?}");
                }
            }
            Fact::Listed { listing, sku, .. } => {
                assert!(is_name(listing) && is_name(sku), "{fact:?}");
            }
            Fact::Shown { listing, sku, location, quantity, .. } => {
                assert!(is_name(listing) && is_optional_name(sku), "{fact:?}");
                let is_level = (-QUANTITY_MAX..=QUANTITY_MAX).contains(quantity);
                assert!(is_optional_name(location) && is_level, "{fact:?}");
            }
            Fact::Removals { order, lines, .. } => {
                assert!(is_name(order) && !lines.is_empty(), "{fact:?}");
                assert!(lines.len() <= ORDER_LINES_MAX, "{fact:?}");
                for line in lines {
                    assert!(is_name(&line.id) && is_name(&line.line), "{fact:?}");
                    assert!(is_optional_name(&line.listing), "{fact:?}");
                    assert!(is_optional_name(&line.sku) && is_quantity(line.quantity), "{fact:?}");
                }
            }
            Fact::Reload { order, .. }
            | Fact::Unplaced { order }
            | Fact::ReasonOmitted { order, .. } => {
                assert!(is_name(order), "{fact:?}");
            }
            Fact::Assigned { order, units, .. } => {
                assert!(is_name(order) && !units.is_empty(), "{fact:?}");
                for assigned in units {
                    assert!(is_name(&assigned.line) && is_name(&assigned.place), "{fact:?}");
                    assert!(is_quantity(assigned.units), "{fact:?}");
                }
            }
            Fact::Remaining { order, lines, .. } => {
                assert!(is_name(order) && !lines.is_empty(), "{fact:?}");
                assert!(lines.iter().all(|of| is_name(&of.line) && is_quantity(of.units)));
            }
            Fact::Dead { reason, .. } => assert!(reason.starts_with("odd_line: "), "{reason}"),
            Fact::OutOfStock { order, lines, .. } => {
                assert!(
                    is_name(order) && lines.iter().all(|(id, units)| is_name(id) && *units > 0)
                );
            }
            Fact::Erase(_) => {}
            Fact::Written(write) => assert!(is_name(&write.id) && is_name(&write.listing)),
            Fact::Mirror(types::fact::MirrorFact::Fulfilled(order)) => assert!(is_name(order)),
            Fact::Places(places) => {
                let is_place = |(id, place): &(String, String)| is_name(id) && is_name(place);
                assert!(!places.is_empty() && places.iter().all(is_place), "{fact:?}");
            }
            Fact::Held(unpaid) => {
                assert!(is_name(&unpaid.order) && !unpaid.lines.is_empty(), "{fact:?}");
                for line in &unpaid.lines {
                    assert!(is_optional_name(&line.listing), "{fact:?}");
                    assert!(is_optional_name(&line.sku) && is_quantity(line.quantity), "{fact:?}");
                }
            }
            Fact::Catalogue(CatalogueFact::Changed(product)) => {
                for item in &product.items {
                    assert!(item.spec.ids().all(is_name), "{fact:?}");
                    assert!(item.sku.iter().all(|sku| sku.is_empty() || is_name(sku)), "{fact:?}");
                }
            }
            Fact::Catalogue(CatalogueFact::Deleted { id } | CatalogueFact::Outdated { id }) => {
                assert!(is_name(id), "{fact:?}");
            }
            other => panic!("these channels say no such thing: {other:?}"),
        }
    }
}
