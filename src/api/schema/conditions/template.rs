//! The sentences of conditions.
//!
//! | form | becomes |
//! | --- | --- |
//! | `{name}` | the parameter |
//! | `{name:unit}` | `1 unit`, `2 units` |
//! | `<, such as {name}>` | nothing if the parameter is missing |
//!
//! Templates are constants of this crate. A parameter's value is never read as a template.

/// Fills a template; `None` if a required parameter is missing. `number` formats the numbers before nouns.
pub fn fill(
    template: &str,
    value: &dyn Fn(&str) -> Option<String>,
    number: fn(&str) -> String,
) -> Option<String> {
    let placeholder = |inner: &str| {
        let Some((name, noun)) = inner.split_once(':') else { return value(inner) };
        let count = value(name)?;
        Some(format!("{} {noun}{}", number(&count), if count == "1" { "" } else { "s" }))
    };
    let required = |part: &str| join(part, ['{', '}'], &|text| Some(text.into()), &placeholder);
    join(template, ['<', '>'], &required, &|part| Some(required(part).unwrap_or_default()))
}

type Replace<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Replaces the parts outside and inside of brackets.
fn join(
    text: &str,
    brackets: [char; 2],
    outside: Replace<'_>,
    inside: Replace<'_>,
) -> Option<String> {
    text.split(brackets).zip([outside, inside].iter().cycle()).map(|(part, by)| by(part)).collect()
}
