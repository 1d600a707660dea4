//! Connects an Odoo: checks its version and the rights of the key's user, and finds its database and its locations.
//!
//! Source: answers of Odoo 18.0 and 19.0.

use parsing::site::site_of;
use serde::Deserialize;
use serde_json::{Value, json};

use super::client::{NO_API, OdooSession, is_missing};
use super::rules::{DENIED, RuleList};
use super::version::Version;
use super::{Odoo, OdooSettings};
use crate::api::{ApiError, quoted};
use crate::connect::pasted::{base_url, is_loopback};
use crate::connect::{
    CHECK_WEBHOOKS, Examination, Examined, KeyChoice, KeyNeed, KindGuide, PromptedKey,
};
use crate::odoo::KIND;
use crate::places::ListedPlace;
use crate::settings::{CallLimits, ChannelConfig};

pub(crate) const GUIDE: KindGuide = KindGuide {
    steps: &[
        "In Settings > Users, add a user for stockraft with the permissions Sales / User: All Documents and Inventory / User. With Point of Sale, add Point of Sale / User.",
        "For webhooks (Odoo 17 and later), install the module Automation Rules and make that user an administrator. Polls work without.",
        "Log in as that user, open My Preferences > Security, and add an API key.",
    ],
    keys: &[
        PromptedKey { key: "api.base_url", label: "Address of Odoo", need: KeyNeed::Needed },
        PromptedKey { key: "api.token", label: "API key", need: KeyNeed::Needed },
        PromptedKey {
            key: "api.login",
            label: "Login of the key's user (Odoo 15 to 18)",
            need: KeyNeed::Optional,
        },
        PromptedKey {
            key: "api.database",
            label: "Database, if the server has several",
            need: KeyNeed::Optional,
        },
        PromptedKey {
            key: "odoo.deliveries",
            label: "How does Odoo get the orders of your shops?",
            need: KeyNeed::Choice(&[
                KeyChoice {
                    value: "false",
                    word: "connector",
                    text: "A connector copies them, with addresses and prices, or Odoo does not get them. stockraft \
                           writes no stock or orders. Switch the connector's stock export off.",
                },
                KeyChoice {
                    value: "true",
                    word: "deliveries",
                    text: "stockraft makes a delivery order of each, which keeps Odoo's stock right. It has no customer or \
                           address, and validating it does not fulfil the shop's order.",
                },
            ]),
        },
    ],
    // Odoo has no limit, and its users wait for the same workers.
    rate: CallLimits { per_second: 5.0, burst: 40, per_day: 0 },
};

/// The paths of Odoo that people paste with the address.
const PAGES: [&str; 5] = ["web", "odoo", "json", "jsonrpc", "xmlrpc"];
const LOCATIONS: &str = "odoo.locations.";
const NEW_KEY: &str = "Log in as the user for stockraft, and add an API key in My Preferences > Security. A key may have \
    ended";

pub(crate) async fn examine(request: Examined<'_>) -> Examination {
    let mut exam = Examination::default();
    exam.found.set(
        "api.base_url",
        base_url(request.settings.get("api.base_url").unwrap_or_default(), &PAGES),
    );
    // The address is checked before the first call, and a channel is valid only with locations, which are found later.
    let mut settings = request.settings.clone();
    settings.set(format!("{LOCATIONS}0"), "unknown");
    if settings.get("odoo.customers").is_none() {
        settings.set("odoo.customers", "0");
    }
    let channel = exam.channel(request.name, KIND, &settings);
    let api = channel.as_ref().and_then(|channel| OdooSettings::of(channel.api.as_ref()?));
    let (Some(channel), Some(api)) = (channel, api) else { return exam };
    let checked = async {
        let odoo = Odoo::new(api).map_err(ApiError::Unusable)?;
        DatabaseChecks { odoo, request, channel, exam: &mut exam }.run().await
    };
    if let Err(error) = checked.await {
        exam.failed("checking Odoo", &error, NEW_KEY);
    }
    exam
}

struct DatabaseChecks<'a> {
    odoo: Odoo,
    request: Examined<'a>,
    /// The channel as it was given. Its locations are not complete.
    channel: ChannelConfig,
    exam: &'a mut Examination,
}

