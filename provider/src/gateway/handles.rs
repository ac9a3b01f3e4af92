//! The services of the provider that a connection uses, each under its own name.

use std::sync::Arc;

use base::{Generation, Mono, NodeId};
use tables::Db;
use tokio::runtime::Handle;

use super::connection::Conn;
use crate::shared::common::Common;
use crate::shared::error::Error;
use crate::shared::game_codes::AllCodes;
use crate::shared::metrics::Metrics;
use crate::shared::overload::Gauge;
use crate::shared::overload::scheduler::Scheduler;

impl Conn {
    /// Returns the state of the whole provider, for work that is not tied to this connection.
    pub fn provider(&self) -> &Arc<Common> {
        &self.gateways.common
    }

    /// Returns this provider's name.
    pub fn local_node(&self) -> &NodeId {
        &self.provider().identity.node
    }

    pub fn now(&self) -> Mono {
        self.provider().clock.now()
    }

    pub fn metrics(&self) -> &Metrics {
        &self.provider().metrics
    }

    pub fn error_codes(&self) -> &AllCodes {
        &self.provider().game.codes
    }

    /// Returns the text of a script's mistake for its client. It may quote code and records, so only development has it.
    pub fn mistake_for_client<'a>(&self, error: &'a Error) -> Option<&'a str> {
        const BYTES_MAX: usize = 4_096;

        let game = &self.provider().game;
        let Error::Framework { code, text } = error else { return None };
        let is_shown = game.is_development && game.codes.has_binding && **code == wire::code::EXCEPTION;
        is_shown.then(|| &text[..text.floor_char_boundary(BYTES_MAX)])
    }

    /// Returns the gauge of the requests' queueing delay.
    pub fn gauge(&self) -> &Gauge {
        &self.provider().gauge
    }

    pub fn scheduler(&self) -> &Scheduler {
        &self.provider().scheduler
    }

    /// Returns `None` if the game has no records.
    pub fn db(&self) -> Option<&Db> {
        self.provider().db.get()
    }

    pub fn next_generation(&self) -> Generation {
        self.provider().next_generation()
    }

    /// Returns the worker pool. A shutdown does not wait for the tasks that are spawned on it directly.
    pub fn pool(&self) -> &Handle {
        self.provider().pool()
    }

    /// Spawns a task on the pool. A shutdown waits for it within its budget.
    pub fn spawn<T: Send + 'static>(&self, future: impl Future<Output = T> + Send + 'static) {
        self.provider().spawn(future);
    }

    /// Like [`spawn`](Self::spawn), for a request's path: it saves an allocation and costs compile time.
    pub fn spawn_unboxed(&self, future: impl Future<Output = ()> + Send + 'static) {
        self.provider().spawn_unboxed(future);
    }
}
