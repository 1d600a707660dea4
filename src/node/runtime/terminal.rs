//! The terminal and the signals of the process that a command runs in.

use std::borrow::Cow;
use std::io::{IsTerminal as _, Write as _};
use std::sync::OnceLock;
use std::task::Poll;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// The encoding of each line of standard output, if a program reads it.
static LINE_ENCODER: OnceLock<fn(&str) -> String> = OnceLock::new();

/// Makes [`print_line`] encode its lines, for the rest of the process.
pub fn encode_lines(encoder: fn(&str) -> String) {
    let _ = LINE_ENCODER.set(encoder);
}

/// Returns true if standard output shows plain text on a terminal.
#[must_use]
pub fn can_redraw() -> bool {
    LINE_ENCODER.get().is_none() && std::io::stdout().is_terminal()
}

/// Returns true for a control character, or a bidirectional override or isolate, which can reorder the rest of a line.
#[must_use]
pub fn steers(c: char) -> bool {
    c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Writes each character that [`steers`] as `\u001b`, except tabs and line feeds. JSON keeps its meaning.
#[must_use]
pub fn harmless(text: &str) -> Cow<'_, str> {
    let is_escaped = |c: char| steers(c) && !matches!(c, '\n' | '\t');
    if !text.contains(is_escaped) {
        return text.into();
    }
    let escaped =
        |c: char| if is_escaped(c) { format!("\\u{:04x}", u32::from(c)) } else { c.into() };
    text.chars().map(escaped).collect::<String>().into()
}

/// Prints a line, made [`harmless`]. If nobody reads it any more (`| head`), nothing is lost.
pub fn print_line(line: &str) {
    let encoded = LINE_ENCODER.get().map(|encode| encode(line));
    let _ = writeln!(std::io::stdout(), "{}", harmless(encoded.as_deref().unwrap_or(line)));
}

/// Prints an error, made [`harmless`].
#[expect(clippy::print_stderr, reason = "this is what the command line complains with")]
pub fn print_error(line: &str) {
    eprintln!("{}", harmless(line));
}

/// Signals that ask the process to stop. The handlers are installed at once, so a signal before the first wait is kept.
pub struct StopSignals(Vec<Signal>);

impl StopSignals {
    /// Catches SIGTERM and SIGINT.
    #[must_use]
    pub fn catch() -> Self {
        // Without a handler, the default action of the signal ends the process.
        Self(
            [SignalKind::terminate(), SignalKind::interrupt()]
                .into_iter()
                .flat_map(signal)
                .collect(),
        )
    }

    /// Also catches SIGHUP, which a closed terminal sends.
    #[must_use]
    pub fn with_hangup(mut self) -> Self {
        self.0.extend(signal(SignalKind::hangup()));
        self
    }

    /// Waits for one of the signals. Cancelling the wait loses none.
    pub async fn received(&mut self) {
        std::future::poll_fn(|context| {
            let has_arrived = self.0.iter_mut().any(|signal| signal.poll_recv(context).is_ready());
            if has_arrived { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}
