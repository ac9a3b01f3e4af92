//! A node's identity in its certificate: the subject alternative name `linkstead://CLUSTER/ROLE/NODE`.

use std::fmt;

use base::NodeId;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::hello::Role;

/// The prefix of identity URIs.
pub const SCHEME: &str = "linkstead://";
/// The DNS name that every node's certificate carries too, so that the usual checks of a server's name hold.
pub const NODE_NAME: &str = "node.linkstead";
/// The suffix after the cluster's name in a CA's URI. No node has such a role.
pub const AUTHORITY: &str = "/authority";

/// One node of one cluster in one role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub cluster: String,
    pub role: Role,
    pub node: NodeId,
}

impl Identity {
    /// Validates the cluster's name for use in a certificate: 1 to 128 letters, digits, '.', '_' and '-'.
    pub fn new(cluster: &str, role: Role, node: NodeId) -> Result<Self, String> {
        NodeId::new(cluster)
            .map_err(|error| error.to_string().replace("the node id", "the cluster's name"))?;
        Ok(Self { cluster: cluster.to_owned(), role, node })
    }

    /// Reads `linkstead://CLUSTER/ROLE/NODE`.
    pub fn parse(uri: &str) -> Result<Self, String> {
        let bad = || format!("{uri:?} is not {SCHEME}CLUSTER/ROLE/NODE");
        let mut parts = uri.strip_prefix(SCHEME).ok_or_else(bad)?.split('/');
        let (Some(cluster), Some(role), Some(node), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(bad());
        };
        let role = Role::parse(role).ok_or_else(|| format!("{uri:?} has the unknown role {role:?}"))?;
        let node = NodeId::new(node).map_err(|error| format!("{uri:?}: {error}"))?;
        Self::new(cluster, role, node).map_err(|error| format!("{uri:?}: {error}"))
    }

    /// The one identity in a certificate; none or several are refused.
    pub fn of_certificate(certificate: &CertificateDer<'_>) -> Result<Self, String> {
        Self::parse(&uri(certificate)?)
    }

    /// Returns the cluster of a CA certificate made by `linkstead cert init`.
    pub fn cluster_of_authority(pem: &[u8]) -> Result<String, String> {
        let unread = |_| "it contains no certificate".to_owned();
        let uri = uri(&CertificateDer::from_pem_slice(pem).map_err(unread)?)?;
        let cluster = uri.strip_prefix(SCHEME).and_then(|rest| rest.strip_suffix(AUTHORITY));
        cluster.map(str::to_owned).ok_or_else(|| format!("{uri:?} is not {SCHEME}CLUSTER{AUTHORITY}"))
    }
}

/// Returns the single Linkstead URI among a certificate's names.
fn uri(certificate: &CertificateDer<'_>) -> Result<String, String> {
    let parsed = X509Certificate::from_der(certificate);
    let (_, parsed) = parsed.map_err(|_| "failed to parse the certificate".to_owned())?;
    let names = parsed.subject_alternative_name();
    let names = names.map_err(|_| "failed to parse the certificate's names".to_owned())?;
    let names = names.map(|names| names.value.general_names.as_slice()).unwrap_or_default();
    let mut uris = names.iter().filter_map(|name| match name {
        GeneralName::URI(uri) if uri.starts_with(SCHEME) => Some(*uri),
        _ => None,
    });
    match (uris.next(), uris.next()) {
        (Some(uri), None) => Ok(uri.to_owned()),
        (None, _) => Err(format!("the certificate carries no {SCHEME}CLUSTER/ROLE/NODE")),
        (Some(one), Some(other)) => Err(format!("the certificate has two identities, {one:?} and {other:?}")),
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{SCHEME}{}/{}/{}", self.cluster, self.role.as_str(), self.node)
    }
}
