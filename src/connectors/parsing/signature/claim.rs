//! Reads the claims of a request: its headers, signatures and timestamps. Lengths are checked before anything is
//! decoded, and any malformed value is a [`BadSignature`].

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderMap;

use super::BadSignature;

/// The greatest length of a header with a signature or timestamp.
const CLAIM_LEN_MAX: usize = 4096;

/// The most signatures in one header. Each is compared under each secret.
pub(super) const ENTRIES_MAX: usize = 32;

/// The tolerance for a sender's clock, in milliseconds, for schemes that specify five minutes.
pub(super) const TOLERANCE_MS: u64 = 300_000;

/// The value of a header that may have several names. If there are two different values, both are refused.
pub fn header<'a>(headers: &'a HeaderMap, names: &[&str]) -> Result<&'a [u8], BadSignature> {
    let mut values = names.iter().flat_map(|name| headers.get_all(*name));
    let value = values.next().ok_or(BadSignature)?.as_bytes();
    let all_equal = values.all(|other| other.as_bytes() == value);
    if all_equal && value.len() <= CLAIM_LEN_MAX { Ok(value) } else { Err(BadSignature) }
}

/// Like [`header`], but the value must be UTF-8 text.
pub(super) fn text<'a>(headers: &'a HeaderMap, names: &[&str]) -> Result<&'a str, BadSignature> {
    str::from_utf8(header(headers, names)?).map_err(|_| BadSignature)
}

/// Reads a code in standard base64 with padding. It must have 44 characters, so that the same bytes cannot be written
/// in another way.
pub fn base64_mac(text: &[u8]) -> Result<[u8; 32], BadSignature> {
    let decoded = if text.len() == 44 { STANDARD.decode(text).ok() } else { None };
    decoded.and_then(|bytes| bytes.try_into().ok()).ok_or(BadSignature)
}

/// Reads a code in lower-case hex with 64 characters.
pub(super) fn hex_mac(text: &[u8]) -> Result<[u8; 32], BadSignature> {
    if text.iter().any(u8::is_ascii_uppercase) {
        return Err(BadSignature);
    }
    hex::decode(text).ok().and_then(|bytes| bytes.try_into().ok()).ok_or(BadSignature)
}

/// Reads a whole number of at most `digits_max` digits, without a sign or spaces.
pub(super) fn number(text: &[u8], digits_max: usize) -> Result<u64, BadSignature> {
    let plain = text.len() <= digits_max && text.iter().all(u8::is_ascii_digit);
    let text = str::from_utf8(text).map_err(|_| BadSignature)?;
    if plain { text.parse().map_err(|_| BadSignature) } else { Err(BadSignature) }
}

/// Reads a Unix time in seconds with at most twelve digits, and returns milliseconds.
pub fn seconds(text: &[u8]) -> Result<u64, BadSignature> {
    number(text, 12).map(|seconds| seconds * 1000)
}

/// Checks that a time differs from now by at most the tolerance, in either direction.
pub fn fresh(now_ms: u64, at_ms: u64, tolerance_ms: u64) -> Result<(), BadSignature> {
    if now_ms.abs_diff(at_ms) <= tolerance_ms { Ok(()) } else { Err(BadSignature) }
}

/// Reads an id from a header. It must be printable, without spaces, and at most 256 bytes long.
pub(super) fn id<'a>(headers: &'a HeaderMap, name: &str) -> Result<&'a str, BadSignature> {
    let id = text(headers, &[name])?;
    let plain = !id.is_empty() && id.len() <= 256 && id.bytes().all(|c| c.is_ascii_graphic());
    if plain { Ok(id) } else { Err(BadSignature) }
}
