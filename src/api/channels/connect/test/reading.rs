//! The steps of a test that change nothing. They use clients of their own, so they do not share the pusher's beliefs.

use connectors::api::ApiError;
use connectors::connect::{self, Finding, Verdict};
use connectors::kind::Role;
use connectors::{OfferAddress, PushError};
use parsing::ParseResult;
use parsing::catalogue::LookupResult;
use runtime::text::counted;
use schema::connect::ConnectRequest;
use state::limits::DAY_MS;
use state::links::catalogue::Tracking;

use super::super::settings::RequestedConnection;
use super::events;
use super::run::{StepResult, TestRun};

/// The time whose orders are read.
const ORDERS_SINCE_MS: u64 = 7 * DAY_MS;
const RELINK: &str = "Check the listing in the shop, and its link and location here";

impl TestRun {
    fn failure(&self, error: &ApiError) -> StepResult {
        StepResult::failed(error.to_string(), node::poll::suggested_fix(self.channel.kind, error))
    }

    /// Repeats the checks of `channel connect`.
    pub(super) async fn check_settings(&self) -> StepResult {
        let name = &self.channel.name;
        if !self.channel.is_connected {
            return StepResult::skipped("its settings are in a config file");
        }
        let wanted =
            match RequestedConnection::of(&self.admin, name, ConnectRequest::default()).await {
                Ok(wanted) => wanted,
                Err(problem) => return StepResult::failed(problem.detail(), ""),
            };
        let exam =
            connect::examine(name, wanted.kind, &wanted.settings, wanted.is_secret_given).await;
        let joined = |verdict: Verdict| {
            let found = exam.findings.iter().filter(|finding| finding.verdict == verdict);
            let found: Vec<&Finding> = found.collect();
            let all = |part: fn(&Finding) -> &str| {
                let parts = found.iter().map(|finding| part(finding).trim_end_matches('.'));
                let parts: Vec<&str> = parts.filter(|part| !part.is_empty()).collect();
                wanted.settings.without_credentials(&parts.join("; "))
            };
            (!found.is_empty())
                .then(|| (all(|finding| &finding.what), all(|finding| &finding.cure)))
        };
        match (joined(Verdict::Fault), joined(Verdict::Warning)) {
            (Some((cause, fix)), _) => StepResult::failed(cause, fix),
            (None, Some((cause, fix))) => StepResult::warning(cause, fix),
            (None, None) => {
                StepResult::passed("the address, the credentials and the permissions work")
            }
        }
    }

    pub(super) async fn read_orders(&self) -> StepResult {
        let source = if self.channel.poll.every().0 > 0 { self.channel.source() } else { None };
        let (name, is_adapter) = (&self.channel.name, self.channel.kind.role == Role::Adapter);
        let Some(source) = source else {
            let letter =
                is_adapter.then(|| events::dead_letter(self.admin.read().state().data(), name));
            return letter.flatten().unwrap_or_else(|| StepResult::skipped("it is not polled"));
        };
        let since_ms = runtime::clock::now_ms().saturating_sub(ORDERS_SINCE_MS);
        let page = match source.changes(since_ms, None).await {
            Ok(page) => page,
            Err(error) => return self.failure(&error),
        };
        if is_adapter
            && let Some(problem) =
                events::check(self.admin.read().state().data(), name, &page.records)
        {
            return problem;
        }
        let dead = page.records.iter().find_map(|record| match &record.understood {
            ParseResult::Dead(reason) => Some(reason),
            _ => None,
        });
        let read = format!("{} of the last 7 days", counted(page.records.len(), "record"));
        dead.map_or_else(
            || StepResult::passed(read),
            |reason| {
                StepResult::warning(
                    format!("a record cannot be read: {reason}"),
                    "See the messages that could not be recorded",
                )
            },
        )
    }

    pub(super) async fn read_product(&self, address: &OfferAddress) -> StepResult {
        let Some(source) = self.channel.source() else {
            return StepResult::skipped("it has no API");
        };
        let product = match source.look_up(&address.listing).await {
            Ok(LookupResult::Found(product)) => product,
            Ok(LookupResult::Unknown) => {
                return StepResult::skipped("the listing cannot be fetched alone");
            }
            Ok(LookupResult::Deleted) => {
                return StepResult::failed("the listing was deleted in the shop", RELINK);
            }
            Err(error) => return self.failure(&error),
        };
        let item = product.items.iter().find(|item| item.spec.id == address.listing);
        match item.and_then(|item| item.tracking.as_ref()) {
            Some(Tracking::Marketplace) => StepResult::failed(
                "the marketplace ships this listing, and sets its quantity",
                "Test another SKU",
            ),
            Some(Tracking::Untracked) => StepResult::failed(
                "the shop does not track the stock of this listing",
                "Switch on its stock tracking in the shop",
            ),
            _ => StepResult::passed("the shop has the listing"),
        }
    }

    /// The quantity that the listing shows; `None` if the channel takes no quantities.
    pub(super) async fn quantity(&self, address: &OfferAddress) -> Result<Option<i64>, StepResult> {
        let Some(client) = self.channel.target() else { return Ok(None) };
        let read = client.read_each(std::slice::from_ref(address)).await.map_err(|error| {
            let is_denied = matches!(error, PushError::Unauthorised(_));
            let fix =
                if is_denied { "Check the credentials and their permissions" } else { RELINK };
            StepResult::failed(error.to_string(), fix)
        })?;
        read.value
            .into_iter()
            .next()
            .transpose()
            .map_err(|reason| StepResult::failed(reason, RELINK))
    }

    pub(super) async fn read_first(
        &self,
        address: &OfferAddress,
        found: &mut Option<i64>,
    ) -> StepResult {
        let is_pushed =
            self.admin.read().state().data().is_pushed(&self.channel.name, &address.sku);
        let read = if is_pushed { self.quantity(address).await } else { Ok(None) };
        match read {
            Ok(Some(units)) => StepResult::passed(format!("it shows {}", found.insert(units))),
            Ok(None) => StepResult::skipped("it gets no quantities"),
            Err(failure) => failure,
        }
    }
}
