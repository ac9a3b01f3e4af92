//! Connects to the primary: at a fixed address, or at the one that a Sentinel returns. It sends no store commands.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Client, ConnectionAddr, ErrorKind, IntoConnectionInfo, RedisError, RedisResult,
    TlsCertificates,
};

use crate::{DatabaseSettings, RedisOptions};

const TIMEOUT: Duration = Duration::from_secs(2);
const SENTINELS_MAX: usize = 16;
const SENTINEL_PORT: u16 = 26_379;
const SENTINEL_FORM: &str = "expected redis+sentinel://HOST:PORT,HOST:PORT/MASTER_NAME[/DATABASE]";

pub(crate) struct Primary {
    /// The configured address, for messages.
    pub name: String,
    source: Source,
}

enum Source {
    Fixed(Box<Client>),
    Sentinels(Box<Sentinels>),
}

struct Sentinels {
    hosts: Vec<String>,
    master_name: String,
    scheme: String,
    /// The URL's `USER:PASSWORD@`, or nothing.
    login: String,
    database: String,
    settings: DatabaseSettings,
    sentinel_password: Option<String>,
    /// Each attempt uses the next Sentinel, so a silent or outdated one cannot block the others.
    next_host: AtomicUsize,
}

impl Primary {
    /// Validates the settings without connecting.
    pub fn new(settings: &DatabaseSettings, options: &RedisOptions) -> Result<Self, String> {
        let url = settings.url.trim();
        if let Some((scheme @ ("redis" | "rediss"), rest)) = url.split_once("+sentinel://") {
            let sentinels = Sentinels::parse(scheme, rest, settings, options)?;
            let name = format!("{}/{}", sentinels.hosts.join(","), sentinels.master_name);
            return Ok(Self { name, source: Source::Sentinels(Box::new(sentinels)) });
        }
        let client =
            client(url, settings.password.as_deref(), settings).map_err(|error| error.to_string())?;
        Ok(Self {
            name: client.get_connection_info().addr().to_string(),
            source: Source::Fixed(Box::new(client)),
        })
    }

    pub fn has_sentinels(&self) -> bool {
        matches!(self.source, Source::Sentinels(_))
    }

    /// Returns the configured `HOST:PORT` addresses that are reached over TCP without TLS.
    pub fn plaintext_addresses(&self) -> Vec<String> {
        match &self.source {
            Source::Fixed(client) => match client.get_connection_info().addr() {
                ConnectionAddr::Tcp(host, port) => vec![address(host, *port)],
                _ => Vec::new(),
            },
            Source::Sentinels(sentinels) if sentinels.scheme == "redis" => sentinels.hosts.clone(),
            Source::Sentinels(_) => Vec::new(),
        }
    }

    pub async fn connect(&self) -> RedisResult<MultiplexedConnection> {
        match &self.source {
            Source::Fixed(client) => connect_to_primary(client).await,
            Source::Sentinels(sentinels) => sentinels.connect().await,
        }
    }
}

impl Sentinels {
    fn parse(
        scheme: &str,
        rest: &str,
        settings: &DatabaseSettings,
        options: &RedisOptions,
    ) -> Result<Self, String> {
        let (login, rest) = rest.split_at(rest.rfind('@').map_or(0, |at| at + 1));
        let (hosts, path) = rest.split_once('/').ok_or(SENTINEL_FORM)?;
        let (master_name, database) = path.split_once('/').unwrap_or((path, ""));
        if master_name.is_empty() || rest.contains(['?', '#', ' ']) {
            return Err(SENTINEL_FORM.to_owned());
        }
        let with_port = |host: &str| match host.contains(':') && !host.ends_with(']') {
            true => host.to_owned(),
            false => format!("{host}:{SENTINEL_PORT}"),
        };
        let sentinels = Self {
            hosts: hosts.split(',').map(with_port).collect(),
            master_name: master_name.to_owned(),
            scheme: scheme.to_owned(),
            login: login.to_owned(),
            database: database.to_owned(),
            settings: settings.clone(),
            sentinel_password: options.sentinel_password.clone(),
            next_host: AtomicUsize::new(0),
        };
        if sentinels.hosts.len() > SENTINELS_MAX {
            return Err(format!("it lists more than {SENTINELS_MAX} Sentinels"));
        }
        for host in &sentinels.hosts {
            sentinels.logged_in(host, database).map_err(|error| format!("{error}; {SENTINEL_FORM}"))?;
        }
        Ok(sentinels)
    }

