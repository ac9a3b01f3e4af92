//! Connects to a writable server and creates missing tables.

use std::net::IpAddr;
use std::sync::Once;
use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, Opts, OptsBuilder};
use store::StoreId;

use super::super::driver::{Driver, FORMAT, FORMAT_WITH_LOGS, Fault, IfEmpty, within};
use super::super::fresh_id;
use super::super::hosts::Hosts;
use super::super::settings::{DatabaseSettings, bad};
use super::super::tls::Mode;
use super::super::url::Host;
use super::errors::{NO_TABLE, is_rejected_login, is_tls_failure};
use super::options::{Options, PACKET_BYTES_MAX, ssl_opts};
use super::rows::{PACKET_BYTES_NEEDED, typed};
use super::session::MysqlSession;
use crate::error::FailureKind;
use crate::{BackendError, LOG_TARGET};

/// Unlike `select @@name`, this omits a variable that the server does not have, and returns only text. An
/// Aurora reader sets `innodb_read_only` alone.
const VARIABLES: &str =
    "show global variables where variable_name in ('read_only', 'innodb_read_only', 'max_allowed_packet')";

/// `seq` is unsigned on purpose: a write under an older grant sets it to -1, which the server rejects.
const TABLES: [&str; 6] = [
    "create table if not exists linkstead_storage
        (one int primary key, id varbinary(16) not null, format int not null) engine = InnoDB",
    "create table if not exists linkstead_record
        (tbl bigint not null, `key` varbinary(1024) not null, epoch bigint not null, seq bigint unsigned not null,
         version bigint not null, value mediumblob not null, primary key (tbl, `key`)) engine = InnoDB",
    "create table if not exists linkstead_writer
        (node varbinary(255) primary key, below_epoch bigint not null default 0,
         below_session bigint not null default 0, epoch bigint not null default 0,
         session bigint not null default 0, csn bigint not null default 0) engine = InnoDB",
    "create table if not exists linkstead_schema
        (one int primary key, revision bigint not null, tables longblob not null) engine = InnoDB",
    "insert ignore into linkstead_writer (node) select '' from dual where not exists (select 1 from linkstead_storage)",
    "insert ignore into linkstead_schema values (1, 0, '')",
];

/// The MySQL driver and its connection options.
#[derive(Clone)]
pub(in super::super) struct Mysql {
    hosts: Hosts,
    mode: Mode,
    plaintext: Opts,
    encrypted: Opts,
    packet_bytes_max: usize,
    timeout: Duration,
}

impl Mysql {
    /// Parses the settings and reads the files that they name. Fails if they are invalid.
    pub fn new(settings: &DatabaseSettings) -> Result<Self, BackendError> {
        let wrong = |why: String| bad(&settings.url, why);
        let Options { base, hosts, tls, packet_bytes_max } = Options::parse(settings).map_err(wrong)?;
        let tls = tls.load(settings.ca.as_deref()).map_err(wrong)?;
        let mode = tls.mode;
        let encrypted = OptsBuilder::from_opts(base.clone()).ssl_opts(ssl_opts(tls)).into();
        Ok(Self { hosts, mode, plaintext: base, encrypted, packet_bytes_max, timeout: settings.timeout })
    }

    async fn dial(
        &self,
        host: &Host,
        address: Option<IpAddr>,
        if_empty: IfEmpty,
    ) -> Result<MysqlSession, Fault> {
        let mut conn = within(self.hosts.deadline, self.negotiate(host, address)).await?;
        let variables = typed(within(self.timeout, conn.query(VARIABLES)).await?)?;
        let packet_bytes_max = check_variables(&variables)?.min(self.packet_bytes_max);
        if packet_bytes_max < PACKET_BYTES_NEEDED {
            static WARNING: Once = Once::new();
            WARNING.call_once(|| {
                tracing::warn!(
                    target: LOG_TARGET,
                    max_allowed_packet = packet_bytes_max,
                    "max_allowed_packet is too small for the largest records; raise it to at least 2M"
                );
            });
        }
        let id = match identity(&mut conn, self.timeout).await? {
            Some(id) => id,
            None => {
                if_empty.check_creates()?;
                make(&mut conn, self.timeout).await?;
                identity(&mut conn, self.timeout).await?.ok_or_else(|| {
                    Fault::new(FailureKind::Other, "tables are missing after being created", true)
                })?
            }
        };
        Ok(MysqlSession { id, conn, packet_bytes_max, timeout: self.timeout })
    }

