//! The page `changes`: any file is uploaded here, and any change is undone here.

use askama::Template;
use serde::Deserialize;

use super::{Route, channels, files};
use crate::filters::{self, address, counted, isolated};
use crate::reply::{self, Done, Outcome, Rejection, Reply};
use crate::visit::Visit;
use crate::wording::{capitalised, labelled, plain};
use client::calls;
use schema::changes::{ChangeDetails, ChangeStatus, ChangeType, DryRun, Undone};
use schema::channels::ChannelDetails;
use schema::movements::MovementDetails;
use schema::page::{ListPage, Paging};

pub(super) const ROUTES: &[Route] = routes![
    page "changes" => list,
    page "changes/change" => one,
    action "changes/import" => files::import,
    action "changes/undo" => undo,
];

const ROWS: usize = 40;
/// The key prefixes in the name of a change, with the nouns that Settings uses.
const SETTING_NOUNS: [(&str, &str); 3] = [
    ("setting token.", "API token "),
    ("setting chat.", "chat "),
    ("setting endpoint.", "outgoing webhook "),
];

/// The address of a change's page.
pub(super) fn page_of(id: u64) -> String {
    address("changes/change", &[("id", &id.to_string())])
}

/// Offers the undo of a change, if the action has made one.
pub(super) fn undoable(done: Done, change: Option<u64>) -> Done {
    let Some(id) = change else { return done };
    done.undo(address("changes/undo", &[("id", &id.to_string()), ("undo", "true")]))
}

/// Offers the undo of the change that an action's requests have made. A failed lookup does not fail the action.
pub(crate) async fn with_undo(visit: &Visit, reply: Reply) -> Reply {
    let Reply::Done(done) = reply else { return reply };
    let call = calls::get_change(&format!("key:{}", visit.once()));
    let change = visit.fetch(call).await.ok().filter(|change| change.undo_until.is_some());
    let offered = change.filter(|change| {
        if change.kind == ChangeType::Settings {
            // Unlike a view's opposite action, the undo restores the earlier values. A setting that
            // is only one step of its form, such as the kind of a new feed's location, gets no offer.
            done.has_offer() || change.rows >= u64::from(visit.writes())
        } else {
            !done.has_offer()
        }
    });
    undoable(done, offered.map(|change| change.id)).into()
}

/// A link from a movement to its change.
pub(super) struct ChangeLink {
    pub(super) id: u64,
    pub(super) label: String,
}

/// Finds the change of each movement, and removes the references and reasons that only name it by its id.
pub(super) async fn links(
    visit: &Visit,
    movements: &mut [MovementDetails],
) -> Result<Vec<Option<ChangeLink>>, Rejection> {
    let number = |text: &str, prefix: &str| text.strip_prefix(prefix)?.parse::<u64>().ok();
    let mut links = Vec::new();
    for movement in movements {
        let undone = number(&movement.delivery, "undo:");
        let counted = movement.reference.as_deref().and_then(|text| number(text, "change "));
        let named = undone.or(counted);
        let id = named.unwrap_or(movement.index);
        let change = if movement.order.is_none() {
            visit.find(calls::get_change(&id.to_string())).await?
        } else {
            None
        };
        movement.reason = movement.reason.as_deref().map(plain);
        if counted.is_some() {
            movement.reference = None;
        }
        if named.is_some() {
            let fallback = if undone.is_some() { "Undo" } else { "Count" };
            movement.reason = change.is_none().then(|| fallback.into());
        }
        let prefix = if undone.is_some() { "Undone: " } else { "" };
        links.push(
            change.map(|change| ChangeLink { id, label: format!("{prefix}{}", title(&change)) }),
        );
    }
    Ok(links)
}

/// The name of a change, after its kind if the name does not say what was done.
fn title(change: &ChangeDetails) -> String {
    if change.is_action {
        SETTING_NOUNS
            .iter()
            .fold(change.name.clone(), |name, &(prefix, noun)| name.replace(prefix, noun))
    } else if change.kind == ChangeType::Policies {
        "Changed the rules".into()
    } else {
        import_title(kind(change), &change.name)
    }
}

