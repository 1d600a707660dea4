//! HTML entities in names. `WordPress` stores `S&P` as `S&amp;P`, and releases up to 0.3 took that for the SKU.

use alloc::string::String;

use super::{SpacedSku, trimmed};
use crate::{Data, State};

/// Replaces the entities that `character` knows, in a single pass. It gets the name between `&` and `;`.
pub fn decoded_by(text: &str, character: fn(&str) -> Option<char>) -> String {
    let mut parts = text.split('&');
    let mut decoded = String::from(parts.next().unwrap_or_default());
    for part in parts {
        let entity = part.split_once(';').and_then(|(name, rest)| Some((character(name)?, rest)));
        let (character, rest) = entity.unwrap_or(('&', part));
        decoded.push(character);
        decoded.push_str(rest);
    }
    decoded
}

/// A text without the entities that `WordPress` writes: numeric ones, and those of markup. Control characters stay encoded.
#[must_use]
pub fn decoded(text: &str) -> String {
    decoded_by(text, |name| match name {
        "amp" => Some('&'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        "nbsp" => Some('\u{a0}'),
        _ => {
            let digits = name.strip_prefix('#')?;
            let (digits, base) =
                digits.strip_prefix(['x', 'X']).map_or((digits, 10), |hex| (hex, 16));
            char::from_u32(u32::from_str_radix(digits, base).ok()?).filter(|of| !of.is_control())
        }
    })
}

impl State {
    /// Lets the decoded name of each stored SKU stand for it, unless that name is taken.
    pub(crate) fn find_encoded_skus(&mut self) {
        let Data { stock, names, .. } = &mut self.data;
        for (sku, _) in stock.iter().filter(|(sku, _)| sku.contains('&')) {
            let name = decoded(sku);
            let name = trimmed(&name);
            if !name.is_empty() && stock.get(names.stored(name)).is_none() {
                names.spaced.insert(name.into(), SpacedSku { sku: sku.clone(), has_twin: false });
            }
        }
    }
}
