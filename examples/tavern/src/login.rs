//! Module `Tavern`: login and announcements. It is static and routed by account, so all of a guest's requests
//! to static modules reach one provider.

use std::collections::BTreeMap;

use linkstead::{Account, Cx, LinkRef, Result, Role, Setup, module};
use parking_lot::Mutex;

use crate::KEEPER;
use crate::codes::{self, Refusal};
use crate::mail::{self, Letter, Mail, Sent};
use crate::messages::{Announce, Announced, Login, Welcome};

/// Maximum names in a login response.
pub const ONLINE_SHOWN_MAX: usize = 50;

/// The guests logged in on this provider. The gateways' connection limits bound their number.
#[derive(Debug, Default)]
pub struct Tavern {
    guests: Mutex<BTreeMap<String, LinkRef>>,
    /// Set if the tavern has sessions.
    mail: Option<Mail>,
}

impl Tavern {
    pub(crate) fn new(setup: &Setup) -> Result<Self> {
        Ok(Self { mail: setup.has_sessions().then(|| Mail::new(setup)).transpose()?, ..Self::default() })
    }
}

#[module(id = 1, choice = "hash_account", pushes(Announced), errors(Refusal))]
impl Tavern {
    /// Logs in. The account's newest session replaces an older one.
    #[handler(level = "critical")]
    async fn login(&self, cx: &Cx, _request: Login) -> Result<Welcome> {
        let account = cx.account().as_str();
        // The role ID is a hash of the account name, so all sessions of an account share one role.
        let role = Some(Role(base::hash::bytes(account.as_bytes())));
        if cx.has_sessions() {
            cx.change_role(role).await?
        } else {
            cx.set_role(role)?
        }
        if let Some(mail) = self.mail.clone() {
            // The reply does not wait for the mailbox.
            tokio::spawn(mail.deliver(cx.account().clone()));
        }
        let mut guests = self.guests.lock();
        guests.insert(account.to_owned(), cx.link());
        let others = guests.keys().filter(|name| *name != account).take(ONLINE_SHOWN_MAX).cloned();
        Ok(Welcome { account: account.to_owned(), online: others.collect(), guests: guests.len() as u32 })
    }

    /// Broadcasts to every client in the cluster.
    #[handler]
    async fn announce(&self, cx: &Cx, request: Announce) -> Result<()> {
        if cx.account().as_str() != KEEPER {
            return Err(Refusal::NotKeeper.into());
        }
        codes::validate_text(&request.text)?;
        cx.broadcast(&Announced { text: request.text });
        Ok(())
    }

    /// Sends a letter to a guest. An offline guest gets it at the next login.
    #[gm_function(id = "mail.send", risk = "write")]
    async fn send_mail(&self, cx: &Cx, letter: Letter) -> Result<Sent> {
        codes::validate_text(&letter.text)?;
        let to = Account::new(&letter.account).map_err(|_| Refusal::NotHere)?;
        if let Some(mail) = &self.mail {
            return mail.send(&to, &letter.text).await;
        }
        // Without records, only this provider's guests can be reached.
        cx.push_to(&cx.online().account(&to).ok_or(Refusal::NotHere)?, &mail::whisper(&letter.text))?;
        Ok(Sent { delivered: true })
    }

    /// Removes the guest when the session ends, unless the account has a newer session.
    #[on_broken]
    async fn disconnected(&self, cx: &Cx) {
        let mut guests = self.guests.lock();
        if guests.get(cx.account().as_str()) == Some(&cx.link()) {
            guests.remove(cx.account().as_str());
        }
    }
}
