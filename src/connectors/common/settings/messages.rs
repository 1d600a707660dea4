//! Rewords the errors of the TOML parser for people.

/// The key that an error of the parser reports as missing.
#[must_use]
pub fn missing_key(message: &str) -> Option<&str> {
    message.strip_prefix("missing field `")?.split('`').next()
}

/// Rewords the parser's error for people, and names the nearest key. Leaves out all values, since any of them may be a
/// secret in the wrong place.
#[must_use]
pub fn reword(message: &str) -> String {
    if let Some(key) = missing_key(message) {
        return format!("missing key `{key}`");
    }
    if let Some(mismatch) = message.strip_prefix("invalid ") {
        return wrong_value(mismatch);
    }
    if message.starts_with("unknown field") || message.starts_with("unknown variant") {
        let mut quoted = message.split('`').skip(1).step_by(2);
        let what = if message.starts_with("unknown field") { "key" } else { "value" };
        let Some(found) = quoted.next() else { return format!("unknown {what}") };
        let candidates: Vec<&str> = quoted.collect();
        return match nearest(found, candidates.iter().copied()) {
            Some(near) => format!("unknown {what} `{found}`; did you mean `{near}`?"),
            None => format!("unknown {what} `{found}`; known are {}", candidates.join(", ")),
        };
    }
    message.trim_end().replace('\n', "; ")
}

/// Rewords `type: string "x", expected a sequence` without the value.
fn wrong_value(mismatch: &str) -> String {
    let (what, rest) = mismatch.split_once(": ").unwrap_or(("value", mismatch));
    let Some((found, expected)) = rest.rsplit_once(", expected ") else {
        return if what == mismatch { format!("invalid {what}") } else { "invalid value".into() };
    };
    let found = found.split(['`', '"']).next().unwrap_or_default().trim();
    let found = match found {
        "sequence" => "list",
        "map" => "table",
        "floating point" => "number with a fraction",
        "integer" => "number",
        name @ ("string" | "boolean" | "character") => name,
        _ => "value",
    };
    let expected = match expected {
        "a sequence" => "a list",
        "a map" => "a table",
        "f64" => "a number",
        "u8" | "u16" | "u32" | "u64" | "usize" => "a whole number from 0 up",
        table if table.starts_with("struct ") => "a table",
        other => other,
    };
    format!("this is a {found}, {expected} is expected")
}

/// The nearest known name, if one is similar.
pub fn nearest<'a>(found: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let distances = candidates.map(|name| (strsim::damerau_levenshtein(found, name), name));
    let (distance, name) = distances.min()?;
    (distance <= 1 + found.len() / 3).then_some(name)
}
