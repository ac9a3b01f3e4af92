//! Splits a database URL into its parts. The drivers interpret the parameters.
//!
//! The syntax is libpq's, which allows several hosts. A password may also contain unescaped `/`, `@`, `?`,
//! `#` and `%`, as generated passwords often do. No error quotes the password.

use std::net::IpAddr;

use node::config::mask_passwords;
use percent_encoding::percent_decode_str;

/// Maximum number of hosts in a URL.
const HOSTS_MAX: usize = 16;

/// A decoded URL. It is not `Debug`, because it holds the password.
pub(super) struct Url {
    pub user: Option<String>,
    pub password: Option<String>,
    pub hosts: Vec<Host>,
    pub database: Option<String>,
    /// The parameters that are not one of the fields above.
    pub parameters: Vec<Parameter>,
}

/// One server of a URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Host {
    /// A host name, an IP address, or the path of a Unix socket.
    pub name: String,
    pub port: u16,
    /// Used instead of resolving the name.
    pub address: Option<IpAddr>,
}

impl Host {
    pub fn is_socket(&self) -> bool {
        self.name.starts_with('/')
    }

    /// Returns whether a connection to it stays on this machine. Of names, only `localhost` counts, because any other may
    /// get another address.
    pub fn is_local(&self) -> bool {
        match self.address.or_else(|| self.name.parse().ok()) {
            Some(address) => address.to_canonical().is_loopback(),
            None => self.is_socket() || self.name.eq_ignore_ascii_case("localhost"),
        }
    }
}

/// One `name=value` of the query.
pub(super) struct Parameter {
    /// The name in lower case without `-` and `_`, since clients spell it in all these ways.
    pub key: String,
    pub value: String,
    /// The name as written, or `None` if it may be a part of the password.
    name: Option<String>,
}

impl Parameter {
    /// Returns the error text for this parameter.
    pub fn refused(&self, why: &str) -> String {
        match &self.name {
            Some(name) => format!("parameter `{name}` {why}"),
            None => {
                format!("a parameter {why}; if it is a part of the password, percent-encode the password")
            }
        }
    }

    pub fn unsupported(&self) -> String {
        self.refused("is not supported; remove it")
    }

    /// Returns the value in the same form as [`key`](Self::key).
    pub fn word(&self) -> String {
        normalized(&self.value)
    }

    pub fn flag(&self) -> Result<bool, String> {
        match self.word().as_str() {
            "true" | "1" | "on" | "yes" => Ok(true),
            "false" | "0" | "off" | "no" => Ok(false),
            _ => Err(self.refused("must be true or false")),
        }
    }

    pub fn number(&self) -> Result<u32, String> {
        self.value.parse().map_err(|_| self.refused("must be a whole number"))
    }
}

impl Url {
    /// Parses a URL whose hosts listen on `default_port` unless it names another.
    pub fn parse(text: &str, default_port: u16) -> Result<Self, String> {
        let (_, rest) = text.trim().split_once("://").ok_or("the URL has no scheme")?;
        let (head, query) = split_query(rest);
        let (login, location) = head.rsplit_once('@').unwrap_or(("", head));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let (hosts, database) = location.split_once('/').unwrap_or((location, ""));
        let mut hosts =
            parse_hosts(hosts).ok_or("a host or port is invalid; write HOST:PORT, or [IPV6]:PORT")?;
        let given = |text: &str| Some(decoded(text)).filter(|text| !text.is_empty());
        let (user, password, database) = (given(user), given(password), given(database));
        let mut url = Self { user, password, hosts: Vec::new(), database, parameters: Vec::new() };
        let (mut ports, mut addresses) = (Vec::new(), Vec::new());
        let masked = mask_passwords(text);
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let parameter = parse_parameter(pair, &masked)?;
            let list = parameter.value.split(',');
            match parameter.key.as_str() {
                "user" => url.user = Some(parameter.value),
                "password" => url.password = Some(parameter.value),
                "dbname" => url.database = Some(parameter.value),
                "host" => hosts.extend(list.map(|name| (name.to_owned(), None))),
                "socket" | "unixsocket" | "socketpath" => hosts = vec![(parameter.value, None)],
                "port" => {
                    let parsed: Result<_, _> = list.map(str::parse).collect();
                    ports = parsed.map_err(|_| parameter.refused("must be a port number"))?;
                }
                "hostaddr" => {
                    let parsed: Result<_, _> = list.map(str::parse).collect();
                    addresses = parsed.map_err(|_| parameter.refused("must be an IP address"))?;
                }
                _ => url.parameters.push(parameter),
            }
        }
        url.hosts = combine(hosts, &ports, &addresses, default_port)?;
        Ok(url)
    }
}

/// Splits at the `?` that begins the query, as opposed to one in the password.
fn split_query(rest: &str) -> (&str, &str) {
    let splits = rest.match_indices('?').map(|(at, _)| (&rest[..at], &rest[at + 1..]));
    let is_query = |(head, query): &(&str, &str)| {
        let location = head.rsplit('@').next().unwrap_or_default();
        let (hosts, has_path) =
            location.split_once('/').map_or((location, false), |(hosts, _)| (hosts, true));
        let name = query.split_once('=').map_or("", |(name, _)| name);
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphabetic() || "-_".contains(c));
        let usual = ["ssl", "user", "password", "host", "dbname", "options", "application_name"];
        let plausible = has_path || usual.iter().any(|start| name.starts_with(start));
        !query.contains('@') || is_name && plausible && parse_hosts(hosts).is_some()
    };
    splits.into_iter().find(is_query).unwrap_or((rest, ""))
}

