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

/// Parses the input as a list of moves, as a list of quants, and as the lists of sales, separated by empty lines.
pub(crate) fn odoo(input: &[u8]) {
    let settings = odoo_settings();
    let body = stretched(input);
    twice(&body, |body| odoo::poll::quants(body, &settings), sound::page);
    let mut rest = &body[..];
    let mut list = || {
        let at = rest.windows(2).position(|pair| pair == b"\n\n").unwrap_or(rest.len());
        let (list, after) = rest.split_at(at);
        rest = after.get(2..).unwrap_or_default();
        if list.is_empty() { &b"[]"[..] } else { list }
    };
    let (orders, lines, products) = (list(), list(), list());
    let (units, moves, picked) = (list(), list(), list());
    twice(&body, |_| odoo::poll::moves(orders, lines, &settings), sound::page);
    let lists = odoo::sales::SaleLists { orders, lines, products, units, moves, picked };
    let sales = |_: &[u8]| {
        let read = odoo::sales::read(&lists, &settings, |_| 0)?;
        Ok(RecordsPage { records: read.into_iter().flatten().collect(), ..RecordsPage::default() })
    };
    twice(&body, sales, sound::page);
}
