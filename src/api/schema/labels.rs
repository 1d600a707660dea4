//! The names that merchants see for settings and flags.
//!
//! An error names a setting by its key, which the command line and the config file need. The console and mail show the
//! label of its field instead.

/// The labels of fields that are the same wherever they appear.
const LABELS: [(&str, &str); 17] = [
    ("api.location_id", "Shop location ID"),
    ("api.refresh_token", "Refresh token"),
    ("api.ru_name", "RuName"),
    ("api.seller_id", "Merchant token"),
    ("api.sells_online", "Sells online"),
    ("api.version", "API version"),
    ("credential_ends", "Expiry date"),
    ("failover_after", "Webhook failover delay"),
    ("orders.cancelled", "Cancelled statuses"),
    ("orders.hold", "Hold stock time"),
    ("orders.shipped", "Shipped statuses"),
    ("poll.every", "Poll interval"),
    ("poll.reach", "Order history"),
    ("shop_moved", "Same shop, moved"),
    ("sites", "Other shop addresses"),
    ("sqs.queue_url", "URL of the SQS queue"),
    ("webhook_url", "Public address of stockraft"),
];

/// Descriptions of the settings that each kind labels in its own way, and the controls that stand for flags.
const DESCRIPTIONS: [(&str, &str); 18] = [
    ("--challenge", "“Enable a new keyset”"),
    ("--consent", "“Get the key from the shop”"),
    ("--private-redirects", "“Allow private redirects”"),
    ("api.alert_email", "the email address for alerts"),
    ("api.base_url", "the shop's address"),
    ("api.client_secret", "the client secret"),
    ("api.database", "the database"),
    ("api.login", "the login"),
    ("api.redirect_url", "the redirect URL"),
    ("api.token", "the API key"),
    ("api.token_url", "the token URL"),
    ("ingest.max_file", "the server's file size limit"),
    ("listen.public_urls", "a server's public address"),
    ("outgoing.plain_http", "the server's list of plain HTTP hosts"),
    ("rate.per_day", "the daily rate limit"),
    ("sells_from", "“It sells from”"),
    ("sqs.access_key_id", "the AWS access key"),
    ("sqs.secret_access_key", "the AWS secret access key"),
];

/// The label of a setting's field.
#[must_use]
pub fn label(key: &str) -> Option<&'static str> {
    LABELS.iter().find(|(candidate, _)| *candidate == key).map(|(_, label)| *label)
}

/// The text with a label in place of each key. A key that is also a plain word stays.
#[must_use]
pub fn labelled(text: &str) -> String {
    let replace = |word: &str| {
        let written = word.trim_matches(|c: char| c.is_whitespace() || "().,:;".contains(c));
        let key = written.trim_matches('`');
        let described = DESCRIPTIONS.iter().find(|(candidate, _)| *candidate == key);
        match (label(key), described) {
            (Some(name), _) if key.contains(['.', '_']) => {
                word.replace(written, &format!("“{name}”"))
            }
            (_, Some((_, description))) => word.replace(written, description),
            _ => word.to_owned(),
        }
    };

    text.split_inclusive(char::is_whitespace).map(replace).collect()
}
