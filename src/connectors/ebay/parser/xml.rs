//! XML as the Trading API uses it: elements with text. Attributes are ignored, and a document type is refused.

use quick_xml::Reader;
use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::Event;

pub use quick_xml::escape::escape;

use parsing::json::shortened;

/// Most levels of a document. The answers that are asked for have 8.
const DEPTH_MAX: usize = 32;
/// Most elements of a document: 25 listings with 250 variations of 5 specifics each, and room to spare.
const ELEMENTS_MAX: usize = 200_000;

/// A node of a parsed XML document.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Element {
    name: String,
    text: String,
    children: Vec<Self>,
}

impl Element {
    /// Parses a document in UTF-8, and returns its root. Invalid bytes become replacement characters.
    pub fn parse(body: &[u8]) -> Result<Self, String> {
        let bad = |reason: &str| format!("bad XML: {}", shortened(reason));
        let body = String::from_utf8_lossy(body);
        let mut reader = Reader::from_str(&body);
        reader.config_mut().expand_empty_elements = true;
        let (mut open, mut elements) = (Vec::<Self>::new(), 0);
        loop {
            let event = reader.read_event().map_err(|error| bad(&error.to_string()))?;
            match (event, open.last_mut()) {
                (Event::Start(start), _) => {
                    elements += 1;
                    if open.len() == DEPTH_MAX || elements > ELEMENTS_MAX {
                        return Err(bad("too deep or too large"));
                    }
                    let name = start.local_name().into_inner().into();
                    open.push(Self { name, ..Self::default() });
                }
                (Event::End(_), _) => match (open.pop(), open.last_mut()) {
                    (Some(closed), Some(parent)) => parent.children.push(closed),
                    (root, _) => return root.ok_or_else(|| bad("no element")),
                },
                (Event::Text(text), Some(element)) => element.text.push_str(&text),
                (Event::CData(text), Some(element)) => element.text.push_str(&text),
                (Event::GeneralRef(name), Some(element)) => match name.resolve_char_ref() {
                    Ok(Some(letter)) => element.text.push(letter),
                    _ => element.text.push_str(resolve_xml_entity(&name).unwrap_or("\u{fffd}")),
                },
                (Event::DocType(_), _) => return Err(bad("it has a document type")),
                (Event::Eof, _) => return Err(bad("it ends early")),
                _ => {}
            }
        }
    }

    /// The children with this name of the first element at a path: `ItemArray/Item`.
    pub fn all<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a Self> {
        let (parents, name) = path.rsplit_once('/').unwrap_or(("", path));
        let parent = parents
            .split_terminator('/')
            .try_fold(self, |parent, name| parent.children.iter().find(|child| child.name == name));
        let children = parent.into_iter().flat_map(|parent| &parent.children);
        children.filter(move |child| child.name == name)
    }

    /// The text of the first element at a path; empty if there is none.
    #[must_use]
    pub fn text<'a>(&'a self, path: &'a str) -> &'a str {
        self.all(path).next().map_or("", |element| &element.text)
    }
}
