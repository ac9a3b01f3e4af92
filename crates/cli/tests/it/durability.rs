//! A service manager with a store loses no acknowledged write when it is killed.

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use base::{Epoch, NodeId};
use node::config::NodeConfig;
use node::discovery::{Claim, ClaimError, Directory, IdsError};
use servers::cluster::{self, Layout, Role};
use tokio_util::sync::CancellationToken;

use crate::process::{Process, free_addr, linkstead};

const PATIENCE: Duration = Duration::from_secs(20);
const ROUNDS: u64 = 3;

fn start(addr: &str, store: &str, dir: &Path) -> cluster::Node {
    let spec = Layout::insecure(Vec::new()).node(Role::ServiceManager, "service-manager-1").with([
        format!("service_manager.listen={addr}"),
        format!("service_manager.store={store}"),
        format!("service_manager.data_dir={}", dir.display()),
    ]);
    spec.spawn(linkstead(&["service-manager", "--profile", "dev"])).ready()
}

struct Node {
    service_manager: Directory,
    cancel: CancellationToken,
    name: String,
}

impl Node {
    fn join(addr: &str, name: &str) -> Self {
        let (cancel, node) = (CancellationToken::new(), NodeId::new(name).unwrap());
        let seed = base::hash::bytes(name.as_bytes());
        let node_config = NodeConfig {
            cluster: "linkstead".into(),
            host: "here".into(),
            service_manager: vec![addr.to_string()],
            ..NodeConfig::default()
        };
        let reconnect = net::dial::Backoff::new(Duration::from_millis(10), Duration::from_millis(100), seed);
        let join = node::Join {
            reconnect,
            ..node::Join::new(&node_config, node, "provider", String::new(), net::Security::Insecure)
        };
        Self { service_manager: node::discovery::join(join, cancel.clone()), cancel, name: name.to_owned() }
    }

    async fn claim(&self, key: String) -> Result<(), ClaimError> {
        let ttl = Duration::from_secs(3_600);
        let claim = Claim { key, value: self.name.clone().into_bytes(), ttl, outlives_node: true };
        self.service_manager.claim(claim, PATIENCE).await
    }

    async fn ids(&self) -> Result<Range<u64>, IdsError> {
        self.service_manager.allocate_ids("guild", 3, PATIENCE).await
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.cancel.cancel();
    }
}

/// The operations that the service manager acknowledged.
#[derive(Default)]
struct Answered {
    claims: Vec<String>,
    ids: Vec<Range<u64>>,
    epochs: Vec<Epoch>,
}

/// Sends requests and kills the service manager partway through.
async fn ask(node: &Node, round: u64, service_manager: &mut Process, answered: &mut Answered) {
    answered.epochs.push(node.service_manager.epoch().await.unwrap());
    for n in 0.. {
        if n == 20 + 17 * round {
            service_manager.signal("KILL");
        }
        let key = format!("ticket/{round}/{n}");
        match node.claim(key.clone()).await {
            Ok(()) => answered.claims.push(key),
            Err(ClaimError::Unknown | ClaimError::NotNow) => return,
            Err(error) => panic!("{error}"),
        }
        match node.ids().await {
            Ok(ids) => answered.ids.push(ids),
            Err(IdsError::Unknown | IdsError::NotNow) => return,
            Err(error) => panic!("{error}"),
        }
    }
}

fn check_ids(ids: &[Range<u64>]) {
    let mut sorted = ids.to_vec();
    sorted.sort_by_key(|range| range.start);
    assert!(sorted.windows(2).all(|two| two[0].end <= two[1].start), "an id was given twice: {ids:?}");
}

