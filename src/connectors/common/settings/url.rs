//! Rules for the URLs of a config file.

use std::cell::RefCell;
use std::net::IpAddr;

use parking_lot::RwLock;

/// The hosts of `outgoing.plain_http` in the config that this process runs with. They hold for connected channels too.
static INNER_HOSTS: RwLock<Vec<String>> = RwLock::new(Vec::new());

thread_local! {
    /// The hosts of `outgoing.plain_http` in a config that this thread is checking, and that may never be used.
    static CHECKED_HOSTS: RefCell<Option<Vec<String>>> = const { RefCell::new(None) };
}

/// Allows plain HTTP to these hosts from now on, and to no others beyond loopback.
pub fn allow_plain_http(hosts: &[String]) {
    *INNER_HOSTS.write() = hosts.to_vec();
}

/// Runs checks as if plain HTTP were allowed to these hosts.
pub fn with_plain_http(hosts: Vec<String>, checks: impl FnOnce()) {
    CHECKED_HOSTS.set(Some(hosts));
    checks();
    CHECKED_HOSTS.set(None);
}

fn bare(host: &str) -> &str {
    host.trim_start_matches('[').trim_end_matches(']')
}

fn is_inner(host: &str) -> bool {
    let names = |hosts: &Vec<String>| {
        hosts.iter().any(|inner| bare(inner).eq_ignore_ascii_case(bare(host)))
    };
    let checked = CHECKED_HOSTS.with_borrow(|hosts| hosts.as_ref().map(names));
    checked.unwrap_or_else(|| names(&INNER_HOSTS.read()))
}

/// Returns true for a DNS name or an IP address, without a port.
#[must_use]
pub fn is_host(text: &str) -> bool {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_');
    bare(text).parse::<IpAddr>().is_ok()
        || text.split('.').all(|label| !label.is_empty() && label.chars().all(is_plain))
}

/// Returns true for a DNS name that a certificate can carry.
#[must_use]
pub fn is_domain(text: &str) -> bool {
    is_host(text) && text.is_ascii() && bare(text).parse::<IpAddr>().is_err()
}

/// Returns true if a URL leads to this machine.
#[must_use]
pub fn is_on_loopback(url: &str) -> bool {
    let uri: hyper::Uri = url.parse().unwrap_or_default();
    is_loopback(uri.host().unwrap_or_default())
}

/// Returns true if a host is this machine.
#[must_use]
pub fn is_loopback(host: &str) -> bool {
    host == "localhost" || bare(host).parse().is_ok_and(|address: IpAddr| address.is_loopback())
}

/// Checks the URL of an API: https, or http on loopback or to a host of `outgoing.plain_http`, without a query. The error
/// does not contain the URL, which may hold a password.
pub fn check_base_url(url: &str) -> Result<(), String> {
    let uri: hyper::Uri = url.parse().map_err(|_| "this is no URL")?;
    if url.contains(['?', '#']) {
        return Err("the URL of an API has neither a query nor a fragment".into());
    }
    let host = uri.host().ok_or("this URL names no host")?;
    match uri.scheme_str() {
        Some("https") => Ok(()),
        Some("http") if is_on_loopback(url) || is_inner(host) => Ok(()),
        _ => Err(
            "must begin with https:// (http:// on loopback, or for a host in outgoing.plain_http)"
                .into(),
        ),
    }
}

/// The one spelling of a base URL: a host in lower case, without the port of HTTPS and without a last slash.
#[must_use]
pub fn canonical_url(url: &str) -> String {
    let parts = url.trim_end_matches('/').splitn(4, '/').collect::<Vec<_>>();
    let [scheme, "", host, path @ ..] = parts.as_slice() else { return url.into() };
    let origin = format!("{scheme}//{host}").to_ascii_lowercase();
    let bare = origin.strip_suffix(":443").filter(|bare| bare.starts_with("https:"));
    [&[bare.unwrap_or(&origin)], path].concat().join("/")
}

/// Returns true if a URL contains the IP address of a private network, where no marketplace can be. Loopback and the
/// hosts of `outgoing.plain_http` do not count.
#[must_use]
pub(crate) fn is_private(url: &str) -> bool {
    let uri: Option<hyper::Uri> = url.parse().ok();
    let host = uri.as_ref().and_then(hyper::Uri::host).unwrap_or_default();
    let Some(address) = bare(host).parse::<IpAddr>().ok() else { return false };
    if is_inner(host) {
        return false;
    }
    match address.to_canonical() {
        IpAddr::V4(v4) => {
            let [first, second, ..] = v4.octets();
            let shared = first == 100 && (64..128).contains(&second);
            v4.is_private() || v4.is_link_local() || shared || first == 0
        }
        IpAddr::V6(v6) => v6.is_unique_local() || v6.is_unicast_link_local() || v6.is_unspecified(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // A mistyped or manipulated address would make a node call a service in its own network, such as a cloud's
    // metadata.
    #[test]
    fn no_marketplace_is_on_a_private_network() {
        for private in [
            "https://10.1.2.3/api",
            "https://192.168.0.9:8443",
            "https://172.20.0.1",
            "https://169.254.169.254",
            "https://100.64.0.1",
            "https://0.0.0.0",
            "https://[fd00::1]:8443",
            "https://[fe80::1]",
            "https://[::ffff:10.0.0.1]",
        ] {
            assert!(is_private(private), "{private}");
        }
        for public in
            ["https://a.example", "https://93.184.216.34", "http://127.0.0.1:1", "http://[::1]:1"]
        {
            assert!(!is_private(public), "{public}");
        }
    }
}
