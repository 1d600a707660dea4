//! Odoo's search domains: terms in Polish notation. Terms without an operator are joined by "and".
//!
//! Odoo turns a domain into SQL, where a comparison with an empty field is neither true nor false, and so is its negation.
//! Only `=`, `!=`, `in` and `not in` take an empty field for `false`.

use std::cmp::Ordering;

use serde_json::Value;

use super::records::OdooRecord;

/// Most terms of a domain. This bounds the nesting.
const TERMS_MAX: usize = 64;

/// Whether a record matches a domain. An invalid domain is an error.
pub(super) fn contains(domain: &[Value], record: &OdooRecord) -> Result<bool, String> {
    if domain.len() > TERMS_MAX {
        return Err("the domain is too long".to_owned());
    }
    let mut rest = domain.iter();
    let mut all = true;
    while !rest.as_slice().is_empty() {
        all &= term(&mut rest, record)? == Some(true);
    }
    Ok(all)
}

/// The truth of the next term; `None` if it is unknown.
fn term(
    rest: &mut std::slice::Iter<'_, Value>,
    record: &OdooRecord,
) -> Result<Option<bool>, String> {
    let next = rest.next().ok_or("the domain ends too early")?;
    match (next.as_str(), next.as_array().map(Vec::as_slice)) {
        (Some("!"), _) => Ok(term(rest, record)?.map(|is| !is)),
        (Some(operator @ ("&" | "|")), _) => {
            let (one, other) = (term(rest, record)?, term(rest, record)?);
            let decides = Some(operator == "|");
            Ok(if [one, other].contains(&decides) { decides } else { one.and(other) })
        }
        (None, Some([field, operator, value])) => {
            let (field, operator) = (text(field)?, text(operator)?);
            let found = record.compared(field).ok_or_else(|| format!("Invalid field '{field}'"))?;
            if *found == false && !["=", "!=", "in", "not in"].contains(&operator) {
                return Ok(None);
            }
            leaf(found, operator, value).map(Some)
        }
        _ => Err(format!("{next} is no term of a domain")),
    }
}

fn leaf(found: &Value, operator: &str, value: &Value) -> Result<bool, String> {
    let is = |value: &Value| compare(found, value) == Some(Ordering::Equal);
    let order = || compare(found, value).ok_or_else(|| format!("{found} cannot be compared"));
    let among = || match value.as_array() {
        Some(values) => Ok(values.iter().any(is)),
        None => Err(format!("{operator} wants a list")),
    };
    Ok(match operator {
        "=" => is(value),
        "!=" => !is(value),
        "in" => among()?,
        "not in" => !among()?,
        "<" => order()?.is_lt(),
        "<=" => order()?.is_le(),
        ">" => order()?.is_gt(),
        ">=" => order()?.is_ge(),
        "=like" => {
            found.as_str().is_some_and(|found| is_like(found, text(value).unwrap_or_default()))
        }
        other => return Err(format!("Invalid operator '{other}'")),
    })
}

/// SQL's `LIKE`: `%` matches any text, `_` matches any character, and `\` escapes the next one.
fn is_like(found: &str, pattern: &str) -> bool {
    let (mut rest, mut wanted) = (found.chars(), pattern.chars());
    match wanted.next() {
        None => found.is_empty(),
        Some('%') => {
            is_like(found, wanted.as_str())
                || (rest.next().is_some() && is_like(rest.as_str(), pattern))
        }
        Some(first) => {
            let plain = if first == '\\' { wanted.next() } else { Some(first) };
            let fits = rest.next().is_some_and(|one| first == '_' || Some(one) == plain);
            fits && is_like(rest.as_str(), wanted.as_str())
        }
    }
}

/// Compares numbers by value and texts by their characters. Other values have no order.
pub(super) fn compare(one: &Value, other: &Value) -> Option<Ordering> {
    match (one, other) {
        (Value::Number(one), Value::Number(other)) => match (one.as_i64(), other.as_i64()) {
            (Some(one), Some(other)) => Some(one.cmp(&other)),
            _ => one.as_f64()?.partial_cmp(&other.as_f64()?),
        },
        (Value::String(one), Value::String(other)) => Some(one.cmp(other)),
        _ if one == other => Some(Ordering::Equal),
        _ => None,
    }
}

fn text(value: &Value) -> Result<&str, String> {
    value.as_str().ok_or_else(|| format!("{value} is no text"))
}
