//! The commands, from the definition of the command line.

use clap::builder::StyledStr;
use clap::{Arg, Command};

use super::{Page, code_list, escape};

/// The flags of `stock import` that many other commands have too. The page describes them once.
const SHARED_FLAGS: [&str; 6] = ["columns", "sheet", "encoding", "time-zone", "dry-run", "yes"];

/// Restores the full stop that clap removes.
fn sentence(help: Option<&StyledStr>) -> String {
    help.map(|text| escape(text.to_string().trim_end_matches('.')) + ".").unwrap_or_default()
}

fn is_common(argument: &Arg) -> bool {
    argument.is_global_set()
        && matches!(argument.get_long(), Some("node" | "ca" | "token" | "output" | "json"))
}

fn subcommands(command: &Command) -> Vec<&Command> {
    let mut visible: Vec<_> = command
        .get_subcommands()
        .filter(|sub| !sub.is_hide_set() && sub.get_name() != "help")
        .collect();
    visible.sort_by_key(|sub| sub.get_name().to_owned());
    visible
}

fn list_item(argument: &Arg) -> String {
    let mut notes = vec![sentence(argument.get_long_help().or(argument.get_help()))];
    if argument.get_action().takes_values() {
        let mut values = Vec::new();
        for value in argument.get_possible_values().iter().filter(|value| !value.is_hide_set()) {
            let help = value.get_help().map(|help| format!(" ({})", escape(&help.to_string())));
            values.push(format!("`{}`{}", value.get_name(), help.unwrap_or_default()));
        }
        if !values.is_empty() {
            notes.push(format!("Values: {}.", values.join(", ")));
        }
        let given = argument.get_default_values().iter().filter(|value| !value.is_empty());
        let defaults = code_list(given.map(|value| value.to_string_lossy()));
        if !defaults.is_empty() {
            notes.push(format!("Default: {defaults}."));
        }
    }
    if let Some(variable) = argument.get_env() {
        notes.push(format!("Environment variable: `{}`.", variable.to_string_lossy()));
    }
    let mut names: Vec<_> = argument.get_short().iter().map(|short| format!("-{short}")).collect();
    names.push(argument.to_string());
    let aliases = argument.get_visible_aliases().unwrap_or_default();
    names.extend(aliases.iter().map(|alias| format!("--{alias}")));
    format!("- {}: {}", code_list(names), notes.join(" ").replace('\n', " "))
}

/// Detects an item that adds nothing to the usage line, such as "The SKU" for `<SKU>`.
fn only_repeats_name(item: &str) -> bool {
    let parts = item.strip_prefix("- `<").and_then(|rest| rest.split_once(">`: The "));
    parts.is_some_and(|(name, text)| name.eq_ignore_ascii_case(text.trim_end_matches('.')))
}

/// Lists a command's arguments. A flag whose item is in `shared` is only named.
fn add_arguments(page: &mut Page, command: &Command, shared: &[String]) {
    let own = command.get_arguments().filter(|argument| {
        !argument.is_hide_set() && !is_common(argument) && argument.get_long() != Some("help")
    });
    let mut items = Vec::new();
    let mut shared_names = Vec::new();
    for argument in own {
        let item = list_item(argument);
        if shared.contains(&item) {
            shared_names.push(format!("--{}", argument.get_long().unwrap()));
        } else if !only_repeats_name(&item) {
            items.push(item);
        }
    }
    if !shared_names.is_empty() {
        items.push(format!("- {}: see [shared flags](#shared-flags).", code_list(shared_names)));
    }
    if !items.is_empty() {
        page.add(items.join("\n"));
    }
    if !command.get_arguments().any(|flag| is_common(flag) && flag.get_long() != Some("json")) {
        page.add("Of the [common flags](#common-flags), only `--json` applies.");
    }
}

fn add_command(page: &mut Page, command: &Command, parents: &[&str], shared: &[String]) {
    let words = [parents, &[command.get_name()]].concat();
    page.add(format!("#{} {}", "#".repeat(words.len()), words.join(" ")));
    page.add(sentence(command.get_long_about().or(command.get_about())));
    let aliases = code_list(command.get_visible_aliases());
    if !aliases.is_empty() {
        page.add(format!("Also available as {aliases}."));
    }
    if !command.is_subcommand_required_set() {
        let example = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        let usage = command.clone().render_usage().to_string().replace(" [OPTIONS]", "");
        page.code("text", &format!("{usage}\n\n{example}"));
        add_arguments(page, command, shared);
    }
    for sub in subcommands(command) {
        add_command(page, sub, &words, shared);
    }
}

#[test]
fn the_page_is_current() {
    // The page must not depend on the width of the terminal.
    let mut root = stockraft::cli::command().term_width(100);
    root.build();
    let mut page = Page::new("Commands", "src/cli");
    page.add(
        "`stockraft COMMAND --help` prints the same information for one command. \
         Usage lines below omit optional flags.",
    );
    page.code("text", &root.render_help().to_string());
    page.add("## Common flags");
    page.add("Every command accepts these flags, unless its section says otherwise.");
    let arguments = root.find_subcommand("doctor").unwrap().get_arguments();
    let common: Vec<_> = arguments.filter(|argument| is_common(argument)).map(list_item).collect();
    page.add(common.join("\n"));
    page.add("## Shared flags");
    page.add("These flags mean the same in each command that links here.");
    let import = root.find_subcommand("stock").unwrap().find_subcommand("import").unwrap();
    let shared = SHARED_FLAGS.map(|name| {
        list_item(import.get_arguments().find(|flag| flag.get_long() == Some(name)).unwrap())
    });
    page.add(shared.join("\n"));
    for command in subcommands(&root) {
        add_command(&mut page, command, &[], &shared);
    }
    page.check("commands.md");
}
