//! Promise: a file is read as its author meant it, or refused with the cause.
#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use stockraft_sheets::name::{guarded, unguarded};
use stockraft_sheets::stock::{self, StockRows};
use stockraft_sheets::time::Times;
use stockraft_sheets::{Document, FileOptions, Reading, Sheet, listings, receipt};

/// The levels of a document as `SKU@location=units`, or its first error as `line: why`.
fn levels_of(document: Document<'_>, options: FileOptions<'_>) -> Result<String, String> {
    let mut reading = Reading::default();
    let rows = stock::read(document, options, &mut reading);
    let rows = rows.and_then(|rows| reading.errors.pop().map_or(Ok(rows), Err));
    match rows.map_err(|fault| fault.to_string())? {
        StockRows::Movements(rows) => Ok(format!("{} movements", rows.len())),
        StockRows::Levels(levels) => {
            let sign = if levels.is_available { "~" } else { "=" };
            let each = levels.rows.iter().map(|row| {
                let at = row.location.as_ref().map(|at| format!("@{at}")).unwrap_or_default();
                format!("{}{at}{sign}{}", row.sku, row.units)
            });
            Ok(each.collect::<Vec<_>>().join(" "))
        }
    }
}

fn levels(bytes: impl AsRef<[u8]>) -> Result<String, String> {
    levels_of(Document::Text(bytes.as_ref()), FileOptions::default())
}

// Excel saves CSV in the code page of the user's language, and does not name it.
#[test]
fn a_code_page_is_recognised() {
    for (encoding, skus) in [
        (encoding_rs::WINDOWS_1252, ["CRÈME", "GIFT-10€"]),
        (encoding_rs::WINDOWS_1252, ["PÃO", "CUP-½"]),
        (encoding_rs::WINDOWS_1252, ["N°½", "MUG"]),
        (encoding_rs::WINDOWS_1252, ["PRICE-€€", "MUG"]),
        (encoding_rs::WINDOWS_1251, ["Кружка", "Футболка"]),
        (encoding_rs::WINDOWS_1251, ["Кружка", "Чёрный"]),
        (encoding_rs::WINDOWS_1253, ["Κούπα", "Κόκκινο"]),
    ] {
        let [first, second] = skus;
        let text = format!("sku,on_hand\r\n{first},5\r\n{second},7\r\n");
        assert_eq!(levels(encoding.encode(&text).0), Ok(format!("{first}=5 {second}=7")));
    }
}

#[test]
fn usual_forms_mean_the_same() {
    let plain = "sku,on_hand\nGRÖSSE,97\nCUP,1250\n";
    let utf_16 =
        |order: fn(u16) -> [u8; 2]| plain.encode_utf16().flat_map(order).collect::<Vec<u8>>();
    let texts = [
        plain,
        "\u{feff}SKU;On Hand\r\nGRÖSSE;97,0\r\nCUP;1.250,00\r\n",
        "Qty\tName\tItem Code\r97.0\tMug, large\tGRÖSSE\r1,250\t\"a\nb\"\tCUP",
        "sep=|\nsku|stock\nGRÖSSE|+97\nCUP|1 250\n",
        "Stock report\nOf Monday, 10:00\n\nSKU,Quantity,Note\nGRÖSSE,97\n,,\nCUP,\"1,250\",x,,\nTotal,\"1,347\"\nThe end\n",
        "sku,on_hand\n\u{a0}GRÖSSE\u{200b} , \"97\"\nsku,on_hand\n=\"CUP\",1'250 pcs\nJUG,\n,1347\n",
        "{\"SKU\":\"GRÖSSE\",\"on_hand\":97.0}\n{\"on_hand\":\"1250\",\"SKU\":\"CUP\",\"tags\":[]}\n",
        "sku,in stock?,qty\nGRÖSSE,1,9.7E+01\nMugs Total,,97\nCUP,1,1250\n",
        "sku,on_hand\nGRÖSSE,97.000\nCUP,1250.000\n",
    ];
    let others = [
        utf_16(u16::to_le_bytes),
        utf_16(u16::to_be_bytes),
        b"sku,qty\nGR\xd6SSE,97\nCUP,1250".into(),
    ];
    for bytes in texts.map(|text| text.as_bytes().to_vec()).into_iter().chain(others) {
        assert_eq!(
            levels(&bytes).as_deref(),
            Ok("GRÖSSE=97 CUP=1250"),
            "{}",
            String::from_utf8_lossy(&bytes)
        );
    }
}

