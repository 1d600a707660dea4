//! Judges a jump of this machine's clock by the `Date` of responses.

use hyper::Response;
use hyper::header::DATE;
use hyper_util::client::legacy::connect::HttpInfo;
use jiff::fmt::rfc2822::DateTimeParser;

use crate::clock;

/// Confirms or disputes a jump of the clock, if there is one.
pub(super) fn compare<B>(response: &Response<B>) {
    let Err(jump) = clock::read() else { return };
    match time_elsewhere(response) {
        Some(time_ms) if jump.agrees_with(time_ms) => clock::confirm(jump.machine_ms),
        Some(_) => clock::dispute(),
        None => {}
    }
}

/// The time of a response, unless it comes from this machine's own address, and so from the same clock.
fn time_elsewhere<B>(response: &Response<B>) -> Option<u64> {
    let link = response.extensions().get::<HttpInfo>()?;
    let date = response.headers().get(DATE)?;
    if link.remote_addr().ip() == link.local_addr().ip() {
        return None;
    }
    let time = DateTimeParser::new().parse_timestamp(date.as_bytes()).ok()?;
    time.as_millisecond().try_into().ok()
}
