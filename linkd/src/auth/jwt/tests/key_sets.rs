//! Key sets from a file and from a server on loopback.

use std::time::Duration;

use net::tls::{Material, ServerTls};
use net::{Network, Secured, Tcp};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

const NEVER: Duration = Duration::from_secs(3_600);

/// An HTTP server that sends a prepared response and records the requests.
#[derive(Clone, Default)]
struct Server {
    response: Arc<Mutex<String>>,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    /// Returns the server's address.
    fn start(&self, tls: Option<ServerTls>) -> std::net::SocketAddr {
        let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let (addr, server) = (listener.local_addr().unwrap(), self.clone());
        tokio::spawn(async move {
            while let Ok((stream, _)) = Tcp::accept(&listener).await {
                let secured = match &tls {
                    Some(tls) => tls.accept(stream, NEVER).await,
                    None => Ok(Secured::Plain(stream)),
                };
                let (Ok(mut stream), mut head) = (secured, String::new()) else { continue };
                while !head.ends_with("\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap().into());
                }
                server.requests.lock().push(head);
                let response = server.response.lock().clone();
                // The client may hang up first.
                let _ = stream.write_all(response.as_bytes()).await;
                let _ = stream.shutdown().await;
            }
        });
        addr
    }

    fn publish(&self, body: &str) {
        let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
        *self.response.lock() = format!("{head}{:x}\r\n{body}\r\n0\r\n\r\n", body.len());
    }
}

fn jwk(kid: u8) -> Value {
    let x = URL_SAFE_NO_PAD.encode(SigningKey::from_bytes(&[kid; 32]).verifying_key().as_bytes());
    json!({ "kty": "OKP", "crv": "Ed25519", "kid": kid.to_string(), "x": x })
}

fn set(kids: &[u8]) -> String {
    json!({ "keys": kids.iter().map(|&kid| jwk(kid)).collect::<Vec<_>>() }).to_string()
}

fn token(kid: u8) -> String {
    eddsa(&SigningKey::from_bytes(&[kid; 32]), json!({ "alg": "EdDSA", "kid": kid.to_string() }), &claims())
}

fn tokens(config: &JwtConfig) -> Result<Tokens, BadSetting> {
    let config = JwtConfig { audience: "game".into(), ..config.clone() };
    Tokens::with_key_set(config, Replay::Local(Arc::new(Used::new(10))), &mut Vec::new())
}

fn at_url(jwks_url: String) -> JwtConfig {
    JwtConfig { jwks_url, ..JwtConfig::default() }
}

/// Starts the reloads and waits for the first.
async fn running(config: &JwtConfig, every: Duration) -> Tokens {
    let tokens = tokens(config).unwrap();
    tokio::spawn(tokens.key_set().unwrap().run(Network::tcp(), every));
    tokens.key_set().unwrap().reloaded().await;
    tokens
}

async fn log_in(tokens: &Tokens, token: &str) -> &'static str {
    let addr = "127.0.0.1:1".parse().unwrap();
    let proof =
        Proof { account: None, token: Secret::new(token), app_version: AppVersion(0), addr, by: None };
    let outcome = match tokens.begin(LinkSid(1), &proof) {
        AuthStep::Judged(outcome) => outcome,
        AuthStep::Waits(pending) => pending.await,
    };
    outcome.map_or_else(|code| code.name, |_| "ok")
}

/// Skips the minimum interval between requested reloads.
async fn later() {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(6)).await;
    tokio::time::resume();
}

#[tokio::test]
async fn unknown_kid_reloads_at_a_limited_rate() {
    let server = Server::default();
    server.publish(&set(&[1]));
    let addr = server.start(None);
    let tokens = running(&at_url(format!("http://{addr}/keys?p=1")), NEVER).await;
    assert_eq!(log_in(&tokens, &token(1)).await, "ok");
    server.publish(&set(&[2]));
    let rotated = token(2);
    assert_eq!(tokio::join!(log_in(&tokens, &rotated), log_in(&tokens, &rotated)), ("ok", "ok"));
    for kid in [1, 3, 4] {
        assert_eq!(log_in(&tokens, &token(kid)).await, "TICKET_INVALID");
    }
    assert_eq!(server.requests.lock().len(), 2);
    assert!(server.requests.lock()[0].starts_with("GET /keys?p=1 HTTP/1.1\r\n"));
    assert!(server.requests.lock()[0].contains(&format!("\r\nhost: {addr}\r\n")));
    server.publish(&set(&[3]));
    later().await;
    assert_eq!(log_in(&tokens, &token(3)).await, "ok");
}

#[tokio::test]
async fn failed_reload_keeps_the_last_good_keys() {
    let server = Server::default();
    let tokens = running(&at_url(format!("http://{}", server.start(None))), NEVER).await;
    assert_eq!(log_in(&tokens, &token(1)).await, "BUSY", "no key set has been loaded yet");
    server.publish(&set(&[1]));
    later().await;
    assert_eq!(log_in(&tokens, &token(1)).await, "ok");
    let ok = |body: String| format!("HTTP/1.1 200 OK\r\n\r\n{body}");
    let failures = [
        format!("HTTP/1.1 500 Oops\r\n\r\n{}", set(&[2])),
        "HTTP/1.1 302 Found\r\nLocation: /elsewhere\r\n\r\n".to_owned(),
        ok("<html>".into()),
        ok(set(&[])),
        ok(set(&[2]) + &" ".repeat(1 << 20)),
    ];
    for response in failures {
        *server.response.lock() = response;
        later().await;
        assert_eq!((log_in(&tokens, &token(2)).await, log_in(&tokens, &token(1)).await), ("BUSY", "ok"));
    }
}

