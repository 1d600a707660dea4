//! `/v1/channels/{channel}/share`: a share of the split stock for a channel that the policies do not name.

use std::collections::BTreeSet;

use axum::extract::State;
use axum::http::HeaderMap;
use schema::changes::{DryRun, Imported};
use state::Data;
use state::allocation::policy::{Mode, Policy, Weights};

use context::http::extract::{Json, Path, Query};
use context::{AdminApi, Problem};

/// The patterns of the policies that split a SKU of a channel among other channels only.
pub(crate) fn without_share(data: &Data, name: &str) -> BTreeSet<String> {
    let lacks = |policy: &&Policy| {
        let Weights::Fixed(weights) = &policy.weights else { return false };
        policy.mode == Mode::Split && !weights.is_empty() && !weights.contains_key(name)
    };
    let sells = data.channels.get(name).is_some_and(|channel| !channel.definition.shows_on_hand());
    let listed =
        data.stock.iter().filter(|(sku, _)| sells && data.listed_on(name, sku).count() > 0);
    let policies = listed.filter_map(|(sku, _)| data.policy_of(sku));
    policies.filter(lacks).map(|policy| policy.sku.clone()).collect()
}

/// Gives a channel the average weight in each `split` policy of its SKUs that has none for it.
///
/// That is a change, which has a preview and can be undone.
#[utoipa::path(post, path = "/v1/channels/{channel}/share", operation_id = "give_channel_share", tag = "channels",
    params(("channel" = String, Path), DryRun),
    responses((status = 200, body = Imported), (status = 404, body = Problem),
        (status = 409, description = "The policies were changed meanwhile", body = Problem)))]
pub(super) async fn post(
    State(admin): State<AdminApi>,
    Path(name): Path<String>,
    Query(DryRun { dry_run }): Query<DryRun>,
    headers: HeaderMap,
) -> Result<Json<Imported>, Problem> {
    admin.barrier().await?;
    admin.check_channel(&name)?;
    let planned = admin.read_state(move |frozen, _| {
        let (lacking, mut policies) =
            (without_share(&frozen.data, &name), frozen.data.policies.clone());
        for policy in policies.iter_mut().filter(|policy| lacking.contains(&policy.sku)) {
            let Weights::Fixed(weights) = &mut policy.weights else { continue };
            let given = weights.values().map(|weight| u64::from(*weight)).filter(|n| *n > 0);
            let (count, sum) = given.fold((0, 0_u64), |(count, sum), n| (count + 1, sum + n));
            if let Some(average) = sum.checked_div(count).and_then(|n| u32::try_from(n).ok()) {
                weights.entry(name.clone()).or_insert(average);
            }
        }
        Ok((policies, frozen.data.policies_version))
    });
    let (policies, version) = planned.await?;
    imports::policies(&admin, &headers, policies, Some(version), dry_run).await.map(Json)
}
