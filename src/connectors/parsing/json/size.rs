//! Bounds the memory that parsing takes. A limit on bytes does not: `{"a":0}` has 7 bytes, and takes 700 as a tree.

/// Most values of one document, as [`values`] counts them. Its tree then takes less than 200 MiB. A page of 100 orders
/// with 100 lines each has about 600,000.
pub const VALUES_MAX: usize = 1_000_000;

/// The number of values that an object counts as. Its first node takes as much memory as five other values, however few members it has.
const OBJECT_VALUES: usize = 5;

/// Counts the values of a document in one pass, without parsing it. The count of a text that is no JSON is at least
/// that of its valid start, which is all that a parser would build.
#[must_use]
pub fn values(body: &[u8]) -> usize {
    let (mut count, mut in_string) = (1, false);
    let mut bytes = body.iter();
    while let Some(byte) = bytes.next() {
        match (byte, in_string) {
            (b'"', _) => in_string = !in_string,
            (b'\\', true) => drop(bytes.next()),
            (b',' | b'[', false) => count += 1,
            (b'{', false) => count += OBJECT_VALUES,
            _ => {}
        }
    }
    count
}

/// Refuses a document with more than `values_max` values.
pub fn check_values(body: &[u8], values_max: usize) -> Result<(), String> {
    // Most documents are too short to have that many.
    if body.len() >= values_max / OBJECT_VALUES && values(body) > values_max {
        return Err(format!(
            "it has more than {values_max} JSON values (an object counts as {OBJECT_VALUES})"
        ));
    }
    Ok(())
}
