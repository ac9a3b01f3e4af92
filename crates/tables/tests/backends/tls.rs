//! TLS: a server is trusted only with a certificate from the configured CA that matches its address.

use std::net::{IpAddr, Ipv4Addr};

use ::servers::{Kind, Server};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, SanType};
use tables::backend::{BackendError, Database, DatabaseSettings, FailureKind};

use crate::contract::{ROLES, batch, put, value};
use tables::Backend;

/// A test certificate authority.
struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

impl Authority {
    fn new() -> Self {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        let pem = params.self_signed(&key).unwrap().pem();
        Self { issuer: Issuer::new(params, key), pem }
    }

    /// The certificate of a server at this address, and its key.
    fn sign(&self, address: [u8; 4]) -> (String, String) {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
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
    // A different CA, and no CA.
    for ca in [Some(other.pem.as_str()), None] {
        let refused = open(&url, ca).await.unwrap_err();
        assert!(matches!(refused, BackendError::Database { .. }), "{refused}");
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
