//! The store in Redis: two hashes hold the values and the versions, and a sorted set orders the keys. Each operation
//! is one Lua script, and therefore atomic.

use std::time::Duration;

use bytes::Bytes;
use redis::aio::MultiplexedConnection;
use redis::{
    AsyncConnectionConfig, Client, Cmd, FromRedisValue, IntoConnectionInfo, RedisError, TlsCertificates,
};
use tokio::sync::Mutex;

use crate::write::Write;
use crate::{DatabaseSettings, Error, Row};

const TIMEOUT: Duration = Duration::from_secs(2);

/// Versions stay strings, because Lua's numbers have 53 bits.
const LOAD: &str = "
local version = redis.call('HGET', KEYS[2], ARGV[1])
if not version then return {} end
return {{ARGV[1], version, redis.call('HGET', KEYS[1], ARGV[1])}}";

const SCAN: &str = "
local rows = {}
for i, key in ipairs(redis.call('ZRANGEBYLEX', KEYS[3], ARGV[1], ARGV[2], 'LIMIT', 0, ARGV[3])) do
    rows[i] = {key, redis.call('HGET', KEYS[2], key), redis.call('HGET', KEYS[1], key)}
end
return rows";

/// The arguments are the expected version, the new version, and pairs of key and value with the guard first. An
/// empty value removes its key.
const COMMIT: &str = "
if (redis.call('HGET', KEYS[2], ARGV[3]) or '0') ~= ARGV[1] then return 0 end
for i = 3, #ARGV, 2 do
    if ARGV[i + 1] == '' then
        redis.call('HDEL', KEYS[1], ARGV[i])
        redis.call('HDEL', KEYS[2], ARGV[i])
        redis.call('ZREM', KEYS[3], ARGV[i])
    else
        redis.call('HSET', KEYS[1], ARGV[i], ARGV[i + 1])
        redis.call('HSET', KEYS[2], ARGV[i], ARGV[2])
        redis.call('ZADD', KEYS[3], 0, ARGV[i])
    end
end
return 1";

pub(crate) struct Redis {
    client: Client,
    keys: [String; 3],
    /// `None` after an error. The next operation connects again, and so follows a failover.
    connection: Mutex<Option<MultiplexedConnection>>,
    pub warnings: Vec<String>,
}

impl Redis {
    pub async fn open(settings: &DatabaseSettings, prefix: &str) -> Result<Self, Error> {
        let client = client(settings).map_err(|error| Error::Setting(error.to_string()))?;
        let keys = ["values", "versions", "keys"].map(|name| format!("{prefix}{name}"));
        let mut redis = Self { client, keys, connection: Mutex::new(None), warnings: Vec::new() };
        redis.send::<()>(&redis::cmd("PING")).await.map_err(|error| {
            match error.kind() == redis::ErrorKind::AuthenticationFailed || error.code() == Some("NOAUTH") {
                true => Error::Setting(format!("Redis rejected the login: {error}")),
                false => redis.unavailable(&error),
            }
        })?;
        // Some hosted servers do not allow this command.
        let info: String = redis.send(&redis::cmd("INFO")).await.unwrap_or_default();
        let risks = [
            (
                "aof_enabled:0",
                "Redis may lose operators, tasks and audit entries when it restarts; set appendonly yes",
            ),
            (
                "maxmemory_policy:allkeys",
                "Redis may evict the control store; set maxmemory-policy noeviction",
            ),
        ];
        redis
            .warnings
            .extend(risks.iter().filter(|(line, _)| info.contains(line)).map(|(_, risk)| (*risk).to_owned()));
        Ok(redis)
    }

    pub async fn load(&self, key: &str) -> Result<Option<Row<Bytes>>, Error> {
        Ok(self.rows(self.script(LOAD).arg(key)).await?.pop())
    }

    pub async fn scan(
        &self,
        prefix: &str,
        after: Option<&str>,
        count: usize,
    ) -> Result<Vec<Row<Bytes>>, Error> {
        let from = after.map_or_else(|| format!("[{prefix}"), |after| format!("({after}"));
        // No UTF-8 text has the byte 0xff.
        let to = [b"(", prefix.as_bytes(), b"\xff"].concat();
        self.rows(self.script(SCAN).arg(from).arg(to).arg(count)).await
    }

    pub async fn commit(&self, write: &Write, version: u64) -> Result<bool, Error> {
        let mut script = self.script(COMMIT);
        script.arg(write.expected).arg(version);
        for change in write.changes() {
            script.arg(&change.key).arg(change.value.as_deref().unwrap_or_default());
        }
        self.query(&script).await
    }

    fn unavailable(&self, error: &RedisError) -> Error {
        Error::Unavailable(format!("Redis at {}: {error}", self.client.get_connection_info().addr()))
    }

    fn script(&self, source: &str) -> Cmd {
        let mut command = redis::cmd("EVAL");
        command.arg(source).arg(self.keys.len()).arg(&self.keys);
        command
    }

    async fn rows(&self, command: &Cmd) -> Result<Vec<Row<Bytes>>, Error> {
        let rows: Vec<Vec<Vec<u8>>> = self.query(command).await?;
        rows.into_iter().map(row).collect()
    }

    /// Resends a command once if the connection was closed. That is safe, because a write is conditional.
    async fn query<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, Error> {
        match self.send(command).await {
            Err(error) if error.is_connection_dropped() => self.send(command).await,
            result => result,
        }
        .map_err(|error| self.unavailable(&error))
    }

    async fn send<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, RedisError> {
        let mut connection = {
            let mut shared = self.connection.lock().await;
            match &*shared {
                Some(connection) => connection.clone(),
                None => {
                    let config = AsyncConnectionConfig::new()
                        .set_connection_timeout(Some(TIMEOUT))
                        .set_response_timeout(Some(TIMEOUT));
                    let connecting =
                        Box::pin(self.client.get_multiplexed_async_connection_with_config(&config));
                    shared.insert(connecting.await?).clone()
                }
            }
        };
        match command.query_async(&mut connection).await {
            Ok(reply) => Ok(reply),
            Err(error) => {
                *self.connection.lock().await = None;
                Err(error)
            }
        }
    }
}

pub(crate) fn client(settings: &DatabaseSettings) -> Result<Client, RedisError> {
    let mut info = settings.url.trim().into_connection_info()?;
    if let Some(password) = &settings.password {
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

fn row(fields: Vec<Vec<u8>>) -> Result<Row<Bytes>, Error> {
    let mut fields = fields.into_iter();
    let key = String::from_utf8_lossy(&fields.next().unwrap_or_default()).into_owned();
    let version = fields.next().and_then(|digits| String::from_utf8(digits).ok()?.parse().ok());
    match (version, fields.next()) {
        (Some(version), Some(value)) => Ok(Row { key, version, value: value.into() }),
        _ => Err(Error::Damaged { key, cause: "Redis has lost its version or its value".to_owned() }),
    }
}
