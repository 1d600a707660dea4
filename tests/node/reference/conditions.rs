//! The conditions, from the table of codes.

use schema::Named as _;
use schema::conditions::{Code, Severity, template};

use super::{Page, escape};

/// Shows a template with the names of its parameters, and its optional parts in brackets.
fn sentence(text: &str) -> String {
    let bracketed = text.replace("< ", " [").replace('<', "[").replace('>', "]");
    escape(&template::fill(&bracketed, &|name| Some(format!("{{{name}}}")), str::to_owned).unwrap())
}

#[test]
fn the_page_is_current() {
    let mut page = Page::new("Condition codes", "src/api/schema/conditions/codes.rs");
    page.add(
        "Each item that [needs attention](../use/attention.md) has one of these codes. Match on the code in \
         scripts and alerts, because the wording can change. `{name}` stands for a value, and text in square \
         brackets appears only when it applies.",
    );
    let mut codes = Code::ALL.to_vec();
    codes.sort_by_key(|code| code.name());
    for severity in Severity::ALL {
        page.add(match severity {
            Severity::Critical => "## Critical\n\nStock may be oversold.",
            Severity::Error => "## Error\n\nA node is not working properly.",
            Severity::Warning => "## Warning\n\nSomeone should review the item.",
            Severity::Info => "## Info\n\nThese report progress or give an explanation.",
        });
        for code in codes.iter().filter(|code| code.spec().severity == *severity) {
            let spec = code.spec();
            page.add(format!("### `{}`", code.name()));
            page.add(sentence(spec.text));
            let mut details = vec![format!("- **Kind:** `{}`", spec.kind.name())];
            if !spec.cure.is_empty() {
                details.push(format!("- **Fix:** {}", sentence(spec.cure)));
            }
            if !spec.operator_hint.is_empty() {
                details.push(format!("- **For operators:** {}", spec.operator_hint));
            }
            page.add(details.join("\n"));
        }
    }
    page.check("conditions.md");
}
