//! The commands of `stockraft channel` that concern the stock of an ERP.

use std::time::Duration;

use tokio::time::Instant;

use crate::cli::ask::{fetch, fetch_all};
use crate::cli::output::{progress, show, table};
use crate::cli::{CommandError, NodeAddress};
use client::{ApiResponse, calls};
use schema::channels::{ChannelDetails, DifferenceStatus, PushSwitch, StockDifference};
use schema::page::ListPage;

/// The pause between two looks at an opening count.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long an opening count may make no progress before the command stops waiting for it.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);

type Differences = ListPage<ApiResponse<StockDifference>>;

async fn differences(target: &NodeAddress, channel: &str) -> Result<Differences, CommandError> {
    fetch_all(target, calls::list_differences(channel)).await
}

async fn details(
    target: &NodeAddress,
    channel: &str,
) -> Result<ApiResponse<ChannelDetails>, CommandError> {
    fetch(target, calls::get_channel(channel)).await
}

fn print(target: &NodeAddress, differences: &Differences) {
    show(target, differences, |all| {
        table!(&all.items, [sku, location, ledger, erp, status, change, drift, cause])
    });
}

/// Lists the stock that differs.
pub(crate) async fn compare(target: &NodeAddress, channel: &str) -> Result<(), CommandError> {
    print(target, &differences(target, channel).await?);
    Ok(())
}

/// Takes the opening count, waits for it, and lists the stock that still differs.
pub(crate) async fn count(target: &NodeAddress, channel: &str) -> Result<(), CommandError> {
    fetch(target, calls::take_opening_count(channel)).await?;
    print(target, &await_count(target, channel).await?);
    Ok(())
}

/// Resynchronises a restored ERP, waits for that, and lists the stock that still differs.
pub(crate) async fn resync(target: &NodeAddress, channel: &str) -> Result<(), CommandError> {
    fetch(target, calls::resync_channel(channel)).await?;
    print(target, &await_count(target, channel).await?);
    Ok(())
}

/// Waits for the opening count, and returns the stock that still differs.
pub(crate) async fn await_count(
    target: &NodeAddress,
    channel: &str,
) -> Result<ListPage<ApiResponse<StockDifference>>, CommandError> {
    let bar = progress(0);
    let (mut max, mut last, mut gives_up) = (0, 0, Instant::now() + STALL_TIMEOUT);
    loop {
        let is_reading = details(target, channel)
            .await?
            .erp
            .as_ref()
            .is_some_and(|erp| erp.opening || erp.resyncing);
        let found = differences(target, channel).await?;
        let counting =
            found.items.iter().filter(|found| found.status == DifferenceStatus::Counting).count();
        let counting = u64::try_from(counting).unwrap_or(u64::MAX);
        if !is_reading && counting == 0 {
            bar.finish_and_clear();
            return Ok(found);
        }
        max = max.max(counting);
        bar.set_length(max);
        bar.set_position(max - counting);
        if std::mem::replace(&mut last, counting) != counting {
            gives_up = Instant::now() + STALL_TIMEOUT;
        } else if gives_up <= Instant::now() {
            bar.abandon();
            return Err(CommandError::Operation(format!(
                "the count is not finished, and goes on once {channel} is polled: `stockraft channel status {channel}` \
                 says what hinders that"
            )));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Lists the quantities that pushes would overwrite in an ERP. That is an error unless the switch allows it.
pub(crate) async fn check_overwritten(
    target: &NodeAddress,
    channel: &str,
    switch: &PushSwitch,
) -> Result<(), CommandError> {
    let response = details(target, channel).await?;
    if !switch.pushes || switch.overwrite || response.erp.is_none() || !response.definition.fetches
    {
        return Ok(());
    }
    let mut found = differences(target, channel).await?;
    found.items.retain(|found| found.status != DifferenceStatus::Reserved);
    if found.items.is_empty() {
        return Ok(());
    }
    print(target, &found);
    Err(CommandError::Operation(format!(
        "nothing was changed: pushes would overwrite these {} quantities in {channel} with the ledger's. If {channel} is \
         right, accept their drifts. If the ledger is, repeat this with --overwrite",
        found.items.len()
    )))
}
