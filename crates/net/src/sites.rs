//! Distinguishes the requests of other sites' pages from those of programs and local pages. A browser
//! reaches every port on loopback, also through an operator's tunnel. Nothing here authenticates a caller.

use std::net::IpAddr;

use tungstenite::http::{HeaderMap, Method};

use crate::ws::Origins;

/// The entry of [`Origins::Only`] that stands for all pages of the browser's own machine.
pub const LOCAL_PAGES: &str = "local pages";

/// Top-level names under which no site can be registered.
const PRIVATE_SUFFIXES: [&str; 4] = ["localhost", "local", "internal", "svc"];

/// Returns whether a page is on loopback, or is part of an installed app. `null` is neither, because every
/// site can have that origin in a frame.
pub(crate) fn is_local_page(origin: &str) -> bool {
    match origin.split_once("://") {
        Some(("http" | "https", authority)) => {
            let name = name_of(authority);
            name.rsplit('.').next() == Some("localhost")
                || name.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
        }
        Some(_) => true,
        None => false,
    }
}

/// Returns the request's host name if another site could own it and point it at this port (DNS rebinding). To
/// its page the port is then the same origin, so a GET has no `Origin` and its response is readable.
pub fn rebindable_host(headers: &HeaderMap) -> Option<&str> {
    let name = name_of(headers.get("Host")?.to_str().ok()?);
    let (_, suffix) = name.rsplit_once('.')?;
    let is_private = PRIVATE_SUFFIXES.iter().any(|private| private.eq_ignore_ascii_case(suffix));
    (!is_private && name.parse::<IpAddr>().is_err()).then_some(name)
}

/// Checks an HTTP request against the allowed pages. A browser omits `Origin` only with GET and HEAD, so other
/// requests without it, such as webhooks, may have any host.
pub fn admits(origins: &Origins, method: &Method, headers: &HeaderMap) -> bool {
    let Origins::Only(list) = origins else { return true };
    if headers.contains_key("Origin") || (method != Method::GET && method != Method::HEAD) {
        return origins.admit(headers).is_ok();
    }

    let mut listed = list.iter().filter_map(|origin| Some(name_of(origin.split_once("://")?.1)));
    rebindable_host(headers).is_none_or(|host| listed.any(|name| name.eq_ignore_ascii_case(host)))
}

/// Removes the port, and the brackets of an IPv6 address.
fn name_of(authority: &str) -> &str {
    match authority.strip_prefix('[') {
        Some(rest) => rest.split_once(']').map_or(rest, |(address, _)| address),
        None => authority.split_once(':').map_or(authority, |(name, _)| name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_and_listed_pages_are_admitted() {
        let origins = Origins::Only([LOCAL_PAGES.to_owned(), "https://game.example".to_owned()].into());
        for (method, host, origin, is_admitted) in [
            (Method::POST, "127.0.0.1:7", Some("http://localhost:5173"), true),
            (Method::POST, "127.0.0.1:7", Some("http://[::1]"), true),
            (Method::POST, "127.0.0.1:7", Some("capacitor://localhost"), true),
            (Method::POST, "127.0.0.1:7", Some("https://game.example"), true),
            (Method::POST, "hooks.example", None, true),
            (Method::GET, "Game.example:443", None, true),
            (Method::GET, "10.0.0.5:7", None, true),
            (Method::GET, "[::ffff:10.0.0.5]:7", None, true),
            (Method::GET, "game-1:7", None, true),
            (Method::GET, "game-1.prod.svc.cluster.local:7", None, true),
            (Method::POST, "127.0.0.1:7", Some("https://other.example"), false),
            (Method::POST, "127.0.0.1:7", Some("http://localhost.other.example"), false),
            (Method::POST, "127.0.0.1:7", Some("http://192.0.2.1"), false),
            (Method::POST, "127.0.0.1:7", Some("null"), false),
            (Method::POST, "other.example:7", Some("http://other.example:7"), false),
            (Method::GET, "other.example:7", None, false),
            (Method::HEAD, "other.example.", None, false),
            (Method::GET, "127.0.0.1.other.example", None, false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("Host", host.parse().unwrap());
            if let Some(origin) = origin {
                headers.insert("Origin", origin.parse().unwrap());
            }
            assert_eq!(admits(&origins, &method, &headers), is_admitted, "{method} {host} {origin:?}");
        }
    }
}
