//! The test of a shop's connection.

use askama::Template;
use client::calls;
use schema::OpenEnum;
use schema::channel_test::{
    ChannelTest, ChannelTestRequest, ChannelTestStep, TestOutcome, TestStage,
};
use schema::channels::ChannelDetails;
use serde::Deserialize;

use super::page_of;
use crate::filters;
use crate::reply::{self, Done, Outcome};
use crate::visit::Visit;

#[derive(Deserialize)]
struct TestForm {
    channel: String,
    #[serde(default)]
    sku: String,
    #[serde(default)]
    lower: bool,
}

#[derive(Template)]
#[template(path = "channels/test.html")]
struct TestPage<'a> {
    visit: &'a Visit,
    shop: ChannelDetails,
    test: Option<ChannelTest>,
    is_running: bool,
}

fn step_name(step: &OpenEnum<TestStage>) -> &str {
    match step.known() {
        Some(TestStage::Settings) => "Check the key and the settings",
        Some(TestStage::Orders) => "Read orders",
        Some(TestStage::Product) => "Read the product",
        Some(TestStage::Read) => "Read its quantity",
        Some(TestStage::Lower) => "Lower it by one",
        Some(TestStage::ReadBack) => "Read it back",
        Some(TestStage::Webhook) => "Wait for the webhook",
        Some(TestStage::Restore) => "Restore it",
        None => step.name(),
    }
}

/// The class of a step's outcome.
fn tone(step: &ChannelTestStep) -> &'static str {
    match step.outcome.known() {
        Some(TestOutcome::Passed) => "good",
        Some(TestOutcome::Running | TestOutcome::Warning) => "warn",
        Some(TestOutcome::Failed) => "bad",
        Some(TestOutcome::Skipped) | None => "",
    }
}

/// The outcome of a step, and its time.
fn result(step: &ChannelTestStep) -> String {
    let took = step.took_ms.map(|ms| format!(", {}.{} s", ms / 1_000, ms % 1_000 / 100));
    format!("{}{}", step.outcome, took.unwrap_or_default())
}

pub(super) async fn page(visit: &Visit) -> Outcome {
    let TestForm { channel, .. } = visit.input()?;
    let shop = visit.fetch(calls::get_channel(&channel)).await?;
    let test = visit.fetch(calls::get_channel_test(&channel)).await.ok();
    let is_running = test.as_ref().is_some_and(|test| test.is_running);
    reply::page("Test the connection", &TestPage { visit, shop, test, is_running })
}

pub(super) async fn begin(visit: &Visit) -> Outcome {
    let TestForm { channel, sku, lower } = visit.input()?;
    let sku = Some(sku.trim().to_owned()).filter(|sku| !sku.is_empty());
    let request = ChannelTestRequest { sku, lower, ..ChannelTestRequest::default() };
    visit.fetch(calls::begin_channel_test(&channel, &request)).await?;
    Ok(Done::new("The test has begun.").then(page_of("test", &channel)).into())
}
