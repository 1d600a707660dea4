//! Settings that the cluster keeps: mail, chats, backups, endpoints and API tokens.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A setting.
#[derive(Default, Deserialize, Serialize, ToSchema)]
pub struct SettingDetails {
    /// `mail`, `backup`, `pictures`, `chat.NAME`, `endpoint.NAME` or `token.NAME`.
    pub name: String,
    /// True if this node's config file has it. The file's values win.
    pub in_file: bool,
    /// Its values, without secrets.
    pub values: BTreeMap<String, String>,
    /// The keys of its stored secrets.
    pub secrets: Vec<String>,
    /// Why this node cannot use it.
    pub fault: Option<String>,
}

/// The new values of a setting.
#[derive(Deserialize, Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingEdit {
    /// A key that is left out keeps its value, and an empty value removes it.
    pub values: BTreeMap<String, String>,
}

/// A setting that was saved.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct SavedSetting {
    /// The secret of a new token, or the signing secret of a new endpoint. It is not shown again.
    pub token: Option<String>,
}

/// The result of a test message to an endpoint.
#[derive(Deserialize, Serialize, ToSchema)]
pub struct EndpointTest {
    /// The reason for a failure. Null if the endpoint responded with 2xx.
    pub failure: Option<String>,
}
