//! Keeps a request out of this machine's own network, if a stranger has chosen its URL.

use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use hyper::Uri;
use tokio::net::{TcpStream, lookup_host};

/// The addresses to which a client may connect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// All addresses.
    Anywhere,
    /// Only addresses of other machines on the internet.
    Public,
}

/// Returns true unless an address is loopback, private, link-local, shared, multicast or reserved.
#[must_use]
pub fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => !matches!(
            address.octets(),
            [0 | 10 | 127 | 224.., ..]
                | [100, 64..=127, ..]
                | [169, 254, ..]
                | [172, 16..=31, ..]
                | [192, 168, ..]
                | [192, 0, 0, _]
                | [198, 18 | 19, ..]
        ),
        IpAddr::V6(address) => match address.segments() {
            // NAT64 and 6to4 lead to the IPv4 address in them.
            [0x64, 0xff9b, 0, 0, 0, 0, high, low] | [0x2002, high, low, ..] => {
                is_public(Ipv4Addr::from(u32::from(high) << 16 | u32::from(low)).into())
            }
            [first, ..] => (0x2000..0x4000).contains(&first),
        },
    }
}

fn rejection() -> io::Error {
    io::Error::new(io::ErrorKind::PermissionDenied, "the address is in the node's own network")
}

/// Resolves the host of a URL. Fails with `PermissionDenied` if one of its addresses is not public.
pub(crate) async fn resolve(uri: &Uri) -> io::Result<Vec<SocketAddr>> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let port = uri.port_u16().unwrap_or(if uri.scheme_str() == Some("http") { 80 } else { 443 });
    let addresses: Vec<_> = lookup_host((host, port)).await?.collect();
    if addresses.iter().all(|address| is_public(address.ip())) {
        Ok(addresses)
    } else {
        Err(rejection())
    }
}

/// Connects to the very addresses that were checked: a second lookup could give others.
pub(crate) async fn connect(uri: &Uri) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(resolve(uri).await?.as_slice()).await?;
    // A connection to this machine's public address would pass by its firewall.
    if stream.local_addr()?.ip() == stream.peer_addr()?.ip() {
        Err(rejection())
    } else {
        Ok(stream)
    }
}
