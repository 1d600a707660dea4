//! The commands that invite, add and remove members.

use std::time::Duration;

use super::status;
use crate::cli::ask::fetch;
use crate::cli::output::{cell, headings, show};
use crate::cli::{CommandError, NodeAddress};
use client::calls;
use runtime::terminal::print_error;
use schema::cluster::{MemberSpec, NodeRemoval};
use schema::joining::InvitationRequest;

pub(super) async fn add(target: &NodeAddress, member: &MemberSpec) -> Result<(), CommandError> {
    let (id, call) = (member.id, calls::add_member(member));
    show(target, &fetch(target, call).await?, |_| {
        vec![vec![format!("node {id} learns; `stockraft cluster promote {id}` gives it a vote")]]
    });
    Ok(())
}

pub(super) async fn remove(
    target: &NodeAddress,
    id: u64,
    destroyed: bool,
) -> Result<(), CommandError> {
    if !destroyed {
        is_member(target, id).await?;
    }
    let removed = fetch(target, calls::remove_member(id).query(&NodeRemoval { destroyed })).await?;
    show(target, &removed, |_| vec![vec!["done".into()]]);
    if removed.needs_rotation {
        print_error(&format!(
            "The disk of node {id} holds the cluster's keys and API tokens. Unless you know that it is erased:\n  \
             1. Replace the tokens in the config file of each member, and reload.\n  \
             2. Run `stockraft cluster rotate`. From then on, node {id} cannot hand in the webhooks that it has stored."
        ));
    }
    Ok(())
}

/// Returns an error if there is no such member. After a mistyped id, an operator would believe that the node was
/// removed.
async fn is_member(target: &NodeAddress, id: u64) -> Result<(), CommandError> {
    let members: Vec<u64> = status(target).await?.members.iter().map(|member| member.id).collect();
    if members.contains(&id) {
        return Ok(());
    }
    let members: Vec<String> = members.iter().map(u64::to_string).collect();
    let members = members.join(", ");
    Err(CommandError::Operation(format!("node {id} is no member; the members are {members}")))
}

pub(super) async fn invite(target: &NodeAddress, valid_for: Duration) -> Result<(), CommandError> {
    let call = calls::invite_node(Some(&InvitationRequest { valid_s: Some(valid_for.as_secs()) }));
    show(target, &fetch(target, call).await?, |invitation| {
        print_error(&format!(
            "Run this on the new machine. It works once, until {}.",
            invitation.ends_at
        ));
        if let Some(id) = &invitation.id {
            print_error(&format!("To withdraw it: stockraft cluster withdraw {}", cell(id)));
        }
        vec![vec![format!(
            "stockraft join {} --region REGION --host HOST",
            cell(&invitation.token)
        )]]
    });
    Ok(())
}

pub(super) async fn invitations(target: &NodeAddress) -> Result<(), CommandError> {
    show(target, &fetch(target, calls::list_invitations()).await?, |list| {
        let rows = list
            .items
            .iter()
            .map(|open| vec![cell(&open.id), cell(&open.made_by), cell(&open.ends_at)]);
        std::iter::once(headings(&["id", "made by", "expires"])).chain(rows).collect()
    });
    Ok(())
}
