//! What the parsers of all catalogues share.
//!
//! Texts for people are cut to their limits, because an odd name must not keep a listing out. Ids and SKUs are never cut.

use serde_json::Value;
use types::catalogue::{Description, Product};
use types::limits::{BARCODE_LEN_MAX, NAME_LEN_MAX, PICTURE_LEN_MAX, QUANTITY_MAX};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CataloguePage {
    /// The products. The listings of one product may be spread over several pages.
    pub products: Vec<Product>,
    /// Why rows were left out, one text for each. The other rows of their page still count.
    pub unreadable: Vec<String>,
    /// The ids of listings that the page marks as not for sale. An audit asks the channel whether each is blocked.
    pub inactive: Vec<String>,
    /// The cursor of the next page, if there is one. Its format depends on the kind of channel.
    pub next: Option<String>,
    /// The least pause before the next page: the channel prepares a report, or limits such calls.
    pub wait_ms: u64,
}

/// A part of a catalogue that a reading leaves out, because it fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SkippedPart {
    /// Its name for people, such as "the marketplace A1PA6795UKMFR9".
    pub name: String,
    /// The cursor of the page after this part, if the reading can continue there.
    pub next: Option<String>,
}

/// One page of the products that changed since a time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangedProducts {
    /// The changed listings, and the way to the next page.
    pub page: CataloguePage,
    /// True if these listings lack something that a new link needs, so that unknown ones must be fetched.
    pub is_brief: bool,
    /// Changed products of which the page has only the ids.
    pub outlines: Vec<ProductOutline>,
    /// The units on sale of outlined listings, by any of their ids, where the channel gives them.
    pub quantities: Vec<(String, i64)>,
}

impl From<CataloguePage> for ChangedProducts {
    fn from(page: CataloguePage) -> Self {
        Self { page, ..Self::default() }
    }
}

/// The ids of a product. It is fetched if other listings of it are known.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProductOutline {
    /// The id by which it can be fetched.
    pub id: String,
    /// Any id of each of its listings.
    pub listings: Vec<String>,
    /// True if it is not published.
    pub is_draft: bool,
    /// True if the marketplace ships the product; `None` if the channel does not say. The product is fetched if the
    /// ledger disagrees.
    pub is_fulfilled: Option<bool>,
}

impl ProductOutline {
    /// The outline of a listing that is fetched by its own id.
    #[must_use]
    pub fn of_listing(id: &str) -> Self {
        Self { id: id.into(), listings: vec![id.into()], is_draft: false, is_fulfilled: None }
    }
}

/// A channel's answer to a request for one id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LookupResult {
    /// The listing with this id, or the listings of the product with this id.
    Found(Product),
    /// The channel says for certain that nothing has this id.
    Deleted,
    /// The channel cannot be asked for this id.
    Unknown,
}

/// A description within the limits. `None` stays `None`, and a text that is of no use becomes empty.
#[must_use]
pub fn description(
    name: Option<&str>,
    barcode: Option<&str>,
    picture: Option<&str>,
) -> Description {
    let whole = |text: &str, len_max: usize| {
        let text = text.trim();
        let is_usable = text.len() <= len_max && !text.contains(char::is_control);
        if is_usable { text.to_string() } else { String::new() }
    };
    let is_web = |url: &String| url.starts_with("https://") || url.starts_with("http://");
    let picture = picture.map(|url| Some(whole(url, PICTURE_LEN_MAX)).filter(is_web));
    Description {
        name: name.map(one_line),
        barcode: barcode.map(|code| whole(code, BARCODE_LEN_MAX)),
        picture: picture.map(Option::unwrap_or_default),
    }
}

/// Parses a number or a decimal string as a unit cost in ten-thousandths. Returns `None` for a malformed cost, and for 0,
/// which shops report if nobody has entered a cost.
#[must_use]
pub fn unit_cost(value: &Value) -> Option<i64> {
    let amount: f64 = value.as_f64().or_else(|| value.as_str()?.parse().ok())?;
    let cost: i64 = format!("{amount:.4}").replace('.', "").parse().ok()?;
    (cost > 0 && cost / 10_000 <= QUANTITY_MAX).then_some(cost)
}

fn one_line(name: &str) -> String {
    let words = name.split(|c: char| c.is_whitespace() || c.is_control());
    let mut name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    name.truncate((0..=NAME_LEN_MAX).rfind(|end| name.is_char_boundary(*end)).unwrap_or(0));
    name
}
