//! The part of the Trading API that reads all listings, and sets the quantities of those of Seller Hub.
//!
//! Every answer has the status 200. `Quantity` in an answer includes the units that were ever sold. A deleted product is a
//! listing that eBay no longer knows. `OutputSelector` is ignored.
//!
//! Source: eBay's reference of the Trading API. The numbers of errors are those that public clients handle.

use std::collections::BTreeSet;

use http_body_util::Full;
use hyper::{Response, header::CONTENT_TYPE};
use jiff::Timestamp;

use super::{EbaySeller, token};
use crate::{
    clock::{Millis, utc_time},
    shop::{
        book::OrderBook,
        call::{Answer, ShopCall},
    },
};

pub(super) const PATH: &str = "/ws/api.dll";
/// The name of the specific that tells variations apart. Its value is the variation's listing id.
pub(super) const SPECIFIC: &str = "Style";
const USER: &str = "<UserID>simulated-seller</UserID>";
const DAY_MS: Millis = 86_400_000;
/// Most revisions of a listing in a day.
const REVISIONS_MAX: u32 = 250;
/// Most items in an answer of `GetSellerEvents`.
const EVENTS_MAX: usize = 3_000;
const ESCAPES: [(&str, &str); 5] =
    [("&", "&amp;"), ("<", "&lt;"), (">", "&gt;"), ("\"", "&quot;"), ("'", "&apos;")];

/// An entry of `Errors`.
struct Fault(u32, &'static str);

const NO_ITEM: Fault = Fault(17, "This item cannot be accessed: the listing has been deleted.");
const INVALID: Fault = Fault(37, "Input data is invalid or missing.");
const OTHER_SKU: Fault = Fault(21_916_799, "SKU does not exist in the item specified by ItemID.");
const REDUNDANT: Fault = Fault(21_917_092, "Requested Quantity revision is redundant.");
const SYSTEM: Fault = Fault(10_007, "Internal error to the application.");

pub(super) fn answer(
    seller: &mut EbaySeller,
    book: &mut OrderBook,
    call: &ShopCall,
    has_calls: bool,
    now: Millis,
) -> Answer {
    let name = call.header("x-ebay-api-call-name").unwrap_or_default();
    let body = String::from_utf8_lossy(&call.body);
    let headers = ["x-ebay-api-siteid", "x-ebay-api-compatibility-level"];
    let root = format!("<{name}Request xmlns=\"urn:ebay:apis:eBLBaseComponents\">");
    let is_whole = body.contains(&root) && headers.iter().all(|name| call.header(name).is_some());
    let mut faults = Vec::new();
    let fields = match name {
        _ if !token::is_of_seller(seller, call.header("x-ebay-api-iaf-token"), now) => {
            Err(Fault(21_917_053, "IAF token supplied is expired."))
        }
        _ if !is_whole => Err(INVALID),
        _ if !has_calls => {
            Err(Fault(518, "Your application has exceeded usage limit on this call."))
        }
        "GetUser" => Ok(format!("<User>{USER}</User>")),
        "GetUserPreferences" if text(&body, "ShowOutOfStockControlPreference") == "true" => {
            let is_on = seller.options.ebay.out_of_stock_control;
            Ok(format!("<OutOfStockControlPreference>{is_on}</OutOfStockControlPreference>"))
        }
        "SetUserPreferences" if text(&body, "OutOfStockControlPreference") == "true" => {
            seller.options.ebay.out_of_stock_control = true;
            Ok(format!("<Version>{}</Version>", call.header(headers[1]).unwrap_or_default()))
        }
        "GetItem" => {
            book.push_log.counts.reads += 1;
            let number = text(&body, "ItemID").parse().ok();
            number.and_then(|number| get_item(seller, book, number, now)).ok_or(NO_ITEM)
        }
        "GetSellerList" => list(seller, book, &body, now),
        "GetSellerEvents" => events(seller, book, &body, now),
        "ReviseInventoryStatus" | "ReviseFixedPriceItem" => {
            revise(seller, book, &body, now, &mut faults)
        }
        _ => Err(Fault(2, "Unsupported API call.")),
    };
    let fields = fields.map_err(|fault| faults.push(fault)).unwrap_or_default();
    let ack = match (fields.is_empty(), faults.is_empty()) {
        (true, _) => "Failure",
        (false, true) => "Success",
        (false, false) => "Warning",
    };
    let errors = faults.iter().map(|Fault(code, message)| {
        let severity = if *code == REDUNDANT.0 { "Warning" } else { "Error" };
        let class = if *code == SYSTEM.0 { "SystemError" } else { "RequestError" };
        format!(
            "<Errors><LongMessage>{message}</LongMessage><ErrorCode>{code}</ErrorCode><SeverityCode>\
             {severity}</SeverityCode><ErrorClassification>{class}</ErrorClassification></Errors>"
        )
    });
    let mut response = Response::new(Full::from(format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<{name}Response xmlns=\"urn:ebay:apis:eBLBaseComponents\">\
         <Timestamp>{}</Timestamp><Ack>{ack}</Ack>{}{fields}</{name}Response>",
        utc_time(now),
        errors.collect::<Vec<_>>().concat(),
    )));
    response
        .headers_mut()
        .insert(CONTENT_TYPE, hyper::header::HeaderValue::from_static("text/xml"));
    response
}

