//! Files of stock, receipts and listings, and lists that were typed.

use sheets::layout::FileKind;
use sheets::stock::StockRows;
use sheets::{Document, FileOptions, NAMED_MAX, Reading, Sheet, name};
use state::limits::QUANTITY_MAX;

pub(crate) fn any(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    // Escaping a name for a spreadsheet cell must be reversible.
    let cell = name::guarded(&text);
    assert!(cell == text || name::unguarded(&cell) == Some(&text), "{text:?}");
    let sheet = [Sheet { name: "one".into(), csv: text.to_string() }];
    let named = FileOptions {
        columns: text.lines().last(),
        time_zone: text.lines().next(),
        ..FileOptions::default()
    };
    let is_location = |name: &str| name.contains('a');
    let text = Document::Text(input);
    let costs = [b"sku;cost;reorder_point\nMUG;", input].concat();
    let rows =
        sheets::skus::read(Document::Text(&costs), FileOptions::default(), &mut Reading::default());
    assert!(rows.iter().flatten().flat_map(|row| [row.cost, row.low_at]).flatten().all(|n| n >= 0));
    for (document, options) in [
        (text, FileOptions::default()),
        (text, named),
        (text, FileOptions { is_product_sheet: true, ..named }),
        (text, FileOptions { is_location: Some(&is_location), ..FileOptions::default() }),
        (Document::Sheets(&sheet), FileOptions::default()),
    ] {
        let mut reading = Reading::default();
        if let Ok(StockRows::Levels(levels)) = sheets::stock::read(document, options, &mut reading)
        {
            for row in &levels.rows {
                let is_export = reading.shop.is_some() || row.exported.is_some();
                let least = if is_export { -QUANTITY_MAX } else { 0 };
                assert!((least..=QUANTITY_MAX).contains(&row.units));
            }
            assert!(levels.rows.is_sorted_by_key(|row| row.line));
        }
        for row in sheets::receipt::read(document, options, "PO", &mut reading).unwrap_or_default()
        {
            assert!(
                row.expected
                    .or(row.arrived)
                    .is_some_and(|units| (0..=QUANTITY_MAX).contains(&units))
            );
        }
        let _ = sheets::products::read(document, options, &mut reading);
        let _ = sheets::listings::read(document, options, Some("shop"), &mut reading);
        assert!(reading.errors.len() <= NAMED_MAX);
        if let Ok(layout) = sheets::layout::read(document, options, FileKind::Stock) {
            assert!(layout.rows.iter().all(|row| row.len() == layout.headings.len()));
        }
    }
    let is_code = |code: &str| code.len() == 3;
    for line in sheets::list::read(input, &is_code, &mut Reading::default()).unwrap_or_default() {
        assert!((0..=QUANTITY_MAX).contains(&line.units));
    }
}
