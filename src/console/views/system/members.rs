//! The page `system/members`: the rotation of keys, open invitations, and the addresses of members.

use askama::Template;
use serde::Deserialize;

use crate::filters;
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;
use client::ApiCall;
use model::cluster::{AddressChange, ClusterStatus};
use model::joining::InvitationList;
use model::rotation::RotationStatus;

#[derive(Template)]
#[template(path = "system/members.html")]
struct MembersPage {
    status: ClusterStatus,
    rotation: RotationStatus,
    /// `None` without the scope `admin`.
    invitations: Option<InvitationList>,
}

#[derive(Deserialize)]
struct MemberInput {
    which: String,
    peer: Option<String>,
    admin: Option<String>,
}

pub(super) async fn show(visit: &Visit) -> Outcome {
    let list = ApiCall::get(&["cluster", "invitations"]);
    let page = MembersPage {
        status: visit.fetch(ApiCall::get(&["cluster", "status"])).await?,
        rotation: visit.fetch(ApiCall::get(&["cluster", "rotation"])).await?,
        invitations: if visit.is_admin() { Some(visit.fetch(list).await?) } else { None },
    };
    reply::page("Keys and members", &page)
}

pub(super) async fn rotate(visit: &Visit) -> Outcome {
    visit.call(ApiCall::post(&["cluster", "rotation"])).await?;
    Ok(Done::new("The rotation has begun, and all invitations are withdrawn.").into())
}

pub(super) async fn withdraw(visit: &Visit) -> Outcome {
    let MemberInput { which, .. } = visit.input()?;
    visit.call(ApiCall::delete(&["cluster", "invitations", &which])).await?;
    Ok(Done::new("The invitation is withdrawn.").into())
}

pub(super) async fn update(visit: &Visit) -> Outcome {
    let MemberInput { which, peer, admin } = visit.input()?;
    let call = ApiCall::put(&["cluster", "members", &which, "addresses"]);
    visit.call(call.body(&AddressChange { peer, admin })).await?;
    Ok(Done::new("The addresses are saved.").into())
}