/// The contents of the elements with this name.
fn contents<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let (start, end) = (format!("<{name}>"), format!("</{name}>"));
    xml.split(&start).skip(1).filter_map(|rest| Some(rest.split_once(&end)?.0)).collect()
}

fn text(xml: &str, name: &str) -> String {
    unescaped(contents(xml, name).first().copied().unwrap_or_default())
}

fn unescaped(content: &str) -> String {
    ESCAPES
        .iter()
        .rev()
        .fold(content.to_owned(), |text, (plain, escaped)| text.replace(escaped, plain))
}

/// An element with a text. eBay leaves out an empty one.
fn element(name: &str, text: &str) -> String {
    let text =
        ESCAPES.iter().fold(text.to_owned(), |text, (plain, escaped)| text.replace(plain, escaped));
    if text.is_empty() { text } else { format!("<{name}>{text}</{name}>") }
}

/// When a listing renews itself next: every 30 days, at a second that it shares with a few others.
const fn ends_ms(number: u64, now: Millis) -> Millis {
    let second = (number / 3 % 2_592_000).cast_signed();
    now + 30 * DAY_MS - (now - second * 1_000).rem_euclid(30 * DAY_MS)
}

/// The items of the listing with this number.
fn items_of(book: &OrderBook, number: u64) -> Option<BTreeSet<usize>> {
    let items = book.items_by_listing(number).chain(book.variations_of(number));
    let items: BTreeSet<usize> =
        items.filter(|item| number_of(book, *item) == Some(number)).collect();
    (!items.is_empty()).then_some(items)
}

/// The number of an item's listing; `None` if it is deleted.
fn number_of(book: &OrderBook, item: usize) -> Option<u64> {
    book.listed_at(item).map(|(_, item, _)| super::item_number(book, item.listing))
}

/// The numbers of all listings, sorted by their next end.
fn by_end(book: &OrderBook, now: Millis) -> Vec<u64> {
    let all = book.index.lists.products.get_or_init(|| {
        let mut all: Vec<u64> =
            (0..book.items.len()).filter_map(|item| number_of(book, item)).collect();
        all.sort_unstable_by_key(|number| (ends_ms(*number, 0), *number));
        all.dedup();
        all
    });
    let renewed = all.partition_point(|number| ends_ms(*number, 0) <= now.rem_euclid(30 * DAY_MS));
    let (last, first) = all.split_at(renewed);
    [first, last].concat()
}

/// The numbers of the listings whose own SKU is in a `SKUArray`, sorted by their next end.
fn by_skus(book: &OrderBook, skus: &str, now: Millis) -> Vec<u64> {
    let mut found: Vec<u64> = Vec::new();
    for sku in contents(skus, "SKU").into_iter().filter(|sku| !sku.is_empty()).map(unescaped) {
        found.extend(
            book.items_by_text(&sku).filter_map(|item| Some(book.items.get(item)?.listing)),
        );
    }
    found.retain(|listing| super::item_number(book, *listing) == *listing);
    found.sort_unstable_by_key(|number| (ends_ms(*number, now), *number));
    found.dedup();
    found
}

