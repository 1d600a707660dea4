//! The layouts of [retired](formats::Retired) fields, by which decoders skip them in formats up to 5.
#![expect(dead_code, reason = "the values are only skipped")]

use alloc::vec::Vec;

use serde::Deserialize;

use crate::Millis;
use crate::listing::ListingId;

/// An enum without data.
pub type Variant = u32;

pub type EditBalance = Option<(i64, [i64; 2], Option<Millis>, Millis)>;
pub type RecentEdits = (Vec<(Millis, ListingId)>, Option<Millis>);
pub type Traces = Vec<(Trace, Millis)>;

type MarksOfFormat4 = (Option<i64>, [i64; 3], Millis, i64, bool, i64, [bool; 3], Option<Variant>);

#[derive(Debug, Deserialize)]
pub struct EditMarks(MarksOfFormat4, #[serde(with = "formats::since_5")] i64);

#[derive(Debug, Deserialize)]
pub struct WriterCounts((u64, usize, usize), #[serde(with = "formats::since_4")] (usize, Millis));

#[derive(Debug, Deserialize)]
pub enum Trace {
    Pushed(i64, i64, bool),
    Reported,
    LateSales,
    Typed(i64, bool),
    Received(i64),
    Accepted(u64, i64, Millis, #[serde(with = "formats::since_5")] bool),
    Crossed,
    Restocked,
    Written(Variant, bool, i64),
    Sold(i64, Millis),
}
