//! Ticket authentication. The signature is verified here and single use is enforced by the service manager. A
//! ticket is consumed before its session is logged in.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use base::LinkSid;
use node::discovery::{Claim, ClaimError};
pub use node::tickets::parse_key_file;
use node::{Directory, files};
use parking_lot::Mutex;
use wire::code::{self, Code};
use wire::ticket::{Expect, Hex, KEY_FILE_BYTES_MAX, Key, Keys, Ticket};

use super::{AuthResult, AuthStep};
use crate::router::Proof;

/// Timeout for claiming a ticket at the service manager.
const CLAIM: Duration = Duration::from_secs(3);

/// Where used tickets are recorded.
#[derive(Debug)]
pub enum Replay {
    /// At the service manager, for all linkds.
    Directory { directory: Directory, node: String },
    /// In this linkd's memory: a ticket can be used once per linkd, and again after a restart.
    Local(Arc<Used>),
}

/// Used tickets, retained until they expire.
#[derive(Debug)]
pub struct Used {
    used_max: usize,
    table: Mutex<Table>,
}

#[derive(Debug, Default)]
struct Table {
    used: BTreeSet<String>,
    due: BTreeMap<u64, Vec<String>>,
}

impl Used {
    pub fn new(used_max: usize) -> Self {
        Self { used_max, table: Mutex::default() }
    }

    fn first(&self, now_unix: u64, key: String, seconds: u64) -> Result<(), &'static Code> {
        let mut table = self.table.lock();
        while let Some(over) = table.due.first_entry().filter(|over| *over.key() <= now_unix) {
            for key in over.remove() {
                table.used.remove(&key);
            }
        }
        if table.used.contains(&key) {
            return Err(&code::TICKET_REPLAYED);
        }
        // Evicting an entry would make its ticket valid again.
        if table.used.len() >= self.used_max {
            return Err(&code::BUSY);
        }
        table.used.insert(key.clone());
        table.due.entry(now_unix + seconds).or_default().push(key);
        Ok(())
    }
}

impl Replay {
    /// Consumes `key` once. A retry by the same session succeeds.
    pub(crate) fn consume(&self, sid: LinkSid, key: String, now_unix: u64, seconds: u64) -> Consumed {
        match self {
            Self::Local(used) => Consumed::Here(used.first(now_unix, key, seconds)),
            Self::Directory { directory: service_manager, node } => {
                let value = format!("{node} {} {sid}", service_manager.current_epoch().0).into_bytes();
                let ttl = Duration::from_secs(seconds);
                Consumed::There(service_manager.clone(), Claim { key, value, ttl, outlives_node: true })
            }
        }
    }
}

/// A local result, or a claim to send to the service manager.
pub(crate) enum Consumed {
    Here(Result<(), &'static Code>),
    There(Directory, Claim),
}

impl Consumed {
    /// Yields `outcome` if this was the first use.
    pub fn then(self, outcome: AuthResult) -> AuthStep {
        match self {
            Self::Here(Ok(())) => AuthStep::Judged(outcome),
            Self::Here(Err(code)) => code.into(),
            Self::There(service_manager, claim) => AuthStep::Waits(Box::pin(async move {
                match service_manager.claim(claim, CLAIM).await {
                    Ok(()) => outcome,
                    Err(ClaimError::Taken) => Err(&code::TICKET_REPLAYED),
                    Err(ClaimError::Refused { name, text }) => {
                        tracing::error!(
                            code = name,
                            text,
                            "failed to consume a ticket at the service manager; refusing the login"
                        );
                        Err(&code::AUTH_REFUSED)
                    }
                    // Fail closed: without the service manager, a replay cannot be detected.
                    Err(ClaimError::NotNow | ClaimError::Unknown | ClaimError::Full) => Err(&code::BUSY),
                }
            })),
        }
    }
}

/// Verifies tickets.
#[derive(Debug)]
pub struct Tickets {
    /// The required audience: the cluster name.
    audience: String,
    paths: Vec<PathBuf>,
    /// Keys passed in memory.
    given: Vec<Key>,
    keys: ArcSwap<Keys>,
    replay: Replay,
}

impl Tickets {
    /// Loads the keys. The error gives the file and the cause.
    pub fn new(
        audience: String,
        paths: Vec<PathBuf>,
        given: Vec<Key>,
        replay: Replay,
    ) -> Result<Self, String> {
        let keys = load(&paths, &given)?;
        Ok(Self { audience, paths, given, keys: ArcSwap::from_pointee(keys), replay })
    }

