//! Every part of a game gets the same `Setup`, in any order of the builder's calls.

use std::sync::Arc;

use linkstead::arena::{Arena, Hooks};
use linkstead::authentication::{AuthRequest, Authenticator};
use linkstead::code;
use linkstead::players::{SessionHooks, SessionInfo};
use linkstead::prelude::*;
use linkstead::requests::Interceptor;
use linkstead::testing::{self, Cluster, eventually, simulated};

use crate::clusters::matches::Tally;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "member", id = 1, key = String)]
struct Member {
    #[prost(string, repeated, tag = "1")]
    seen_by: Vec<String>,
}

struct Part {
    db: Db,
    members: Table<String, Member>,
    arena: Arena<Tally>,
    presence: Presence,
}

impl Part {
    fn new(setup: &Setup) -> Result<Self> {
        assert!(setup.has_sessions());
        Ok(Self {
            db: setup.db()?,
            members: setup.table()?,
            arena: setup.arena()?,
            presence: setup.presence(),
        })
    }

    /// Uses each handle, and fails unless the account is a member.
    fn visit(&self, tx: &mut DbTx, account: &Account, part: &str) -> Result<()> {
        self.arena.current(tx, account.as_str())?;
        self.presence.is_online(tx, account)?;
        let member = self.members.get_mut(tx, &account.to_string())?;
        member.ok_or_else(|| Error::code(1, "not a member"))?.seen_by.push(part.to_owned());
        Ok(())
    }
}

impl Authenticator for Part {
    async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
        let account = request.account.expect("the test names an account");
        self.db.transact(|tx| self.visit(tx, &account, "authenticator")).await?;
        Ok(account)
    }
}

impl SessionHooks for Part {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        self.visit(tx, &session.account, "hooks")
    }
}

impl Interceptor for Part {}

#[module(id = 1)]
impl Part {}

const CALLS: [fn(Builder) -> Builder; 5] = [
    |game| game.authenticator_with(Part::new),
    |game| game.interceptor(Part::new),
    |game| game.module(Part::new),
    |game| game.sessions(Part::new),
    |game| game.matches::<Tally>(|setup| Part::new(setup).map(|_| Hooks::new())),
];

fn game(order: [usize; 5]) -> Builder {
    order.into_iter().fold(linkstead::provider("club"), |game, at| CALLS[at](game))
}

#[simulated]
async fn parts_get_every_handle_in_any_order() -> testing::Result {
    for order in [[0, 1, 2, 3, 4], [4, 3, 2, 1, 0]] {
        let cluster = Cluster::builder(move || game(order)).set("linkd.auth", "module").start().await?;
        cluster.put_record("ann", Member::default()).await?;
        let _ann = cluster.player("ann").await?;
        let member = cluster.record::<Member>("ann").await?.unwrap();
        assert_eq!(member.seen_by, ["authenticator", "hooks"]);
        assert!(cluster.player("bob").await.is_err_and(|error| error.code() == Some(&code::AUTH_REFUSED)));
    }
    Ok(())
}

#[simulated]
async fn failed_authenticator_fails_the_start() {
    let broken = || game([0, 1, 2, 3, 4]).authenticator_with::<Part>(|_| Err(Error::code(1, "no key file")));
    let error = Cluster::start(broken).await.err().unwrap().to_string();
    assert!(error.contains("authenticator: code 1: no key file"), "{error}");
}

/// Its handle refers back to the provider, which must not form a reference cycle.
#[simulated]
async fn authenticator_is_dropped_with_its_provider() -> testing::Result {
    struct Closed {
        _links: Links,
        _alive: Arc<()>,
    }

    impl Authenticator for Closed {
        async fn authenticate(&self, _: AuthRequest) -> Result<Account> {
            Err(Error::code(1, "closed"))
        }
    }

    let alive = Arc::new(());
    let watched = Arc::downgrade(&alive);
    let closed = move || {
        let alive = alive.clone();
        game([0, 1, 2, 3, 4]).authenticator_with(|setup| Ok(Closed { _links: setup.links(), _alive: alive }))
    };
    Cluster::start(closed).await?.stop().await?;
    eventually("the authenticator is dropped", async || Ok(watched.strong_count() == 0)).await
}
