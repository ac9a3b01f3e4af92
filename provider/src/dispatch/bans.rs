//! Enforces bans in front of every handler, in a game without cluster-wide sessions. With them, the login does it.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Mono, Span};
use wire::code;

use super::module::{Entry, Start};
use super::session_module::reply;
use crate::gateway::kick_sender::{self, Notice};
use crate::gateway::session::Session;
use crate::shared::ban::Ban;
use crate::shared::error::{Error, Result};

/// How long a check is valid. It bounds the life of a banned session whose provider missed the kick.
const CHECK_INTERVAL: Span = Span::secs(30);

/// Makes a handler run only for an account that is not banned.
pub(super) fn guarded(mut entry: Entry) -> Entry {
    entry.inputs.iter_mut().for_each(|inputs| inputs.checks_bans = true);
    let Entry { protocol, start, .. } = entry;
    let start: Start = Box::new(move |cx, answer, body| {
        let now = answer.arrived.since(Mono::ZERO);
        let is_due = |session: &&Arc<Session>| session.ban_check_due.load(Ordering::Relaxed) <= now.0;
        let Some(session) = cx.session().filter(is_due).cloned() else { return start(cx, answer, body) };
        let handler = start(cx.clone(), answer, body)?;
        Ok(Box::pin(async move {
            match check(&session, now).await {
                Ok(()) => handler.await,
                refused => reply(&cx, answer, protocol, refused).await,
            }
        }))
    });
    Entry { start, ..entry }
}

/// Reads the account's ban, and kicks the session if there is one.
async fn check(session: &Session, now: Span) -> Result<()> {
    let gateways = &session.conn.gateways;
    let Some((db, bans)) = gateways.common.db.get().zip(gateways.common.bans.get()) else { return Ok(()) };
    // Handlers that need no records keep working in an outage. The check stays due.
    if gateways.records_unavailable.borrow().is_some() {
        return Ok(());
    }
    let Some(ban) = db.run(|tx| Ban::find(bans, tx, &session.account)).await? else {
        session.ban_check_due.store((now + CHECK_INTERVAL).0, Ordering::Relaxed);
        return Ok(());
    };

    // The kick continues after an error.
    let _ = kick_sender::kick_with(gateways, &session.link(), Notice::of_ban(&ban)).await;
    Err(Error::framework(&code::KICKED, ban.notice()))
}