    pub fn begin(&self, sid: LinkSid, proof: &Proof) -> AuthStep {
        let now_unix = node::clock::unix_seconds();
        let expect = Expect {
            now_unix,
            audience: &self.audience,
            app: proof.app_version,
            account: proof.account.as_ref(),
        };
        match Ticket::verify(proof.token.expose(), &self.keys.load(), expect) {
            Ok(ticket) => {
                let (key, seconds) =
                    (format!("ticket/{}", Hex(&ticket.id)), ticket.remembered_seconds(now_unix));
                self.replay.consume(sid, key, now_unix, seconds).then(Ok(ticket.account))
            }
            Err(error) => error.code().into(),
        }
    }

    /// Returns whether every key is past its `retire_at`, so that no ticket is valid.
    pub(super) fn all_retired(&self) -> bool {
        let now = node::clock::unix_seconds();
        let retired = |key: &Key| key.retire_at.is_some_and(|at| now >= at);
        read(&self.paths).is_ok_and(|keys| keys.iter().chain(&self.given).all(retired))
    }

    pub fn reload(&self) {
        match load(&self.paths, &self.given) {
            Ok(keys) if keys == **self.keys.load() => {}
            Ok(keys) => {
                tracing::info!(kids = ?keys.kids().collect::<Vec<_>>(), "reloaded ticket keys");
                self.keys.store(Arc::new(keys));
            }
            Err(why) => bad_reload(&why),
        }
    }
}

/// Logs and counts a failed reload.
pub(crate) fn bad_reload(why: &str) {
    count_bad_reload();
    tracing::error!(why, "failed to reload authentication keys; keeping the previous keys");
}

pub(super) fn count_bad_reload() {
    metrics::counter!("linkstead_linkd_auth_key_reload_failures_total").increment(1);
}

fn load(paths: &[PathBuf], given: &[Key]) -> Result<Keys, String> {
    Keys::new(read(paths)?.into_iter().chain(given.iter().cloned())).map_err(|error| error.to_string())
}

fn read(paths: &[PathBuf]) -> Result<Vec<Key>, String> {
    let read = |path: &PathBuf| {
        let at = |why: &dyn std::fmt::Display| format!("{}: {why}", path.display());
        let text = files::read(path, KEY_FILE_BYTES_MAX).map_err(|error| at(&error))?;
        parse_key_file(&text, Key::parse).map_err(|error| at(&error))
    };
    paths.iter().map(read).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: BI-021.
    #[test]
    fn local_store_rejects_replays_and_overflow() {
        let used = Used::new(2);
        let first = |now, key: &str| used.first(now, key.to_owned(), 10).map_err(|code| code.name);
        assert_eq!((first(100, "a"), first(100, "a")), (Ok(()), Err("TICKET_REPLAYED")));
        assert_eq!((first(101, "b"), first(101, "c")), (Ok(()), Err("BUSY")));
        assert_eq!((first(109, "a"), first(110, "c")), (Err("TICKET_REPLAYED"), Ok(())));
    }

    #[test]
    fn key_file_may_have_a_mark_and_comments() {
        let signer = wire::ticket::Signer::new(1, &[7; 32]);
        let parse = |text: &str| parse_key_file(text.as_bytes(), Key::parse);
        let public = signer.public().to_string();
        let windows = format!("\u{feff}{}", public.replace('\n', "\r\n"));
        for text in [windows, format!("The key of May\n{public}# from Ann\n")] {
            assert_eq!(parse(&text), Ok(signer.public()));
        }
        assert!(parse(&format!("# a\n{public}retire-at 0\n")).unwrap_err().starts_with("line 5: "));
        assert!(parse(&signer.secret_file()).unwrap_err().starts_with("it holds a private ticket key"));
        assert!(parse("-----BEGIN PUBLIC KEY-----\n").unwrap_err().starts_with("it holds a public key"));
    }
}
