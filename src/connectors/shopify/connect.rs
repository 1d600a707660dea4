//! Checks a store and its app, and finds the location of its online orders.
//!
//! Source: shopify.dev, the references of `currentAppInstallation` and `Location`.

use hyper::StatusCode;
use parsing::json::shaped;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::ShopifySettings;
use super::consent::REDIRECT;
use super::orders::{ShopifyOrders, failed};
use crate::api::{ApiError, quoted};
use crate::connect::{Examination, Examined, KeyNeed, KindGuide, PromptedKey};
use crate::settings::CallLimits;
use crate::shopify::KIND;

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[
        "In the Dev Dashboard (dev.shopify.com) of the store's organisation, create an app.",
        "Give its version the scopes read_orders, read_products, read_inventory, write_inventory, read_locations, \
         read_fulfillments, read_merchant_managed_fulfillment_orders and read_third_party_fulfillment_orders.",
        "Under Settings, Access requests, enable protected customer data. Without it, the app can read no orders. Level 1 is \
         enough: select no customer fields.",
        "Release the version, and install the app in the store.",
        "Copy the client id and the client secret from the app's Settings.",
        "For an app of another organisation, such as an agency's: choose custom distribution to this store, and add a redirect URL \
         to its version. Any https address of yours will do. Give that URL too, and the store's owner is asked for consent.",
        "Such an app also needs the public IP addresses of all servers in its IP allowlist, under Settings in the Dev Dashboard. \
         In the Partner Dashboard, choose Allow bulk queries under its API access requests.",
        "An app from before 2026 has an access token instead. Give that, and its API secret key as the client secret.",
    ],
    keys: &[
        PromptedKey {
            key: "api.base_url",
            label: "Store (my-shop.myshopify.com)",
            need: KeyNeed::Needed,
        },
        PromptedKey {
            key: "api.client_id",
            label: "Client id of the app",
            need: KeyNeed::Unless("an access token"),
        },
        PromptedKey {
            key: "api.client_secret",
            label: "Client secret of the app",
            need: KeyNeed::Unless("an access token"),
        },
        PromptedKey {
            key: REDIRECT,
            label: "Redirect URL of an app of another organisation",
            need: KeyNeed::ForConsent,
        },
        PromptedKey {
            key: "api.token",
            label: "Access token of an older app",
            need: KeyNeed::Unless("a client id"),
        },
    ],
    // The smallest plan restores 100 points a second. A push costs 10, and a reading more.
    rate: CallLimits { per_second: 4.0, burst: 40, per_day: 0 },
};

const STORE: &str = "query Store { shop { name myshopifyDomain } currentAppInstallation { accessScopes { handle } } }";
const ORDER: &str = "query AnyOrder { orders(first: 1) { nodes { id } } }";
const ONLINE: &str = "query Online { locations(first: 250) { nodes { id fulfillsOnlineOrders } } }";
const LOCATION: &str = "gid://shopify/Location/";

const CREDENTIALS: &str = "Check the store's address and the credentials, and that the app is installed. An app of \
    another organisation needs the store's consent: give its redirect URL as api.redirect_url, with --consent";
/// The advice for a 403. Source: shopify.dev, "Restrict API access with an IP allowlist".
pub(super) const ALLOWLIST: &str = "Check that the app's IP allowlist, under Settings in the Dev Dashboard, has the public \
    address of each server, and that the app is installed";
/// The advice if orders are denied despite their scope. Source: shopify.dev, changelog of 10 December 2026, "New custom apps must
/// enable access to protected customer data".
pub(super) const CUSTOMER_DATA: &str = "Enable protected customer data (level 1) for the app, under Settings, Access requests in \
    the Dev Dashboard";
