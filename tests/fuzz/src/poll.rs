//! Parsers of API answers: any bytes, parsed twice. An order on a page and the same order alone must give the same
//! facts.

use connectors::odoo::parser::stock::{Deduction, StockLists};
use connectors::odoo::parser::tills::TillLists;
use connectors::{amazon, ebay, generic, odoo, shopify, walmart, woocommerce};
use parsing::ParseResult;
use parsing::catalogue::{CataloguePage, LookupResult};
use parsing::managed::ManagedPage;
use parsing::poll::{PolledRecord, RecordsPage};
use parsing::report::{ListingReport, ReportLayout};
use state::limits::QUANTITY_MAX;

use crate::parse::odoo_settings;
use crate::sent::stretched;
use crate::sound;

/// The target of a kind. Each API has other responses, so each kind needs a function here.
pub(crate) fn target(kind: connectors::ChannelKind) -> crate::Check {
    match kind.name() {
        "amazon" => amazon,
        "ebay" => ebay,
        "generic" => generic,
        "odoo" => odoo,
        "shopify" => shopify,
        "walmart" => walmart,
        "woocommerce" => woocommerce,
        other => panic!("the responses of kind {other} have no fuzz target"),
    }
}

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
            let response = [alone.0.as_bytes(), &record.raw, alone.1.as_bytes()].concat();
            let Ok(alone) = order(&response) else { continue };
            // The reason may quote a number, whose last digit can change when it is written again.
            if let (ParseResult::Dead(_), ParseResult::Dead(_)) =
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
    let response = read(body);
    assert_eq!(response, read(body), "the same bytes were read in two ways");
    match response {
        Ok(response) => {
            sound(&response, body.len());
            Some(response)
        }
        Err(reason) => {
            assert!(!reason.is_empty());
            None
        }
    }
}

/// Parses a page of listings.
fn listings(input: &[u8], read: impl Fn(&[u8]) -> Result<CataloguePage, String>) {
    twice(&stretched(input), read, |page, _| sound::catalogue(page));
}

/// Parses a page of the stock that a channel keeps for the seller.
fn managed(input: &[u8], read: impl Fn(&[u8]) -> Result<ManagedPage, String>) {
    twice(&stretched(input), read, |page, _| {
        for level in &page.levels {
            assert!(!level.listing.is_empty() && (0..=QUANTITY_MAX).contains(&level.free));
        }
    });
}

/// Parses the first page of a report of listings.
fn report(input: &[u8], layout: &'static ReportLayout) {
    listings(input, |body| {
        ListingReport::open(Box::new(std::io::Cursor::new(body.to_vec())), layout, "")?.page()
    });
}

/// The answer to a look-up as a page.
fn found(response: LookupResult) -> CataloguePage {
    let products =
        if let LookupResult::Found(product) = response { vec![product] } else { Vec::new() };
    CataloguePage { products, ..CataloguePage::default() }
}

fn amazon(input: &[u8]) {
    orders(input, amazon::parser::poll::orders, amazon::parser::poll::order, ("{\"order\":", "}"));
    managed(input, amazon::parser::fba::summaries);
    report(input, &amazon::parser::catalogue::REPORT);
    let _ = amazon::parser::catalogue::is_suppressed(input);
    listings(input, amazon::parser::catalogue::listings);
    listings(input, |body| {
        amazon::parser::catalogue::listing(body).map(|one| found(LookupResult::Found(one)))
    });
}

fn generic(input: &[u8]) {
    let settings = generic::parser::SenderSettings::default();
    let read = |body: &[u8]| generic::parser::poll::deliveries(body, &settings);
    twice(&stretched(input), read, sound::page);
    listings(input, |body| {
        generic::parser::catalogue::listings(body).map(Option::unwrap_or_default)
    });
    listings(input, |body| generic::parser::catalogue::listing(body, "A").map(found));
}

fn ebay(input: &[u8]) {
    orders(input, ebay::parser::poll::orders, ebay::parser::poll::order, ("", ""));
    let body = stretched(input);
    let listings = |body: &[u8]| {
        let mut page = parsing::catalogue::CataloguePage::default();
        for listing in ebay::parser::trading::TradingResponse::parse(body)?.listings() {
            match listing {
                Ok(listing) => page.products.push(ebay::parser::catalogue::product(&listing, None)),
                Err(reason) => page.unreadable.push(reason),
            }
        }
        Ok(page)
    };
    twice(&body, listings, |page, _| sound::catalogue(page));
    let outlines = |body: &[u8]| {
        ebay::parser::trading::TradingResponse::parse(body)
            .map(|of| (of.outlines().collect::<Vec<_>>(), of.masked(), of.is_on_hold()))
    };
    twice(&body, outlines, |_, _| ());
    twice(&body, ebay::parser::catalogue::total, |_, _| ());
    twice(&body, ebay::parser::catalogue::barcodes, |_, _| ());
    twice(&body, ebay::parser::catalogue::offers, |_, _| ());
}

