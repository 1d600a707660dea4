//! The keys of a channel as a flat list of texts. The cluster keeps connected channels in this form, and
//! `channel connect` takes it.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;
use std::sync::Arc;

use toml::{Table, Value};

use super::channel::{ChannelConfig, check_channels};
use super::messages::reword;
use super::tokens::TokenStore;
use crate::ChannelKind;

/// Most keys of one channel, and most bytes of a value. Tokens of eBay and Amazon have some thousands.
const KEYS_MAX: usize = 200;
const VALUE_LEN_MAX: usize = 8_192;

/// The shortest part of a credential that is hidden by itself. Shorter ones may be words.
const RUN_LEN_MIN: usize = 16;

/// Keys whose values nobody may see.
const CREDENTIALS: [&str; 10] = [
    "api.token",
    "api.consumer_key",
    "api.consumer_secret",
    "api.client_secret",
    "api.refresh_token",
    "sqs.secret_access_key",
    "sqs.session_token",
    "secret",
    // The secrets from before a shop moved, one in each line. They only verify requests.
    "former_secrets",
    // The random text of a consent that is not finished.
    "consent",
];
/// Keys that say where credentials are sent.
const ADDRESSES: [&str; 3] = ["api.base_url", "api.token_url", "sqs.queue_url"];
const LISTS: [&str; 10] = [
    "api.marketplaces",
    "ignore",
    "odoo.customers",
    "odoo.returns",
    "orders.cancelled",
    "orders.original_keys",
    "orders.shipped",
    "sells_from",
    "sites",
    "sns.topics",
];
/// Keys whose values are numbers, or true or false.
const SCALARS: [&str; 15] = [
    "api.adds_reserved",
    "api.deducts_shipped",
    "api.rows_max",
    "api.sells_online",
    "home",
    "odoo.customers",
    "odoo.deliveries",
    "push",
    "rate.burst",
    "rate.per_day",
    "rate.per_second",
    "shadow",
    "sns.sha1",
    "sqs.receivers",
    "test",
];

/// Values by the keys of a `[[channel]]`, with dots: `api.base_url`, `odoo.locations.8`. Commas divide a list. `secret`
/// is the one secret of its webhooks. A credential is its value: `env:` and `file:` mean nothing here.
#[derive(Clone, Default)]
pub struct ChannelSettings {
    pub values: BTreeMap<String, String>,
    /// Keeps the tokens that replace `api.refresh_token`.
    pub tokens: Option<Arc<dyn TokenStore>>,
}

/// Shows the keys only.
impl fmt::Debug for ChannelSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.values.keys()).finish()
    }
}

impl<K: Into<String>, V: Into<String>> FromIterator<(K, V)> for ChannelSettings {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Self {
        let values = pairs.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
        Self { values, tokens: None }
    }
}

impl ChannelSettings {
    /// Returns true if nobody may see the value of a key.
    #[must_use]
    pub fn is_credential(key: &str) -> bool {
        CREDENTIALS.contains(&key)
    }

    pub fn items(text: &str) -> impl Iterator<Item = &str> {
        text.split(',').map(str::trim).filter(|item| !item.is_empty())
    }

    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        self.values.get(key).map(String::as_str)
    }

    pub fn set(&mut self, key: impl Into<String>, value: impl Into<String>) {
        self.values.insert(key.into(), value.into());
    }

    /// The first key by which the other settings would send credentials to another address.
    #[must_use]
    pub fn other_address(&self, other: &Self) -> Option<&'static str> {
        // People leave out the scheme, and the checks add it.
        let bare = |url: &str| url.trim_start_matches("https://").trim_end_matches('/').to_owned();
        let differs =
            |key: &&str| other.get(key).is_some_and(|to| self.get(key).map(bare) != Some(bare(to)));
        ADDRESSES.into_iter().find(differs)
    }

    /// Replaces the credentials in a text, such as the error of a service that repeats them.
    #[must_use]
    pub fn without_credentials(&self, text: &str) -> String {
        let values = CREDENTIALS.into_iter().filter_map(|key| self.get(key));
        let is_plain = |c: char| c.is_ascii_alphanumeric();
        let hidden =
            values.filter(|value| !value.is_empty()).fold(text.to_string(), |text, value| {
                // URL encoding escapes the punctuation in a value, but keeps its runs of letters and digits.
                let runs = value.split(|c| !is_plain(c)).filter(|run| run.len() >= RUN_LEN_MIN);
                runs.fold(text.replace(value, "…"), |text, run| text.replace(run, "…"))
            });
        let is_header = |word: &str| word.ends_with("Basic") || word.ends_with("Bearer");
        let words: Vec<&str> = hidden.split(' ').collect();
        let after = std::iter::once(&"").chain(&words).zip(&words);
        let shown =
            after.map(
                |(before, word)| {
                    if is_header(before) && word.len() >= RUN_LEN_MIN { "…" } else { word }
                },
            );
        shown.collect::<Vec<_>>().join(" ")
    }

    /// Checks them by the rules of a config file. Returns the channel, or all errors. Its `location` is empty unless they
    /// name one.
    pub fn channel(&self, name: &str, kind: ChannelKind) -> Result<ChannelConfig, Vec<String>> {
        let hidden = |reason: &str| vec![self.without_credentials(reason)];
        let mut table = self.table().map_err(|reason| hidden(&reason))?;
        table.insert("name".into(), name.into());
        table.insert("kind".into(), kind.name().into());
        let parsed = table.try_into::<ChannelConfig>().map_err(|error| {
            let at = error
                .to_string()
                .lines()
                .last()
                .filter(|line| line.starts_with("in `"))
                .map(String::from);
            hidden(&at.into_iter().chain([reword(error.message())]).collect::<Vec<_>>().join(": "))
        });
        let mut channel = [parsed?.into_connected()];
        let (mut errors, own) = (Vec::new(), format!("channel {name:?}: "));
        check_channels(&mut channel, Path::new(""), false, &mut |_, reason| {
            errors.push(reason.strip_prefix(&own).unwrap_or(&reason).to_string());
        });
        let [mut channel] = channel;
        channel.api.iter_mut().for_each(|api| api.tokens.clone_from(&self.tokens));
        if errors.is_empty() { Ok(channel) } else { Err(errors) }
    }

    fn table(&self) -> Result<Table, String> {
        if self.values.len() > KEYS_MAX {
            return Err(format!("a shop has at most {KEYS_MAX} settings"));
        }
        let mut all = Table::new();
        for (key, text) in &self.values {
            if key.len().max(text.len()) > VALUE_LEN_MAX {
                return Err(format!("a setting has at most {VALUE_LEN_MAX} bytes"));
            }
            let mut path: Vec<&str> = key.splitn(3, '.').collect();
            let (last, value) = match path.pop() {
                Some("secret") if path.is_empty() => {
                    let former = self.get("former_secrets").unwrap_or_default().lines();
                    let secrets: Vec<&str> = std::iter::once(text.as_str()).chain(former).collect();
                    ("secrets", secrets.into())
                }
                Some("former_secrets") if path.is_empty() => continue,
                Some("secrets" | "name" | "kind") if path.is_empty() => {
                    return Err(format!("{key}: a connected shop has no such key"));
                }
                last => (last.unwrap_or_default(), value_of(key, text)?),
            };
            let table = path.into_iter().try_fold(&mut all, |table, part| {
                table.entry(part).or_insert_with(|| Table::new().into()).as_table_mut()
            });
            table
                .ok_or_else(|| {
                    format!("{key}: a shorter key, which is only a part of this one, has a value")
                })?
                .insert(last.into(), value);
        }
        Ok(all)
    }
}

