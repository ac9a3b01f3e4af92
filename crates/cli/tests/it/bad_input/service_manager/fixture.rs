//! A service manager process, two well-behaved nodes, and a raw session.

use std::time::Duration;

use node::discovery::Service;
use node::stub::directory::directory_client::DirectoryClient;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::Streaming;
use tonic::transport::Endpoint;
use wire::code::Code;
use wire::directory::{self as msg, from_directory::Kind as From, to_directory::Kind as To};

use crate::bad_input::client::Got;
use crate::bad_input::measured;
use crate::bad_input::table::{After, GROWN_KIB_MAX};
use crate::cluster::{join, within};
use crate::process::{Process, addr_after};

pub struct Fixture {
    process: Process,
    pub addr: String,
    /// Allowed growth per input.
    pub grown_kib_max: i64,
    game: node::Directory,
    linkd: node::Directory,
    epochs: [base::Epoch; 2],
    registrations: u32,
    _nodes: [CancellationToken; 2],
}

impl Fixture {
    pub async fn start(sets: &[&str]) -> Self {
        Self::start_with(sets, Process::spawn).await
    }

    pub async fn start_with(sets: &[&str], spawn: impl FnOnce(std::process::Command) -> Process) -> Self {
        let mut args = vec!["service-manager", "--profile", "dev"];
        let always = [
            "service_manager.listen=127.0.0.1:0",
            "node.ops=127.0.0.1:0",
            "node.insecure=true",
            "node.cluster=test",
            // Only its input can close a connection, because these timeouts outlast the test.
            "service_manager.hello=3600s",
            "service_manager.ttl=3600s",
        ];
        always.iter().chain(sets).for_each(|set| args.extend(["--set", set]));
        let mut process = spawn(measured(&args));
        let addr = addr_after(&process.wait_for("service-manager ready"), "ready on ");
        let at = addr.parse().unwrap();
        let (_, game, one) = join(at, "game-1", "provider");
        let (_, linkd, two) = join(at, "linkd-1", "linkd");
        let epochs = [game.epoch().await.unwrap(), linkd.epoch().await.unwrap()];
        linkd.subscribe("beside/");
        Self {
            process,
            addr,
            grown_kib_max: GROWN_KIB_MAX,
            game,
            linkd,
            epochs,
            registrations: 0,
            _nodes: [one, two],
        }
    }

    /// The process's resident memory.
    pub fn kib(&self) -> i64 {
        crate::bad_input::resident_kib(self.process.id())
    }

    /// The process's CPU time so far.
    pub fn cpu(&self) -> Duration {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.process.id())).unwrap();
        let fields: Vec<&str> = stat.rsplit(')').next().unwrap().split_whitespace().collect();
        let ticks: u64 = fields[11].parse::<u64>().unwrap() + fields[12].parse::<u64>().unwrap();
        Duration::from_millis(ticks * 10)
    }

    /// Checks that one neighbour sees the other's new service and that both keep their epochs.
    pub async fn neighbours_are_served(&mut self) {
        self.registrations += 1;
        let name = format!("beside/{}", self.registrations);
        let mut seen = self.linkd.subscribe("beside/");
        self.game.register(vec![Service { name: name.clone(), ..Service::default() }]);
        within(seen.wait_for(|list| list.keys().any(|(listed, _)| *listed == name))).await.unwrap();
        let epochs = [self.game.current_epoch(), self.linkd.current_epoch()];
        assert_eq!(epochs, self.epochs, "a neighbour had to rejoin");
    }
}

/// An admitted session.
pub struct Session {
    pub to: mpsc::Sender<msg::ToDirectory>,
    pub from: Streaming<msg::FromDirectory>,
    pub epoch: u64,
}

impl Session {
    pub async fn open(addr: &str, node: &str) -> Self {
        Self::again(addr, node, 0).await
    }

    /// Opens a session under an existing epoch.
    pub async fn again(addr: &str, node: &str, epoch: u64) -> Self {
        let endpoint = Endpoint::from_shared(format!("http://{addr}")).unwrap();
        let endpoint = endpoint.http2_keep_alive_interval(Duration::from_secs(3));
        let channel = within(endpoint.connect()).await.unwrap();
        let (to, said) = mpsc::channel(64);
        let (cluster, host) = ("test".to_owned(), "here".to_owned());
        let (node, role) = (node.to_owned(), "provider".to_owned());
        let proto = node::discovery::PROTO;
        let hello = msg::Hello { cluster, node, role, host, epoch, proto, ..Default::default() };
        to.send(msg::ToDirectory { kind: Some(To::Hello(hello)) }).await.unwrap();
        let call = DirectoryClient::new(channel).session(ReceiverStream::new(said)).await;
        let mut session = Self { to, from: call.unwrap().into_inner(), epoch: 0 };
        match session.receive().await {
            Some(From::Welcome(welcome)) => session.epoch = welcome.epoch,
            other => panic!("not admitted: {other:?}"),
        }
        session
    }

    pub async fn say(&self, kind: To) {
        // A close shows up on the next read.
        let _ = self.to.send(msg::ToDirectory { kind: Some(kind) }).await;
    }

    pub async fn receive(&mut self) -> Option<From> {
        within(self.from.message()).await.ok()??.kind
    }

    /// Registers a service set and returns the outcome.
    pub async fn register(&mut self, names: &[&str]) -> Got {
        let service = |name: &&str| msg::Service { name: (*name).to_owned(), ..Default::default() };
        let services = names.iter().map(service).collect();
        self.say(To::Register(msg::Register { seq: 1, services })).await;
        self.outcome().await
    }

    pub async fn follow(&mut self, name: &str) -> Got {
        self.say(To::Subscribe(msg::Subscribe { name: name.to_owned(), loads: false })).await;
        self.outcome().await
    }

    /// Reads until a heartbeat is acknowledged or the session ends, and returns the last code.
    pub async fn outcome(&mut self) -> Got {
        self.say(To::Heartbeat(msg::Heartbeat { seq: 4_711 })).await;
        let named = |code: i32| match code {
            0 => "answered",
            code => Code::find(code).map_or("no code", |code| code.name),
        };
        let mut code = "nothing";
        while let Some(received) = self.receive().await {
            match received {
                From::Heartbeat(beat) if beat.seq == 4_711 => {
                    return Got { code: code.to_owned(), after: After::Open };
                }
                From::Registered(answer) => code = named(answer.code),
                From::Snapshot(page) => code = named(page.code),
                From::Refused(refused) => code = named(refused.code),
                _ => {}
            }
        }
        Got { code: code.to_owned(), after: After::Closed }
    }
}
