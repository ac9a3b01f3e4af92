//! Connects to a writable server and creates missing tables.

use std::sync::Arc;
use std::time::Duration;

use store::StoreId;
use tokio_postgres::config::{SslMode, TargetSessionAttrs};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config, NoTls};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::super::driver::{Driver, FORMAT, Fault, within};
use super::super::settings::{DatabaseSettings, bad, roots};
use super::super::{IDLE_MAX, LOCK_WAIT_MAX};
use super::session::{PostgresSession, Statements};
use crate::backend::BackendError;
use crate::backend::error::FailureKind;

/// Advisory lock that serializes table creation. The server releases it when the transaction ends, even if
/// the client dies.
const MAKING: i64 = 0x6c69_6e6b_7374_6431;

/// Forces key lookups regardless of table statistics, and plans each statement once.
const PLANS: &str =
    "-c plan_cache_mode=force_generic_plan -c jit=off -c enable_hashjoin=off -c enable_mergejoin=off";

/// `tbl` is a `bigint` because table ids do not fit a signed 32-bit integer.
const TABLES: &str = "
create table if not exists linkstead_storage
    (one int primary key check (one = 1), id bytea not null, format int not null);
create table if not exists linkstead_record
    (tbl bigint not null, key bytea not null, epoch bigint not null, seq bigint not null, version bigint not null,
     value bytea not null, primary key (tbl, key));
create table if not exists linkstead_writer
    (node text primary key, below_epoch bigint not null default 0, below_session bigint not null default 0,
     epoch bigint not null default 0, session bigint not null default 0, csn bigint not null default 0);
create table if not exists linkstead_schema
    (one int primary key check (one = 1), revision bigint not null, tables bytea not null);
insert into linkstead_writer (node) values ('') on conflict do nothing;
insert into linkstead_schema values (1, 0, '') on conflict do nothing;";

/// The PostgreSQL driver and its connection options.
#[derive(Clone)]
pub(in super::super) struct Postgres {
    config: Config,
    tls: Option<MakeRustlsConnect>,
    timeout: Duration,
}

impl Postgres {
    /// Parses the settings. Fails if they are invalid.
    pub fn new(settings: &DatabaseSettings) -> Result<Self, BackendError> {
        let wrong = |why: String| bad(&settings.url, why);
        let parsed = settings.url.parse::<Config>();
        // The driver's error may quote the URL, including its password.
        let mut config = parsed.map_err(|_| wrong("not a valid server URL".to_owned()))?;
        if let Some(password) = &settings.password {
            config.password(password);
        }
        let tls = settings.ca.as_deref().map(tls).transpose().map_err(wrong)?;
        config.ssl_mode(if tls.is_some() { SslMode::Require } else { SslMode::Disable });
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
        config.application_name("linkstead");
        config.connect_timeout(settings.timeout);
        config.tcp_user_timeout(settings.timeout * 2);
        config.keepalives_idle(Duration::from_secs(10));
        let millis = |span: Duration| span.as_millis();
        let options = format!(
            "-c statement_timeout={} -c lock_timeout={} -c idle_in_transaction_session_timeout={} \
             -c default_transaction_isolation=read\\ committed {PLANS} {}",
            millis(settings.timeout),
            millis(LOCK_WAIT_MAX),
            millis(IDLE_MAX),
            config.get_options().unwrap_or_default()
        );
        config.options(options);
        Ok(Self { config, tls, timeout: settings.timeout })
    }

    async fn dial(&self) -> Result<Client, Fault> {
        // The task ends with the connection; the client notices on its next query.
        macro_rules! driven {
            ($tls:expr) => {{
                let (client, connection) = within(self.timeout * 2, self.config.connect($tls)).await?;
                tokio::spawn(async move {
                    if let Err(error) = connection.await {
                        tracing::debug!(%error, "database connection closed");
                    }
                });
                Ok(client)
            }};
        }
        match self.tls.clone() {
            Some(tls) => driven!(tls),
            None => driven!(NoTls),
        }
    }
}

fn tls(ca: &[u8]) -> Result<MakeRustlsConnect, String> {
    let roots = roots(ca)?;
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = rustls::ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = builder.map_err(|error| error.to_string())?;
    Ok(MakeRustlsConnect::new(builder.with_root_certificates(roots).with_no_client_auth()))
}

impl Driver for Postgres {
    type Session = PostgresSession;

    const NAME: &'static str = "postgres";

    async fn connect(&self) -> Result<PostgresSession, Fault> {
        let client = self.dial().await?;
        // An acknowledged commit must survive a server crash.
        let setting = "select set_config('synchronous_commit', 'on', false) \
                       where current_setting('synchronous_commit') = 'off'";
        within(self.timeout, client.batch_execute(setting)).await?;
        let id = match identity(&client, self.timeout).await? {
            Some(id) => id,
            None => {
                within(self.timeout * 2, make(&client)).await?;
                identity(&client, self.timeout).await?.ok_or_else(|| {
                    Fault::new(FailureKind::Other, "tables are missing after being created", true)
                })?
            }
        };
        // Boxed: preparing all statements at once makes a large future.
        let statements = Box::pin(within(self.timeout, Statements::prepare(&client))).await?;
        Ok(PostgresSession { id, client, statements, timeout: self.timeout })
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
    super::super::driver::identity(row.try_get(0)?, row.try_get(1)?).map(Some)
}

/// Creates missing tables. Safe to run concurrently.
async fn make(client: &Client) -> Result<(), Fault> {
    let id = super::super::fresh_id()?;
    client.batch_execute("begin").await?;
    client.execute("select pg_advisory_xact_lock($1)", &[&MAKING]).await?;
    client.batch_execute(TABLES).await?;
    let insert = "insert into linkstead_storage values (1, $1, $2) on conflict do nothing";
    client.execute(insert, &[&id.0.to_be_bytes().as_slice(), &FORMAT]).await?;
    client.batch_execute("commit").await?;
    Ok(())
}
