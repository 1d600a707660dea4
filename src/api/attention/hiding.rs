//! Snoozing and dismissing items.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use axum::extract::State;
use cluster::Role;
use state::limits::{DAY_MS, HIDDEN_ITEMS_MAX, MINUTE_MS};
use state::notices::attention::{AttentionEvent, HiddenUntil, ItemKey};
use state::{Command, Millis};

use super::folding::has_same_fix;
use super::{ITEMS_MAX, items};
use context::http::extract::{Json, RequestBody};
use context::{AdminApi, Problem};
use runtime::clock::{now_ms, rfc3339};
use schema::attention::{AttentionItem, AttentionKind, HideRequest, Hiding, UnhideRequest};

const SNOOZE_MS_MAX: Millis = 90 * DAY_MS;
/// The time between two looks for entries that hide nothing.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How long a dismissed item must be gone to have ended. The conditions of a node are gone while it restarts.
const GONE_MS: Millis = MINUTE_MS;

/// Snoozes an item for a time, or dismisses it until it changes.
///
/// It moves to `hidden` on each node, no longer counts in `total`, and is not sent by mail or chat.
#[utoipa::path(post, path = "/v1/attention/hide", operation_id = "hide_attention_item", tag = "stock",
    request_body = HideRequest,
    responses((status = 200, body = AttentionItem), (status = 404, body = Problem),
        (status = 409, description = "The item has another `version` by now", body = Problem)))]
pub(super) async fn hide(
    State(admin): State<AdminApi>,
    body: RequestBody,
) -> Result<Json<AttentionItem>, Problem> {
    let HideRequest { id, for_ms, version } = body.json()?;
    if for_ms.is_some_and(|time| !(1..=SNOOZE_MS_MAX).contains(&time)) {
        return Err(Problem::invalid_field("for_ms", "a snooze lasts between 1 ms and 90 days"));
    }
    admin.barrier().await?;
    let list = super::make(&admin, ITEMS_MAX, None).await?;
    let room =
        (HIDDEN_ITEMS_MAX / 2).saturating_sub(admin.read().state().data().attention.hidden.len());
    let all: Vec<_> =
        list.groups.into_iter().flat_map(|group| group.items).chain(list.hidden).collect();
    let item =
        all.iter().find(|item| item.id == id && !item.is_of(AttentionKind::NoMajority)).cloned();
    let item = item.ok_or_else(|| Problem::missing(format!("no item {id:?} needs attention")))?;
    if version.is_some_and(|seen| seen != item.version) {
        let reason = "the item has changed since you saw it, and was not hidden";
        return Err(Problem::conflict("item_changed", reason.into()));
    }
    name_action(if for_ms.is_some() { "Snoozed" } else { "Dismissed" }, &item);
    let end = for_ms.map(|time| now_ms() + time);
    // Each listing has its own dismissal, so a new one is listed. Half of the table stays free for other items.
    let events = hidings(&item, &all, end, room);
    let commits: Vec<_> = events.into_iter().map(|event| commit(&admin, event)).collect();
    futures::future::try_join_all(commits).await?;
    Ok(Json(AttentionItem { hidden: Some(Hiding { until: end.map(rfc3339) }), ..item }))
}

/// The events that hide an item. A dismissal also has one for each further listing, up to `room`.
fn hidings(
    item: &AttentionItem,
    all: &[AttentionItem],
    end: Option<Millis>,
    room: usize,
) -> Vec<AttentionEvent> {
    let listings = all.iter().filter(|part| {
        end.is_none() && part.part_of.as_ref() == Some(&item.id) && has_same_fix(part, item)
    });
    let event = |one: &AttentionItem| {
        let dismissed = HiddenUntil::Changed(one.version.parse().unwrap_or_default());
        AttentionEvent::Hide {
            item: items::key(one),
            until: end.map_or(dismissed, HiddenUntil::Time),
        }
    };
    std::iter::once(item).chain(listings.take(room)).map(event).collect()
}

/// Lists a snoozed or dismissed item again.
#[utoipa::path(post, path = "/v1/attention/unhide", operation_id = "unhide_attention_item", tag = "stock",
    request_body = UnhideRequest, responses((status = 200, body = AttentionItem), (status = 404, body = Problem)))]
