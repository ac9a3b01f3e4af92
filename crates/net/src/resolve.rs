//! Name resolution for dials. A lookup runs on its own thread and outlives the dial that started it, so a
//! resolver that is slower than a caller's timeout still serves that caller's next attempt.

use std::collections::HashMap;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::InOrder;

/// How long a dial waits for a name without known addresses. The C library takes 5 s per dead name server.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a dial waits for a lookup before it uses the previous addresses.
const REFRESH_WAIT: Duration = Duration::from_millis(200);
/// Addresses this recent are used without another lookup.
const FRESH: Duration = Duration::from_secs(1);
/// Older addresses are not used, because they may belong to another machine by now.
const AGE_MAX: Duration = Duration::from_secs(600);
/// Maximum cached names, and therefore lookup threads. The least recently resolved name is evicted.
const NAMES_MAX: usize = 1_024;
/// Further addresses of one name are ignored.
const ADDRESSES_MAX: usize = 64;

/// The resolver of the operating system, shared by the whole process.
pub(crate) static SYSTEM: LazyLock<Resolver> =
    LazyLock::new(|| Resolver::new(|name| Ok(name.to_socket_addrs()?.collect())));

type Lookup = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

/// A cache in front of a blocking lookup function, with at most one lookup per name in progress.
pub(crate) struct Resolver {
    lookup: Arc<Lookup>,
    names: Mutex<HashMap<String, watch::Sender<Entry>>>,
}

#[derive(Default)]
struct Entry {
    /// The least recently dialled address comes first.
    addresses: Vec<SocketAddr>,
    resolved: Option<Instant>,
    pending: bool,
    /// The error of the last lookup.
    failure: Option<(io::ErrorKind, String)>,
}

impl Resolver {
    pub fn new(lookup: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static) -> Self {
        Self { lookup: Arc::new(lookup), names: Mutex::default() }
    }

    /// Returns the addresses of `host:port`, the least recently dialled first. Cancel-safe.
    pub async fn resolve(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(literal) = name.parse() {
            return Ok(vec![literal]);
        }
        let entry = self.entry(name)?;
        self.refresh(name, &entry);
        let wait = if entry.borrow().is_younger(AGE_MAX) { REFRESH_WAIT } else { RESOLVE_TIMEOUT };
        // After a timeout, the entry still holds the previous result.
        let _ = timeout(wait, entry.subscribe().wait_for(|entry| !entry.pending).in_order()).await;
        let entry = entry.borrow();
        match &entry.failure {
            _ if entry.is_younger(AGE_MAX) => Ok(entry.addresses.clone()),
            Some((kind, why)) => Err(io::Error::new(*kind, why.clone())),
            None => {
                let why = format!("the name lookup timed out after {RESOLVE_TIMEOUT:?}");
                Err(io::Error::new(io::ErrorKind::TimedOut, why))
            }
        }
    }

    /// Moves an address to the end of its name's list. Retries thus reach every address, even if the caller
    /// times out early or the first address accepts connections and never responds.
    pub fn dialled(&self, name: &str, address: SocketAddr) {
        if let Some(entry) = self.names.lock().get(name) {
            entry.send_modify(|entry| entry.addresses.sort_by_key(|known| *known == address));
        }
    }

    fn entry(&self, name: &str) -> io::Result<watch::Sender<Entry>> {
        let mut names = self.names.lock();
        if names.len() >= NAMES_MAX && !names.contains_key(name) {
            let idle = names.iter().filter(|(_, entry)| !entry.borrow().pending);
            let oldest = idle.min_by_key(|(_, entry)| entry.borrow().resolved).map(|(name, _)| name.clone());
            names.remove(&oldest.ok_or_else(|| io::Error::other("too many name lookups are pending"))?);
        }
        Ok(names.entry(name.to_owned()).or_default().clone())
    }