fn parse_hosts(text: &str) -> Option<Vec<(String, Option<u16>)>> {
    let one = |host: &str| {
        let (name, port) = match host.strip_prefix('[') {
            Some(bracketed) => bracketed.split_once(']')?,
            None => host.split_at(host.find(':').unwrap_or(host.len())),
        };
        let port = match port {
            "" | ":" => None,
            port => Some(port.strip_prefix(':')?.parse().ok().filter(|port| *port > 0)?),
        };
        (!name.is_empty() && !name.contains(' ')).then(|| (decoded(name), port))
    };
    text.split(',').filter(|host| !host.is_empty()).map(one).collect()
}

fn parse_parameter(pair: &str, masked_url: &str) -> Result<Parameter, String> {
    let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
    let visible = masked_url.split(['?', '&']).skip(1).any(|pair| pair.split('=').next() == Some(name));
    let (key, value) = (normalized(&decoded(name)), decoded(value));
    let parameter = Parameter { key, value, name: visible.then(|| name.to_owned()) };
    if pair.contains('=') { Ok(parameter) } else { Err(parameter.refused("has no value")) }
}

/// Pairs the hosts with the lists of `port` and `hostaddr`.
fn combine(
    mut hosts: Vec<(String, Option<u16>)>,
    ports: &[u16],
    addresses: &[IpAddr],
    default_port: u16,
) -> Result<Vec<Host>, String> {
    if hosts.is_empty() {
        hosts.extend(addresses.iter().map(|address| (address.to_string(), None)));
    }
    if !(1..=HOSTS_MAX).contains(&hosts.len()) {
        return Err(format!("the URL must have 1 to {HOSTS_MAX} hosts"));
    }
    if ports.len() > 1 && ports.len() != hosts.len() {
        return Err("parameter `port` must have one entry, or one for each host".to_owned());
    }
    if !addresses.is_empty() && addresses.len() != hosts.len() {
        return Err("parameter `hostaddr` must have one entry for each host".to_owned());
    }
    let host = |(index, (name, port)): (usize, (String, Option<u16>))| {
        let port = port.or(ports.get(index).or(ports.first()).copied()).unwrap_or(default_port);
        Host { name, port, address: addresses.get(index).copied() }
    };
    Ok(hosts.into_iter().enumerate().map(host).collect())
}

/// Decodes percent escapes. A text that does not decode to UTF-8 was not escaped, and is used as it is.
fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8().map_or_else(|_| text.to_owned(), Into::into)
}

fn normalized(text: &str) -> String {
    text.to_ascii_lowercase().replace(['-', '_'], "")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(text: &str) -> String {
        let url = Url::parse(&format!("postgres://{text}"), 5432).unwrap();
        let hosts: Vec<_> = url.hosts.iter().map(|host| format!("{}:{}", host.name, host.port)).collect();
        let keys: Vec<_> = url.parameters.iter().map(|parameter| parameter.key.as_str()).collect();
        let [user, password, database] =
            [url.user, url.password, url.database].map(Option::unwrap_or_default);
        [user, password, hosts.join(","), database, keys.join(",")].join("|")
    }

    #[test]
    fn urls_are_split_into_their_parts() {
        let cases = [
            ("db", "||db:5432||"),
            ("game@a:1,[::1],b/d?SSL-Mode=x&", "game||a:1,::1:5432,b:5432|d|sslmode"),
            ("game%40srv:p%2Fw@db/my%20game", "game@srv|p/w|db:5432|my game|"),
            ("game@srv:pw@db/d", "game@srv|pw|db:5432|d|"),
            ("db/d?user=game@srv&password=a@b&port=6", "game@srv|a@b|db:6|d|"),
            ("game:pw@db?application_name=a@b", "game|pw|db:5432||applicationname"),
            ("game@/d?host=/cloudsql/p:r:i", "game||/cloudsql/p:r:i:5432|d|"),
            ("game@/d?hostaddr=10.0.0.1,10.0.0.2&port=1,2", "game||10.0.0.1:1,10.0.0.2:2|d|"),
        ];
        for (text, wanted) in cases {
            assert_eq!(parts(text), wanted, "{text}");
        }
    }

    #[test]
    fn password_may_contain_unescaped_delimiters() {
        for password in
            ["a/b", "12/b", "a@b", "a#b", "a?b", "a?b=c", "1?b=c", "a@b?c=d", "a%", "a%cd", "a:b,c"]
        {
            let wanted = format!("game|{password}|db:5432|d|sslmode");
            assert_eq!(parts(&format!("game:{password}@db/d?sslmode=require")), wanted);
        }
    }

    #[test]
    fn errors_do_not_quote_the_password() {
        let cases = [
            ("game:plum/d", "port is invalid"),
            ("game:plum@db:x/d", "port is invalid"),
            ("game:plum@/d", "1 to 16 hosts"),
            ("db/d?password=a&plum", "a parameter has no value"),
            ("db/d?password=plum&port=x", "`port` must be a port number"),
            ("a,b/d?hostaddr=10.0.0.1", "one entry for each host"),
        ];
        for (text, wanted) in cases {
            let error = Url::parse(&format!("postgres://{text}"), 5432).err().unwrap();
            assert!(error.contains(wanted) && !error.contains("plum"), "{text}: {error}");
        }
    }
}
