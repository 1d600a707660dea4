//! Compares the DNS records of a new node's domains with the addresses of this machine.
//!
//! A difference is only a warning: behind NAT, no interface has the public address.

use std::net::{IpAddr, UdpSocket};

use runtime::terminal::print_error;

/// Warns of each domain that may not lead to this machine.
pub(super) async fn check(domains: &[String]) {
    for domain in domains {
        let found = tokio::net::lookup_host(format!("{domain}:443")).await;
        let addresses: Vec<IpAddr> = found.into_iter().flatten().map(|found| found.ip()).collect();
        if let Some(problem) = problem(&addresses, |ip| UdpSocket::bind((ip, 0)).is_ok()) {
            print_error(&format!(
                "warning: {domain} {problem}. It gets no certificate until its port 443 leads here"
            ));
        }
    }
}

fn problem(addresses: &[IpAddr], is_own: impl Fn(IpAddr) -> bool) -> Option<String> {
    if addresses.is_empty() {
        return Some("has no DNS record".into());
    }
    let other = addresses.iter().find(|address| !is_own(**address))?;
    Some(format!("points to {other}, which is another machine unless this one is behind NAT"))
}

#[cfg(test)]
mod tests {
    use super::*;

    // The owner's link would open another server, or none, without an explanation.
    #[test]
    fn a_record_that_points_elsewhere_is_named() {
        let [own, other] = [1_u8, 2].map(|last| IpAddr::from([192, 0, 2, last]));
        let of = |addresses: &[IpAddr]| problem(addresses, |address| address == own);
        assert_eq!(of(&[own]), None);
        assert!(of(&[own, other]).unwrap().contains("points to 192.0.2.2"));
        assert!(of(&[]).unwrap().contains("no DNS record"));
    }
}
