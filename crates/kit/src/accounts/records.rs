//! The records of accounts. They have hashes of secrets, never the secrets.

use linkstead::prelude::*;

use super::GUEST;
use crate::messages::{Device, Identity, PastLogin};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_account", id = 0xF100_0010, key = Account, durability = "sync")]
pub(crate) struct AccountRecord {
    /// At most one per method.
    #[prost(message, repeated, tag = "1")]
    pub identities: Vec<StoredIdentity>,
    /// The least recently used one first.
    #[prost(message, repeated, tag = "2")]
    pub devices: Vec<StoredDevice>,
    #[prost(uint32, tag = "3")]
    pub last_device_id: u32,
    #[prost(message, repeated, tag = "4")]
    pub logins: Vec<PastLogin>,
    /// Set if the latest login has used a password or a verifier, and not a secret that the device has saved.
    #[prost(message, optional, tag = "5")]
    pub proof: Option<StoredProof>,
}

/// The provider of a login may differ from that of the requests, so the record carries this proof between them.
#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(crate) struct StoredProof {
    /// The address and port, which identify the connection among the account's open ones.
    #[prost(string, tag = "1")]
    pub client_addr: String,
    #[prost(uint64, tag = "2")]
    pub until_ms: u64,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(crate) struct StoredIdentity {
    #[prost(message, required, tag = "1")]
    pub identity: Identity,
    /// SHA-256 of a guest's device secret, or a password's PHC string.
    #[prost(string, tag = "2")]
    pub secret_hash: String,
    /// A verification code until the address is verified, and a reset code afterwards.
    #[prost(message, optional, tag = "3")]
    pub code: Option<StoredCode>,
    /// The address that replaces the subject once the player has confirmed it.
    #[prost(string, tag = "4")]
    pub new_email: String,
    #[prost(message, optional, tag = "5")]
    pub new_email_code: Option<StoredCode>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(crate) struct StoredCode {
    #[prost(string, tag = "1")]
    pub code_hash: String,
    #[prost(uint64, tag = "2")]
    pub expires_ms: u64,
    #[prost(uint32, tag = "3")]
    pub attempts_left: u32,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(crate) struct StoredDevice {
    #[prost(message, required, tag = "1")]
    pub device: Device,
    #[prost(string, tag = "2")]
    pub token_hash: String,
    /// The token before it, which a client still has after a lost reply.
    #[prost(string, tag = "3")]
    pub previous_hash: String,
    /// The key that derives each token from the one before it.
    #[prost(string, tag = "4")]
    pub seed_hash: String,
    /// Identifies all tokens of the device. A device from before 0.1.3 gets it at its next refresh.
    #[prost(string, tag = "5")]
    pub chain_hash: String,
    /// The number of times that the token has been replaced.
    #[prost(uint64, tag = "6")]
    pub generation: u64,
}

/// The account of an identity. The key is the subject and then the method, so that support staff can search by
/// subject. A guest has one only if its device secret names another account; the subject is then the secret's hash.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_identity", id = 0xF100_0011, key = (String, String), durability = "sync")]
pub(crate) struct Owner {
    #[prost(string, tag = "1")]
    pub account: String,
}

/// An identity of an account that was erased during a ban. The key is a hash of the identity.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_banned_identity", id = 0xF100_0012, key = String, durability = "sync")]
pub(crate) struct BannedIdentity {
    #[prost(string, tag = "1")]
    pub account: String,
    #[prost(bool, tag = "2")]
    pub is_verified: bool,
}

impl AccountRecord {
    pub fn identity(&self, method: &str) -> Option<&StoredIdentity> {
        self.identities.iter().find(|it| it.identity.method == method)
    }
}

impl StoredIdentity {
    pub fn new(method: &str, subject: &str, secret_hash: String) -> Self {
        Self {
            identity: Identity::default().with_method(method).with_subject(subject),
            secret_hash,
            ..Self::default()
        }
    }

    pub fn key(&self) -> (String, String) {
        let Identity { method, subject, .. } = &self.identity;
        let subject = if method == GUEST { &self.secret_hash } else { subject };
        (subject.clone(), method.clone())
    }
}
