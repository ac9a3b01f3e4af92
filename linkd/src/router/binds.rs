//! Core: a provider's calls that bind and unbind dynamic modules for sessions, or withdraw modules.

use std::collections::BTreeSet;

use base::generation::Generation;
use base::{LinkSid, ModuleId};
use wire::code::{self, Code};
use wire::link::{BIND_SIDS_MAX, message};
use wire::session::MODULE;

use super::held::Change;
use super::provider::Outcome;
use super::{Action, Answer, ProviderRef, Router};

/// Above this number of withdrawn modules, a withdrawal visits every session.
const WITHDRAWN_MAX: usize = 256;

impl Router {
    /// Bind with sids: routes these sessions' requests for these dynamic modules to the calling provider.
    pub(super) fn bind_sessions(
        &mut self,
        conn: Generation,
        bind: &message::Bind,
        actions: &mut Vec<Action>,
    ) -> Outcome {
        if bind.link_sids.len() > BIND_SIDS_MAX {
            return Err((&code::LIMIT, format!("a Bind names at most {BIND_SIDS_MAX} sessions")));
        }
        let Some(provider) = self.providers.by_conn(conn) else { return Ok(Answer::Done) };

        let reference = provider.reference();
        let ids: Vec<_> = bind.modules.iter().map(|m| ModuleId(m.id)).collect();
        if let Some(id) = ids.iter().find(|id| provider.narrowed.contains(id)) {
            let text = format!("this linkd takes module {id} from other providers; see linkd.modules");
            return Err((&code::NOT_OWNER, text));
        }

        if let Some(id) = ids.iter().find(|id| !provider.dynamic_modules.contains(id)) {
            return Err((
                &code::PROTOCOL_ORDER,
                format!("module {id} was not subscribed as dynamic by this provider"),
            ));
        }

        let mut result = message::BindResult::default();
        for &sid in &bind.link_sids {
            match self.bind_session(LinkSid(sid), &ids, reference, actions) {
                Ok(()) => {}
                Err(code) => {
                    result.refused.push(sid);
                    result.codes.push(code.number);
                }
            }
        }
        Ok(Answer::Bound(result))
    }

    pub(super) fn bind_session(
        &mut self,
        sid: LinkSid,
        ids: &[ModuleId],
        to: ProviderRef,
        actions: &mut Vec<Action>,
    ) -> Result<(), &'static Code> {
        if self.hold_change(sid, Change::Bind(ids.to_vec(), to), actions).is_none() {
            return Ok(());
        }

        let session =
            self.sessions.get_mut(sid).filter(|s| s.account.is_some()).ok_or(&code::UNKNOWN_SESSION)?;
        for &id in ids {
            session.binds.retain(|(module, _)| *module != id);
            session.binds.push((id, to));
        }

        self.open_at(sid, to, actions);
        Ok(())
    }

    pub(super) fn unbind(
        &mut self,
        conn: Generation,
        unbind: &message::UnBind,
        actions: &mut Vec<Action>,
    ) -> Outcome {
        let Some(reference) = self.providers.by_conn(conn).map(|p| p.reference()) else {
            return Ok(Answer::Done);
        };

        let ids: Vec<_> = unbind.modules.iter().copied().map(ModuleId).collect();
        if unbind.link_sids.is_empty() {
            if ids.contains(&MODULE) {
                self.leave_homes(|_, home| home == reference);
            }

            for &id in &ids {
                self.withdraw(id, reference);
            }
            self.forget_withdrawn();

            return Ok(Answer::Done);
        }

        if unbind.link_sids.len() > BIND_SIDS_MAX {
            return Err((&code::LIMIT, format!("an UnBind names at most {BIND_SIDS_MAX} sessions")));
        }

        let mut result = message::BindResult::default();
        for &sid in &unbind.link_sids {
            if let Err(code) = self.unbind_session(LinkSid(sid), &ids, reference, actions) {
                result.refused.push(sid);
                result.codes.push(code.number);
            }
        }
        Ok(Answer::Bound(result))
    }

    /// The provider no longer serves a module, as after a release of its scripts. Its sessions keep their binds.
    fn withdraw(&mut self, id: ModuleId, from: ProviderRef) {
        let Some(provider) = self.providers.get_mut(from) else { return };
        provider.static_modules.retain(|&other| other != id);
        provider.dynamic_modules.retain(|&other| other != id);
        provider.narrowed.retain(|&other| other != id);
        // It may be a module that this gateway has refused.
        provider.refusal.take_if(|_| provider.bound);
        self.clashes.settled(id, &provider.node);

        self.leave_module(id, from);
        if let Some(module) = self.modules.get_mut(&id) {
            module.is_withdrawn = module.providers.is_empty();
        }
    }

    /// Forgets the withdrawn modules for which no session is bound, once there are many.
    fn forget_withdrawn(&mut self) {
        if self.modules.values().filter(|module| module.is_withdrawn).count() <= WITHDRAWN_MAX {
            return;
        }

        let binds = self.sessions.iter().flat_map(|session| &session.binds);
        let bound: BTreeSet<_> = binds.map(|(id, _)| *id).collect();
        self.modules.retain(|id, module| !module.is_withdrawn || bound.contains(id));
    }

    /// Binds a provider's new static module for the sessions of its other ones, whose requests thus keep their order.
    pub(super) fn bind_added_module(&mut self, id: ModuleId, to: ProviderRef) {
        let Some(provider) = self.providers.get(to).filter(|provider| provider.leaving.is_none()) else {
            return;
        };

        for session in self.sessions.iter_mut() {
            let is_here = session.bound_at(to).any(|other| provider.static_modules.contains(&other));
            if is_here && session.bound(id).is_none() {
                session.binds.push((id, to));
            }
        }
    }

    pub(super) fn unbind_session(
        &mut self,
        sid: LinkSid,
        ids: &[ModuleId],
        from: ProviderRef,
        actions: &mut Vec<Action>,
    ) -> Result<(), &'static Code> {
        if self.hold_change(sid, Change::UnBind(ids.to_vec(), from), actions).is_none() {
            return Ok(());
        }

        let session = self.sessions.get_mut(sid).ok_or(&code::UNKNOWN_SESSION)?;
        let foreign = ids.iter().any(|&id| session.bound(id).is_some_and(|to| to != from));

        // Only an Attach changes a session's home.
        session.binds.retain(|(module, to)| !(ids.contains(module) && *to == from) || *module == MODULE);
        if foreign { Err(&code::NOT_OWNER) } else { Ok(()) }
    }
}
