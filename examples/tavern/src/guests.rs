//! Module `Guests`: requests that target another guest. Each is routed by the target's account, with the same
//! hash as `hash_account`, so it reaches the provider that has the target's session.

use linkstead::{Account, Cx, LinkRef, Result, module};

use crate::messages::{Kick, Whisper, Whispered};
use crate::{KEEPER, codes};

#[derive(Debug)]
pub struct Guests;

#[module(id = 3, dynamic, choice = "hash_account", pushes(Whispered))]
impl Guests {
    /// Sends a private message.
    #[handler(route_by = 1)]
    async fn whisper(&self, cx: &Cx, request: Whisper) -> Result<()> {
        codes::check_text(&request.text).map_err(codes::refuse)?;
        let to = find(cx, &request.to)?;
        cx.push_to(&to, &Whispered { from: cx.account().to_string(), text: request.text })
    }

    /// Ends a guest's session. The response is sent after the session has ended.
    #[handler(route_by = 1)]
    async fn kick(&self, cx: &Cx, request: Kick) -> Result<()> {
        if cx.account().as_str() != KEEPER {
            return Err(codes::refuse(codes::NOT_KEEPER));
        }
        let guest = find(cx, &request.account)?;
        cx.kick_link(&guest, codes::SHOWN_OUT, codes::text(codes::SHOWN_OUT)).await
    }
}

fn find(cx: &Cx, account: &str) -> Result<LinkRef> {
    let account = Account::new(account).ok();
    account.and_then(|account| cx.online().account(&account)).ok_or_else(|| codes::refuse(codes::NOT_HERE))
}
