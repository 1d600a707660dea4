//! Requests to a node's API.

use std::time::Duration;

use hyper::StatusCode;
use serde::de::DeserializeOwned;

use super::output::{LongList, Rows};
use super::{CommandError, NodeAddress};
use client::{ApiCall, ApiClient, ApiResponse, ClientError};
use runtime::http::Authorities;
use schema::page::{ListPage, PAGE_MAX, Paging};

/// How often a request without an answer is sent, and the pause before the next try.
const TRIES: u32 = 6;
const PAUSE: Duration = Duration::from_millis(500);

/// A client for the nodes of a command. All of them share the choice of a node, and their writes are one change.
pub(super) fn client(target: &NodeAddress) -> Result<ApiClient, CommandError> {
    if let Some(client) = target.client.get() {
        return Ok(client.clone());
    }
    let token = target.token.as_deref().ok_or_else(|| {
        let how = "an admin token is needed: --token or the environment's STOCKRAFT_TOKEN";
        CommandError::Usage(how.into())
    })?;
    if let Some(file) = &target.ca {
        Authorities::read(file)
            .map_err(|reason| CommandError::Usage(format!("--ca: {reason}")))?
            .trust();
    }
    let key = super::serve::random_secret()
        .map_err(|error| CommandError::Operation(error.to_string()))?;
    let client = ApiClient::new(&target.node, token)?.with_change_key(key);
    Ok(target.client.get_or_init(|| client).clone())
}

/// A client for another member. If the command's node has TLS, the token is sent to no member without it.
pub(super) fn member_client(
    target: &NodeAddress,
    address: &str,
) -> Result<ApiClient, CommandError> {
    let schemes: &[&str] = match client(target)?.node().starts_with("https:") {
        _ if address.contains("://") => &[""],
        true => &["https://"],
        false => &["https://", "http://"],
    };
    let urls: Vec<String> = schemes.iter().map(|scheme| format!("{scheme}{address}")).collect();
    Ok(ApiClient::new(&urls, target.token.as_deref().unwrap_or_default())?)
}

/// Returns an error if `--node` names several nodes. This is for commands that create a cluster of one node.
pub(super) fn one_node(target: &NodeAddress) -> Result<(), CommandError> {
    if client(target)?.nodes().len() > 1 {
        return Err(CommandError::Usage(
            "this command is for one node: name it alone in --node".into(),
        ));
    }
    Ok(())
}

/// Sends a request to the node. Returns the answer if it succeeded.
pub(super) fn fetch<T: DeserializeOwned>(
    target: &NodeAddress,
    call: ApiCall<T>,
) -> impl Future<Output = Result<ApiResponse<T>, CommandError>> {
    fetch_with_timeout(target, call, Duration::ZERO)
}

/// Like [`fetch`], with a timeout that is longer by `longer`.
pub(super) async fn fetch_with_timeout<T: DeserializeOwned>(
    target: &NodeAddress,
    call: ApiCall<T>,
    longer: Duration,
) -> Result<ApiResponse<T>, CommandError> {
    let client = client(target)?.patient(longer);
    Ok(client.json_response(client.fetch_json(&call).await?)?)
}

/// Repeats a request while the node is busy, or elects a leader. The request must not count twice.
pub(super) async fn patiently<T>(
    request: impl AsyncFn() -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    for tries in 1..TRIES {
        match request().await {
            Err(
                ClientError::Unreachable { .. }
                | ClientError::Refused { status: StatusCode::SERVICE_UNAVAILABLE, .. },
            ) => {
                tokio::time::sleep(PAUSE * tries).await;
            }
            outcome => return outcome,
        }
    }
    request().await
}

/// Prints a list that may be long. Of each page only the rows of its table are kept.
pub(super) async fn show_all<T: DeserializeOwned>(
    target: &NodeAddress,
    call: ApiCall<ListPage<T>>,
    rows: impl Fn(&[ApiResponse<T>]) -> Rows,
) -> Result<(), CommandError> {
    let (client, mut list, mut cursor) = (client(target)?, LongList::new(target, rows(&[])), None);
    loop {
        let paging = Paging { limit: Some(PAGE_MAX), cursor };
        let page: ListPage<ApiResponse<T>> =
            client.fetch(&call.clone().query(&paging).read_as()).await?;
        list.add(&page.items, &rows);
        if page.next.is_none() {
            list.end();
            return Ok(());
        }
        cursor = page.next;
    }
}

/// Requests a list page by page, to its end. The answer is one page.
pub(super) async fn fetch_all<T: DeserializeOwned>(
    target: &NodeAddress,
    call: ApiCall<ListPage<T>>,
) -> Result<ListPage<ApiResponse<T>>, CommandError> {
    fetch_at_most(target, call, u64::MAX).await
}

/// Like [`fetch_all`], until there are `max` items. The answer's `next` is `None` if the list is complete.
pub(super) async fn fetch_at_most<T: DeserializeOwned>(
    target: &NodeAddress,
    call: ApiCall<ListPage<T>>,
    max: u64,
) -> Result<ListPage<ApiResponse<T>>, CommandError> {
    let client = client(target)?;
    let max = usize::try_from(max).unwrap_or(usize::MAX);
    let mut items = Vec::new();
    let mut cursor = None;
    loop {
        let paging = Paging { limit: Some(PAGE_MAX.min(max - items.len())), cursor };
        let page: ListPage<ApiResponse<T>> =
            client.fetch(&call.clone().query(&paging).read_as()).await?;
        items.extend(page.items);
        if page.next.is_none() || items.len() >= max {
            return Ok(ListPage { items, next: page.next });
        }
        cursor = page.next;
    }
}
