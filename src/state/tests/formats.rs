//! Promise: each variant that came after format 2 carries the mark of its format, and a restore leaves old rules behind.

use serde::de::DeserializeOwned;
use serde::de::value::{Error, StrDeserializer};
use state::State;
use state::machine::restore::RestorePlan;

use crate::common::Node;

/// The names of an enum's variants, with their marks.
pub(crate) fn variants<T: DeserializeOwned>() -> Vec<String> {
    // The error about an unknown variant lists all variants, in their order.
    let error = T::deserialize(StrDeserializer::<Error>::new("?")).err();
    let error = error.map(|error| error.to_string()).unwrap_or_default();
    error.split('`').skip(3).step_by(2).map(String::from).collect()
}

/// Asserts that an enum has so many variants without a mark, and that all later ones have one.
fn check<T: DeserializeOwned>(unmarked: usize) {
    let variants = variants::<T>();
    let name = std::any::type_name::<T>();
    assert!(variants.len() >= unmarked, "{name} lacks a variant: {variants:?}");
    for (n, variant) in variants.iter().enumerate() {
        let is_marked = formats::since(variant).is_some();
        assert_eq!(
            is_marked,
            n >= unmarked,
            "{name}::{variant}: a new variant goes last, with a mark"
        );
    }
}

// A variant without a mark would be sent to nodes that cannot read it, and they would stop.
#[test]
fn later_variants_are_marked() {
    check::<state::command::Command>(31);
    check::<state::command::ApiRequest>(7);
    check::<state::command::RequestedChange>(8);
    check::<state::command::Fact>(14);
    check::<state::command::Settled>(5);
    check::<state::stock::escrow::Size>(2);
    check::<state::stock::escrow::events::QuotaEventKind>(7);
    check::<state::ledger::MovementKind>(12);
    check::<state::listing::Class>(3);
    check::<state::links::names::NameSource>(2);
    check::<state::links::names::Waiter>(2);
    check::<state::notices::NoticeEvent>(4);
    check::<state::order::Removal>(4);
    check::<state::command::origin::Lane>(2);
    check::<state::allocation::policy::Mode>(2);
    check::<state::allocation::policy::Weights>(2);
    check::<state::allocation::policy::Buffer>(3);
    check::<state::allocation::policy::Each<i64>>(2);
    check::<state::queue::StartedState>(4);
    check::<state::queue::request::QueueRequestKind>(18);
    check::<state::queue::request::From>(4);
    check::<state::queue::request::QueueResponse>(5);
    check::<state::queue::request::Published>(3);
    check::<state::queue::request::QueueRejection>(7);
    check::<state::command::reply::Reply>(12);
    check::<state::command::reply::RequestOutcome>(6);
    check::<state::command::reply::RequestRejection>(7);
    check::<state::command::reply::MovementOutcome>(4);
    check::<state::command::reply::PushStep>(2);
    check::<state::command::reply::StoredContent>(4);
    check::<state::stock::reservation::ReservationStatus>(4);
    check::<state::notices::attention::NodeErrorSubject>(6);
    check::<state::people::PeopleRequest>(7);
    check::<state::people::PeopleRejection>(6);
    check::<state::audit::Defect>(11);
    check::<state::audit::FindingSubject>(7);
    check::<state::audit::AuditEvent>(5);
}

// The timers of the backup would expire under the old rules, seconds before the leader's switch.
#[test]
fn a_backup_of_0_4_is_restored_with_the_rules_of_0_5() {
    let mut data = Node::of_release("0.4").state.data().clone();
    data.restore(&RestorePlan::default());
    assert!(!State::new(data).before_0_5());
}
