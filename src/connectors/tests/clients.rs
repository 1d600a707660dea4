//! Helpers for the tests of several kinds' clients.

use marketplace::SimulatedShop;
use marketplace::fake::Fake;

use crate::amazon::AmazonSettings;
use crate::connect::{Examination, Verdict};
use crate::settings::ChannelSettings;
use crate::walmart::{FeedType, WalmartSettings};
use crate::{PushError, QuantityRow, RowOutcome, TimedResponse};

/// A seller in the United States and Canada.
pub(crate) fn amazon_settings(fake: &Fake) -> AmazonSettings {
    AmazonSettings {
        base_url: fake.url.clone(),
        token_url: format!("{}/token", fake.url),
        client_id: "amzn1.app".into(),
        client_secret: "secret".into(),
        refresh_token: "Atzr|1".into(),
        marketplaces: vec!["ATVPDKIKX0DER".into(), "A2EUQ1WTGCTBG2".into()],
        seller_id: "A0SELLER".into(),
    }
}

pub(crate) fn walmart_settings(fake: &Fake) -> WalmartSettings {
    WalmartSettings {
        base_url: fake.url.clone(),
        token_url: format!("{}/v3/token", fake.url),
        client_id: "id".into(),
        client_secret: "secret".into(),
        feeds: FeedType::Inventory,
        adds_reserved: true,
    }
}

pub(crate) fn with(settings: &ChannelSettings, more: &[(&str, &str)]) -> ChannelSettings {
    let mut all = settings.clone();
    all.values.extend(more.iter().copied().collect::<ChannelSettings>().values);
    all
}

/// The texts of all findings with this verdict.
pub(crate) fn findings(result: &Examination, verdict: Verdict) -> String {
    let findings = result.findings.iter().filter(|one| one.verdict == verdict);
    findings.flat_map(|one| [&one.what, " ", &one.cure]).collect()
}

/// The outcomes of pushes to a simulated shop with faults.
#[derive(Debug, Default)]
pub(crate) struct CheckedOutcomes(Vec<RowOutcome>);

impl CheckedOutcomes {
    /// Runs a push, asserts that its outcomes match what the shop applied, and returns them.
    pub(crate) async fn check(
        &mut self,
        shop: &SimulatedShop,
        rows: &[QuantityRow],
        push: impl Future<Output = Result<TimedResponse<Vec<RowOutcome>>, PushError>>,
    ) -> Vec<RowOutcome> {
        let earlier = shop.pushes().len();
        let result = push.await;
        let received = &shop.pushes()[earlier..];
        let Ok(TimedResponse { value: outcomes, .. }) = result else {
            assert!(received.iter().all(|push| !push.applied), "{received:?} after {result:?}");
            return Vec::new();
        };
        for (row, outcome) in rows.iter().zip(&outcomes) {
            let is_applied = received.iter().any(|push| push.sku == row.place.sku && push.applied);
            match outcome {
                RowOutcome::Unknown => {}
                RowOutcome::Confirmed
                | RowOutcome::Accepted
                | RowOutcome::AcceptedInstead { .. } => {
                    assert!(is_applied, "{row:?} {outcome:?}");
                }
                _ => assert!(!is_applied, "{row:?} {outcome:?}"),
            }
        }
        self.0.extend_from_slice(&outcomes);
        outcomes
    }

    /// Returns true if more than five rows were confirmed, one failed, and one has an unknown outcome.
    pub(crate) fn has_each_outcome(&self) -> bool {
        self.0.iter().filter(|outcome| **outcome == RowOutcome::Confirmed).count() > 5
            && self.0.iter().any(|outcome| matches!(outcome, RowOutcome::Failed(_)))
            && self.0.contains(&RowOutcome::Unknown)
    }
}

/// Asserts that no SKU got a lower quantity after a higher one.
pub(crate) fn assert_pushes_rise(shop: &SimulatedShop, skus: &[&str]) {
    for sku in skus {
        let pushes = shop.pushes().into_iter().filter(|push| push.sku == *sku);
        let quantities: Vec<i64> = pushes.map(|push| push.to).collect();
        assert!(quantities.is_sorted(), "{sku}: {quantities:?}");
    }
}
