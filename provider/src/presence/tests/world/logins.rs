//! Simulated logins, which may arrive after their client has logged in elsewhere.

use super::{Attach, Message, World, digest};
use crate::gateway::link_ref::LinkRef;
use crate::presence::machine::Attachment;
use crate::presence::records::Session;

#[derive(Clone)]
pub(super) struct Login {
    pub device: String,
    pub secret: Option<u64>,
    pub older: Vec<LinkRef>,
}

impl World {
    /// Returns the new session's id, unless the login is a duplicate or needs a confirmation.
    pub(super) fn log_in(&mut self, to: &Attachment, login: Login) -> Option<u64> {
        let id = to.link.sid.0;
        if let Some(older) = self.transact(|it| it.possibly_newer(to, &login.older))? {
            self.send(&Message::Check(to.clone(), Login { older, ..login }));
            return None;
        }
        // A linkd sends a login once, whereas a client or an eavesdropper can repeat a resume.
        if !self.spent.insert(id.to_le_bytes().into()) {
            return None;
        }
        let newer = self.begun_after_close(to);
        self.transact(|it| it.login(to, id, 0, &login.device, login.secret.map(digest).as_ref()))?;
        assert_eq!(self.begun_after_close(to), newer, "a closed connection's login replaced a newer one");
        Some(id)
    }

    pub(super) fn confirm(&mut self, to: Attachment, login: Login) {
        match self.client(&to.link) {
            Some(_) => self.send(&Message::Attach(to, Attach::Login(login))),
            None => self.count("abandoned"),
        }
    }

    /// Returns the account's connections that opened after this one closed. Sids are serial numbers.
    fn begun_after_close(&self, of: &Attachment) -> Vec<LinkRef> {
        let closed = self.closed.get(&of.link).copied().unwrap_or(u64::MAX);
        let sessions = self.records.accounts.get(&of.account).into_iter().flatten();
        sessions.filter_map(Session::link).filter(|link| link.sid.0 > closed).collect()
    }
}
