//! Turns the bytes of a file into text.

use std::borrow::Cow;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::{LineError, Reading, quoted};

/// Bytes by which UTF-16 without a mark is recognised.
const SAMPLE_BYTES: usize = 512;
/// Bytes by which a code page is recognised. The detector is slow.
const CODE_PAGE_SAMPLE_BYTES: usize = 64 << 10;
/// The first bytes of file types that hold no table, each with an error that names the fix.
const NON_TABLE_SIGNATURES: [(&[u8], &str); 4] = [
    (b"%PDF", "this is a PDF document; export the table as CSV or xlsx"),
    (b"\x1f\x8b", "this is a gzip archive; unpack it first"),
    (b"\x89PNG", "this is a picture; export the table as CSV or xlsx"),
    (b"\xff\xd8\xff", "this is a picture; export the table as CSV or xlsx"),
];

/// Returns true if the bytes begin as those of xlsx, xls and ods do, whatever the file is called.
#[must_use]
pub fn is_workbook(bytes: &[u8]) -> bool {
    bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0")
}

/// Decodes by the byte order mark, or by a label, or as the first that fits of UTF-16, UTF-8 and a code page.
pub(crate) fn decode<'a>(
    bytes: &'a [u8],
    label: Option<&str>,
    reading: &mut Reading,
) -> Result<Cow<'a, str>, LineError> {
    if let Some((_, reason)) =
        NON_TABLE_SIGNATURES.iter().find(|(begin, _)| bytes.starts_with(begin))
    {
        return Err(LineError::new(1, *reason));
    }
    let named = label.map(|label| {
        let reason =
            format!("encoding: {} is unknown; write windows-1250 or shift_jis", quoted(label));
        Encoding::for_label_no_replacement(label.as_bytes()).ok_or(LineError::new(1, reason))
    });
    let detected = Encoding::for_bom(bytes).map(|(marked, _)| marked).or(named.transpose()?);
    let encoding = detected.or_else(|| utf_16(bytes)).unwrap_or_else(|| {
        // A file with a damaged character, or of two sources, is still UTF-8: its other names must not be changed.
        // Only a whole run of non-ASCII bytes counts, because two letters of a Cyrillic code page can be valid UTF-8.
        let mut runs = bytes.split(u8::is_ascii).filter(|run| !run.is_empty());
        let is_utf_8 = str::from_utf8(bytes).is_ok() || runs.any(|run| str::from_utf8(run).is_ok());
        if is_utf_8 { UTF_8 } else { code_page(bytes, reading) }
    });
    Ok(encoding.decode_with_bom_removal(bytes).0)
}

/// Guesses the code page, and notes the guess for the preview.
fn code_page(bytes: &[u8], reading: &mut Reading) -> &'static Encoding {
    // Windows-1252 has its symbols below 0xC0. Alone, they can pass for Cyrillic letters.
    let has_letter = |line: &&[u8]| line.iter().any(|byte| *byte >= 0xC0);
    let lines = bytes.split_inclusive(|byte| b"\r\n".contains(byte)).filter(has_letter);
    let sample: Vec<u8> = lines.flatten().copied().take(CODE_PAGE_SAMPLE_BYTES).collect();
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, false);
    // Without the hint of a Western country, short French and Portuguese files often pass for Central European ones.
    let encoding = detector.guess(Some(b"de"), Utf8Detection::Deny);
    let name = encoding.name().replace("windows", "Windows");
    reading.assume(format!(
        "it is not UTF-8, and was read as {name}: if names look wrong, name its encoding"
    ));
    encoding
}

/// A header has Latin letters, which have a zero as every second byte in UTF-16.
fn utf_16(bytes: &[u8]) -> Option<&'static Encoding> {
    let sample = bytes.get(..SAMPLE_BYTES).unwrap_or(bytes);
    let zeros = |first| sample.iter().skip(first).step_by(2).filter(|byte| **byte == 0).count();
    let found = [(1, UTF_16LE), (0, UTF_16BE)].into_iter();
    found.filter(|(first, _)| zeros(*first) > sample.len() / 4).map(|(_, encoding)| encoding).next()
}
