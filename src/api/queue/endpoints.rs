//! Deletes the group that a stored endpoint leaves behind. It would keep messages that nobody reads.

use std::time::Duration;

use state::queue::request::QueueRequestKind;

use super::topics::submit_counted;
use config::stored::SettingValues;
use context::AdminApi;

/// The time for another node's last lease to commit. A later lease would create the group again.
const LAST_LEASE_WAIT: Duration = Duration::from_secs(1);

/// The consumer group of an endpoint.
#[derive(PartialEq, Eq)]
pub(crate) struct EndpointGroup {
    topic: String,
    group: String,
}

impl EndpointGroup {
    fn of(setting: &str, values: &SettingValues) -> Option<Self> {
        let name = setting.strip_prefix("endpoint.")?;
        let group = values.get("group").map_or(name, String::as_str).to_owned();
        Some(Self { topic: values.get("topic")?.clone(), group })
    }

    /// The default group of a stored endpoint. A group that the setting names may have other consumers.
    pub(crate) fn owned_by(admin: &AdminApi, setting: &str) -> Option<Self> {
        let values = admin.vault.settings().remove(setting).flatten()?;
        if values.contains_key("group") { None } else { Self::of(setting, &values) }
    }

    fn is_used(&self, admin: &AdminApi) -> bool {
        let (in_file, stored) = (admin.config.file_settings(), admin.vault.settings());
        let mut groups =
            stored.iter().filter_map(|(name, values)| Self::of(name, values.as_ref()?));
        groups.any(|group| group == *self)
            || admin.config.endpoints.iter().any(|endpoint| {
                in_file.contains_key(&format!("endpoint.{}", endpoint.name))
                    && endpoint.topic == self.topic
                    && endpoint.group == self.group
            })
    }

    /// Deletes the group unless an endpoint still uses it. The setting is committed already, so a failure is only logged.
    pub(crate) async fn release(self, admin: &AdminApi) {
        if self.is_used(admin) {
            return;
        }
        tokio::time::sleep(LAST_LEASE_WAIT).await;
        let Self { topic, group } = self;
        if let Err(problem) =
            submit_counted(admin, &topic, QueueRequestKind::Disband(group.clone())).await
            && problem.is_passing()
        {
            tracing::warn!(topic, group, "the group of a removed endpoint may remain: delete it");
        }
    }
}
