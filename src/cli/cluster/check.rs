//! `stockraft check`: a config file, and the certificates that it names.

use std::path::Path;

use crate::cli::CommandError;
use config::Config;
use node::tls::Certificates;
use runtime::clock::now_ms;
use runtime::terminal::print_line;

pub(crate) fn run(path: &Path) -> Result<(), CommandError> {
    let config = Config::load(path).map_err(|errors| CommandError::Usage(errors.to_string()))?;
    let error = |reason: String| CommandError::Usage(format!("{}: {reason}", path.display()));
    server::outgoing_authorities(&config).map_err(error)?;
    let certificates = Certificates::load(&config, None, now_ms()).complete().map_err(error)?;
    let (mut notes, mut errors) = (config.notes(), Vec::new());
    // A node renews the others when it starts.
    for status in certificates.statuses(now_ms()).into_iter().filter(|status| !status.renews) {
        let list = if status.is_refused { &mut errors } else { &mut notes };
        list.extend(
            status.error.iter().map(|reason| format!("{reason}. {}", status.suggested_fix())),
        );
    }
    for note in notes {
        print_line(&format!("note: {note}"));
    }
    if !errors.is_empty() {
        return Err(error(errors.join("\n")));
    }
    print_line(&format!("{}: no faults", path.display()));
    Ok(())
}
