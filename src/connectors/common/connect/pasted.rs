//! Addresses of a merchant's own server, as people paste them.

use hyper::Uri;
use hyper::header::LOCATION;

use super::Examination;
use crate::api::{HttpResponse, quoted};

/// Returns true if an address names this machine.
pub(crate) fn is_loopback(address: &str) -> bool {
    let uri: Option<Uri> = address.parse().ok();
    runtime::http::is_loopback(uri.as_ref().and_then(Uri::host).unwrap_or_default())
}

/// The base URL of a site, from the address of one of its pages. `pages` are the parts of a path with which the site's own
/// paths begin. The host stays, and the scheme is https unless the host is this machine.
pub(crate) fn base_url(pasted: &str, pages: &[&str]) -> String {
    let pasted = pasted.trim().split(['?', '#']).next().unwrap_or_default();
    let (scheme, rest) = pasted.split_once("://").unwrap_or(("http", pasted));
    let mut parts = rest.split('/');
    let host = parts.next().unwrap_or_default();
    let is_plain = scheme.eq_ignore_ascii_case("http") && is_loopback(host);
    let path = parts.filter(|part| !part.is_empty()).take_while(|part| !pages.contains(part));
    let root = format!("{}://{host}", if is_plain { "http" } else { "https" });
    path.fold(root, |url, part| format!("{url}/{part}"))
}

impl Examination {
    /// Adds the fault for a redirect in place of the API. Returns false if the answer is none.
    pub(crate) fn redirected(&mut self, response: &HttpResponse, pages: &[&str]) -> bool {
        let target = response.headers.get(LOCATION).and_then(|target| target.to_str().ok());
        let Some(target) = target else { return false };
        if !response.status.is_redirection() {
            return false;
        }
        self.redirect = Some(base_url(target, pages));
        let target = quoted(target.split(['?', '#']).next().unwrap_or_default());
        let fix = if target.contains("login") || !target.contains("://") {
            "A login or a maintenance page stands before the API. Let calls of the API pass it"
                .into()
        } else {
            format!("If that is your site, set api.base_url to {}", base_url(&target, pages))
        };
        self.add_error(format!("the address redirects to {target}, and no key is sent there"), fix);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A key must never go to another host, or in clear text.
    #[test]
    fn a_pasted_address_keeps_its_host() {
        for (pasted, base) in [
            (" shop.example/ ", "https://shop.example"),
            ("http://shop.example/de/wp-admin/admin.php?page=a#b", "https://shop.example/de"),
            ("wp-admin/wp-admins", "https://wp-admin/wp-admins"),
            ("127.0.0.1:81/wp-admin", "http://127.0.0.1:81"),
            ("https://[::1]:81", "https://[::1]:81"),
            ("http://localhost.example?next=http://localhost", "https://localhost.example"),
        ] {
            assert_eq!(base_url(pasted, &["wp-admin"]), base);
        }
    }
}
