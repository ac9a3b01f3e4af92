//! A raw mesh client, for testing invalid calls and the stability of the wire format.

use std::time::Duration;

use base::hash::hash32;
use base::{Epoch, Generation, NodeId};
use bytes::Bytes;
use linkstead::code;
use linkstead::requests::Code;
use linkstead::testing::simulated;
use net::calls::CallError;
use net::hello::{self, LocalIdentity, Role};
use net::inbox::SCRATCH_BYTES;
use net::link::{Closed, Handler, Link};
use net::tls::HANDSHAKE_TIMEOUT;
use net::{Network, Security};
use wire::node::{Frame, Meta};
use wire::redirect::{CALL, Chain, Head, Held, method};

use crate::calls::world::{CLUSTER, World};

/// Ignores the peer's service tables and heartbeat acks.
struct Ignores;

impl Handler for Ignores {
    fn frame(&mut self, _frame: Frame<'_>) -> Result<(), Closed> {
        Ok(())
    }
}

/// Connects to a provider's mesh.
async fn connect_raw(world: &World, at: usize) -> Link {
    let address = world.mesh_address(at).await;
    let stream = Network::machine().connect(&address).await.unwrap();
    let (mut stream, proof) = Security::Insecure.dial(stream, &address, HANDSHAKE_TIMEOUT).await.unwrap();
    let node = NodeId::new("stranger").unwrap();
    let ours =
        LocalIdentity { cluster: CLUSTER.into(), node, role: Role::Provider, epoch: Epoch(1), worker: 0 };
    let peer = hello::offer(&mut stream, &proof, &ours, &[Role::Provider]).await.unwrap();
    let (mut read, write) = tokio::io::split(stream);
    let link = Link::new(peer, Generation(1), write);
    let served = link.clone();
    tokio::spawn(async move {
        net::link::serve(&served, &mut read, &mut vec![0; SCRATCH_BYTES], &mut Ignores).await;
        served.calls.close();
    });
    link
}

/// A call of `Shop`.
fn head(name: &str, target: u32, request: u64) -> Head<'static> {
    Head {
        method: method(41, hash32(&format!("Shop.{name}"))),
        request,
        place: target,
        version: 0,
        version_min: 0,
        once: 0,
        depth: 1,
        chain: Chain::default(),
        on_behalf: None,
    }
}

async fn call(link: &Link, head: &Head<'_>, body: &[u8]) -> Result<Bytes, CallError> {
    let mut bytes = Vec::new();
    head.encode(&mut bytes);
    link.call_for_bytes(Meta::notice(CALL), &bytes, body, Duration::from_secs(10)).await
}