/// The title of an import. The API gives a default name to one without a file.
fn import_title(kind: &str, name: &str) -> String {
    if matches!(name, "" | "upload") {
        kind.into()
    } else if name.starts_with("links of ") || name.starts_with("opening count of ") {
        capitalised(name)
    } else {
        format!("{kind}: {name}")
    }
}

/// The summary of a change as a sentence. A SKU or a shop at its start keeps its case.
fn effect(change: &ChangeDetails) -> String {
    let summary = labelled(&change.summary);
    let first = summary.split(' ').next().unwrap_or_default();
    if first.ends_with(':') || change.name.rsplit(' ').next() == Some(first) {
        format!("{summary}.")
    } else {
        filters::sentence(&summary)
    }
}

/// The kind of a change, in a merchant's words.
fn kind(change: &ChangeDetails) -> &str {
    match change.kind.known() {
        Some(ChangeType::Levels) => "Count",
        Some(ChangeType::Movements) => "Movements",
        Some(ChangeType::Receipt) => "Receipt",
        Some(ChangeType::Listings) => "Links",
        Some(ChangeType::Policies) => "Rules",
        Some(ChangeType::Skus) => "Products",
        Some(ChangeType::Kits) => "Bundles",
        Some(ChangeType::Live) => "Going live",
        Some(ChangeType::Settings | ChangeType::Administration) => "Settings",
        None => change.kind.name(),
    }
}

#[derive(Deserialize)]
struct Older {
    older: Option<String>,
}

#[derive(Template)]
#[template(path = "changes.html")]
struct ChangesPage<'a> {
    visit: &'a Visit,
    locations: Vec<String>,
    shops: Vec<ChannelDetails>,
    changes: ListPage<ChangeDetails>,
}

async fn list(visit: &Visit) -> Outcome {
    let paging = Paging { limit: Some(ROWS), cursor: visit.input::<Older>()?.older };
    let changes = visit.fetch(calls::list_changes().query(&paging)).await?;
    let (locations, shops) = (files::locations(visit).await?, channels::in_use(visit).await?);
    reply::page("Import and changes", &ChangesPage { visit, locations, shops, changes })
}

#[derive(Deserialize)]
struct Named {
    id: String,
    /// False for the preview of the undo.
    #[serde(default)]
    undo: bool,
}

#[derive(Template)]
#[template(path = "change.html")]
struct ChangePage<'a> {
    visit: &'a Visit,
    change: &'a ChangeDetails,
}

async fn one(visit: &Visit) -> Outcome {
    let Named { id, .. } = visit.input()?;
    let change = visit.fetch(calls::get_change(&id)).await?;
    reply::page(title(&change), &ChangePage { visit, change: &change })
}

#[derive(Template)]
#[template(path = "files/undo.html")]
struct UndoPart {
    undone: Undone,
}

async fn undo(visit: &Visit) -> Outcome {
    let Named { id, undo } = visit.input()?;
    let undone = visit.fetch(calls::undo_change(&id).query(&DryRun { dry_run: !undo })).await?;
    if !undo {
        return reply::parts(&UndoPart { undone });
    }
    let Undone { change, .. } = undone;
    let name = match change.kind.known() {
        Some(ChangeType::Policies) => "the change of the rules".into(),
        Some(ChangeType::Listings) if !change.is_action => format!(
            "{}. Listings that it had linked go to 0, and are ignored until you link them",
            isolated(&change.name)
        ),
        _ => isolated(&change.name),
    };
    let retained = change.undo.map_or(0, |undo| undo.kept);
    let done = match change.status.known() {
        Some(ChangeStatus::Undone) if retained == 0 => {
            return Ok(Done::new(format!("Undone: {name}.")).into());
        }
        Some(ChangeStatus::Undone) => {
            Done::new(format!("Undone: {name}. Not undone: {}.", counted(retained, "row")))
        }
        _ => Done::new(format!("Being undone: {name}.")),
    };
    Ok(done.then(page_of(change.id)).into())
}

#[cfg(test)]
mod tests {
    use super::import_title;

    // The list would read "Links: links of eu".
    #[test]
    fn a_default_name_does_not_repeat_its_kind() {
        let titles = ["upload", "links of eu", "eu.csv"].map(|name| import_title("Links", name));
        assert_eq!(titles, ["Links", "Links of eu", "Links: eu.csv"]);
    }
}