#[tokio::test]
async fn frozen_server_times_out() {
    let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
    let source = Source::new(&at_url(format!("http://{}", listener.local_addr().unwrap()))).unwrap().unwrap();
    let freeze = async {
        let (mut stream, _) = Tcp::accept(&listener).await.unwrap();
        stream.read_u8().await.unwrap();
        tokio::time::pause();
        stream
    };
    let network = Network::tcp();
    assert!(tokio::join!(source.fetch(&network), freeze).0.unwrap_err().contains("request timed out"));
}

#[tokio::test]
async fn https_verifies_the_server() {
    let issue = || rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (ours, dir, server) = (issue(), tempfile::tempdir().unwrap(), Server::default());
    let material = Material::players(ours.cert.pem().as_bytes(), ours.signing_key.serialize_pem().as_bytes());
    let addr = server.start(Some(ServerTls::players(&material.unwrap()).unwrap()));
    server.publish(&set(&[1]));
    let config = JwtConfig { jwks_ca_file: dir.path().join("ca.pem"), ..at_url(format!("https://{addr}/")) };
    for (trusted, expected) in [(ours.cert.pem(), "ok"), (issue().cert.pem(), "BUSY")] {
        std::fs::write(&config.jwks_ca_file, trusted).unwrap();
        assert_eq!(log_in(&running(&config, NEVER).await, &token(1)).await, expected);
    }
}

#[tokio::test]
async fn periodic_reload_revokes_a_removed_key() {
    let dir = tempfile::tempdir().unwrap();
    let config = JwtConfig { jwks_file: dir.path().join("jwks.json"), ..JwtConfig::default() };
    std::fs::write(&config.jwks_file, format!("\u{feff}{}", set(&[1, 2]))).unwrap();
    let tokens = running(&config, Duration::from_millis(5)).await;
    assert_eq!(log_in(&tokens, &token(1)).await, "ok");
    std::fs::write(&config.jwks_file, set(&[2])).unwrap();
    let revoked = async {
        while log_in(&tokens, &token(1)).await != "TICKET_INVALID" {
            // Sleep: a periodic reload has no notification.
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), revoked).await.unwrap();
    let unnamed = eddsa(&SigningKey::from_bytes(&[2; 32]), json!({ "alg": "EdDSA" }), &claims());
    assert_eq!(log_in(&tokens, &unnamed).await, "ok", "the only key needs no kid");
}

#[test]
fn key_set_yields_only_public_signing_keys() {
    let world = World::new();
    let public =
        |name: &str| net::pem::PublicKey::from_pem(&std::fs::read(world.dir.path().join(name)).unwrap());
    let (Some(net::pem::PublicKey::P256(point)), Some(net::pem::PublicKey::Rsa { der, .. })) =
        (public("ec"), public("rsa"))
    else {
        panic!("the keys have changed")
    };
    let text = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
    let changed = |kid, name: &str, value: Value| {
        let mut key = jwk(kid);
        key[name] = value;
        key
    };
    let keys = json!({ "keys": [
        // The modulus with its sign byte lies between the DER headers and the exponent.
        { "kty": "RSA", "kid": "rsa", "n": text(&der[8..der.len() - 5]), "e": "AQAB" },
        { "kty": "EC", "kid": "ec", "crv": "P-256", "alg": "ES256", "x": text(&point[1..33]), "y": text(&point[33..]) },
        { "kty": "oct", "kid": "hs", "k": text(HMAC) },
        changed(1, "use", json!("enc")),
        changed(2, "key_ops", json!(["encrypt"])),
        changed(3, "d", json!("AA")),
        changed(4, "alg", json!("HS256")),
        changed(5, "kty", json!("future")),
    ] });
    let config = JwtConfig { jwks_file: world.dir.path().join("jwks.json"), ..JwtConfig::default() };
    std::fs::write(&config.jwks_file, keys.to_string()).unwrap();
    let tokens = tokens(&config).unwrap();
    assert_eq!(judge(&tokens, include_str!("../rsa.jwt").trim()), Ok("ann".into()));
    assert_eq!(judge(&tokens, &world.signed(Alg::ES256, "ec", &world.ec, &claims())), Ok("ann".into()));
    assert!(
        tokens.key_set().unwrap().keys.load().iter().all(|key| ["rsa", "ec"].contains(&key.kid.as_str()))
    );
}

#[test]
fn unusable_source_is_rejected_by_key() {
    let refused = |config: JwtConfig| tokens(&config).unwrap_err().to_string();
    for url in
        ["keys.json", "ftp://a.example/", "http://a:b@127.0.0.1/", "http://127.0.0.1:70000/", "http://"]
    {
        assert!(refused(at_url(url.into())).starts_with("linkd.jwt.jwks_url: "), "{url}");
    }
    let dir = tempfile::tempdir().unwrap();
    let file = JwtConfig { jwks_file: dir.path().join("jwks.json"), ..JwtConfig::default() };
    assert!(refused(file.clone()).starts_with("linkd.jwt.jwks_file: "));
    let contents = [
        (include_str!("../rsa.pub.pem"), "a public key"),
        (r#"{"jwks_uri":""}"#, "discovery"),
        (r#"{"keys":[]}"#, "empty"),
    ];
    for (content, expected) in contents {
        std::fs::write(&file.jwks_file, content).unwrap();
        assert!(refused(file.clone()).contains(expected), "{}", refused(file));
    }
    assert!(refused(JwtConfig { jwks_url: "http://127.0.0.1/".into(), ..file }).contains("also set"));
}