// Each of these would set a wrong quantity without a word, if it were read in the likeliest way.
#[test]
fn doubtful_forms_are_refused_with_their_line_and_cause() {
    for (text, reason) in [
        ("sku,qty,stock\nA,1,2\n", "1: \"qty\" and \"stock\" could both be on_hand"),
        ("sku,qty\nA,1.000\n", "2: on_hand: \"1.000\" may be 1 or 1000"),
        ("sku,qty\nB,0\nA,97.000\n", "3: on_hand: \"97.000\" may be 97 or 97000"),
        ("sku,qty\nA,1.25E+03\n", "2: on_hand: \"1.25E+03\" is too large, or rounded"),
        ("sku,qty\nA,1.5\n", "2: on_hand: \"1.5\" is not a whole number"),
        ("sku,qty\nA,2.0\nB,1.250\n", "3: on_hand: \"1.250\" is not a whole number"),
        ("sku,qty\nA,1,250\n", "2: \"250\" stands under no column"),
        ("sku,qty\nA,12 boxes\n", "2: on_hand: \"12 boxes\" is not a whole number"),
        ("sku,qty\r\n\r\n\"A\r\nB\",1\r\nC,(5)\r\n", "5: on_hand: nothing below zero"),
        (
            "sku,qty\n4.40123E+13,1\n",
            "2: sku: \"4.40123E+13\" is a long number that a spreadsheet has rounded",
        ),
        ("sku,qty\nA,#N/A\n", "2: on_hand: \"#N/A\" is the error of a formula"),
        ("sku,qty\nA,=B1+2\n", "2: on_hand: \"=B1+2\" is a formula without its value"),
        ("sku,qty\n\"12 inch,1\n\"13 inch,2\n", "2: the row does not end"),
        ("sku,qty\nA,1\n,5\n", "3: sku: nothing stands here"),
        ("sku,qty,locatoin\nA,1,b\n", "1: there is no column \"locatoin\"; is \"location\" meant?"),
        ("sku,qty,reference\nA,1,PO-1\n", "1: the quantity may be of goods that arrive"),
        (
            "sku,qty,counted at\nA,1,03/04/2026\n",
            "2: counted_at: \"03/04/2026\" may have the day or the month first",
        ),
        ("A,1\nB,2\n", "1: levels need the columns sku and on_hand"),
        ("<html><table>", "1: this is a web page"),
        ("\n \n", "1: nothing is in this file"),
    ] {
        let found = levels(text).unwrap_err();
        assert!(found.starts_with(reason), "{text:?}: {found}");
    }
    assert!(levels(b"sku,qty\nGR\xc3\x96SSE,1\nGR\xd6SSE,1").unwrap_err().starts_with("3: sku:"));
}

