//! Finds the number that an order has on the channel from which an app copied it. No standard says where an app writes
//! it. A number that no other channel has does no harm: the state joins two orders only if it knows both.

use serde_json::Value;
use sha2::{Digest, Sha256};
use types::limits::ORIGINAL_NUMBERS_MAX;
use types::order::OriginalNumber;

/// Most bytes of a number, and of the text that names its source.
const LEN_MAX: usize = 64;
/// Words that name another order which is not the original: a replacement takes units of its own.
const RELATED: [&str; 6] = ["replac", "exchang", "return", "reship", "related", "parent"];
/// Digits between the hyphens in the numbers of Amazon and of eBay.
const SHAPES: [[usize; 3]; 2] = [[3, 7, 7], [2, 5, 5]];

/// The numbers that were found in an order, the first ones only.
#[derive(Default)]
pub struct Originals(pub Vec<OriginalNumber>);

impl Originals {
    /// Adds the value of a field that holds such a number. `source` says whose it is.
    pub fn add(&mut self, source: &str, value: &Value) {
        match value {
            Value::String(text) => self.add_text(source, text),
            Value::Number(number) => self.add_text(source, &number.to_string()),
            _ => {}
        }
    }

    /// Adds a field's value if `is_marked` and the field's name contains "order". Also adds the numbers in the value
    /// that have a marketplace's format.
    pub fn add_named(&mut self, name: &str, value: &Value, is_marked: bool) {
        if is_related(name) {
            return;
        }
        if is_marked && name.to_ascii_lowercase().contains("order") {
            self.add(name, value);
        }
        if let Some(text) = value.as_str().filter(|text| text.len() <= LEN_MAX) {
            self.add_shaped(text);
        }
    }

    /// Adds the numbers in a short text, such as a tag, that have the shape of Amazon's or eBay's.
    pub fn add_shaped(&mut self, text: &str) {
        let words = text.split(|c: char| !c.is_ascii_digit() && c != '-');
        for number in words.map(|word| word.trim_matches('-')) {
            let has_shape = |shape: &[usize; 3]| number.split('-').map(str::len).eq(*shape);
            if SHAPES.iter().any(has_shape) && !is_related(text) {
                self.add_text("", number);
            }
        }
    }

    /// Adds the numbers in a reference that a person or a connector wrote: `SHOP-1001`, `Shopify #1001`. A word counts
    /// as it is, and without the letters before its first digit.
    pub fn add_reference(&mut self, field: &str, text: &str) {
        let source = format!("{field} {text}");
        if is_related(text) {
            return;
        }
        for word in text.split([' ', ',', ';', ':', '(', ')']) {
            self.add_text(&source, word.trim_start_matches(|c: char| !c.is_ascii_digit()));
            self.add_text(&source, word);
        }
    }

    fn add_text(&mut self, source: &str, text: &str) {
        let Some(number) = number(text) else { return };
        let is_new = self.0.iter().all(|original_number| original_number.number != number);
        if is_new && self.0.len() < ORIGINAL_NUMBERS_MAX {
            let source = source.chars().filter(char::is_ascii).take(LEN_MAX).collect::<String>();
            self.0.push(OriginalNumber {
                number: number.into(),
                source: source.to_ascii_lowercase(),
            });
        }
    }
}

/// A text as the number of an order, without the `#` before it; `None` if it is none.
pub(crate) fn number(text: &str) -> Option<&str> {
    let number = text.trim().trim_start_matches("gid://shopify/Order/").trim_start_matches('#');
    let is_number = number.len() <= LEN_MAX
        && number.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'@')
        && number.bytes().any(|byte| byte.is_ascii_digit());
    is_number.then_some(number)
}

/// Returns true if a short text has a number of a marketplace's shape.
pub(crate) fn has_shaped(text: &str) -> bool {
    let mut found = Originals::default();
    if text.len() <= LEN_MAX {
        found.add_shaped(text);
    }
    !found.0.is_empty()
}

/// The number that a shop shows for an order, if that is not its id.
pub fn order_name(shown: &Value, id: &str) -> Option<String> {
    number(shown.as_str()?).filter(|name| *name != id).map(Into::into)
}

/// The hash of a value that tells two orders with one number apart; 0 for an empty one.
pub fn order_key(value: &str) -> u64 {
    let hash = if value.is_empty() { None } else { Sha256::digest(value).first_chunk().copied() };
    hash.map_or(0, u64::from_be_bytes)
}

fn is_related(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    RELATED.iter().any(|word| text.contains(word))
}
