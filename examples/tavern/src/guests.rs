//! Module `Guests`: requests that target another guest. Each is routed by the target's account, with the same
//! hash as `hash_account`, so it reaches the provider that has the target's connection. With
//! cluster-wide sessions, any provider finds the target.

use linkstead::prelude::*;

use crate::KEEPER;
use crate::codes::{self, Refusal};
use crate::messages::{Kick, Whisper, Whispered};

#[derive(Debug)]
pub struct Guests;

#[module(id = 3, dynamic, choice = "hash_account", pushes(Whispered), errors(Refusal))]
impl Guests {
    /// Sends a private message.
    #[handler(route_by = "to")]
    async fn whisper(&self, cx: &Cx, request: Whisper) -> Result<()> {
        codes::validate_text(&request.text)?;
        let to = Account::new(&request.to).map_err(|_| Refusal::NotHere)?;
        let whispered = Whispered { from: cx.account().to_string(), text: request.text };
        if cx.has_sessions() {
            return found(cx.push_reliable(to, &whispered).await?);
        }
        cx.push_to(&find(cx, &to)?, &whispered)
    }

    /// Ends a guest's session. The response is sent after the session has ended.
    #[handler(route_by = "account")]
    async fn kick(&self, cx: &Cx, request: Kick) -> Result<()> {
        if cx.account().as_str() != KEEPER {
            return Err(Refusal::NotKeeper.into());
        }
        let guest = Account::new(&request.account).map_err(|_| Refusal::NotHere)?;
        let reason = Refusal::ShownOut.describe();
        if cx.has_sessions() {
            return found(cx.log_out(guest, reason.code, reason.text).await?);
        }
        cx.kick_link(&find(cx, &guest)?, reason.code, reason.text).await
    }
}

fn found(sessions: usize) -> Result<()> {
    if sessions > 0 { Ok(()) } else { Err(Refusal::NotHere.into()) }
}

fn find(cx: &Cx, account: &Account) -> Result<LinkRef> {
    cx.online().account(account).ok_or_else(|| Refusal::NotHere.into())
}
