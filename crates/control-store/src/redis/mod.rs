//! The store in Redis: two hashes hold the values and the versions, and a sorted set orders the keys. Each operation
//! is one Lua script, and therefore atomic.
//!
//! Redis replicates asynchronously, so each write is followed by `WAIT` on the same connection.

mod primary;

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use redis::aio::MultiplexedConnection;
use redis::{Cmd, FromRedisValue, RedisError, RedisResult};
use tokio::sync::Mutex;

use crate::write::Write;
use crate::{DatabaseSettings, Error, RedisOptions, Row};

pub(crate) use primary::Primary;

/// How long a write waits for the replicas. It is shorter than the time limit of a reply.
const WAIT_MS: u64 = 1_000;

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

/// The arguments are the configured number of replicas or an empty string, the expected version, the new version, and
/// pairs of key and value with the guard first. An empty value removes its key. The reply is whether the write was
/// applied, the number of replicas that it needs, and the number that are online.
///
/// The empty field of the versions, which is no valid key, records that the store is replicated; Redis forgets a replica
/// that disconnects. It is also written after a conflict, so that `WAIT` covers the first attempt of a resent write. It
/// is written last, because a full Redis admits a script whose first write is a removal.
const COMMIT: &str = "
if redis.replicate_commands then redis.replicate_commands() end
local info = redis.pcall('INFO', 'replication')
local online = type(info) == 'string' and select(2, info:gsub('state=online', ''))
local needed = tonumber(ARGV[1]) or (online and online > 0 and 1) or redis.call('HEXISTS', KEYS[2], '')
if online and online < needed then return {0, needed, online} end
local applies = (redis.call('HGET', KEYS[2], ARGV[4]) or '0') == ARGV[2]
if applies then
    for i = 4, #ARGV, 2 do
        if ARGV[i + 1] == '' then
            redis.call('HDEL', KEYS[1], ARGV[i])
            redis.call('HDEL', KEYS[2], ARGV[i])
            redis.call('ZREM', KEYS[3], ARGV[i])
        else
            redis.call('HSET', KEYS[1], ARGV[i], ARGV[i + 1])
            redis.call('HSET', KEYS[2], ARGV[i], ARGV[3])
            redis.call('ZADD', KEYS[3], 0, ARGV[i])
        end
    end
end
if needed > 0 then redis.call('HSET', KEYS[2], '', ARGV[3]) else redis.call('HDEL', KEYS[2], '') end
return {applies and 1 or 0, needed, online or needed}";

/// A connection, and the number of failures before it was opened.
type Slot = Mutex<Option<(MultiplexedConnection, u64)>>;

pub(crate) struct Redis {
    primary: Primary,
    keys: [String; 3],
    replicas: Option<u8>,
    reader: Slot,
    /// `WAIT` blocks its connection, so writes have their own.
    writer: Slot,
    failures: AtomicU64,
    pub warnings: Vec<String>,
}

struct Committed {
    is_applied: bool,
    replicas_needed: u32,
    replicas_reached: u32,
}

