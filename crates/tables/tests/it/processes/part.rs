//! Child processes: the test binary itself, with its role in an environment variable.

use std::io::Write;
use std::net::SocketAddr;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use base::{Epoch, NodeId};
use global_cache::{Config, Env as ServerEnv};
use net::Security;
use node::Clock;
use node::config::Time;
use servers::process::{Capture, Launcher, Process, own_test};
use std::sync::Arc;
use tables::backend::{Backend, Database, DatabaseSettings};
use tables::global_cache_client::client::{Addresses, Client, Env};
use tables::{Db, Settings};

use super::bank::Bank;
use super::storage::Remote;

/// The role: `arbiter ADDR EPOCH` or `provider NODE EPOCH ARBITER STORAGE`. Without it, `child` does nothing.
const PART: &str = "LINKSTEAD_TABLES_TEST_PART";
/// Upper bound for any wait, even on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(60);
/// An unresponsive provider is evicted after this time.
pub const EVICTION: Duration = Duration::from_millis(3_500);

pub fn config(listen: SocketAddr) -> Config {
    Config {
        listen,
        renew: Time::millis(200),
        self_release: Time::millis(1_200),
        flush: Time::millis(600),
        ping: Time::millis(100),
        eviction: Time(EVICTION),
        ..Config::default()
    }
}

/// Entry point of the child processes that the tests start, freeze and kill.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn child() {
    let Ok(part) = std::env::var(PART) else { return };
    let words: Vec<&str> = part.split(' ').collect();
    match words[..] {
        ["arbiter", addr, epoch] => global_cache(addr.parse().unwrap(), epoch.parse().unwrap()).await,
        ["provider", node, epoch, global_cache, storage] => {
            let db = connect(node, epoch.parse().unwrap(), global_cache, storage).await;
            trade(node, Bank::new(db)).await;
        }
        _ => panic!("{part}"),
    }
}

async fn global_cache(addr: SocketAddr, epoch: u64) {
    let node = NodeId::new("global-cache-1").unwrap();
    let env = ServerEnv { cluster: "test".into(), node, epoch: Epoch(epoch), security: Security::Insecure };
    let server = global_cache::start(&config(addr), env).await.unwrap();
    say(&format!("arbiter {}", server.addr));
    std::future::pending().await
}

/// The storage: one behind a socket of the test, or a database server.
async fn backend(storage: &str) -> Arc<dyn Backend> {
    match storage.parse() {
        Ok(addr) => Arc::new(Remote::new(addr)),
        Err(_) => loop {
            let settings =
                DatabaseSettings { timeout: Duration::from_secs(1), ..DatabaseSettings::new(storage) };
            match Database::open(&settings).await {
                Ok(database) => return Arc::new(database),
                // Sleep: a server that is being restarted refuses at once.
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        },
    }
}

/// A provider's database over the shared storage.
pub async fn connect(node: &str, epoch: u64, global_cache: &str, storage: &str) -> Db {
    let backend = backend(storage).await;
    let (cluster, node, clock) = ("test".to_owned(), NodeId::new(node).unwrap(), Clock::start());
    let security = Security::Insecure;
    let addresses = Addresses::Listed(vec![global_cache.to_owned()]);
    let storages = backend.id().map(|id| (backend.name().to_owned(), id)).into_iter().collect();
    let env =
        Env { cluster, node: node.clone(), epoch: Epoch(epoch), security, clock, storages, place: addresses };
    let client = Arc::new(Client::new(env));
    let opening = Db::with(Settings::new(node), backend, client.clone(), clock).unwrap();
    client.start(opening.listener()).unwrap();
    opening.done()
}

async fn trade(node: &str, bank: Bank) {
    for number in 0..u64::MAX {
        match bank.trade(node, number).await {
            Ok(count) => say(&format!("acknowledged {count}")),
            Err(error) => say(&format!("failed: {error}")),
        }
    }
}

/// Its parent may be gone.
fn say(line: &str) {
    let mut out = std::io::stdout();
    if writeln!(out, "{line}").and_then(|()| out.flush()).is_err() {
        std::process::exit(0);
    }
}

/// A running child process and its output.
pub struct Part {
    child: Process,
    /// The last trade that it has acknowledged.
    pub acknowledged: u64,
}

impl Part {
    pub fn start(what: &str) -> Self {
        let launcher = Launcher::new(Capture::Stdout).lines_max(1_000_000);
        let child = launcher.start(own_test("processes::part::child").env(PART, what)).unwrap();
        Self { child, acknowledged: 0 }
    }

    /// Waits for a line that begins with this, and gives the rest of it.
    pub fn wait_for(&mut self, begin: &str) -> String {
        let until = Instant::now() + PATIENCE;
        loop {
            let line = self.line(until.saturating_duration_since(Instant::now())).unwrap();
            if let Some(at) = line.find(begin) {
                return line[at + begin.len()..].to_owned();
            }
        }
    }

    fn line(&mut self, within: Duration) -> Result<String, RecvTimeoutError> {
        let line = self.child.next_line(within)?.text;
        if let Some(count) = line.split("acknowledged ").nth(1).and_then(|count| count.parse().ok()) {
            self.acknowledged = count;
        }
        Ok(line)
    }

    /// Waits until it has acknowledged so many trades more, from now on.
    pub fn trades(&mut self, more: u64) {
        while self.line(Duration::ZERO).is_ok() {}
        let (until, wanted) = (Instant::now() + PATIENCE, self.acknowledged + more);
        let mut last = String::new();
        while self.acknowledged < wanted {
            match self.line(until.saturating_duration_since(Instant::now())) {
                Ok(line) => last = line,
                Err(error) => panic!("{error}: {} of {wanted} trades; last {last:?}", self.acknowledged),
            }
        }
    }

    pub fn signal(&self, name: &str) {
        self.child.signal(name);
    }

    /// `kill -9`; gives the last trade that it has acknowledged.
    pub fn kill(mut self) -> u64 {
        self.child.kill();
        while self.line(Duration::from_secs(1)).is_ok() {}
        self.acknowledged
    }
}
