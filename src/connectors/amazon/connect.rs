//! Connects an Amazon seller: the guide and the checks.

use serde::Deserialize;

use super::AmazonSettings;
use super::orders::AmazonOrders;
use super::quantities::ITEMS;
use super::subscriptions::{POLICY, queue_arn};
use crate::amazon::KIND;
use crate::api::{ApiCall, ApiError, quoted};
use crate::connect::{Examination, Examined, KeyNeed, KindGuide, PromptedKey};
use crate::settings::{CallLimits, ChannelSettings};

const PARTICIPATIONS: &str = "/sellers/v1/marketplaceParticipations";
const MARKETPLACES: &str = "api.marketplaces";
/// The largest marketplaces of the regions. They come first, because a SKU in several is the listing of the first in
/// which the seller ships it.
const LARGEST: [&str; 3] = ["www.amazon.com", "www.amazon.de", "www.amazon.co.jp"];
const WRONG_CLIENT: &str = "Copy the client identifier and the client secret from the application's LWA credentials. \
    A secret expires after 180 days";
/// Amazon denies each call alike. Only the details of its reason tell an expired secret from a missing role.
const EXPIRED: &str = "If the secret has expired, choose Rotate secret in the application's LWA credentials, and \
    enter the new one";
/// The life of a client secret.
const SECRET_LIFE_MS: u64 = 180 * types::limits::DAY_MS;
const WRONG_GRANT: &str = "Choose Authorize on this application, and copy the new refresh token";

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[
        "You need the Professional selling plan, and the login of the account's primary user.",
        "In the Solution Provider Portal (in Seller Central: Apps and Services, Develop Apps), register as a private \
         developer. Amazon reviews the profile, which can take two weeks.",
        "Add an application of the SP API with the roles Product Listing, Inventory and Order Tracking, and Selling \
         Partner Insights. With FBA, add Amazon Fulfillment. Copy its LWA credentials.",
        "Choose Authorize on the application, and copy the refresh token.",
        "Copy the merchant token from Settings, Account Info.",
        "The client secret expires after 180 days, and you are warned 14 days before. If it is not new, give the rotation \
         deadline of its LWA credentials as its expiry date.",
        "To be notified of sales at once, create a standard SQS queue, and an AWS user with sqs:ReceiveMessage, \
         sqs:DeleteMessage and sqs:ChangeMessageVisibility on it.",
        POLICY,
    ],
    keys: &[
        PromptedKey {
            key: "api.base_url",
            label: "Region: na (the Americas), eu (Europe, Middle East, Africa, India) or fe (Far East)",
            need: KeyNeed::Needed,
        },
        PromptedKey { key: "api.client_id", label: "Client identifier", need: KeyNeed::Needed },
        PromptedKey { key: "api.client_secret", label: "Client secret", need: KeyNeed::Needed },
        PromptedKey { key: "api.refresh_token", label: "Refresh token", need: KeyNeed::Needed },
        PromptedKey { key: "api.seller_id", label: "Merchant token", need: KeyNeed::Needed },
        PromptedKey {
            key: "sqs.queue_url",
            label: "URL of the SQS queue",
            need: KeyNeed::Optional,
        },
        PromptedKey { key: "sqs.access_key_id", label: "AWS access key", need: KeyNeed::Optional },
        PromptedKey {
            key: "sqs.secret_access_key",
            label: "AWS secret access key",
            need: KeyNeed::Optional,
        },
    ],
    rate: CallLimits { per_second: 5.0, burst: 10, per_day: 0 },
};

#[derive(Deserialize)]
struct Participations {
    payload: Vec<Participation>,
}

