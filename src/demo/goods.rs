//! The names of the demo's products, and the goods and records that fill the pages of the console.
//!
//! No shop lists the further goods, so no customer buys them, and the verdict concerns only the T-shirts.

use serde_json::json;

use super::nodes::Nodes;

/// The name and the unit cost of each design.
const DESIGNS: [(&str, &str); 6] = [
    ("Harbour stripe tee, navy", "8.40"),
    ("Heavyweight tee, black", "9.75"),
    ("Pocket tee, olive", "7.20"),
    ("Ringer tee, ecru", "7.90"),
    ("Linen tee, sand", "11.30"),
    ("Long-sleeve tee, rust", "10.60"),
];
const SIZES: [&str; 4] = ["S", "M", "L", "XL"];

/// The further goods: SKU, name, reorder point and unit cost. They sort after the T-shirts.
const FURTHER: [(&str, &str, i64, &str); 6] = [
    ("TOTE-CANVAS", "Tote bag, natural", 20, "4.10"),
    ("WOOL-BEANIE", "Wool beanie, moss", 10, "6.50"),
    ("WOOL-CAP", "Wool cap, navy", 15, "7.80"),
    ("WOOL-SCARF", "Wool scarf, grey", 10, "12.00"),
    ("WOOL-SOCKS", "Wool socks, oatmeal", 30, "3.60"),
    ("WRAP-BOX", "Wrapping box with ribbon", 25, "1.25"),
];

/// The files that were imported, in order: the address and the content.
const FILES: [(&str, &str); 4] = [
    (
        "stock?name=stocktake.csv",
        "sku,on_hand\nTOTE-CANVAS,64\nWOOL-BEANIE,7\nWRAP-BOX,18\nWOOL-CAP,4\nWOOL-SCARF,0\nWOOL-SOCKS,0\n",
    ),
    (
        "kits?name=kits.csv",
        "kit,component,quantity\nWINTER-SET,WRAP-BOX,1\nWINTER-SET,WOOL-CAP,1\nWINTER-SET,TOTE-CANVAS,1\n",
    ),
    ("receipt?reference=PO-1042&name=order.csv", "sku,expected\nWOOL-CAP,48\nWOOL-SOCKS,24\n"),
    ("receipt?reference=PO-1042&name=delivery.csv&delivery=1", "sku,arrived\nWOOL-CAP,8\n"),
];

/// The name of a T-shirt, in a form that the console groups by design.
pub(super) fn name(n: u64) -> String {
    let all = DESIGNS.iter().flat_map(|(design, _)| SIZES.map(|size| format!("{design} - {size}")));
    let found = (0..).zip(all).find(|(place, _)| *place == n);
    found.map_or_else(|| "Signed first-print tee".into(), |(_, name)| name)
}

/// The unit cost of a T-shirt.
pub(super) fn cost(n: u64) -> &'static str {
    let design = usize::try_from(n).ok().and_then(|n| DESIGNS.get(n / SIZES.len()).copied());
    design.map_or("24.00", |(_, cost)| cost)
}

/// An EAN-13 of the range for use within a company, which no real product has.
pub(super) fn barcode(n: u64) -> String {
    let digits = format!("2004810{n:05}");
    let weighed = digits.bytes().zip([1, 3].into_iter().cycle());
    let sum: u32 = weighed.map(|(digit, weight)| u32::from(digit - b'0') * weight).sum();
    format!("{digits}{}", (10 - sum % 10) % 10)
}

/// Adds the further goods with a count, a kit and a purchase order.
pub(super) async fn add_further(nodes: &Nodes) -> Result<(), String> {
    let node = nodes.steady();
    for (n, (sku, name, low_at, cost)) in (100..).zip(FURTHER) {
        let definition =
            json!({ "name": name, "barcode": barcode(n), "low_at": low_at, "cost": cost });
        node.call("PUT", &format!("/v1/skus/{sku}"), Some(&definition)).await?;
    }
    let kit = json!({ "name": "Winter set with cap and bag" });
    node.call("PUT", "/v1/skus/WINTER-SET", Some(&kit)).await?;
    for (address, file) in FILES {
        nodes.import(address, file).await?;
    }
    Ok(())
}