#[test]
fn the_exports_of_shops_are_recognised() {
    for (text, expected) in [
        (
            "Handle,Option1 Value,SKU,Location,Committed (not editable),Available (not editable),On hand (current),On hand (new)\n\
             a,S,A,Shop,2,5,7,\na,M,'007,Shop,0,1,1,4\na,L,,Shop,0,1,1,\na,XL,C,Shop,,not stocked,not stocked,\n",
            "A@Shop=7 007@Shop=4",
        ),
        ("Handle,Option1 Value,Variant SKU,Variant Inventory Qty\na,S,A,-2\n", "A~-2"),
        (
            "ID,Type,SKU,\"In stock?\",Stock\n1,simple,'-A,1,5\n2,variation,B,1,parent\n3,simple,C,1,\n",
            "-A~5",
        ),
        (
            "seller-sku\tasin1\tprice\tquantity\tfulfillment-channel\nA\tB0\t1,5\t5\tDEFAULT\nB\tB1\t2\t9\tAMAZON_EU\n",
            "A~5",
        ),
        (
            "#INFO,2026\nItem number,Variation details,Custom label (SKU),Available quantity\n1,Size=S;M,TEE,9\n1,Size=S,A,5\n",
            "A~5",
        ),
        (
            "Location,Product,Lot/Serial Number,Quantity\nWH/Stock,[A] Mug,L1,5.0\nPartners/Customers,[A] Mug,,9.0\nWH/Stock,Box,,1.0\n",
            "A@WH/Stock=5",
        ),
        (
            "Handle,Option1 Value,Variant SKU,Variant Inventory Tracker,Variant Inventory Qty\na,S,A,shopify,2\na,M,B,,0\n",
            "A~2",
        ),
        (
            "item-name\tseller-sku\tasin1\tprice\tquantity\n\"Big mug\tA\tB0\t1\t5\nPan 10\"\tB\tB1\t2\t9\n",
            "A~5 B~9",
        ),
        ("SKU,Location,Stock Level,Available\nA,Default,5,3\n", "A@Default=5"),
    ] {
        assert_eq!(levels(text).as_deref(), Ok(expected), "{text}");
    }
}

#[test]
fn a_person_can_name_columns_and_sheets() {
    let text = Document::Text(b"Nr,\"Free, today\",Qty,Location\nA,3,9,shelf 4\n");
    let columns = Some("sku=nr,available=Free, today,location=");
    assert_eq!(
        levels_of(text, FileOptions { columns, ..FileOptions::default() }).as_deref(),
        Ok("A~3")
    );
    let sheet = |name: &str, csv: &str| Sheet { name: name.into(), csv: csv.into() };
    let sheets = [
        sheet("Notes", "hello\n"),
        sheet("May", "sku,qty\nA,1\n"),
        sheet("June", ",\nsku,qty\nA,x\n"),
    ];
    let read = |sheets, sheet| {
        levels_of(Document::Sheets(sheets), FileOptions { sheet, ..FileOptions::default() })
    };
    assert_eq!(read(sheets.split_last().unwrap().1, None).as_deref(), Ok("A=1"));
    assert!(read(&sheets, None).unwrap_err().contains("\"May\", \"June\" could each be meant"));
    assert!(read(&sheets, Some("june")).unwrap_err().starts_with("3: on_hand"));
    let dated = [sheet("May", "sku,qty\n2026-03-01,1\n")];
    assert!(read(&dated, None).unwrap_err().contains("is a date"));
}

#[test]
fn times_are_read_as_people_write_them() {
    let read = |text| Times::new(Some("+01:00")).read("at", text, &mut Reading::default());
    let expected = read("2026-12-20T13:30:00Z").unwrap();
    for text in [
        "2026-12-20 14:30",
        "2026/12/20 13:30:00 UTC",
        "20.12.2026 14:30",
        "20/12/26 15:30 +0200",
        "12/20/2026 2:30 PM",
        "Sun, 20 Dec 2026 13:30:00 GMT",
        "December 20th, 2026 at 2:30 p.m.",
        "46376.604167",
    ] {
        assert_eq!(read(text), Ok(expected), "{text}");
    }
    assert_eq!(read("20261220"), read("2026-12-19T23:00:00Z"));
    for text in ["monday", "31.02.2026", "2026-12-20 25:00", "2026-12-20 14:30 EST", "12"] {
        assert!(read(text).unwrap_err().ends_with("write 2026-12-20T14:30:00+01:00"), "{text}");
    }
}