#[derive(Deserialize)]
struct Participation {
    marketplace: Marketplace,
    participation: ParticipationState,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Marketplace {
    id: String,
    domain_name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ParticipationState {
    is_participating: bool,
}

/// Corrects the settings that need no call: the region's address, the queue's region, and the webhook address.
pub(super) fn correct(given: &ChannelSettings, result: &mut Examination) {
    let address = given.get("api.base_url").unwrap_or_default().trim().to_ascii_lowercase();
    let (scheme, rest) = address.split_once("://").unwrap_or(("https", &address));
    match rest.split(['/', '?', '#']).next().unwrap_or_default() {
        region @ ("na" | "eu" | "fe") => {
            result
                .found
                .set("api.base_url", format!("https://sellingpartnerapi-{region}.amazon.com"));
        }
        host if host.contains(['.', ':']) && !host.starts_with("sellercentral") => {
            result.found.set("api.base_url", format!("{scheme}://{host}"));
        }
        _ => result.add_error("api.base_url is no region of Amazon's API", "Give na, eu or fe"),
    }
    result.found.set("webhook_url", "");
    let Some(queue) = given.get("sqs.queue_url") else {
        if given.get("sns.topics").is_none() {
            result.warn(
                "Amazon sends no webhooks, and there is no SQS queue, so polls find the sales",
                format!(
                    "Give sqs.queue_url, sqs.access_key_id and sqs.secret_access_key. {POLICY}"
                ),
            );
        }
        return;
    };
    if queue_arn(queue, "").is_none() {
        let fix = "Give the URL of a standard queue: https://sqs.REGION.amazonaws.com/ACCOUNT/NAME";
        result.add_error("Amazon cannot send to sqs.queue_url", fix);
    } else if given.get("sqs.region").is_none() {
        match queue.strip_prefix("https://sqs.").and_then(|rest| rest.split_once('.')) {
            Some((region, _)) => result.found.set("sqs.region", region),
            None => result.add_error("sqs.queue_url names no region", "Give sqs.region"),
        }
    }
}

pub(crate) async fn examine(Examined { name, settings, .. }: Examined<'_>) -> Examination {
    let mut result = Examination::default();
    correct(settings, &mut result);
    if result.has_errors() {
        return result;
    }
    // A channel needs marketplaces, and only its client can ask for them.
    let mut complete = settings.clone();
    complete.values.entry(MARKETPLACES.into()).or_insert_with(|| "unknown".into());
    let Some(channel) = result.channel(name, KIND, &complete) else { return result };
    let seller = channel.api.as_ref().and_then(AmazonSettings::of);
    let Some((Ok(orders), seller)) =
        seller.map(|settings| (AmazonOrders::new(&settings), settings))
    else {
        result.add_error("the settings of the API cannot be used", "Check api.base_url");
        return result;
    };
    let given = settings.get(MARKETPLACES).map(|_| seller.marketplaces.as_slice());
    let checked = match orders.first_marketplace(given, &mut result).await {
        Ok(Some(marketplace)) => orders.check(&seller, &marketplace, &mut result).await,
        other => other.map(drop),
    };
    result.secret_life_ms = Some(SECRET_LIFE_MS);
    if let Err(error) = checked {
        result.failed(
            "calling Amazon",
            &error,
            if error.refuses_grant() { WRONG_GRANT } else { WRONG_CLIENT },
        );
    }
    result
}

fn add_role(role: &str) -> String {
    format!(
        "give the application the role {role}, authorize it again, and use the new refresh token"
    )
}

impl AmazonOrders {
    /// Finds the seller's marketplaces, or checks the given ones. Returns the first; `None` after a fault.
    async fn first_marketplace(
        &self,
        given: Option<&[String]>,
        result: &mut Examination,
    ) -> Result<Option<String>, ApiError> {
        let response = self.account.send(ApiCall::get(PARTICIPATIONS)).await?;
        if response.status == 403 {
            if given.is_none() {
                let role = add_role("Selling Partner Insights");
                let fix = format!(
                    "{EXPIRED}. Otherwise check the region. Then give {MARKETPLACES}, or {role}"
                );
                let reason = response.complaint();
                result.add_error(
                    format!("Amazon refuses to list the seller's marketplaces: {reason}"),
                    fix,
                );
            }
            return Ok(given.and_then(<[String]>::first).cloned());
        }
        let listed: Participations = response.parsed()?;
        let active = listed.payload.into_iter().filter(|one| one.participation.is_participating);
        let mut all: Vec<Marketplace> = active.map(|one| one.marketplace).collect();
        if let Some(given) = given {
            for id in given.iter().filter(|id| all.iter().all(|one| one.id != **id)) {
                let fix = format!("Check the region, or leave out {MARKETPLACES}");
                result.add_error(format!("the seller does not sell in the marketplace {id}"), fix);
            }
            return Ok(if result.has_errors() { None } else { given.first().cloned() });
        }
        // The list also has marketplaces for payments, invoices and other shops' parcels, which have no listings.
        all.retain(|one| one.domain_name.trim_start_matches("www.").starts_with("amazon."));
        all.sort_by_key(|one| !LARGEST.contains(&one.domain_name.as_str()));
        let (ids, names): (Vec<_>, Vec<_>) =
            all.into_iter().map(|one| (one.id, one.domain_name)).unzip();
        if ids.is_empty() {
            result
                .add_error("the seller sells in no marketplace of this region", "Check the region");
        } else {
            result.good(format!("the seller sells on {}", quoted(&names.join(", "))));
            result.found.set(MARKETPLACES, ids.join(","));
        }
        Ok(ids.into_iter().next())
    }

    /// Checks the roles and the merchant token, and lists the supply sources. An error ends the checks.
    async fn check(
        &self,
        seller: &AmazonSettings,
        marketplace: &str,
        result: &mut Examination,
    ) -> Result<(), ApiError> {
        let search = ApiCall::get(ITEMS)
            .segment(&seller.seller_id)
            .query("marketplaceIds", marketplace)
            .query("identifiers", "stockraft")
            .query("identifiersType", "SKU");
        let response = self.account.send(search).await?;
        if matches!(response.status.as_u16(), 400 | 403) {
            let role = add_role("Product Listing");
            result.add_error(
                format!("Amazon refuses the listings of api.seller_id: {}", response.complaint()),
                format!(
                    "{EXPIRED}. Otherwise check the merchant token under Settings, Account Info. If it is right, {role}"
                ),
            );
        } else {
            response.success()?;
            result.good("the merchant token is right, and the application may set its listings");
            result.account = Some(format!("{} at {}", seller.seller_id, seller.base_url));
        }
        // Searches are left to the polls: Amazon allows one in three minutes. No order has this id.
        match self.order("000-0000000-0000000").await {
            Ok(_) | Err(ApiError::Refused(_)) => {}
            Err(ApiError::Unauthorised(reason)) => result.add_error(
                format!("Amazon refuses the seller's orders: {reason}"),
                format!("In Develop Apps, {}", add_role("Inventory and Order Tracking")),
            ),
            Err(error) => return Err(error),
        }
        match self.places().await {
            Ok(places) => result.other_places = places,
            // Most sellers have no Multi-Location Inventory, and need no right to it.
            Err(ApiError::Unauthorised(_) | ApiError::Refused(_) | ApiError::NotFound(_)) => {}
            Err(error) => result.warn(
                format!("listing supply sources failed: {error}"),
                "With Multi-Location Inventory, map each to one of your locations",
            ),
        }
        Ok(())
    }
}