    /// Starts a lookup, unless one is pending or has just finished.
    fn refresh(&self, name: &str, entry: &watch::Sender<Entry>) {
        let due = entry.send_if_modified(|entry| {
            let due = !entry.pending && !entry.is_younger(FRESH);
            entry.pending |= due;
            due
        });
        if !due {
            return;
        }
        let (lookup, name, shared) = (self.lookup.clone(), name.to_owned(), entry.clone());
        // A blocking task of the runtime would delay the exit of the process until the lookup ends.
        let spawned = std::thread::Builder::new().name("resolver".into()).spawn(move || {
            let result = lookup(&name);
            shared.send_modify(|entry| entry.finish(result));
        });
        if let Err(error) = spawned {
            entry.send_modify(|entry| entry.finish(Err(error)));
        }
    }
}

impl Entry {
    fn is_younger(&self, age: Duration) -> bool {
        self.resolved.is_some_and(|resolved| resolved.elapsed() < age)
    }

    fn finish(&mut self, result: io::Result<Vec<SocketAddr>>) {
        self.pending = false;
        match result {
            Ok(mut addresses) => {
                addresses.truncate(ADDRESSES_MAX);
                // New addresses come first, and known ones keep their order.
                addresses.sort_by_key(|new| self.addresses.iter().position(|known| known == new));
                (self.addresses, self.resolved, self.failure) = (addresses, Some(Instant::now()), None);
            }
            Err(error) => self.failure = Some((error.kind(), error.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::{SyncSender, sync_channel};

    type Results = SyncSender<io::Result<Vec<SocketAddr>>>;

    /// A resolver whose lookups block until the test supplies a result.
    fn scripted() -> (Resolver, Results) {
        let (results, next) = sync_channel(4);
        let next = Mutex::new(next);
        (Resolver::new(move |_| next.lock().recv().unwrap_or(Ok(Vec::new()))), results)
    }

    fn at(host: u8) -> SocketAddr {
        ([192, 0, 2, host], 1).into()
    }

    fn age(resolver: &Resolver, by: Duration) {
        let entry = resolver.entry("a:1").unwrap();
        entry.send_modify(|entry| entry.resolved = entry.resolved.and_then(|at| at.checked_sub(by)));
    }

    async fn finished(resolver: &Resolver) {
        resolver.entry("a:1").unwrap().subscribe().wait_for(|entry| !entry.pending).await.unwrap();
    }

    /// The script has one result, so a second lookup would block for ever.
    #[tokio::test]
    async fn lookup_outlives_a_cancelled_dial() {
        let (resolver, results) = scripted();
        for _ in 0..3 {
            assert!(timeout(Duration::from_millis(1), resolver.resolve("a:1")).await.is_err());
        }
        results.send(Ok(vec![at(1)])).unwrap();
        finished(&resolver).await;
        assert_eq!(resolver.resolve("a:1").await.unwrap(), [at(1)]);
    }

    #[tokio::test]
    async fn slow_or_failed_lookup_yields_the_previous_addresses() {
        let (resolver, results) = scripted();
        results.send(Ok(vec![at(1)])).unwrap();
        resolver.resolve("a:1").await.unwrap();
        age(&resolver, FRESH);
        assert_eq!(resolver.resolve("a:1").await.unwrap(), [at(1)], "the lookup is blocked");
        results.send(Err(io::Error::other("no name server"))).unwrap();
        finished(&resolver).await;
        assert_eq!(resolver.resolve("a:1").await.unwrap(), [at(1)], "the lookup has failed");
        results.send(Ok(vec![at(2)])).unwrap();
        finished(&resolver).await;
        assert_eq!(resolver.resolve("a:1").await.unwrap(), [at(2)]);
        age(&resolver, AGE_MAX);
        results.send(Err(io::Error::other("no name server"))).unwrap();
        assert_eq!(resolver.resolve("a:1").await.unwrap_err().to_string(), "no name server");
    }

    #[tokio::test]
    async fn dialled_address_stays_last_across_lookups() {
        let (resolver, results) = scripted();
        results.send(Ok(vec![at(1), at(2)])).unwrap();
        resolver.resolve("a:1").await.unwrap();
        resolver.dialled("a:1", at(1));
        age(&resolver, AGE_MAX);
        results.send(Ok(vec![at(1), at(2), at(3)])).unwrap();
        assert_eq!(resolver.resolve("a:1").await.unwrap(), [at(3), at(2), at(1)]);
    }
}