/// Makes a call that must be rejected, and returns its code.
async fn refused(link: &Link, head: &Head<'_>, body: &[u8]) -> &'static Code {
    match call(link, head, body).await {
        Err(CallError::Refused(refusal)) => Code::find(refusal.code).unwrap(),
        other => panic!("{other:?}"),
    }
}

/// `{"more": 2}` in MessagePack.
const MORE: &[u8] = b"\x81\xa4more\x02";

/// Arguments are a map by name and results are plain values. Providers of all versions depend on these bytes.
///
/// Holds: Z-42.
#[simulated]
async fn argument_and_result_encoding_is_stable() {
    let world = World::start(1).await;
    let link = connect_raw(&world, 0).await;
    let result = call(&link, &head("count", 5, 1), MORE).await.unwrap();
    // An array of 2 and 1.
    assert_eq!(&result[..], b"\x92\x02\x01");
    // Arguments may be in any order, unknown ones are ignored, and optional ones may be missing.
    let more = call(&link, &head("count", 5, 2), b"\x82\xa3new\xc3\xa4more\x02").await.unwrap();
    assert_eq!(&more[..], b"\x92\x04\x01");
    let sum = call(&link, &head("sum", 5, 3), b"\x81\xa6broken\xc0").await.unwrap();
    assert_eq!(&sum[..], b"\x04");
    let name = call(&link, &head("name", 1, 4), b"\x80").await.unwrap();
    assert_eq!(&name[..], b"\xaf1 for @stranger");
    world.stop().await;
}

/// Holds: BI-074, BI-077, Z-38, Z-41.
#[simulated]
async fn misrouted_or_invalid_calls_do_not_run() {
    let world = World::start(2).await;
    let (ours, others) = (world.hash_of(1).await, world.hash_of(2).await);
    let link = connect_raw(&world, 0).await;
    assert_eq!(refused(&link, &head("count", others, 1), MORE).await, &code::NOT_OWNER);
    for nobody in [0, 2, 1 << 31, u32::MAX] {
        assert_eq!(refused(&link, &head("name", nobody, 2), b"\x80").await, &code::NOT_OWNER, "{nobody}");
    }
    for none in [8, 1 << 31, u32::MAX] {
        assert_eq!(refused(&link, &head("sum", none, 2), b"\x80").await, &code::BAD_MESSAGE, "{none}");
    }
    let other = call(&link, &head("name_or_other", 77, 3), b"\x80").await.unwrap();
    assert_eq!(&other[..], b"\x01");
    assert_eq!(refused(&link, &head("haggle", ours, 4), MORE).await, &code::METHOD_NOT_FOUND);
    let later = Head { version: 9, version_min: 8, ..head("count", ours, 5) };
    assert_eq!(refused(&link, &later, MORE).await, &code::VERSION_MISMATCH);
    for depth in [9, 100, u8::MAX] {
        let deep = Head { depth, ..head("count", ours, 6) };
        assert_eq!(refused(&link, &deep, MORE).await, &code::DEPTH);
    }
    let chain = Chain::default().with(Held { module: 41, hash: ours });
    let within = Head { chain, ..head("count", ours, 7) };
    assert_eq!(refused(&link, &within, MORE).await, &code::REENTRANT);
    let bodies = [&b""[..], b"\x80", b"\x81\xa4more\xa12", b"\xdf\xff\xff\xff\xff", b"\xc1"];
    for (request, body) in (8..).zip(bodies) {
        assert_eq!(refused(&link, &head("count", ours, request), body).await, &code::BAD_MESSAGE, "{body:?}");
    }
    let one = &world.providers[0];
    assert_eq!(one.calls.count(&one.cx, ours, 0).await.unwrap().0, 0, "a rejected call was executed");
    world.stop().await;
}

#[simulated]
async fn call_number_deduplicates_across_connections() {
    let world = World::start(1).await;
    let link = connect_raw(&world, 0).await;
    let first = call(&link, &head("count", 5, 1), MORE).await.unwrap();
    assert_eq!(call(&link, &head("count", 5, 1), MORE).await.unwrap(), first);
    assert_eq!(refused(&link, &head("count", 5, 1), b"\x81\xa4more\x03").await, &code::ID_CONFLICT);
    let again = connect_raw(&world, 0).await;
    assert_eq!(call(&again, &head("count", 5, 1), MORE).await.unwrap(), first);
    world.stop().await;
}

#[simulated]
async fn malformed_header_closes_only_its_connection() {
    let world = World::start(1).await;
    let mut good = Vec::new();
    head("count", 5, 1).encode(&mut good);
    let mut flags = good.clone();
    flags[32] = 0x80;
    let mut held = good.clone();
    held[34] = 200;
    for bytes in [&b""[..], &good[..34], &flags, &held] {
        let link = connect_raw(&world, 0).await;
        let patience = Duration::from_secs(10);
        let called = link.call_for_bytes(Meta::notice(CALL), bytes, MORE, patience).await;
        assert_eq!(called, Err(CallError::Broken), "{bytes:?}");
    }
    let one = &world.providers[0];
    assert_eq!(one.calls.count(&one.cx, 5, 1).await.unwrap(), (1, 1));
    world.stop().await;
}
