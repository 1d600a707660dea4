//! Rules for the URLs of a config file.

use std::net::IpAddr;

/// Checks the URL of an API: https, or http on loopback, without a query. The error does not contain the URL, which may
/// hold a password.
pub fn check_base_url(url: &str) -> Result<(), String> {
    let uri: hyper::Uri = url.parse().map_err(|_| "this is no URL")?;
    if url.contains(['?', '#']) {
        return Err("the URL of an API has neither a query nor a fragment".into());
    }
    let host = uri.host().ok_or("this URL names no host")?;
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    let loopback = host == "localhost" || address.is_ok_and(|address| address.is_loopback());
    match uri.scheme_str() {
        Some("https") => Ok(()),
        Some("http") if loopback => Ok(()),
        _ => Err("must begin with https:// (http:// on loopback only)".into()),
    }
}

/// Returns true if a URL contains the IP address of a private network, where no marketplace can be. Loopback does not
/// count.
#[must_use]
pub(crate) fn is_private(url: &str) -> bool {
    let uri: Option<hyper::Uri> = url.parse().ok();
    let host = uri.as_ref().and_then(hyper::Uri::host).unwrap_or_default();
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    let Ok(address) = address.map(|address| address.to_canonical()) else { return false };
    match address {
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
