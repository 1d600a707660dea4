//! Lists the requests with a `Change-Key` whose handlers make no change themselves.
//!
//! While such a request is handled, its task has a current action. A command that sets a setting
//! becomes part of that action, and so gets an undo. Any other request is noted once it succeeds.
//! Names come from `operations` and from the path. The body is never read, since it may have secrets.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::{FromRequestParts as _, Query, RawPathParams, Request};
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Response};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use state::changes::{ActionName, ActionRequest, ChangeKind, Permanence, Setting};
use state::command::ApiRequest;
use state::limits::NAME_LEN_MAX;
use state::{Command, Key};

use super::operations;
use crate::http::route::Route;
use crate::{AdminApi, Problem};
use schema::changes::DryRun;

/// The longest wait of a response for its note. Some operations succeed without a leader.
const NOTE_WAIT: Duration = Duration::from_secs(2);

struct CurrentAction {
    key: Key,
    token: Option<String>,
    name: Mutex<ActionName>,
    /// `None` if the operation can be undone.
    permanence: Option<Permanence>,
    /// True once the state has decided whether the request is a change.
    is_decided: AtomicBool,
}

tokio::task_local! {
    static CURRENT: Arc<CurrentAction>;
}

/// Handles a writing request that has a change key.
pub(crate) async fn handle(route: &'static Route, request: Request, admin: AdminApi) -> Response {
    let (mut parts, body) = request.into_parts();
    if route.scope.is_some()
        && let Err(problem) = admin.action_key(&parts.headers)
    {
        return problem.into_response();
    }
    let action = action_of(route, &mut parts, &admin).await;
    let handler = (route.handler)(Request::from_parts(parts, body), admin.clone());
    let Some(action) = action.map(Arc::new) else { return handler.await };
    let response = CURRENT.scope(Arc::clone(&action), handler).await;
    let needs_note = action.permanence.is_some() || !action.is_decided.load(Ordering::Relaxed);
    if needs_note && response.status().is_success() {
        let name = action.name.lock().clone();
        // A note has its own key, so that the request's key still finds the change with the undo.
        let key = connectors::key(&[action.key.as_slice(), name.text().as_bytes()].concat());
        let reason = action.permanence.unwrap_or(Permanence::Performed);
        let note = ActionRequest::Note(operations::kind(route), name, reason);
        commit_note(admin, action.token.clone(), key, note).await;
    }
    response
}

async fn action_of(route: &Route, parts: &mut Parts, admin: &AdminApi) -> Option<CurrentAction> {
    let (template, permanence) = operations::named(&(route.operation)().operation_id?)?;
    if Query::<DryRun>::try_from_uri(&parts.uri).is_ok_and(|query| query.0.dry_run) {
        return None;
    }
    let key = admin.action_key(&parts.headers).ok()??;
    let token = super::token(&parts.headers).ok()?;
    let (verb, object) = template.split_at(template.find('{').unwrap_or(template.len()));
    let mut object = object.to_string();
    if let Ok(parameters) = RawPathParams::from_request_parts(parts, &()).await {
        for (parameter, value) in &parameters {
            object = object.replace(&format!("{{{parameter}}}"), value);
        }
    }
    let name = Mutex::new(action_name(verb.trim_end(), &object));
    Some(CurrentAction { key, token, name, permanence, is_decided: AtomicBool::new(false) })
}

fn action_name(verb: &str, object: &str) -> ActionName {
    ActionName { verb: verb.into(), object: object.chars().take(NAME_LEN_MAX).collect() }
}

/// Commits a note. Its action has succeeded, so a failure is only logged.
async fn commit_note(admin: AdminApi, token: Option<String>, key: Key, note: ActionRequest) {
    let task = runtime::task::spawn(async move {
        let request = ApiRequest::Action(key, note);
        if let Err(problem) = admin.commit_action(token.as_deref(), request).await {
            tracing::warn!(?problem, "an action could not be added to the list of changes");
        }
    });
    let _ = tokio::time::timeout(NOTE_WAIT, task).await;
}

/// Notes a new password. It is set by a sign-in, which has neither a token nor a change key.
pub async fn note_password(admin: &AdminApi, person: &str) {
    let Ok(id) = crate::random_id() else { return };
    let name = action_name("Set the password of", person);
    let note = ActionRequest::Note(ChangeKind::Administration, name, Permanence::Credentials);
    commit_note(admin.clone(), Some(person.into()), connectors::key(id.as_bytes()), note).await;
}

/// Gives the current action a more exact name than its path allows.
pub fn rename(verb: &str, object: &str) {
    let _ = CURRENT.try_with(|action| *action.name.lock() = action_name(verb, object));
}

/// The request that carries out a command as part of the current action, if it can be undone.
pub(crate) fn setting_request(command: impl FnOnce() -> Command) -> Option<ApiRequest> {
    let action = CURRENT.try_with(Arc::clone).ok().filter(|action| action.permanence.is_none())?;
    let setting = Box::new(Setting::of(command())?);
    action.is_decided.store(true, Ordering::Relaxed);
    let name = action.name.lock().clone();
    Some(ApiRequest::Action(action.key, ActionRequest::Set(name, setting)))
}

impl AdminApi {
    /// Commits a command as part of the current action, if it can be undone.
    pub(crate) fn change_in_action(
        &self,
        command: &Command,
    ) -> Option<BoxFuture<'_, Result<(), Problem>>> {
        let request = setting_request(|| command.clone())?;
        let token = CURRENT.with(|action| action.token.clone());
        Some(Box::pin(async move { self.commit_action(token.as_deref(), request).await }))
    }

    /// Marks the current action as needing no note, if its command at this log index has begun a change.
    pub fn observe_change(&self, index: u64) {
        let _ = CURRENT.try_with(|action| {
            let is_change = self.read().state().data().changes.by_id().contains_key(&index);
            action.is_decided.fetch_or(is_change, Ordering::Relaxed);
        });
    }
}