impl DatabaseChecks<'_> {
    async fn run(mut self) -> Result<(), ApiError> {
        let version = self.odoo.version().await?;
        self.find_database(version).await?;
        if self.exam.has_errors() {
            return Ok(());
        }
        let session = self.odoo.open(version).await?;
        let Some(user) = self.user(session).await? else { return Ok(()) };
        self.exam.good(format!("Odoo {version}"));
        if version.has_json2() {
            // With a login, the webhooks of moves would be ignored.
            self.exam.found.set("api.login", "");
        }
        self.check_rights(session, user).await?;
        if self.exam.has_errors() {
            return Ok(());
        }
        self.find_locations().await?;
        self.check_tills().await;
        if version.has_ending_keys() {
            self.find_end_of_key(user).await;
        }
        let checked = self.check_rules().await;
        self.exam.optional("reading automation rules", checked, CHECK_WEBHOOKS);
        Ok(())
    }

    async fn find_database(&mut self, version: Version) -> Result<(), ApiError> {
        let site = site_of(&self.odoo.settings.base_url);
        if self.odoo.settings.database.is_none() {
            let mut all = self.odoo.databases().await?;
            // Odoo Online hides the list, and names a database like its host.
            all.extend(
                site.strip_suffix(".odoo.com")
                    .filter(|name| all.is_empty() && !name.contains('.'))
                    .map(Into::into),
            );
            match all.as_slice() {
                [one] => {
                    self.exam.found.set("api.database", one);
                    self.odoo.settings.database = Some(one.clone());
                }
                [] if version.has_json2() => {}
                [] => self.exam.add_error(
                    format!("Odoo {version} needs the name of its database, and does not tell it"),
                    "Set api.database. In developer mode, the name stands under the user's name",
                ),
                several => self.exam.add_error(
                    format!("this server has several databases: {}", quoted(&several.join(", "))),
                    "Set api.database to one of them",
                ),
            }
        }
        if !version.has_json2() && self.odoo.settings.login.is_none() {
            let what = format!("Odoo {version} takes a key only with the login of its user");
            self.exam.add_error(what, "Set api.login");
        }
        let database = self.odoo.settings.database.as_deref().unwrap_or_default();
        self.exam.account = Some(format!("{site}/{database}"));
        Ok(())
    }

    /// The key's user; `None` after a fault. A server that told no version gets its first call of the API here.
    async fn user(&mut self, session: OdooSession) -> Result<Option<u64>, ApiError> {
        #[derive(Deserialize)]
        struct Context {
            uid: u64,
        }
        if session.user.is_some() {
            return Ok(session.user);
        }
        let response = self.odoo.call(session, "res.users", "context_get", &json!({})).await?;
        if is_missing(&response) {
            return Err(ApiError::Unusable(NO_API.into()));
        }
        if self.exam.redirected(&response, &PAGES) {
            return Ok(None);
        }
        let context: Context = serde_json::from_slice(&response.success()?)
            .map_err(|_| ApiError::Unreadable("it names no user".into()))?;
        Ok(Some(context.uid))
    }

    /// Asks for groups, because a user who sees only their own sales gets no error for the others.
    async fn check_rights(&mut self, session: OdooSession, user: u64) -> Result<(), ApiError> {
        let inventory = if self.channel.pushes() && !session.version.lets_users_apply() {
            ("stock.group_stock_manager", "Inventory / Administrator")
        } else {
            ("stock.group_stock_user", "Inventory / User")
        };
        for (group, right) in
            [("sales_team.group_sale_salesman_all_leads", "Sales / User: All Documents"), inventory]
        {
            let request = if session.version.asks_groups_by_id() {
                json!({ "ids": [user], "group_ext_id": group })
            } else {
                json!({ "group_ext_id": group })
            };
            let response = self.odoo.call(session, "res.users", "has_group", &request).await?;
            let fix = format!("Install that app, and give the user {right} in Settings > Users");
            match serde_json::from_slice(&response.success()?) {
                Ok(true) => self.exam.good(format!("the key's user has the permission {right}")),
                Ok(false) => {
                    self.exam
                        .add_error(format!("the key's user lacks the permission {right}"), fix);
                }
                Err(_) => return Err(ApiError::Unreadable("it names no right".into())),
            }
        }
        Ok(())
    }

    /// Warns if the database has tills whose sales cannot be deducted.
    async fn check_tills(&mut self) {
        let fix = "Give the user Point of Sale / User in Settings > Users";
        let setup = self.odoo.till_setup().await;
        let Some(setup) = self.exam.optional("reading Point of Sale", setup, fix) else { return };
        if self.channel.pushes() {
            if setup.is_deferred {
                self.exam.warn(
                    "with pushes, Point of Sale orders count only when their session closes",
                    "Let Point of Sale update quantities in real time, or switch pushes off",
                );
            }
        } else if setup.is_denied {
            let effect = if setup.is_deferred {
                "so sold units stay on sale until the session closes"
            } else {
                "which is needed if tills ever update stock at closing"
            };
            self.exam.warn(format!("the key's user may not read Point of Sale, {effect}"), fix);
        } else if setup.is_deferred {
            self.exam.good("Point of Sale orders count before their session closes");
        }
    }

    /// Completes the locations, and checks the given ones.
    async fn find_locations(&mut self) -> Result<(), ApiError> {
        #[derive(Deserialize)]
        struct Warehouse {
            lot_stock_id: (u64, String),
        }
        #[derive(Deserialize)]
        struct Location {
            id: u64,
        }
        let given = self.request.settings;
        let warehouses: Vec<Warehouse> =
            self.odoo.list("stock.warehouse", json!([]), &["lot_stock_id"]).await?;
        let named = given
            .values
            .iter()
            .filter_map(|(key, location)| Some((key.strip_prefix(LOCATIONS)?, location)));
        let mut own = named
            .clone()
            .find(|(_, location)| **location == self.channel.location)
            .map(|(id, _)| id.to_string());
        for (nth, Warehouse { lot_stock_id: (id, name) }) in warehouses.into_iter().enumerate() {
            let (id, key) = (id.to_string(), format!("{LOCATIONS}{id}"));
            match given.get(&key) {
                // Of several shelves and warehouses, pushes go to the stock of the first warehouse.
                Some(location) if nth == 0 && location == self.channel.location => own = Some(id),
                Some(_) => {}
                None if nth == 0 && own.is_none() => {
                    self.exam.found.set(key, &self.channel.location);
                    own = Some(id);
                }
                None => {
                    self.exam.other_places.push(ListedPlace { id, name, is_active: Some(true) });
                }
            }
        }
        let Some(own) = own.or_else(|| named.map(|(id, _)| id.to_string()).next()) else {
            self.exam.add_error(
                "the key's user sees no warehouse",
                "Allow the user into the warehouse's company, in Settings > Users",
            );
            return Ok(());
        };
        if given.get("api.location_id").is_none() {
            self.exam.found.set("api.location_id", own);
        }
        if given.get("odoo.customers").is_none() {
            let all: Vec<Location> = self
                .odoo
                .list("stock.location", json!([["usage", "=", "customer"]]), &["id"])
                .await?;
            let ids: Vec<String> = all.iter().map(|location| location.id.to_string()).collect();
            self.exam.found.set("odoo.customers", ids.join(","));
        }
        if let Some(channel) = self.exam.channel(self.request.name, KIND, given) {
            self.odoo.read_locations(&channel.meaning.odoo).await?;
            if let Some(names) = self.odoo.locations() {
                self.exam.good(names);
            }
        }
        Ok(())
    }

    /// Finds the expiry date of the API key. Odoo does not say which key a call used, so the date is known only if the
    /// user has exactly one valid key.
    async fn find_end_of_key(&mut self, user: u64) {
        #[derive(Deserialize)]
        struct ApiKey {
            /// A time, or `false`.
            expiration_date: Value,
        }
        let keys = self
            .odoo
            .list("res.users.apikeys", json!([["user_id", "=", user]]), &["expiration_date"])
            .await;
        let fix = "If it expires, give that date as credential_ends";
        let keys: Vec<ApiKey> =
            self.exam.optional("reading the key's expiry date", keys, fix).unwrap_or_default();
        let end = |key: &ApiKey| parsing::time::utc(key.expiration_date.as_str()?).ok();
        let valid =
            keys.iter().map(end).filter(|end| end.is_none_or(|end| end > runtime::clock::now_ms()));
        if let [end] = valid.collect::<Vec<_>>().as_slice() {
            self.exam.credential_ends = *end;
        }
    }

    async fn check_rules(&mut self) -> Result<(), ApiError> {
        let Some(url) = &self.channel.webhook_url else { return Ok(()) };
        if is_loopback(url) && !is_loopback(&self.odoo.settings.base_url) {
            self.exam.warn(
                "Odoo cannot reach webhook_url",
                "Give a public address. Until then, polls find the sales",
            );
        }
        match self.odoo.rules().await? {
            RuleList::Read(_) => self.exam.good("the key's user may make automation rules"),
            RuleList::Denied if self.request.is_secret_given => self.exam.warn(
                "the key's user may not see automation rules, so they are neither made nor watched",
                format!(
                    "Make them by hand, for {}/webhooks/{}/ and your secret",
                    url.trim_end_matches('/'),
                    self.request.name
                ),
            ),
            RuleList::Denied => self.exam.warn(DENIED.what, DENIED.fix),
            RuleList::Impossible(reason) => self.exam.warn(reason.what, reason.fix),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
