//! A test CA that issues node certificates.

use net::hello::Role;
use net::tls::{Material, NODE_NAME, NodeTls, Security};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};

/// Signs certificates of the cluster `dev`.
pub struct Authority(CertifiedIssuer<'static, KeyPair>);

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

    /// Presents a certificate of this CA and trusts this CA.
    pub fn security(&self, role: Role, node: &str) -> Security {
        self.trusting(self, "dev", role, node)
    }

    /// Presents a certificate of this CA and trusts another.
    pub fn trusting(&self, trusted: &Self, cluster: &str, role: Role, node: &str) -> Security {
        let mut params = CertificateParams::new(vec![NODE_NAME.to_owned()]).unwrap();
        let uri = format!("linkstead://{cluster}/{}/{node}", role.as_str());
        params.subject_alt_names.push(SanType::URI(uri.as_str().try_into().unwrap()));
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let (cert, key) = (params.signed_by(&key, &self.0).unwrap().pem(), key.serialize_pem());
        let material = Material::node(trusted.0.pem().as_bytes(), cert.as_bytes(), key.as_bytes());
        Security::Tls(NodeTls::new(&material.unwrap()).unwrap())
    }
}
