//! Writes levels and movements in one of the formats.

use std::io::{self, Write as _};

use serde::Serialize;

use super::ExportChunks;
use super::xlsx::Workbook;
use schema::export::ExportFormat;
use schema::movements::MovementDetails;
use sheets::name::guarded;

#[derive(Clone, Copy)]
pub(super) enum Cell<'a> {
    /// A text that may come from a stranger.
    Name(&'a str),
    /// A text that this program has made.
    Own(&'a str),
    Number(i128),
    /// A number with decimals.
    Decimal(&'a str),
}

pub(super) enum RowWriter<'o> {
    Jsonl(&'o mut ExportChunks),
    Csv { writer: Box<csv::Writer<&'o mut ExportChunks>>, guards: bool },
    Xlsx(Box<Workbook<&'o mut ExportChunks>>),
}

impl<'o> RowWriter<'o> {
    /// Writes the header, so that a file without rows still has its columns.
    pub(super) fn new(
        format: ExportFormat,
        columns: &'static [&'static str],
        out: &'o mut ExportChunks,
    ) -> io::Result<Self> {
        Ok(match format {
            ExportFormat::Jsonl => Self::Jsonl(out),
            ExportFormat::Xlsx => Self::Xlsx(Box::new(Workbook::new(out, columns)?)),
            ExportFormat::Csv | ExportFormat::PlainCsv => {
                let mut builder = csv::WriterBuilder::new();
                let mut writer = builder.terminator(csv::Terminator::CRLF).from_writer(out);
                writer.write_record(columns)?;
                Self::Csv { writer: Box::new(writer), guards: matches!(format, ExportFormat::Csv) }
            }
        })
    }

    pub(super) fn put(&mut self, row: &impl Serialize, cells: &[Cell<'_>]) -> io::Result<()> {
        match self {
            Self::Jsonl(out) => {
                serde_json::to_writer(&mut **out, row)?;
                out.write_all(b"\n")
            }
            Self::Xlsx(workbook) => workbook.put(cells),
            Self::Csv { writer, guards } => {
                let texts = cells.iter().map(|cell| match *cell {
                    Cell::Name(text) if *guards => guarded(text).into_owned(),
                    Cell::Name(text) | Cell::Own(text) | Cell::Decimal(text) => text.into(),
                    Cell::Number(number) => number.to_string(),
                });
                Ok(writer.write_record(texts)?)
            }
        }
    }

    pub(super) fn put_movement(&mut self, row: &MovementDetails) -> io::Result<()> {
        use Cell::{Name, Number, Own};
        fn text(cell: Option<&String>) -> &str {
            cell.map_or("", String::as_str)
        }
        // A cell cannot hold an object, so the booker becomes a text.
        let booker = row.booked_by.as_ref().map(ToString::to_string);
        let cells = [
            Number(row.index.into()),
            Own(&row.time),
            Own(row.kind.name()),
            Name(&row.sku),
            Number(row.quantity.into()),
            Name(&row.location),
            Name(text(row.to_location.as_ref())),
            Name(text(row.channel.as_ref())),
            Name(&row.delivery),
            Name(text(row.reference.as_ref())),
            Name(text(row.reason.as_ref())),
            Own(text(row.occurred_at.as_ref())),
            Name(text(row.kit.as_ref())),
            Number(row.on_hand.into()),
            Number(row.available.into()),
            Own(&row.hash),
            Own(text(booker.as_ref())),
        ];
        self.put(row, &cells)
    }

    pub(super) fn finish(self) -> io::Result<()> {
        match self {
            Self::Jsonl(_) => Ok(()),
            Self::Csv { mut writer, .. } => writer.flush(),
            Self::Xlsx(workbook) => workbook.finish(),
        }
    }
}
