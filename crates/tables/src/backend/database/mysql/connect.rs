//! To a server that takes writes, with our tables.

use std::time::Duration;

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, Opts, OptsBuilder, SslOpts};
use store::StoreId;

use super::super::driver::{Driver, FORMAT, Fault, within};
use super::super::settings::{DatabaseSettings, bad, roots};
use super::super::{LOCK_WAIT_MAX, fresh_id};
use super::session::My;
use super::trouble::NO_TABLE;
use crate::backend::BackendError;
use crate::backend::error::Trouble;

/// Statements that the server keeps prepared for a connection.
const PREPARED_MAX: usize = 64;

/// What a seq would be that is older than the one that stands there is less than nothing, which its column can't be.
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

/// Where servers are.
#[derive(Clone)]
pub(in super::super) struct Mysql {
    /// Tried one after another.
    hosts: Vec<Opts>,
    timeout: Duration,
}

impl Mysql {
    /// Errors: what of the settings can't be used.
    pub fn new(settings: &DatabaseSettings) -> Result<Self, BackendError> {
        let setup = [
            "set session sql_mode = 'STRICT_ALL_TABLES'".to_owned(),
            "set session transaction isolation level read committed".to_owned(),
            format!("set session innodb_lock_wait_timeout = {}", LOCK_WAIT_MAX.as_secs()),
        ];
        if let Some(ca) = &settings.ca {
            // The driver reads it with each connection, and says less about it.
            roots(ca).map_err(|why| bad(&settings.url, why))?;
        }
        let one = |url: String| {
            // The driver's words may repeat what stands in the URL.
            let parsed = Opts::from_url(&url);
            let parsed = parsed.map_err(|_| bad(&settings.url, "it is no URL of a server"))?;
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

    async fn dial(&self, host: Opts) -> Result<My, Fault> {
        let mut conn = within(self.timeout, Conn::new(host)).await?;
        let read_only: Option<bool> =
            within(self.timeout, conn.query_first("select @@global.read_only")).await?;
        if read_only == Some(true) {
            return Err(Fault::trouble(Trouble::ReadOnly, "it is read-only", true));
        }
        let id = match identity(&mut conn, self.timeout).await? {
            Some(id) => id,
            None => {
                make(&mut conn, self.timeout).await?;
                identity(&mut conn, self.timeout).await?.ok_or_else(|| {
                    Fault::trouble(Trouble::Other, "its tables are made and are not there", true)
                })?
            }
        };
        Ok(My { id, conn, timeout: self.timeout })
    }
}

/// One URL for each host of a URL.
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
    type Session = My;

    const NAME: &'static str = "mysql";

    async fn connect(&self) -> Result<My, Fault> {
        let mut last = None;
        for host in &self.hosts {
            match self.dial(host.clone()).await {
                Ok(session) => return Ok(session),
                Err(fault) => last = Some(fault),
            }
        }
        Err(last.unwrap_or_else(|| Fault::trouble(Trouble::Setting, "it names no host", true)))
    }
}

/// Which storage it is; `None`: there are no tables yet.
async fn identity(conn: &mut Conn, timeout: Duration) -> Result<Option<StoreId>, Fault> {
    let asked = conn.query_first::<(Vec<u8>, i32), _>("select id, format from linkstead_storage");
    let found = match tokio::time::timeout(timeout, asked).await {
        Ok(Err(Error::Server(said))) if said.code == NO_TABLE => return Ok(None),
        Ok(found) => found?,
        Err(_) => return Err(Fault::trouble(Trouble::Slow, "it does not say which storage it is", true)),
    };
    let Some((id, format)) = found else { return Ok(None) };
    super::super::driver::identity(&id, format).map(Some)
}

/// Makes what is missing. Whoever comes second finds it there.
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
    fn each_host_of_a_url_is_one() {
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
