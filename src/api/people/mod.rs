//! `/v1/users`: the people who sign in, and their invitations. `sessions` signs them in, with `passwords` and `totp`.
//! `throttle` limits guesses.

pub(crate) mod passwords;
pub(crate) mod sessions;
pub(crate) mod throttle;
mod totp;

use axum::Extension;
use axum::extract::State;
use state::Key;
use state::command::ApiRequest;
use state::limits::PERSON_INVITATION_MS;
use state::people::{CredentialId, PeopleRejection, PeopleRequest, Person, PersonRole, login};

use crate::access::invitations;
use connectors::key;
use context::access::sessions::role_of;
use context::http::extract::{Json, Path};
use context::http::propose::patiently;
use context::http::route::{Route, routes};
use context::http::{access, view};
use context::{AdminApi, Problem, random_id};
use node::escrow::Requester;
use runtime::clock::{now_ms, rfc3339};
use runtime::text::url_encoded;
use schema::OpenEnum;
use schema::access::{NewUser, TokenDetails, UserDetails, UserEdit, UserInvitation, UserRole};
use schema::cluster::Confirmation;
use schema::page::ListPage;

pub(crate) const ROUTES: &[Route] = routes! {
    Open: sessions::begin;
    Read: sessions::end, totp::status, totp::prepare, totp::enable, totp::disable;
    Admin: list, invite, invite_again, put, remove, totp::reset;
};

const NAME_CHARS_MAX: usize = 60;

fn stored_role(role: &OpenEnum<UserRole>) -> Result<PersonRole, Problem> {
    match role.known() {
        Some(UserRole::Owner) => Ok(PersonRole::Owner),
        Some(UserRole::Manager) => Ok(PersonRole::Manager),
        Some(UserRole::Warehouse) => Ok(PersonRole::Warehouse),
        Some(UserRole::Viewer) => Ok(PersonRole::Viewer),
        None => Err(Problem::invalid_field("role", "owner, manager, warehouse or viewer")),
    }
}

/// Checks the name of a new person. The history must tell it from those of tokens.
fn check_name(admin: &AdminApi, name: &str) -> Result<(), Problem> {
    let is_hidden = |letter: char| letter.is_control() || runtime::terminal::steers(letter);
    if name.chars().count() > NAME_CHARS_MAX
        || !name.contains(char::is_alphanumeric)
        || name.contains(is_hidden)
    {
        let reason = format!(
            "a name is one line of at most {NAME_CHARS_MAX} characters, with a letter or a digit"
        );
        return Err(Problem::unprocessable("invalid", reason));
    } else if admin.config.admin.tokens.iter().any(|token| login(&token.name) == login(name)) {
        return Err(PeopleRejection::NameTaken.into());
    }
    Ok(())
}

/// Refuses a reset of the asker's own login. It needs no password, and somebody else may have found the open session.
fn check_is_other(asker: &TokenDetails, name: &str) -> Result<(), Problem> {
    if asker.role.is_some() && login(&asker.name) == login(name) {
        let reason = "you cannot reset your own login: change it with your password, ask another owner, or use the server's command line";
        return Err(Problem::forbidden(reason.into()));
    }
    Ok(())
}

/// Commits a request. Only those that manage people have an `asker`.
async fn commit(
    admin: &AdminApi,
    asker: Option<&TokenDetails>,
    request: PeopleRequest,
) -> Result<(), Problem> {
    asker.map_or(Ok(()), access::check_allows_all)?;
    if invitations::is_used_by(&request) {
        invitations::end_orphans(admin).await?;
    }
    let requester = Requester { idempotency: None, token: asker.map(|asker| asker.name.as_str()) };
    admin.submit_as(requester, ApiRequest::People(request)).await.map(drop)
}

/// A new invitation, and the hash of its secret.
fn invitation(admin: &AdminApi, name: Option<&str>) -> Result<(UserInvitation, Key), Problem> {
    let invitation = random_id()?;
    let name = name.map(|name| format!("&name={}", url_encoded(name.trim()))).unwrap_or_default();
    // Browsers send the fragment to no server, so no proxy logs it.
    let path = format!("/console/join#invitation={invitation}{name}");
    let (hash, expires_at) = (key(invitation.as_bytes()), rfc3339(now_ms() + PERSON_INVITATION_MS));
    let console_url = admin.config.public_console_url();
    Ok((UserInvitation { console_url, path, invitation, expires_at }, hash))
}

