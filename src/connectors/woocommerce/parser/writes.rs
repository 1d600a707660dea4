//! Parses a page of the plugin's log of stock writes. A report and a poll have the same body.

use parsing::poll::{PolledRecord, RecordsPage};
use parsing::{ParseResult, json};
use serde::{Deserialize, Serialize};
use types::fact::{Fact, StockWrite, WriteOrigin};
use types::limits::QUANTITY_MAX;

/// The most writes that the plugin puts on a page.
const PAGE: usize = 500;
const TOKEN_LEN: usize = 32;

#[derive(Deserialize)]
struct LogPage {
    writes: Vec<LoggedWrite>,
    /// The number after which the next page begins.
    next: Option<u64>,
    now_ms: u64,
}

#[derive(Deserialize, Serialize)]
struct LoggedWrite {
    number: u64,
    /// Tells apart the writes to which a restored or new log has given the same number.
    token: String,
    listing: u64,
    old: i64,
    new: i64,
    origin: String,
    at_ms: u64,
}

impl LoggedWrite {
    /// The fact of an edit. Orders and pushes are recorded by other means.
    fn edit(&self) -> Option<Fact> {
        let origin = match self.origin.as_str() {
            "order" | "stockraft" => return None,
            "person" => WriteOrigin::Person,
            "import" => WriteOrigin::Import,
            "unknown" => WriteOrigin::Unknown,
            _ => WriteOrigin::App,
        };
        let token: String =
            self.token.chars().filter(char::is_ascii_alphanumeric).take(TOKEN_LEN).collect();
        Some(Fact::Written(StockWrite {
            id: format!("{}-{token}", self.number),
            listing: self.listing.to_string(),
            old: self.old.clamp(-QUANTITY_MAX, QUANTITY_MAX),
            new: self.new.clamp(-QUANTITY_MAX, QUANTITY_MAX),
            origin,
            at: self.at_ms,
        }))
    }
}

/// Returns the edits of a page as one record, and the shop's time as `newest_ms`.
pub fn page(body: &[u8]) -> Result<RecordsPage, String> {
    let LogPage { writes, next, now_ms } = json::read(body)?;
    if writes.len() > PAGE {
        return Err(format!("a page has more than {PAGE} stock writes"));
    }
    let facts: Vec<Fact> = writes.iter().filter_map(LoggedWrite::edit).collect();
    let understood = if facts.is_empty() {
        ParseResult::Ignored("no write is an edit".into())
    } else {
        ParseResult::Facts(facts)
    };
    let raw = serde_json::to_vec(&writes).map_err(|error| error.to_string())?;
    let record = PolledRecord { topic: "poll/writes", raw, understood };
    Ok(RecordsPage {
        records: if writes.is_empty() { Vec::new() } else { vec![record] },
        next: next.map(|number| number.to_string()),
        newest_ms: Some(now_ms),
    })
}

/// Returns the edits of a report.
pub(super) fn interpret(body: &[u8]) -> Result<ParseResult, String> {
    let understood = page(body)?.records.pop().map(|record| record.understood);
    Ok(understood.unwrap_or_else(|| ParseResult::Ignored("it has no writes".into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    // An order would count twice, and an edit after a restore would be dropped as a repeat.
    #[test]
    fn only_edits_count_and_a_reused_number_has_another_id() {
        let logged = [
            ("a", "person"),
            ("b", "import"),
            ("c", "order"),
            ("d", "stockraft"),
            ("e", "unknown"),
        ];
        let writes = logged.map(|(token, origin)| {
            serde_json::json!({
                "number": 7, "token": token, "listing": 18, "old": -2, "new": i64::MAX, "origin": origin, "at_ms": 5,
            })
        });
        let body = serde_json::json!({ "writes": writes, "now_ms": 6 }).to_string();
        let edit = |id: &str, origin| {
            let (id, listing) = (id.into(), "18".into());
            Fact::Written(StockWrite { id, listing, old: -2, new: QUANTITY_MAX, origin, at: 5 })
        };
        let edits = vec![
            edit("7-a", WriteOrigin::Person),
            edit("7-b", WriteOrigin::Import),
            edit("7-e", WriteOrigin::Unknown),
        ];
        assert_eq!(interpret(body.as_bytes()), Ok(ParseResult::Facts(edits)));
    }
}