fn value_of(key: &str, text: &str) -> Result<Value, String> {
    let one = |text: &str| {
        if !SCALARS.contains(&key) {
            return Ok(text.into());
        }
        let value = text.parse().ok();
        let value =
            value.filter(|value: &Value| value.is_bool() || value.is_integer() || value.is_float());
        value.ok_or_else(|| format!("{key}: {text:?} is neither a number nor true or false"))
    };
    if !LISTS.contains(&key) {
        return one(text);
    }
    ChannelSettings::items(text).map(one).collect::<Result<_, _>>().map(Value::Array)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn odoo(more: &[(&str, &str)]) -> Result<ChannelConfig, Vec<String>> {
        let needed = [
            ("api.base_url", "https://erp.example"),
            ("api.token", "file:/etc/hostname"),
            ("odoo.locations.8", "main"),
            ("odoo.customers", "5, 6"),
            ("secret", "a-secret-of-webhooks"),
        ];
        let all = needed.into_iter().chain(more.iter().copied());
        all.collect::<ChannelSettings>().channel("erp", crate::odoo::KIND)
    }

    // A node that read `file:` here would send its own files to any address that a request names.
    #[test]
    fn a_credential_is_its_value() {
        let channel =
            odoo(&[("api.database", "2026"), ("rate.per_second", "5"), ("rate.burst", "9")])
                .unwrap();
        let api = channel.api.unwrap();
        assert_eq!(api.token.unwrap().expose(), "file:/etc/hostname");
        assert_eq!((api.database.as_deref(), channel.rate.burst), (Some("2026"), 9));
        assert_eq!(channel.odoo.unwrap().customers, [5, 6]);
    }

    // Stored credentials would go to any address that a request names, or be asked for at each repetition.
    #[test]
    fn another_spelling_is_no_other_address() {
        let at = |url| [("api.base_url", url)].into_iter().collect::<ChannelSettings>();
        let moved = |url| at("https://shop.example").other_address(&at(url)).is_some();
        assert_eq!(
            ["shop.example/", "http://shop.example", "shop.example.net", ""].map(moved),
            [false, true, true, true]
        );
    }

    // Services repeat the request that they refuse, as it was sent.
    #[test]
    fn credentials_are_hidden_in_any_form() {
        let settings: ChannelSettings =
            [("api.refresh_token", "Atzr|0123456789abcdefgh")].into_iter().collect();
        let said = "Atzr|0123456789abcdefgh or Atzr%7C0123456789abcdefgh, Basic aWQ6c2VjcmV0LXNlY3JldA== is no Basic key";
        assert_eq!(settings.without_credentials(said), "… or Atzr%7C…, Basic … is no Basic key");
    }

    #[test]
    fn a_wrong_setting_is_named() {
        for (key, value, fault) in [
            ("api.tokn", "x", "token"),
            ("api.base_url.x", "x", "a shorter key"),
            ("secrets", "file:/etc/hostname", "no such key"),
            ("odoo.deliveries", "yes", "true or false"),
            ("poll.every", "soon", "poll.every"),
            ("api.consumer_key", "ck_12345678", "has no such key"),
            ("api.token", "short", "at least 8"),
            ("secret", "env:STOCKRAFT_NONE", "a secret in a path"),
            ("webhook_url", "http://hooks.example", "https://"),
            ("credential_ends", "June", "credential_ends"),
        ] {
            let said = odoo(&[(key, value)]).unwrap_err().concat();
            assert!(said.contains(fault), "{key}: {said}");
        }
    }
}
