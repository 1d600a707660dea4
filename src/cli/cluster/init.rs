//! `stockraft cluster init`

use std::time::Duration;

use crate::cli::ask::{client, fetch, member_client, one_node};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiClient, calls};
use runtime::terminal::print_error;
use schema::cluster::{Founding, MemberSpec};

/// The time that a member may take to get ready.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// The time that a member may take to respond at all.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(super) async fn run(
    target: &NodeAddress,
    members: Vec<MemberSpec>,
) -> Result<(), CommandError> {
    one_node(target)?;
    let founding = Founding { members };
    let response = fetch(target, calls::init_cluster(&founding)).await?;
    await_ready(&client(target)?).await?;
    for MemberSpec { id, admin, .. } in &founding.members {
        let api = member_client(target, admin)?;
        // A member may start later, or have an address that only the other nodes reach.
        if matches!(tokio::time::timeout(RESPONSE_TIMEOUT, api.is_ready()).await, Ok(Ok(_))) {
            await_ready(&api).await?;
        } else {
            print_error(&format!("node {id} does not respond at {admin}, so it may not be ready"));
        }
    }
    super::show_done(target, &response);
    Ok(())
}

async fn await_ready(api: &ApiClient) -> Result<(), CommandError> {
    let ready = async {
        while !api.is_ready().await.unwrap_or(false) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::time::timeout(READY_TIMEOUT, ready).await.map_err(|_| {
        CommandError::Operation(format!(
            "the cluster exists, but a node is not ready: see `stockraft cluster status --node {}`",
            api.node()
        ))
    })
}