    /// Tries each Sentinel once. A rejection is reported in preference to an unreachable Sentinel.
    async fn connect(&self) -> RedisResult<MultiplexedConnection> {
        let first = self.next_host.load(Ordering::Relaxed) % self.hosts.len();
        let mut errors = Vec::new();
        for (at, host) in self.hosts.iter().enumerate().cycle().skip(first).take(self.hosts.len()) {
            self.next_host.store(at + 1, Ordering::Relaxed);
            match self.connect_through(host).await {
                Ok(connection) => return Ok(connection),
                Err(error) => errors.push(error),
            }
        }
        Err(errors.into_iter().min_by_key(RedisError::is_io_error).expect("a URL has at least one host"))
    }

    async fn connect_through(&self, host: &str) -> RedisResult<MultiplexedConnection> {
        let password = self.sentinel_password.as_deref();
        let sentinel = client(&format!("{}://{host}", self.scheme), password, &self.settings)?;
        let address = match self.primary_address(&sentinel).await {
            Err(error) if password.is_none() && is_login_error(&error) => {
                self.primary_address(&self.logged_in(host, "")?).await?
            }
            address => address?,
        };
        connect_to_primary(&self.logged_in(&address, &self.database)?).await
    }

    async fn primary_address(&self, sentinel: &Client) -> RedisResult<String> {
        let mut command = redis::cmd("SENTINEL");
        command.arg("get-master-addr-by-name").arg(&self.master_name);
        let found: Option<(String, u16)> = command.query_async(&mut connect(sentinel).await?).await?;
        let (host, port) =
            found.ok_or((ErrorKind::InvalidClientConfig, "the Sentinel has no master of this name"))?;
        Ok(address(&host, port))
    }

    /// Returns a client with the login of the data servers.
    fn logged_in(&self, address: &str, database: &str) -> RedisResult<Client> {
        let url = format!("{}://{}{address}/{database}", self.scheme, self.login);
        client(&url, self.settings.password.as_deref(), &self.settings)
    }
}

fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

pub(super) fn is_login_error(error: &RedisError) -> bool {
    error.kind() == ErrorKind::AuthenticationFailed || error.code() == Some("NOAUTH")
}

fn client(url: &str, password: Option<&str>, settings: &DatabaseSettings) -> RedisResult<Client> {
    let mut info = url.into_connection_info()?;
    if let Some(password) = password {
        let login = info.redis_settings().clone().set_password(password);
        info = info.set_redis_settings(login);
    }
    match &settings.ca {
        Some(ca) => {
            Client::build_with_tls(info, TlsCertificates { client_tls: None, root_cert: Some(ca.clone()) })
        }
        None => Client::open(info),
    }
}

/// Rejects a replica, whose outdated rows could authenticate a deleted token.
async fn connect_to_primary(client: &Client) -> RedisResult<MultiplexedConnection> {
    let mut connection = connect(client).await?;
    match redis::cmd("INFO").arg("replication").query_async::<String>(&mut connection).await {
        Ok(info) if info.contains("role:slave") => {
            Err((ErrorKind::InvalidClientConfig, "the server is a read-only replica").into())
        }
        Err(error) if error.is_io_error() => Err(error),
        // Some hosted servers do not allow this command.
        _ => Ok(connection),
    }
}

async fn connect(client: &Client) -> RedisResult<MultiplexedConnection> {
    let config = AsyncConnectionConfig::new()
        .set_connection_timeout(Some(TIMEOUT))
        .set_response_timeout(Some(TIMEOUT));
    Box::pin(client.get_multiplexed_async_connection_with_config(&config)).await
}
