//! Backups of running games: `store backup` and `store restore`, and the guide's procedure for database servers.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::mpsc;

use base::{Epoch, Fence, NodeId};
use bazaar::audit::audit;
use servers::{Kind, Poll, Server};
use tables::backend::{self, Batch, Change, Csn, Database, DatabaseSettings, Granted, LocalKind};
use tables::{Backend, TableId};

use super::deployment::{Deployment, Node};
use crate::process::{PATIENCE, Process, example, free_addr, linkstead, output};

const BOTS: u64 = 10;

fn run(args: &[&str]) -> String {
    let (code, out, err) = output(args);
    assert_eq!(code, 0, "{args:?}: {out}{err}");
    out
}

fn path(dir: &Path, name: &str) -> String {
    dir.join(name).to_str().unwrap().to_owned()
}

/// Starts a provider that uses the global cache, without waiting for it.
fn provider(cluster: &Deployment, number: usize, engine: &[&str], dir: &str) -> Node {
    let dir = format!("provider.records.data_dir={dir}");
    cluster.provider_with(
        number,
        &[engine, &[dir.as_str(), "provider.records.global_cache=service_manager"]].concat(),
    )
}

/// Starts bots that trade until they are dropped, and waits for their first trades.
async fn trade(cluster: &Deployment, provider: &Node) -> Process {
    let plan = ["--bots", &BOTS.to_string(), "--seconds", "600", "--addrs", &cluster.players];
    let bots = Process::spawn(example("bazaar", &[&["bots"][..], &plan].concat()));
    let has_traded = async || {
        let listed = output(&["record", "scan", "offer", "--json", "--ops", &provider.ops]).1;
        listed.contains("price").then_some(())
    };
    Poll::every_ms(50).until("the bots trade", has_traded).await;
    bots
}

async fn assert_balanced(storage: &dyn Backend) {
    let books = audit(storage).await.unwrap();
    assert!(books.accounts > 1 && books.wrong.is_empty(), "{books:?}");
}

