//! Notices that a database was restored from a backup, by [marks](RecordMarks) of its newest records.
//!
//! Odoo never deletes or reopens a move that is done. Other records may be deleted, but their ids are given out again only
//! after a restore. The database's `database.uuid` would not do: a restore may keep it, and only administrators can read it.

use serde_json::{Value, json};
use types::erp::{RecordMark, RecordMarks};
use types::limits::SECOND_MS;

use super::{Odoo, parser};
use crate::api::ApiError;

const MOVE: &str = "stock.move";
/// `create_date` is the start of a transaction. So a record may be a little younger than one with a higher id.
const OVERLAP_MS: u64 = 2 * SECOND_MS;

/// The next marks, if a list of moves has the marked ones. The mark of sales stays.
pub(super) fn confirmed(marks: RecordMarks, moves: &[Value]) -> Option<RecordMarks> {
    let all: Vec<RecordMark> = moves.iter().filter_map(parser::poll::mark_of).collect();
    let done = moves.iter().filter(|one| one.get("state").is_some_and(|state| state == "done"));
    let done: Vec<(&str, RecordMark)> = done
        .filter_map(|one| Some((one.get("date")?.as_str()?, parser::poll::mark_of(one)?)))
        .collect();
    let is_intact = (marks.planned.id == 0 || all.contains(&marks.planned))
        && (marks.finished.id == 0 || done.iter().any(|(_, mark)| *mark == marks.finished));
    let planned = all.into_iter().max_by_key(|mark| mark.id).unwrap_or_default();
    let (_, finished) =
        done.into_iter().max_by_key(|(date, mark)| (*date, mark.id)).unwrap_or_default();
    is_intact.then_some(RecordMarks { planned, finished, ..marks })
}

impl Odoo {
    /// The new marks; `None` if the database has lost marked records.
    pub(super) async fn check_marks(
        &self,
        marks: RecordMarks,
    ) -> Result<Option<RecordMarks>, ApiError> {
        let done = json!(["state", "=", "done"]);
        let finished = self.first(MOVE, json!([done]), "date desc, id desc").await?;
        let mark = marks.finished;
        if mark.id > 0 && finished != mark {
            let found = self.first(MOVE, json!([done, ["id", "=", mark.id]]), "id").await?;
            if found != mark {
                return Ok(None);
            }
        }
        let sale = self.newest("sale.order", marks.sale).await?;
        let planned = self.newest(MOVE, marks.planned).await?;
        Ok(sale.zip(planned).map(|(sale, planned)| RecordMarks { sale, planned, finished }))
    }

    /// The next mark of a model; `None` if an id up to the known one was given out again.
    pub(super) async fn newest(
        &self,
        model: &str,
        mark: RecordMark,
    ) -> Result<Option<RecordMark>, ApiError> {
        let newest = self.first(model, json!([]), "id desc").await?;
        if mark.id == 0 || newest == mark {
            return Ok(Some(newest));
        }
        let last = self.first(model, json!([["id", "<=", mark.id]]), "id desc").await?;
        let overlap = if last.id == mark.id { 0 } else { OVERLAP_MS };
        if last.created > mark.created + overlap {
            return Ok(None);
        }
        // Keep the mark of a missing record until a new id shows whether it was deleted, or lost in a restore.
        Ok(Some(if newest.id > mark.id { newest } else { mark }))
    }

    /// The first record of a search, or the default.
    async fn first(&self, model: &str, domain: Value, order: &str) -> Result<RecordMark, ApiError> {
        let request =
            json!({ "domain": domain, "fields": ["create_date"], "order": order, "limit": 1 });
        parser::poll::mark(&self.search(model, &request).await?).map_err(ApiError::Unreadable)
    }
}

#[cfg(test)]
mod tests {
    use marketplace::fake::{Fake, FakeRequest, reply_with};

    use super::*;
    use crate::odoo::OdooSettings;
    use crate::odoo::records::since;

    /// Checks a database whose sales and moves are these: the id, the minute of its creation, and whether it is done.
    async fn check(marks: RecordMarks, all: &'static [(u64, u64, bool)]) -> Option<RecordMarks> {
        let fake = Fake::start(move |asked: FakeRequest| async move {
            let domain = asked.json()["domain"].as_array().unwrap().clone();
            let found = all.iter().rev().find(|(id, _, is_done)| {
                domain.iter().all(|term| match term[2].as_u64() {
                    Some(known) => *id == known || term[1] == "<=" && *id < known,
                    None => *is_done,
                })
            });
            let record =
                found.map(|(id, at, _)| json!({ "id": id, "create_date": since(at * 60_000) }));
            reply_with(200, json!(record.as_slice()).to_string())
        })
        .await;
        let base_url = fake.url.clone();
        let settings = OdooSettings { base_url, key: "key".into(), database: None, login: None };
        Odoo::of_version(settings, 19).check_marks(marks).await.unwrap()
    }

    // A probe that confirmed a restored database would report its stock, and move the marks past the loss.
    #[test]
    fn a_probe_confirms_only_the_marked_moves() {
        let one = |id: u64, minute: u64, state: &str| {
            let at = since(minute * 60_000);
            json!({ "id": id, "create_date": at, "date": at, "state": state })
        };
        let known = [one(1, 1, "done"), one(2, 2, "assigned")];
        let marks = confirmed(RecordMarks::default(), &known).unwrap();
        assert_eq!((marks.finished.id, marks.planned.id), (1, 2));
        assert_eq!(confirmed(marks, &known), Some(marks));
        assert_eq!(confirmed(marks, &[one(1, 1, "done"), one(2, 9, "assigned")]), None);
        assert_eq!(confirmed(marks, &[one(1, 1, "assigned"), one(2, 2, "assigned")]), None);
    }

    // A false alarm stops the sync, and a missed restore books sales on the wrong products.
    #[tokio::test]
    async fn a_restore_is_told_from_a_deletion() {
        let known = &[(1, 1, true), (2, 2, false), (3, 3, false)];
        let marks = check(RecordMarks::default(), known).await.unwrap();
        assert_eq!((marks.finished.id, marks.sale.id, marks.planned.id), (1, 3, 3));
        assert_eq!(check(marks, &[(1, 1, true)]).await, Some(marks), "deleted, or not reused yet");
        let later = check(marks, &[(1, 1, true), (4, 9, true)]).await.unwrap();
        assert_eq!((later.finished.id, later.sale.id), (4, 4));
        for restored in [
            &[(1, 1, true), (2, 9, false)][..],
            &[(1, 1, true), (2, 2, false), (3, 9, false), (4, 9, false)],
            &[(1, 1, false), (2, 2, false), (3, 3, false)],
            &[],
        ] {
            assert_eq!(check(marks, restored).await, None, "{restored:?}");
        }
    }
}
