//! A game with cluster-wide sessions, whose hooks write a journal per account.

use linkstead::identifiers::{Account, Role};
use linkstead::players::{Action, LogoutReason, Presence, SessionHooks, SessionInfo};
use linkstead::testing::{self, Cluster, Player, eventually};
use linkstead::transactions::{DbTx, Record, Table};
use linkstead::{Builder, Cx, Error, Result, Tx, module};
use tokio::sync::Notify;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "journal", id = 1, key = String)]
pub struct Journal {
    #[prost(string, repeated, tag = "1")]
    pub lines: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Note {
    /// An account, a channel or several accounts.
    #[prost(string, tag = "1")]
    pub to: String,
    #[prost(uint64, tag = "2")]
    pub number: u64,
}

pub fn note(to: &str, number: u64) -> Note {
    Note { to: to.to_owned(), number }
}

impl Note {
    fn account(&self) -> Account {
        Account::new(&self.to).unwrap()
    }
}

struct Hooks {
    journals: Table<String, Journal>,
    presence: Presence,
}

impl Hooks {
    fn write(&self, tx: &mut DbTx, session: &SessionInfo, line: String) -> Result<()> {
        self.journals.get_or_default(tx, &session.account.to_string())?.lines.push(line);
        Ok(())
    }
}

impl SessionHooks for Hooks {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.write(tx, session, "login".to_owned())?;
        if session.account.as_str() == "banned" {
            return Err(Error::code(7, "banned"));
        }
        if session.account.as_str().starts_with("quiet") {
            return self.journals.remove(tx, &session.account.to_string()).map(drop).map_err(Error::from);
        }
        self.presence.join(tx, session, "world")?;
        match session.account.as_str() {
            "herald" => self.presence.publish(tx, "world", &note("herald", 1)),
            _ => Ok(()),
        }
    }

    fn logout(&self, tx: &mut DbTx, session: &SessionInfo, reason: LogoutReason) -> Result<()> {
        self.write(tx, session, format!("logout {reason:?}"))?;
        match session.account.as_str() {
            "fails" => Err(Error::code(1, "a failing hook")),
            "panics" => panic!("a panicking hook"),
            "poisons" => self.journals.remove(tx, &"x".repeat(2_000)).map(drop).map_err(Error::from),
            _ => Ok(()),
        }
    }

    fn disconnect(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.write(tx, session, "disconnect".to_owned())
    }

    fn reconnect(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.write(tx, session, "reconnect".to_owned())
    }

    fn role_login(&self, tx: &mut DbTx, session: &SessionInfo, role: Role) -> Result<()> {
        self.write(tx, session, format!("+{}", role.0))?;
        if role.0 == 13 { Err(Error::code(13, "not this role")) } else { Ok(()) }
    }

    fn role_logout(&self, tx: &mut DbTx, session: &SessionInfo, role: Role) -> Result<()> {
        self.write(tx, session, format!("-{}", role.0))
    }
}

pub static LINGERING: Notify = Notify::const_new();
pub static CONTINUE: Notify = Notify::const_new();

pub struct Town {
    inspect: Action<u64>,
}

#[module(id = 20, choice = "hash_account", pushes(Note))]
impl Town {
    #[handler]
    async fn who(&self, cx: &Cx, _: Note) -> Result<Note> {
        Ok(note(cx.account().as_str(), cx.role().map_or(0, |role| role.0)))
    }

    #[handler]
    async fn enter(&self, tx: &mut Tx, request: Note) -> Result<()> {
        tx.set_role(Some(Role(request.number)));
        Ok(())
    }

    #[handler]
    async fn change(&self, cx: &Cx, request: Note) -> Result<()> {
        let refused = cx.set_role(None).expect_err("it would bypass the record").to_string();
        assert!(refused.contains("call `cx.change_role(role).await`"), "{refused}");
        cx.change_role(Some(Role(request.number))).await
    }

    #[handler]
    async fn whisper(&self, cx: &Cx, request: Note) -> Result<()> {
        match request.to.as_str() {
            "" => cx.push_to_role(Role(request.number), &request).await,
            _ => cx.push_to_account(&request.account(), &request).await,
        }
    }