/// Bots trade during the backup. The copy cannot join the original's cluster, and runs after the guide's steps.
async fn restored_game_runs(kind: LocalKind, engine: &[&str]) {
    let dir = tempfile::tempdir().unwrap();
    let [live, file, restored] = ["live", "backup", "restored"].map(|name| path(dir.path(), name));
    let cluster = Deployment::new();
    let manager = cluster.service_manager();
    let mut cache = cluster.global_cache(&[]);
    let _linkd = cluster.linkd();
    let mut original = provider(&cluster, 1, engine, &live).ready();
    assert!(cluster.open("before").await);
    let bots = trade(&cluster, &original).await;
    let made = run(&["store", "backup", &file, "--ops", &manager.ops]);
    drop(bots);
    assert!(cluster.open("after").await);
    assert_eq!(run(&["store", "verify", &file]), made.replace("backed up", "good"));
    run(&["store", "restore", &file, &restored]);
    assert_balanced(&*backend::open(kind, Path::new(&restored)).unwrap()).await;
    let (code, _, err) = output(&["store", "restore", &file, &live]);
    assert!(code == 2 && err.contains("already contains a") && err.contains("empty directory"), "{err}");

    let mut intruder = provider(&cluster, 2, engine, &restored);
    intruder.process.wait_for("OTHER_STORAGE");
    let names_the_cause = async || {
        output(&["status", "--ops", &intruder.ops])
            .1
            .contains("the cluster uses another storage")
            .then_some(())
    };
    Poll::every_ms(50).until("the status names the cause", names_the_cause).await;
    intruder.kill();
    original.stop();
    cache.stop();
    let _cache = cluster.global_cache(&[]);
    let _provider = provider(&cluster, 1, engine, &restored).ready();
    assert_eq!((cluster.open("before").await, cluster.open("after").await), (false, true));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn game_runs_on_a_restored_redb() {
    let engine = ["provider.records.backend=redb", "provider.records.journal=false"];
    restored_game_runs(LocalKind::Redb, &engine).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn game_runs_on_a_restored_journal() {
    let engine = ["provider.records.backend=redb", "provider.records.journal=true"];
    restored_game_runs(LocalKind::Redb, &engine).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn game_runs_on_a_restored_sled() {
    restored_game_runs(LocalKind::Sled, &["provider.records.backend=sled"]).await;
}

/// Returns a directory with `game.backup`, which has records and the control plane's store.
fn backup_of_format_1() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/compat/v2/game.backup.tar.gz");
    servers::program::run(Command::new("tar").args(["-xmzf", archive, "-C"]).arg(dir.path())).unwrap();
    dir
}

#[tokio::test]
async fn backup_of_format_1_is_restored() {
    let dir = backup_of_format_1();
    let [file, restored] = ["game.backup", "restored"].map(|name| path(dir.path(), name));
    run(&["store", "restore", &file, &restored]);
    assert_balanced(&*backend::open(LocalKind::Sled, Path::new(&restored)).unwrap()).await;
    assert!(!run(&["store", "verify", &format!("{restored}/control")]).contains(" 0 records"));
}

#[tokio::test]
async fn backup_is_restored_into_an_empty_database() {
    let dir = backup_of_format_1();
    let [file, control, second] = ["game.backup", "control", "second"].map(|name| path(dir.path(), name));
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("restored").unwrap();
    let (code, _, err) = output(&["store", "restore", &file, &url]);
    assert!(code == 2 && err.contains("--control-dir is required"), "{err}");
    run(&["store", "restore", &file, &url, "--control-dir", &control]);
    assert!(!run(&["store", "verify", &control]).contains(" 0 records"));
    let (code, _, err) = output(&["store", "restore", &file, &url, "--control-dir", &second]);
    assert!(code != 0 && err.contains("empty") && !Path::new(&second).exists(), "{err}");
    assert_balanced(&Database::open(&DatabaseSettings::new(&url)).await.unwrap()).await;
}

/// Makes a store that is several times as large as a connection's buffers.
async fn fill(dir: &str) {
    let change = |index: u8| Change {
        table: TableId(9_999),
        key: vec![index].into(),
        granted: Granted::default(),
        version: 1,
        value: Some(vec![index; 100_000].into()),
    };
    let node = NodeId::new("filler").unwrap();
    let changes = (0..120).map(change).collect();
    let batch = Batch { node, fence: Fence::new(Epoch(1), 1), first: Csn(1), last: Csn(1), changes };
    backend::open(LocalKind::Redb, Path::new(dir)).unwrap().apply(batch).await.unwrap();
}

/// The responses of an ops port, for a proxy at `address`. A command sends a secret only to the port that its file names,
/// so this hands out a copy of that file for the proxy.
struct Responses {
    node: TcpStream,
    address: String,
    copies: Vec<tempfile::TempPath>,
}

impl Read for Responses {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        const PREFIX: &[u8] = b"linkstead-ops-";

        let length = self.node.read(buffer)?;
        let start = buffer[..length].windows(PREFIX.len()).position(|bytes| bytes == PREFIX);
        let Some(start) = start else { return Ok(length) };

        let name = &mut buffer[start..start + PREFIX.len() + 32];
        let dir = platform::files::secrets_dir();
        let text = std::fs::read_to_string(dir.join(str::from_utf8(name).unwrap()))?;
        let (_, secret) = text.split_once(' ').unwrap();

        let mut copy = tempfile::Builder::new().prefix("linkstead-ops-").rand_bytes(32).tempfile_in(dir)?;
        write!(copy, "{} {secret}", self.address)?;
        name.copy_from_slice(copy.path().file_name().unwrap().as_encoded_bytes());
        self.copies.push(copy.into_temp_path());
        Ok(length)
    }
}

/// Starts a backup through a proxy, and returns when that has stalled it. Dropping the sender lets it continue.
fn stalled_backup(file: &str, ops: &str) -> (Process, mpsc::SyncSender<()>) {
    let address = free_addr();
    let listener = TcpListener::bind(&address).unwrap();
    let ops = ops.to_owned();
    let (stalled, has_stalled) = mpsc::sync_channel(1);
    let (resume, resumed) = mpsc::sync_channel(1);
    std::thread::spawn(move || {
        // The first connection asks for the status.
        for (operator, bytes_max) in listener.incoming().zip([u64::MAX, 1 << 20]) {
            let operator = operator.unwrap();
            let node = TcpStream::connect(&ops).unwrap();
            let [mut from, mut to] = [&operator, &node].map(|stream| stream.try_clone().unwrap());
            std::thread::spawn(move || (std::io::copy(&mut from, &mut to), to.shutdown(Shutdown::Both)));
            let address = listener.local_addr().unwrap().to_string();
            let mut node = Responses { node, address, copies: Vec::new() };
            if std::io::copy(&mut (&mut node).take(bytes_max), &mut &operator)
                .is_ok_and(|bytes| bytes == bytes_max)
            {
                let _ = (stalled.send(()), resumed.recv(), std::io::copy(&mut node, &mut &operator));
            }
            let _ = operator.shutdown(Shutdown::Both);
        }
    });
    let backup = Process::spawn_with_log(linkstead(&["store", "backup", file, "--ops", &address]));
    has_stalled.recv_timeout(PATIENCE).unwrap();
    (backup, resume)
}

/// First the command is killed, and then the provider. The game serves while a backup is stalled.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_backup_leaves_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let [live, file, other] = ["live", "backup", "other"].map(|name| path(dir.path(), name));
    fill(&live).await;
    let cluster = Deployment::new();
    let _services = [cluster.service_manager(), cluster.linkd()];
    let sets = ["provider.records.backend=redb", &format!("provider.records.data_dir={live}")];
    let mut game = cluster.provider_with(1, &sets).ready();

    let (mut backup, resume) = stalled_backup(&file, &game.ops);
    assert!(cluster.open("ann").await);
    let (code, _, err) = output(&["store", "backup", &other, "--ops", &game.ops]);
    assert!(code == 3 && err.contains("another backup of this store is running"), "{code}: {err}");
    backup.kill();
    drop(resume);
    assert!(!Path::new(&file).exists());
    assert_ne!(output(&["store", "verify", &format!("{file}.incomplete")]).0, 0);
    game.process.wait_for("the operator disconnected");
    run(&["store", "backup", &file, "--ops", &game.ops]);
    let complete = std::fs::read(&file).unwrap();

    let (mut backup, resume) = stalled_backup(&file, &game.ops);
    assert!(cluster.open("bob").await);
    game.kill();
    drop(resume);
    assert_eq!(backup.end().code(), Some(3), "{:#?}", backup.seen);
    assert!(std::fs::read(&file).unwrap() == complete);
    assert_eq!(dir.path().read_dir().unwrap().count(), 2);
    let _game = cluster.provider_with(1, &sets).ready();
    assert!(!cluster.open("bob").await);
}

