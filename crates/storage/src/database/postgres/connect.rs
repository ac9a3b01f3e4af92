//! Connects to a writable server and creates missing tables.

use std::cell::Cell;
use std::future::poll_fn;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use store::StoreId;
use tokio_postgres::config::SslMode;
use tokio_postgres::error::SqlState;
use tokio_postgres::{AsyncMessage, Client, Config, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::super::driver::{Driver, FORMAT, FORMAT_WITH_LOGS, Fault, IfEmpty, within};
use super::super::hosts::Hosts;
use super::super::settings::{DatabaseSettings, bad};
use super::super::tls::Mode;
use super::super::url::Host;
use super::errors::{is_tls_failure, is_unreplicated, of_setup};
use super::options::Options;
use super::session::{PostgresSession, Statements};
use super::verifier::connector;
use crate::error::FailureKind;
use crate::{BackendError, LOG_TARGET};

/// Advisory lock that serializes table creation. The server releases it when the transaction ends, even if
/// the client dies.
const MAKING: i64 = 0x6c69_6e6b_7374_6431;

/// `tbl` is a `bigint` because table ids do not fit a signed 32-bit integer. The fill factor leaves space for a row's
/// next version in its page, so that an update need not touch the index.
const TABLES: &str = "
create table if not exists linkstead_storage
    (one int primary key check (one = 1), id bytea not null, format int not null);
create table if not exists linkstead_record
    (tbl bigint not null, key bytea not null, epoch bigint not null, seq bigint not null, version bigint not null,
     value bytea not null, primary key (tbl, key)) with (fillfactor = 80);
create table if not exists linkstead_writer
    (node text primary key, below_epoch bigint not null default 0, below_session bigint not null default 0,
     epoch bigint not null default 0, session bigint not null default 0, csn bigint not null default 0);
create table if not exists linkstead_schema
    (one int primary key check (one = 1), revision bigint not null, tables bytea not null);
insert into linkstead_writer (node) select '' where not exists (select 1 from linkstead_storage) on conflict do nothing;
insert into linkstead_schema values (1, 0, '') on conflict do nothing;";

/// The PostgreSQL driver and its connection options.
#[derive(Clone)]
pub(in super::super) struct Postgres {
    config: Config,
    hosts: Hosts,
    mode: Mode,
    tls: MakeRustlsConnect,
    setup: String,
    timeout: Duration,
}

/// A logged-in client, and its [`PostgresSession::unreplicated`] flag.
type Login = (Client, Rc<Cell<bool>>);

impl Postgres {
    /// Parses the settings and reads the files that they name. Fails if they are invalid.
    pub fn new(settings: &DatabaseSettings) -> Result<Self, BackendError> {
        let wrong = |why: String| bad(&settings.url, why);
        let Options { config, hosts, tls, setup } = Options::parse(settings).map_err(wrong)?;
        let tls = tls.load(settings.ca.as_deref()).map_err(wrong)?;
        let (mode, tls) = (tls.mode, connector(&tls, &config).map_err(wrong)?);
        Ok(Self { config, hosts, mode, tls, setup: setup.join("; "), timeout: settings.timeout })
    }

    async fn dial(
        &self,
        host: &Host,
        address: Option<IpAddr>,
        if_empty: IfEmpty,
    ) -> Result<PostgresSession, Fault> {
        let (client, unreplicated) = within(self.hosts.deadline, self.negotiate(host, address)).await?;
        let setup = format!("{}; show transaction_read_only", self.setup);
        let results =
            within(self.timeout, async { client.simple_query(&setup).await.map_err(of_setup) }).await?;
        let read_only = results.iter().rev().find_map(|result| match result {
            SimpleQueryMessage::Row(row) => Some(matches!(row.try_get(0), Ok(Some("on")))),
            _ => None,
        });
        if read_only == Some(true) {
            return Err(Fault::new(FailureKind::ReadOnly, "transaction_read_only is on", true));
        }
        let id = match identity(&client, self.timeout).await? {
            Some(id) => id,
            None => {
                if_empty.check_creates()?;
                within(self.timeout * 2, make(&client)).await?;
                identity(&client, self.timeout).await?.ok_or_else(|| {
                    Fault::new(FailureKind::Other, "tables are missing after being created", true)
                })?
            }
        };
        // Boxed: preparing all statements at once makes a large future.
        let statements = Box::pin(within(self.timeout, Statements::prepare(&client))).await?;
        Ok(PostgresSession { id, client, statements, unreplicated, timeout: self.timeout })
    }

    /// Logs in. Like libpq, `allow` and `prefer` try the other transport if the server rejects the first, and a
    /// Unix socket never uses TLS.
    async fn negotiate(&self, host: &Host, address: Option<IpAddr>) -> Result<Login, tokio_postgres::Error> {
        let (first, second) = match self.mode {
            _ if address.is_none() => (SslMode::Disable, None),
            Mode::Disable => (SslMode::Disable, None),
            Mode::Allow => (SslMode::Disable, Some(SslMode::Require)),
            Mode::Prefer => (SslMode::Prefer, Some(SslMode::Disable)),
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => (SslMode::Require, None),
        };
        let error = match self.log_in(host, address, first).await {
            Ok(login) => return Ok(login),
            Err(error) => error,
        };
        let rejected = [SqlState::INVALID_AUTHORIZATION_SPECIFICATION, SqlState::PROTOCOL_VIOLATION];
        let rejected = error.code().is_some_and(|code| rejected.contains(code));
        let Some(second) = second.filter(|_| rejected || is_tls_failure(&error)) else { return Err(error) };
        let retried = self.log_in(host, address, second).await;
        // The more specific of the two errors is reported.
        let vague = |again: &tokio_postgres::Error| is_tls_failure(again) || again.code() == error.code();
        match retried {
            Err(again) if vague(&again) => Err(error),
            retried => retried,
        }
    }

    async fn log_in(
        &self,
        host: &Host,
        address: Option<IpAddr>,
        mode: SslMode,
    ) -> Result<Login, tokio_postgres::Error> {
        let mut config = self.config.clone();
        config.host(&host.name).port(host.port).ssl_mode(mode);
        if let Some(address) = address {
            config.hostaddr(address);
        }
        let (client, mut connection) = Box::pin(config.connect(self.tls.clone())).await?;
        let unreplicated = Rc::new(Cell::new(false));
        let flag = unreplicated.clone();
        // The task ends with the connection; the client notices on its next query. It receives a warning before
        // it passes on the response that follows.
        tokio::task::spawn_local(async move {
            while let Some(message) = poll_fn(|context| connection.poll_message(context)).await {
                match message {
                    Ok(AsyncMessage::Notice(notice)) if is_unreplicated(&notice) => flag.set(true),
                    Ok(AsyncMessage::Notice(notice)) => {
                        tracing::debug!(target: LOG_TARGET, %notice, "database notice")
                    }
                    Ok(_) => {}
                    Err(error) => {
                        return tracing::debug!(target: LOG_TARGET, %error, "database connection closed");
                    }
                }
            }
        });
        Ok((client, unreplicated))
    }
}

impl Driver for Postgres {
    type Session = PostgresSession;

    const NAME: &'static str = "postgres";

    async fn connect(&self, if_empty: IfEmpty) -> Result<PostgresSession, Fault> {
        self.hosts.connect(async |host, address| Box::pin(self.dial(host, address, if_empty)).await).await
    }
}

/// Reads the storage id. Returns `None` if the tables do not exist yet.
async fn identity(client: &Client, timeout: Duration) -> Result<Option<StoreId>, Fault> {
    let asked = client.query_opt("select id, format from linkstead_storage", &[]);
    let found = match tokio::time::timeout(timeout, asked).await {
        Ok(Err(error)) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => return Ok(None),
        Ok(found) => found?,
        Err(_) => return Err(Fault::new(FailureKind::Slow, "timed out reading the storage id", true)),
    };
    let Some(row) = found else { return Ok(None) };
    super::super::driver::identity(row.try_get(0)?, row.try_get(1)?, FORMAT_WITH_LOGS).map(Some)
}

/// Creates missing tables. Safe to run concurrently.
async fn make(client: &Client) -> Result<(), Fault> {
    let id = super::super::fresh_id()?;
    client.batch_execute("begin").await?;
    // Not every compatible server has advisory locks.
    if client.execute("select 1 from pg_proc where proname = 'pg_advisory_xact_lock'", &[]).await? > 0 {
        client.execute("select pg_advisory_xact_lock($1)", &[&MAKING]).await?;
    }
    client.batch_execute(TABLES).await?;
    let insert = "insert into linkstead_storage values (1, $1, $2) on conflict do nothing";
    client.execute(insert, &[&id.0.to_be_bytes().as_slice(), &FORMAT]).await?;
    client.batch_execute("commit").await?;
    Ok(())
}
