//! The settings, from `config.default.toml`. The repository's tests compare that file with the code.

use super::{Page, read};

/// The headers of the TOML tables in a text, including those that are commented out.
fn headers(text: &str) -> impl Iterator<Item = &str> {
    let lines = text.lines().filter_map(|line| line.trim_start_matches("# ").split('#').next());
    lines
        .map(str::trim_end)
        .filter(|line| line.starts_with('[') && line.ends_with(']') && !line.contains(' '))
}

#[test]
fn the_page_is_current() {
    let mut page = Page::new("Settings", "config.default.toml");
    page.add(
        "This page lists every key of a node's config file. Lines that are commented out are optional or \
         examples. [Configuration](../operate/configuration.md) explains how to apply changes.",
    );
    let text = read("config.default.toml");
    let blocks = text
        .split("\n\n")
        .flat_map(|paragraph| paragraph.splitn(headers(paragraph).count().max(1), "\n#\n"));
    let mut section = "";
    for block in blocks {
        if let Some(header) = headers(block).next().filter(|header| *header != section) {
            page.add(format!("## `{header}`"));
            section = header;
        }
        page.code("toml", block);
    }
    assert!(!section.is_empty(), "no table was found");
    page.check("settings.md");
}