/// Opens the invitation of a new cluster's owner, and returns the path of its link.
pub async fn invite_first_owner(admin: &AdminApi) -> Result<String, String> {
    let reason = |problem: Problem| problem.detail().to_string();
    let (invitation, hash) = invitation(admin, None).map_err(reason)?;
    let opened = patiently(|| commit(admin, None, PeopleRequest::InviteFirstOwner(hash))).await;
    opened.map(|()| invitation.path).map_err(reason)
}

/// All people, by name.
#[utoipa::path(get, path = "/v1/users", operation_id = "list_users", tag = "people",
    responses((status = 200, body = ListPage<UserDetails>)))]
async fn list(State(admin): State<AdminApi>) -> Json<ListPage<UserDetails>> {
    let details = |person: &Person| UserDetails {
        name: person.name.clone(),
        role: role_of(person).into(),
        has_totp: person.second_factor.is_some(),
        signed_in_at: person.signed_in.map(rfc3339),
        invited_until: person
            .invitation
            .map(|ticket| ticket.ends)
            .filter(|ends| *ends > now_ms())
            .map(rfc3339),
    };
    let items = admin.read().state().data().people.all().map(details).collect();
    Json(ListPage { items, next: None })
}

/// Adds a person, and returns the link with which they set their password.
///
/// Each change of people needs the scopes `read` and `write` too.
#[utoipa::path(post, path = "/v1/users", operation_id = "invite_user", tag = "people", request_body = NewUser,
    responses((status = 200, body = UserInvitation), (status = 409, body = Problem)))]
async fn invite(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Json(NewUser { name, role }): Json<NewUser>,
) -> Result<Json<UserInvitation>, Problem> {
    check_name(&admin, &name)?;
    context::changes::history::rename("Invited", &format!("{name} as {role}"));
    let (invitation, hash) = invitation(&admin, Some(&name))?;
    commit(&admin, Some(&asker), PeopleRequest::Invite(name, stored_role(&role)?, hash)).await?;
    invitations::bind(&admin, &asker.name, CredentialId::Invitation(hash)).await?;
    Ok(Json(invitation))
}

/// Replaces the invitation of a person who has lost it, or their password. Their password, their sessions and the
/// invitations that they made end at once. Their own session cannot do this.
#[utoipa::path(post, path = "/v1/users/{name}/invitation", operation_id = "reset_user", tag = "people",
    params(("name" = String, Path)), responses((status = 200, body = UserInvitation)))]
async fn invite_again(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
) -> Result<Json<UserInvitation>, Problem> {
    check_is_other(&asker, &name)?;
    let (invitation, hash) = invitation(&admin, Some(&name))?;
    commit(&admin, Some(&asker), PeopleRequest::InviteAgain(name, hash)).await?;
    invitations::bind(&admin, &asker.name, CredentialId::Invitation(hash)).await?;
    Ok(Json(invitation))
}

/// Changes the role of a person, also in their open sessions.
#[utoipa::path(put, path = "/v1/users/{name}", operation_id = "put_user", tag = "people",
    params(("name" = String, Path)), request_body = UserEdit,
    responses((status = 200, body = Confirmation), (status = 409, description = "It is the last owner", body = Problem)))]
async fn put(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
    Json(UserEdit { role }): Json<UserEdit>,
) -> Result<Json<Confirmation>, Problem> {
    context::changes::history::rename("Changed the role of", &format!("{name} to {role}"));
    commit(&admin, Some(&asker), PeopleRequest::SetRole(name, stored_role(&role)?)).await?;
    Ok(view::DONE)
}

/// Removes a person, their sessions, and the open invitations that they made. The history keeps their name.
#[utoipa::path(delete, path = "/v1/users/{name}", operation_id = "remove_user", tag = "people",
    params(("name" = String, Path)),
    responses((status = 200, body = Confirmation), (status = 409, description = "It is the last owner", body = Problem)))]
async fn remove(
    State(admin): State<AdminApi>,
    Extension(asker): Extension<TokenDetails>,
    Path(name): Path<String>,
) -> Result<Json<Confirmation>, Problem> {
    commit(&admin, Some(&asker), PeopleRequest::Remove(name)).await?;
    Ok(view::DONE)
}
