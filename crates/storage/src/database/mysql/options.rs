//! Turns a MySQL URL into the driver's options.

use std::time::Duration;

use mysql_async::{ClientIdentity, Opts, OptsBuilder, SslOpts};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::super::LOCK_WAIT_MAX;
use super::super::hosts::Hosts;
use super::super::settings::{DatabaseKind, DatabaseSettings};
use super::super::tls::{Mode, Tls, TlsParameters};
use super::super::url::{Parameter, Url};

/// Size of the prepared-statement cache per connection.
const PREPARED_MAX: usize = 64;
/// The largest `max_allowed_packet` of the protocol.
pub(super) const PACKET_BYTES_MAX: usize = 1 << 30;

/// The parameters that the driver parses itself.
const DRIVER_PARAMETERS: [&str; 18] = [
    "abs_conn_ttl",
    "abs_conn_ttl_jitter",
    "client_found_rows",
    "compression",
    "conn_ttl",
    "enable_cleartext_plugin",
    "inactive_connection_ttl",
    "max_allowed_packet",
    "pool_max",
    "pool_min",
    "prefer_socket",
    "reset_connection",
    "secure_auth",
    "stmt_cache_size",
    "tcp_keepalive",
    "tcp_nodelay",
    "ttl_check_interval",
    "wait_timeout",
];

/// Parameters without effect: the tables hold only bytes and integers, and Linkstead manages its connections.
const IGNORED: [&str; 12] = [
    "allowpublickeyretrieval",
    "autoreconnect",
    "characterencoding",
    "charset",
    "collation",
    "connectionlimit",
    "parsetime",
    "pooltimeout",
    "reconnect",
    "servertimezone",
    "timezone",
    "useunicode",
];

/// The driver skips the host name check only for an error whose text contains `NotValidForName`, and rustls
/// words that error differently. The error quotes the expected name, so this name restores the skip. An
/// untrusted certificate fails before the name is checked.
const ANY_NAME: &str = "NotValidForName.invalid";

/// The validated settings of a MySQL URL.
pub(in super::super) struct Options {
    /// Everything but the host and TLS.
    pub(super) base: Opts,
    pub(super) hosts: Hosts,
    pub(super) tls: TlsParameters,
    /// The URL's own `max_allowed_packet`.
    pub(super) packet_bytes_max: usize,
}

impl Options {
    pub fn parse(settings: &DatabaseSettings) -> Result<Self, String> {
        let url = Url::parse(&settings.url, 3306)?;
        let mut tls = TlsParameters::new(&url.hosts);
        let mut hosts = Hosts::new(url.hosts, settings.timeout);
        let mut query = Vec::new();
        for parameter in &url.parameters {
            let key = parameter.key.as_str();
            if key == "connecttimeout" {
                if let seconds @ 1.. = parameter.number()? {
                    hosts.deadline = Duration::from_secs(seconds.into());
                }
            } else if !tls.take(parameter, DatabaseKind::Mysql)? && !IGNORED.contains(&key) {
                query.push(for_driver(parameter)?);
            }
        }
        tls.mode(settings.ca.is_some())?;
        let parsed = Opts::from_url(&format!("mysql://localhost?{}", query.join("&")));
        let parsed = parsed.map_err(|error| error.to_string())?;
        let packet_bytes_max = parsed.max_allowed_packet().unwrap_or(PACKET_BYTES_MAX);
        let setup = vec![
            "set session sql_mode = 'STRICT_ALL_TABLES'".to_owned(),
            "set session transaction isolation level read committed".to_owned(),
            format!("set session innodb_lock_wait_timeout = {}", LOCK_WAIT_MAX.as_secs()),
            // A statement outside a transaction must be durable when it returns.
            "set session autocommit = 1".to_owned(),
        ];
        let base = OptsBuilder::from_opts(parsed)
            .user(url.user)
            .pass(settings.password.clone().or(url.password))
            .db_name(url.database.as_deref().and_then(|path| path.split('/').next()))
            .prefer_socket(false)
            .tcp_nodelay(true)
            .tcp_keepalive(Some(Duration::from_secs(10)))
            .stmt_cache_size(PREPARED_MAX)
            .client_found_rows(false)
            // The session limits what it sends. The driver would also apply the limit to rows that it reads.
            .max_allowed_packet(Some(PACKET_BYTES_MAX))
            .setup(setup);
        Ok(Self { base: base.into(), hosts, tls, packet_bytes_max })
    }
}

/// Validates one of the driver's parameters and returns it as `name=value`.
fn for_driver(parameter: &Parameter) -> Result<String, String> {
    let name = DRIVER_PARAMETERS.iter().find(|name| name.replace('_', "") == parameter.key);
    let name = name.ok_or_else(|| parameter.unsupported())?;
    let pair = format!("{name}={}", utf8_percent_encode(&parameter.value, NON_ALPHANUMERIC));
    // The pool's bounds are valid only as a pair, so the caller checks them.
    if !name.starts_with("pool_") && Opts::from_url(&format!("mysql://localhost?{pair}")).is_err() {
        return Err(parameter.refused("has an invalid value"));
    }
    Ok(pair)
}

/// Returns the driver's TLS options.
pub(super) fn ssl_opts(tls: Tls) -> SslOpts {
    let verifies = tls.mode >= Mode::VerifyCa;
    let any_name = verifies && tls.mode != Mode::VerifyFull;
    let identity =
        tls.identity.map(|identity| ClientIdentity::new(identity.chain.into(), identity.key.into()));
    SslOpts::default()
        .with_root_certs(tls.roots.iter().map(|root| root.to_vec().into()).collect())
        // The driver needs some roots even if it verifies nothing.
        .with_disable_built_in_roots(verifies)
        .with_danger_accept_invalid_certs(!verifies)
        .with_danger_skip_domain_validation(any_name)
        .with_danger_tls_hostname_override(any_name.then_some(ANY_NAME))
        .with_client_identity(identity)
}
