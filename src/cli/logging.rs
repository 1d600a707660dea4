//! The log of the process on standard error: text for people, or one JSON object a line. Filter and format can change
//! while the process runs.

use std::fmt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::{Format, Writer, debug_fn};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use config::{LOG_FILTER, LogConfig, LogFormat};
use connectors::settings::without_secrets;
use runtime::clock;
use runtime::terminal::{harmless, print_error};

/// True if lines are JSON.
static IS_JSON: AtomicBool = AtomicBool::new(false);
/// True in `stockraft serve`.
static IS_NODE: AtomicBool = AtomicBool::new(false);
/// Replaces the filter.
static FILTER: OnceLock<Box<dyn Fn(EnvFilter) + Send + Sync>> = OnceLock::new();

/// Starts the log with the settings of the environment.
pub(super) fn start() {
    let filter = filter(LOG_FILTER).unwrap_or_else(|| EnvFilter::new("warn"));
    IS_JSON.store(is_json(LogFormat::Text), Relaxed);
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .fmt_fields(debug_fn(text_field))
        .with_ansi(std::io::IsTerminal::is_terminal(&std::io::stderr()))
        .event_format(LogLine(Format::default()))
        .with_filter_reloading();
    let handle = log.reload_handle();
    let _ = FILTER.set(Box::new(move |filter| {
        let _ = handle.reload(filter);
    }));
    log.init();
}

/// Prints the error with which the process ends, as a line of the log if those are JSON.
pub(super) fn last_words(text: &str) {
    if IS_JSON.load(Relaxed) && IS_NODE.load(Relaxed) {
        let line = serde_json::json!({ "time": clock::rfc3339(clock::now_ms()), "level": "ERROR", "module": "stockraft", "message": text });
        print_error(&line.to_string());
    } else {
        print_error(text);
    }
}

/// Notes that this process is a node, whose standard error a program may read.
pub(super) fn is_node() {
    IS_NODE.store(true, Relaxed);
}

/// Writes a field of a text log line. Secrets are removed and line breaks are escaped, because the value may be
/// untrusted.
fn text_field(writer: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    let value = harmless(&without_secrets(&format!("{value:?}"))).replace('\n', "\\n");
    match field.name() {
        "message" => writer.write_str(&value),
        // Events of the `log` crate carry their source location in these fields.
        name if name.starts_with("log.") => Ok(()),
        name => write!(writer, " {name}={value}"),
    }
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
    EnvFilter::try_new(text).ok()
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
        writeln!(writer, "{}", harmless(&Value::Object(line).to_string()))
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
        self.record_str(field, &format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field, without_secrets(value));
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
