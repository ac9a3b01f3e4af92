//! Both sides of a connection, over loopback.

use std::net::SocketAddr;
use std::time::Duration;

use base::{ModuleId, ProtocolId, TypeId};
use bytes::BytesMut;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UdpSocket;
use wire::frame::HEADER_BYTES;
use wire::payload::{self, Head};

use super::*;
use crate::ServerTls;
use crate::tls::{ClientTls, Material};
use crate::ws::Origins;

const STATE: TypeId = TypeId::new(ModuleId(7), ProtocolId(101));
const OTHER: TypeId = TypeId::new(ModuleId(7), ProtocolId(102));
const ANY: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 0);

fn frame(type_id: TypeId, head: Head, size: usize) -> Vec<u8> {
    let mut out = BytesMut::new();
    payload::encode_frame(&mut out, type_id, head, |out| out.extend_from_slice(&vec![size as u8; size]));
    out.into()
}

async fn read_frame(stream: &mut Stream) -> Vec<u8> {
    let mut frame = vec![0; HEADER_BYTES];
    stream.read_exact(&mut frame).await.unwrap();
    frame.resize(HEADER_BYTES + u32::from_le_bytes(frame[8..].try_into().unwrap()) as usize, 0);
    stream.read_exact(&mut frame[HEADER_BYTES..]).await.unwrap();
    frame
}

fn material(it: &rcgen::CertifiedKey<rcgen::KeyPair>) -> Material {
    Material::players(it.cert.pem().as_bytes(), it.signing_key.serialize_pem().as_bytes()).unwrap()
}

fn pinned() -> (Listener, Dialer) {
    let (tls, hash) = temporary_certificate(Duration::from_hours(480_000)).unwrap();
    (Listener::bind(ANY, &tls).unwrap(), Dialer::pinned(hash).unwrap())
}

/// Returns the gateway's stream, and the client's side.
async fn connect(listener: &Listener, dialer: &Dialer) -> Result<(Stream, Stream, Unreliable), String> {
    connect_at(listener.local_addr().unwrap(), listener, dialer).await
}

async fn connect_at(
    addr: SocketAddr,
    listener: &Listener,
    dialer: &Dialer,
) -> Result<(Stream, Stream, Unreliable), String> {
    let greeting = frame(OTHER, Head::PROTOCOL, 1);
    let accepting = async {
        let mut stream = listener.accept().await.unwrap().accept(&Origins::Any).await.ok()?;
        stream.write_all(&greeting).await.unwrap();
        Some(stream)
    };
    let addr = addr.to_string();
    let (gateway, dialled) = tokio::join!(accepting, dialer.dial(&addr));
    let (mut client, unreliable) = dialled.map_err(|error| error.to_string())?;
    assert_eq!(read_frame(&mut client).await, greeting);
    Ok((gateway.unwrap(), client, unreliable))
}

#[tokio::test]
async fn last_bytes_arrive_before_the_close() {
    let (listener, dialer) = pinned();
    let (mut gateway, mut client, _) = connect(&listener, &dialer).await.unwrap();
    let large = frame(OTHER, Head::PROTOCOL, 200_000);
    let sending = async {
        client.write_all(&large).await.unwrap();
        client.shutdown().await.unwrap();
        let mut echo = Vec::new();
        client.read_to_end(&mut echo).await.unwrap();
        echo
    };
    let echoing = async {
        let mut received = Vec::new();
        gateway.read_to_end(&mut received).await.unwrap();
        gateway.write_all(&received).await.unwrap();
        gateway.shutdown().await.unwrap();
    };
    assert_eq!(tokio::join!(sending, echoing).0, large);
}

/// A small state travels in a datagram, and a large one in a stream of its own.
#[tokio::test]
async fn only_marked_one_way_frames_are_dropped() {
    let (listener, dialer) = pinned();
    let (mut gateway, mut client, unreliable) = connect(&listener, &dialer).await.unwrap();
    unreliable.mark(STATE);
    // The second round trip cannot overtake the datagram with the mark on loopback.
    for _ in 0..2 {
        let ping = frame(OTHER, Head::PROTOCOL, 1);
        client.write_all(&ping).await.unwrap();
        assert_eq!(read_frame(&mut gateway).await, ping);
    }
    for size in [10, 5_000] {
        let state = frame(STATE, Head::PROTOCOL, size);
        gateway.write_all(&state).await.unwrap();
        assert_eq!(read_frame(&mut client).await, state);
    }

    // One write is more than the queue of datagrams holds.
    let state = frame(STATE, Head::PROTOCOL, 200);
    let kept = [frame(STATE, Head::response(1, 0), 10), frame(OTHER, Head::PROTOCOL, 10)].concat();
    gateway.write_all(&[&state[..], &kept].concat().repeat(60)).await.unwrap();
    gateway.shutdown().await.unwrap();
    let mut reliable = Vec::new();
    let mut states = 0;
    while reliable.len() < 60 * kept.len() {
        match read_frame(&mut client).await {
            frame if frame == state => states += 1,
            frame => reliable.extend(frame),
        }
    }
    assert_eq!(reliable, kept.repeat(60));
    assert!(states < 60, "no state was dropped");
}

