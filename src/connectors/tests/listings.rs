//! Promise: the listings of Amazon, Walmart, Odoo and adapters are read as they are, and an odd one stops no other.
//!
//! `recorded/odoo-products.json` holds answers of Odoo 16.0, 18.0 and 19.0 to `search_read` of `product.product`.

use std::io::Cursor;

use parsing::catalogue::{CataloguePage, LookupResult};
use parsing::report::{ListingReport, ReportLayout};
use serde_json::{Value, json};
use types::catalogue::{CatalogueFact, CatalogueItem, Tracking};
use types::fact::Fact;

use crate::tests::common::parsed;
use crate::tests::payloads::facts;
use crate::{amazon, generic, odoo, walmart};

fn report(
    layout: &'static ReportLayout,
    charset: &str,
    file: &[u8],
) -> Result<CataloguePage, String> {
    let content_type = format!("text/plain;charset={charset}");
    ListingReport::open(Box::new(Cursor::new(file.to_vec())), layout, &content_type)?.page()
}

fn items(page: &CataloguePage) -> Vec<&CatalogueItem> {
    page.products.iter().flat_map(|product| &product.items).collect()
}

/// The id and the name of each listing.
fn names(page: &CataloguePage) -> Vec<String> {
    let name = |item: &CatalogueItem| item.description.name.clone().unwrap_or("-".into());
    items(page).into_iter().map(|item| format!("{}={}", item.spec.id, name(item))).collect()
}

// A service that counted as stock would be pushed to, and goods that counted as a service would be oversold.
#[test]
fn the_products_of_a_real_odoo_are_read() {
    let recorded: Value =
        serde_json::from_str(include_str!("../odoo/parser/tests/recorded/odoo-products.json"))
            .unwrap();
    let read = |name: &str| {
        let page =
            odoo::parser::catalogue::products(recorded[name].to_string().as_bytes(), |_| None)
                .unwrap();
        assert_eq!(page.products.len(), recorded[name].as_array().unwrap().len(), "{page:?}");
        page
    };
    for version in ["16", "18"] {
        let page = read(version);
        let mug = items(&page)[1];
        assert_eq!((&*mug.spec.id, mug.sku.as_deref()), ("1", Some("MUG-01")));
        assert_eq!((&mug.tracking, &mug.description.barcode), (&Some(Tracking::Own), &None));
        assert_eq!(page.products[1].version / 3_600_000, 499_457, "23 December 2026, 17:00");
    }
    let page = read("18, with barcodes");
    assert_eq!(names(&page)[..3], ["29=Tee (M)", "28=Tee (S)", "27=Tea"]);
    let barcodes =
        items(&page).into_iter().map(|item| item.description.barcode.as_deref().unwrap());
    assert_eq!(barcodes.take(3).collect::<Vec<_>>(), ["4100000000029", "4100000000028", ""]);
    let page = read("19, ids only");
    assert!(items(&page).iter().all(|item| item.sku.is_none() && item.tracking.is_none()));
}

#[test]
fn odd_products_of_odoo_stop_no_others() {
    let records = json!([
        { "id": 1, "default_code": false, "type": "consu" },
        { "id": 2, "default_code": "x".repeat(300) },
        { "id": 3, "active": false },
        "4",
        { "id": 5, "default_code": " A ", "is_storable": false },
    ]);
    let page = odoo::parser::catalogue::products(records.to_string().as_bytes(), |_| None).unwrap();
    let skus: Vec<_> = items(&page).into_iter().map(|item| item.sku.as_deref().unwrap()).collect();
    assert_eq!((skus, page.unreadable.len()), (vec!["", "A"], 2));
    assert!(items(&page).iter().all(|item| item.tracking == Some(Tracking::Untracked)));
}

// A SKU in the wrong encoding, or from the wrong column, would be a listing that takes no push.
#[test]
fn amazons_report_is_read_in_any_language_and_encoding() {
    let read = |charset, file: &[u8]| report(&amazon::parser::catalogue::REPORT, charset, file);
    let german = b"Artikelbezeichnung\tH\xe4ndler-SKU\tMenge\tProdukt-ID\tVersender\r\n\
        \"Tasse 5 \x80\tM\xdcG \t4\t4012345678901\tDEFAULT\r\n\r\n\
        Tee\tTEE\t\tB00V7I4DHA\tAMAZON_EU\r\n\
        A\ttab\tSKU\t1\t\tDEFAULT\nCut\tSKU\nLost\t?YRAFA\t1\t\tDEFAULT\nNone\t\t1\t\tDEFAULT";
    let page = read("Cp1252", german).unwrap();
    assert_eq!(names(&page), ["MÜG =\"Tasse 5 €", "TEE=Tee"]);
    assert_eq!(page.unreadable.len(), 4, "{page:?}");
    let [mug, tee] = items(&page)[..] else { panic!() };
    assert_eq!((mug.sku.as_deref(), mug.quantity), (Some("MÜG"), Some(4)));
    assert_eq!(mug.description.barcode.as_deref(), Some("4012345678901"));
    assert_eq!((&tee.description.barcode, &tee.tracking), (&None, &Some(Tracking::Marketplace)));
    let japanese = read("UTF-8", "\u{feff}商品名\t出品者SKU\n湯呑\tA?\n".as_bytes()).unwrap();
    assert_eq!(names(&japanese), ["A?=湯呑"]);
    let shift_jis =
        read("Windows-31J", b"item-name\tseller-sku\n\x93\x92\tA\nB\t\x93\x92\n").unwrap();
    assert_eq!(names(&shift_jis), ["A=湯", "湯=B"]);
    let undeclared = read("UTF-8", b"\x8f\x6f\x95\x69\x8e\xd2SKU\n\x93\x92\n").unwrap();
    assert_eq!(names(&undeclared), ["湯=-"]);
    let unknown = read("x-unknown", b"item-name\tseller-sku\n\x93\x92\tA\nB\t\x93\x92\n").unwrap();
    assert_eq!((names(&unknown), unknown.unreadable.len()), (vec!["A=-".into()], 1));
    let long =
        read("UTF-8", format!("seller-sku\n{}\nB\n", "A".repeat(1 << 20)).as_bytes()).unwrap();
    assert_eq!((names(&long), long.unreadable.len()), (vec!["B=-".into()], 1));
    assert_eq!(read("UTF-8", b""), Ok(CataloguePage::default()));
    assert!(read("UTF-8", b"<html>\n").is_err());
}