/// The scopes without which the channel cannot work, each with its use.
pub(super) const NEEDED: [(&str, &str); 4] = [
    ("read_orders", "orders cannot be read"),
    ("read_products", "products cannot be read"),
    ("read_inventory", "quantities cannot be read"),
    ("write_inventory", "quantities cannot be set"),
];
/// The other scopes, each with the effect of its lack.
pub(super) const USEFUL: [(&str, &str); 4] = [
    ("read_locations", "locations cannot be listed"),
    ("read_fulfillments", "shipments send no webhook of their own"),
    (ROUTING, "online orders count at the shop's default location until they are shipped"),
    (
        "read_third_party_fulfillment_orders",
        "orders of fulfillment services count at the shop's default location until they are shipped",
    ),
];
/// The scope that shows from which location an order will be shipped.
pub(super) const ROUTING: &str = "read_merchant_managed_fulfillment_orders";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoreAndApp {
    shop: Shop,
    current_app_installation: Installation,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Shop {
    name: String,
    myshopify_domain: String,
}

/// The app in a store.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Installation {
    access_scopes: Vec<Scope>,
}

#[derive(Deserialize)]
struct Scope {
    handle: String,
}

/// One page of a list.
#[derive(Deserialize)]
pub(super) struct Nodes<T> {
    pub(super) nodes: Vec<T>,
}

#[derive(Deserialize)]
struct Locations {
    locations: Nodes<Location>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Location {
    id: String,
    fulfills_online_orders: bool,
}

impl Installation {
    /// Returns true if the app has a scope. The right to write includes that to read.
    pub(super) fn has(&self, scope: &str) -> bool {
        let writing = scope.replacen("read_", "write_", 1);
        self.access_scopes.iter().any(|other| other.handle == scope || other.handle == writing)
    }
}

/// The advice for a failed call, if it differs from the usual one.
pub(super) fn advice(error: &ApiError) -> Option<&'static str> {
    matches!(error, ApiError::Unauthorised(denial) if denial.status == Some(StatusCode::FORBIDDEN))
        .then_some(ALLOWLIST)
}

/// Returns true if a refusal is about protected customer data. Only Shopify's words tell: a denied object has the error code of a
/// missing scope, and a denied subscription has no code.
pub(super) fn is_about_customer_data(refusal: &str) -> bool {
    ["app is not approved to", "protected customer data"]
        .iter()
        .any(|words| refusal.contains(words))
}

/// The cure for a missing scope.
pub(super) fn grant(scope: &str) -> String {
    format!("Add the scope {scope} to the app, release it, and approve it in the store")
}

impl ShopifyOrders {
    /// The `data` of an answer without errors.
    pub(super) async fn data<T: DeserializeOwned>(
        &self,
        query: &str,
        variables: &Value,
    ) -> Result<T, ApiError> {
        let response = self.json_response(query, variables).await?;
        shaped(response.get("data").unwrap_or(&Value::Null)).map_err(ApiError::Unreadable)
    }
}

pub(crate) async fn examine(request: Examined<'_>) -> Examination {
    let mut exam = Examination::default();
    let base_url = base_url(request.settings.get("api.base_url").unwrap_or_default());
    exam.found.set("api.base_url", &base_url);
    let Some(channel) = exam.channel(request.name, KIND, request.settings) else {
        return exam;
    };
    let settings = channel.api.as_ref().and_then(ShopifySettings::of);
    let Some(Ok(store)) = settings.map(ShopifyOrders::new) else {
        exam.add_error("the settings name no store", CREDENTIALS);
        return exam;
    };
    let StoreAndApp { shop, current_app_installation: app } =
        match store.data(STORE, &json!({})).await {
            Ok(response) => response,
            Err(error) => {
                exam.failed("calling the store", &error, advice(&error).unwrap_or(CREDENTIALS));
                return exam;
            }
        };
    let domain = quoted(&shop.myshopify_domain);
    exam.good(format!("the store {:?} responds, as {domain}", quoted(&shop.name)));
    // Webhooks name the store by its first domain, also after it got another.
    if !store.is_on_loopback && base_url != format!("https://{domain}") && channel.sites.is_empty()
    {
        exam.found.set("sites", &domain);
    }
    exam.account = Some(domain);
    for (scope, effect) in NEEDED.into_iter().filter(|(scope, _)| !app.has(scope)) {
        exam.add_error(format!("the app lacks {scope}: {effect}"), grant(scope));
    }
    for (scope, effect) in USEFUL.into_iter().filter(|(scope, _)| !app.has(scope)) {
        exam.warn(format!("the app lacks {scope}: {effect}"), grant(scope));
    }
    if app.has("read_orders")
        && let Err(error) = read_any_order(&store).await
    {
        exam.failed("reading orders", &error, advice(&error).unwrap_or(CUSTOMER_DATA));
    }
    let given = request.settings.get("api.location_id");
    let given = given.map(|id| format!("{LOCATION}{}", id.trim_start_matches(LOCATION)));
    match (app.has("read_locations"), given) {
        (true, given) => {
            if let Err(error) = locate(&mut exam, &store, given).await {
                exam.failed("listing locations", &error, &grant("read_locations"));
            }
        }
        (false, Some(given)) => exam.found.set("api.location_id", given),
        (false, None) => exam.add_error(
            "the store's location is not known",
            "Grant read_locations, or give api.location_id",
        ),
    }
    exam.check_webhook_url(&channel);
    find_secret(&mut exam, request);
    exam
}

