//! Forecasts when the disks of the data and of the backups fill, from one sample of their free space a day.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cluster::durable::{free_bytes, write_private};
use serde::{Deserialize, Serialize};
use state::limits::DAY_MS;

use config::Config;
use context::AdminApi;
use runtime::clock::now_ms;

/// The file in `data_dir` that keeps the samples across restarts.
const FILE: &str = "disk-space.json";
const INTERVAL: Duration = Duration::from_secs(10 * 60);
const SAMPLES_MIN: usize = 5;
/// Each half of the samples then covers a week.
const SAMPLES_MAX: usize = 15;
/// A warning begins below the first number of days and ends at the second, so that it does not come and go.
const WARNING_DAYS: u64 = 31;
const ALL_CLEAR_DAYS: u64 = 45;

/// The days until a disk is full, for each directory with a warning.
pub(super) type DaysLeft = BTreeMap<PathBuf, u64>;
type SamplesByDirectory = BTreeMap<PathBuf, Vec<SpaceSample>>;

#[derive(Clone, Copy, PartialEq, Deserialize, Serialize)]
struct SpaceSample {
    at_ms: u64,
    free_bytes: u64,
}

/// Keeps the forecast up to date.
pub(super) async fn watch(admin: &AdminApi) {
    // Free space is not typical during a start, so the first round stores no sample.
    let mut stores = false;
    loop {
        let config = Arc::clone(&admin.config);
        if let Ok(mut all) = runtime::task::blocking(move || forecast(&config, stores)).await {
            let cache = super::cache(admin);
            let mut warned = cache.filling_disks.lock();
            all.retain(|dir, days| {
                *days < if warned.contains_key(dir) { ALL_CLEAR_DAYS } else { WARNING_DAYS }
            });
            *warned = all;
        }
        tokio::time::sleep(INTERVAL).await;
        stores = true;
    }
}

fn forecast(config: &Config, stores: bool) -> DaysLeft {
    let file = config.node.data_dir.join(FILE);
    let bytes = std::fs::read(&file).unwrap_or_default();
    let before: SamplesByDirectory = serde_json::from_slice(&bytes).unwrap_or_default();
    let backups = config.backup.iter().filter(|backup| !backup.is_remote());
    let data = (config.node.data_dir.clone(), config.ingest.min_free_disk.0);
    let (mut after, mut all) = (SamplesByDirectory::new(), DaysLeft::new());
    for (dir, reserved_bytes) in backups.map(|backup| (backup.dir(), 0)).chain([data]) {
        let now = SpaceSample { at_ms: now_ms(), free_bytes: free_bytes(&dir) };
        let mut samples = before.get(&dir).cloned().unwrap_or_default();
        add(&mut samples, now);
        let days = days_left(&samples, now.free_bytes.saturating_sub(reserved_bytes));
        all.extend(days.map(|days| (dir.clone(), days)));
        after.insert(dir, samples);
    }
    if stores
        && after != before
        && let Err(error) = write_private(&file, &serde_json::to_vec(&after).unwrap_or_default())
    {
        tracing::warn!(%error, "{FILE} cannot be written");
    }
    all
}

/// Adds a sample if the last one is a day old. Samples of a clock that was ahead are dropped.
fn add(samples: &mut Vec<SpaceSample>, now: SpaceSample) {
    samples.retain(|sample| sample.at_ms <= now.at_ms);
    if samples.last().is_none_or(|last| now.at_ms - last.at_ms >= DAY_MS) {
        samples.push(now);
    }
    samples.drain(..samples.len().saturating_sub(SAMPLES_MAX));
}

/// The days until `usable_bytes` are used up; `None` without steady growth. The slower half of the samples gives the
/// rate, so that one large file is no trend.
fn days_left(samples: &[SpaceSample], usable_bytes: u64) -> Option<u64> {
    if samples.len() < SAMPLES_MIN {
        return None;
    }
    let days = |from: &SpaceSample, to: &SpaceSample| {
        let used = u128::from(from.free_bytes.checked_sub(to.free_bytes)?);
        let span_ms = u128::from(to.at_ms.checked_sub(from.at_ms)?);
        let left_ms = (u128::from(usable_bytes) * span_ms).checked_div(used)?;
        u64::try_from(left_ms / u128::from(DAY_MS)).ok()
    };
    let middle = samples.get(samples.len() / 2)?;
    Some(days(samples.first()?, middle)?.max(days(middle, samples.last()?)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn days_after(daily_free_bytes: &[u64]) -> Option<u64> {
        let mut samples = Vec::new();
        for (day, &free_bytes) in (0_u64..).zip(daily_free_bytes) {
            add(&mut samples, SpaceSample { at_ms: day * DAY_MS, free_bytes });
            add(&mut samples, SpaceSample { at_ms: day * DAY_MS + 1, free_bytes: 0 });
        }
        days_left(&samples, *daily_free_bytes.last()?)
    }

    // One upload would raise an alert, or a quiet year would hide new growth.
    #[test]
    fn only_recent_steady_growth_is_a_trend() {
        assert_eq!(days_after(&[340, 330, 320, 310, 300]), Some(30));
        assert_eq!(days_after(&[330, 320, 310, 300]), None);
        assert_eq!(days_after(&[900, 899, 898, 301, 300]), Some(300));
        assert_eq!(days_after(&[340, 330, 320, 310, 900]), None);
        let late: Vec<u64> = (0..100_u64).map(|day| 300 - 10 * day.saturating_sub(85)).collect();
        assert_eq!(days_after(&late), Some(16));
    }
}
