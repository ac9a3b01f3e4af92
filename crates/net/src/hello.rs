//! The hello exchange that identifies two nodes to each other. The dialling side sends first.
//!
//! A hello must match the peer's certificate ([`Proof`]). Without TLS it is only a claim, so such connections
//! are accepted from loopback only.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use base::{Epoch, NodeId};
use bytes::BytesMut;
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use wire::code::{self, Code};
use wire::hello::{Hello, HelloOptions, Refusal};
use wire::node::{self, Kind, Meta};

use crate::machine::Stream;
use crate::tls::{HANDSHAKE_TIMEOUT, Identity, TlsError};
use crate::{Network, Secured, Security};

/// How long each side waits for the other's hello.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a hello.
const HELLO_BYTES_MAX: usize = 4 * 1024;

/// What a node does in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    Linkd,
    Provider,
    Arbiter,
    Directory,
    Control,
}

impl Role {
    pub const ALL: [Self; 5] = [Self::Linkd, Self::Provider, Self::Arbiter, Self::Directory, Self::Control];

    pub const fn as_str(self) -> &'static str {
        match self {
            Role::Linkd => "linkd",
            Role::Provider => "provider",
            Role::Arbiter => "arbiter",
            Role::Directory => "directory",
            Role::Control => "control",
        }
    }

    /// Returns the name that commands and messages use. [`as_str`](Self::as_str) is the name on the wire and in
    /// certificates.
    pub const fn service_name(self) -> &'static str {
        match self {
            Role::Arbiter => "global-cache",
            Role::Directory => "service-manager",
            other => other.as_str(),
        }
    }

    /// The role of this name.
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == text)
    }
}

/// The evidence that the transport gives about the peer's identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proof {
    /// A certificate signed by the cluster's CA.
    Certificate(Identity),
    /// Only an address, which is trusted if it is loopback.
    Loopback(SocketAddr),
    /// A simulated network, whose nodes are trusted.
    Simulated,
}

impl Proof {
    /// Checks that the peer may claim this `cluster`, `role` and `node`.
    pub fn verify(&self, cluster: &str, role: &str, node: &str) -> Result<(), (&'static Code, String)> {
        let claimed = || format!("cluster {cluster:?}, role {role:?}, node {node:?}");
        match self {
            Proof::Simulated => Ok(()),
            Proof::Loopback(from) if from.ip().to_canonical().is_loopback() => Ok(()),
            Proof::Loopback(from) => {
                Err((&code::NOT_LOOPBACK, format!("node {node:?} came from {from} without TLS")))
            }
            Proof::Certificate(is) if is.role.as_str() != role => Err((
                &code::ROLE_VIOLATION,
                format!("the hello claims {}, but the certificate is for {is}", claimed()),
            )),
            Proof::Certificate(is) if is.cluster != cluster || is.node.as_str() != node => Err((
                &code::IDENTITY_MISMATCH,
                format!("the hello claims {}, but the certificate is for {is}", claimed()),
            )),
            Proof::Certificate(_) => Ok(()),
        }
    }
}

/// The node at the other end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    pub node: NodeId,
    pub role: Role,
    pub epoch: Epoch,
    pub features: u64,
    /// For a provider at a linkd: the worker it wants.
    pub worker: u32,
}

/// The identity that this node sends in its hello.
#[derive(Debug, Clone)]
pub struct LocalIdentity {
    pub cluster: String,
    pub node: NodeId,
    pub role: Role,
    pub epoch: Epoch,
    pub worker: u32,
}

/// The reason a hello exchange failed.
#[derive(Debug, thiserror::Error)]
pub enum HelloError {
    #[error("the connection was lost during hello: {0}")]
    Io(io::Error),
    #[error(transparent)]
    Tls(TlsError),
    #[error("timed out after {HELLO_TIMEOUT:?} waiting for the peer's hello")]
    Timeout,
    #[error("the first frame is not a hello")]
    NotHello,
    #[error("rejected the peer with {}: {text}", .code.name)]
    Refused { code: &'static Code, text: String },
    #[error("rejected by the peer with {}", crate::link::describe(.0))]
    RefusedByPeer(Refusal),
}

impl From<io::Error> for HelloError {
    /// In TLS 1.3 the dialling side learns only here that its certificate was rejected.
    fn from(error: io::Error) -> Self {
        TlsError::find(&error).map_or(Self::Io(error), Self::Tls)
    }
}

impl HelloError {
    /// Returns whether the connection just closed, as that of a TCP health check does.
    pub fn is_disconnect(&self) -> bool {
        match self {
            HelloError::Io(_) => true,
            HelloError::Tls(error) => error.cause == crate::tls::Cause::Broken,
            _ => false,
        }
    }

