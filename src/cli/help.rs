//! The help of `stockraft` and `channel`, which groups commands by task. Clap has only one heading for all subcommands.

use std::fmt::Write as _;

use clap::{Command, CommandFactory as _};

use super::Cli;

/// Tasks, each with the names of its commands.
type Groups = &'static [(&'static str, &'static [&'static str])];

/// The width of a line. Clap does not wrap a template.
const COLUMNS: usize = 80;

const GROUPS: Groups = &[
    ("Getting started", &["demo", "serve"]),
    (
        "Stock and order",
        &["stock", "sku", "kit", "order", "reservation", "stocktake", "feed", "change"],
    ),
    ("Channel", &["channel", "policy", "plan", "drift"]),
    ("Monitoring", &["attention", "audit", "report", "doctor"]),
    ("Administration", &["user", "access", "setting", "queue"]),
    ("Cluster", &["setup", "join", "cluster", "cert", "check"]),
    ("Other", &["sim-marketplace", "completions", "man"]),
];

const CHANNEL_GROUPS: Groups = &[
    ("Status", &["list", "status", "test"]),
    ("Setup", &["connect", "add", "set", "live", "checkout", "export", "remove"]),
    ("Listing", &["listings", "catalogue", "link", "unlink", "map", "backorders"]),
    ("Quantity", &["push", "reconcile", "share"]),
    ("Stop and restart", &["close", "open", "pause", "resume", "shadow", "pushes"]),
    ("Location", &["places", "place"]),
    ("ERP", &["compare", "count", "resync"]),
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
    with_groups(Cli::command(), GROUPS)
        .mut_subcommand("channel", |channel| with_groups(channel, CHANNEL_GROUPS))
}

fn with_groups(parent: Command, groups: Groups) -> Command {
    let (header, literal) = (*parent.get_styles().get_header(), *parent.get_styles().get_literal());
    let width = parent.get_subcommands().map(|sub| sub.get_name().len()).max().unwrap_or(0);
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (task, names) in groups {
        let _ = writeln!(template, "\n{header}{task} commands:{header:#}");
        for sub in names.iter().filter_map(|name| parent.find_subcommand(name)) {
            let (name, text) = (sub.get_name(), summary(sub, width + 4));
            let _ = writeln!(template, "  {literal}{name:width$}{literal:#}  {text}");
        }
    }
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    parent.help_template(template)
}

/// A command's description and aliases, wrapped for a column that starts at `indent`.
fn summary(command: &Command, indent: usize) -> String {
    let about = command.get_about().map(ToString::to_string).unwrap_or_default();
    let aliases = command.get_visible_aliases().map(|alias| format!("[alias: {alias}]"));
    let mut lines: Vec<String> = Vec::new();
    for word in about.split_whitespace().map(String::from).chain(aliases) {
        match lines.last_mut() {
            Some(line) if indent + line.len() + word.len() < COLUMNS => {
                line.extend([" ", word.as_str()]);
            }
            _ => lines.push(word),
        }
    }
    lines.join(&format!("\n{}", " ".repeat(indent)))
}

#[cfg(test)]
mod tests {
    use super::*;

    // A new command that is in no group would be missing from the help.
    #[test]
    fn the_help_lists_each_visible_command_once() {
        check(&[], GROUPS, "\nChannel commands:\n  channel ");
        check(&["channel"], CHANNEL_GROUPS, "\nERP commands:\n  compare ");
    }

    fn check(path: &[&str], tasks: Groups, sample: &str) {
        let root = command();
        let parent = path.iter().fold(&root, |parent, name| parent.find_subcommand(name).unwrap());
        let mut visible: Vec<&str> = parent
            .get_subcommands()
            .filter(|sub| !sub.is_hide_set())
            .map(Command::get_name)
            .collect();
        let mut grouped: Vec<&str> =
            tasks.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
        for request in ["-h", "--help", "help"] {
            let help = command()
                .try_get_matches_from([&["stockraft"][..], path, &[request]].concat())
                .unwrap_err()
                .to_string();
            assert!(help.contains(sample), "{help}");
            for name in &visible {
                let start = format!("  {name} ");
                let line = help.lines().find(|line| line.starts_with(&start)).unwrap();
                assert!(line.len() <= 80, "clap does not wrap this line: {line}");
            }
        }
    }
}
