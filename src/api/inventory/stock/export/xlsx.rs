//! Writes a table as an Excel workbook (ECMA-376), row by row. Libraries for that keep the sheet in memory or in a file.

use std::fmt::Write as _;
use std::io::{self, Write};

use zip::ZipWriter;
use zip::write::{SimpleFileOptions, StreamWriter};

use super::rows::Cell;

/// Rows of a sheet, with its header. Further ones go to the next sheet.
const ROWS_MAX: u32 = 1 << 20;
const HEAD: &str = r#"<?xml version="1.0" encoding="UTF-8" standalone="yes"?>"#;
const SCHEMAS: &str = "http://schemas.openxmlformats.org";
const TYPES: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml";
/// The second style is the format "text", so that a cell stays text when somebody edits it.
const STYLES: &str = concat!(
    r#"<fonts><font/></fonts><fills><fill><patternFill patternType="none"/></fill>"#,
    r#"<fill><patternFill patternType="gray125"/></fill></fills><borders><border/></borders>"#,
    r#"<cellStyleXfs><xf/></cellStyleXfs><cellXfs><xf/><xf numFmtId="49" applyNumberFormat="1"/></cellXfs>"#,
    r#"<cellStyles><cellStyle name="Normal" xfId="0" builtinId="0"/></cellStyles>"#,
);

pub(super) struct Workbook<W: Write> {
    zip: ZipWriter<StreamWriter<W>>,
    columns: &'static [&'static str],
    sheets: u32,
    rows: u32,
}

/// A text in XML. `_x0007_` stands for a character that XML cannot hold.
fn escaped(text: &str) -> String {
    let text = if text.starts_with('\'') { sheets::name::guarded(text) } else { text.into() };
    let mut xml = String::new();
    for character in text.replace("_x", "_x005F_x").chars() {
        match character {
            '&' => xml.push_str("&amp;"),
            '<' => xml.push_str("&lt;"),
            '>' => xml.push_str("&gt;"),
            '\0'..='\u{8}' | '\u{b}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => {
                let _ = write!(xml, "_x{:04X}_", u32::from(character));
            }
            _ => xml.push(character),
        }
    }
    xml
}

impl<W: Write> Workbook<W> {
    pub(super) fn new(out: W, columns: &'static [&'static str]) -> io::Result<Self> {
        let mut workbook = Self { zip: ZipWriter::new_stream(out), columns, sheets: 0, rows: 0 };
        workbook.begin_sheet()?;
        Ok(workbook)
    }

    fn part(&mut self, name: &str, xml: &str) -> io::Result<()> {
        self.zip.start_file(name, SimpleFileOptions::default())?;
        write!(self.zip, "{HEAD}{xml}")
    }

    fn begin_sheet(&mut self) -> io::Result<()> {
        (self.sheets, self.rows) = (self.sheets + 1, 0);
        let xml = format!(r#"<worksheet xmlns="{SCHEMAS}/spreadsheetml/2006/main"><sheetData>"#);
        self.part(&format!("xl/worksheets/sheet{}.xml", self.sheets), &xml)?;
        self.put(&self.columns.iter().copied().map(Cell::Own).collect::<Vec<_>>())
    }

    pub(super) fn put(&mut self, cells: &[Cell<'_>]) -> io::Result<()> {
        if self.rows == ROWS_MAX {
            self.zip.write_all(b"</sheetData></worksheet>")?;
            self.begin_sheet()?;
        }
        self.rows += 1;
        let row = self.rows;
        let mut xml = format!(r#"<row r="{row}">"#);
        for (column, cell) in ('A'..='Z').zip(cells) {
            // Writing to a String cannot fail.
            let _ = match *cell {
                Cell::Name("") | Cell::Own("") => Ok(()),
                Cell::Number(number) => write!(xml, r#"<c r="{column}{row}"><v>{number}</v></c>"#),
                Cell::Decimal(text) => write!(xml, r#"<c r="{column}{row}"><v>{text}</v></c>"#),
                Cell::Name(text) | Cell::Own(text) => write!(
                    xml,
                    r#"<c r="{column}{row}" s="1" t="inlineStr"><is><t xml:space="preserve">{}</t></is></c>"#,
                    escaped(text)
                ),
            };
        }
        self.zip.write_all((xml + "</row>").as_bytes())
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.zip.write_all(b"</sheetData></worksheet>")?;
        let numbers = 1..=self.sheets;
        let each = |part: &dyn Fn(u32) -> String| numbers.clone().map(part).collect::<String>();
        let office = format!("{SCHEMAS}/officeDocument/2006/relationships");
        let link = |id: &str, kind: &str, target: &str| {
            format!(r#"<Relationship Id="{id}" Type="{office}/{kind}" Target="{target}"/>"#)
        };
        let links = |all: String| {
            format!(
                r#"<Relationships xmlns="{SCHEMAS}/package/2006/relationships">{all}</Relationships>"#
            )
        };
        let typed = |name: &str, kind: &str| {
            format!(r#"<Override PartName="/xl/{name}.xml" ContentType="{TYPES}.{kind}+xml"/>"#)
        };
        let main = format!(r#"xmlns="{SCHEMAS}/spreadsheetml/2006/main""#);
        let sheets =
            each(&|n| format!(r#"<sheet name="stockraft {n}" sheetId="{n}" r:id="s{n}"/>"#));
        let workbook =
            format!(r#"<workbook {main} xmlns:r="{office}"><sheets>{sheets}</sheets></workbook>"#);
        self.part("xl/workbook.xml", &workbook)?;
        self.part("xl/styles.xml", &format!("<styleSheet {main}>{STYLES}</styleSheet>"))?;
        let sheets =
            each(&|n| link(&format!("s{n}"), "worksheet", &format!("worksheets/sheet{n}.xml")));
        self.part(
            "xl/_rels/workbook.xml.rels",
            &links(sheets + &link("styles", "styles", "styles.xml")),
        )?;
        self.part("_rels/.rels", &links(link("workbook", "officeDocument", "xl/workbook.xml")))?;
        let sheets = each(&|n| typed(&format!("worksheets/sheet{n}"), "worksheet"));
        let contents = format!(
            r#"<Types xmlns="{SCHEMAS}/package/2006/content-types"><Default Extension="rels" ContentType="application/vnd.openxmlformats-package.relationships+xml"/>{}{}{sheets}</Types>"#,
            typed("workbook", "sheet.main"),
            typed("styles", "styles")
        );
        self.part("[Content_Types].xml", &contents)?;
        Ok(self.zip.finish().map(drop)?)
    }
}