    /// The value of a counter's label.
    pub fn label(&self) -> &'static str {
        match self {
            HelloError::Io(_) => "broken",
            HelloError::Tls(error) => error.cause.label(),
            HelloError::Timeout => "hello_timeout",
            HelloError::NotHello => "not_hello",
            HelloError::Refused { code, .. } => code.name,
            HelloError::RefusedByPeer(_) => "refused_by_peer",
        }
    }
}

impl LocalIdentity {
    fn message(&self) -> Hello {
        Hello {
            cluster: self.cluster.clone(),
            node: self.node.to_string(),
            role: self.role.as_str().into(),
            epoch: self.epoch.0,
            proto: node::PROTO,
            features: 0,
            worker: self.worker,
        }
    }

    /// Validates a peer's hello: its proof, the cluster, a role that this port accepts, and a version at most
    /// one away.
    fn verify(&self, hello: Hello, proof: &Proof, roles: &[Role]) -> Result<Peer, HelloError> {
        proof
            .verify(&hello.cluster, &hello.role, &hello.node)
            .map_err(|(code, text)| HelloError::Refused { code, text })?;
        let refuse = |text: String| Err(HelloError::Refused { code: &code::BAD_HELLO, text });
        if hello.cluster != self.cluster {
            return refuse(format!(
                "the peer's cluster {:?} differs from this node's, {:?}",
                hello.cluster, self.cluster
            ));
        }
        if hello.proto.abs_diff(node::PROTO) > 1 || hello.proto == 0 {
            return refuse(format!(
                "protocol version {} is incompatible with this node's, {}",
                hello.proto,
                node::PROTO
            ));
        }
        let Some(role) = Role::parse(&hello.role).filter(|role| roles.contains(role)) else {
            let text = format!("role {:?} may not connect to this port", hello.role);
            return Err(HelloError::Refused { code: &code::ROLE_VIOLATION, text });
        };
        let node = match NodeId::new(&hello.node) {
            Ok(node) => node,
            Err(error) => return refuse(error.to_string()),
        };
        if hello.epoch == 0 {
            return refuse(format!("node {node} has no epoch yet"));
        }
        let (epoch, features) = (Epoch(hello.epoch), hello.features);
        Ok(Peer { node, role, epoch, features, worker: hello.worker })
    }

    /// Rejects a peer that has dialled another process at this address. Its epoch may come from another service
    /// manager, and would then supersede a node of the same name.
    fn verify_dialled(&self, dialled: Epoch) -> Result<(), HelloError> {
        if !dialled.is_given() || dialled == self.epoch {
            return Ok(());
        }

        let text = format!(
            "the peer expects epoch {dialled} at this address, but {} has epoch {}; its service list is outdated, \
             or it belongs to another cluster with the same node.cluster",
            self.node, self.epoch
        );
        Err(HelloError::Refused { code: &code::BAD_HELLO, text })
    }
}

/// The accepting side: reads the peer's hello and replies with a hello, or with a goodbye that gives the
/// reason.
pub async fn accept<S>(
    stream: &mut S,
    proof: &Proof,
    local: &LocalIdentity,
    roles: &[Role],
) -> Result<Peer, HelloError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    Ok(accept_with_options(stream, proof, local, roles, |_| Ok(())).await?.0)
}

