//! Creates the client that all connections of a backend share, and checks the server.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use mongodb::Client;
use mongodb::bson::{Document, doc};
use mongodb::event::EventHandler;
use mongodb::event::cmap::CmapEvent;
use mongodb::options::{ClientOptions, ConnectionString, Tls};
use rustls::pki_types::CertificateDer;
use tempfile::NamedTempFile;
use tokio::sync::OnceCell;

use super::super::driver::{Driver, Fault, IfEmpty, within};
use super::super::settings::{DatabaseSettings, bad};
use super::super::tls;
use super::commands::Commands;
use super::options::Options;
use super::session::MongodbSession;
use super::{setup, stalled};
use crate::{BackendError, FailureKind};

/// That of MongoDB 8.0.
const WIRE_VERSION_MIN: i32 = 25;
/// With the connect timeout, this is how long the driver keeps choosing a frozen server.
const HEARTBEAT: Duration = Duration::from_secs(2);

/// The MongoDB driver and its connection options.
#[derive(Clone)]
pub(in crate::database) struct Mongodb {
    connection: ConnectionString,
    database: String,
    /// The trusted CAs, as PEM.
    roots: String,
    timeout: Duration,
    client: Arc<OnceCell<Client>>,
    /// How often the client has lost its connections to a server.
    disconnects: Arc<AtomicU64>,
}

impl Mongodb {
    pub fn new(settings: &DatabaseSettings) -> Result<Self, BackendError> {
        let options = Options::parse(settings).map_err(|why| bad(&settings.url, why))?;
        let roots =
            read_tls_files(&options, settings.ca.as_deref()).map_err(|why| bad(&settings.url, why))?;
        let pem = |root: &CertificateDer<'_>| {
            format!(
                "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n",
                BASE64_STANDARD.encode(root)
            )
        };
        Ok(Self {
            connection: options.connection,
            database: options.database,
            roots: roots.iter().map(pem).collect(),
            timeout: settings.timeout,
            client: Arc::default(),
            disconnects: Arc::default(),
        })
    }

    async fn create_client(&self) -> Result<Client, Fault> {
        // It resolves the records of a `mongodb+srv` URL.
        let mut options =
            within(2 * self.timeout, ClientOptions::parse(self.connection.clone()).into_future()).await?;
        options.app_name = Some(stalled::app_name(&self.database));
        options.connect_timeout.get_or_insert(self.timeout);
        options.heartbeat_freq.get_or_insert(HEARTBEAT);
        // It ends before the statement's timeout, because only its error names the cause.
        options.server_selection_timeout.get_or_insert(self.timeout * 3 / 4);
        // The connections of `work` bound the pool, and retry after they have checked the storage id.
        options.max_pool_size = Some(u32::MAX);
        options.retry_reads = Some(false);
        let disconnects = self.disconnects.clone();
        options.cmap_event_handler = Some(EventHandler::callback(move |event| {
            if matches!(event, CmapEvent::PoolCleared(_) | CmapEvent::PoolClosed(_)) {
                disconnects.fetch_add(1, Ordering::Relaxed);
            }
        }));
        let mut roots_file = None;
        if let Some(Tls::Enabled(tls)) = &mut options.tls {
            let file = temporary_file(&self.roots).map_err(|error| {
                let text = format!("failed to pass the CA certificates to the driver: {error}; set TMPDIR");
                Fault::new(FailureKind::Setting, text, true)
            })?;
            tls.ca_file_path = Some(roots_file.insert(file).path().to_owned());
        }
        Ok(Client::with_options(options)?)
    }
}

impl Driver for Mongodb {
    type Session = MongodbSession;

    const NAME: &'static str = "mongodb";
    /// The batch in flight and the open one then fit well into the time that a lease allows for flushing.
    const BATCH_TIME: Option<Duration> = Some(Duration::from_millis(400));

    async fn connect(&self, if_empty: IfEmpty) -> Result<MongodbSession, Fault> {
        let client = self.client.get_or_try_init(|| self.create_client()).await?;
        let database = client.database(&self.database);
        let hello = within(self.timeout, database.run_command(doc! { "hello": 1 }).into_future()).await?;
        let is_sharded = check_server(&hello)?;
        let commands = Commands::new(database, is_sharded, self.timeout, self.disconnects.clone());
        Ok(MongodbSession { id: setup::open(&commands, if_empty).await?, commands })
    }
}

/// Validates the client's certificate, and returns the trusted CAs.
fn read_tls_files(options: &Options, ca: Option<&[u8]>) -> Result<Vec<CertificateDer<'static>>, String> {
    let Some(Tls::Enabled(enabled)) = &options.connection.tls else { return Ok(Vec::new()) };
    if let Some(path) = &enabled.cert_key_file_path {
        let name = "tlsCertificateKeyFile";
        tls::certificates(name, &tls::read(name, &path.to_string_lossy())?)?;
    }
    match (ca, &options.ca_path) {
        (Some(ca), _) => tls::roots("ca_file", ca),
        (None, Some(path)) => tls::roots("tlsCAFile", &tls::read("tlsCAFile", path)?),
        (None, None) if enabled.allow_invalid_certificates == Some(true) => Ok(Vec::new()),
        (None, None) => tls::system_roots(),
    }
}

/// The driver takes CAs only as a file. A container with a read-only root can still write to `/dev/shm`.
fn temporary_file(text: &str) -> std::io::Result<NamedTempFile> {
    let mut file = NamedTempFile::new().or_else(|_| NamedTempFile::new_in("/dev/shm"))?;
    file.write_all(text.as_bytes())?;
    Ok(file)
}

/// Returns whether the reply to `hello` is from the router of a sharded cluster.
fn check_server(hello: &Document) -> Result<bool, Fault> {
    let (kind, text) = if hello.get_i32("maxWireVersion").unwrap_or(0) < WIRE_VERSION_MIN {
        (FailureKind::Setting, "its version is too old; upgrade it to MongoDB 8.0 or later")
    } else if hello.get_str("msg").is_ok_and(|role| role == "isdbgrid") {
        return Ok(true);
    } else if !hello.contains_key("setName") && !hello.contains_key("isreplicaset") {
        (
            FailureKind::Setting,
            "a standalone server has no transactions; start it with --replSet and run rs.initiate()",
        )
    } else if !hello.get_bool("isWritablePrimary").unwrap_or(false) {
        (FailureKind::ReadOnly, "the server is not the primary of a replica set")
    } else {
        return Ok(false);
    };
    Err(Fault::new(kind, text, true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_standalone_servers_are_permanent_errors() {
        for (hello, remedy) in [
            (doc! { "maxWireVersion": 21, "msg": "isdbgrid" }, "8.0 or later"),
            (doc! { "maxWireVersion": 25, "isWritablePrimary": true }, "--replSet"),
        ] {
            let error = check_server(&hello).unwrap_err().error;
            assert!(error.retry() == base::Retry::Never && error.to_string().contains(remedy), "{error}");
        }
    }
}
