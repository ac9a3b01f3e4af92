//! Core: sends a login's Attach along with its Authenticate, if that provider is the only possible home. The provider
//! may then commit the account and the session together. If it does not, the login takes its ordinary steps.

use base::{Account, LinkSid, Mono};
use wire::session::MODULE;
use wire::session::message::{Attach, Attached};

use super::attach::{Call, CallStage, SessionEvent};
use super::choice::ChoicePurpose;
use super::held::Held;
use super::login::Login;
use super::{ProviderRef, Router};

/// Stands for the account until the provider has verified it. No session gets it.
const UNVERIFIED: &str = "unverified";

impl Router {
    /// Returns the Attach to send to the authenticator `to`, and from then on holds the connection's pushes. The shell
    /// calls [`accept_early_attach`](Self::accept_early_attach) or [`cancel_early_attach`](Self::cancel_early_attach)
    /// before it passes on any other result.
    pub(crate) fn begin_early_attach(
        &mut self,
        now: Mono,
        sid: LinkSid,
        to: ProviderRef,
    ) -> Option<Box<Attach>> {
        // Among several homes, the account may decide.
        if !self.attachments.enabled || self.modules.get(&MODULE)?.providers != [to] {
            return None;
        }

        let pending = self.attachments.calls.len().try_into().ok()?;
        if !self.delayed.is_empty() || !self.providers.get(to)?.takes_logins(pending) {
            return None;
        }

        let session = self.sessions.get(sid)?;
        let options = self.attachments.options.get(&sid)?;
        let login = Login::new(session.authing?, Account::new(UNVERIFIED).ok()?, options.clone());
        let attach = Attach {
            link_sid: sid.0,
            client_addr: session.addr.to_string(),
            app_version: login.authing.version.0,
            options: Some(options.clone()),
            ..Attach::default()
        };
        self.choose(now, login.player(session), MODULE, None, ChoicePurpose::Bind).ok()?;

        let call = Call { to, login: Some(login), held: Held::default(), stage: CallStage::Early };
        self.attachments.calls.insert(sid, call);
        Some(Box::new(attach))
    }

    /// Completes a login whose provider has verified `account` and begun its session.
    pub(crate) fn accept_early_attach(
        &mut self,
        now: Mono,
        to: ProviderRef,
        mut attach: Box<Attach>,
        account: Account,
        attached: Attached,
    ) {
        attach.account = account.to_string();
        if let Some(Call { login: Some(login), .. }) =
            self.attachments.calls.get_mut(&LinkSid(attach.link_sid))
        {
            login.account = account;
        }
        self.step_session(now, SessionEvent::Attached { to, attach, result: Ok(attached) });
    }

    /// Drops the state of an early Attach that the provider has not confirmed.
    pub(crate) fn cancel_early_attach(&mut self, sid: LinkSid) {
        let Some(call) = self.take_call(sid) else { return };

        let mut actions = Vec::new();
        call.held.discard(&mut actions);
        self.defer(&mut actions);
        self.channels.replace(sid, &[]);
    }
}