async fn remembers(store: &str) {
    let (dir, addr) = (tempfile::tempdir().unwrap(), free_addr());
    let data = dir.path().join("directory");
    let mut answered = Answered::default();
    for round in 0..ROUNDS {
        let mut service_manager = start(&addr, store, &data);
        let node = Node::join(&addr, &format!("asker-{round}"));
        ask(&node, round, &mut service_manager.process, &mut answered).await;
        // A node that survived the restart would replay its claims.
        drop(node);
        service_manager.process.end();
    }
    assert!(answered.claims.len() as u64 >= ROUNDS * 20);
    let mut service_manager = start(&addr, store, &data);
    let other = Node::join(&addr, "other");
    answered.epochs.push(other.service_manager.epoch().await.unwrap());
    assert!(answered.epochs.is_sorted_by(|a, b| a < b), "{:?}", answered.epochs);
    for key in &answered.claims {
        assert_eq!(other.claim(key.clone()).await, Err(ClaimError::Taken), "{key}");
    }
    answered.ids.push(other.ids().await.unwrap());
    check_ids(&answered.ids);
    let busy = linkstead(&["store", "verify", data.to_str().unwrap()]).output().unwrap();
    assert_eq!(busy.status.code(), Some(2), "{busy:?}");
    service_manager.stop();
}

/// Holds: H-09, Z-24.
#[tokio::test]
async fn redb_service_manager_survives_kills() {
    remembers("redb").await;
}

/// Holds: H-09, Z-24.
#[tokio::test]
async fn sled_service_manager_survives_kills() {
    remembers("sled").await;
}

/// A cluster moves from one store to another, and goes on where it was.
#[tokio::test]
async fn service_manager_migrates_between_stores() {
    let (dir, addr) = (tempfile::tempdir().unwrap(), free_addr());
    let (old, new, file) = (dir.path().join("old"), dir.path().join("new"), dir.path().join("backup"));
    let mut service_manager = start(&addr, "sled", &old);
    let node = Node::join(&addr, "asker");
    node.service_manager.epoch().await.unwrap();
    node.claim("ticket/1".to_owned()).await.unwrap();
    let first = node.ids().await.unwrap();
    service_manager.stop();
    drop(node);
    let run = |args: &[&str]| {
        let output = linkstead(args).output().unwrap();
        assert!(output.status.success(), "{args:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let [old, new, file] = [&old, &new, &file].map(|path| path.to_str().unwrap());
    assert!(run(&["store", "verify", old]).starts_with("good: store "));
    let exported = run(&["store", "export", old, file, "--json"]);
    assert_eq!(run(&["store", "verify", file, "--json"]), exported);
    assert!(run(&["store", "import", file, new, "--kind", "redb"]).starts_with("imported: store "));
    let mut service_manager = start(&addr, "redb", new.as_ref());
    let other = Node::join(&addr, "other");
    other.service_manager.epoch().await.unwrap();
    assert_eq!(other.claim("ticket/1".to_owned()).await, Err(ClaimError::Taken));
    check_ids(&[first, other.ids().await.unwrap()]);
    service_manager.stop();
}

/// Holds: BI-111.
#[test]
fn a_store_that_does_not_fit_fails_the_start_and_names_the_key() {
    let dir = tempfile::tempdir().unwrap();
    let fails = |sets: &[&str]| {
        let mut args = vec!["service-manager", "--set", "node.insecure=true"];
        sets.iter().for_each(|set| args.extend(["--set", set]));
        let output = linkstead(&args).output().unwrap();
        assert!(!output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap() + &String::from_utf8(output.stdout).unwrap()
    };
    let missing = fails(&["service_manager.store=sled"]);
    assert!(missing.contains("service_manager.data_dir"), "{missing}");
    let unknown = fails(&["service_manager.store=rocksdb"]);
    assert!(unknown.contains("service_manager.store") && unknown.contains("redb"), "{unknown}");
    store::open(dir.path(), store::Kind::Sled, &store::Options::default()).unwrap();
    let data_dir = format!("service_manager.data_dir={}", dir.path().display());
    let other = fails(&[
        "service_manager.store=redb",
        &data_dir,
        "service_manager.listen=127.0.0.1:0",
        "node.ops=127.0.0.1:0",
    ]);
    assert!(other.contains("contains sled, expected redb"), "{other}");
}
