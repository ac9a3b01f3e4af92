//! Connects to a writable server and creates missing tables.

use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, Opts, OptsBuilder, SslOpts};
use store::StoreId;

use super::super::driver::{Driver, FORMAT, Fault, within};
use super::super::settings::{DatabaseSettings, bad, roots};
use super::super::{LOCK_WAIT_MAX, fresh_id};
use super::errors::NO_TABLE;
use super::session::MysqlSession;
use crate::backend::BackendError;
use crate::backend::error::FailureKind;

/// Size of the prepared-statement cache per connection.
const PREPARED_MAX: usize = 64;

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
    "insert ignore into linkstead_writer (node) values ('')",
    "insert ignore into linkstead_schema values (1, 0, '')",
];

/// The MySQL driver and its connection options.
#[derive(Clone)]
pub(in super::super) struct Mysql {
    /// Tried in order.
    hosts: Vec<Opts>,
    timeout: Duration,
}

impl Mysql {
    /// Parses the settings. Fails if they are invalid.
    pub fn new(settings: &DatabaseSettings) -> Result<Self, BackendError> {
        let setup = [
            "set session sql_mode = 'STRICT_ALL_TABLES'".to_owned(),
            "set session transaction isolation level read committed".to_owned(),
            format!("set session innodb_lock_wait_timeout = {}", LOCK_WAIT_MAX.as_secs()),
        ];
        if let Some(ca) = &settings.ca {
            // Validate now: the driver parses it on each connect, with less helpful errors.
            roots(ca).map_err(|why| bad(&settings.url, why))?;
        }
        let one = |url: String| {
            // The driver's error may quote the URL, including its password.
            let parsed = Opts::from_url(&url);
            let parsed = parsed.map_err(|_| bad(&settings.url, "not a valid server URL"))?;
            let password = settings.password.clone().or_else(|| parsed.pass().map(str::to_owned));
            let tls = settings.ca.clone().map(|ca| {
                SslOpts::default().with_root_certs(vec![ca.into()]).with_disable_built_in_roots(true)
            });
            let options = OptsBuilder::from_opts(parsed)
                .pass(password)
                .ssl_opts(tls)
                .prefer_socket(false)
                .tcp_nodelay(true)
                .tcp_keepalive(Some(Duration::from_secs(10)))
                .stmt_cache_size(PREPARED_MAX)
                .client_found_rows(false)
                .setup(setup.to_vec());
            Ok::<_, BackendError>(Opts::from(options))
        };
        let hosts = hosts(&settings.url).map(one).collect::<Result<_, _>>()?;
        Ok(Self { hosts, timeout: settings.timeout })
    }

    async fn dial(&self, host: Opts) -> Result<MysqlSession, Fault> {
        let mut conn = within(self.timeout, Conn::new(host)).await?;
        let read_only: Option<bool> =
            within(self.timeout, conn.query_first("select @@global.read_only")).await?;
        if read_only == Some(true) {
            return Err(Fault::new(FailureKind::ReadOnly, "read_only is set", true));
        }
        let id = match identity(&mut conn, self.timeout).await? {
            Some(id) => id,
            None => {
                make(&mut conn, self.timeout).await?;
                identity(&mut conn, self.timeout).await?.ok_or_else(|| {
                    Fault::new(FailureKind::Other, "tables are missing after being created", true)
                })?
            }
        };
        Ok(MysqlSession { id, conn, timeout: self.timeout })
    }
}

/// Splits a multi-host URL into one URL per host.
fn hosts(url: &str) -> impl Iterator<Item = String> {
    let (scheme, rest) = url.split_once("://").unwrap_or(("mysql", url));
    let end = rest.find('/').unwrap_or(rest.len());
    let (authority, path) = rest.split_at(end);
    let (user, hosts) =
        authority.rsplit_once('@').map_or((None, authority), |(user, hosts)| (Some(user), hosts));
    let scheme = if scheme == "mariadb" { "mysql" } else { scheme };
    hosts.split(',').map(move |host| match user {
        Some(user) => format!("{scheme}://{user}@{host}{path}"),
        None => format!("{scheme}://{host}{path}"),
    })
}

impl Driver for Mysql {
    type Session = MysqlSession;

    const NAME: &'static str = "mysql";

    async fn connect(&self) -> Result<MysqlSession, Fault> {
        let mut last = None;
        for host in &self.hosts {
            match self.dial(host.clone()).await {
                Ok(session) => return Ok(session),
                Err(fault) => last = Some(fault),
            }
        }
        Err(last.unwrap_or_else(|| Fault::new(FailureKind::Setting, "the URL has no host", true)))
    }
}

/// Reads the storage id. Returns `None` if the tables do not exist yet.
async fn identity(conn: &mut Conn, timeout: Duration) -> Result<Option<StoreId>, Fault> {
    let asked = conn.query_first::<(Vec<u8>, i32), _>("select id, format from linkstead_storage");
    let found = match tokio::time::timeout(timeout, asked).await {
        Ok(Err(Error::Server(reported))) if reported.code == NO_TABLE => return Ok(None),
        Ok(found) => found?,
        Err(_) => return Err(Fault::new(FailureKind::Slow, "timed out reading the storage id", true)),
    };
    let Some((id, format)) = found else { return Ok(None) };
    super::super::driver::identity(&id, format).map(Some)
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
    fn multi_host_url_is_split() {
        let cases = [
            ("mysql://game:pw@a:1,b:2/d?x=1", vec!["mysql://game:pw@a:1/d?x=1", "mysql://game:pw@b:2/d?x=1"]),
            ("mariadb://db/d", vec!["mysql://db/d"]),
            ("mysql://db", vec!["mysql://db"]),
        ];
        for (url, wanted) in cases {
            assert_eq!(hosts(url).collect::<Vec<_>>(), wanted);
        }
    }
}
