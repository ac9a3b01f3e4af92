//! The `[linkd.drain]` section.

use node::config::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The keys of `[linkd.drain]`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct DrainConfig {
    /// Clients that get a reconnect hint or are closed per second. The linkd goes faster if it would otherwise need
    /// more than half of the drain's time; 0 always takes that half.
    pub clients_per_second: u32,
    /// The maximum of the random delay in a reconnect hint.
    pub jitter: Time,
    /// How long after its turn and the jitter a client is still served. Its new requests then get SHUTTING_DOWN.
    pub patience: Time,
}

impl Default for DrainConfig {
    fn default() -> Self {
        Self { clients_per_second: 100, jitter: Time::millis(500), patience: Time::secs(5) }
    }
}
