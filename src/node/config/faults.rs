//! Finds all errors in a file at once, each with its line and the nearest known key.

use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

use connectors::settings::{missing_key, reword};
use serde::de::DeserializeOwned;

/// Most errors that are reported. A file with more is probably not a config.
const ERRORS_MAX: usize = 50;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The line, counted from 1, if it is known.
    pub line: Option<usize>,
    /// The error, and what to do about it.
    pub message: String,
}

/// All errors in a file, one line each.
#[derive(Debug, thiserror::Error)]
pub struct ConfigErrors {
    path: PathBuf,
    errors: Vec<ConfigError>,
}

impl ConfigErrors {
    pub(super) fn of(path: &Path, errors: Vec<ConfigError>) -> Self {
        Self { path: path.into(), errors }
    }

    /// The errors, in the order in which they were found.
    #[must_use]
    pub fn all(&self) -> &[ConfigError] {
        &self.errors
    }
}

impl fmt::Display for ConfigErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (n, error) in self.errors.iter().enumerate() {
            if n > 0 {
                writeln!(f)?;
            }
            write!(f, "{}", self.path.display())?;
            if let Some(line) = error.line {
                write!(f, ":{line}")?;
            }
            write!(f, ": {}", error.message)?;
        }
        Ok(())
    }
}

/// Parses a text. At each error the wrong part is blanked and parsing starts again, so that all errors are found.
pub(super) fn deserialize<T: DeserializeOwned>(text: &str) -> Result<T, Vec<ConfigError>> {
    let is_toml = |text: &str| text.parse::<toml::Table>().is_ok();
    let was_toml = is_toml(text);
    let mut left = text.to_string();
    let mut errors: Vec<ConfigError> = Vec::new();
    let mut blanked: Vec<(Range<usize>, String)> = Vec::new();
    loop {
        let error = match toml::from_str::<T>(&left) {
            Ok(value) if errors.is_empty() => return Ok(value),
            Ok(_) => return Err(errors),
            Err(error) => error,
        };
        let span = error.span();
        let lines = span.clone().and_then(|span| lines_of(&left, span));
        let within = lines.clone().unwrap_or(0..text.len());
        // A key that was blanked may be missing now, which is no second error.
        let follows = missing_key(error.message()).is_some_and(|key| {
            let mut blanked = blanked.iter().filter(|(lines, _)| within.contains(&lines.start));
            blanked.any(|(_, text)| mentions_key(text, key))
        });
        let message = reword(error.message());
        if !follows {
            let line = span.map(|span| line_at(text, span.start));
            errors.push(ConfigError { line, message: message.clone() });
        }
        if errors.len() >= ERRORS_MAX {
            return Err(errors);
        }
        let Some(lines) = lines else { return Err(errors) };
        // Keep the message too: for an unknown key, it names the one that was probably meant.
        let gone = format!("{} {message}", left.get(lines.clone()).unwrap_or_default());
        blank(&mut left, lines.clone());
        blanked.push((lines, gone));
        // A list with a gap may no longer be valid TOML. Further errors would only come from that.
        if was_toml && !is_toml(&left) {
            return Err(errors);
        }
    }
}

/// The line that sets a key, or else the first that contains the text outside a comment.
pub(super) fn line_of(text: &str, mention: &str) -> Option<usize> {
    let sets = |line: &str| {
        let rest = line.trim_start().strip_prefix(mention);
        rest.is_some_and(|rest| rest.trim_start().starts_with('='))
    };
    let mentions = |line: &str| line.split('#').next().is_some_and(|line| line.contains(mention));
    let by_key = text.lines().position(sets);
    by_key.or_else(|| text.lines().position(mentions)).map(|at| at + 1)
}

fn line_at(text: &str, at: usize) -> usize {
    text.bytes().take(at).filter(|byte| *byte == b'\n').count() + 1
}