/// Like [`accept`], and also returns the peer's options. `welcome` is a final check, whose error is the reason for
/// rejecting the peer.
pub async fn accept_with_options<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    proof: &Proof,
    local: &LocalIdentity,
    roles: &[Role],
    welcome: impl FnOnce(&Peer) -> Result<(), String>,
) -> Result<(Peer, HelloOptions), HelloError> {
    let verified = read(stream).await.and_then(|(hello, options)| {
        let peer = local.verify(hello, proof, roles)?;
        local.verify_dialled(Epoch(options.peer_epoch))?;
        welcome(&peer).map_err(|text| HelloError::Refused { code: &code::BAD_HELLO, text })?;
        Ok((peer, options))
    });
    if let Err(HelloError::Refused { code, text }) = &verified {
        let refusal = Refusal { code: code.number, text: text.clone(), ..Refusal::default() };
        send(stream, Kind::GOODBYE, &refusal.encode_to_vec()).await?;
        stream.shutdown().await?;
    }
    let accepted = verified?;
    send(stream, Kind::HELLO, &local.message().encode_to_vec()).await?;
    Ok(accepted)
}

/// Connects to the node at `address`, which must have `role`, and performs TLS and hello. Each step has a
/// timeout.
pub async fn dial(
    net: &Network,
    security: &Security,
    address: &str,
    local: &LocalIdentity,
    role: Role,
) -> Result<(Secured<Stream>, Peer), HelloError> {
    dial_with_options(net, security, address, local, role, &HelloOptions::default()).await
}

/// Like [`dial`], with options.
pub async fn dial_with_options(
    net: &Network,
    security: &Security,
    address: &str,
    local: &LocalIdentity,
    role: Role,
    options: &HelloOptions,
) -> Result<(Secured<Stream>, Peer), HelloError> {
    security.may_dial(address).map_err(HelloError::Tls)?;
    introduce_with_options(net.connect(address).await?, security, address, local, role, options).await
}

/// As [`dial`], over a connection that was made to `address` already.
pub async fn introduce<S: AsyncRead + AsyncWrite + Unpin>(
    stream: S,
    security: &Security,
    address: &str,
    local: &LocalIdentity,
    role: Role,
) -> Result<(Secured<S>, Peer), HelloError> {
    introduce_with_options(stream, security, address, local, role, &HelloOptions::default()).await
}

/// Like [`introduce`], with options.
pub async fn introduce_with_options<S: AsyncRead + AsyncWrite + Unpin>(
    stream: S,
    security: &Security,
    address: &str,
    local: &LocalIdentity,
    role: Role,
    options: &HelloOptions,
) -> Result<(Secured<S>, Peer), HelloError> {
    let secured = security.dial(stream, address, HANDSHAKE_TIMEOUT).await;
    let (mut stream, proof) = secured.map_err(HelloError::Tls)?;
    let peer = exchange(&mut stream, &proof, local, &[role], options).await?;
    Ok((stream, peer))
}

/// The dialling side. `proof` is the accepting side's.
pub async fn offer<S>(
    stream: &mut S,
    proof: &Proof,
    local: &LocalIdentity,
    roles: &[Role],
) -> Result<Peer, HelloError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    exchange(stream, proof, local, roles, &HelloOptions::default()).await
}

async fn exchange<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut S,
    proof: &Proof,
    local: &LocalIdentity,
    roles: &[Role],
    options: &HelloOptions,
) -> Result<Peer, HelloError> {
    send(stream, Kind::HELLO, &[local.message().encode_to_vec(), options.encode_to_vec()].concat()).await?;
    local.verify(read(stream).await?.0, proof, roles)
}

async fn send(stream: &mut (impl AsyncWrite + Unpin), kind: Kind, body: &[u8]) -> io::Result<()> {
    let mut out = BytesMut::new();
    node::encode(&mut out, &Meta::notice(kind), &[], body);
    stream.write_all(&out).await?;
    // TLS buffers data until it is flushed.
    stream.flush().await
}

