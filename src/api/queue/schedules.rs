//! Messages that are published on a schedule.

use axum::extract::State;
use serde::Deserialize;
use state::queue::request::QueueRequestKind;
use utoipa::ToSchema;

use super::messages::NewMessage;
use super::topics;
use super::topics::submit_counted;
use config::cron;
use context::http::extract::{Json, Path, RequestBody};
use context::{AdminApi, Problem};
use runtime::clock::now_ms;
use schema::queue::TopicDetails;

/// The message to publish, and when.
#[derive(Deserialize, ToSchema)]
pub(crate) struct NewSchedule {
    /// Minute, hour, day of month, month, day of week, and a time zone if it is not UTC:
    /// `0 6 * * MON-FRI Europe/Berlin`.
    cron: String,
    #[serde(flatten)]
    #[schema(value_type = Object)]
    message: serde_json::Map<String, serde_json::Value>,
}

/// The members of [`NewSchedule`].
const SCHEDULE: [&str; 7] = ["cron", "body", "key", "priority", "delay_s", "at", "dedup_id"];

/// Creates or changes a schedule that publishes a message.
///
/// A request with a `dedup_id` is refused, because only the first message would be published.
#[utoipa::path(put, path = "/v1/topics/{topic}/schedules/{name}", operation_id = "put_schedule",
    tag = "queue", params(("topic" = String, Path), ("name" = String, Path)),
    request_body = NewSchedule,
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem),
        (status = 422, body = Problem)))]
pub(crate) async fn put(
    State(admin): State<AdminApi>,
    Path((topic, name)): Path<(String, String)>,
    body: RequestBody,
) -> Result<Json<TopicDetails>, Problem> {
    let NewSchedule { cron, message } = body.json_of(&SCHEDULE)?;
    // Serde cannot keep the body of a flattened part as text.
    let message: NewMessage = serde_json::from_value(message.into()).map_err(|error| {
        Problem::unprocessable("invalid_body", error.to_string()).with_named_field()
    })?;
    let now = now_ms();
    let next = cron::next(&cron, now).map_err(|reason| Problem::invalid_field("cron", reason))?;
    let message = message.check(&topic, now)?;
    if message.dedup.is_some() {
        return Err(Problem::invalid_field(
            "dedup_id",
            "a schedule would publish only its first message",
        ));
    }
    submit_counted(&admin, &topic, QueueRequestKind::Schedule { name, cron, next, message })
        .await?;
    topics::get(State(admin), Path(topic)).await
}

/// Deletes a schedule.
#[utoipa::path(delete, path = "/v1/topics/{topic}/schedules/{name}",
    operation_id = "delete_schedule", tag = "queue",
    params(("topic" = String, Path), ("name" = String, Path)),
    responses((status = 200, body = TopicDetails), (status = 404, body = Problem)))]
pub(crate) async fn delete(
    State(admin): State<AdminApi>,
    Path((topic, name)): Path<(String, String)>,
) -> Result<Json<TopicDetails>, Problem> {
    submit_counted(&admin, &topic, QueueRequestKind::Unschedule(name)).await?;
    topics::get(State(admin), Path(topic)).await
}