fn item_xml(seller: &EbaySeller, book: &OrderBook, number: u64, now: Millis) -> Option<String> {
    let indexes = &items_of(book, number)?;
    let label = &book.product(*indexes.first()?)?.label;
    let (mut own, mut variations, mut total, mut total_sold) = (String::new(), Vec::new(), 0, 0);
    for index in indexes {
        let (item, label) = (book.items.get(*index)?, &book.product(*index)?.label);
        let (sku, sold) = (element("SKU", &label.sku), book.units_sold(*index));
        let code = if label.barcode.is_empty() { "Does not apply" } else { &label.barcode };
        let code = element("EAN", code);
        (total, total_sold) = (total + item.units + sold, total_sold + sold);
        if item.listing == number {
            own = format!("<ProductListingDetails>{code}</ProductListingDetails>{sku}");
            continue;
        }
        variations.push(format!(
            "<Variation>{sku}<StartPrice currencyID=\"USD\">9.5</StartPrice><Quantity>{}</Quantity>\
             <VariationSpecifics><NameValueList><Name>{SPECIFIC}</Name><Value>{}</Value></NameValueList>\
             </VariationSpecifics><SellingStatus><QuantitySold>{sold}</QuantitySold></SellingStatus>\
             <VariationProductListingDetails>{code}</VariationProductListingDetails></Variation>",
            item.units + sold,
            item.listing,
        ));
    }
    if !variations.is_empty() {
        own = format!("<Variations>{}</Variations>", variations.concat());
    }
    let is_ended = indexes.iter().all(|index| seller.ended.contains(index));
    Some(format!(
        "<Item><Currency>USD</Currency><ItemID>{number}</ItemID><ListingDetails><EndTime>{}</EndTime>\
         </ListingDetails><ListingType>FixedPriceItem</ListingType><Quantity>{total}</Quantity>\
         <Seller>{USER}</Seller><SellingStatus><QuantitySold>{total_sold}</QuantitySold><ListingStatus>{}\
         </ListingStatus></SellingStatus><Site>US</Site>{}<PictureDetails>{}</PictureDetails>{own}</Item>",
        utc_time(ends_ms(number, now)),
        if is_ended { "Completed" } else { "Active" },
        element("Title", &label.name),
        element("PictureURL", &label.picture),
    ))
}

fn is_on_hold(book: &OrderBook, number: u64) -> bool {
    items_of(book, number).into_iter().flatten().any(|item| book.is_blocked(item))
}

/// `GetItem`, the only call that has `ListingOnHold`. Source: eBay's announcement "API changes for actioned listings".
fn get_item(seller: &EbaySeller, book: &OrderBook, number: u64, now: Millis) -> Option<String> {
    let item = item_xml(seller, book, number, now)?;
    let flagged = "</ListingStatus><ListingOnHold>true</ListingOnHold>";
    Some(if is_on_hold(book, number) { item.replace("</ListingStatus>", flagged) } else { item })
}

/// `GetSellerList`. Only a listing's own SKU matches `SKUArray`, not those of its variations.
fn list(seller: &EbaySeller, book: &OrderBook, body: &str, now: Millis) -> Result<String, Fault> {
    let time = |name| text(body, name).parse().map(Timestamp::as_millisecond).map_err(|_| INVALID);
    let count = |name| text(body, name).parse::<usize>().map_err(|_| INVALID);
    let (span, size) = (time("EndTimeFrom")?..=time("EndTimeTo")?, count("EntriesPerPage")?);
    if span.end() - span.start() >= 120 * DAY_MS || !(1..=200).contains(&size) {
        return Err(INVALID);
    }
    let skus = contents(body, "SKUArray");
    let mut found = skus.first().map_or_else(|| by_end(book, now), |skus| by_skus(book, skus, now));
    found.truncate(found.partition_point(|number| ends_ms(*number, now) <= *span.end()));
    let early = found.partition_point(|number| ends_ms(*number, now) < *span.start());
    let mut found = found.split_off(early);
    if !seller.ended.is_empty() {
        found.retain(|number| {
            items_of(book, *number).is_some_and(|items| !items.is_subset(&seller.ended))
        });
    }
    if text(body, "Sort") != "2" {
        found.sort_unstable();
    }
    let before = count("PageNumber")?.checked_sub(1).ok_or(INVALID)?.saturating_mul(size);
    let page = found.iter().skip(before).take(size);
    let page: String = page.filter_map(|number| item_xml(seller, book, *number, now)).collect();
    let has_more = before.saturating_add(size) < found.len();
    Ok(format!("<HasMoreItems>{has_more}</HasMoreItems><ItemArray>{page}</ItemArray>"))
}

