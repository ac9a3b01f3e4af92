//! The client's address behind HTTP proxies, from `X-Forwarded-For` or `Forwarded` (RFC 7239).
//!
//! Each proxy appends the address of its peer, so only the right end of a list is trustworthy. Lists are
//! parsed from the right and never beyond the first untrusted address: the rest is the client's own text.

use std::net::{IpAddr, SocketAddr};

use tungstenite::http::HeaderMap;

/// The header that the trusted proxies write. A proxy passes the other one through from the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub enum Header {
    /// The one that is present. If both are and they disagree, one is forged, and neither is used.
    #[default]
    Either,
    XForwardedFor,
    Forwarded,
}

/// Returns the client's address in a request from a trusted proxy, with port 0 if the header has none.
pub(super) fn client(
    headers: &HeaderMap,
    header: Header,
    is_trusted: &dyn Fn(IpAddr) -> bool,
) -> Option<SocketAddr> {
    // The outer `None` is an absent header, and the inner one a header without a usable address.
    let walk = |name: &str, hop: fn(&str) -> Option<SocketAddr>| {
        let lines = headers.get_all(name).iter().map(|line| String::from_utf8_lossy(line.as_bytes()));
        let list = lines.collect::<Vec<_>>().join(",");
        let mut client = None;
        for address in split_from_right(&list, b',').map_while(hop) {
            client = Some(address);
            if !is_trusted(address.ip()) {
                break;
            }
        }
        headers.contains_key(name).then_some(client)
    };
    match (header, walk("x-forwarded-for", address), walk("forwarded", element)) {
        (Header::XForwardedFor, client, _) | (Header::Forwarded, _, client) => client?,
        (Header::Either, client, None) | (Header::Either, None, client) => client?,
        (Header::Either, Some(one), Some(other)) => {
            let (one, other) = (one?, other?);
            (one.ip() == other.ip()).then_some(one.max(other))
        }
    }
}

/// Splits at separators outside quotes, and yields the parts that are not empty, last first.
fn split_from_right(mut text: &str, separator: u8) -> impl Iterator<Item = &str> {
    let parts = std::iter::from_fn(move || {
        let (bytes, mut quoted) = (text.as_bytes(), false);
        let found = (0..bytes.len()).rev().find(|&at| {
            let backslashes = || bytes[..at].iter().rev().take_while(|&&byte| byte == b'\\').count();
            quoted ^= bytes[at] == b'"' && backslashes() % 2 == 0;
            bytes[at] == separator && !quoted
        });
        let (rest, part) = found.map_or(("", text), |at| (&text[..at], &text[at + 1..]));
        (!std::mem::replace(&mut text, rest).is_empty()).then_some(part.trim())
    });
    parts.filter(|part| !part.is_empty())
}

/// Returns the address in an element of `Forwarded`, such as `for=192.0.2.7;proto=https`.
fn element(text: &str) -> Option<SocketAddr> {
    let pairs = split_from_right(text, b';').filter_map(|pair| pair.split_once('='));
    let mut values = pairs.filter(|(name, _)| name.trim().eq_ignore_ascii_case("for"));
    let (_, value) = values.next()?;
    address(value.trim()).filter(|_| values.next().is_none())
}

/// Parses an address with optional quotes, brackets and port. `unknown` and obfuscated names yield `None`.
fn address(text: &str) -> Option<SocketAddr> {
    let text = text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).unwrap_or(text);
    let (host, port) = match text.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?,
        None if text.matches(':').count() == 1 => text.split_once(':')?,
        None => (text, ""),
    };
    let port = port.trim_start_matches(':').parse().unwrap_or(0);
    Some(SocketAddr::new(host.parse::<IpAddr>().ok()?.to_canonical(), port))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const XFF: &str = "x-forwarded-for";
    const RFC: &str = "forwarded";

    /// Trusts the proxies in 10.0.0.0/8.
    fn client_of(header: Header, lines: &[(&'static str, &str)]) -> String {
        let mut headers = HeaderMap::new();
        for (name, value) in lines {
            headers.append(*name, value.as_bytes().try_into().unwrap());
        }
        let is_trusted = |ip: IpAddr| ip.to_string().starts_with("10.");
        client(&headers, header, &is_trusted).map_or("none".into(), |address| address.to_string())
    }

    #[test]
    fn rightmost_untrusted_address_is_the_client() {
        let cases: [(&[_], _); 15] = [
            (&[], "none"),
            (&[(XFF, "192.0.2.7")], "192.0.2.7:0"),
            (&[(XFF, "198.51.100.1, 192.0.2.7:81,, 10.0.0.2")], "192.0.2.7:81"),
            (&[(XFF, "198.51.100.1"), (XFF, "192.0.2.7"), (XFF, "::ffff:10.0.0.2")], "192.0.2.7:0"),
            (&[(XFF, "10.0.0.3, 10.0.0.2")], "10.0.0.3:0"),
            (&[(XFF, "2001:db8::7")], "[2001:db8::7]:0"),
            (&[(XFF, "[2001:db8::7]:81")], "[2001:db8::7]:81"),
            (&[(XFF, "192.0.2.7, unknown, 10.0.0.2")], "10.0.0.2:0"),
            (&[(XFF, "192.0.2.7, unknown")], "none"),
            (&[(RFC, "for=198.51.100.1, proto=https;For=192.0.2.7;by=10.0.0.1")], "192.0.2.7:0"),
            (&[(RFC, "for=\"[2001:db8::7]:81\""), (RFC, "for=10.0.0.2")], "[2001:db8::7]:81"),
            (&[(RFC, "for=\"192.0.2.7:_hidden\"")], "192.0.2.7:0"),
            (&[(RFC, "for=192.0.2.7, proto=https")], "none"),
            (&[(RFC, r#"for=192.0.2.7;host="a\",for=198.51.100.1;b=\"""#)], "192.0.2.7:0"),
            (&[(RFC, "for=192.0.2.7;for=198.51.100.1")], "none"),
        ];
        for (lines, expected) in cases {
            assert_eq!(client_of(Header::Either, lines), expected, "{lines:?}");
        }
    }

    #[test]
    fn header_that_the_proxy_passes_through_is_not_used() {
        let both = [(XFF, "192.0.2.7"), (RFC, "for=198.51.100.1")];
        assert_eq!(client_of(Header::Either, &both), "none");
        assert_eq!(client_of(Header::XForwardedFor, &both), "192.0.2.7:0");
        assert_eq!(client_of(Header::Forwarded, &both), "198.51.100.1:0");
        assert_eq!(client_of(Header::Forwarded, &both[..1]), "none");
        assert_eq!(client_of(Header::Either, &[both[0], (RFC, "for=\"192.0.2.7:81\"")]), "192.0.2.7:81");
        assert_eq!(client_of(Header::Either, &[both[0], (RFC, "for=unknown")]), "none");
    }

    proptest! {
        #[test]
        fn text_of_the_client_cannot_change_the_result(forged in r#"[for=1."\\,; \[\]:é]{0,30}"#) {
            for (name, appended) in [(XFF, "192.0.2.7"), (RFC, "for=\"192.0.2.7\";proto=https")] {
                let line = format!("{forged}, {appended}");
                prop_assert_eq!(client_of(Header::Either, &[(name, &line)]), "192.0.2.7:0");
            }
        }
    }
}