#[test]
fn a_guarded_name_comes_back_as_it_was() {
    for name in [
        "=6*7",
        "007",
        "1E5",
        "1-2",
        "MAR-01",
        "4006381333931",
        "4.4E+13",
        "'x",
        "MUG ",
        "@a",
        "TRUE",
    ] {
        let cell = guarded(name);
        assert_eq!(unguarded(&cell), Some(name));
        assert_eq!(levels(format!("sku,on_hand\n{cell},1\n")), Ok(format!("{name}=1")));
    }
    for name in ["MUG-01", "123", "MAY", "A'"] {
        assert_eq!((guarded(name).as_ref(), unguarded(name)), (name, None));
    }
}

#[test]
fn receipts_and_mappings_have_their_own_columns() {
    let (options, mut reading) = (FileOptions::default(), Reading::default());
    let text = Document::Text(b"SKU;Qty;Received\nA;24;20\nB;5;\nTotal;29;20\n");
    let rows = receipt::read(text, options, "PO-1", &mut reading).unwrap();
    let rows: Vec<_> =
        rows.iter().map(|row| (row.sku.as_str(), row.expected, row.arrived)).collect();
    assert_eq!(rows, [("A", Some(24), Some(20)), ("B", Some(5), None)]);

    let mut ids = |text: &str| {
        let rows =
            listings::read(Document::Text(text.as_bytes()), options, Some("shop"), &mut reading);
        rows.unwrap()
            .iter()
            .map(|row| format!("{} {} {:?}", row.sku, row.spec.id, row.spec.settings))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        ids("SKU,ID,Variant Id,location,Title\nA,44012345678901.0,7,2,Mug\nB,4.40123E+13,,,\n"),
        [r#"A 44012345678901 {"location_id": "2", "variant_id": "7"}"#]
    );
    assert_eq!(
        ids("ID,Type,SKU,In stock?,Stock,Parent\n1,variable,TEE,1,,\n2,variation,TEE-M,1,4,TEE\n"),
        [r#"TEE-M 2 {"parent_id": "1"}"#]
    );
    assert_eq!(reading.errors.iter().map(|fault| fault.line).collect::<Vec<_>>(), [3]);
}

// A SKU that ends with a number would lose it as a quantity, and a price beside the quantity would be counted.
#[test]
fn a_typed_list_is_read_as_it_is_meant() {
    let is_code = |code: &str| ["MUG", "TEE 42", "A,B"].contains(&code);
    for (line, read) in [
        ("MUG", Ok("MUG=1")),
        (" MUG  24 ", Ok("MUG=24")),
        ("MUG; 1,250", Ok("MUG=1250")),
        ("MUG\t1 250 pcs", Ok("MUG=1250")),
        ("TEE 42", Ok("TEE 42=1")),
        ("TEE 42 3", Ok("TEE 42=3")),
        ("A,B,2", Ok("A,B=2")),
        ("NEW ONE 5", Ok("NEW ONE=5")),
        ("MUG\t", Err("no quantity")),
        ("MUG\t5\t100", Err("more than a code")),
        ("MUG,5,100", Err("more than a code")),
        ("MUG -3", Err("between 0")),
        ("MUG 2.5", Err("not a whole number")),
    ] {
        let mut reading = Reading::default();
        let lines = stockraft_sheets::list::read(line.as_bytes(), &is_code, &mut reading).unwrap();
        let found: Vec<String> =
            lines.iter().map(|line| format!("{}={}", line.code, line.units)).collect();
        let fault = reading.errors.pop().map(|fault| fault.reason).unwrap_or_default();
        match read {
            Ok(read) => assert_eq!(found, [read], "{line:?}: {fault}"),
            Err(reason) => {
                assert!(found.is_empty() && fault.contains(reason), "{line:?}: {found:?} {fault}");
            }
        }
    }
}
