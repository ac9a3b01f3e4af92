//! Parties whose members must be connected, with and without cluster-wide sessions.

use std::time::Duration;

use servers::paused;
use wire::arena::Refusal;

use super::matchmaking::Fixture;
use super::world::eventually;
use crate::host::Connection;
use crate::{Party, Queue, RemovalCause};

const MINUTE: Duration = Duration::from_secs(60);

impl Fixture {
    /// Returns a party of one player, and the connection that it depends on.
    fn connected(&self, account: &str) -> (Party, Connection) {
        let connection = self.world.connection();
        (Party::new([account]).while_connected(&account, connection.clone()), connection)
    }

    fn set_sessions(&self, account: &str, sessions: Vec<Option<Connection>>) {
        self.world.network.sessions.lock().get_or_insert_default().insert(account.to_owned(), sessions);
    }

    async fn disconnect(&self, account: &str, connection: Connection) {
        self.world.network.ended.lock().push(connection);
        let status = async || self.world.run(|tx| self.arena.queue_status(tx, account)).await.unwrap();
        eventually(async || status().await.filter(|it| it.absent.iter().any(|it| it == account))).await;
    }
}

/// Both lose their connections, and only `ann` has a session that may resume.
#[test]
fn party_keeps_its_place_while_its_session_lasts() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=2, &1)).await;
        it.set_sessions("ann", vec![None]);
        for account in ["ann", "bob"] {
            let (party, connection) = it.connected(account);
            it.enqueue([party]).await;
            it.disconnect(account, connection).await;
        }

        it.world.clock.advance(MINUTE);
        let removal = eventually(async || it.removals.lock().first().cloned()).await;
        assert_eq!((removal.accounts, removal.cause), (vec!["bob".to_owned()], RemovalCause::Absent));

        it.set_sessions("ann", vec![Some(it.world.connection())]);
        it.enqueue([Party::new(["eve"])]).await;
        assert_eq!(it.matched("eve").await.players, ["ann", "eve"]);
    });
}

#[test]
fn lobby_starts_without_an_absent_party() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=3, &1)).await;
        let code = it.world.run(|tx| it.arena.open_lobby(tx, "q", &Party::new(["ann"]))).await.unwrap();
        let join =
            async |party: Party| it.world.run(|tx| it.arena.join_lobby(tx, &code, &party)).await.unwrap();
        let start = async || it.world.run(|tx| it.arena.start_lobby(tx, "ann")).await;
        let (bob, connection) = it.connected("bob");
        join(bob).await;

        it.disconnect("bob", connection).await;
        assert_eq!(start().await.unwrap_err().refusal(), Some(Refusal::RequestInvalid));
        join(it.connected("eve").0).await;
        assert_eq!(start().await.unwrap().players, ["ann", "eve"]);
    });
}
