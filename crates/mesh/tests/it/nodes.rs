//! Nodes with a mesh each.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use base::{Epoch, NodeId};
use mesh::{Config, Env, Failure, Mesh, Service, State};
use net::Security;
use net::hello::Role;
use node::Placement;
use serde_json::Value;
use tokio::task::LocalSet;

use crate::net::Net;

pub fn id(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

pub fn at(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

pub const SECOND: Duration = Duration::from_secs(1);

/// Runs a test whose nodes all live in one thread.
pub async fn here<T>(test: impl Future<Output = T>) -> T {
    LocalSet::new().run_until(test).await
}

pub fn env(name: &str, epoch: u64) -> Env {
    Env {
        cluster: "dev".into(),
        node: id(name),
        role: Role::Provider,
        epoch: Epoch(epoch),
        security: Security::Simulated,
        directory: None,
        extra: BTreeMap::new(),
    }
}

pub fn config(port: u16, peers: &[u16]) -> Config {
    let peers = peers.iter().map(|port| at(*port).to_string()).collect();
    Config { listen: Some(at(port)), peers, ..Config::default() }
}

/// A mesh that listens at `port` and knows of the others by their ports.
pub async fn start(net: &Net, name: &str, epoch: u64, port: u16, peers: &[u16]) -> Mesh {
    Mesh::start(net.network(), Placement::Here, &config(port, peers), env(name, epoch), ()).await.unwrap()
}

/// Waits until `seen` holds for `mesh`.
pub async fn until(mesh: &Mesh, seen: impl Fn(&Mesh) -> bool) {
    let mut changes = mesh.changes();
    let looking = async {
        while !seen(mesh) {
            changes.changed().await.unwrap();
        }
    };
    let looked = tokio::time::timeout(Duration::from_secs(20), looking).await;
    assert!(looked.is_ok(), "never seen: {:#}", mesh.json());
}

pub fn state(mesh: &Mesh, name: &str) -> Option<State> {
    mesh.nodes().into_iter().find(|node| node.node == id(name)).map(|node| node.state)
}

pub async fn online(mesh: &Mesh, name: &str) {
    until(mesh, |mesh| state(mesh, name) == Some(State::Online)).await;
}

/// Returns the status of node `name` in `mesh`.
pub fn shown(mesh: &Mesh, name: &str) -> Value {
    let json = mesh.json();
    let nodes = json["nodes"].as_array().unwrap();
    nodes.iter().find(|node| node["node"] == name).cloned().unwrap_or_default()
}

/// A service that echoes its argument with the node's name, fails on request, panics, or never returns.
pub fn room(name: &'static str) -> Service {
    Service::new()
        .operable("echo", move |text: String| async move { Ok(format!("{name}: {text}")) })
        .method("fail", |(code, text): (i32, String)| async move { Err::<(), _>(Failure::new(code, text)) })
        .method("panic", |never: ()| async move {
            assert_ne!(never, (), "a method that panics");
            Ok(())
        })
        .method("never", |(): ()| std::future::pending::<Result<(), Failure>>())
}
