//! The `[control.http]` section.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use axum::http::{HeaderMap, Uri};
use node::config::{BadSetting, NodeConfig, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::url_path::is_valid_segment;

const CONNECTIONS_LIMIT: usize = 1_000_000;
const TIMEOUT_MAX: Duration = Duration::from_secs(3_600);

/// The port of the API and the console.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct HttpConfig {
    /// Address of the API and the console, in plain HTTP. Any address other than loopback needs `behind_proxy`.
    pub listen: SocketAddr,
    /// Confirms that operators reach this port only through a load balancer or proxy that ends TLS.
    pub behind_proxy: bool,
    /// The URL that operators open, such as `https://gm.example.com` or `https://example.com/gm`. Set-up links begin
    /// with it. Empty: the listen address.
    pub public_url: String,
    /// Addresses or networks, such as `10.0.0.0/8`, whose `X-Forwarded-For` header gives the client's address
    /// for login limits and the audit log.
    pub trusted_proxies: Vec<String>,
    /// Connections at once. More wait in the kernel's queue. A quarter of them may stream task events.
    pub connections_max: usize,
    /// How long a connection may take to send its next request's headers. It should exceed the load balancer's
    /// idle timeout.
    pub header_timeout: Time,
    /// How long a request's body may take, and how long a client may leave a response unread.
    pub body_timeout: Time,
    /// The ops addresses of the service managers, as HOST:PORT. They are in no node list, so the console shows their
    /// Raft state only if they are given here.
    pub service_manager_ops: Vec<String>,
}

impl Default for HttpConfig {
    fn default() -> Self {
        Self {
            listen: (Ipv4Addr::LOCALHOST, 7751).into(),
            behind_proxy: false,
            public_url: String::new(),
            trusted_proxies: Vec::new(),
            connections_max: 1_024,
            header_timeout: Time::secs(75),
            body_timeout: Time::secs(30),
            service_manager_ops: Vec::new(),
        }
    }
}

impl HttpConfig {
    /// # Errors
    ///
    /// Returns the first invalid setting.
    pub fn check(&self) -> Result<(), BadSetting> {
        let bad = |key, why: String| Err(BadSetting::new("control.http", key, why));
        if !self.listen.ip().to_canonical().is_loopback() && !self.behind_proxy {
            let why = "is not a loopback address, and this port has no TLS; put a proxy that ends TLS in front of \
                       it, and set control.http.behind_proxy = true";
            return bad("listen", format!("{} {why}", self.listen.ip()));
        }
        if !self.public_url.is_empty() && self.public_origin().is_none() {
            return bad(
                "public_url",
                "expected a URL such as https://gm.example.com or https://example.com/gm, with only letters, digits, \
                 '.', '_' and '-' in the parts of its path".to_owned(),
            );
        }
        if let Some(text) = self.trusted_proxies.iter().find(|text| parse_network(text).is_none()) {
            let why = format!("{text:?} is not a network; expected one such as 10.0.0.0/8 or 192.0.2.7");
            return bad("trusted_proxies", why);
        }
        for address in &self.service_manager_ops {
            let one = NodeConfig { service_manager: vec![address.clone()], ..NodeConfig::default() };
            node::startup::service_managers(&one)
                .or_else(|unusable| bad("service_manager_ops", unusable.why))?;
        }
        if !(1..=CONNECTIONS_LIMIT).contains(&self.connections_max) {
            return bad("connections_max", format!("must be between 1 and {CONNECTIONS_LIMIT}"));
        }
        for (key, time) in [("header_timeout", self.header_timeout), ("body_timeout", self.body_timeout)] {
            if time.0.is_zero() || time.0 > TIMEOUT_MAX {
                return bad(key, "must be greater than 0s and at most 1h".to_owned());
            }
        }
        Ok(())
    }

    /// Returns the settings that work, but weaken the port's protection.
    pub fn warnings(&self) -> Vec<String> {
        let is_plain = !self.public_url.is_empty() && !self.is_https();
        let no_tls = "control.http.public_url is not an https URL, so passwords and cookies travel in plaintext; \
                      set it to the proxy's URL";
        let one_address = "control.http.trusted_proxies is empty, so all operators share the proxy's address and \
                           its login limit; list the proxy";
        let found = [(is_plain, no_tls), (self.trusted_proxies.is_empty(), one_address)].into_iter();
        found.filter(|(applies, _)| self.behind_proxy && *applies).map(|(_, text)| text.to_owned()).collect()
    }

    pub(crate) fn is_https(&self) -> bool {
        self.public_origin().is_some_and(|origin| origin.starts_with("https:"))
    }

    /// Returns the public URL as a browser sends it in `Origin`.
    fn public_origin(&self) -> Option<String> {
        let url: Uri = self.public_url.to_ascii_lowercase().parse().ok()?;
        let (scheme, host) = (url.scheme_str()?, url.authority()?.as_str());
        let default_port =
            [("http", ":80"), ("https", ":443")].into_iter().find(|(name, _)| *name == scheme)?.1;
        let is_plain = |part: &str| !part.is_empty() && is_valid_segment(part);
        let is_bare =
            self.path_prefix().split('/').skip(1).all(is_plain) && !self.public_url.contains(['@', '?', '#']);
        is_bare.then(|| format!("{scheme}://{}", host.strip_suffix(default_port).unwrap_or(host)))
    }

