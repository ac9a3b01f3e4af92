//! A service manager, two gateway processes, and a game in this process.

use std::path::Path;
use std::time::Duration;

use base::{ModuleId, TypeId};
use linkstead::embedding::{Env, Linkds, Running};
use linkstead::{Cx, module};
use tempfile::TempDir;
use wire::ticket::Signer;

use super::client::Client;
use crate::bad_input::measured;
use crate::cluster::{Directory, join};
use crate::process::{Process, addr_after};

pub use crate::cluster::within;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Word {
    #[prost(string, tag = "1")]
    pub text: String,
    #[prost(int64, repeated, tag = "2")]
    pub numbers: Vec<i64>,
}

struct Hall;

#[module(id = 7, choice = "hash_account")]
impl Hall {
    #[handler]
    async fn echo(&self, _cx: &Cx, word: Word) -> linkstead::Result<Word> {
        Ok(word)
    }
}

/// The request that is answered with itself.
pub const ECHO: TypeId = Hall::ECHO.type_id;
/// A module that no provider announces.
pub const NOWHERE: TypeId = TypeId::new(ModuleId(4_242), base::ProtocolId(1));
/// Connections that one address may have at the first gateway.
pub const PER_ADDRESS: usize = 40;
/// How long a frame may take there, and a login.
pub const FRAME: Duration = Duration::from_millis(1_000);
pub const LOGIN: Duration = Duration::from_millis(3_000);

const GUARDED_LOG: &str = "guarded.log";

/// One gateway's process.
pub struct Gateway {
    process: Process,
    pub clients: String,
    pub providers: String,
}

pub struct World {
    /// Uses open authentication.
    pub open: Gateway,
    /// Wants tickets.
    pub guarded: Gateway,
    pub signer: Signer,
    /// A key that has been given up.
    pub retired: Signer,
    _game: Running,
    /// Dropped with the world.
    rest: (Directory, TempDir),
}

/// Starts one, which writes its log to a file.
fn gateway(service_manager: std::net::SocketAddr, name: &str, set: &[String], log: &Path) -> Gateway {
    let mut args = vec!["linkd".to_owned(), "--profile".to_owned(), "dev".to_owned()];
    let always = [
        "linkd.auth=open",
        "linkd.listen=127.0.0.1:0",
        "linkd.ws_listen=off",
        "linkd.provider_listen=127.0.0.1:0",
        "linkd.workers=1",
        "node.ops=127.0.0.1:0",
        "node.insecure=true",
        "node.cluster=test",
        "node.log.level=trace",
    ];
    let always = always.into_iter().map(str::to_owned);
    let named = [format!("node.id={name}"), format!("node.service_manager=[\"{service_manager}\"]")];
    for set in always.chain(named).chain(set.iter().cloned()) {
        args.extend(["--set".to_owned(), set]);
    }
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let mut process = Process::spawn_logging_to(measured(&args), log);
    let line = process.wait_for("linkd ready");
    let (clients, providers) = (addr_after(&line, "clients on "), addr_after(&line, "providers on "));
    Gateway { process, clients, providers }
}

impl World {
    pub async fn start() -> Self {
        let service_manager = Directory::start();
        let addr = service_manager.addr;
        let dir = tempfile::tempdir().unwrap();
        let (signer, retired) = (Signer::new(1, &[8; 32]), Signer::new(2, &[7; 32]));
        let keys = [(signer.public(), "one"), (retired.public(), "two")].map(|(mut key, name)| {
            if name == "two" {
                key.retire_at = Some(1_000_000_000);
            }
            let path = dir.path().join(name);
            std::fs::write(&path, key.to_string()).unwrap();
            path
        });
        let open = [
            format!("linkd.per_address_max={PER_ADDRESS}"),
            format!("linkd.frame_timeout={}ms", FRAME.as_millis()),
            format!("linkd.auth_timeout={}ms", LOGIN.as_millis()),
        ];
        let log = dir.path().join("open.log");
        let open = tokio::task::spawn_blocking(move || gateway(addr, "linkd-1", &open, &log));
        let guarded = [
            "linkd.auth=ticket".to_owned(),
            format!("linkd.ticket.keys=[{:?}, {:?}]", keys[0], keys[1]),
            "linkd.ticket.replay=local".to_owned(),
            "linkd.auth_failures_per_second=1".to_owned(),
            "linkd.auth_failures_burst=200".to_owned(),
        ];
        let log = dir.path().join(GUARDED_LOG);
        let guarded = tokio::task::spawn_blocking(move || gateway(addr, "linkd-2", &guarded, &log));
        let (open, guarded) = (open.await.unwrap(), guarded.await.unwrap());
        let (node, joined, cancel) = join(addr, "game-1", "provider");
        let env = Env::new("test", node, Linkds::Directory(joined));
        let config = linkstead::embedding::Config {
            server_id: 1,
            app_version: "1.0.0.0".to_owned(),
            max_online_new: u32::MAX,
            overload: linkstead::embedding::Overload::for_shared_machine(),
            ..linkstead::embedding::Config::default()
        };
        let starting = linkstead::provider("game").module(|_| Ok(Hall)).start(config, env, cancel);
        let game = within(starting).await.unwrap();
        // A gateway may be ready before the service manager lists it.
        let mut changes = game.changes();
        while !game.is_ready() || game.status()["links"].as_array().unwrap().len() < 2 {
            within(changes.changed()).await.unwrap();
        }
        Self { open, guarded, signer, retired, _game: game, rest: (service_manager, dir) }
    }

    pub fn service_manager(&self) -> std::net::SocketAddr {
        self.rest.0.addr
    }

    /// All that the second gateway has written so far.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.rest.1.path().join(GUARDED_LOG)).unwrap()
    }

    /// A client that has sent nothing yet.
    pub async fn stranger(&self) -> Client {
        Client::connect(&self.open.clients).await
    }

    pub async fn player(&self, account: &str) -> Client {
        let mut client = self.stranger().await;
        assert_eq!(client.log_in(account, b"").await.code, "answered");
        client
    }

    /// Resident memory of both gateways.
    pub fn kib(&self) -> i64 {
        let of = |gateway: &Gateway| super::resident_kib(gateway.process.id());
        of(&self.open) + of(&self.guarded)
    }
}
