//! Strips JSON in one pass.

use std::collections::BTreeMap;

use super::fields::{FieldClass, classify};
use super::tokens::{self, TokenKind};
use super::{is_email, mask};
use crate::originals;

/// Most levels of JSON within texts of JSON, as in the envelope of a queue. Deeper texts are masked whole.
const NESTING_MAX: usize = 3;
/// Most names whose class is cached. Each line of an order repeats the same ones.
const CLASSES_MAX: usize = 512;

/// The position in a document.
#[derive(Default)]
struct Position<'a> {
    depth: usize,
    /// The name of the last member, and its class.
    name: &'a [u8],
    class: FieldClass,
    /// The depth of the enclosing personal member, and of the enclosing list of custom fields.
    personal_at: Option<usize>,
    custom_at: Option<usize>,
    /// The label of the current custom field.
    label: &'a [u8],
    classes: BTreeMap<&'a [u8], FieldClass>,
}

pub(super) fn strip(body: &[u8], nesting: usize) -> Vec<u8> {
    let (mut stripped, mut position) = (Vec::with_capacity(body.len()), Position::default());
    for token in tokens::split(body) {
        let mut content = token.content;
        let inner;
        match token.kind {
            TokenKind::Open => position.open(),
            TokenKind::Close => position.close(),
            TokenKind::Name => position.enter(token.content),
            TokenKind::Text if position.hides(token.content) => content = mask(content),
            TokenKind::Text if content.starts_with(b"{") && content.contains(&b'"') => {
                inner = strip_escaped(content, nesting).unwrap_or_else(|| mask(content).into());
                content = &inner;
            }
            TokenKind::Bare if !is_keyword(content) && position.hides(token.content) => {
                content = b"0";
            }
            TokenKind::Text | TokenKind::Bare | TokenKind::Separator => {}
        }
        for part in [token.before, content, token.after] {
            stripped.extend_from_slice(part);
        }
    }
    stripped
}

fn is_keyword(word: &[u8]) -> bool {
    matches!(word, b"null" | b"true" | b"false")
}

/// Strips the JSON in a text; `None` if the text cannot be decoded.
fn strip_escaped(escaped: &[u8], nesting: usize) -> Option<Vec<u8>> {
    if nesting == NESTING_MAX {
        return None;
    }
    let text: String = serde_json::from_slice(&[b"\"", escaped, b"\""].concat()).ok()?;
    let stripped = String::from_utf8(strip(text.as_bytes(), nesting + 1)).ok()?;
    let quoted = serde_json::to_vec(&stripped).ok()?;
    quoted.get(1..quoted.len() - 1).map(Into::into)
}

impl<'a> Position<'a> {
    fn open(&mut self) {
        if self.custom_at.is_some() && self.name.ends_with(b"value") {
            self.personal_at.get_or_insert(self.depth);
        }
        self.depth += 1;
    }

    fn close(&mut self) {
        self.end_member();
        (self.name, self.label) = (&[], &[]);
        self.depth = self.depth.saturating_sub(1);
    }

    fn end_member(&mut self) {
        self.personal_at.take_if(|depth| *depth >= self.depth);
        self.custom_at.take_if(|depth| *depth >= self.depth);
    }

    fn enter(&mut self, name: &'a [u8]) {
        self.end_member();
        if self.personal_at.is_some() {
            return;
        }
        if self.classes.len() == CLASSES_MAX {
            self.classes.clear();
        }
        self.name = name;
        self.class = *self.classes.entry(name).or_insert_with(|| classify(name));
        match self.class {
            FieldClass::Personal => self.personal_at = Some(self.depth),
            FieldClass::Custom => self.custom_at = self.custom_at.or(Some(self.depth)),
            FieldClass::Id | FieldClass::Other => {}
        }
    }

    /// Returns true if a value at this position must be masked.
    fn hides(&mut self, value: &'a [u8]) -> bool {
        if self.personal_at.is_some() {
            return true;
        } else if self.custom_at.is_none() {
            return self.class != FieldClass::Id && is_email(value);
        }
        match self.name {
            b"key" | b"name" | b"display_key" => {
                self.label = value;
                false
            }
            b"id" => false,
            // Parsers read quantities and the numbers of orders from custom fields.
            _ => !str::from_utf8(value).is_ok_and(|text| {
                originals::has_shaped(text)
                    || originals::number(text).is_some()
                        && classify(self.label) != FieldClass::Personal
            }),
        }
    }
}