    /// Returns the path of the public URL without a trailing slash, such as `/gm`.
    pub(crate) fn path_prefix(&self) -> &str {
        let path = self.public_url.match_indices('/').nth(2).map_or("", |(at, _)| &self.public_url[at..]);
        path.trim_end_matches('/')
    }

    pub(crate) fn origin(&self, mut bound: SocketAddr) -> String {
        if bound.ip().is_unspecified() {
            bound.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        self.public_origin().unwrap_or_else(|| format!("http://{bound}"))
    }

    /// Returns the nearest address that is not a trusted proxy. A client can forge those before it.
    pub(crate) fn client_address(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        let is_trusted = |address: IpAddr| {
            let mut networks = self.trusted_proxies.iter().filter_map(|text| parse_network(text));
            networks.any(|(network, prefix)| (network ^ bits(address)).leading_zeros() >= prefix)
        };
        let lines = headers.get_all("x-forwarded-for").iter().rev();
        let mut hops = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
        let mut client = peer;
        while is_trusted(client)
            && let Some(earlier) = hops.next().and_then(parse_hop)
        {
            client = earlier;
        }
        client.to_canonical()
    }
}

/// Parses an entry of `X-Forwarded-For`. Some proxies add the client's port, or brackets around an IPv6 address.
fn parse_hop(hop: &[u8]) -> Option<IpAddr> {
    let hop = str::from_utf8(hop).ok()?.trim();
    let address = |text: &str| text.trim_matches(['[', ']']).split('%').next()?.parse().ok();
    address(hop).or_else(|| address(hop.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok())?.0))
}

/// Returns the address and the prefix length, both in IPv6 form.
fn parse_network(text: &str) -> Option<(u128, u32)> {
    let (address, prefix) =
        text.split_once('/').map_or((text, None), |(address, bits)| (address, Some(bits)));
    let address: IpAddr = address.parse().ok()?;
    let width: u32 = if address.is_ipv4() { 32 } else { 128 };
    let host_bits = width.checked_sub(prefix.map_or(Ok(width), str::parse).ok()?)?;
    Some((bits(address), 128 - host_bits))
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: BI-107.
    #[test]
    fn port_is_loopback_unless_confirmed() {
        assert!(HttpConfig::default().listen.ip().is_loopback());
        let open = HttpConfig { listen: "0.0.0.0:7751".parse().unwrap(), ..HttpConfig::default() };
        assert!(open.check().unwrap_err().why.contains("behind_proxy"));
        let confirmed = HttpConfig { behind_proxy: true, ..open };
        assert_eq!((confirmed.check().is_ok(), confirmed.warnings().len()), (true, 1));
    }

    #[test]
    fn public_url_becomes_an_origin() {
        let origin =
            |url: &str| HttpConfig { public_url: url.into(), ..HttpConfig::default() }.public_origin();
        assert_eq!(origin("https://GM.example.com:443/").unwrap(), "https://gm.example.com");
        assert_eq!(origin("http://gm.example.com:8080").unwrap(), "http://gm.example.com:8080");
        for url in [
            "gm.example.com",
            "ftp://gm",
            "https://gm/a;b",
            "https://gm/../a",
            "https://gm//a",
            "https://ann@gm",
            "https://gm?x",
        ] {
            assert_eq!(origin(url), None, "{url}");
        }
    }

    #[test]
    fn forwarded_address_needs_a_trusted_peer() {
        let config = HttpConfig { trusted_proxies: vec!["10.0.0.0/8".into()], ..HttpConfig::default() };
        for (peer, header, client) in [
            ("192.0.2.1", "192.0.2.9", "192.0.2.1"),
            ("10.0.0.1", "192.0.2.8, 192.0.2.9, 10.1.1.1", "192.0.2.9"),
            ("::ffff:10.0.0.1", "192.0.2.9", "192.0.2.9"),
            ("10.0.0.1", "玩家, 192.0.2.9:50123, 10.1.1.1:80", "192.0.2.9"),
            ("10.0.0.1", "[2001:db8::7]:443", "2001:db8::7"),
            ("10.0.0.1", "[2001:db8::7]", "2001:db8::7"),
            ("10.0.0.1", "2001:db8::7:443", "2001:db8::7:443"),
            ("10.0.0.1", "192.0.2.9:x", "10.0.0.1"),
            ("10.0.0.1", "192.0.2.9, unknown", "10.0.0.1"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", header.as_bytes().try_into().unwrap());
            assert_eq!(config.client_address(peer.parse().unwrap(), &headers).to_string(), client);
        }
        assert_eq!(parse_network("10.0.0.0/33"), None);
    }
}
