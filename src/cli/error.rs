//! The errors of commands: their exit codes, and their output as text or JSON.

use std::ffi::OsString;
use std::process::ExitCode;

use serde_json::{Value, json};

use super::{Output, logging};
use client::ClientError;
use runtime::terminal::print_error;

pub(super) enum CommandError {
    /// The operation failed: exit code 1.
    Operation(String),
    /// A request failed, with a problem document: exit code 1.
    Request { reason: String, problem: Box<Value> },
    /// The usage was wrong: exit code 2.
    Usage(String),
}

impl From<ClientError> for CommandError {
    fn from(error: ClientError) -> Self {
        let reason = error.to_string();
        match error {
            ClientError::Setup(_) => Self::Usage(reason),
            ClientError::Refused { problem, .. } if problem.get("type").is_some() => {
                Self::Request { reason, problem }
            }
            ClientError::Unreachable { .. } => {
                let problem = Box::new(json!({ "type": "unreachable", "detail": reason }));
                Self::Request { reason, problem }
            }
            ClientError::Refused { .. } | ClientError::Unreadable { .. } => Self::Operation(reason),
        }
    }
}

impl CommandError {
    /// Prints the error to standard error, and returns the exit code.
    pub(super) fn report(self, output: Output) -> ExitCode {
        let (code, problem, text) = match self {
            Self::Operation(reason) => {
                (1, json!({ "type": "failed", "detail": reason }), format!("stockraft: {reason}"))
            }
            Self::Request { reason, problem } => (1, *problem, format!("stockraft: {reason}")),
            Self::Usage(reason) => (2, json!({ "type": "usage", "detail": reason }), reason),
        };
        match output {
            Output::Json => print_error(&problem.to_string()),
            Output::Table => logging::last_words(&text),
        }
        ExitCode::from(code)
    }
}

/// The format of errors. It comes from the raw arguments, because clap returns none of an invalid command line.
///
/// Errors stay text with `--output json`, because scripts read them.
pub(super) fn requested_output(arguments: impl Iterator<Item = OsString>) -> Output {
    let mut flags = arguments.take_while(|argument| argument != "--");
    if flags.any(|flag| flag == "--json") { Output::Json } else { Output::Table }
}
