//! Handshakes that must succeed or fail, over in-memory streams.

use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::hello::{Proof, Role};

const SOON: Duration = Duration::from_secs(5);

pub struct Authority(CertifiedIssuer<'static, KeyPair>);

pub struct Issued {
    pub cert: String,
    pub key: String,
}

impl Authority {
    pub fn new() -> Self {
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Self(
            CertifiedIssuer::self_signed(
                params,
                KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
            )
            .unwrap(),
        )
    }

    pub fn pem(&self) -> String {
        self.0.pem()
    }

    pub fn issue(&self, uris: &[&str], change: impl FnOnce(&mut CertificateParams)) -> Issued {
        let mut params = CertificateParams::new(vec![NODE_NAME.to_owned()]).unwrap();
        for uri in uris {
            params.subject_alt_names.push(SanType::URI((*uri).try_into().unwrap()));
        }
        change(&mut params);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let cert = params.signed_by(&key, &self.0).unwrap();
        Issued { cert: cert.pem(), key: key.serialize_pem() }
    }

    fn material(&self, uri: &str, change: impl FnOnce(&mut CertificateParams)) -> Material {
        let issued = self.issue(&[uri], change);
        Material::node(self.pem().as_bytes(), issued.cert.as_bytes(), issued.key.as_bytes()).unwrap()
    }

    fn security(&self, uri: &str) -> Security {
        Security::Tls(NodeTls::new(&self.material(uri, |_| {})).unwrap())
    }
}

const LINKD: &str = "linkstead://dev/linkd/linkd-1";
const GAME: &str = "linkstead://dev/provider/game-1";

type Met = (Result<Proof, TlsError>, Result<Proof, TlsError>);

/// Returns both sides' results after a handshake and one byte, because a TLS 1.3 client learns of a rejection
/// only then.
async fn meet(server: &Security, client: &Security) -> Met {
    let (near, far) = tokio::io::duplex(4096);
    let from = "10.1.2.3:9".parse().unwrap();
    let accepting = async {
        let (mut stream, proof) = server.accept(far, from, SOON).await?;
        stream.write_all(b"s").await?;
        stream.flush().await?;
        Ok(proof)
    };
    let dialling = async {
        let (mut stream, proof) = client.dial(near, "linkd:7712", SOON).await?;
        stream.read_exact(&mut [0]).await?;
        Ok(proof)
    };
    tokio::join!(dialling, accepting)
}

fn cause(result: Result<Proof, TlsError>) -> Cause {
    result.unwrap_err().cause
}

#[tokio::test(start_paused = true)]
async fn nodes_of_one_ca_authenticate_each_other() {
    let authority = Authority::new();
    let (near, far) = meet(&authority.security(LINKD), &authority.security(GAME)).await;
    let is = |proof: Proof| match proof {
        Proof::Certificate(identity) => identity,
        other => panic!("{other:?}"),
    };
    assert_eq!(is(near.unwrap()).to_string(), LINKD);
    let game = is(far.unwrap());
    assert_eq!((game.cluster.as_str(), game.role, game.node.as_str()), ("dev", Role::Provider, "game-1"));
}

/// Holds: BI-051.
#[tokio::test(start_paused = true)]
async fn invalid_certificates_fail_with_their_cause() {
    let (authority, stranger) = (Authority::new(), Authority::new());
    let node = |authority: &Authority, change: fn(&mut CertificateParams)| {
        Security::Tls(NodeTls::new(&authority.material(GAME, change)).unwrap())
    };
    let linkd = authority.security(LINKD);
    let expired = node(&authority, |params| params.not_after = rcgen::date_time_ymd(2001, 1, 1));
    assert_eq!(cause(meet(&linkd, &expired).await.1), Cause::Expired);
    assert_eq!(cause(meet(&linkd, &expired).await.0), Cause::Expired);
    let early = node(&authority, |params| params.not_before = rcgen::date_time_ymd(2201, 1, 1));
    assert_eq!(cause(meet(&linkd, &early).await.1), Cause::NotYetValid);
    let issued = stranger.issue(&[GAME], |_| {});
    let (cert, key) = (issued.cert.as_bytes(), issued.key.as_bytes());
    let other = Material::node(authority.pem().as_bytes(), cert, key).unwrap();
    let other = Security::Tls(NodeTls::new(&other).unwrap());
    assert_eq!(cause(meet(&linkd, &other).await.1), Cause::UnknownAuthority);
    let elsewhere = stranger.security(GAME);
    assert_eq!(cause(meet(&linkd, &elsewhere).await.0), Cause::UnknownAuthority);
}

/// Holds: BI-050.
#[tokio::test(start_paused = true)]
async fn client_without_a_certificate_is_rejected() {
    let authority = Authority::new();
    let linkd = authority.security(LINKD);
    let (near, far) = tokio::io::duplex(4096);
    let player = ClientTls::player(authority.pem().as_bytes(), NODE_NAME).unwrap();
    let dialling = async {
        let mut stream = player.connect(near, SOON).await?;
        stream.read_exact(&mut [0]).await?;
        Ok::<_, TlsError>(())
    };
    // Drop a wrongly accepted connection, so that the client does not hang.
    let accepting = async { linkd.accept(far, "10.1.2.3:9".parse().unwrap(), SOON).await.map(|_closed| ()) };
    let (dialled, accepted) = tokio::join!(dialling, accepting);
    assert_eq!(accepted.unwrap_err().cause, Cause::NoCertificate);
    assert_eq!(dialled.unwrap_err().cause, Cause::NoCertificate);
}

#[test]
fn certificate_needs_exactly_one_identity() {
    let authority = Authority::new();
    let read = |uris: &[&str]| {
        let issued = authority.issue(uris, |_| {});
        let material =
            Material::node(authority.pem().as_bytes(), issued.cert.as_bytes(), issued.key.as_bytes());
        material.map(|material| material.identity().unwrap().to_string()).map_err(|error| error.to_string())
    };
    assert_eq!(read(&[GAME, "spiffe://other/thing"]).unwrap(), GAME);
    for uris in [
        &[][..],
        &["spiffe://other/thing"],
        &[GAME, LINKD],
        &["linkstead://dev/provider"],
        &["linkstead://dev/king/game-1"],
        &["linkstead://dev/provider/game-1/x"],
        &["linkstead:///provider/game-1"],
    ] {
        let why = read(uris).unwrap_err();
        assert!(why.contains("linkstead:"), "{uris:?}: {why}");
    }
}

proptest::proptest! {
    /// Any certificate or URI either parses as an identity or is rejected.
    #[test]
    fn identities_round_trip_or_are_rejected(
        uri in "linkstead://[a-z./%_-]{0,12}(/linkd|/provider|)?/?[a-z0-9./ -]{0,12}",
        bytes in proptest::collection::vec(proptest::prelude::any::<u8>(), 0..600),
    ) {
        if let Ok(identity) = Identity::parse(&uri) {
            proptest::prop_assert_eq!(identity.to_string(), uri);
        }
        let _ = Identity::of_certificate(&bytes.into());
    }
}

/// Holds: BI-044.
#[tokio::test(start_paused = true)]
async fn a_hello_in_single_bytes_meets_the_deadline() {
    let authority = Authority::new();
    let linkd = authority.security(LINKD);
    let (mut near, far) = tokio::io::duplex(64 * 1024);
    let began = tokio::time::Instant::now();
    let dripping = tokio::spawn(async move {
        let mut record = vec![0x16, 3, 1, 0x40, 0, 1, 0, 0x3f, 0xfc, 3, 3];
        record.resize(16 * 1024, 0);
        for byte in record {
            if near.write_all(&[byte]).await.is_err() {
                return;
            }
            // Sleep: the point is a client that is slow; time is paused.
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    });
    let met = linkd.accept(far, "10.1.2.3:9".parse().unwrap(), SOON).await;
    assert_eq!(met.unwrap_err().cause, Cause::Deadline);
    assert_eq!(began.elapsed(), SOON);
    dripping.abort();
}

/// Holds: X-15.
#[tokio::test(start_paused = true)]
async fn reload_affects_new_handshakes_only() {
    let (old, new) = (Authority::new(), Authority::new());
    let issued = old.issue(&["linkstead://dev/linkd/linkd-1"], |_| {});
    let material = Material::players(issued.cert.as_bytes(), issued.key.as_bytes()).unwrap();
    let server = ServerTls::players(&material).unwrap();
    let dial = async |authority: &Authority| {
        let (near, far) = tokio::io::duplex(4096);
        let player = ClientTls::player(authority.pem().as_bytes(), NODE_NAME).unwrap();
        let (near, far) = tokio::join!(player.connect(near, SOON), server.accept(far, SOON));
        Ok::<_, TlsError>((near?, far?))
    };
    let (mut near, mut far) = dial(&old).await.unwrap();
    let issued = new.issue(&["linkstead://dev/linkd/linkd-1"], |_| {});
    let renewed = Material::players(issued.cert.as_bytes(), issued.key.as_bytes()).unwrap();
    server.replace_players(&renewed).unwrap();
    // A certificate with the wrong key changes nothing.
    let mixed = Material::players(issued.cert.as_bytes(), old.issue(&[], |_| {}).key.as_bytes()).unwrap();
    assert!(matches!(server.replace_players(&mixed), Err(MaterialError::Unusable(_))));
    assert_eq!(dial(&old).await.unwrap_err().cause, Cause::UnknownAuthority);
    dial(&new).await.unwrap();
    near.write_all(b"still here").await.unwrap();
    near.flush().await.unwrap();
    let mut received = [0; 10];
    far.read_exact(&mut received).await.unwrap();
    assert_eq!(&received, b"still here");
    let node = NodeTls::new(&old.material(LINKD, |_| {})).unwrap();
    let why = node.replace(&old.material(GAME, |_| {})).unwrap_err().to_string();
    assert!(why.contains(GAME) && why.contains(LINKD), "{why}");
}

/// Holds: X-10.
#[test]
fn keys_never_show() {
    let issued = Authority::new().issue(&[GAME], |_| {});
    let material = Material::players(issued.cert.as_bytes(), issued.key.as_bytes()).unwrap();
    let secret = issued.key.lines().nth(1).unwrap();
    let shown = format!("{material:?} {:?}", ServerTls::players(&material).unwrap());
    assert!(shown.contains("***") && !shown.contains(secret), "{shown}");
    let torn = format!("-----BEGIN PRIVATE KEY-----\n{secret}");
    let why = Material::players(issued.cert.as_bytes(), torn.as_bytes()).unwrap_err();
    assert!(!format!("{why} {why:?}").contains(secret), "{why}");
}

/// An outbox over TLS sends all its bytes without a further flush.
#[tokio::test(start_paused = true)]
async fn outbox_flushes_the_tls_buffer() {
    let authority = Authority::new();
    let (linkd, game) = (authority.security(LINKD), authority.security(GAME));
    // So small that no record fits at once.
    let (near, far) = tokio::io::duplex(64);
    let from = "127.0.0.1:9".parse().unwrap();
    let (near, far) = tokio::join!(game.dial(near, "localhost:1", SOON), linkd.accept(far, from, SOON));
    let (near, mut far) = (near.unwrap().0, far.unwrap().0);
    let outbox = crate::Outbox::new(near, 1 << 20, 64);
    let drive = tokio::spawn(crate::outbox::drive(outbox.clone()));
    let reading = async {
        let mut received = vec![0; 100_000];
        far.read_exact(&mut received).await.unwrap();
        received
    };
    outbox.push(100_000, |buf| buf.extend_from_slice(&[7; 100_000])).unwrap();
    outbox.flush();
    let received = tokio::time::timeout(SOON, reading).await.unwrap();
    assert!(received.iter().all(|byte| *byte == 7));
    outbox.close();
    drive.await.unwrap().unwrap();
}

/// Connects with another client's settings, and returns the negotiated application protocol.
async fn connect_with(
    stream: tokio::io::DuplexStream,
    authority: &Authority,
    version: &'static rustls::SupportedProtocolVersion,
    alpn: &[&str],
) -> std::io::Result<Option<Vec<u8>>> {
    let material = authority.material(GAME, |_| {});
    let builder = rustls::ClientConfig::builder_with_provider(ends::provider());
    let builder = builder.with_protocol_versions(&[version]).unwrap().with_root_certificates(material.roots);
    let mut config = builder.with_client_auth_cert(material.chain, material.key).unwrap();
    config.alpn_protocols = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
    let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(config));
    let stream = connector.connect(NODE_NAME.try_into().unwrap(), stream).await?;
    Ok(stream.get_ref().1.alpn_protocol().map(<[u8]>::to_vec))
}

#[tokio::test(start_paused = true)]
async fn only_players_may_use_tls_1_2() {
    use rustls::version::{TLS12, TLS13};
    let authority = Authority::new();
    let default = ServerTls::players(&authority.material(LINKD, |_| {})).unwrap();
    let strict = default.tls13_only();
    default.replace_players(&authority.material(LINKD, |_| {})).unwrap();
    for (server, version, accepted) in
        [(&default, &TLS12, true), (&strict, &TLS12, false), (&strict, &TLS13, true)]
    {
        let (near, far) = tokio::io::duplex(8192);
        let (_, dialled) =
            tokio::join!(server.accept(far, SOON), connect_with(near, &authority, version, &[]));
        assert_eq!(dialled.is_ok(), accepted, "{version:?}");
    }
    for node in [authority.security(LINKD), authority.security(LINKD).for_grpc()] {
        let (near, far) = tokio::io::duplex(8192);
        let accepting = node.accept(far, "10.1.2.3:9".parse().unwrap(), SOON);
        let (accepted, _) = tokio::join!(accepting, connect_with(near, &authority, &TLS12, &[]));
        assert_eq!(accepted.unwrap_err().cause, Cause::Version);
    }
}

#[tokio::test(start_paused = true)]
async fn grpc_port_negotiates_h2() {
    let authority = Authority::new();
    let frames = authority.security(LINKD);
    let grpc = frames.for_grpc();
    let cases: [(_, &[_], _); 3] =
        [(&grpc, &["http/1.1", "h2"], Some(b"h2".to_vec())), (&grpc, &[], None), (&frames, &["h2"], None)];
    for (server, offered, expected) in cases {
        let (near, far) = tokio::io::duplex(8192);
        let accepting = server.accept(far, "10.1.2.3:9".parse().unwrap(), SOON);
        let (_, dialled) =
            tokio::join!(accepting, connect_with(near, &authority, &rustls::version::TLS13, offered));
        assert_eq!(dialled.unwrap(), expected);
    }
}

#[test]
fn pem_is_read_as_editors_and_tools_write_it() {
    let authority = Authority::new();
    let issued = authority.issue(&[LINKD], |_| {});
    let forms: [fn(&str) -> Vec<u8>; 6] = [
        |pem| format!("\u{feff}{pem}").into(),
        |pem| format!("\u{feff}{}", pem.replace('\n', "\r\n")).into(),
        |pem| format!("Bag Attributes\n    name: é\n{pem}\nissued by us").into(),
        |pem| pem.lines().map(|line| format!("  {line} \r")).collect::<String>().into(),
        |pem| format!("\u{feff}{pem}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |pem| format!("\u{feff}{pem}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for form in forms {
        let material = Material::node(&form(&authority.pem()), &form(&issued.cert), &form(&issued.key));
        NodeTls::new(&material.unwrap()).unwrap();
    }
    for joint in ["", "\u{feff}", "\n\u{feff}"] {
        let chain = format!("{}{joint}{}", issued.cert.trim_end(), authority.pem());
        assert_eq!(Material::players(chain.as_bytes(), issued.key.as_bytes()).unwrap().chain.len(), 2);
    }
}

#[test]
fn wrong_kind_of_key_is_named() {
    let authority = Authority::new();
    let Issued { cert, key } = authority.issue(&[LINKD], |_| {});
    let refused = |cert: &str, key: &[u8]| {
        let server =
            Material::players(cert.as_bytes(), key).and_then(|material| ServerTls::players(&material));
        server.unwrap_err().to_string()
    };
    let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let section =
        |label: &str, head: &str| format!("-----BEGIN {label}-----\n{head}AAAA\n-----END {label}-----\n");
    let legacy = "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\n";
    let keys: [(Vec<u8>, _); 9] = [
        (cert.clone().into(), "contains a certificate"),
        (pair.public_key_pem().into(), "contains a public key"),
        (section("ENCRYPTED PRIVATE KEY", "").into(), "an encrypted private key"),
        (section("RSA PRIVATE KEY", legacy).into(), "an encrypted private key"),
        (section("OPENSSH PRIVATE KEY", "").into(), "an OpenSSH private key"),
        (section("PRIVATE KEY", "").into(), "unsupported type"),
        (key.replace('\n', "\\n").into(), "line breaks"),
        (pair.serialize_der(), "binary DER"),
        (pair.serialize_pem().into(), "does not belong"),
    ];
    for (key, expected) in keys {
        assert!(refused(&cert, &key).contains(expected), "{expected}: {}", refused(&cert, &key));
    }
    assert!(refused(&key, key.as_bytes()).contains("contains a private key"));
    assert!(refused(&section("CERTIFICATE REQUEST", ""), key.as_bytes()).contains("signing request"));
}
