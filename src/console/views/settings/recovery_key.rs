//! The recovery key's download. A download may fail or get lost, so the reminder stays until an owner confirms it.

use axum::http::header::CONTENT_DISPOSITION;
use axum::response::IntoResponse as _;

use crate::reply::{Done, Outcome, Reply};
use crate::visit::Visit;
use client::calls;
use schema::cluster::KeyExportQuery;

pub(super) async fn download(visit: &Visit) -> Outcome {
    let call = calls::export_key().query(&KeyExportQuery { keep_reminder: true });
    let exported = visit.fetch_without_key(call).await?;
    let headers = [(CONTENT_DISPOSITION, "attachment; filename=\"stockraft-recovery-key.txt\"")];
    Ok(Reply::File((headers, exported.key).into_response()))
}

pub(super) async fn confirm(visit: &Visit) -> Outcome {
    visit.fetch_without_key(calls::export_key()).await?;
    Ok(Done::new("The recovery key is marked as saved.").into())
}