/// Reads exactly one frame, so that nothing behind it is swallowed.
async fn read(stream: &mut (impl AsyncRead + Unpin)) -> Result<(Hello, HelloOptions), HelloError> {
    let frame = async {
        let mut buf = vec![0; node::HEADER_BYTES];
        stream.read_exact(&mut buf).await?;
        loop {
            let (have, need) = match node::decode(&buf, HELLO_BYTES_MAX).map_err(|_| HelloError::NotHello)? {
                node::Decoded::Incomplete { need } => (buf.len(), need),
                node::Decoded::Frame(frame) => return decode(frame),
            };
            buf.resize(need, 0);
            stream.read_exact(&mut buf[have..]).await?;
        }
    };
    tokio::time::timeout(HELLO_TIMEOUT, frame).await.map_err(|_| HelloError::Timeout)?
}

fn decode(frame: node::Frame<'_>) -> Result<(Hello, HelloOptions), HelloError> {
    match frame.meta.kind {
        Kind::HELLO => {
            let both = Hello::decode(frame.body).ok().zip(HelloOptions::decode(frame.body).ok());
            both.ok_or(HelloError::NotHello)
        }
        Kind::GOODBYE => {
            let refusal = Refusal::decode(frame.body).map_err(|_| HelloError::NotHello)?;
            Err(HelloError::RefusedByPeer(refusal))
        }
        _ => Err(HelloError::NotHello),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn local(node: &str, role: Role) -> LocalIdentity {
        let node = NodeId::new(node).unwrap();
        LocalIdentity { cluster: "dev".into(), node, role, epoch: Epoch(7), worker: 0 }
    }

    async fn meet(
        a: LocalIdentity,
        b: LocalIdentity,
        from: &str,
    ) -> (Result<Peer, HelloError>, Result<Peer, HelloError>) {
        let (mut near, mut far) = tokio::io::duplex(4096);
        let (from, to) = (from.parse().unwrap(), "127.0.0.1:7712".parse().unwrap());
        meet_with(a, b, (Proof::Loopback(to), Proof::Loopback(from)), &mut near, &mut far).await
    }

    /// `proofs` is the evidence about `b`, then about `a`.
    async fn meet_with<S: AsyncRead + AsyncWrite + Unpin>(
        a: LocalIdentity,
        b: LocalIdentity,
        proofs: (Proof, Proof),
        near: &mut S,
        far: &mut S,
    ) -> (Result<Peer, HelloError>, Result<Peer, HelloError>) {
        tokio::join!(
            offer(near, &proofs.0, &a, &[Role::Linkd]),
            accept(far, &proofs.1, &b, &[Role::Provider])
        )
    }

    #[tokio::test]
    async fn hello_must_match_the_certificate() {
        let identity = |cluster: &str, role, node: &str| {
            let node = NodeId::new(node).unwrap();
            Proof::Certificate(Identity { cluster: cluster.into(), role, node })
        };
        let linkd = || identity("dev", Role::Linkd, "linkd-1");
        let game = || identity("dev", Role::Provider, "game-1");
        let cases = [
            (linkd(), game(), None),
            (linkd(), identity("dev", Role::Provider, "game-2"), Some(&code::IDENTITY_MISMATCH)),
            (linkd(), identity("live", Role::Provider, "game-1"), Some(&code::IDENTITY_MISMATCH)),
            (linkd(), identity("dev", Role::Arbiter, "game-1"), Some(&code::ROLE_VIOLATION)),
        ];
        for (of_b, of_a, expected) in cases {
            let (mut near, mut far) = tokio::io::duplex(4096);
            let (a, b) = (local("game-1", Role::Provider), local("linkd-1", Role::Linkd));
            let (_, accepted) = meet_with(a, b, (of_b, of_a.clone()), &mut near, &mut far).await;
            match (accepted, expected) {
                (Ok(_), None) => {}
                (Err(HelloError::Refused { code, .. }), Some(expected)) => assert_eq!(code, expected),
                other => panic!("{of_a:?}: {other:?}"),
            }
        }
        // The dialling side validates too: another linkd replies in place of linkd-1.
        let (mut near, mut far) = tokio::io::duplex(4096);
        let (a, b) = (local("game-1", Role::Provider), local("linkd-1", Role::Linkd));
        let other = identity("dev", Role::Linkd, "linkd-2");
        let (offered, _) = meet_with(a, b, (other, game()), &mut near, &mut far).await;
        assert!(
            matches!(&offered, Err(HelloError::Refused { code, .. }) if *code == &code::IDENTITY_MISMATCH),
            "{offered:?}"
        );
    }

    #[tokio::test]
    async fn hello_identifies_both_nodes() {
        let (a, b) =
            meet(local("game-1", Role::Provider), local("linkd-1", Role::Linkd), "127.0.0.1:9").await;
        assert_eq!(a.unwrap().node.as_str(), "linkd-1");
        let peer = b.unwrap();
        assert_eq!((peer.node.as_str(), peer.role, peer.epoch), ("game-1", Role::Provider, Epoch(7)));
    }

    /// Holds: BI-052.
    #[tokio::test]
    async fn rejected_peer_receives_the_reason() {
        let refused = |answer: Result<Peer, HelloError>| match answer {
            Err(HelloError::RefusedByPeer(refusal)) => refusal.code,
            other => panic!("{other:?}"),
        };
        let (a, _) = meet(local("gcm-1", Role::Arbiter), local("linkd-1", Role::Linkd), "127.0.0.1:9").await;
        assert_eq!(refused(a), code::ROLE_VIOLATION.number);
        let (a, _) = meet(local("game-1", Role::Provider), local("linkd-1", Role::Linkd), "10.1.2.3:9").await;
        assert_eq!(refused(a), code::NOT_LOOPBACK.number);
        let other = LocalIdentity { cluster: "live".into(), ..local("game-1", Role::Provider) };
        let (a, _) = meet(other, local("linkd-1", Role::Linkd), "127.0.0.1:9").await;
        assert_eq!(refused(a), code::BAD_HELLO.number);
        let newborn = LocalIdentity { epoch: Epoch::NONE, ..local("game-1", Role::Provider) };
        let (a, _) = meet(newborn, local("linkd-1", Role::Linkd), "127.0.0.1:9").await;
        assert_eq!(refused(a), code::BAD_HELLO.number);
    }

    /// A peer of an earlier release expects no epoch.
    #[tokio::test]
    async fn peer_that_dials_another_epoch_is_rejected() {
        let proof = Proof::Simulated;
        let game = local("game-1", Role::Provider);
        let linkd = local("linkd-1", Role::Linkd);
        for (peer_epoch, is_accepted) in [(0, true), (7, true), (6, false), (8, false)] {
            let (mut near, mut far) = tokio::io::duplex(4096);
            let options = HelloOptions { peer_epoch, ..HelloOptions::default() };
            let (offered, accepted) = tokio::join!(
                exchange(&mut near, &proof, &game, &[Role::Linkd], &options),
                accept(&mut far, &proof, &linkd, &[Role::Provider])
            );
            assert_eq!((offered.is_ok(), accepted.is_ok()), (is_accepted, is_accepted), "{peer_epoch}");
        }
    }

    /// Holds: BI-066.
    #[test]
    fn incompatible_version_error_names_the_local_one() {
        let verify = |proto| {
            let hello = Hello { proto, ..local("game-1", Role::Provider).message() };
            let proof = Proof::Loopback("127.0.0.1:9".parse().unwrap());
            local("game-2", Role::Provider).verify(hello, &proof, &[Role::Provider])
        };
        assert!(verify(node::PROTO + 1).is_ok());
        for proto in [0, node::PROTO + 2, u32::MAX] {
            let Err(HelloError::Refused { code, text }) = verify(proto) else {
                panic!("{proto} was accepted")
            };
            assert!(
                code == &code::BAD_HELLO && text.ends_with(&format!("this node's, {}", node::PROTO)),
                "{text}"
            );
        }
    }

    #[tokio::test]
    async fn http_request_is_not_a_hello() {
        let (mut near, mut far) = tokio::io::duplex(4096);
        near.write_all(b"GET / HTTP/1.1\r\nHost: linkd\r\n\r\n").await.unwrap();
        let from = Proof::Loopback("127.0.0.1:9".parse().unwrap());
        let met = accept(&mut far, &from, &local("linkd-1", Role::Linkd), &[Role::Provider]).await;
        assert!(matches!(met, Err(HelloError::NotHello)), "{met:?}");
    }
}
