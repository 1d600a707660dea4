//! Parsers of API answers: any bytes, parsed twice. An order on a page and the same order alone must give the same
//! facts.

use channels::poll::{PolledRecord, RecordsPage};
use channels::{Understood, amazon, ebay, generic, odoo, shopify, walmart, woocommerce};

use crate::parse::odoo_settings;
use crate::sent::stretched;
use crate::sound;

/// Parses a page and a single order of one API. `alone` is the text around an order in the answer to a request for
/// one order.
fn orders(
    input: &[u8],
    orders: impl Fn(&[u8]) -> Result<RecordsPage, String>,
    order: impl Fn(&[u8]) -> Result<PolledRecord, String>,
    alone: (&str, &str),
) {
    let body = stretched(input);
    if let Some(page) = twice(&body, orders, sound::page) {
        for record in page.records {
            let answer = [alone.0.as_bytes(), &record.raw, alone.1.as_bytes()].concat();
            let Ok(alone) = order(&answer) else { continue };
            // The reason may quote a number, whose last digit can change when it is written again.
            if let (Understood::Dead(_), Understood::Dead(_)) =
                (&alone.understood, &record.understood)
            {
                continue;
            }
            assert_eq!(alone.understood, record.understood, "an order is another one by itself");
        }
    }
    twice(&body, order, sound::record);
}

/// Parses the body twice, and checks that the results are equal and valid. An error must have a reason.
fn twice<T: PartialEq + std::fmt::Debug>(
    body: &[u8],
    read: impl Fn(&[u8]) -> Result<T, String>,
    sound: impl Fn(&T, usize),
) -> Option<T> {
    let answer = read(body);
    assert_eq!(answer, read(body), "the same bytes were read in two ways");
    match answer {
        Ok(answer) => {
            sound(&answer, body.len());
            Some(answer)
        }
        Err(why) => {
            assert!(!why.is_empty());
            None
        }
    }
}

pub(crate) fn amazon(input: &[u8]) {
    orders(input, amazon::poll::orders, amazon::poll::order, ("{\"order\":", "}"));
}

pub(crate) fn generic(input: &[u8]) {
    let settings = generic::SenderSettings::default();
    let read = |body: &[u8]| generic::poll::deliveries(body, &settings);
    twice(&stretched(input), read, sound::page);
}

pub(crate) fn ebay(input: &[u8]) {
    orders(input, ebay::poll::orders, ebay::poll::order, ("", ""));
    let body = stretched(input);
    let listings = |body: &[u8]| {
        let mut page = channels::catalogue::CataloguePage::default();
        for listing in ebay::trading::TradingAnswer::parse(body)?.listings() {
            match listing {
                Ok(listing) => page.products.push(ebay::catalogue::product(&listing, None)),
                Err(why) => page.unreadable.push(why),
            }
        }
        Ok(page)
    };
    twice(&body, listings, |page, _| sound::catalogue(page));
    twice(&body, ebay::catalogue::total, |_, _| ());
    twice(&body, ebay::catalogue::barcodes, |_, _| ());
    twice(&body, ebay::catalogue::offers, |_, _| ());
}

pub(crate) fn walmart(input: &[u8]) {
    orders(input, walmart::poll::orders, walmart::poll::order, ("{\"order\":", "}"));
}

pub(crate) fn woocommerce(input: &[u8]) {
    let page =
        |body: &[u8]| woocommerce::poll::orders(body, &woocommerce::OrderSettings::default());
    let order =
        |body: &[u8]| woocommerce::poll::order(body, &woocommerce::OrderSettings::default());
    orders(input, page, order, ("", ""));
}

/// A single order may be larger than one on a page, so the two are not compared.
pub(crate) fn shopify(input: &[u8]) {
    let body = stretched(input);
    twice(&body, shopify::poll::orders, sound::page);
    twice(&body, shopify::poll::order, sound::order);
}

/// Parses the input as four lists, separated by empty lines: as those of moves, of stock, of sales, of deliveries and of
/// kits.
pub(crate) fn odoo(input: &[u8]) {
    let settings = odoo_settings();
    let body = stretched(input);
    let mut rest = &body[..];
    let [first, second, third, fourth] = [(); 4].map(|()| {
        let at = rest.windows(2).position(|pair| pair == b"\n\n").unwrap_or(rest.len());
        let (list, after) = rest.split_at(at);
        rest = after.get(2..).unwrap_or_default();
        if list.is_empty() { &b"[]"[..] } else { list }
    });
    let page = |records| Ok(RecordsPage { records, ..RecordsPage::default() });
    twice(&body, |_| odoo::poll::moves(first, second, &settings), sound::page);
    twice(&body, |_| odoo::poll::stock(second, first, &settings), sound::page);
    let lists =
        odoo::sales::SaleLists { orders: first, lines: second, moves: third, picked: fourth };
    let sales = |_: &[u8]| {
        let sales = odoo::sales::read(&lists, &settings, 0)?.into_iter().flatten();
        page(sales.flat_map(|sale| sale.moves.into_iter().chain([sale.order])).collect())
    };
    twice(&body, sales, sound::page);
    let lists = odoo::deliveries::DeliveryLists { moves: first, transfers: second, picked: third };
    let deliveries = |_: &[u8]| {
        let read = odoo::deliveries::read(&["stockraft/shop/1".into()], &lists, &settings)?;
        page(read.into_iter().map(|delivery| delivery.record).collect())
    };
    twice(&body, deliveries, sound::page);
    let lists =
        odoo::kits::KitLists { bills: first, lines: second, products: third, values: fourth };
    for parts in odoo::kits::read(&lists).into_iter().flatten().flat_map(|kit| kit.parts) {
        assert!(parts.len() <= state::limits::KIT_COMPONENTS_MAX, "{parts:?}");
        assert!(parts.values().all(|units| *units > 0), "{parts:?}");
    }
}
