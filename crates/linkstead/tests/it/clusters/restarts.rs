//! Providers and gateways stop or are drained while players send requests.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use linkstead::client::{Error, Event};
use linkstead::players::{LogoutReason, SessionHooks, SessionInfo};
use linkstead::testing::{self, Cluster, Player, eventually, simulated};
use linkstead::transactions::{DbTx, Record, Table};
use linkstead::{Builder, Cx, Result, Tx, code, module};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "tally", id = 1, key = String, durability = "grouped")]
struct Tally {
    #[prost(uint64, tag = "1")]
    next: u64,
    /// Messages that arrived out of order or twice.
    #[prost(uint64, tag = "2")]
    disordered: u64,
    #[prost(uint64, tag = "3")]
    logouts: u64,
    /// The server id of the provider that replied.
    #[prost(uint32, tag = "4")]
    server: u32,
}

fn step(next: u64) -> Tally {
    Tally { next, ..Tally::default() }
}

struct Counter(Table<String, Tally>);

impl Counter {
    fn count(&self, tx: &mut DbTx, account: &String, number: u64) -> Result<Tally> {
        let tally = self.0.get_or_default(tx, account)?;
        tally.disordered += u64::from(tally.next != number);
        tally.next = number + 1;
        Ok(tally.clone())
    }
}

#[module(id = 30, choice = "hash_account", movable)]
impl Counter {
    #[handler]
    async fn step(&self, tx: &mut Tx, request: Tally) -> Result<Tally> {
        let account = tx.account().to_string();
        self.count(tx, &account, request.next)
    }

    #[handler]
    async fn locate(&self, cx: &Cx, _: Tally) -> Result<Tally> {
        Ok(Tally { server: cx.server_id().0, ..Tally::default() })
    }
}

/// Its one-way messages are slow, so that a move which did not wait for them would reorder them.
struct Slow(linkstead::transactions::Db, Counter);

#[module(id = 31, choice = "hash_account", movable)]
impl Slow {
    #[handler(notify)]
    async fn step(&self, cx: &Cx, request: Tally) -> Result<()> {
        // Sleep: the handler's duration is the point.
        tokio::time::sleep(Duration::from_millis(10)).await;
        self.0.run(|tx| self.1.count(tx, &cx.account().to_string(), request.next).map(drop)).await
    }
}

struct Room;

#[module(id = 32, choice = "hash_account")]
impl Room {
    #[handler]
    async fn locate(&self, cx: &Cx, _: Tally) -> Result<Tally> {
        Ok(Tally { server: cx.server_id().0, ..Tally::default() })
    }
}

impl SessionHooks for Counter {
    fn logout(&self, tx: &mut DbTx, session: &SessionInfo, _: LogoutReason) -> Result<()> {
        self.0.get_or_default(tx, &session.account.to_string())?.logouts += 1;
        Ok(())
    }
}

fn movable() -> Builder {
    linkstead::provider("counter")
        .module(|setup| Ok(Counter(setup.table()?)))
        .module(|setup| Ok(Slow(setup.db()?, Counter(setup.table()?))))
}

fn with_sessions() -> Builder {
    movable().sessions(|setup| Ok(Counter(setup.table()?)))
}

fn with_room() -> Builder {
    movable().module(|_| Ok(Room))
}

async fn players(cluster: &Cluster, resumable: bool) -> testing::Result<Vec<Player>> {
    let mut players = Vec::new();
    for number in 0..8 {
        let options = cluster.options(&format!("player-{number}"));
        players.push(cluster.player_with(if resumable { options.resumable() } else { options }).await?);
    }
    Ok(players)
}

/// Sends numbered one-way messages and requests until `is_over`, and checks that each ran once and in order.
async fn play(player: &Player, is_over: &AtomicBool) -> testing::Result {
    for first in (0..).step_by(3) {
        let is_last = is_over.load(Ordering::SeqCst);
        player.notify(Slow::STEP, step(first))?;
        player.notify(Slow::STEP, step(first + 1))?;
        assert_eq!(
            player.request(Counter::STEP, step(first + 2)).await?,
            step(first + 3),
            "{}",
            player.account()
        );
        if is_last {
            break;
        }
    }
    Ok(())
}

/// Runs `fault` while all players play.
async fn under_traffic(players: &[Player], fault: impl Future<Output = testing::Result>) -> testing::Result {
    let is_over = AtomicBool::new(false);
    let mut playing: Vec<_> = players.iter().map(|player| Box::pin(play(player, &is_over))).collect();
    let all = std::future::poll_fn(|task| {
        playing.retain_mut(|player| player.as_mut().poll(task).map(|played| played.unwrap()).is_pending());
        if playing.is_empty() { std::task::Poll::Ready(()) } else { std::task::Poll::Pending }
    });
    let fault = async {
        let ended = fault.await;
        is_over.store(true, Ordering::SeqCst);
        ended
    };
    tokio::join!(all, fault).1
}

