//! The terminal and the signals of the process that a command runs in.

use std::io::Write as _;

use tokio::signal::unix::{SignalKind, signal};

/// Prints a line. If nobody reads it any more (`| head`), nothing is lost.
pub fn say(line: &str) {
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// Prints an error.
#[expect(clippy::print_stderr, reason = "this is what the command line complains with")]
pub fn say_error(line: &str) {
    eprintln!("{line}");
}

/// SIGTERM, SIGINT, or SIGHUP, which a closed terminal sends.
pub async fn shutdown() {
    tokio::select! {
        () = terminated() => {}
        () = signalled(SignalKind::hangup()) => {}
    }
}

/// SIGTERM or SIGINT.
pub async fn terminated() {
    tokio::select! {
        () = signalled(SignalKind::terminate()) => {}
        () = signalled(SignalKind::interrupt()) => {}
    }
}

async fn signalled(kind: SignalKind) {
    match signal(kind) {
        Ok(mut signals) => drop(signals.recv().await),
        // Without a handler, the default action of the signal ends the process.
        Err(_) => std::future::pending().await,
    }
}
