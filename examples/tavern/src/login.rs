//! Module `Tavern`: login and announcements. It is static and routed by account, so all of a guest's requests
//! to static modules reach one provider.

use std::collections::BTreeMap;

use linkstead::{Cx, LinkRef, Result, Role, module};
use parking_lot::Mutex;

use crate::KEEPER;
use crate::codes::{self, Refusal};
use crate::messages::{Announce, Announced, Login, Welcome};

/// Maximum names in a login response.
pub const ONLINE_SHOWN_MAX: usize = 50;

/// The guests logged in on this provider. The gateways' connection limits bound their number.
#[derive(Debug, Default)]
pub struct Tavern {
    guests: Mutex<BTreeMap<String, LinkRef>>,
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

    /// Removes the guest when the session ends, unless the account has a newer session.
    #[on_broken]
    async fn disconnected(&self, cx: &Cx) {
        let mut guests = self.guests.lock();
        if guests.get(cx.account().as_str()) == Some(&cx.link()) {
            guests.remove(cx.account().as_str());
        }
    }
}
