//! The `[global_cache]` section.

use std::net::{Ipv4Addr, SocketAddr};

use base::lease::Terms;
use base::{Epoch, NodeId};
use node::config::{BadSetting, Preset, RaftConfig, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::lock_manager::{Saves, Settings};
use crate::slots::FIRST;

/// The default port for providers.
pub const PORT: u16 = 7730;
/// The default port for Raft peers.
pub const RAFT_PORT: u16 = 7731;
/// The default port of the ops HTTP server.
pub const OPS_PORT: u16 = 7701;

/// The built-in profiles: `dev` skips the grace period, and `low-latency` shortens the leases.
pub const PRESETS: &[Preset] = &[
    Preset { profile: "dev", values: "[global_cache]\ngrace = \"0s\"\n" },
    Preset {
        profile: "low-latency",
        values: "[global_cache]\nrenew = \"200ms\"\nself_release = \"1100ms\"\nflush = \"400ms\"\n\
                 ping = \"50ms\"\neviction = \"2500ms\"\n",
    },
];

/// The global cache: the lock manager that grants records to providers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Config {
    /// The address that providers connect to.
    pub listen: SocketAddr,
    /// `memory`: a single node, which grants nothing for `grace` after a restart. `raft`: a Raft group that
    /// survives the loss of any minority; see `[global_cache.raft]`.
    pub mode: Mode,
    /// With `raft`, what survives a failover. `replicated`: every grant, persisted by a majority before it is
    /// sent. `reclaim`: only the sessions; providers reassert their grants, and a grant costs no more than
    /// with `memory`.
    pub grants: Grants,
    /// The Raft group, with `mode = "raft"`.
    pub raft: RaftConfig,
    /// The name of this shard (Raft group). The first shard, named `arbiter`, owns all provider sessions and
    /// every slot that was never moved. Other shards get slots with `linkstead slots move`.
    pub group: String,
    /// How often providers renew their lease.
    pub renew: Time,
    /// A provider stops committing after this long without an acknowledged renewal. With `flush` and
    /// `eviction`, this is Zeze's AchillesHeel timeout.
    pub self_release: Time,
    /// How long after `self_release` a provider may still flush earlier commits.
    pub flush: Time,
    /// A provider's grants are freed after this long without a renewal. It must have stopped well before,
    /// even with a slow clock: (self_release + flush) x 1.25 + 2 x ping + 500ms < eviction.
    pub eviction: Time,
    /// The maximum round-trip time to allow for.
    pub ping: Time,
    /// How long nothing is granted after a start, because earlier grants may still be in use. Defaults to
    /// `eviction`.
    pub grace: Option<Time>,
    /// Maximum records held by one provider; more are denied with QUOTA.
    pub held_max: usize,
    /// Maximum provider sessions; more are refused with LIMIT.
    pub sessions_max: usize,
    /// Maximum acquires waiting for one record; more are denied with BUSY.
    pub waiting_max: usize,
    /// Maximum records with waiting acquires; more are denied with BUSY.
    pub contended_records_max: usize,
    /// Maximum connections with a pending handshake; more are closed.
    pub pending_handshakes_max: usize,
    /// Maximum pending handshakes from one address.
    pub pending_handshakes_per_address_max: usize,
}

/// Whether the global cache is replicated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Mode {
    #[default]
    Memory,
    Raft,
}

/// What survives a failover.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Grants {
    #[default]
    Replicated,
    Reclaim,
}

/// The maximum delay in detecting an expired lease.
const SCAN: Time = Time::millis(500);

impl Default for Config {
    fn default() -> Self {
        let settings = Settings::new(Epoch::default());
        Self {
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, PORT)),
            mode: Mode::default(),
            grants: Grants::default(),
            raft: RaftConfig::default(),
            group: FIRST.to_owned(),
            renew: Time::secs(1),
            self_release: Time::secs(4),
            flush: Time::secs(3),
            eviction: Time::secs(10),
            ping: Time::millis(250),
            grace: None,
            held_max: settings.held_max,
            sessions_max: settings.sessions_max,
            waiting_max: settings.waiting_max,
            contended_records_max: settings.ops_max,
            pending_handshakes_max: 1_024,
            pending_handshakes_per_address_max: 256,
        }
    }
}

impl Config {
    /// Validates the settings and returns all errors.
    pub fn check(&self) -> Result<(), Vec<BadSetting>> {
        let mut bad = Vec::new();
        let mut complain = |key, why: String| bad.push(BadSetting::new("global_cache", key, why));
        if let Err(error) = self.terms().check(self.ping.span(), SCAN.span()) {
            complain("eviction", error.to_string());
        }
        if self.renew.0.as_millis() == 0 {
            complain("renew", "must be at least 1ms; providers refuse a shorter interval".into());
        }
        if self.renew.0 * 3 > self.self_release.0 {
            complain(
                "renew",
                "must be at most a third of self_release, so that a provider survives two lost renewals"
                    .into(),
            );
        }
        let group = self.raft != RaftConfig::default();
        match (self.mode, self.raft.check()) {
            (Mode::Raft, Err((key, why))) => complain(key, why),
            (Mode::Memory, _) if group || self.grants != Grants::default() => {
                complain(
                    "mode",
                    "raft and grants have no effect with mode = \"memory\"; set mode to \"raft\"".to_owned(),
                );
            }
            _ => {}
        }
        if let Err(error) = NodeId::new(&self.group) {
            complain("group", error.to_string());
        } else if self.is_further() && (self.mode, self.grants) != (Mode::Raft, Grants::Replicated) {
            complain(
                "group",
                format!("a shard other than {FIRST} needs mode = \"raft\" and replicated grants"),
            );
        }
        let least_one = [
            ("held_max", self.held_max),
            ("sessions_max", self.sessions_max),
            ("waiting_max", self.waiting_max),
            ("contended_records_max", self.contended_records_max),
            ("pending_handshakes_max", self.pending_handshakes_max),
            ("pending_handshakes_per_address_max", self.pending_handshakes_per_address_max),
        ];
        for (key, _) in least_one.into_iter().filter(|(_, value)| *value == 0) {
            complain(key, "at least 1".to_owned());
        }
        if self.sessions_max > usize::from(u16::MAX) {
            complain("sessions_max", format!("at most {}", u16::MAX));
        }
        if bad.is_empty() { Ok(()) } else { Err(bad) }
    }

    /// Whether this is an additional shard, which follows the first shard's sessions.
    pub(crate) fn is_further(&self) -> bool {
        self.group != FIRST
    }

    pub fn terms(&self) -> Terms {
        Terms {
            renew: self.renew.span(),
            self_release: self.self_release.span(),
            flush: self.flush.span(),
            eviction: self.eviction.span(),
        }
    }

    pub fn settings(&self, epoch: Epoch) -> Settings {
        let terms = self.terms();
        Settings {
            epoch,
            terms,
            grace: self.grace.map_or(terms.eviction, Time::span),
            held_max: self.held_max,
            sessions_max: self.sessions_max,
            waiting_max: self.waiting_max,
            ops_max: self.contended_records_max,
            saves: match (self.mode, self.grants) {
                (Mode::Memory, _) => Saves::Nothing,
                (Mode::Raft, Grants::Reclaim) => Saves::Sessions,
                (Mode::Raft, Grants::Replicated) => Saves::Grants,
            },
            follows: self.is_further(),
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    #[test]
    fn zero_renew_interval_is_refused() {
        let bad = Config { renew: Time::secs(0), ..Config::default() }.check().unwrap_err();
        assert!(bad.iter().any(|it| it.to_string().starts_with("global_cache.renew: ")), "{bad:?}");
    }
}
