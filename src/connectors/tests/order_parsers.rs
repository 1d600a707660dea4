//! Promise: no parser of orders takes an error for an empty page, and none fails on arbitrary bytes.

use parsing::poll::RecordsPage;
use proptest::prelude::*;

use crate::tests::payloads::{cases, sample};
use crate::woocommerce::parser::OrderSettings;
use crate::{amazon, ebay, shopify, walmart, woocommerce};

/// The parsers of a kind whose API lists orders.
struct OrderParsers {
    kind: &'static str,
    page: fn(&[u8]) -> Result<RecordsPage, String>,
    accepts_as_order: fn(&[u8]) -> bool,
    empty_page: &'static str,
    /// Responses that are neither a page nor an order, besides [`NOT_ORDERS`].
    errors: fn() -> Vec<Vec<u8>>,
}

const NOT_ORDERS: [&str; 4] = ["<html>", "{}", "null", ""];

const PARSERS: [OrderParsers; 5] = [
    OrderParsers {
        kind: "amazon",
        page: amazon::parser::poll::orders,
        accepts_as_order: |body| amazon::parser::poll::order(body).is_ok(),
        empty_page: r#"{"orders":[]}"#,
        errors: || vec![sample("amazon", "error_429.json"), "[]".into()],
    },
    OrderParsers {
        kind: "ebay",
        page: ebay::parser::poll::orders,
        accepts_as_order: |body| ebay::parser::poll::order(body).is_ok(),
        empty_page: r#"{"total":0,"orders":[]}"#,
        errors: || {
            vec![
                r#"{"errors":[{"errorId":1001,"message":"Invalid access token"}]}"#.into(),
                "[]".into(),
            ]
        },
    },
    OrderParsers {
        kind: "shopify",
        page: shopify::parser::poll::orders,
        accepts_as_order: |body| shopify::parser::poll::order(body).is_ok(),
        empty_page: r#"{"data":{"orders":{"nodes":[],"pageInfo":{"hasNextPage":false}}}}"#,
        errors: || {
            vec![r#"{"data":null}"#.into(), r#"{"data":{"orders":null}}"#.into(), "[]".into()]
        },
    },
    OrderParsers {
        kind: "walmart",
        page: walmart::parser::poll::orders,
        accepts_as_order: |body| walmart::parser::poll::order(body).is_ok(),
        empty_page: r#"{"list":{"meta":{"nextCursor":null},"elements":null}}"#,
        errors: || vec![sample("walmart", "error.json"), "[]".into()],
    },
    OrderParsers {
        kind: "woocommerce",
        page: |body| woocommerce::parser::poll::orders(body, &OrderSettings::default()),
        accepts_as_order: |body| {
            woocommerce::parser::poll::order(body, &OrderSettings::default()).is_ok()
        },
        empty_page: "[]",
        errors: || vec![sample("woocommerce", "error_413.json")],
    },
];

// If an error or a firewall's page were taken for an empty page, the cursor would move past orders that were never read.
#[test]
fn an_error_is_not_an_empty_page() {
    for OrderParsers { kind, page, accepts_as_order, empty_page, errors } in PARSERS {
        for body in errors().into_iter().chain(NOT_ORDERS.map(Vec::from)) {
            let text = String::from_utf8_lossy(&body);
            assert!(page(&body).is_err() && !accepts_as_order(&body), "{kind}: {text}");
        }
        assert_eq!(page(empty_page.as_bytes()), Ok(RecordsPage::default()), "{kind}");
    }
}

proptest! {
    #![proptest_config(cases())]

    // A damaged response must not stop the node.
    #[test]
    fn no_bytes_cause_a_panic(body in prop::collection::vec(any::<u8>(), 0..200)) {
        for parsers in PARSERS {
            let _ = ((parsers.page)(&body), (parsers.accepts_as_order)(&body));
        }
    }
}
