//! With a bad data directory the service manager refuses to start, explains why and writes nothing.
//! Acknowledged data is intact once the directory is repaired.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use node::discovery::{Claim, ClaimError};

use crate::cluster::{join, within};
use crate::process::{Process, addr_after, linkstead};

const PATIENCE: Duration = Duration::from_secs(20);
const STORES: [&str; 2] = ["redb", "sled"];

fn args(store: &str, dir: &Path, sets: &[&str]) -> Vec<String> {
    let mut args: Vec<String> = ["service-manager", "--profile", "dev"].map(str::to_owned).into();
    let always = [
        "service_manager.listen=127.0.0.1:0".to_owned(),
        format!("service_manager.store={store}"),
        format!("service_manager.data_dir={}", dir.display()),
        "node.ops=127.0.0.1:0".to_owned(),
        "node.insecure=true".to_owned(),
        "node.cluster=test".to_owned(),
    ];
    for set in always.into_iter().chain(sets.iter().map(|set| (*set).to_owned())) {
        args.extend(["--set".to_owned(), set]);
    }
    args
}

fn command(store: &str, dir: &Path, sets: &[&str]) -> Command {
    linkstead(&args(store, dir, sets).iter().map(String::as_str).collect::<Vec<_>>())
}

/// The same with a file size limit in KiB, which acts like a full disk.
fn cramped(store: &str, dir: &Path, kib: u64) -> Command {
    let mut command = Command::new("bash");
    let script = format!("trap '' XFSZ; ulimit -f {kib}; exec \"$0\" \"$@\"");
    command.args(["-c", &script, env!("CARGO_BIN_EXE_linkstead")]).args(args(store, dir, &[]));
    command
}

/// Every file with its bytes.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut all = BTreeMap::new();
    for entry in dir.read_dir().unwrap() {
        let path = entry.unwrap().path();
        match path.is_dir() {
            true => all.extend(files(&path)),
            false => drop(all.insert(path.clone(), std::fs::read(&path).unwrap())),
        }
    }
    all
}

/// Runs a command that must fail and print all of `says`.
fn refused(command: Command, says: &[&str]) {
    let mut process = Process::spawn_with_log(command);
    let ended = process.end();
    let log = process.output().join("\n");
    assert!(!ended.success(), "it ended well: {log}");
    assert!(!log.contains("stack backtrace") && !log.contains("ready on"), "{log}");
    for word in says {
        assert!(log.contains(word), "{word:?} is not in {log}");
    }
}

/// Claims keys until `count` are held or a claim fails, and returns the held keys.
async fn claim(addr: &str, name: &str, count: u32, bytes: usize) -> Vec<String> {
    let (_, service_manager, cancel) = join(addr.parse().unwrap(), name, "provider");
    let _gone = cancel.drop_guard();
    within(service_manager.epoch()).await.unwrap();
    let mut held = Vec::new();
    for n in 0..count {
        let key = format!("{name}/{n}");
        let (ttl, value) = (Duration::from_secs(3_600), vec![n as u8; bytes]);
        let claim = Claim { key: key.clone(), value, ttl, outlives_node: true };
        match service_manager.claim(claim, PATIENCE).await {
            Ok(()) => held.push(key),
            Err(ClaimError::Unknown | ClaimError::NotNow) => break,
            Err(error) => panic!("{error}"),
        }
    }
    held
}

async fn is_held(addr: &str, held: &[String]) {
    let (_, service_manager, cancel) = join(addr.parse().unwrap(), "other", "provider");
    let _gone = cancel.drop_guard();
    within(service_manager.epoch()).await.unwrap();
    for key in held {
        let (ttl, value) = (Duration::from_secs(60), b"other".to_vec());
        let claim = Claim { key: key.clone(), value, ttl, outlives_node: true };
        assert_eq!(service_manager.claim(claim, PATIENCE).await, Err(ClaimError::Taken), "{key}");
    }
}

fn start(command: Command) -> (Process, String) {
    let mut process = Process::spawn_with_log(command);
    let addr = addr_after(&process.wait_for("service-manager ready"), "ready on ");
    (process, addr)
}

fn stop(mut process: Process) {
    process.signal("TERM");
    assert!(process.end().success());
}

/// Fills a data directory and stops its service manager.
async fn filled(store: &str, dir: &Path) -> Vec<String> {
    let (process, addr) = start(command(store, dir, &[]));
    let held = claim(&addr, "asker", 50, 100).await;
    assert_eq!(held.len(), 50);
    stop(process);
    held
}

