//! The page `system/members`: the rotation of keys, open invitations, and the addresses of members.

use askama::Template;
use serde::Deserialize;

use crate::filters;
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;
use client::calls;
use schema::cluster::{AddressChange, ClusterStatus};
use schema::joining::InvitationList;
use schema::rotation::RotationStatus;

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
    let list = calls::list_invitations();
    let page = MembersPage {
        status: visit.fetch(calls::cluster_status()).await?,
        rotation: visit.fetch(calls::rotation_status()).await?,
        invitations: if visit.is_admin() { Some(visit.fetch(list).await?) } else { None },
    };
    reply::page("Keys and members", &page)
}

pub(super) async fn rotate(visit: &Visit) -> Outcome {
    visit.call(calls::rotate_keys(None)).await?;
    Ok(Done::new("The rotation has begun, and all invitations are withdrawn.").into())
}

pub(super) async fn withdraw(visit: &Visit) -> Outcome {
    let MemberInput { which, .. } = visit.input()?;
    visit.call(calls::withdraw_invitation(&which)).await?;
    Ok(Done::new("The invitation is withdrawn.").into())
}

pub(super) async fn update(visit: &Visit) -> Outcome {
    let MemberInput { which, peer, admin } = visit.input()?;
    visit.call(calls::update_member(&which, &AddressChange { peer, admin })).await?;
    Ok(Done::new("The addresses are saved.").into())
}
