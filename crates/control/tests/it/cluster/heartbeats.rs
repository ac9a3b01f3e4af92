//! An agent's heartbeats, against an instance that the test plays.

use agent::connection::{Connection, Responder};
use agent::protocol::{HeartbeatAck, Registered, Report};
use base::{Epoch, NodeId};
use net::Tcp;
use net::hello::{self, LocalIdentity, Proof, Role};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use crate::cluster::harness::{settings, start_agent};

type Reports = mpsc::Receiver<(Report, Responder)>;

async fn accept(listener: &TcpListener) -> Reports {
    let (mut stream, addr) = listener.accept().await.unwrap();
    let node = NodeId::new("a").unwrap();
    let identity =
        LocalIdentity { cluster: "dev".to_owned(), node, role: Role::Control, epoch: Epoch(1), worker: 0 };
    let peer =
        hello::accept(&mut stream, &Proof::Loopback(addr), &identity, &[Role::Provider]).await.unwrap();
    let ((read, write), (sender, reports)) = (stream.into_split(), mpsc::channel(16));
    tokio::spawn(async move {
        Connection::new(peer, write)
            .serve(read, |report, responder| sender.try_send((report, responder)).unwrap())
            .await
    });
    reports
}

/// Confirms a registration, and returns the number of its connection.
async fn register(reports: &mut Reports) -> u64 {
    let Some((Report::Register(registration), responder)) = reports.recv().await else {
        panic!("no registration")
    };
    responder.reply(&Ok::<_, String>(Registered { owner: "a".to_owned() }));
    registration.generation.connection
}

async fn heartbeat(reports: &mut Reports) -> Responder {
    let Some((Report::Heartbeat(heartbeat), responder)) = reports.recv().await else {
        panic!("no heartbeat")
    };
    assert_eq!(heartbeat.owner, "a");
    responder
}

/// Holds: H-39, H-42, H-47.
#[tokio::test]
async fn one_miss_registers_again_and_two_reconnect() {
    let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
    let _agent = start_agent(settings("game-1", listener.local_addr().unwrap().port()));
    let mut reports = accept(&listener).await;
    assert_eq!(register(&mut reports).await, 1);
    heartbeat(&mut reports).await;
    heartbeat(&mut reports).await.reply(&HeartbeatAck { registered: true });
    assert_eq!(register(&mut reports).await, 1);

    heartbeat(&mut reports).await;
    heartbeat(&mut reports).await;
    assert!(reports.recv().await.is_none(), "the agent closes the connection");
    assert_eq!(register(&mut accept(&listener).await).await, 2);
}