/// Runs the guide's block that calls `program`. The servers' clients get the address from their environment.
fn follow_guide(program: &str, server: &Server, dir: &Path) {
    let guide = include_str!("../../../../../docs/guides/backup.md");
    let block = guide.split("```sh\n").find(|block| block.contains(&format!("\n{program} "))).unwrap();
    let port = server.port.to_string();
    let defaults = format!("[client]\nprotocol=tcp\nhost=127.0.0.1\nport={port}\nuser=root\n");
    std::fs::write(dir.join(".my.cnf"), defaults).unwrap();
    let mut shell = Command::new("bash");
    shell.args(["-ec", block.split("```").next().unwrap()]).current_dir(dir).env("HOME", dir);
    shell.envs([("PGHOST", "127.0.0.1"), ("PGPORT", &port), ("PGUSER", "linkstead")]);
    servers::program::run(&mut shell).unwrap();
}

async fn dump_is_consistent(kind: Kind, program: &str) {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(kind).unwrap();
    let live = server.create("game").unwrap();
    let cluster = Deployment::new();
    let _services = [cluster.service_manager(), cluster.linkd()];
    let mut cache = cluster.global_cache(&[]);
    let mut providers = [1, 2].map(|number| cluster.provider(number, &live).ready());
    assert!(cluster.open("before").await);
    let bots = trade(&cluster, &providers[0]).await;
    follow_guide(program, &server, dir.path());
    drop(bots);
    assert!(cluster.open("after").await);
    let restored = server.url("restored");
    assert_balanced(&Database::open(&DatabaseSettings::new(&restored)).await.unwrap()).await;

    providers.iter_mut().for_each(Node::stop);
    cache.stop();
    let _cache = cluster.global_cache(&[]);
    let _provider = cluster.provider(1, &restored).ready();
    assert_eq!((cluster.open("before").await, cluster.open("after").await), (false, true));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn game_runs_on_a_restored_postgres_dump() {
    dump_is_consistent(Kind::Postgres, "pg_dump").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn game_runs_on_a_restored_mariadb_dump() {
    dump_is_consistent(Kind::Mariadb, "mariadb-dump").await;
}