/// A data directory that is in use or belongs to a newer release, another node or another cluster is refused
/// and left unchanged.
///
/// Holds: BI-112, BI-116.
#[tokio::test]
async fn foreign_data_dir_is_refused_unchanged() {
    for store in STORES {
        let dir = tempfile::tempdir().unwrap();
        let held = filled(store, dir.path()).await;
        let label = dir.path().join("STORE");
        let text = std::fs::read_to_string(&label).unwrap();
        let next = if store == "redb" { 3 } else { 2 };
        std::fs::write(&label, text.replace("linkstead-store 1", &format!("linkstead-store {next}")))
            .unwrap();
        let before = files(dir.path());
        refused(command(store, dir.path(), &[]), &[&format!("newer release (format {next}"), "STORE"]);
        assert!(files(dir.path()) == before, "{store}: something was written");
        std::fs::write(&label, text).unwrap();

        let name = dir.path().display().to_string();
        let (ours, theirs) = ("node service-manager-1 of cluster test", "node dir-2 of cluster test");
        refused(command(store, dir.path(), &["node.id=dir-2"]), &[&name, ours, theirs]);
        refused(command(store, dir.path(), &["node.cluster=live"]), &[&name, ours, "of cluster live"]);

        let (process, addr) = start(command(store, dir.path(), &[]));
        refused(command(store, dir.path(), &[]), &[&name, "in use by another process"]);
        is_held(&addr, &held).await;
        stop(process);
    }
}

/// The file that holds the records.
fn records(dir: &Path) -> PathBuf {
    let largest = files(dir).into_iter().max_by_key(|(_, bytes)| bytes.len());
    largest.unwrap().0
}

/// Corruption and a missing file are refused with the directory and the diagnostic command. An import
/// restores everything.
///
/// Holds: BI-117.
#[tokio::test]
async fn damaged_data_dir_is_refused_with_a_remedy() {
    for store in STORES {
        let dir = tempfile::tempdir().unwrap();
        let (data, backup) = (dir.path().join("data"), dir.path().join("backup"));
        let held = filled(store, &data).await;
        let export = ["store", "export", data.to_str().unwrap(), backup.to_str().unwrap()];
        servers::program::run(&mut linkstead(&export)).unwrap();
        let whole = files(&data);
        let damaged = [data.to_str().unwrap(), "is damaged", "linkstead store verify", "import an export"];

        // Corrupt every copy of one record's value.
        let path = records(&data);
        let mut bytes = whole[&path].clone();
        let value = [20; 60];
        let written: Vec<usize> = (0..bytes.len() - 60).filter(|&at| bytes[at..at + 60] == value).collect();
        assert!(!written.is_empty());
        written.into_iter().for_each(|at| bytes[at] ^= 0x10);
        std::fs::write(&path, bytes).unwrap();
        refused(command(store, &data, &[]), &damaged);

        std::fs::write(&path, &whole[&path]).unwrap();
        std::fs::remove_file(&path).unwrap();
        refused(command(store, &data, &[]), &damaged);

        std::fs::remove_dir_all(&data).unwrap();
        let import = ["store", "import", backup.to_str().unwrap(), data.to_str().unwrap(), "--kind", store];
        servers::program::run(&mut linkstead(&import)).unwrap();
        let (process, addr) = start(command(store, &data, &[]));
        is_held(&addr, &held).await;
        stop(process);
    }
}

/// A torn write at the end of the log was never acknowledged, so the store opens with all acknowledged data.
///
/// Holds: BI-117.
#[tokio::test]
async fn a_torn_tail_costs_nothing_that_was_acknowledged() {
    let dir = tempfile::tempdir().unwrap();
    let (mut process, addr) = start(command("sled", dir.path(), &[]));
    let held = claim(&addr, "asker", 50, 100).await;
    process.signal("KILL");
    process.end();
    let path = records(dir.path());
    let mut bytes = std::fs::read(&path).unwrap();
    bytes.extend([0xa5; 300]);
    std::fs::write(&path, bytes).unwrap();
    let (process, addr) = start(command("sled", dir.path(), &[]));
    is_held(&addr, &held).await;
    stop(process);
}

/// A full disk fails the start. If it fills later, unsaved writes are not acknowledged and the process exits
/// with the cause. Acknowledged data survives.
///
/// Holds: BI-118, X-06.
#[tokio::test]
async fn full_disk_loses_no_acknowledged_write() {
    for store in STORES {
        let dir = tempfile::tempdir().unwrap();
        refused(cramped(store, &dir.path().join("none"), 0), &["full", "free some space"]);

        let data = dir.path().join("some");
        filled(store, &data).await;
        let room = std::fs::metadata(records(&data)).unwrap().len() / 512 + 1_024;
        let (mut process, addr) = start(cramped(store, &data, room));
        let held = claim(&addr, "late", 20_000, 250).await;
        assert!(held.len() < 20_000, "{store}: the disk never filled");
        assert!(!process.end().success());
        let log = process.output().join("\n");
        assert!(log.contains("full") && log.contains("free some space"), "{log}");

        let (process, addr) = start(command(store, &data, &[]));
        is_held(&addr, &held).await;
        assert_eq!(claim(&addr, "later", 10, 100).await.len(), 10);
        stop(process);
    }
}