fn walmart(input: &[u8]) {
    orders(
        input,
        walmart::parser::poll::orders,
        walmart::parser::poll::order,
        ("{\"order\":", "}"),
    );
    managed(input, |body| walmart::parser::managed::wfs(body, 0));
    managed(input, |body| walmart::parser::managed::ship_node(body, "1"));
    report(input, &walmart::parser::catalogue::REPORT);
    let _ = walmart::parser::catalogue::has_system_problem(input, "A");
    listings(input, |body| walmart::parser::catalogue::items(body).map(|items| items.page));
    listings(input, |body| walmart::parser::catalogue::item(body, "A").map(found));
}

fn woocommerce(input: &[u8]) {
    let page = |body: &[u8]| {
        woocommerce::parser::poll::orders(body, &woocommerce::parser::OrderSettings::default())
    };
    let order = |body: &[u8]| {
        woocommerce::parser::poll::order(body, &woocommerce::parser::OrderSettings::default())
    };
    orders(input, page, order, ("", ""));
    twice(&stretched(input), woocommerce::parser::writes::page, sound::page);
    let catalogue = |body: &[u8]| {
        let list = woocommerce::parser::catalogue::rows(body).unwrap_or_default();
        let one = woocommerce::parser::catalogue::row(body).ok();
        assert!(woocommerce::parser::catalogue::out_of_stock_threshold(body).unwrap_or(0) >= 0);
        assert!(list.rows.iter().all(|row| row.units_off_sale().is_none() || row.is_published()));
        assert!(list.rows.iter().all(|row| row.outline().is_none() || row.is_variable()));
        let products =
            list.rows.iter().take(4).chain(&one).map(|row| row.with(&list.rows)).collect();
        Ok(parsing::catalogue::CataloguePage {
            products,
            unreadable: list.unreadable,
            ..Default::default()
        })
    };
    twice(&stretched(input), catalogue, |page, _| sound::catalogue(page));
}

/// A single order may be larger than one on a page, so the two are not compared.
fn shopify(input: &[u8]) {
    let body = stretched(input);
    twice(&body, shopify::parser::poll::orders, sound::page);
    twice(&body, shopify::parser::poll::order, sound::order);
    twice(&body, shopify::parser::catalogue::found, |_, _| {});
    twice(&body, |body| shopify::parser::catalogue::is_blocked(body, Some(1)), |_, _| {});
    listings(input, shopify::parser::catalogue::changed);
    for is_end in [false, true] {
        let (page, taken) = shopify::parser::catalogue::lines(&body, is_end, Some(1));
        assert!(taken <= body.len());
        sound::catalogue(&page);
    }
}

/// Parses the input as four lists, separated by empty lines: as those of moves, of stock, of sales, of deliveries and of
/// kits.
fn odoo(input: &[u8]) {
    listings(input, |body| odoo::parser::catalogue::products(body, |_| None));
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
    twice(&body, |_| odoo::parser::poll::moves(first, second, &settings), sound::page);
    twice(first, odoo::parser::poll::mark, |mark, _| assert!(mark.id > 0 || mark.created == 0));
    let lists = TillLists { lines: first, orders: second, tills: third, operations: fourth };
    let sold = odoo::parser::tills::read(&lists, &[]).unwrap_or_default();
    for deduction in [Deduction::Reserved, Deduction::Demand(sold)] {
        let lists = StockLists {
            quants: first,
            products: second,
            moves: third,
            expired: fourth,
            deduction,
        };
        twice(&body, |_| odoo::parser::stock::read(&lists, &settings), sound::page);
    }
    let lists = odoo::parser::sales::SaleLists {
        orders: first,
        lines: second,
        moves: third,
        picked: fourth,
    };
    let sales = |_: &[u8]| {
        let sales = odoo::parser::sales::read(&lists, &settings, 0)?.into_iter().flatten();
        page(sales.flat_map(|sale| sale.moves.into_iter().chain([sale.order])).collect())
    };
    twice(&body, sales, sound::page);
    let lists =
        odoo::parser::deliveries::DeliveryLists { moves: first, transfers: second, picked: third };
    let deliveries = |_: &[u8]| {
        let read = odoo::parser::deliveries::read(&["stockraft/shop/1".into()], &lists, &settings)?;
        page(read.into_iter().map(|delivery| delivery.record).collect())
    };
    twice(&body, deliveries, sound::page);
    let lists = odoo::parser::kits::KitLists {
        bills: first,
        lines: second,
        products: third,
        values: fourth,
        units: fourth,
    };
    for parts in odoo::parser::kits::read(&lists).into_iter().flatten().flat_map(|kit| kit.parts) {
        assert!(parts.len() <= state::limits::KIT_COMPONENTS_MAX, "{parts:?}");
        assert!(parts.values().all(|units| *units > 0.0), "{parts:?}");
    }
}
