//! The chart of a SKU: its available units as a line, and its sales as bars. Both are drawn in a box of 100 by 100.

use std::fmt::Write as _;

use crate::filters::grouped;
use schema::stock::StockDay;

/// The width of a day.
pub(super) const DAY: usize = 10;

pub(super) struct Chart {
    /// The points of the line.
    pub(super) line: String,
    pub(super) days: Vec<ChartDay>,
    /// The ends of the scales. `lowest <= 0 < highest`, and `0 < most_sold`.
    pub(super) lowest: i64,
    pub(super) highest: i64,
    pub(super) most_sold: i64,
    /// The height at which the line is at 0, from the top.
    pub(super) zero: i64,
    pub(super) sold: i64,
}

pub(super) struct ChartDay {
    pub(super) date: String,
    /// Its numbers in words.
    pub(super) words: String,
    /// The height of its bar, from 0 to 100.
    pub(super) bar: i64,
}

impl Chart {
    pub(super) fn new(days: &[StockDay]) -> Self {
        let available = || days.iter().map(|day| day.available);
        let (lowest, highest) = (available().fold(0, i64::min), available().fold(1, i64::max));
        let most_sold = days.iter().map(|day| day.sold).fold(1, i64::max);
        let depth = |units: i64| (highest - units).saturating_mul(100) / (highest - lowest);
        let mut line = String::new();
        for (n, depth) in available().map(depth).enumerate() {
            let _ = write!(line, "{},{depth} {},{depth} ", n * DAY, (n + 1) * DAY);
        }
        let day = |day: &StockDay| {
            let words = format!("{} available, {} sold", grouped(day.available), grouped(day.sold));
            ChartDay {
                date: day.day.clone(),
                words,
                bar: (day.sold.max(0).saturating_mul(100) / most_sold).max(day.sold.clamp(0, 1)),
            }
        };
        let sold = days.iter().map(|day| day.sold).sum();
        Self {
            line,
            days: days.iter().map(day).collect(),
            lowest,
            highest,
            most_sold,
            zero: depth(0),
            sold,
        }
    }
}