    /// Fails after its push if the number is 0.
    #[handler]
    async fn invite(&self, tx: &mut Tx, request: Note) -> Result<Note> {
        let accounts: Vec<_> = request.to.split(' ').map(|name| Account::new(name).unwrap()).collect();
        let reached = tx.push_to_accounts(&accounts, &request)?;
        if request.number == 0 { Err(Error::code(2, "undone")) } else { Ok(note("", reached as u64)) }
    }

    #[handler]
    async fn mail(&self, tx: &mut Tx, request: Note) -> Result<()> {
        tx.push_reliable(request.account(), &request).map(drop)
    }

    #[handler]
    async fn join(&self, tx: &mut Tx, request: Note) -> Result<()> {
        tx.join(&request.to)?;
        tx.publish(&request.to, &request)
    }

    #[handler]
    async fn leave(&self, cx: &Cx, request: Note) -> Result<()> {
        cx.leave(&request.to).await?;
        cx.publish(&request.to, &request).map(drop)
    }

    #[handler]
    async fn inspect(&self, cx: &Cx, request: Note) -> Result<()> {
        self.inspect.transmit(cx, request.account(), request.number).await
    }

    #[handler]
    async fn ban(&self, tx: &mut Tx, request: Note) -> Result<()> {
        tx.presence().log_out(tx, request.account(), 9, "banned").map(drop)
    }

    #[handler]
    async fn quit(&self, cx: &Cx, _: Note) -> Result<()> {
        cx.kick(9, "kicked").await
    }

    /// Publishes once the test lets it continue.
    #[handler]
    async fn linger(&self, tx: &mut Tx, request: Note) -> Result<()> {
        LINGERING.notify_one();
        CONTINUE.notified().await;
        tx.publish("world", &request)
    }

    #[handler]
    async fn sit(&self, cx: &Cx, _: Note) -> Result<()> {
        cx.bind::<Inn>().await
    }
}

pub struct Inn;

#[module(id = 21, dynamic)]
impl Inn {
    #[handler]
    async fn drink(&self, _cx: &Cx, _: Note) -> Result<()> {
        Ok(())
    }
}

pub fn provider() -> Builder {
    let inspect = |cx: Cx, target: SessionInfo, number: u64| async move {
        let text = format!("{} sees {}", cx.account(), target.account);
        if number == 0 { Err(Error::code(3, "hidden")) } else { Ok(note(&text, cx.server_id().0.into())) }
    };
    linkstead::provider("town")
        .module(move |setup| Ok(Town { inspect: setup.action("inspect", inspect)? }))
        .module(|_| Ok(Inn))
        .sessions(|setup| Ok(Hooks { journals: setup.table()?, presence: setup.presence() }))
}

/// Waits until the account's journal has exactly these lines.
pub async fn expect_journal(cluster: &Cluster, account: &str, lines: &[&str]) -> testing::Result {
    let read =
        async || cluster.record::<Journal>(account).await.map(|journal| journal.unwrap_or_default().lines);
    if eventually("the journal matches", async || Ok(read().await? == lines)).await.is_err() {
        assert_eq!(read().await?, lines, "the journal of {account}");
    }
    Ok(())
}

/// Returns the sessions of an account.
pub async fn sessions(cluster: &Cluster, account: &str) -> testing::Result<Vec<SessionInfo>> {
    let (presence, account) = (presence(cluster), Account::new(account)?);
    Ok(cluster.db()?.run(|tx| presence.sessions(tx, &account)).await?)
}

pub fn presence(cluster: &Cluster) -> Presence {
    (0..2).find_map(|index| cluster.provider(index).ok()).unwrap().links().presence()
}

/// Logs in a player whose home is this provider.
pub async fn player_on(cluster: &Cluster, index: usize, prefix: &str) -> testing::Result<Player> {
    for number in 0.. {
        let player = cluster.player(&format!("{prefix}{number}")).await?;
        player.request(Town::WHO, Note::default()).await?;
        if cluster.provider_of(&player) == Some(index) {
            return Ok(player);
        }
        player.close().await;
    }
    unreachable!()
}
