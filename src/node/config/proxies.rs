//! Reverse proxies, and the client's address behind them.

use std::net::{IpAddr, SocketAddr};

use hyper::HeaderMap;
use ipnet::IpNet;
use serde::Deserialize;

/// The networks whose `X-Forwarded-For` is believed.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub struct TrustedProxies(Vec<IpNet>);

impl TryFrom<Vec<String>> for TrustedProxies {
    type Error = &'static str;

    fn try_from(texts: Vec<String>) -> Result<Self, Self::Error> {
        let network = |text: &String| {
            let single = text.parse::<IpAddr>().map(|address| IpNet::from(address.to_canonical()));
            match single.or_else(|_| text.parse::<IpNet>()) {
                Ok(network) if network.prefix_len() > 0 => Ok(network),
                Ok(_) => Err("with /0, anybody could forge an address: list only your proxies"),
                Err(_) => Err("a proxy is an IP address or a network, such as 10.0.0.0/24"),
            }
        };
        texts.iter().map(network).collect::<Result<Vec<_>, _>>().map(Self)
    }
}

impl TrustedProxies {
    fn contains(&self, address: SocketAddr) -> bool {
        self.0.iter().any(|network| network.contains(&address.ip().to_canonical()))
    }

    /// The client of a request that came from `peer`. Its port is 0 if the proxy names none.
    ///
    /// Each proxy appends its own peer. So entries are read from the right, and those before the first untrusted one may be forged.
    #[must_use]
    pub fn client(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        let lines = headers.get_all("x-forwarded-for").into_iter().rev();
        let mut entries = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        let mut client = peer;
        while self.contains(client) {
            let Some(previous) = entries.next().and_then(parse_entry) else { break };
            client = previous;
        }
        client
    }
}

fn parse_entry(entry: &[u8]) -> Option<SocketAddr> {
    let text = str::from_utf8(entry).ok()?.trim();
    text.parse::<IpAddr>()
        .map(|address| SocketAddr::new(address, 0))
        .or_else(|_| text.parse::<SocketAddr>())
        .ok()
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderValue;

    use super::*;

    // A client could otherwise choose a new address for each guess.
    #[test]
    fn only_entries_of_trusted_proxies_count() {
        let proxies = TrustedProxies::try_from(vec!["10.0.0.0/24".to_owned()]).unwrap();
        for (peer, lines, client) in [
            ("192.0.2.1:1", "192.0.2.2", "192.0.2.1:1"),
            ("10.0.0.1:1", "192.0.2.2, 192.0.2.3", "192.0.2.3:0"),
            ("10.0.0.1:1", "192.0.2.2\n192.0.2.3:7, 10.0.0.2", "192.0.2.3:7"),
            ("[::ffff:10.0.0.1]:1", "é, 2001:db8::1", "[2001:db8::1]:0"),
            ("10.0.0.1:1", "192.0.2.2, unknown", "10.0.0.1:1"),
            ("10.0.0.1:1", "", "10.0.0.1:1"),
        ] {
            let mut headers = HeaderMap::new();
            for line in lines.lines() {
                headers
                    .append("x-forwarded-for", HeaderValue::from_bytes(line.as_bytes()).unwrap());
            }
            assert_eq!(proxies.client(peer.parse().unwrap(), &headers).to_string(), client);
        }
        for wrong in ["0.0.0.0/0", "proxy.example", "10.0.0.1:80"] {
            assert!(TrustedProxies::try_from(vec![wrong.to_owned()]).is_err(), "{wrong}");
        }
    }
}
