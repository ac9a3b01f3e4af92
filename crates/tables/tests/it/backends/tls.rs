//! TLS: with a configured CA, a server is trusted only with a certificate from it that matches its address.
//! Without one, the URL's parameters apply.

use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::PermissionsExt;

use ::servers::{Kind, Server};
use base::Retry;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, SanType};
use tables::backend::{BackendError, Database, DatabaseSettings, FailureKind};

use crate::backends::contract::{ROLES, batch, put, value};
use tables::Backend;

/// A test certificate authority.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pub pem: String,
}

impl Authority {
    pub fn new() -> Self {
        let (mut params, key) =
            (CertificateParams::default(), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        // OpenSSL takes a certificate with its issuer's name for a self-signed one.
        params.distinguished_name.push(DnType::CommonName, "test CA");
        let pem = params.self_signed(&key).unwrap().pem();
        Self { issuer: Issuer::new(params, key), pem }
    }

    /// The certificate of a server at this address, and its key.
    pub fn sign(&self, address: [u8; 4]) -> (String, String) {
        let (mut params, key) =
            (CertificateParams::default(), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
        params.subject_alt_names.push(SanType::IpAddress(IpAddr::V4(Ipv4Addr::from(address))));
        (params.signed_by(&key, &self.issuer).unwrap().pem(), key.serialize_pem())
    }
}

async fn open(url: &str, ca: Option<&str>) -> Result<Database, BackendError> {
    let ca = ca.map(|pem| pem.as_bytes().to_vec());
    Database::open(&DatabaseSettings { ca, ..DatabaseSettings::new(url) }).await
}

async fn proven(kind: Kind) {
    let (ours, other) = (Authority::new(), Authority::new());
    let (certificate, key) = ours.sign([127, 0, 0, 1]);
    let server = Server::start_proven(kind, &certificate, &key).unwrap();
    let url = server.create("game").unwrap();
    let database = open(&url, Some(&ours.pem)).await.unwrap();
    database.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    assert_eq!(value(&database, ROLES, "a").await.as_deref(), Some("1"));
    // No `sslmode` weakens the check against a different CA.
    for query in ["", "?sslmode=disable", "?sslmode=require", "?sslmode=verify-ca"] {
        let refused = open(&format!("{url}{query}"), Some(&other.pem)).await.unwrap_err();
        assert!(refused.retry() == Retry::Never && refused.to_string().contains("TLS"), "{refused}");
    }
    for ca in ["", "no certificate"] {
        let refused = open(&url, Some(ca)).await.unwrap_err();
        let known = matches!(refused, BackendError::Database { trouble: FailureKind::Setting, .. });
        assert!(known, "{refused}");
    }
    // Signed by the trusted CA, but for another address.
    let (certificate, key) = ours.sign([127, 0, 0, 9]);
    let server = Server::start_proven(kind, &certificate, &key).unwrap();
    let refused = open(&server.create("game").unwrap(), Some(&ours.pem)).await.unwrap_err();
    assert!(matches!(refused, BackendError::Database { .. }), "{refused}");
}

#[tokio::test]
async fn postgres_certificate_is_verified() {
    proven(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_certificate_is_verified() {
    proven(Kind::Mariadb).await;
}

/// The server demands TLS, and its certificate names 127.0.0.1 but not `localhost`.
async fn modes(kind: Kind) {
    let (ours, other, dir) = (Authority::new(), Authority::new(), tempfile::tempdir().unwrap());
    let (certificate, key) = ours.sign([127, 0, 0, 1]);
    let server = Server::start_proven(kind, &certificate, &key).unwrap();
    let url = server.create("game").unwrap();
    std::fs::write(dir.path().join("ours"), format!("\u{feff}{}", ours.pem)).unwrap();
    std::fs::write(dir.path().join("other"), &other.pem).unwrap();
    let cases = [
        ("localhost", "", true),
        ("localhost", "sslmode=disable", false),
        ("localhost", "sslmode=allow", true),
        ("localhost", "sslmode=prefer", true),
        ("localhost", "ssl-mode=REQUIRED", true),
        ("localhost", "require_ssl=true&verify_ca=false", true),
        ("localhost", "sslmode=require&sslrootcert=DIR/other", false),
        ("localhost", "sslmode=verify-ca&sslrootcert=DIR/ours", true),
        ("localhost", "ssl-mode=VERIFY_CA&ssl-ca=DIR/other", false),
        ("localhost", "sslmode=verify-full&sslrootcert=DIR/ours", false),
        ("127.0.0.1", "ssl-mode=VERIFY_IDENTITY&ssl-ca=DIR/ours", true),
        ("127.0.0.1", "sslmode=verify-full", false),
        ("127.0.0.1", "sslrootcert=system", false),
        ("127.0.0.1", "require_ssl=true", false),
    ];
    for (host, query, accepted) in cases {
        let url = format!(
            "{}?{}",
            url.replace("127.0.0.1", host),
            query.replace("DIR", dir.path().to_str().unwrap())
        );
        match open(&url, None).await {
            Ok(_) => assert!(accepted, "{url}"),
            // Another address of `localhost` may refuse the connection, which makes the failure transient.
            Err(error) => {
                assert!(!accepted && (error.retry() == Retry::Never || host == "localhost"), "{url}: {error}")
            }
        }
    }
}

#[tokio::test]
async fn postgres_follows_every_sslmode() {
    modes(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_follows_every_sslmode() {
    modes(Kind::Mariadb).await;
}

/// The server verifies the certificate of `sslcert`.
async fn client_certificate(kind: Kind) {
    let (ours, dir) = (Authority::new(), tempfile::tempdir().unwrap());
    let (certificate, key) = ours.sign([127, 0, 0, 1]);
    let mut server = Server::start_proven(kind, &certificate, &key).unwrap();
    let mut url = server.create("game").unwrap();
    let file = |name: &str, text: &str| {
        std::fs::write(dir.path().join(name), text).unwrap();
        dir.path().join(name).display().to_string()
    };
    let (client, client_key) = ours.sign([127, 0, 0, 2]);
    let identity = format!("sslcert={}&sslkey={}", file("client", &client), file("key", &client_key));
    let ca = file("ca", &ours.pem);
    // The server runs as another user.
    std::fs::set_permissions(dir.path(), PermissionsExt::from_mode(0o755)).unwrap();
    let arguments = if kind == Kind::Postgres {
        let rules = file("rules", "hostssl all all 127.0.0.1/32 trust clientcert=verify-ca");
        format!("-cssl_ca_file={ca} -chba_file={rules}")
    } else {
        server.sql("game", "create user player require x509; grant all on game.* to player").unwrap();
        url = url.replace("root@", "player@");
        format!("--ssl-ca={ca}")
    };
    server.restart_with(&arguments).unwrap();
    open(&format!("{url}?{identity}"), Some(&ours.pem)).await.unwrap();
    assert_eq!(open(&url, Some(&ours.pem)).await.unwrap_err().retry(), Retry::Never);
}

#[tokio::test]
async fn postgres_receives_the_client_certificate() {
    client_certificate(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_receives_the_client_certificate() {
    client_certificate(Kind::Mariadb).await;
}

/// PostgreSQL's manual has the server's self-signed CA certificate double as the client's root. Neon's URLs
/// demand channel binding.
#[tokio::test]
async fn postgres_accepts_own_root_and_channel_binding() {
    let (mut params, key) = (
        CertificateParams::new(["127.0.0.1".to_owned()]).unwrap(),
        KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
    );
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let certificate = params.self_signed(&key).unwrap().pem();
    let mut server = Server::start_proven(Kind::Postgres, &certificate, &key.serialize_pem()).unwrap();
    let url = server.create("game").unwrap();
    open(&url, Some(&certificate)).await.unwrap();
    open(&url, Some(&Authority::new().pem)).await.unwrap_err();
    server.add_user("game", "player", "plum").unwrap();
    let bound = format!("{url}?sslmode=require&channel_binding=require");
    open(&bound.replace("linkstead@", "player:plum@"), None).await.unwrap();
    // A login without a password cannot be bound.
    assert_eq!(open(&bound, None).await.unwrap_err().retry(), Retry::Never);
}
