//! Reads the lines of an order one by one, so that a line which cannot be read does not keep the others on sale.

use std::collections::BTreeSet;

use serde::de::DeserializeOwned;
use serde_json::Value;
use types::fact::Fact;
use types::limits::REASON_LEN_MAX;

use crate::ParseResult;
use crate::json::{self, Scalar, shortened};
use types::errors;

const REPEATED: &str = "several lines have this id, and only the first is recorded";

/// The lines of an order that cannot be booked.
#[derive(Default)]
pub struct OddLines {
    /// The error and the id of the first unreadable line.
    first: Option<(String, String)>,
    odd: usize,
    good: usize,
    /// The ids of the lines that were read.
    ids: BTreeSet<String>,
}

impl OddLines {
    /// Returns a line that was read, or notes its fault. `id` is the line's, as far as it can be read.
    ///
    /// A repeated id is a fault, because the ledger would take that line for an edit of the earlier one.
    pub fn take<T>(&mut self, id: &str, line: Result<T, String>) -> Option<T> {
        let is_repeated = line.is_ok() && !self.ids.insert(id.trim().into());
        self.take_part(id, if is_repeated { Err(REPEATED.into()) } else { line })
    }

    /// Like [`take`](Self::take), for a channel that reports a line in several parts with one id.
    pub fn take_part<T>(&mut self, id: &str, line: Result<T, String>) -> Option<T> {
        match line {
            Ok(_) => self.good += 1,
            Err(_) => self.odd += 1,
        }
        line.map_err(|reason| self.first.get_or_insert_with(|| (reason, shortened(id)))).ok()
    }

    /// Reads the lines that have the expected shape and valid values. `id` is the member with a line's id.
    pub fn read<Line: DeserializeOwned, T>(
        &mut self,
        lines: &[Value],
        id: &str,
        read: impl Fn(Line) -> Result<T, String>,
    ) -> Vec<T> {
        let one = |line: &Value| {
            let id = line.get(id).and_then(|id| json::shaped::<Scalar>(id).ok());
            self.take(
                &id.as_ref().map_or("?".into(), Scalar::text),
                json::shaped(line).and_then(&read),
            )
        };
        lines.iter().filter_map(one).collect()
    }

    /// Returns true if all lines were read. Otherwise the image is not whole, and the odd lines stay as they were.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.odd == 0
    }

    /// Adds the dead letter for the odd lines to the facts about their order.
    pub fn add_to(
        self,
        order: &str,
        parse_result: Result<ParseResult, String>,
    ) -> Result<ParseResult, String> {
        let (letter, mut parse_result) = (self.fact(order)?, parse_result?);
        if let ParseResult::Facts(facts) = &mut parse_result {
            facts.extend(letter);
        }
        Ok(parse_result)
    }

    /// The dead letter for the odd lines, if there are any. If no line was read, the error is that of the first.
    pub fn fact(self, order: &str) -> Result<Option<Fact>, String> {
        let Some((cause, id)) = self.first else { return Ok(None) };
        if self.good == 0 {
            return Err(cause);
        }
        let more = if self.odd > 1 { format!(" and {} more", self.odd - 1) } else { String::new() };
        let order = shortened(order);
        let reason = format!("{} {cause}", errors::odd_line(&order, &format!("{id}{more}")));
        let reason = reason.chars().take(REASON_LEN_MAX).collect();
        Ok(Some(Fact::Dead { reason, body: Vec::new() }))
    }
}
