//! The top-level help, which groups the commands by task. Clap has only one heading for all subcommands.

use std::fmt::Write as _;

use clap::{Command, CommandFactory as _};

use super::Cli;

const GROUPS: &[(&str, &[&str])] = &[
    ("Getting started", &["demo", "serve"]),
    ("Stock and order", &["stock", "sku", "kit", "order", "reservation", "feed", "change"]),
    ("Channel", &["channel", "policy", "plan", "drift"]),
    ("Monitoring", &["attention", "audit", "report", "doctor"]),
    ("Administration", &["user", "setting", "queue"]),
    ("Cluster", &["setup", "join", "cluster", "cert", "check"]),
    ("Other", &["sim", "sim-marketplace", "completions", "man"]),
];

pub(super) const FOOTER: &str = "\
Exit codes:
  0  Success
  1  The operation failed, or a check found an error
  2  Invalid usage, a missing token, or an invalid config file

Example:
  stockraft demo --seconds 60
  stockraft help channel connect";

/// The definition of the whole command line.
#[must_use]
pub fn command() -> Command {
    let root = Cli::command();
    let (header, literal) = (*root.get_styles().get_header(), *root.get_styles().get_literal());
    let width = root.get_subcommands().map(|sub| sub.get_name().len()).max().unwrap_or(0);
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (task, names) in GROUPS {
        let _ = writeln!(template, "\n{header}{task} commands:{header:#}");
        for name in *names {
            let about = root.find_subcommand(name).and_then(Command::get_about);
            let summary = about.map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(template, "  {literal}{name:width$}{literal:#}  {summary}");
        }
    }
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    root.help_template(template)
}

#[cfg(test)]
mod tests {
    use super::*;

    // A new command that is in no group would be missing from the help.
    #[test]
    fn the_help_lists_each_visible_command_once() {
        let root = command();
        let mut visible: Vec<&str> = root
            .get_subcommands()
            .filter(|sub| !sub.is_hide_set())
            .map(Command::get_name)
            .collect();
        let mut grouped: Vec<&str> =
            GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
        for request in ["-h", "--help", "help"] {
            let help =
                command().try_get_matches_from(["stockraft", request]).unwrap_err().to_string();
            assert!(help.contains("\nChannel commands:\n  channel "), "{help}");
            for name in &visible {
                let start = format!("  {name} ");
                let line = help.lines().find(|line| line.starts_with(&start)).unwrap();
                assert!(line.len() <= 80, "clap does not wrap this line: {line}");
            }
        }
    }
}
