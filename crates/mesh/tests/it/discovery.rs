//! A mesh that discovers its nodes through the service manager.

use std::convert::Infallible;
use std::time::Duration;

use base::Epoch;
use mesh::{Env, Error, Mesh, State};
use net::Security;
use node::config::NodeConfig;
use node::discovery::{End, PROTO, session};
use node::{Directory, Join, Placement};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use wire::code;
use wire::directory as msg;
use wire::directory::from_directory::Kind as From;
use wire::directory::to_directory::Kind as To;

use crate::net::Net;
use crate::nodes::{SECOND, at, config, env, here, id, online, room, start, state, until};
use crate::raw::accept;

/// The service manager's side of one node's session.
struct Session {
    to: mpsc::Sender<Result<msg::FromDirectory, Infallible>>,
    from: mpsc::Receiver<msg::ToDirectory>,
    revision: u64,
    /// The session goes on for as long as this is here.
    _end: tokio::task::JoinHandle<End>,
}

async fn join(node: &str, epoch: u64) -> (Directory, Session) {
    let node_config = NodeConfig {
        cluster: "dev".into(),
        host: "host".into(),
        service_manager: Vec::new(),
        ..NodeConfig::default()
    };
    let service_manager =
        Directory::alone(Join::new(&node_config, id(node), "provider", String::new(), Security::Simulated));
    let ((to, answers), (outbox, from)) = (mpsc::channel(64), mpsc::channel(64));
    let joined = service_manager.clone();
    let end = tokio::spawn(async move { session(&joined, ReceiverStream::new(answers), outbox).await });
    let mut session = Session { to, from, revision: 0, _end: end };
    assert!(matches!(session.receive().await, To::Hello(_)));
    let welcome =
        msg::Welcome { epoch, heartbeat_ms: 5_000, ttl_ms: 15_000, proto: PROTO, ..Default::default() };
    session.say(From::Welcome(welcome)).await;
    assert_eq!(service_manager.epoch().await, Ok(Epoch(epoch)));
    (service_manager, session)
}

impl Session {
    async fn say(&self, kind: From) {
        self.to.send(Ok(msg::FromDirectory { kind: Some(kind) })).await.unwrap();
    }

    async fn receive(&mut self) -> To {
        self.from.recv().await.unwrap().kind.unwrap()
    }

    /// Returns the node's next registration.
    async fn registered(&mut self) -> Vec<msg::Service> {
        loop {
            if let To::Register(register) = self.receive().await {
                return register.services;
            }
        }
    }

    /// Lists these nodes: id, epoch, port.
    async fn list(&mut self, nodes: &[(&str, u64, u16)]) {
        self.revision += 1;
        let instance = |(node, epoch, port): &(&str, u64, u16)| {
            let service =
                msg::Service { name: "mesh".into(), address: at(*port).to_string(), ..Default::default() };
            msg::Instance { node: (*node).into(), epoch: *epoch, service: Some(service), unreachable: false }
        };
        let instances = nodes.iter().map(instance).collect();
        let (name, revision) = ("mesh".to_owned(), self.revision);
        self.say(From::Snapshot(msg::Snapshot { name, revision, instances, ..Default::default() })).await;
    }
}