/// Closes a player, and returns its events before the close.
async fn events(player: &Player) -> Vec<Event> {
    player.close().await;
    let mut events = Vec::new();
    while let Some(event) = player.events().next().await.filter(|event| !matches!(event, Event::Closed(_))) {
        events.push(event);
    }
    events
}

/// Holds: G-01.
#[tokio::test]
async fn players_do_not_notice_provider_restarts() -> testing::Result {
    for game in [movable, with_sessions] {
        let mut cluster = Cluster::builder(game).providers(2).linkds(2).start().await?;
        let players = players(&cluster, false).await?;
        let restart = async {
            for index in [0, 1, 0] {
                cluster.restart_provider(index).await?;
            }
            Ok(())
        };
        under_traffic(&players, restart).await?;
        for player in &players {
            assert_eq!(events(player).await, []);
        }
    }
    Ok(())
}

#[simulated]
async fn drain_moves_only_movable_modules_and_a_stop_the_rest() -> testing::Result {
    let mut cluster = Cluster::builder(with_room).providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    let first = ann.request(Room::LOCATE, step(0)).await?.server;
    let (index, other) = (first as usize - 1, 3 - first);
    cluster.provider(index)?.reader().set_disabled(true, testing::PATIENCE).await;
    assert_eq!(ann.request(Counter::LOCATE, step(0)).await?.server, first, "a plain drain moves nothing");

    (0..20).try_for_each(|number| ann.notify(Slow::STEP, step(number)))?;
    ann.request(Room::LOCATE, step(0)).await?;
    (20..40).try_for_each(|number| ann.notify(Slow::STEP, step(number)))?;
    cluster.move_sessions(index).await?;
    assert_eq!(ann.request(Counter::STEP, step(40)).await?, step(41));
    assert_eq!(ann.request(Counter::LOCATE, step(0)).await?.server, other);
    assert_eq!(ann.request(Room::LOCATE, step(0)).await?.server, first);

    cluster.stop_provider(index).await?;
    assert_eq!(ann.request(Room::LOCATE, step(0)).await?.server, other);
    let events = events(&ann).await;
    assert!(
        matches!(&events[..], [Event::Report(it)] if it.code() == Some(&code::PROVIDER_BROKEN)),
        "{events:?}"
    );
    Ok(())
}

#[simulated]
async fn drained_provider_releases_its_records() -> testing::Result {
    let cluster = Cluster::builder(movable).providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    ann.request(Counter::STEP, step(0)).await?;
    let index = cluster.provider_of(&ann).unwrap();
    let records =
        || Ok::<_, testing::Failure>(cluster.provider(index)?.status()["records"]["records"].clone());
    assert_ne!(records()?, 0);
    cluster.move_sessions(index).await?;
    eventually("the cache is empty", async || Ok(records()? == 0)).await?;
    assert_eq!(ann.request(Counter::STEP, step(1)).await?, step(2));
    Ok(())
}

/// Holds: G-01, G-20.
#[simulated]
async fn resumable_players_leave_a_draining_gateway() -> testing::Result {
    let cluster = Cluster::builder(with_sessions).providers(2).linkds(2).start().await?;
    let players = players(&cluster, true).await?;
    let drained = players[0].addr();
    under_traffic(&players, cluster.drain_linkd_of(&players[0])).await?;
    assert!(players.iter().all(|player| player.addr().is_some() && player.addr() != drained));
    for player in &players {
        assert!(events(player).await.iter().all(|event| matches!(event, Event::Resumed { .. })));
    }
    Ok(())
}

/// Holds: G-14, G-19.
#[simulated]
async fn other_players_get_their_replies_before_the_close() -> testing::Result {
    let cluster = Cluster::builder(movable).linkds(2).start().await?;
    let ann = cluster.player("ann").await?;
    (0..30).try_for_each(|number| ann.notify(Slow::STEP, step(number)))?;
    let drain = async {
        let in_flight = async || Ok(cluster.provider(0)?.status()["counts"]["requests"] == 31);
        eventually("the provider has the request", in_flight).await?;
        cluster.drain_linkd_of(&ann).await
    };
    let (reply, drained) = tokio::join!(ann.request(Counter::STEP, step(30)), drain);
    assert_eq!(reply?, step(31));
    drained?;
    let linkstead::client::Cause::Reported(report) = ann.expect_closed().await? else { panic!("no report") };
    assert_eq!(report.code(), Some(&code::SHUTTING_DOWN));
    assert!(matches!(ann.request(Counter::STEP, step(31)).await, Err(Error::Closed(_))));
    Ok(())
}
