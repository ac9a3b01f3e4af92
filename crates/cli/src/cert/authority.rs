//! A minimal in-memory certificate authority (CA) that issues node certificates. `files` stores them.

use std::time::Duration;

use anyhow::{Context, Result};
use base::NodeId;
use net::hello::Role;
use net::tls::{AUTHORITY, Identity, Material, NODE_NAME, NodeTls, SCHEME, Security};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, SanType,
};

/// Validity of a CA certificate.
const AUTHORITY_DAYS: u32 = 3_650;
/// Certificates are backdated by this much to tolerate clock skew.
const BACKDATE: Duration = Duration::from_secs(300);
const DAY: Duration = Duration::from_secs(86_400);

/// Signs certificates for the nodes of one cluster.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    pub cluster: String,
    /// The CA's public certificate.
    pub pem: String,
}

/// A certificate and its key, PEM text.
pub struct Issued {
    pub cert: String,
    pub key: String,
}

impl Authority {
    /// Creates a CA in memory and returns it with its private key.
    pub fn new(cluster: &str) -> Result<(Self, String)> {
        NodeId::new(cluster).ok().with_context(|| {
            format!(
                "the cluster name {cluster:?} is not valid in certificates: use letters, digits, '.', \
                 '_', '-'"
            )
        })?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, format!("linkstead authority of {cluster}"));
        let uri = format!("{SCHEME}{cluster}{AUTHORITY}");
        params.subject_alt_names.push(SanType::URI(uri.as_str().try_into()?));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        lasts(&mut params, AUTHORITY_DAYS);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let (pem, secret) = (params.self_signed(&key)?.pem(), key.serialize_pem());
        let issuer = Issuer::new(params, key);
        Ok((Self { issuer, cluster: cluster.to_owned(), pem }, secret))
    }

    /// Loads an existing CA.
    pub fn read(pem: &str, key: &str) -> Result<Self> {
        let cluster = Identity::cluster_of_authority(pem.as_bytes()).map_err(anyhow::Error::msg)?;
        // The parse error is dropped because it could quote the key.
        let key = KeyPair::from_pem(key).ok().context("failed to parse the CA key")?;
        let issuer = Issuer::from_ca_cert_pem(pem, key)?;
        Ok(Self { issuer, cluster, pem: pem.to_owned() })
    }

    /// Issues a node certificate, with extra DNS names or addresses for players to verify.
    pub fn issue(&self, role: Role, node: &NodeId, names: &[String], days: u32) -> Result<Issued> {
        let identity = Identity::new(&self.cluster, role, node.clone()).map_err(anyhow::Error::msg)?;
        self.sign(&identity, names, |params| lasts(params, days))
    }

    /// Issues a certificate for `identity`, after `change` has adjusted its parameters.
    pub fn sign(
        &self,
        identity: &Identity,
        names: &[String],
        change: impl FnOnce(&mut CertificateParams),
    ) -> Result<Issued> {
        let mut params = CertificateParams::new([&[NODE_NAME.to_owned()], names].concat())?;
        params.subject_alt_names.push(SanType::URI(identity.to_string().as_str().try_into()?));
        params.distinguished_name.push(DnType::CommonName, identity.node.as_str());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        // Each node dials and is dialled.
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        change(&mut params);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let cert = params.signed_by(&key, &self.issuer)?;
        Ok(Issued { cert: cert.pem(), key: key.serialize_pem() })
    }

    /// Creates in-memory credentials for a node in this process.
    pub fn security(&self, role: Role, node: &NodeId) -> Result<Security> {
        let issued = self.issue(role, node, &[], 365)?;
        let material = Material::node(self.pem.as_bytes(), issued.cert.as_bytes(), issued.key.as_bytes())?;
        Ok(Security::Tls(NodeTls::new(&material)?))
    }
}

fn lasts(params: &mut CertificateParams, days: u32) {
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_micros(node::clock::unix_micros());
    params.not_before = now - BACKDATE;
    params.not_after = now + DAY * days;
}
