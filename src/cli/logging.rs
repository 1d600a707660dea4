//! The log of the process on standard error: text for people, or one JSON object a line. Filter and format can change
//! while the process runs.

use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::{Format, Writer};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use base::clock;
use config::{LOG_FILTER, LogConfig, LogFormat};

/// True if lines are JSON.
static IS_JSON: AtomicBool = AtomicBool::new(false);
/// Replaces the filter.
static FILTER: OnceLock<Box<dyn Fn(EnvFilter) + Send + Sync>> = OnceLock::new();

/// Starts the log with the settings of the environment.
pub(super) fn start() {
    let filter = filter(LOG_FILTER).unwrap_or_else(|| EnvFilter::new("warn"));
    IS_JSON.store(is_json(LogFormat::Text), Relaxed);
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr()))
        .event_format(LogLine(Format::default()))
        .with_filter_reloading();
    let handle = log.reload_handle();
    let _ = FILTER.set(Box::new(move |filter| {
        let _ = handle.reload(filter);
    }));
    log.init();
}

/// Applies the settings of a config file, except those that the environment sets.
pub(super) fn follow(log: &LogConfig) {
    IS_JSON.store(is_json(log.format), Relaxed);
    if let (Some(set), Some(filter)) = (FILTER.get(), filter(&log.filter)) {
        set(filter);
    }
}

fn filter(otherwise: &str) -> Option<EnvFilter> {
    let text = config::log_filter().unwrap_or_else(|| otherwise.into());
    EnvFilter::try_new(by_crate(&text)).ok()
}

/// Adds today's names to a filter that names modules as release 0.2 did, when all were in the crate `stockraft`.
fn by_crate(filter: &str) -> String {
    let moved = filter.split(',').filter_map(|directive| {
        let module = directive.trim().strip_prefix("stockraft::")?;
        let own_crate = [("channel", "connectors"), ("api", "api"), ("config", "config")];
        let in_own_crate = own_crate.into_iter().find_map(|(former, name)| {
            Some(format!("stockraft_{name}{}", module.strip_prefix(former)?))
        });
        Some(in_own_crate.unwrap_or_else(|| match module.strip_prefix("node") {
            Some(rest) => format!("stockraft::server{rest}"),
            None => format!("stockraft_node::{module}"),
        }))
    });
    moved.fold(filter.to_owned(), |all, directive| format!("{all},{directive}"))
}

fn is_json(otherwise: LogFormat) -> bool {
    config::log_format().map_or(otherwise == LogFormat::Json, |format| format == "json")
}

/// Writes a line in the current format.
struct LogLine(Format);

impl<S, N> FormatEvent<S, N> for LogLine
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        if !IS_JSON.load(Relaxed) {
            return self.0.format_event(context, writer, event);
        }
        let mut fields = LogFields(Map::new());
        event.record(&mut fields);
        let mut line = Map::new();
        line.insert("time".into(), clock::rfc3339(clock::now_ms()).into());
        line.insert("level".into(), event.metadata().level().as_str().into());
        // Events of the `log` crate have their module in a field.
        let module = fields.0.remove("log.target");
        line.insert("module".into(), module.unwrap_or_else(|| event.metadata().target().into()));
        line.extend(fields.0.into_iter().filter(|(name, _)| !name.starts_with("log.")));
        writeln!(writer, "{}", Value::Object(line))
    }
}

/// The fields of an event, its message among them.
struct LogFields(Map<String, Value>);

impl LogFields {
    fn add(&mut self, field: &Field, value: impl Into<Value>) {
        self.0.insert(field.name().into(), value.into());
    }
}

impl Visit for LogFields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.add(field, format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.add(field, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // An operator's filter would silently stop to match when a module moves to another crate.
    #[test]
    fn a_filter_of_release_0_2_names_the_same_modules() {
        assert_eq!(by_crate("warn,stockraft=debug"), "warn,stockraft=debug");
        for (former, today) in [
            ("stockraft::push=debug", "stockraft_node::push=debug"),
            ("stockraft::channel::odoo=trace", "stockraft_connectors::odoo=trace"),
            ("stockraft::api=off", "stockraft_api=off"),
            ("stockraft::node::parts", "stockraft::server::parts"),
        ] {
            assert_eq!(by_crate(&format!("warn,{former}")), format!("warn,{former},{today}"));
        }
    }
}
