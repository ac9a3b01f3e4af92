//! Addresses as people write them. Nothing here uses DNS.

use std::net::IpAddr;

/// Returns the socket address that a short form of a listen address stands for.
pub(super) fn listen(text: &str) -> Option<String> {
    let (host, port) = text.rsplit_once(':')?;
    let ip = match host.to_ascii_lowercase().as_str() {
        "" | "*" => "0.0.0.0",
        "localhost" => "127.0.0.1",
        _ => return None,
    };
    Some(format!("{ip}:{port}"))
}

/// Explains why `text` is not a listen address.
pub(super) fn why_not_listen(text: &str) -> String {
    let why = match text.parse::<u16>() {
        Ok(port) => format!("has no host; use localhost:{port} for this machine, or :{port} for all interfaces"),
        Err(_) => malformed(text).unwrap_or_else(|| {
            "has no IP address; use one of this machine's (IPv6 in brackets), localhost:PORT, or :PORT for all \
             interfaces"
                .to_owned()
        }),
    };
    format!("{text:?} {why}")
}

/// Returns a peer's `HOST:PORT` or `NODE=HOST:PORT` in its plain form. An empty host is this machine.
pub(super) fn peer(text: &str) -> String {
    if let Some((node, address)) = text.split_once('=') {
        return format!("{}={}", node.trim(), peer(address.trim()));
    }
    match text.rsplit_once(':') {
        Some(("", port)) => format!("127.0.0.1:{port}"),
        Some((host, port)) if host.eq_ignore_ascii_case("localhost") => format!("localhost:{port}"),
        _ => text.to_owned(),
    }
}

/// Explains why `text` can never be dialled, or returns `None` if it has the form `HOST:PORT`.
pub(crate) fn why_not_peer(text: &str) -> Option<String> {
    let why = malformed(text).or_else(|| match text.rsplit_once(':')? {
        (_, port) if port.parse() == Ok(0_u16) => Some("has port 0, which cannot be dialled".to_owned()),
        (host, _) if !is_host(host) => Some("has no valid host name or IP address".to_owned()),
        _ => None,
    })?;
    Some(format!("{text:?} {why}"))
}

/// Returns whether `text` is an IP address or could be a DNS name.
pub(crate) fn is_host(text: &str) -> bool {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    let is_name = text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    // An IPv6 address may have a zone.
    (is_name && !text.is_empty()) || bare.split('%').next().is_some_and(|ip| ip.parse::<IpAddr>().is_ok())
}

fn malformed(text: &str) -> Option<String> {
    if text.contains("://") {
        return Some("is a URL; use HOST:PORT without a scheme".to_owned());
    }
    match text.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')) {
        None => Some("has no port; use HOST:PORT".to_owned()),
        Some((_, port)) if port.parse::<u16>().is_err() => {
            Some(format!("has the port {port:?}, which is not a number up to 65535"))
        }
        Some(_) => None,
    }
}
