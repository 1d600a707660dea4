#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests fail by panicking")]

use std::io::{Read as _, Write as _};

use marketplace::fake::{Fake, FakeRequest, reply_with};
use parsing::catalogue::LookupResult;
use serde_json::json;

use super::*;
use crate::OrderSource;
use crate::tests::catalogues::read_all;
use crate::tests::channel;

fn amazon(fake: &Fake) -> Box<dyn OrderSource> {
    let url = &fake.url;
    let config = format!(
        "name = 'a'\nkind = 'amazon'\nsns = {{ topics = ['arn:aws:sns:us-east-1:123456789012:t'] }}\n\
         api = {{ base_url = '{url}', token_url = '{url}/token', client_id = 'c', client_secret = 'a-secret', \
         refresh_token = 'Atzr|one', marketplaces = ['US', 'CA'], seller_id = 'A0' }}"
    );
    channel(&config).source().unwrap()
}

/// A seller with 2,500 listings in the United States. Canada has one of them, and one of its own.
async fn seller() -> Fake {
    Fake::start(|asked: FakeRequest| async move {
        let id = asked.target.rsplit('/').next().unwrap();
        let body = match asked.target.split('/').take(4).collect::<Vec<_>>()[1..] {
            ["token"] => json!({ "access_token": "t" }),
            ["file", "US"] => {
                let rows: Vec<String> = (0..2_500).map(|n| format!("S{n}\n")).collect();
                return reply_with(200, format!("seller-sku\n{}", rows.concat()));
            }
            ["file", _] => return reply_with(200, "seller-sku\nS7\nMAPLE\n"),
            [.., "reports"] if id == "reports" => {
                json!({ "reportId": asked.json()["marketplaceIds"][0] })
            }
            [.., "reports"] => json!({ "processingStatus": "DONE", "reportDocumentId": id }),
            [.., "documents"] => {
                json!({ "url": format!("http://{}/file/{id}", asked.header("host")) })
            }
            _ if id.starts_with("MAPLE?marketplaceIds=CA") => json!({ "sku": "MAPLE" }),
            _ if id.starts_with("PROXY") => return reply_with(404, "<html>"),
            _ => {
                return reply_with(
                    404,
                    r#"{"errors":[{"code":"NOT_FOUND","message":"SKU not found"}]}"#,
                );
            }
        };
        reply_with(200, body.to_string())
    })
    .await
}

/// A download for each page would take quadratic time and Amazon's few calls. A listing of the second marketplace would
/// be pushed to the first, or count as deleted.
#[tokio::test]
async fn each_marketplace_has_one_report_and_one_download() {
    let fake = seller().await;
    let source = amazon(&fake);
    let items = read_all(&*source).await;
    assert_eq!(items.len(), 2_501);
    let (maple, others) = items.split_last().unwrap();
    assert_eq!(maple.spec.settings["marketplace"], "CA");
    assert!(others.iter().all(|item| item.spec.settings.is_empty()));
    let LookupResult::Found(found) = source.look_up("MAPLE").await.unwrap() else { panic!() };
    assert_eq!(found.items[0].spec, maple.spec);
    let asked = fake.asked();
    let targets: Vec<&str> = asked.iter().map(|one| one.target.as_str()).collect();
    let calls = [
        "/reports/2021-06-30/reports",
        "/reports/2021-06-30/reports/US",
        "/reports/2021-06-30/documents/US",
        "/file/US",
        "/reports/2021-06-30/reports",
    ];
    assert_eq!(targets[1..6], calls);
    let item = "/listings/2021-08-01/items/A0/MAPLE?marketplaceIds=CA&includedData=summaries%2Cattributes%2CfulfillmentAvailability";
    assert_eq!(targets[10..], [item]);
    let report = r#"{"marketplaceIds":["US"],"reportOptions":{"preferredReportDocumentLocale":"en_US"},"reportType":"GET_MERCHANT_LISTINGS_ALL_DATA"}"#;
    assert_eq!(asked[1].json(), serde_json::from_str::<serde_json::Value>(report).unwrap());
    assert_eq!(asked[4].header("x-amz-access-token"), "", "the storage gets no token");
    assert_eq!(source.look_up("GONE").await, Ok(LookupResult::Deleted));
    assert_eq!(source.look_up("PROXY").await, Err(ApiError::NotFound(None)));
}

/// If the node asks for a page again, the open download must not give it the one after.
#[tokio::test]
async fn a_page_is_the_same_when_it_is_asked_for_again() {
    let fake = seller().await;
    let (source, mut cursor) = (amazon(&fake), None);
    for _ in 0..3 {
        cursor = source.catalogue(cursor.as_deref()).await.unwrap().unwrap().next;
    }
    for _ in 0..2 {
        let page = source.catalogue(cursor.as_deref()).await.unwrap().unwrap();
        assert_eq!((page.products.len(), &*page.products[0].items[0].spec.id), (1_000, "S1000"));
    }
}

/// A report that ends early must not pass for a whole one.
#[test]
fn a_cut_file_is_an_error() {
    let text: Vec<String> = (0..1_000).map(|n| format!("{n}\n")).collect();
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(text.concat().as_bytes()).unwrap();
    let gzip = packed.finish().unwrap();
    let zip = [b"PK\x03\x04\x14\0\0\0\x08", &[0; 21][..], &gzip[10..]].concat();
    for file in [gzip, zip] {
        let read =
            |len| unpack(Bytes::copy_from_slice(&file[..len]))?.read_to_end(&mut Vec::new()).ok();
        assert_eq!(read(file.len()), Some(text.concat().len()));
        assert_eq!([read(file.len() / 2), read(12)], [None, None]);
    }
}
