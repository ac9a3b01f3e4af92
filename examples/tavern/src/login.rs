//! Module `Tavern`: login and announcements. It is static and routed by account, so all of a guest's requests
//! to static modules reach one provider.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use linkstead::players::Action;
use linkstead::prelude::*;
use parking_lot::Mutex;

use crate::KEEPER;
use crate::codes::{self, Refusal};
use crate::mail::{self, Letter, Mail, Sent};
use crate::messages::{Announce, Announced, Login, Visit, Welcome, Whois};

/// Maximum names in a login response.
pub const ONLINE_SHOWN_MAX: usize = 50;

/// The guests logged in on this provider. The gateways' connection limits bound their number.
#[derive(Default)]
pub struct Tavern {
    guests: Arc<GuestBook>,
    /// Set if the tavern has sessions.
    mail: Option<Mail>,
    /// Set if the tavern has sessions.
    look_up: Option<Action<()>>,
}

type GuestBook = Mutex<BTreeMap<String, Guest>>;

#[derive(Debug)]
struct Guest {
    link: LinkRef,
    arrived: Instant,
}

impl Tavern {
    pub(crate) fn new(setup: &Setup) -> Result<Self> {
        if !setup.has_sessions() {
            return Ok(Self::default());
        }
        let guests = Arc::<GuestBook>::default();
        let book = guests.clone();
        let look_up =
            setup.action("whois", move |_, guest, ()| std::future::ready(visit(&book, &guest.account)))?;
        Ok(Self { guests, mail: Some(Mail::new(setup)?), look_up: Some(look_up) })
    }
}

#[module(id = 1, choice = "hash_account", pushes(Announced, Visit), errors(Refusal))]
impl Tavern {
    /// Logs in. The account's newest session replaces an older one.
    #[handler(level = "critical")]
    async fn login(&self, cx: &Cx, _request: Login) -> Result<Welcome> {
        let account = cx.account().as_str();
        // The role ID is a hash of the account name, so all sessions of an account share one role.
        let role = Some(Role(base::hash::bytes(account.as_bytes())));
        cx.change_role(role).await?;
        if let Some(mail) = self.mail.clone() {
            // The reply does not wait for the mailbox.
            tokio::spawn(mail.deliver(cx.account().clone()));
        }
        let mut guests = self.guests.lock();
        guests.insert(account.to_owned(), Guest { link: cx.link(), arrived: Instant::now() });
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

    /// Pushes how long a guest has been here. Only the guest's own provider has that, so Transmit runs the
    /// lookup there.
    #[handler(level = "sheddable")]
    async fn whois(&self, cx: &Cx, request: Whois) -> Result<()> {
        let guest = Account::new(&request.account).map_err(|_| Refusal::NotHere)?;
        match &self.look_up {
            Some(look_up) => look_up.transmit(cx, guest, ()).await,
            // Without sessions, only this provider's guests can be found.
            None => cx.push(&visit(&self.guests, &guest)?),
        }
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
        if guests.get(cx.account().as_str()).is_some_and(|guest| guest.link == cx.link()) {
            guests.remove(cx.account().as_str());
        }
    }
}

fn visit(guests: &GuestBook, account: &Account) -> Result<Visit> {
    let arrived = guests.lock().get(account.as_str()).ok_or(Refusal::NotHere)?.arrived;
    Ok(Visit { account: account.to_string(), minutes: (arrived.elapsed().as_secs() / 60) as u32 })
}

impl std::fmt::Debug for Tavern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tavern").field("guests", &self.guests).finish_non_exhaustive()
    }
}
