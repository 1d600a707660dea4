//! Checks a seller's key, and finds the ship nodes.
//!
//! Source: Walmart's references "Token Detail" and "Get Partner Configurations".

use std::collections::BTreeMap;

use serde::Deserialize;

use super::WalmartSettings;
use super::orders::WalmartOrders;
use super::places::{ShipNode, ship_nodes};
use crate::api::{ApiCall, ApiError, HttpResponse, quoted};
use crate::connect::{Examination, Examined, KeyNeed, KindGuide, PromptedKey};
use crate::settings::CallLimits;
use crate::walmart::KIND;

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[
        "Sign in at developer.walmart.com/generateKey as a Marketplace seller of the United States.",
        "Copy the client id and the client secret of your own production key.",
        "The key must have full access to inventory and feeds, and may view orders, items and reports.",
    ],
    keys: &[
        PromptedKey {
            key: "api.base_url",
            label: "Address of the API",
            need: KeyNeed::Usually("https://marketplace.walmartapis.com"),
        },
        PromptedKey { key: "api.client_id", label: "Client id", need: KeyNeed::Needed },
        PromptedKey { key: "api.client_secret", label: "Client secret", need: KeyNeed::Needed },
    ],
    // Readings and pushes each have a limit of 200 a minute.
    rate: CallLimits { per_second: 3.3, burst: 20, per_day: 0 },
};

const CREDENTIALS: &str =
    "Copy the client id and secret again from developer.walmart.com/generateKey";

/// A right of a key, by Walmart's name.
struct Right {
    name: &'static str,
    /// Viewing is not enough.
    writes: bool,
    is_needed: bool,
    effect: &'static str,
}

const RIGHTS: [Right; 5] = [
    Right { name: "orders", writes: false, is_needed: true, effect: "orders cannot be read" },
    Right { name: "item", writes: false, is_needed: true, effect: "items cannot be read" },
    Right { name: "inventory", writes: true, is_needed: true, effect: "quantities cannot be set" },
    Right {
        name: "feeds",
        writes: false,
        is_needed: false,
        effect: "large changes go by feed, and may fail",
    },
    Right {
        name: "reports",
        writes: false,
        is_needed: false,
        effect: "at most 10,000 items can be read",
    },
];

#[derive(Deserialize)]
struct TokenDetail {
    /// `full_access`, `view_only` or `no_access`, by right. A right that is not named is not limited.
    #[serde(default)]
    scopes: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Profile {
    partner: Partner,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Partner {
    partner_id: String,
}

pub(crate) async fn examine(request: Examined<'_>) -> Examination {
    let mut exam = Examination::default();
    let given = request.settings.get("api.base_url").unwrap_or_default().trim();
    let url = given.trim_end_matches('/').trim_end_matches("/v3");
    exam.found
        .set("api.base_url", format!("{}{url}", if url.contains("://") { "" } else { "https://" }));
    let Some(channel) = exam.channel(request.name, KIND, request.settings) else {
        return exam;
    };
    let settings = channel.api.as_ref().and_then(WalmartSettings::of);
    let Some((Ok(seller), settings)) =
        settings.map(|settings| (WalmartOrders::new(&settings), settings))
    else {
        exam.add_error("the settings name no seller", CREDENTIALS);
        return exam;
    };
    let call = ApiCall::get("/v3/token/detail")
        .basic(&settings.client_id, settings.client_secret.expose());
    let detail: TokenDetail = match seller.send(call).await.and_then(HttpResponse::parsed) {
        Ok(detail) => detail,
        Err(error) => {
            exam.failed("signing in at Walmart", &error, CREDENTIALS);
            return exam;
        }
    };
    exam.good("Walmart accepts the key");
    for Right { name, writes, is_needed, effect } in RIGHTS {
        let Some(access) = detail.scopes.get(name) else { continue };
        if access == "no_access" || (writes && access == "view_only") {
            let add = if is_needed { Examination::add_error } else { Examination::warn };
            let level = if writes { "Full Access" } else { "View Only" };
            let fix =
                format!("Give the key {level} to {name}, at developer.walmart.com/generateKey");
            add(&mut exam, format!("the key has {access} to {name}: {effect}"), fix);
        }
    }
    // A key may lack the permission to read the seller's settings. The client id then identifies the account, because
    // all sellers share the address.
    let account = match seller.partner_id().await {
        Ok(id) => quoted(&id),
        Err(error) if error.passes() => {
            exam.failed("reading the seller's profile", &error, "");
            return exam;
        }
        Err(_) => settings.client_id,
    };
    locate(&mut exam, &seller, request.settings.get("api.location_id"), &account).await;
    exam.account = Some(account);
    exam.check_webhook_url(&channel);
    exam
}

/// Checks the given ship node, or chooses one. The default node has the seller's partner id.
async fn locate(
    exam: &mut Examination,
    seller: &WalmartOrders,
    given: Option<&str>,
    partner: &str,
) {
    match ship_nodes(&seller.seller).await {
        Ok(all) => {
            let nodes: Vec<_> =
                all.into_iter().filter(ShipNode::is_own).map(|node| node.place).collect();
            if given.is_some() || !nodes.is_empty() {
                let default = nodes.iter().find(|node| node.id == partner).or(nodes.first());
                let own = given.map(String::from).or_else(|| default.map(|node| node.id.clone()));
                exam.choose_place(nodes, own.as_deref());
            }
        }
        Err(error) => exam.warn(
            format!("the ship nodes cannot be listed: {error}"),
            "With several, give api.location_id, or let the key view the settings",
        ),
    }
}

impl WalmartOrders {
    async fn partner_id(&self) -> Result<String, ApiError> {
        let profile: Profile =
            self.send(ApiCall::get("/v3/settings/partnerprofile")).await?.parsed()?;
        Ok(profile.partner.partner_id)
    }

    /// The seller's only ship node, or else the one with the partner id.
    pub(super) async fn default_node(&self) -> Result<Option<String>, ApiError> {
        let mut nodes = ship_nodes(&self.seller).await?;
        nodes.retain(ShipNode::is_own);
        if nodes.len() > 1 {
            let partner = self.partner_id().await?;
            nodes.retain(|node| node.place.id == partner);
        }
        Ok(nodes.pop().map(|node| node.place.id))
    }
}