    /// Logs in, over the other transport if the mode allows both and the first fails. A Unix socket never uses
    /// TLS.
    async fn negotiate(&self, host: &Host, address: Option<IpAddr>) -> Result<Conn, Error> {
        let Some(address) = address else {
            return Conn::new(OptsBuilder::from_opts(self.plaintext.clone()).socket(Some(&host.name))).await;
        };
        let log_in = |opts: &Opts| {
            let opts = OptsBuilder::from_opts(opts.clone()).ip_or_hostname(&host.name).tcp_port(host.port);
            Conn::new(opts.resolved_ips(Some(vec![address])))
        };
        match self.mode {
            Mode::Disable => log_in(&self.plaintext).await,
            Mode::Allow => match log_in(&self.plaintext).await {
                Err(error) if is_rejected_login(&error) => {
                    let retried = log_in(&self.encrypted).await;
                    retried.map_err(|again| if is_tls_failure(&again) { error } else { again })
                }
                first => first,
            },
            Mode::Prefer => match log_in(&self.encrypted).await {
                Err(error) if is_tls_failure(&error) => log_in(&self.plaintext).await,
                first => first,
            },
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => log_in(&self.encrypted).await,
        }
    }
}

/// Rejects a read-only server, and returns its `max_allowed_packet`. In MariaDB 12, `read_only` is one of
/// `OFF`, `ON`, `NO_LOCK` and `NO_LOCK_NO_ADMIN`.
fn check_variables(variables: &[(String, String)]) -> Result<usize, Fault> {
    let mut packet_bytes_max = PACKET_BYTES_MAX;
    for (name, value) in variables {
        if name.eq_ignore_ascii_case("max_allowed_packet") {
            packet_bytes_max = value.parse().unwrap_or(PACKET_BYTES_MAX);
        } else if !value.eq_ignore_ascii_case("off") && value != "0" {
            return Err(Fault::new(FailureKind::ReadOnly, format!("{name} is {value}"), true));
        }
    }
    Ok(packet_bytes_max)
}

impl Driver for Mysql {
    type Session = MysqlSession;

    const NAME: &'static str = "mysql";

    async fn connect(&self, if_empty: IfEmpty) -> Result<MysqlSession, Fault> {
        self.hosts.connect(async |host, address| Box::pin(self.dial(host, address, if_empty)).await).await
    }
}

/// Reads the storage id. Returns `None` if the tables do not exist yet.
async fn identity(conn: &mut Conn, timeout: Duration) -> Result<Option<StoreId>, Fault> {
    let asked = conn.query("select id, format from linkstead_storage");
    let found = match tokio::time::timeout(timeout, asked).await {
        Ok(Err(Error::Server(reported))) if reported.code == NO_TABLE => return Ok(None),
        Ok(found) => found?,
        Err(_) => return Err(Fault::new(FailureKind::Slow, "timed out reading the storage id", true)),
    };
    let Some((id, format)) = typed::<(Vec<u8>, i32)>(found)?.pop() else { return Ok(None) };
    super::super::driver::identity(&id, format, FORMAT_WITH_LOGS).map(Some)
}

/// Creates missing tables. Safe to run concurrently.
async fn make(conn: &mut Conn, timeout: Duration) -> Result<(), Fault> {
    for statement in TABLES {
        within(timeout, conn.query_drop(statement)).await?;
    }
    let id = fresh_id()?.0.to_be_bytes().to_vec();
    let insert = "insert ignore into linkstead_storage values (1, ?, ?)";
    within(timeout, conn.exec_drop(insert, (id, FORMAT))).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_of_read_only_is_recognized() {
        let check = |name: &str, value: &str| check_variables(&[(name.to_owned(), value.to_owned())]);
        for name in ["read_only", "innodb_read_only"] {
            assert!(check(name, "OFF").is_ok() && check(name, "0").is_ok());
            for value in ["ON", "1", "NO_LOCK", "NO_LOCK_NO_ADMIN"] {
                let error = check(name, value).unwrap_err().error;
                assert!(
                    matches!(error, BackendError::Database { trouble: FailureKind::ReadOnly, .. }),
                    "{error}"
                );
            }
        }
    }
}
