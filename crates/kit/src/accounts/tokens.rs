//! The transactions of a login: creating the account, and issuing the device's refresh token.

use std::cmp::Reverse;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use linkstead::authentication::{AuthRequest, Credential, Issued, Login, LoginCommit};
use linkstead::prelude::*;

use super::records::{StoredDevice, StoredIdentity, StoredProof};
use super::refresh::Standing;
use super::{AccountError, Accounts, GUEST, REFRESH, secrets};
use crate::common::{millis, now_ms};
use crate::hooks::Action;
use crate::messages::{Device, PastLogin};

/// A longer label of a device is cut.
const LABEL_CHARACTERS_MAX: usize = 64;
/// Limits the hashing for a token, which is compared with every device.
pub(super) const TOKEN_BYTES_MAX: usize = 512;

/// A client's attempt to log in.
pub(super) struct Attempt {
    pub credential: Credential,
    /// The refresh token in the client's storage, unless it is the credential's secret.
    pub saved_token: String,
    client_addr: String,
    address: Option<IpAddr>,
    client_version: String,
    commit: LoginCommit,
}

/// The field that an SDK appends to a credential.
#[derive(prost::Message)]
#[prost(skip_debug)]
struct SavedToken {
    #[prost(string, tag = "6")]
    token: String,
}

/// The result of a login's transaction.
pub(super) struct Admitted {
    pub account: Account,
    pub issued: Issued,
}

impl Attempt {
    pub fn read(request: &AuthRequest, commit: LoginCommit) -> Result<Self> {
        let bytes = request.token.expose();
        let credential = prost::Message::decode(bytes).map_err(|_| AccountError::UnknownMethod)?;
        let saved: SavedToken = prost::Message::decode(bytes).map_err(|_| AccountError::UnknownMethod)?;
        Ok(Self {
            credential,
            saved_token: if saved.token.len() <= TOKEN_BYTES_MAX { saved.token } else { String::new() },
            client_addr: request.client_addr.clone(),
            address: ip(&request.client_addr),
            client_version: request.app_version.to_string(),
            commit,
        })
    }

    pub fn network(&self) -> Option<IpAddr> {
        self.address.map(network)
    }
}

impl From<Admitted> for Login {
    fn from(admitted: Admitted) -> Self {
        Self::new(admitted.account).with_issued(admitted.issued)
    }
}

impl Accounts {
    /// Counts a new account against its address. Bots on a developer's machine are not limited.
    pub(super) fn count_signup(&self, attempt: &Attempt) -> Result<()> {
        let is_loopback = attempt.address.is_some_and(|address| address.is_loopback());
        if is_loopback && self.is_development {
            return Ok(());
        }
        self.signups.take(attempt.network())
    }

    /// Runs a transaction that completes the login unless it returns `None`. It may also begin the session.
    pub(super) async fn try_complete(
        &self,
        attempt: &Attempt,
        admit: &(dyn Fn(&mut DbTx) -> Result<Option<Admitted>> + Sync),
    ) -> Result<Option<Admitted>> {
        let mut admitted = None;
        let mut code = |tx: &mut DbTx| {
            admitted = admit(tx)?;
            Ok(admitted.as_ref().map(|it| it.account.clone()))
        };
        attempt.commit.run(&self.common.db, &mut code).await?;
        Ok(admitted)
    }

    /// Like [`try_complete`](Self::try_complete), for a transaction that admits an account or fails.
    pub(super) async fn complete(
        &self,
        attempt: &Attempt,
        admit: &(dyn Fn(&mut DbTx) -> Result<Admitted> + Sync),
    ) -> Result<Admitted> {
        let admitted = self.try_complete(attempt, &|tx| admit(tx).map(Some)).await?;
        Ok(admitted.expect("the last attempt has succeeded"))
    }

    /// `account` must be a new random ID. It is drawn before the transaction, so that every retry needs the same records.
    pub(super) fn sign_up(
        &self,
        tx: &mut DbTx,
        attempt: &Attempt,
        account: &Account,
        identity: &StoredIdentity,
    ) -> Result<Admitted> {
        tx.declare_fresh(account.as_str());
        self.profiles.create(tx, account)?;
        self.add_identity(tx, account, identity)?;
        let mut admitted = self.add_device(tx, attempt, account, &identity.identity.method)?;
        admitted.issued.is_new = true;
        Ok(admitted)
    }

