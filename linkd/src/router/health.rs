//! Core: providers that cannot use their records. Sessions move to a provider that can, if there is one.

use base::{Generation, LinkSid, ModuleId, Mono, Span};
use wire::code;
use wire::report::From;
use wire::session::MODULE;

use super::choice::ChoicePurpose;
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
    /// The provider admits or sheds each request itself.
    pub sheds_requests: bool,
}

impl Health {
    fn is_settled(self, now: Mono) -> bool {
        now.since(self.since) >= REBIND_AFTER
    }
}

impl Router {
    /// Records whether the provider on this connection can use its records.
    pub fn set_records_unavailable(&mut self, now: Mono, conn: Generation, unavailable: bool) {
        if let Some(provider) = self.providers.by_conn(conn).filter(|p| p.health.unavailable != unavailable) {
            provider.health = Health { unavailable, since: now, ..provider.health };
        }
    }

    /// Schedules the move of cluster-wide sessions from unhealthy homes that have a healthy replacement.
    pub(super) fn leave_unhealthy_homes(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let homes = || self.providers.iter().filter(|p| p.serves(MODULE) && p.health.is_settled(now));
        let has_replacement = |old: &&Provider| {
            homes().any(|p| !p.health.unavailable && !p.disabled && old.app_version.matches(p.app_version))
        };
        let unhealthy = homes().filter(|p| p.health.unavailable).filter(has_replacement);
        let unhealthy: Vec<_> = unhealthy.map(Provider::reference).collect();
        if unhealthy.is_empty() {
            return;
        }
        for sid in self.leave_homes(|home| unhealthy.contains(&home)) {
            let (code, text) = (code::PROVIDER_BROKEN.number, code::PROVIDER_BROKEN.name.to_string());
            actions.push(Action::Report { sid, from: From::Link, code, text });
        }
    }

    /// Moves a session's static binds from the unhealthy provider `from` to a healthy provider of `module`, and
    /// returns that provider. Dynamic binds stay, because the game chose them.
    pub(super) fn rebind(
        &mut self,
        now: Mono,
        sid: LinkSid,
        (module, from): (ModuleId, ProviderRef),
        actions: &mut Vec<Action>,
    ) -> Option<ProviderRef> {
        let unhealthy = self.providers.get(from)?;
        if !unhealthy.health.is_settled(now) || !unhealthy.static_modules.contains(&module) {
            return None;
        }
        // A session leaves its home by an Attach.
        let player = self.sessions.get(sid).filter(|session| session.bound(MODULE) != Some(from))?.player();
        let to = self.choose(now, player, module, None, ChoicePurpose::Bind).ok()?;
        let healthy = self.providers.get(to).filter(|p| !p.health.unavailable && p.health.is_settled(now))?;
        let session = self.sessions.get_mut(sid)?;
        session.binds.retain(|(module, at)| *at != from || !healthy.static_modules.contains(module));
        self.bind_static(sid, to);
        // As after the loss of a provider, the session's state in the old provider's memory does not move.
        let (code, text) = (code::PROVIDER_BROKEN.number, code::PROVIDER_BROKEN.name.to_string());
        actions.push(Action::Report { sid, from: From::Link, code, text });
        Some(to)
    }
}
