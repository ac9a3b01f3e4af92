//! Core: providers that cannot use their records. Sessions move to a provider that can, if there is one.

use base::{AppVersion, Generation, LinkSid, ModuleId, Mono, Span};
use wire::code;
use wire::report::From;
use wire::session::MODULE;

use super::attach::SessionAction;
use super::moves::Extent;
use super::provider::Provider;
use super::{Action, ProviderRef, Router};

/// How long one provider must be healthy while another is not, before sessions move. An outage of the database or
/// the global cache begins and ends at slightly different times for each provider, and must move no session.
const REBIND_AFTER: Span = Span::secs(2);

/// Whether a provider can use its records, and since when.
#[derive(Debug, Clone, Copy, Default)]
pub struct Health {
    pub unavailable: bool,
    since: Mono,
}

impl Health {
    fn is_settled(self, now: Mono) -> bool {
        now.since(self.since) >= REBIND_AFTER
    }
}

impl Router {
    /// Records whether the provider on this connection can use its records.
    pub(crate) fn set_records_unavailable(&mut self, now: Mono, conn: Generation, unavailable: bool) {
        if let Some(provider) = self.providers.by_conn(conn).filter(|p| p.health.unavailable != unavailable) {
            provider.health = Health { unavailable, since: now };
        }
    }

    /// Queues the moves of cluster-wide sessions from unhealthy homes, so that idle ones leave too.
    pub(super) fn leave_unhealthy_homes(&mut self, now: Mono) {
        let has_failed = |home: &Provider| self.has_replacement(now, home, MODULE, home.app_version);
        let homes = self.providers.iter().filter(|home| home.serves(MODULE) && has_failed(home));
        let homes: Vec<_> = homes.map(Provider::reference).collect();
        if homes.is_empty() || !self.moves.unhealthy.is_empty() {
            return;
        }

        let attached = self.sessions.iter().filter_map(|session| Some((session.sid, session.bound(MODULE)?)));
        self.moves.unhealthy = attached.filter(|(_, home)| homes.contains(home)).collect();
    }

    /// Begins to move a session's static binds from an unhealthy provider, if a healthy one serves `module`. Returns
    /// whether it did. Dynamic binds stay, because the game chose them.
    pub(super) fn leave_unhealthy(
        &mut self,
        now: Mono,
        sid: LinkSid,
        module: ModuleId,
        from: ProviderRef,
    ) -> bool {
        let (Some(session), Some(old)) = (self.sessions.get(sid), self.providers.get(from)) else {
            return false;
        };

        let moves = |id: &ModuleId| {
            old.static_modules.contains(id) && self.has_replacement(now, old, *id, session.app_version)
        };
        let modules: Vec<_> = session.bound_at(from).filter(moves).collect();
        if !modules.contains(&module) || !self.can_begin_move(sid) {
            return false;
        }

        self.begin_move(now, sid, from, Extent::Modules(modules));
        // As after the loss of a provider, the session's state in the old provider's memory does not move.
        let broken = &code::PROVIDER_BROKEN;
        let report =
            Action::Report { sid, from: From::Link, code: broken.number, text: broken.name.to_string() };
        self.emit(SessionAction::Ordinary(report));
        true
    }

    /// Returns whether a provider has been unhealthy ever `since`, and a healthy one serves any of its modules.
    pub(super) fn is_replaced(&self, now: Mono, provider: ProviderRef, since: Mono) -> bool {
        let Some(old) = self.providers.get(provider).filter(|old| old.health.since <= since) else {
            return false;
        };
        old.static_modules.iter().any(|id| self.has_replacement(now, old, *id, old.app_version))
    }

    /// Returns whether `old` has been unhealthy, and another provider of `module` healthy, for long enough.
    fn has_replacement(&self, now: Mono, old: &Provider, module: ModuleId, version: AppVersion) -> bool {
        let replaces = |new: &Provider| {
            let is_healthy = !new.health.unavailable && new.health.is_settled(now);
            let is_eligible = !new.disabled && version.matches(new.app_version);
            is_healthy && is_eligible && new.serves(module)
        };
        old.health.unavailable && old.health.is_settled(now) && self.providers.iter().any(replaces)
    }
}
