//! The page `settings`: mail, chats, backups, outgoing webhooks and API tokens. `feeds` is the page of the feeds.

mod feeds;
mod recovery_key;

use askama::Template;
use jiff::civil::Time;
use jiff::tz::TimeZone;
use serde::Deserialize;

use super::{Route, channels};
use crate::filters::{self, isolated};
use crate::reply::{self, Done, Outcome, Rejection};
use crate::visit::{Visit, header};
use client::{ApiCall, calls};
use config::stored::{SECRET_KEYS, SettingName, SettingValues};
use schema::settings::{SavedSetting, SettingDetails, SettingEdit};

pub(super) const ROUTES: &[Route] = routes![
    page "settings" => page,
    action "settings/save" => save,
    action "settings/remove" => remove,
    action "settings/test" => test_endpoint,
    page "settings/recovery-key" => recovery_key::download,
    action "settings/recovery-key/saved" => recovery_key::confirm,
    page "settings/feeds" => feeds::page,
    action "settings/feeds/add" => feeds::add,
    action "settings/feeds/fetch" => feeds::fetch,
    action "settings/feeds/remove" => feeds::remove,
];

/// The keys with a cron expression. A daily one is shown and typed as a time of the browser's zone.
const SCHEDULES: [&str; 2] = ["schedule", "digest"];

#[derive(Template)]
#[template(path = "settings/list.html")]
struct SettingsPage<'a> {
    visit: &'a Visit,
    all: Vec<SettingDetails>,
    has_unsaved_key: bool,
}

/// A secret that is shown once.
#[derive(Template)]
#[template(path = "settings/secret.html")]
struct SecretPart<'a> {
    title: &'a str,
    secret: &'a str,
}

impl SettingsPage<'_> {
    fn get(&self, name: &str) -> Option<&SettingDetails> {
        self.all.iter().find(|setting| setting.name == name)
    }

    /// The chats, the endpoints or the tokens, each with its own name.
    fn named(&self, prefix: &str) -> Vec<(&str, &SettingDetails)> {
        self.all
            .iter()
            .filter_map(|details| Some((details.name.strip_prefix(prefix)?, details)))
            .collect()
    }

    fn is_in_file(&self, name: &str) -> bool {
        self.get(name).is_some_and(|setting| setting.in_file)
    }

    fn has_secret(&self, name: &str, key: &str) -> bool {
        self.get(name)
            .is_some_and(|setting| setting.secrets.iter().any(|candidate| candidate == key))
    }

    /// The text of a field.
    fn value(&self, name: &str, key: &str) -> String {
        let Some(setting) = self.get(name) else {
            return match key {
                "schedule" => "03:00",
                "digest" => "07:00",
                _ => "",
            }
            .into();
        };
        let value = setting.values.get(key).cloned().unwrap_or_default();
        let time = value
            .strip_suffix(&every_day(self.visit))
            .and_then(|time| Time::strptime("%M %H", time).ok());
        time.map_or(value, |time| time.strftime("%H:%M").to_string())
    }
}

/// The end of a daily cron expression.
fn every_day(visit: &Visit) -> String {
    format!(" * * * {}", if TimeZone::get(visit.zone()).is_ok() { visit.zone() } else { "UTC" })
}

async fn all(visit: &Visit) -> Result<Vec<SettingDetails>, Rejection> {
    Ok(visit.fetch(calls::list_settings()).await?.items)
}

/// Returns true for an owner if shops are live, and this node makes no backups.
pub(super) async fn lacks_backups(visit: &Visit) -> Result<bool, Rejection> {
    Ok(visit.is_admin()
        && all(visit).await?.iter().all(|setting| setting.name != "backup")
        && channels::all(visit)
            .await?
            .iter()
            .any(|shop| shop.definition.pushes && !shop.definition.shadow))
}

async fn page(visit: &Visit) -> Outcome {
    let all = if visit.is_admin() { all(visit).await? } else { Vec::new() };
    let has_unsaved_key = visit.fetch(calls::backup_status()).await?.recovery_key_unsaved;
    reply::page("Settings", &SettingsPage { visit, all, has_unsaved_key })
}

#[derive(Deserialize)]
struct Chosen {
    setting: String,
    /// The name of a new chat, endpoint or token.
    new: Option<String>,
}

async fn save(visit: &Visit) -> Outcome {
    let Chosen { setting, new } = visit.input()?;
    let name = new.as_ref().map_or(setting.clone(), |own| format!("{setting}.{}", own.trim()));
    if new.is_some() && all(visit).await?.iter().any(|details| details.name == name) {
        return Err(Rejection::new("This name is taken. Choose another."));
    }
    let mut values = SettingValues::new();
    for (field, text) in &visit.fields {
        let Some(key) = field.strip_prefix("set.") else { continue };
        let time =
            if SCHEDULES.contains(&key) { Time::strptime("%H:%M", text.trim()).ok() } else { None };
        let value = match time {
            Some(time) => format!("{} {}{}", time.minute(), time.hour(), every_day(visit)),
            None if !SECRET_KEYS.contains(&key) => text.trim().into(),
            None if text.is_empty() => continue,
            None => text.clone(),
        };
        values.insert(key.into(), value);
    }
    if let Ok(SettingName::Mail | SettingName::Chat(_)) = SettingName::parse(&name) {
        values.extend(
            header(&visit.parts.headers, "origin").map(|url| ("console_url".into(), url.into())),
        );
    }
    match visit.fetch(calls::put_setting(&name, &SettingEdit { values })).await? {
        SavedSetting { token: Some(secret) } => {
            let title = if setting == "endpoint" { "The signing secret" } else { "The new token" };
            reply::parts(&SecretPart { title, secret: &secret })
        }
        SavedSetting { token: None } => Ok(Done::new("Saved for all servers.").into()),
    }
}

async fn test_endpoint(visit: &Visit) -> Outcome {
    let Chosen { setting, .. } = visit.input()?;
    if let Some(reason) = visit.fetch(calls::test_endpoint(&setting)).await?.failure {
        return Err(Rejection::new(format!("The test failed: {}.", isolated(&reason))));
    }
    Ok(Done::new("The endpoint accepted a test message.").into())
}

async fn remove(visit: &Visit) -> Outcome {
    let Chosen { setting, .. } = visit.input()?;
    remove_if_sure(visit, &setting, calls::remove_setting(&setting)).await
}

/// A removal loses secrets, so it asks first.
async fn remove_if_sure<T>(visit: &Visit, name: &str, call: ApiCall<T>) -> Outcome {
    if !visit.has("sure") {
        let question =
            format!("Remove the {}? This cannot be undone.", isolated(&name.replacen('.', " ", 1)));
        return Err(Rejection::new(question).offer("Remove it", visit.repeat_url("sure")));
    }
    visit.call(call).await?;
    Ok(Done::new("Removed.").into())
}
