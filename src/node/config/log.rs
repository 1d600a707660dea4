//! The filter and the format of a node's log.

use serde::Deserialize;
use tracing_subscriber::EnvFilter;

/// The default filter. openraft logs errors that resolve by themselves.
pub const LOG_FILTER: &str = "warn,stockraft=info,openraft=error";

/// The filter and the format of a node's log. Environment variables take precedence.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LogConfig {
    /// Levels by module, as `tracing` reads them.
    pub filter: String,
    pub format: LogFormat,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// For people.
    #[default]
    Text,
    /// One JSON object a line.
    Json,
}

impl Default for LogConfig {
    fn default() -> Self {
        Self { filter: LOG_FILTER.into(), format: LogFormat::Text }
    }
}

impl LogConfig {
    /// The error in the filter, if there is one.
    pub(super) fn check(&self) -> Option<String> {
        let error = EnvFilter::try_new(&self.filter).err()?;
        Some(format!("log.filter: {error}; write it like \"warn,stockraft=debug\""))
    }
}