pub(super) async fn unhide(
    State(admin): State<AdminApi>,
    body: RequestBody,
) -> Result<Json<AttentionItem>, Problem> {
    let UnhideRequest { id } = body.json()?;
    admin.barrier().await?;
    let hidden = super::make(&admin, ITEMS_MAX, None).await?.hidden;
    let item = hidden.iter().find(|item| item.id == id).cloned();
    let item = item.ok_or_else(|| Problem::missing(format!("no item {id:?} is hidden")))?;
    name_action("Restored", &item);
    let keys: Vec<_> = hidden
        .iter()
        .filter(|one| one.id == id || has_same_fix(one, &item))
        .map(items::key)
        .collect();
    commit(&admin, AttentionEvent::Unhide(keys)).await?;
    Ok(Json(AttentionItem { hidden: None, ..item }))
}

/// Names the request in the list of changes.
fn name_action(verb: &str, item: &AttentionItem) {
    let subject = item.sku.as_ref().or(item.channel.as_ref()).or(item.feed.as_ref());
    let about = subject.map(|subject| format!(" about {subject}")).unwrap_or_default();
    context::changes::history::rename(verb, &format!("an alert{about}"));
}

async fn commit(admin: &AdminApi, event: AttentionEvent) -> Result<(), Problem> {
    admin.change(&Command::Attention(event)).await?;
    *super::cache(admin).shared.lock().await = None;
    Ok(())
}

/// Removes the entries that hide nothing while this node leads. A dismissed item that comes back is then listed.
pub(super) async fn prune(admin: &AdminApi) {
    let mut unused = UnusedEntries::default();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let entries = admin.read().state().data().attention.hidden.clone();
        if entries.is_empty() || admin.raft.status().role != Role::Leader {
            unused.0.clear();
        } else if let Ok(list) = super::make(admin, 1, None).await {
            let ended =
                unused.ended(entries, &list.hidden.iter().map(items::key).collect(), now_ms());
            if !ended.is_empty() {
                // The next look tries again.
                let _ = commit(admin, AttentionEvent::Unhide(ended)).await;
            }
        }
    }
}

/// Since when each entry has hidden nothing.
#[derive(Default)]
struct UnusedEntries(BTreeMap<ItemKey, Millis>);

impl UnusedEntries {
    /// The entries to remove. A snooze lasts to its end, also if its item comes and goes.
    fn ended(
        &mut self,
        mut entries: BTreeMap<ItemKey, HiddenUntil>,
        used: &BTreeSet<ItemKey>,
        now: Millis,
    ) -> Vec<ItemKey> {
        entries.retain(|key, until| match until {
            HiddenUntil::Time(end) => *end <= now,
            HiddenUntil::Changed(_) => !used.contains(key),
        });
        self.0.retain(|key, _| entries.contains_key(key));
        entries
            .into_keys()
            .filter(|key| *self.0.entry(key.clone()).or_insert(now) + GONE_MS <= now)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use schema::conditions::Condition;
    use state::Data;

    use super::super::findings::Findings;
    use super::*;

    // A dismissed item must not return with its next listing, and must not hide one that fails later.
    #[test]
    fn a_dismissal_covers_the_present_listings() {
        let list = |data: &Data, listings: usize| {
            let mut found = Findings::new(ITEMS_MAX, data);
            for number in 0..listings {
                found.add(Condition::push_refused("shop", number, "", "").keyed(number));
            }
            found.into_list()
        };
        let mut data = Data::default();
        let all = list(&data, 3).groups.remove(0).items;
        assert_eq!(hidings(&all[0], &all, Some(DAY_MS), 9).len(), 1);
        assert_eq!(hidings(&all[0], &all, None, 1).len(), 2);
        for event in hidings(&all[0], &all, None, 9) {
            if let AttentionEvent::Hide { item, until } = event {
                data.attention.hidden.insert(item, until);
            }
        }
        assert_eq!((list(&data, 3).total, list(&data, 4).total), (0, 1));
    }

    // Otherwise the outage that was dismissed in May would hide the one in June.
    #[test]
    fn a_dismissal_ends_with_its_item_and_a_snooze_with_its_time() {
        let key = |id: &str| ItemKey { code: "paused".into(), id: id.into() };
        let entries = BTreeMap::from([
            (key("back"), HiddenUntil::Changed(1)),
            (key("expired"), HiddenUntil::Time(0)),
            (key("gone"), HiddenUntil::Changed(1)),
            (key("snoozed"), HiddenUntil::Time(DAY_MS)),
        ]);
        let mut unused = UnusedEntries::default();
        assert_eq!(unused.ended(entries.clone(), &[].into(), 0), []);
        assert_eq!(unused.ended(entries.clone(), &[key("back")].into(), 1), []);
        assert_eq!(unused.ended(entries, &[].into(), GONE_MS), [key("expired"), key("gone")]);
    }
}
