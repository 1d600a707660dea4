//! Configs and listings that connect a node to simulated marketplaces.

use std::fmt::Write as _;

use crate::walmart::ShippedUnits;
use crate::{ShopItem, ShopKind, SimulatedShop, ebay, odoo, shopify};

/// Settings of a listing, as its mapping names them.
pub type Settings = Vec<(&'static str, String)>;

/// The section of a channel in a node's config, without `[[channel]]`. `webhooks` is the node's URL, without the
/// channel's name.
#[must_use]
pub fn shop_config(shop: &SimulatedShop, webhooks: &str) -> String {
    let options = shop.options();
    let (name, secret, url) = (&options.name, &options.secret, shop.url());
    let (id, key) = (&options.api_id, &options.api_secret);
    let has_places = !options.places().is_empty();
    // With several places, the config must name the channel's own place.
    let own = options.own_place().filter(|_| has_places).unwrap_or_default();
    let location =
        |id: String| if has_places { format!(", location_id = \"{id}\"") } else { String::new() };
    let common = |secret: &str| format!("name = \"{name}\"\nsecrets = [\"{secret}\"]\n");
    match options.kind {
        ShopKind::Shopify => format!(
            "name = \"{name}\"\nkind = \"shopify\"\nsecrets = [\"{secret}\"]\n\
             api = {{ base_url = \"{url}\", token = \"{key}\", version = \"{}\", \
             location_id = \"gid://shopify/Location/{}\" }}\n",
            shopify::API_VERSION,
            options.location_id
        ),
        ShopKind::Amazon => amazon_config(shop),
        ShopKind::WooCommerce => format!(
            "{}kind = \"woocommerce\"\napi = {{ base_url = \"{url}\", consumer_key = \"{id}\", \
             consumer_secret = \"{key}\" }}\n",
            common(secret)
        ),
        ShopKind::Ebay => format!(
            "{}kind = \"ebay\"\nendpoint = \"{webhooks}{name}\"\napi = {{ base_url = \"{url}\", \
             client_id = \"{id}\", client_secret = \"{key}\", refresh_token = \"{}\" }}\n",
            common(&options.verification_token),
            options.refresh_token
        ),
        ShopKind::Walmart => format!(
            "{}kind = \"walmart\"\nverify = {{ scheme = \"basic\", user = \"wm\" }}\n\
             api = {{ base_url = \"{url}\", client_id = \"{id}\", client_secret = \"{key}\", \
             deducts_shipped = {}{} }}\n",
            common(secret),
            options.walmart_shipped == ShippedUnits::Deducted,
            location(own)
        ),
        ShopKind::Odoo => common(secret) + &odoo_config(shop),
        ShopKind::Generic => format!(
            "{}kind = \"generic\"\napi = {{ base_url = \"{url}/stockraft\" }}\n",
            common(secret)
        ),
    }
}

/// The settings that a person gives to `stockraft channel connect`, with the simulated addresses.
#[must_use]
pub fn shop_settings(shop: &SimulatedShop) -> Vec<(String, String)> {
    let (options, url) = (shop.options(), shop.url());
    let (id, key) = (options.api_id.as_str(), options.api_secret.as_str());
    let (token_url, adapter) = (format!("{url}/auth/o2/token"), format!("{url}/stockraft"));
    let queue = options.queue.as_ref().map(|queue| (queue.url(), queue.options()));
    let client = |secret| [("api.client_id", id), ("api.client_secret", secret)];
    let refresh = ("api.refresh_token", options.refresh_token.as_str());
    let is_generic = options.kind == ShopKind::Generic;
    let mut all = vec![("api.base_url", if is_generic { adapter.as_str() } else { url.as_str() })];
    match options.kind {
        ShopKind::Shopify => {
            all.extend(
                client(&options.secret)
                    .into_iter()
                    .chain(options.rotates_tokens.then_some(refresh)),
            );
        }
        ShopKind::WooCommerce => {
            all.extend([("api.consumer_key", id), ("api.consumer_secret", key)]);
        }
        ShopKind::Amazon => {
            all.extend(client(key));
            all.extend([
                refresh,
                ("api.token_url", &token_url),
                ("api.seller_id", &options.amazon.seller_id),
            ]);
        }
        ShopKind::Ebay => {
            all.extend(
                client(key)
                    .into_iter()
                    .chain([refresh, ("api.alert_email", "alerts@shop.example")]),
            );
        }
        ShopKind::Walmart => all.extend(client(key)),
        // JSON-RPC needs more than the key.
        ShopKind::Odoo if options.odoo_version < 19 => {
            all.extend([("api.token", key), ("api.login", id), ("api.database", &options.name)]);
        }
        ShopKind::Odoo => all.push(("api.token", key)),
        ShopKind::Generic => all.push(("secret", &options.secret)),
    }
    if let Some((url, options)) = &queue {
        all.extend([
            ("sqs.queue_url", url.as_str()),
            ("sqs.region", &options.region),
            ("sqs.access_key_id", &options.credentials.access_key_id),
            ("sqs.secret_access_key", &options.credentials.secret_access_key),
        ]);
    }
    all.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

fn amazon_config(shop: &SimulatedShop) -> String {
    let (options, url) = (shop.options(), shop.url());
    let sqs = options.queue.as_ref().map(|queue| {
        let options = queue.options();
        format!(
            "sqs = {{ queue_url = \"{}\", region = \"{}\", access_key_id = \"{}\", \
             secret_access_key = \"{}\", visibility = \"10s\" }}\n",
            queue.url(),
            options.region,
            options.credentials.access_key_id,
            options.credentials.secret_access_key,
        )
    });
    format!(
        "name = \"{}\"\nkind = \"amazon\"\n{}\
         api = {{ base_url = \"{url}\", token_url = \"{url}/auth/o2/token\", \
         client_id = \"{}\", client_secret = \"{}\", refresh_token = \"{}\", \
         marketplaces = [\"{}\"], seller_id = \"{}\" }}\n",
        options.name,
        sqs.unwrap_or_default(),
        options.api_id,
        options.api_secret,
        options.refresh_token,
        options.amazon.marketplace_id,
        options.amazon.seller_id,
    )
}

fn odoo_config(shop: &SimulatedShop) -> String {
    let (options, main) = (shop.options(), odoo::STOCK);
    let mut locations = format!("{main} = \"main\"");
    for place in options.places() {
        // Writing to a String cannot fail.
        let _ = write!(locations, ", {place} = \"place-{place}\"");
    }
    // JSON-RPC needs more than the key.
    let login = if options.odoo_version < 19 {
        format!("login = \"{}\", database = \"{}\", ", options.api_id, options.name)
    } else {
        String::new()
    };
    format!(
        "kind = \"odoo\"\npush = true\nodoo = {{ locations = {{ {locations} }}, customers = [{}] }}\n\
         api = {{ base_url = \"{}\", token = \"{}\", {login}location_id = \"{main}\" }}\n",
        odoo::CUSTOMERS,
        shop.url(),
        options.api_secret,
    )
}

/// The URL for a channel's webhooks.
#[must_use]
pub fn shop_target(shop: &SimulatedShop, webhooks: &str) -> String {
    let mut url = format!("{webhooks}{}", shop.options().name);
    if shop.options().kind == ShopKind::Odoo {
        // Writing to a String cannot fail.
        let _ = write!(url, "/{}", shop.options().secret);
    }
    url
}

/// The channel's id of an item, and the settings of its listing.
#[must_use]
pub fn shop_listing(shop: &SimulatedShop, item: &ShopItem) -> (String, Settings) {
    let options = shop.options();
    let (sku, place) = (options.label_of(item).sku, options.place_of(item).1);
    match options.kind {
        ShopKind::Shopify => {
            let own = options.location_id.to_string();
            let location = format!("gid://shopify/Location/{}", place.unwrap_or(&own));
            let id = format!("gid://shopify/InventoryItem/{}", item.listing);
            (id, vec![("location_id", location)])
        }
        ShopKind::WooCommerce => {
            let parent = options.parents.get(&item.listing);
            let parent = parent.map(|parent| ("parent_id", parent.to_string()));
            (item.listing.to_string(), parent.into_iter().collect())
        }
        ShopKind::Odoo => (item.listing.to_string(), place_setting(place)),
        ShopKind::Ebay => ebay::hub_id(options, item).map_or_else(
            || (sku, vec![("offer_id", ebay::offer_id(item.listing).to_string())]),
            |id| (id, vec![("api", "trading".into())]),
        ),
        ShopKind::Amazon | ShopKind::Walmart => (sku, place_setting(place)),
        ShopKind::Generic => (sku, Vec::new()),
    }
}

/// The setting of a listing at another place than the channel's own.
fn place_setting(place: Option<&str>) -> Settings {
    place.map(|place| ("location_id", place.to_owned())).into_iter().collect()
}
