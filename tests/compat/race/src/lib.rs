//! The game that wrote the fixtures of commit 8e0f179. Never change its tables, IDs or rules.

pub mod club;
pub mod play;
pub mod race;

use linkstead::arena::{Delivery, Hooks, Queue};
use linkstead::players::{LogoutReason, Presence, SessionHooks, SessionInfo};
use linkstead::requests::{Interceptor, Outcome, Protocol};
use linkstead::routes::{Router, routing::get};
use linkstead::transactions::DbTx;
use linkstead::{Builder, Cx, Result};

use club::{Club, Note, Purse, Refusal, Rules};
use race::Race;

pub fn provider() -> Builder {
    linkstead::provider("race")
        .settings::<Rules>("game")
        .sessions(|setup| Ok(Lobby(setup.presence())))
        .matches::<Race>(|setup| {
            let purses = setup.table::<String, Purse>()?;
            Ok(Hooks::new().queue(Queue::new("duel", 2..=2, &())).on_event(move |tx, won: Delivery<Race>| {
                purses.get_or_default(tx, &won.event).map(|purse| purse.coins += 10)
            }))
        })
        .module(Club::new)
        .interceptor(|_| Ok(MembersOnly))
        .http(|_| Ok(Router::new().route("/name", get(async || "race"))))
}

struct Lobby(Presence);

impl SessionHooks for Lobby {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.0.join(tx, session, &format!("fans/{}", session.account)).map(drop)
    }

    fn logout(&self, tx: &mut DbTx, session: &SessionInfo, reason: LogoutReason) -> Result<()> {
        let note = Note { to: String::new(), text: format!("{reason:?}") };
        self.0.publish(tx, &format!("fans/{}", session.account), &note)
    }
}

struct MembersOnly;

impl Interceptor for MembersOnly {
    async fn before(&self, cx: &Cx, _protocol: &Protocol) -> Result<()> {
        if cx.account().as_str() == "stranger" { Err(Refusal::NoMember.into()) } else { Ok(()) }
    }

    fn after(&self, _cx: &Cx, protocol: &Protocol, outcome: &Outcome<'_>) {
        if let Some(error) = outcome.error {
            eprintln!("{} failed after {:?}: {error}", protocol.name, outcome.elapsed);
        }
    }
}
