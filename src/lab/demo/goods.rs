//! The names of the demo's products, and the goods and records that fill the pages of the console.
//!
//! No shop lists the further goods, so no customer buys them, and the verdict concerns only the T-shirts.

use marketplace::{Label, ShopItem, ShopOptions};
use serde_json::json;

use super::nodes::Nodes;

const DESIGNS: [&str; 6] = [
    "Harbour stripe tee, navy",
    "Heavyweight tee, black",
    "Pocket tee, olive",
    "Lighthouse print tee, white",
    "Linen tee, sand",
    "Raglan tee, rust",
];
const SIZES: [&str; 4] = ["S", "M", "L", "XL"];

/// The text of the unlinked listing. It is almost a SKU, which the console suggests.
pub(super) const UNLINKED: &str = "bag-canvas";

/// The further goods: SKU, name, and the quantity at which it is low.
const FURTHER: [(&str, &str, i64); 6] = [
    ("BAG-CANVAS", "Canvas bag, natural", 20),
    ("BEANIE-MOSS", "Ribbed beanie, moss", 10),
    ("BOX-GIFT", "Gift box with ribbon", 25),
    ("CAP-NAVY", "Cotton cap, navy", 15),
    ("SCARF-GREY", "Wool scarf, grey", 10),
    ("SOCKS-OAT", "Walking socks, oatmeal", 30),
];

/// The files that were imported, in order: the address and the content.
const FILES: [(&str, &str); 4] = [
    (
        "stock?name=stocktake.csv",
        "sku,on_hand\nBAG-CANVAS,64\nBEANIE-MOSS,7\nBOX-GIFT,18\nCAP-NAVY,4\nSCARF-GREY,0\nSOCKS-OAT,0\n",
    ),
    (
        "kits?name=kits.csv",
        "kit,component,quantity\nSET-GIFT,BOX-GIFT,1\nSET-GIFT,CAP-NAVY,1\nSET-GIFT,BAG-CANVAS,1\n",
    ),
    ("receipt?reference=PO-1042&name=order.csv", "sku,expected\nCAP-NAVY,48\nSOCKS-OAT,24\n"),
    ("receipt?reference=PO-1042&name=delivery.csv&delivery=1", "sku,arrived\nCAP-NAVY,8\n"),
];

/// The name of a T-shirt.
pub(super) fn name(n: u64) -> String {
    let all = DESIGNS.iter().flat_map(|design| SIZES.map(|size| format!("{design}, {size}")));
    let found = (0..).zip(all).find(|(place, _)| *place == n);
    found.map_or_else(|| "Signed first-print tee".into(), |(_, name)| name)
}

/// An EAN-13 of the range for use within a company, which no real product has.
pub(super) fn barcode(n: u64) -> String {
    let digits = format!("2004810{n:05}");
    let weighed = digits.bytes().zip([1, 3].into_iter().cycle());
    let sum: u32 = weighed.map(|(digit, weight)| u32::from(digit - b'0') * weight).sum();
    format!("{digits}{}", (10 - sum % 10) % 10)
}

/// Gives a shop the unlinked listing. It shows 0.
pub(super) fn add_unlinked(shop: &mut ShopOptions) {
    let (sku, listing) = (UNLINKED, 4711);
    shop.items.push(ShopItem { sku: sku.into(), listing, units: 0 });
    shop.labels.insert(listing, Label { name: "Canvas bag".into(), ..Label::new(sku) });
}

/// Adds the further goods with a count, a kit and a purchase order, and a topic with a dead letter.
pub(super) async fn add_further(nodes: &Nodes) -> Result<(), String> {
    let node = nodes.node(0);
    for (n, (sku, name, low_at)) in (100..).zip(FURTHER) {
        let definition = json!({ "name": name, "barcode": barcode(n), "low_at": low_at });
        node.call("PUT", &format!("/v1/skus/{sku}"), Some(&definition)).await?;
    }
    let kit = json!({ "name": "Gift set with cap and bag" });
    node.call("PUT", "/v1/skus/SET-GIFT", Some(&kit)).await?;
    for (address, file) in FILES {
        nodes.import(address, file).await?;
    }
    let topic = "/v1/topics/shipping-labels";
    node.call("PUT", topic, Some(&json!({ "attempts": 1 }))).await?;
    let post =
        async |what: &str, body| node.call("POST", &format!("{topic}/{what}"), Some(&body)).await;
    let labels =
        ["P-2041", "P-2042", "P-2043"].map(|parcel| json!({ "body": { "parcel": parcel } }));
    post("messages", json!({ "messages": labels })).await?;
    let leased = post("lease", json!({ "consumer": "printer", "wait_s": 10 })).await?;
    let tokens = [leased.pointer("/messages/0/lease")];
    post("nack", json!({ "leases": tokens, "reason": "the printer is out of labels" }))
        .await
        .map(drop)
}
