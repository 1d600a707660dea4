//! Fetches the file of a feed by HTTP.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{AUTHORIZATION, HeaderName, LAST_MODIFIED, LOCATION};
use hyper::{Request, StatusCode, Uri};
use percent_encoding::percent_decode_str;

use runtime::http::{Https, root};
use runtime::reach::Reach;

const REDIRECTS_MAX: usize = 5;

/// A URL without its user, path and query.
#[must_use]
pub fn shown(url: &str) -> String {
    let uri: Uri = url.parse().unwrap_or_default();
    let host = uri
        .authority()
        .and_then(|authority| authority.as_str().rsplit('@').next())
        .unwrap_or_default();
    format!("{}://{host}/…", uri.scheme_str().unwrap_or_default())
}

/// The request for a URL, with its user and password as a header.
pub fn request(url: &str) -> Result<Request<Full<Bytes>>, String> {
    let wrong = || "url: write https://host/path, with %20 for a space".to_string();
    let uri: Uri = url.parse().map_err(|_| wrong())?;
    let scheme =
        uri.scheme_str().filter(|scheme| matches!(*scheme, "http" | "https")).ok_or_else(wrong)?;
    let authority = uri.authority().ok_or_else(wrong)?.as_str();
    let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    // A slash in a password ends the authority, and its first part would be shown as the port.
    if uri.port().is_none() && Some(host.trim_end_matches(':')) != uri.host() {
        return Err(wrong());
    }
    let path = uri.path_and_query().map_or("/", |path| path.as_str());
    let mut request = Request::get(format!("{scheme}://{host}{path}"));
    if !user.is_empty() {
        let user: Vec<u8> = percent_decode_str(user).collect();
        request = request.header(AUTHORIZATION, format!("Basic {}", STANDARD.encode(user)));
    }
    request.body(Full::default()).map_err(|_| wrong())
}

/// Returns true if a redirect stays at the server that a person has named, or only turns on TLS there.
fn is_same_server(named: &Uri, next: &Uri) -> bool {
    let port = |uri: &Uri| {
        uri.port_u16().unwrap_or(if uri.scheme_str() == Some("http") { 80 } else { 443 })
    };
    named.host() == next.host()
        && (port(named) == port(next) || (port(named), port(next)) == (80, 443))
}

/// Requests a file, and follows redirects to other servers within `redirects`. Returns its body, and its `Last-Modified` in
/// milliseconds.
pub async fn get(mut url: String, redirects: Reach) -> Result<(Incoming, Option<u64>), String> {
    let named = request(&url)?.uri().clone();
    for _ in 0..=REDIRECTS_MAX {
        let request = request(&url)?;
        let reach = if is_same_server(&named, request.uri()) { Reach::Anywhere } else { redirects };
        let response = Https::request_within(reach, request).await.map_err(|error| match reach {
            Reach::Anywhere => root(&error),
            Reach::Public => format!(
                "it redirects to {}: {}. If that is your own server, set up the feed again with --private-redirects",
                shown(&url),
                root(&error)
            ),
        })?;
        let (head, body) = response.into_parts();
        let header =
            |name: HeaderName| head.headers.get(name).and_then(|value| value.to_str().ok());
        if let Some(next) = header(LOCATION)
            && head.status.is_redirection()
        {
            let origin: Vec<&str> = url.splitn(4, '/').take(3).collect();
            let next = if next.starts_with('/') { origin.join("/") + next } else { next.into() };
            if url.starts_with("https:") && !next.starts_with("https:") {
                return Err("it redirects to an address without TLS".into());
            }
            url = next;
        } else if head.status == StatusCode::OK {
            let changed =
                header(LAST_MODIFIED).and_then(|text| jiff::fmt::rfc2822::parse(text).ok());
            let changed =
                changed.and_then(|time| u64::try_from(time.timestamp().as_millisecond()).ok());
            return Ok((body, changed));
        } else {
            return Err(format!("its server responds with {}", head.status));
        }
    }
    Err(format!("it redirects more than {REDIRECTS_MAX} times"))
}