    /// Completes a login whose credential is valid, with a new refresh token.
    pub(super) fn add_device(
        &self,
        tx: &mut DbTx,
        attempt: &Attempt,
        account: &Account,
        method: &str,
    ) -> Result<Admitted> {
        let token = secrets::new_secret(account);
        let record = self.table.get_or_default(tx, account)?;
        // The new token overwrites the saved one. A guest's device also stands for its secret, which is on one device.
        record.devices.retain(|it| match it.device.method.as_str() {
            GUEST => method != GUEST,
            _ => it.standing(&attempt.saved_token) != Standing::Valid,
        });

        record.last_device_id = record.last_device_id.wrapping_add(1);
        let label = attempt.credential.device.chars().filter(|it| !it.is_control());
        let label: String = label.take(LABEL_CHARACTERS_MAX).collect();
        let mut device = StoredDevice {
            device: Device::default().with_id(record.last_device_id).with_label(label).with_method(method),
            seed_hash: secrets::hash(&secrets::new_secret(account)),
            ..StoredDevice::default()
        };
        device.begin_chain(&token);
        self.admit(tx, attempt, account, device, token)
    }

    pub(super) fn has_expired(&self, device: &StoredDevice, now_ms: u64) -> bool {
        device.device.used_ms + millis(self.common.settings.accounts.refresh_life.0) <= now_ms
    }

    /// The session's own login then refuses an account that is banned or being erased.
    pub(super) fn admit(
        &self,
        tx: &mut DbTx,
        attempt: &Attempt,
        account: &Account,
        mut device: StoredDevice,
        token: String,
    ) -> Result<Admitted> {
        let limits = &self.common.settings.accounts;
        let method = &attempt.credential.method;
        let login = PastLogin {
            at_ms: now_ms(tx),
            method: method.clone(),
            address: attempt.address.map(|address| address.to_string()).unwrap_or_default(),
            client_version: attempt.client_version.clone(),
        };
        device.token_hash = secrets::hash(&token);
        device.device.used_ms = login.at_ms;
        let is_proof = is_proof(method, &attempt.client_addr);
        let until_ms = login.at_ms + millis(limits.proof_life.0);
        let record = self.table.get_or_default(tx, account)?;
        // Each login replaces it, because a later connection may get the same port.
        record.proof = is_proof.then(|| StoredProof { client_addr: attempt.client_addr.clone(), until_ms });
        record.devices.push(device);
        while record.devices.len() > limits.devices_max {
            record.devices.remove(self.least_needed(&record.devices, login.at_ms));
        }
        record.logins.push(login);
        record.logins.drain(..record.logins.len().saturating_sub(limits.logins_kept));

        self.common.action(tx, account, Action::LogIn { method })?;
        Ok(Admitted { account: account.clone(), issued: Issued::new(token) })
    }

    /// Selects an expired token, or else the oldest of the most similar ones. A client that saves nothing leaves a
    /// similar token at each login, which must not displace the player's other devices.
    fn least_needed(&self, devices: &[StoredDevice], now_ms: u64) -> usize {
        let is_similar = |one: &StoredDevice, other: &StoredDevice| {
            one.device.label == other.device.label
                && one.device.method == other.device.method
                && one.previous_hash.is_empty() == other.previous_hash.is_empty()
        };
        let similar = |one| devices.iter().filter(|other| is_similar(one, other)).count();
        let rank =
            |at: &usize| (self.has_expired(&devices[*at], now_ms), similar(&devices[*at]), Reverse(*at));
        (0..devices.len()).max_by_key(rank).unwrap_or(0)
    }
}

/// An HTTP proxy passes on no port, and the address alone may be that of several connections.
fn is_proof(method: &str, client_addr: &str) -> bool {
    let has_port = client_addr.parse().is_ok_and(|addr: SocketAddr| addr.port() != 0);
    has_port && ![GUEST, REFRESH].contains(&method)
}

pub(super) fn ip(client_addr: &str) -> Option<IpAddr> {
    let ip = client_addr.parse().map(|addr: SocketAddr| addr.ip()).or_else(|_| client_addr.parse());
    ip.ok().map(|ip| ip.to_canonical())
}

/// Returns the address that rate limits count. One IPv6 customer has a whole /64 network.
pub(super) fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_through_an_http_proxy_is_no_proof() {
        assert!(is_proof("password", "192.0.2.1:5"));
        assert!(!is_proof("password", "192.0.2.1:0"));
    }

    #[test]
    fn rate_limits_count_networks() {
        let counted = |addr| network(ip(addr).unwrap()).to_string();
        assert_eq!(counted("192.0.2.1:5"), "192.0.2.1");
        assert_eq!(counted("[::ffff:192.0.2.1]:6"), "192.0.2.1");
        assert_eq!(counted("[2001:db8:1:2:3:4:5:6]:7"), "2001:db8:1:2::");
    }
}
