//! Passes the pushes and replies of matches from a connection's reader to its match clients, past the event queue.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use base::{ModuleId, TypeId};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;
use wire::arena::packets::{RELIABLE, UNRELIABLE};
use wire::payload::Head;

use super::MatchError;
use super::message::{ENDED, MOVED, STATE};
use super::session::{Session, Shared};
use crate::link::Link;

/// The match clients of one client. A module stays listed after its last match, so that late pushes do not fill the
/// event queue. Locks are taken in this order: the routes, a session, the client's state.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    routes: Mutex<Vec<(ModuleId, Weak<Shared>)>>,
    latest_joins: Mutex<HashMap<ModuleId, CancellationToken>>,
    /// The series and the order of the last entry into a zone.
    last_entry: Mutex<Option<(u64, u64)>>,
}

impl Routes {
    /// Returns a token that the module's next join cancels.
    pub(super) fn begin_join(&self, module: ModuleId) -> CancellationToken {
        let replaced = CancellationToken::new();
        if let Some(previous) = self.latest_joins.lock().insert(module, replaced.clone()) {
            previous.cancel();
        }
        replaced
    }

    /// Returns the series and the order of a new entry into a zone.
    pub(super) fn begin_entry(&self) -> (u64, u64) {
        let mut last = self.last_entry.lock();
        let (series, order) = last.unwrap_or_else(|| (net::machine::random_number().max(1), 0));
        *last.insert((series, order + 1))
    }

    pub(super) fn add(&self, module: ModuleId, shared: &Arc<Shared>) {
        let mut routes = self.routes.lock();
        routes.retain(|(other, route)| *other != module || route.strong_count() > 0);
        routes.push((module, Arc::downgrade(shared)));
    }

    /// Ends the module's match clients that are older than `shared`. The linkd binds a module to one owner, so they
    /// would take the connection from each other.
    pub(super) fn replace_older(&self, module: ModuleId, shared: &Arc<Shared>) {
        let routes = self.routes.lock();
        let older = routes.iter().take_while(|(_, route)| route.as_ptr() != Arc::as_ptr(shared));
        for older in older.filter(|(other, _)| *other == module).filter_map(|(_, route)| route.upgrade()) {
            older.session.lock().finish(Err(MatchError::Replaced));
        }
    }

    /// Returns whether the push belongs to a match.
    pub fn push(&self, type_id: TypeId, body: &[u8]) -> bool {
        let protocol = type_id.protocol().0;
        [STATE, MOVED, ENDED, RELIABLE, UNRELIABLE].contains(&protocol)
            && self.each(type_id.module(), |session| session.push(protocol, body))
    }

    /// Returns whether the reply belongs to a match.
    pub fn reply(&self, link: &Arc<Link>, type_id: TypeId, head: Head, body: &[u8]) -> bool {
        self.each(type_id.module(), |session| session.reply(link, type_id, head, body))
    }

    pub fn connection_changed(&self) {
        for shared in self.routes.lock().iter().filter_map(|(_, route)| route.upgrade()) {
            shared.signals.timer.notify_one();
        }
    }

    pub fn check_clocks(&self) {
        for shared in self.routes.lock().iter().filter_map(|(_, route)| route.upgrade()) {
            shared.session.lock().check_clock();
        }
    }

    pub fn flush_packets(&self) {
        for shared in self.routes.lock().iter().filter_map(|(_, route)| route.upgrade()) {
            shared.session.lock().flush_packets();
        }
    }

    fn each(&self, module: ModuleId, mut deliver: impl FnMut(&mut Session)) -> bool {
        let mut is_listed = false;
        for (_, route) in self.routes.lock().iter().filter(|(other, _)| *other == module) {
            is_listed = true;
            if let Some(shared) = route.upgrade() {
                deliver(&mut shared.session.lock());
            }
        }
        is_listed
    }
}
