//! Module `Guests`: requests that target another guest. Each is routed by the target's account, with the same
//! hash as `hash_account`, so it reaches the provider that has the target's session.

use linkstead::{Account, Cx, ErrorCode, LinkRef, Result, module};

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
        let to = find(cx, &request.to)?;
        cx.push_to(&to, &Whispered { from: cx.account().to_string(), text: request.text })
    }

    /// Ends a guest's session. The response is sent after the session has ended.
    #[handler(route_by = "account")]
    async fn kick(&self, cx: &Cx, request: Kick) -> Result<()> {
        if cx.account().as_str() != KEEPER {
            return Err(Refusal::NotKeeper.into());
        }
        let guest = find(cx, &request.account)?;
        let reason = Refusal::ShownOut.describe();
        cx.kick_link(&guest, reason.code, reason.text).await
    }
}

fn find(cx: &Cx, account: &str) -> Result<LinkRef> {
    let account = Account::new(account).ok();
    account.and_then(|account| cx.online().account(&account)).ok_or_else(|| Refusal::NotHere.into())
}