/// The lines of a span. For a table's header, the whole table. `None` if they are empty, or the whole text.
fn lines_of(text: &str, span: Range<usize>) -> Option<Range<usize>> {
    let start = text.get(..span.start)?.rfind('\n').map_or(0, |at| at + 1);
    let rest = text.get(start..)?;
    let is_header = rest.trim_start().starts_with('[');
    let length = if is_header {
        rest.match_indices("\n[").next().map_or(rest.len(), |(at, _)| at)
    } else {
        let after = span.end.saturating_sub(start).min(rest.len());
        rest.get(after..)?.find('\n').map_or(rest.len(), |at| after + at)
    };
    let is_blank = rest.get(..length)?.trim().is_empty();
    (!is_blank && length < text.len()).then_some(start..start + length)
}

/// Overwrites lines with blanks, so that everything else keeps its position.
fn blank(text: &mut String, lines: Range<usize>) {
    let Some(faulty) = text.get(lines.clone()) else { return };
    let blanks = faulty.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' });
    let blanks: String = blanks.collect();
    text.replace_range(lines, &blanks);
}

fn mentions_key(text: &str, key: &str) -> bool {
    let in_key = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    text.split(|c| !in_key(c)).any(|word| word == key)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::Config;

    const NODE: &str = "[node]\nid = 1\nregion = \"eu\"\ndata_dir = \"data\"\n\n";

    fn faults(more: &str) -> Vec<String> {
        let faults = Config::parse(&format!("{NODE}{more}"), Path::new("F")).unwrap_err();
        faults.to_string().lines().map(Into::into).collect()
    }

    // Forgotten brackets or quotes must not print a secret to a log.
    #[test]
    fn a_value_of_the_wrong_type_is_not_said() {
        let secrets = "[[channel]]\nname = \"a\"\nkind = \"shopify\"\nsecrets = ";
        let token = "[admin]\ntokens = [{ name = \"a\", scopes = [], secret = ";
        for (text, expected) in [
            (format!("{secrets}\"shpss_1234567\"\n"), "this is a string, a list is expected"),
            (
                format!("{secrets}\"shpss_1234567, expected 1234567\"\n"),
                "this is a string, a list is expected",
            ),
            (format!("{secrets}[1234567]\n"), "this is a number, a string is expected"),
            (format!("{token}1234567 }}]\n"), "this is a number, a string is expected"),
            (format!("{token}1234567.5 }}]\n"), "this is a number with a fraction, a string"),
            (format!("{token}shpss_1234567 }}]\n"), ""),
            (format!("{token}1234567-shpss }}]\n"), ""),
            (format!("{token}[\"1234567\"] }}]\n"), "this is a list, a string is expected"),
            (format!("{token}{{ a = \"1234567\" }} }}]\n"), "this is a table, a string is"),
            ("[admin]\ntokens = \"1234567\"\n".into(), "this is a string, a list is expected"),
            ("[[channel]]\napi = \"1234567\"\n".into(), "this is a string, a table is expected"),
        ] {
            let said = faults(&text);
            assert!(!said.concat().contains("1234567"), "{said:?}");
            assert!(said.iter().any(|line| line.contains(expected)), "{text}: {said:?}");
        }
    }

    // A token of the wrong type is missing once its line was blanked. The rest must still be checked.
    #[test]
    fn faults_behind_a_key_that_was_set_aside_are_found() {
        let text = "[[channel]]\nname = \"ä\"\nkind = \"shopify\"\nsecrets = []\n\
                    [channel.api]\ntoken = 5 # ü\nbase_url = \"https://a.example\"\n\n\
                    [[channel]]\nname = \"b\"\nkinds = \"shopify\"\n\n\
                    [raft]\nheartbaet = \"1s\"\n";
        let said = faults(text);
        assert_eq!(
            said,
            [
                "F:11: this is a number, a string is expected",
                "F:16: unknown key `kinds`; did you mean `kind`?",
                "F:19: unknown key `heartbaet`; did you mean `heartbeat`?",
            ]
        );
        // A key that was missing from the start is an error of its own, wherever it is.
        let channel = "[[channel]]\nname = \"a\"\nsecrets = 5\n\n";
        let said = faults(&format!("{channel}{channel}[admin]\ntokens = [{{ name = \"a\" }}]\n"));
        assert_eq!(said.len(), 5, "{said:?}");
        assert_eq!(said.iter().filter(|line| line.ends_with("missing key `kind`")).count(), 2);
        assert!(said.iter().any(|line| line.ends_with("missing key `secret`")), "{said:?}");
    }
}