/// The service manager lists mesh addresses with their epochs. An unlisted node stays while it is connected,
/// and is removed afterwards.
/// Holds: C-26.
#[tokio::test(start_paused = true)]
async fn nodes_are_discovered_and_removed_once_offline() {
    here(async {
        let net = Net::default();
        let (service_manager, mut listing) = join("a", 7).await;
        service_manager.register(vec![node::Service { name: "module/7".into(), ..Default::default() }]);
        assert_eq!(listing.registered().await.len(), 1);
        let with_discovery = Env {
            directory: Some(service_manager),
            extra: [("server_id".into(), "3".into())].into(),
            ..env("a", 7)
        };
        let a =
            Mesh::start(net.network(), Placement::Here, &config(1, &[]), with_discovery, ()).await.unwrap();
        let offered = listing.registered().await;
        let names: Vec<_> =
            offered.iter().map(|service| (service.name.as_str(), service.address.as_str())).collect();
        assert_eq!(names, [("module/7", ""), ("mesh", "127.0.0.1:1")]);
        assert_eq!(offered[1].extra[0].value, "3");
        let b = start(&net, "b", 4, 2, &[]).await;
        let _room = b.services().register("room", room("b")).unwrap();
        listing.list(&[("a", 7, 1), ("b", 4, 2), ("c", 1, 3)]).await;
        online(&a, "b").await;
        assert_eq!((state(&a, "c"), net.dials(at(1))), (Some(State::Connecting), 0));
        let call = async |target: &str| a.call::<_, String>(target, "echo", "x", SECOND).await;
        assert_eq!(call("c:room").await.unwrap_err().code(), code::NODE_OFFLINE.number);
        // The list becomes empty; connected nodes stay.
        listing.list(&[]).await;
        until(&a, |a| state(a, "c") == Some(State::Removed)).await;
        assert_eq!(call("c:room").await.unwrap_err().code(), code::NODE_REMOVED.number);
        assert_eq!(call("b:room").await, Ok("b: x".to_owned()));
        b.stop().await;
        until(&a, |a| state(a, "b") == Some(State::Removed)).await;
        let error = call("b:room").await.unwrap_err();
        assert!(matches!(error, Error::Unreachable(_)) && !error.outcome_unknown(), "{error}");
        assert_eq!(a.json()["removed"], serde_json::json!(["c", "b"]));
        // It comes back elsewhere.
        let _again = start(&net, "b", 5, 4, &[]).await;
        listing.list(&[("b", 5, 4)]).await;
        online(&a, "b").await;
        // A stop withdraws the mesh's registration.
        a.stop().await;
        let left: Vec<_> = listing.registered().await.into_iter().map(|service| service.name).collect();
        assert_eq!(left, ["module/7"]);
    })
    .await;
}

/// A node at another node's listed address is rejected.
/// Holds: C-38.
#[tokio::test(start_paused = true)]
async fn unexpected_node_at_a_listed_address_is_rejected() {
    here(async {
        let net = Net::default();
        let (service_manager, mut listing) = join("a", 7).await;
        let with_discovery = Env { directory: Some(service_manager), ..env("a", 7) };
        let other = net.network().bind(at(2)).await.unwrap();
        let a =
            Mesh::start(net.network(), Placement::Here, &config(1, &[]), with_discovery, ()).await.unwrap();
        listing.list(&[("b", 4, 2)]).await;
        assert_eq!(accept(&other, "c", 4).await.why().await, code::IDENTITY_MISMATCH.number);
        assert_eq!((state(&a, "b"), state(&a, "c")), (Some(State::Connecting), None));
    })
    .await;
}

/// A newer epoch at another address is connected before the old connection times out.
/// Holds: C-14.
#[tokio::test(start_paused = true)]
async fn newer_epoch_replaces_a_live_connection() {
    here(async {
        let net = Net::default();
        let (service_manager, mut listing) = join("a", 7).await;
        let with_discovery = Env { directory: Some(service_manager), ..env("a", 7) };
        let a =
            Mesh::start(net.network(), Placement::Here, &config(1, &[]), with_discovery, ()).await.unwrap();
        let _old = start(&net, "b", 4, 2, &[]).await;
        listing.list(&[("b", 4, 2)]).await;
        online(&a, "b").await;
        net.partition(at(2));
        let _new = start(&net, "b", 5, 3, &[]).await;
        listing.list(&[("b", 5, 3)]).await;
        let listed = tokio::time::Instant::now();
        until(&a, |a| a.reach(&id("b")).is_ok_and(|link| link.peer.epoch == Epoch(5))).await;
        assert!(listed.elapsed() < Duration::from_millis(100), "{:?}", listed.elapsed());
    })
    .await;
}

/// A namesake from another cluster has taken the listed address. Its epoch must not make the listed node look stale.
#[tokio::test(start_paused = true)]
async fn unlisted_epoch_at_a_listed_address_is_rejected() {
    here(async {
        let net = Net::default();
        let (service_manager, mut listing) = join("a", 7).await;
        let with_discovery = Env { directory: Some(service_manager), ..env("a", 7) };
        let a =
            Mesh::start(net.network(), Placement::Here, &config(1, &[]), with_discovery, ()).await.unwrap();
        let _foreign = start(&net, "b", 900, 2, &[]).await;
        listing.list(&[("b", 4, 2)]).await;
        // Sleep: in virtual time, for several dials.
        tokio::time::sleep(SECOND).await;
        assert_eq!(state(&a, "b"), Some(State::Connecting));

        let _own = start(&net, "b", 5, 3, &[]).await;
        listing.list(&[("b", 5, 3)]).await;
        online(&a, "b").await;
    })
    .await;
}
