//! Core: routes a record's messages to its global-cache shard. The service manager's routes lag slightly; a
//! reduce request from a shard shows sooner that it owns the slot.

use std::collections::BTreeMap;

use global_cache::slots::{self, Routes};
use wire::{cache, code};

use super::{FromArbiter, ToArbiter};

/// The routing table from records to shards.
#[derive(Debug, Default)]
pub struct Routing {
    listed: Routes,
    /// The shard that sent a reduce for each slot since the routes last changed.
    asked_by: BTreeMap<u8, String>,
}

impl Routing {
    /// Updates the routes from the service manager.
    pub fn listed(&mut self, routes: &Routes) {
        if self.listed != *routes {
            self.listed.clone_from(routes);
            self.asked_by.clear();
        }
    }

    /// Drops routes learned from shards that no longer exist, since those will never report that a record has
    /// moved.
    pub fn retain(&mut self, is_there: impl Fn(&str) -> bool) {
        self.asked_by.retain(|_, group| is_there(group));
    }

    /// Whether [`heard`](Self::heard) could change a route, which is rare.
    pub(crate) fn is_news(&self, group: &str, received: &FromArbiter) -> bool {
        match received {
            FromArbiter::Reduce { record, .. } => self.of_record(*record) != group,
            FromArbiter::Denied { code, .. } => *code == code::MOVED.number,
            _ => false,
        }
    }

    /// Learns from a message of `group`.
    pub fn heard(&mut self, group: &str, received: &FromArbiter) {
        if !self.is_news(group, received) {
            return;
        }
        match received {
            FromArbiter::Reduce { record, .. } => {
                self.asked_by.insert(slots::of(*record), group.to_owned());
            }
            // The learned route may be older than the listed one, which then never changes again.
            FromArbiter::Denied { .. } => {
                self.retain(|asked_by| asked_by != group);
            }
            _ => {}
        }
    }

    /// Returns the name of the shard that should receive this message.
    pub fn group(&self, message: &ToArbiter) -> &str {
        self.of_record(match message {
            ToArbiter::Ask { key, .. } => cache::record(key),
            ToArbiter::Reduced { record, .. }
            | ToArbiter::Refused { record, .. }
            | ToArbiter::Reassert { record, .. } => *record,
        })
    }

    fn of_record(&self, record: u128) -> &str {
        self.asked_by.get(&slots::of(record)).map_or_else(|| self.listed.group(record), String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use base::Span;

    use super::*;
    use crate::global_cache_client::Mode;

    #[test]
    fn late_reduce_misroutes_until_shard_reports_move() {
        let (mut routing, mut routes) = (Routing::default(), Routes::default());
        let ask = ToArbiter::Ask { request: 1, want: Mode::Share, have: 0, key: "role/1".into() };
        routes.learn("b", &"0-255@2".parse().unwrap());
        routing.listed(&routes);
        let record = cache::record(b"role/1");
        routing.heard("a", &FromArbiter::Reduce { record, seq: 1, to: Mode::Invalid, within: Span::ZERO });
        assert_eq!(routing.group(&ask), "a");
        routing.heard(
            "a",
            &FromArbiter::Denied { request: 1, code: code::MOVED.number, retry_after: Span::ZERO },
        );
        assert_eq!(routing.group(&ask), "b");
    }
}