// A row that is split in another place would make a name or a price its SKU.
#[test]
fn quotes_and_line_ends_of_a_report_are_read() {
    let long = "x".repeat(3_000);
    for (rows, expected) in [
        ("A,\"a\"\r\nB,b", "A=a B=b"),
        ("\r\n\nA,a\n\n", "A=a"),
        ("A\r,\"a\rb\"\n", "A=a b"),
        ("A,\"a\n\nb\"\n", "A=a b"),
        ("\u{feff}\"A\",\"\"\"a\"\"\"", "A=\"a\""),
        (&format!("A,a,{}\nB,b", ",".repeat(3_000)), "A=a B=b"),
        (&format!("A,\"{long}\",c\nB,b"), "B=b line 2: it has 3 cells, and not 2"),
        ("A,\"a\nb\"\nB\n", "A=a b line 4: it has 1 cells, and not 2"),
    ] {
        let file = format!("SKU,Product Name\n{rows}");
        let page = report(&walmart::parser::catalogue::REPORT, "UTF-8", file.as_bytes()).unwrap();
        assert_eq!([names(&page), page.unreadable].concat().join(" "), expected, "{rows:?}");
    }
}

#[test]
fn walmarts_items_are_read_unless_they_are_retired() {
    let file = "SKU,Product Name,Lifecycle Status,Fulfillment Type\n\
        \"A,1\",\"5\"\" mug,\r\nred\",ACTIVE,WFS Eligible\nB,12\" plate,ACTIVE,Walmart Fulfilled\n\
        C,\"\",RETIRED,\nD,\"cut";
    let page = report(&walmart::parser::catalogue::REPORT, "UTF-8", file.as_bytes()).unwrap();
    assert_eq!(names(&page), ["A,1=5\" mug, red", "B=12\" plate"]);
    let tracking: Vec<_> = items(&page).into_iter().map(|item| item.tracking.clone()).collect();
    assert_eq!(tracking, [Tracking::Own, Tracking::Marketplace].map(Some));
    assert_eq!(page.unreadable.len(), 1);
    let list = br#"{"ItemResponse":[{"sku":"A"},{"sku":"C","lifecycleStatus":"RETIRED"},{}]}"#;
    let listed = walmart::parser::catalogue::items(list).unwrap();
    assert_eq!((names(&listed.page), listed.records), (vec!["A=-".into()], 3));
    assert_eq!(walmart::parser::catalogue::item(list, "C"), Ok(LookupResult::Deleted));
    assert_eq!(walmart::parser::catalogue::item(list, "B"), Ok(LookupResult::Unknown));
}

#[test]
fn webhooks_tell_of_products() {
    let outdated = [Fact::Catalogue(CatalogueFact::Outdated { id: "7".into() })];
    let status = br#"{"detail":{"NotificationType":"LISTINGS_ITEM_STATUS_CHANGE","Payload":{"Sku":"7","Status":["DELETED"]}}}"#;
    assert_eq!(facts(amazon::parser::notification(status).understood), outdated);
    let offer =
        br#"{"source":{"eventType":"OFFER_PUBLISHED","eventTime":1},"payload":{"sku":"7"}}"#;
    assert_eq!(facts(parsed(walmart::parser::parse, &[], offer).understood), outdated);
    let (rule, moves) =
        (br#"{"_model":"product.product","_id":7}"#, odoo::parser::MoveSettings::default());
    assert_eq!(
        facts(parsed(|head, body| odoo::parser::parse(head, body, &moves), &[], rule).understood),
        outdated
    );
    let sent = |kind: &str, data: Value| {
        let body =
            json!({ "type": kind, "timestamp": "1970-01-01T00:00:01Z", "data": data }).to_string();
        let sender = generic::parser::SenderSettings::default();
        facts(
            parsed(|head, body| generic::parser::parse(head, body, &sender), &[], body.as_bytes())
                .understood,
        )
        .remove(0)
    };
    let deleted = Fact::Catalogue(CatalogueFact::Deleted { id: "7".into() });
    assert_eq!(sent("product.deleted", json!({ "listing": 7 })), deleted);
    let changed = sent("product.changed", json!({ "listing": 7, "sku": "", "tracked": false }));
    let Fact::Catalogue(CatalogueFact::Changed(product)) = changed else { panic!("{changed:?}") };
    let item = &product.items[0];
    assert_eq!(
        (product.version, item.sku.as_deref(), &item.description.name),
        (1_000, Some(""), &None)
    );
    assert_eq!(item.tracking, Some(Tracking::Untracked));
    let shown = sent("stock.changed", json!({ "listing": 7, "sku": "", "available": 1 }));
    assert!(matches!(shown, Fact::Shown { listing, sku: None, .. } if listing == "7"));
}