impl Redis {
    pub async fn open(
        settings: &DatabaseSettings,
        prefix: &str,
        options: &RedisOptions,
    ) -> Result<Self, Error> {
        let primary = Primary::new(settings, options).map_err(Error::Setting)?;
        let keys = ["values", "versions", "keys"].map(|name| format!("{prefix}{name}"));
        let replicas = options.replicas.or(primary.has_sentinels().then_some(1));
        let mut redis = Self {
            primary,
            keys,
            replicas,
            reader: Slot::default(),
            writer: Slot::default(),
            failures: AtomicU64::new(0),
            warnings: Vec::new(),
        };
        redis.read::<()>(&redis::cmd("PING")).await.map_err(|error| {
            match primary::is_login_error(&error) {
                true => Error::Setting(format!("Redis rejected the login: {error}")),
                false => redis.unavailable(&error),
            }
        })?;
        // Some hosted servers do not allow this command.
        let info: String = redis.read(&redis::cmd("INFO")).await.unwrap_or_default();
        let has_replica = replicas.is_some_and(|count| count > 0) || !info.contains("connected_slaves:0");
        if info.contains("aof_enabled:0") && !has_replica {
            let why = "Redis has no append-only file and no replica, so its restart would lose operators, tasks \
                       and audit entries; set appendonly yes";
            return Err(Error::Setting(why.to_owned()));
        }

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
        if replicas.is_none() && !info.contains("connected_slaves:") {
            redis
                .warnings
                .push("Redis does not report its replicas; set control.registry.replicas".to_owned());
        }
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
        script.arg(self.replicas.map(|count| count.to_string()).unwrap_or_default());
        script.arg(write.expected).arg(version);
        for change in write.changes() {
            script.arg(&change.key).arg(change.value.as_deref().unwrap_or_default());
        }
        let committed = self.query(&self.writer, |connection| commit_and_wait(connection, &script)).await;
        let Committed { is_applied, replicas_needed, replicas_reached } =
            committed.map_err(|error| self.unavailable(&error))?;
        if replicas_reached < replicas_needed {
            // The replicas may have moved to a new primary.
            self.disconnect();
            return Err(Error::Unavailable(format!(
                "Redis at {} reaches {replicas_reached} of the {replicas_needed} replicas that a write needs; restore \
                 them, or lower control.registry.replicas",
                self.primary.name
            )));
        }
        Ok(is_applied)
    }

    fn unavailable(&self, error: &RedisError) -> Error {
        Error::Unavailable(format!("Redis at {}: {error}", self.primary.name))
    }

    fn script(&self, source: &str) -> Cmd {
        let mut command = redis::cmd("EVAL");
        command.arg(source).arg(self.keys.len()).arg(&self.keys);
        command
    }

    async fn rows(&self, command: &Cmd) -> Result<Vec<Row<Bytes>>, Error> {
        let rows: Vec<Vec<Vec<u8>>> = self.read(command).await.map_err(|error| self.unavailable(&error))?;
        rows.into_iter().map(row).collect()
    }

    async fn read<T: FromRedisValue>(&self, command: &Cmd) -> RedisResult<T> {
        self.query(&self.reader, |mut connection| async move { command.query_async(&mut connection).await })
            .await
    }

    /// Repeats an operation once if the connection was closed. That is safe, because a write is conditional.
    async fn query<T, F>(&self, slot: &Slot, operation: impl Fn(MultiplexedConnection) -> F) -> RedisResult<T>
    where
        F: Future<Output = RedisResult<T>>,
    {
        let mut is_resent = false;
        loop {
            let error = match operation(self.connection(slot).await?).await {
                Ok(reply) => return Ok(reply),
                Err(error) => error,
            };
            self.disconnect();
            if !error.is_connection_dropped() || std::mem::replace(&mut is_resent, true) {
                return Err(error);
            }
        }
    }

    async fn connection(&self, slot: &Slot) -> RedisResult<MultiplexedConnection> {
        let mut shared = slot.lock().await;
        let failures = self.failures.load(Ordering::Relaxed);
        if let Some((connection, _)) = shared.as_ref().filter(|(_, before)| *before == failures) {
            return Ok(connection.clone());
        }
        let connection = Box::pin(self.primary.connect()).await?;
        *shared = Some((connection.clone(), failures));
        Ok(connection)
    }

    /// Makes both reads and writes connect again, so that neither stays on a former primary.
    fn disconnect(&self) {
        self.failures.fetch_add(1, Ordering::Relaxed);
    }
}

async fn commit_and_wait(mut connection: MultiplexedConnection, script: &Cmd) -> RedisResult<Committed> {
    let (is_applied, replicas_needed, online): (bool, u32, u32) = script.query_async(&mut connection).await?;
    let replicas_reached = match (1..=online).contains(&replicas_needed) {
        true => redis::cmd("WAIT").arg(replicas_needed).arg(WAIT_MS).query_async(&mut connection).await?,
        false => online,
    };
    Ok(Committed { is_applied, replicas_needed, replicas_reached })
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
