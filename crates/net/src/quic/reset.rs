//! Stateless resets, which end a connection that the gateway does not know. A client accepts one only if it is
//! signed with the key of the process that it connected to, so all gateways with one certificate share that key.

use std::sync::Arc;
use std::time::Duration;

use quinn::EndpointConfig;
use quinn::crypto::{CryptoError, HmacKey};
use quinn_proto::RandomConnectionIdGenerator;

use crate::ServerTls;

const CONNECTION_ID_BYTES: usize = 8;

/// Follows the replacements of a port's certificate, because the next process starts with the newest one.
struct CurrentKey(ServerTls);

impl HmacKey for CurrentKey {
    fn sign(&self, data: &[u8], signature: &mut [u8]) {
        self.0.reset_key().sign(data, signature);
    }

    fn signature_len(&self) -> usize {
        self.0.reset_key().signature_len()
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), CryptoError> {
        self.0.reset_key().verify(data, signature)
    }
}

pub(super) fn endpoint_config(tls: &ServerTls) -> EndpointConfig {
    let mut config = EndpointConfig::new(Arc::new(CurrentKey(tls.clone())));
    // The default generator ignores the connection IDs of other processes.
    config.cid_generator(|| Box::new(RandomConnectionIdGenerator::new(CONNECTION_ID_BYTES)));
    // After a restart, all clients need a reset. One is smaller than the packet that causes it, so it amplifies nothing.
    config.min_reset_interval(Duration::ZERO);
    config
}
