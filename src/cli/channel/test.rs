//! `stockraft channel test`: tries a channel against its service.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::{ApiResponse, calls};
use runtime::terminal::print_error;
use schema::channel_test::{
    ChannelTest, ChannelTestRequest, ChannelTestStep, TestOutcome, TestStage,
};

use super::connect::questions::choice;
use crate::cli::ask::{client, fetch};
use crate::cli::import::change::Consent;
use crate::cli::output::{line, show};
use crate::cli::{CommandError, NodeAddress, Output};

/// The pause between two looks at the progress.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Args)]
pub(crate) struct TestArgs {
    /// The channel.
    channel: String,
    /// The SKU whose listing is tested. Defaults to a well-stocked one.
    #[arg(long)]
    sku: Option<String>,
    /// Save the requests and responses to this file for a bug report, without secrets or personal data.
    #[arg(long, value_name = "FILE")]
    record: Option<PathBuf>,
    /// How long to wait for the webhook [default: 90].
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(..=120))]
    webhook_wait: Option<u64>,
    /// Run only the read checks, without prompting.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Lower the listing without asking.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    target: NodeAddress,
}

fn words(step: &ChannelTestStep) -> String {
    let took = step.took_ms.map(|ms| format!("{}.{:02} s", ms / 1_000, ms % 1_000 / 10));
    let (detail, took) = (step.detail.trim_end_matches('.'), took.unwrap_or_default());
    let fix = step.fix.as_ref().map(|fix| format!(". {fix}")).unwrap_or_default();
    let (name, outcome) = (step.step.to_string(), step.outcome.to_string());
    line(&format!("{name:<10} {outcome:<8} {took:>8}  {detail}{fix}"))
}

/// Runs one test, and prints each step from the `first` on when it ends.
async fn follow(
    target: &NodeAddress,
    channel: &str,
    request: &ChannelTestRequest,
    first: TestStage,
) -> Result<ApiResponse<ChannelTest>, CommandError> {
    let client = client(target)?;
    let mut test = client.send_request(&calls::begin_channel_test(channel, request)).await?;
    let mut said = 0;
    loop {
        let ended = test.steps.iter().take_while(|step| step.outcome != TestOutcome::Running);
        for (index, step) in ended.enumerate().skip(said) {
            let is_reached = test.steps.iter().take(index + 1).any(|step| step.step == first);
            let is_shown = is_reached || step.outcome == TestOutcome::Failed;
            // The question or the last line says why nothing was lowered.
            let is_shown = is_shown && (request.lower || step.step != TestStage::Lower);
            if is_shown && target.output() == Output::Table {
                print_error(&words(step));
            }
            said = index + 1;
        }
        if !test.is_running {
            return Ok(test);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        test = client.send_request(&calls::get_channel_test(channel)).await.inspect_err(|_| {
            print_error("the test was interrupted. A lowered listing is restored within 5 minutes");
        })?;
    }
}

/// Runs the steps that only read, asks on a terminal, and runs the others.
pub(super) async fn ask_and_run(
    target: &NodeAddress,
    channel: &str,
    mut request: ChannelTestRequest,
    asks: bool,
) -> Result<ApiResponse<ChannelTest>, CommandError> {
    let test = follow(target, channel, &request, TestStage::Settings).await?;
    let is_read = |step: &ChannelTestStep| {
        step.step == TestStage::Read && step.outcome == TestOutcome::Passed
    };
    let may_lower = asks && test.has_passed && test.steps.iter().any(is_read);
    if !may_lower {
        return Ok(test);
    }
    let Some(sku) = test.sku.clone() else { return Ok(test) };
    let question = format!("Lower {sku:?} in {channel} by one unit for a moment, and restore it?");
    if choice(&question, &["yes", "no"], Some("no"))? == "no" {
        return Ok(test);
    }
    (request.sku, request.lower) = (Some(sku), true);
    follow(target, channel, &request, TestStage::Lower).await
}

pub(crate) async fn run(args: TestArgs) -> Result<(), CommandError> {
    let TestArgs { channel, sku, record, webhook_wait, dry_run, yes, target } = args;
    let unwritable =
        |file: &PathBuf, error| CommandError::Usage(format!("{}: {error}", file.display()));
    if let Some(file) = &record {
        let opened = std::fs::File::options().create(true).append(true).open(file);
        opened.map_err(|error| unwritable(file, error))?;
    }
    let request = ChannelTestRequest {
        sku,
        lower: yes,
        record: record.is_some(),
        webhook_wait_s: webhook_wait,
    };
    let test =
        ask_and_run(&target, &channel, request, Consent { dry_run, yes }.is_interactive()).await?;
    if let Some(file) = &record {
        let recording = fetch(&target, calls::get_channel_recording(&channel)).await?;
        let json = serde_json::to_string_pretty(&*recording).unwrap_or_default();
        std::fs::write(file, json + "\n").map_err(|error| unwritable(file, error))?;
        print_error(&format!(
            "{} has the exchanges. Read it before you publish it",
            file.display()
        ));
    }
    show(&target, &test, |test| {
        let is_lowered = test.steps.iter().any(|step| step.step == TestStage::Restore);
        let sku = test.sku.as_ref().map(|sku| format!(" with {sku:?}")).unwrap_or_default();
        let rest =
            if is_lowered || yes { "" } else { ". It was only read: --yes also tests a push" };
        let passed =
            test.has_passed.then(|| vec![line(&format!("{channel} has passed{sku}{rest}"))]);
        passed.into_iter().collect()
    });
    if test.has_passed {
        Ok(())
    } else {
        Err(CommandError::Operation(format!("{channel} has failed its test")))
    }
}