/// `GetSellerEvents`, by the time of modification or of the end. It has no pages, does not tell a listing's own SKU, and masks
/// the title of a listing on hold.
fn events(seller: &EbaySeller, book: &OrderBook, body: &str, now: Millis) -> Result<String, Fault> {
    let time = |name| text(body, name).parse().map(Timestamp::as_millisecond);
    let to = time("ModTimeTo").or_else(|_| time("EndTimeTo")).unwrap_or(now);
    let found: BTreeSet<u64> = match (time("ModTimeFrom"), time("EndTimeFrom")) {
        (Ok(from), Err(_)) => {
            let is_in_span = |number: &u64| {
                items_of(book, *number)
                    .into_iter()
                    .flatten()
                    .all(|item| book.modified_ms(item) <= to)
            };
            let modified = book.modified_since(from).into_iter();
            let numbers: BTreeSet<u64> =
                modified.filter_map(|item| number_of(book, item)).collect();
            numbers.into_iter().filter(is_in_span).collect()
        }
        (Err(_), Ok(from)) => {
            let all = by_end(book, now).into_iter();
            all.filter(|number| (from..=to).contains(&ends_ms(*number, now))).collect()
        }
        _ => return Err(INVALID),
    };
    let items = found.iter().take(EVENTS_MAX).filter_map(|number| {
        let mut item = item_xml(seller, book, *number, now)?;
        if is_on_hold(book, *number)
            && let Some((start, end)) = item.find("<Title>").zip(item.find("</Title>"))
        {
            item.replace_range(start..end, "<Title>*****************");
        }
        let brief =
            item.split_once("<ProductListingDetails>").map(|(head, _)| format!("{head}</Item>"));
        Some(brief.unwrap_or(item))
    });
    let items: String = items.collect();
    Ok(format!("<TimeTo>{}</TimeTo><ItemArray>{items}</ItemArray>", utc_time(to)))
}

/// Sets up to four rows of `InventoryStatus`, or the one `Item` of `ReviseFixedPriceItem`.
fn revise(
    seller: &mut EbaySeller,
    book: &mut OrderBook,
    body: &str,
    now: Millis,
    faults: &mut Vec<Fault>,
) -> Result<String, Fault> {
    let rows = [contents(body, "InventoryStatus"), contents(body, "Item")].concat();
    if !(1..=4).contains(&rows.len()) {
        return Err(INVALID);
    }
    book.push_log.counts.pushes += 1;
    let mut revised = Vec::new();
    for row in rows {
        match revise_one(seller, book, row, now, faults) {
            Ok(fields) => revised.push(fields),
            Err(fault) => faults.push(fault),
        }
    }
    Ok(revised.concat())
}

fn revise_one(
    seller: &mut EbaySeller,
    book: &mut OrderBook,
    row: &str,
    now: Millis,
    warnings: &mut Vec<Fault>,
) -> Result<String, Fault> {
    let number: u64 = text(row, "ItemID").parse().map_err(|_| INVALID)?;
    let units = i64::from(text(row, "Quantity").parse::<u32>().map_err(|_| INVALID)?);
    let (sku, is_priced) = (text(row, "SKU"), row.contains("<StartPrice currencyID=\"USD\">9.5<"));
    let indexes = items_of(book, number).ok_or(NO_ITEM)?;
    let mut items = indexes.iter().filter_map(|index| Some((*index, book.items.get(*index)?)));
    let meant = items.find(|(index, item)| {
        item.listing == number
            || !sku.is_empty() && book.sku_text(*index) == sku
            || is_priced && text(row, "Value") == item.listing.to_string()
    });
    let (index, item) = meant.ok_or(OTHER_SKU)?;
    let (shown, options) = (item.units, &seller.options.ebay);
    let is_of_hub = seller.is_of_hub(book, index);
    let revisions = seller.revisions.entry((now / DAY_MS, number)).or_default();
    let fault = if !is_of_hub {
        Fault(21_919_474, "Inventory-based listing management is not supported by this tool.")
    } else if seller.ended.contains(&index) {
        Fault(21_916_750, "You are not allowed to revise an ended item.")
    } else if units == 0 && !options.out_of_stock_control {
        Fault(515, "The quantity must be a valid number greater than 0.")
    } else if units > shown && options.selling_limit.is_some_and(|most| units > most) {
        Fault(21_919_188, "This listing would exceed the number of items you can list.")
    } else if *revisions >= REVISIONS_MAX {
        Fault(21_919_165, "This listing cannot be revised more than 250 times a day.")
    } else if book.push_log.row_fails() {
        SYSTEM
    } else {
        *revisions += 1;
        warnings.extend((units == shown).then_some(REDUNDANT));
        book.set(index, units, now);
        let (item, total) =
            (element("ItemID", &number.to_string()), units + book.units_sold(index));
        let sku = element("SKU", book.sku_text(index));
        let status =
            format!("<InventoryStatus>{item}<Quantity>{total}</Quantity>{sku}</InventoryStatus>");
        return Ok(if is_priced { item } else { status });
    };
    book.refuse(index, units, now);
    Err(fault)
}