/// Checks that an app with the scope for orders may read them. A denial has only Shopify's words, since no scope can fix it.
async fn read_any_order(store: &ShopifyOrders) -> Result<(), ApiError> {
    let (_, response) = store.send_request(ORDER, &json!({})).await?;
    match response.denial() {
        Some(reason) => Err(ApiError::unauthorised(reason.into())),
        None => failed(&response),
    }
}

/// The address of a store's API, from its name, its domain, or the address of a page of its admin.
pub(super) fn base_url(given: &str) -> String {
    let given = given.trim().to_ascii_lowercase();
    let rest = given.split_once("://").map_or(given.as_str(), |(_, rest)| rest);
    let rest = rest.strip_prefix("admin.shopify.com/store/").unwrap_or(rest);
    let host = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let plain = format!("http://{host}");
    if crate::settings::check_base_url(&plain).is_ok() && !given.starts_with("https://") {
        plain
    } else if host.is_empty() || host.contains(['.', ':']) {
        format!("https://{host}")
    } else {
        format!("https://{host}.myshopify.com")
    }
}

/// Checks the given location, or chooses the first that fulfils online orders.
async fn locate(
    exam: &mut Examination,
    store: &ShopifyOrders,
    given: Option<String>,
) -> Result<(), ApiError> {
    let places = store.places().await?;
    let own = if given.is_some() {
        given
    } else {
        let listed: Locations = store.data(ONLINE, &json!({})).await?;
        listed
            .locations
            .nodes
            .into_iter()
            .find(|location| location.fulfills_online_orders)
            .map(|location| location.id)
    };
    exam.choose_place(places, own.as_deref());
    Ok(())
}

/// Shopify signs the webhooks of subscriptions that an app makes with the app's client secret.
fn find_secret(exam: &mut Examination, request: Examined<'_>) {
    let subscribes =
        exam.found.get("webhook_url").is_none() && request.settings.get("webhook_url").is_some();
    match request.settings.get("api.client_secret") {
        // Webhooks that a person made in the store's admin have another secret.
        Some(secret) if subscribes || !request.is_secret_given => exam.found.set("secret", secret),
        None if subscribes && !request.is_secret_given => {
            exam.warn(
                "webhooks cannot be verified without the app's secret, so only polls find sales",
                "Give the app's API secret key as api.client_secret",
            );
            exam.found.set("webhook_url", "");
        }
        _ => {}
    }
}

#[cfg(test)]
#[test]
fn usual_addresses_name_the_store() {
    for given in [
        "my-shop",
        " My-Shop.myshopify.com/ ",
        "http://my-shop.myshopify.com/admin/products?x=1",
        "admin.shopify.com/store/my-shop",
        "https://admin.shopify.com/store/my-shop/orders/1",
    ] {
        assert_eq!(base_url(given), "https://my-shop.myshopify.com", "{given}");
    }
    assert_eq!(base_url("127.0.0.1:9/"), "http://127.0.0.1:9");
}
