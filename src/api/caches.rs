//! Fills the caches that the console's pages need, before a person opens them.
//!
//! A cold cache reads all orders or a week of sales. The sign-in page already starts the work, and a node whose pages
//! nobody requests does none.

use std::time::Duration;

use tokio::time::Instant;

use context::{AdminApi, Problem};
use inventory::orders::directory::OrderDirectory;
use inventory::stock::sales;

/// The shortest pause between two runs.
const PAUSE_MIN: Duration = Duration::from_secs(30);
/// A pause is at least this many times as long as the run before it.
const PAUSE_FACTOR: u32 = 50;

/// Updates the caches for as long as pages are requested.
pub(crate) async fn keep_warm(admin: &AdminApi) {
    loop {
        admin.console_visited.notified().await;
        let began = Instant::now();
        if let Err(problem) = warm(admin).await {
            tracing::debug!(?problem, "the console's caches were not filled");
        }
        tokio::time::sleep((began.elapsed() * PAUSE_FACTOR).max(PAUSE_MIN)).await;
    }
}

async fn warm(admin: &AdminApi) -> Result<(), Problem> {
    attention::make(admin, attention::ITEMS_DEFAULT, None).await?;
    let live = admin.clone();
    let filled = admin.read_state(move |frozen, history| {
        live.local::<OrderDirectory>().update(frozen);
        sales::report(&live, frozen, history, &live.local())
            .map_err(|error| Problem::internal(error.to_string()))
    });
    filled.await.map(drop)
}
