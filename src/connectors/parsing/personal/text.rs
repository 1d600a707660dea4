//! Strips bodies that are not JSON. No parser reads them, but a person may need them to enter a sale by hand.

use super::fields::{FieldClass, classify};
use super::{is_email, is_in_email, mask};

pub(super) fn strip(body: &[u8]) -> Vec<u8> {
    let is_xml = body.windows(2).any(|pair| pair == b"</");
    let stripped = if is_xml { strip_xml(body) } else { strip_form(body) };
    let words = stripped.chunk_by(|one, next| is_in_email(*one) == is_in_email(*next));
    words.flat_map(|word| if is_email(word) { mask(word) } else { word }).copied().collect()
}

/// Leaves out the attributes and the content of personal elements.
fn strip_xml(body: &[u8]) -> Vec<u8> {
    let mut tags = body.split(|byte| *byte == b'<');
    let mut stripped = tags.next().unwrap_or_default().to_vec();
    let mut personal = None;
    for tag in tags {
        let head = tag.split(|byte| *byte == b'>').next().unwrap_or_default();
        let name = head.split(u8::is_ascii_whitespace).next().unwrap_or_default();
        let closed = name.strip_prefix(b"/");
        if personal.is_some() && personal != closed {
            continue;
        }
        stripped.push(b'<');
        if closed.is_some() || head == tag || classify(name) != FieldClass::Personal {
            personal = None;
            stripped.extend_from_slice(tag);
        } else if head.ends_with(b"/") {
            stripped.extend(name.strip_suffix(b"/").unwrap_or(name).iter().chain(b"/>"));
        } else {
            personal = Some(name);
            stripped.extend(name.iter().chain(b">"));
        }
    }
    stripped
}

fn strip_form(body: &[u8]) -> Vec<u8> {
    let pairs = body.split(|byte| *byte == b'&').map(|pair| {
        let end = pair.iter().position(|byte| *byte == b'=').map_or(0, |at| at + 1);
        let (name, value) = pair.split_at(end);
        [name, if classify(name) == FieldClass::Personal { mask(value) } else { value }].concat()
    });
    let mut stripped: Vec<u8> = pairs.flat_map(|pair| pair.into_iter().chain(*b"&")).collect();
    stripped.pop();
    stripped
}