/// The sender of the copied packet never receives the reply, as with a forged address.
#[tokio::test]
async fn unvalidated_address_is_not_accepted() {
    const RETRY: u8 = 0b1011_0000;
    let (listener, dialer) = pinned();
    let recorder = UdpSocket::bind(ANY).await.unwrap();
    let addr = recorder.local_addr().unwrap().to_string();
    let mut packet = [0; 2_048];
    let size = tokio::select! {
        _ = dialer.dial(&addr) => panic!("the recorder never replies"),
        size = recorder.recv(&mut packet) => size.unwrap(),
    };
    let forger = UdpSocket::bind(ANY).await.unwrap();
    forger.send_to(&packet[..size], listener.local_addr().unwrap()).await.unwrap();
    tokio::select! {
        _ = listener.accept() => panic!("accepted an unvalidated address"),
        reply = forger.recv(&mut packet) => assert!(reply.unwrap() < size / 4),
    }
    assert_eq!(packet[0] & RETRY, RETRY);
}

#[tokio::test]
async fn certificate_is_verified_and_replaced() {
    let [old, new] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["game.test".into()]).unwrap());
    let trusting = |name| Dialer::new(&ClientTls::player(new.cert.pem().as_bytes(), name).unwrap()).unwrap();
    let tls = ServerTls::players(&material(&old)).unwrap();
    let listener = Listener::bind(ANY, &tls).unwrap();
    let refusal = async |dialer| connect(&listener, &dialer).await.unwrap_err();

    assert!(refusal(trusting("game.test")).await.contains("certificate"));
    tls.replace_players(&material(&new)).unwrap();
    connect(&listener, &trusting("game.test")).await.unwrap();
    assert!(refusal(trusting("other.test")).await.contains("certificate"));
    assert!(refusal(pinned().1).await.contains("certificate"));
}

/// Connects two clients to `first` through relays. Those then lead to `second`, which must reset both.
async fn assert_resets(first: &Listener, second: &Listener, dialer: &Dialer) {
    let target = std::cell::Cell::new(first.local_addr().unwrap());
    let relay = async |socket: &UdpSocket| {
        let mut packet = [0; 2_048];
        let (_, client) = socket.peek_from(&mut packet).await.unwrap();
        while let Ok((size, from)) = socket.recv_from(&mut packet).await {
            let to = if from == client { target.get() } else { client };
            socket.send_to(&packet[..size], to).await.unwrap();
        }
    };
    let sockets = [UdpSocket::bind(ANY).await.unwrap(), UdpSocket::bind(ANY).await.unwrap()];
    let playing = async {
        let mut connections = Vec::new();
        for socket in &sockets {
            connections.push(connect_at(socket.local_addr().unwrap(), first, dialer).await.unwrap());
        }

        target.set(second.local_addr().unwrap());
        for (_, client, _) in &mut connections {
            // An acknowledgement may have caused the reset already.
            let _ = client.write_all(b"ping").await;
            let error = client.read_u8().await.unwrap_err().to_string();
            assert!(error.contains("reset by peer"), "{error}");
        }
    };
    tokio::select! {
        () = playing => {}
        _ = async { tokio::join!(relay(&sockets[0]), relay(&sockets[1])) } => panic!("the relays failed"),
    }
}

/// The first gateway has reloaded its certificate, and the second starts with the new one.
#[tokio::test]
async fn restarted_gateway_resets_old_connections() {
    let [old, new] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["game.test".into()]).unwrap());
    let tls = ServerTls::players(&material(&old)).unwrap();
    let first = Listener::bind(ANY, &tls).unwrap();
    tls.replace_players(&material(&new)).unwrap();
    let second = Listener::bind(ANY, &ServerTls::players(&material(&new)).unwrap()).unwrap();
    let dialer = Dialer::new(&ClientTls::player(new.cert.pem().as_bytes(), "game.test").unwrap()).unwrap();
    assert_resets(&first, &second, &dialer).await;

    let (first, dialer) = pinned();
    assert_resets(&first, &pinned().0, &dialer).await;
}

#[test]
fn reset_key_depends_on_the_private_key() {
    let [one, other] = [(); 2].map(|()| {
        let certified = rcgen::generate_simple_self_signed(["game.test".into()]).unwrap();
        ring::hmac::sign(&ServerTls::players(&material(&certified)).unwrap().reset_key(), b"id")
    });
    assert_ne!(one.as_ref(), other.as_ref());
}
