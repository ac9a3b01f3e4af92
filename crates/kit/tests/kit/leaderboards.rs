//! Ranks against a sorted list, rankings of friends and guilds, and the removal of entries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::{Account, Db, DbExt, DbTx, Setup};
use linkstead::testing::{Cluster, ClusterBuilder, Player, Result, eventually, simulated};
use linkstead_kit::economy::{FixedCatalog, Ledger};
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::guilds::{GuildError, GuildRequests};
use linkstead_kit::leaderboards::*;
use linkstead_kit::mail::Mail;
use linkstead_kit::messages::*;
use linkstead_kit::privacy::{Privacy, PrivacyRequests};
use linkstead_kit::profiles::Profiles;
use linkstead_kit::{Action, Hooks, Kit, KitError};
use parking_lot::Mutex;
use serde_json::{Value, json};
use servers::Rng;
use tokio::task::JoinSet;

use crate::world::{GameError, account, empty, found, id, refused};

pub const BOARD: &str = "arena";
const REFUSED_SCORE: i64 = -666;

/// The handles of one provider.
#[derive(Clone)]
pub struct Host {
    pub db: Db,
    pub boards: Leaderboards,
    pub profiles: Profiles,
    pub mail: Mail,
    pub ledger: Ledger,
    pub privacy: Privacy,
}

impl Host {
    fn open(setup: &Setup) -> linkstead::Result<Self> {
        Ok(Self {
            db: setup.db()?,
            boards: Leaderboards::open(setup)?,
            profiles: Profiles::open(setup)?,
            mail: Mail::open(setup)?,
            ledger: Ledger::open(setup)?,
            privacy: Privacy::open(setup)?,
        })
    }

    pub async fn submit(&self, player: &str, score: i64) -> linkstead::Result<Submitted> {
        let player = Account::new(player).unwrap();
        let submit = self.db.transact(|tx| {
            self.profiles.create(tx, &player)?;
            self.boards.submit(tx, BOARD, &player, score)
        });
        submit.await
    }
}

impl Hooks for Host {
    fn action(&self, _: &mut DbTx, _: &Account, action: Action<'_>) -> linkstead::Result<()> {
        let is_refused = matches!(action, Action::SubmitScore { score: REFUSED_SCORE, .. });
        if is_refused { Err(GameError::Forbidden.into()) } else { Ok(()) }
    }
}

/// Two providers on which the top 10 ranks are exact, and an inbox holds two letters.
pub struct League {
    pub cluster: Cluster,
    hosts: Arc<Mutex<BTreeMap<u32, Host>>>,
}

impl League {
    pub async fn start(kit: impl Fn() -> Kit + Send + Sync + 'static) -> Result<Self> {
        Self::start_with(kit, 2).await
    }

    pub async fn start_with(kit: impl Fn() -> Kit + Send + Sync + 'static, entries_max: u32) -> Result<Self> {
        Self::launch(kit, entries_max, |builder| builder).await
    }

    /// Without dependent records, no top is cached.
    async fn uncached(kit: impl Fn() -> Kit + Send + Sync + 'static) -> Result<Self> {
        let storage = crate::older_storage::create().await?;
        Self::launch(kit, 2, |builder| builder.storage(storage)).await
    }

    async fn launch(
        kit: impl Fn() -> Kit + Send + Sync + 'static,
        entries_max: u32,
        choose: impl FnOnce(ClusterBuilder) -> ClusterBuilder,
    ) -> Result<Self> {
        let hosts = Arc::<Mutex<BTreeMap<_, _>>>::default();
        let started = hosts.clone();
        let game = move || {
            let hosts = started.clone();
            let kit =
                kit().mail().economy(|_| Ok(FixedCatalog::default().countable("gems"))).hooks(move |setup| {
                    Host::open(setup)
                        .inspect(|host| drop(hosts.lock().insert(setup.server_id().0, host.clone())))
                });
            linkstead::provider("game").with(kit)
        };
        let builder = choose(Cluster::builder(game))
            .providers(2)
            .set("game.kit.leaderboards.exact_ranks", 10)
            .set("game.kit.leaderboards.entries_max", entries_max)
            .set("game.kit.rates.rankings_per_minute", 1_000_000)
            .set("game.kit.mail.inbox_max", 2);
        Ok(Self { cluster: builder.start().await?, hosts })
    }

    pub fn host(&self, index: usize) -> Host {
        self.hosts.lock().values().nth(index % 2).unwrap().clone()
    }

    /// Submits the scores of the players `p0`, `p1` and so on at once, to the providers in turn from `first_host`.
    pub async fn submit_all(&self, first_host: usize, scores: impl IntoIterator<Item = i64>) {
        let mut tasks = JoinSet::new();
        for (number, score) in scores.into_iter().enumerate() {
            let host = self.host(first_host + number);
            tasks.spawn(async move { host.submit(&format!("p{number}"), score).await.unwrap() });
        }
        assert!(tasks.join_all().await.iter().all(|outcome| matches!(outcome, Submitted::Points(_))));
    }

    pub async fn call(&self, function: &str, mut arguments: Value) -> Result<Value> {
        arguments["board"] = BOARD.into();
        Ok(self.cluster.call_function(&format!("support.board.{function}"), arguments)?.await?)
    }
}

pub fn board() -> ReadBoard {
    ReadBoard::default().with_board(BOARD)
}

pub fn summary(standings: &Standings) -> String {
    let entries = standings.entries.iter().map(|it| format!("{}. {} {}", it.rank, it.account, it.points));
    entries.collect::<Vec<_>>().join(", ")
}

pub async fn top(player: &Player) -> Result<String> {
    Ok(summary(&player.request(BoardRequests::TOP, board()).await?))
}

pub fn around(neighbours: u32) -> ReadAround {
    ReadAround::default().with_board(BOARD).with_neighbours(neighbours)
}

/// Each score is replaced at the other provider. There are ties, crowded buckets and both ends of the range.
#[tokio::test]
async fn every_rank_is_within_its_stated_error() -> Result {
    let league =
        League::uncached(|| Kit::new().leaderboards([Board::new(BOARD).scoring(Scoring::Latest)])).await?;
    let mut random = Rng::new(7);
    let mut scores = Vec::new();
    for round in 0..2 {
        scores = vec![i64::MAX, i64::MIN];
        for (base, spread) in [(1 << 30, 1 << 21), (-3, 6), (-90_000, 9_000)].repeat(30) {
            scores.push(base + random.below(spread) as i64);
        }
        league.submit_all(round, scores.clone()).await;
    }
    let boards = league.host(0).boards;
    let mut all = Vec::new();
    let mut paging = Paging::default().with_count(7);
    while all.is_empty() || !paging.after.is_empty() {
        let page = boards.top(None, &board().with_page(paging.clone())).await?;
        assert!(page.entries[0].rank.abs_diff(all.len() as u64 + 1) <= page.rank_error);
        all.extend(page.entries);
        paging.after = page.next;
    }
    scores.sort();
    assert!(all.iter().map(|it| it.points).eq(scores.into_iter().rev()));
    let mut error_max = 0;
    for (index, player) in all.iter().enumerate() {
        let found = boards.around(&Account::new(&player.account)?, &around(2)).await?;
        let expected = index.saturating_sub(2)..all.len().min(index + 3);
        assert!(
            found.entries.iter().map(|it| &it.account).eq(all[expected.clone()].iter().map(|it| &it.account))
        );
        for (entry, index) in found.entries.iter().zip(expected) {
            assert!(entry.rank.abs_diff(index as u64 + 1) <= found.rank_error, "{index}: {found:?}");
        }
        assert!(index >= 10 || found.rank_error == 0);
        assert_eq!(found.total, 92);
        error_max = error_max.max(found.rank_error);
    }
    assert!((1..30).contains(&error_max), "{error_max}");
    Ok(())
}

/// Returns the ranks of all pages after a cursor.
async fn ranks_after(boards: &Leaderboards, cursor: &str) -> Result<Vec<u64>> {
    let mut ranks = Vec::new();
    let mut paging = Paging::default().with_count(4).with_after(cursor);
    while ranks.is_empty() || !paging.after.is_empty() {
        let page = boards.top(None, &board().with_page(paging.clone())).await?;
        assert_eq!(page.total, 40);
        ranks.extend(page.entries.iter().map(|it| it.rank));
        paging.after = page.next;
    }
    Ok(ranks)
}

#[simulated]
async fn pages_continue_the_ranks_of_tied_players() -> Result {
    let league = League::uncached(|| Kit::new().leaderboards([Board::new(BOARD)])).await?;
    league.submit_all(0, [[7; 30].as_slice(), &[3; 10]].concat()).await;
    let boards = league.host(0).boards;
    assert_eq!(ranks_after(&boards, "").await?, Vec::from_iter(1..=40));

    let first = boards.top(None, &board().with_page(Paging::default().with_count(12))).await?;
    let estimated = boards.around(&Account::new(&first.entries[11].account)?, &around(0)).await?;
    let rank = estimated.entries[0].rank;
    assert_eq!(ranks_after(&boards, &estimated.next).await?, Vec::from_iter(rank + 1..=rank + 28));
    Ok(())
}

/// The last player takes the lead between two pages.
#[simulated]
async fn page_of_a_group_repeats_no_player() -> Result {
    let league = League::start(|| Kit::new().leaderboards([Board::new(BOARD)])).await?;
    league.submit_all(0, [40, 30, 20, 10]).await;
    let host = league.host(0);
    let players = ["p0", "p1", "p2", "p3"].map(|name| Account::new(name).unwrap());
    let read = async |cursor: &str| {
        let request = board().with_page(Paging::default().with_count(2).with_after(cursor));
        host.db.transact(|tx| host.boards.among(tx, &players, &request)).await
    };
    let first = read("").await?;
    host.submit("p3", 50).await?;
    let rest = read(&first.next).await?;
    assert_eq!([summary(&first), summary(&rest), rest.next], ["1. p0 40, 2. p1 30", "4. p2 20", ""]);
    assert!(read("x").await.unwrap_err().is(KitError::InvalidCursor));
    Ok(())
}

#[simulated]
async fn board_applies_its_order_and_scoring() -> Result {
    for (rules, expected) in [
        (Board::new(BOARD), "1. b 9, 2. a 9"),
        (Board::new(BOARD).lowest_first(), "1. b 2, 2. a 5"),
        (Board::new(BOARD).scoring(Scoring::Sum), "1. a 14, 2. b 11"),
    ] {
        let league = League::start(move || Kit::new().leaderboards([rules.clone()])).await?;
        for (player, score) in [("a", 5), ("b", 9), ("a", 9), ("b", 2)] {
            league.host(0).submit(player, score).await?;
            league.cluster.advance(Duration::from_secs(1)).await?;
        }
        assert_eq!(summary(&league.host(1).boards.top(None, &board()).await?), expected);
    }
    Ok(())
}

#[simulated]
async fn friends_and_guild_have_their_own_ranks() -> Result {
    let league = League::start(|| Kit::new().friends().guilds().leaderboards([Board::new(BOARD)])).await?;
    league.submit_all(0, [20, 30, 10, 99]).await;
    let player = league.cluster.player("p0").await?;
    for name in ["p1", "unranked"] {
        let friend = league.cluster.player(name).await?;
        friend.request(FriendRequests::REQUEST, id(&player)).await?;
        player.request(FriendRequests::ACCEPT, id(&friend)).await?;
    }
    let first =
        player.request(BoardRequests::FRIENDS, board().with_page(Paging::default().with_count(1))).await?;
    let rest = player
        .request(BoardRequests::FRIENDS, board().with_page(Paging::default().with_after(&first.next)))
        .await?;
    assert_eq!([summary(&first), summary(&rest), rest.next], ["1. p1 30", "2. p0 20", ""]);

    refused(player.request(BoardRequests::GUILD, board()).await, GuildError::NotInGuild);
    let guild = found(&player, "Climbers", GuildAccess::Open).await?;
    league.cluster.player("p2").await?.request(GuildRequests::JOIN, guild).await?;
    assert_eq!(summary(&player.request(BoardRequests::GUILD, board()).await?), "1. p0 20, 2. p2 10");
    Ok(())
}

#[simulated]
async fn removed_entry_stays_out_until_restored() -> Result {
    let league = League::start(|| Kit::new().leaderboards([Board::new(BOARD)])).await?;
    league.submit_all(0, [999, 5]).await;
    let cheater = league.cluster.player("p0").await?;
    let entry = json!({ "account": "p0" });
    league.call("remove", entry.clone()).await?;
    assert_eq!(league.host(1).submit("p0", 1_000).await?, Submitted::Removed);
    assert_eq!(top(&cheater).await?, "1. p1 5");
    let own = cheater.request(BoardRequests::AROUND, around(1)).await?;
    assert_eq!((own.entries.len(), own.total), (0, 1));
    assert_eq!(league.call("show", json!({ "search_text": "p0" })).await?["removed"]["points"], 999);
    league.call("restore", entry.clone()).await?;
    assert_eq!(top(&cheater).await?, "1. p0 999, 2. p1 5");
    league.call("reset", entry).await?;
    league.host(1).submit("p0", 3).await?;
    assert_eq!(top(&cheater).await?, "1. p1 5, 2. p0 3");
    Ok(())
}

#[simulated]
async fn scores_are_exported_and_erased() -> Result {
    let league = League::start(|| Kit::new().leaderboards([Board::new(BOARD)])).await?;
    league.submit_all(0, [77, 5]).await;
    let player = league.cluster.player("p0").await?;
    let export: Value =
        serde_json::from_str(&player.request(PrivacyRequests::EXPORT_DATA, empty()).await?.json)?;
    assert_eq!(export["leaderboards"][0]["points"], 77);
    let Host { db, privacy, boards, .. } = league.host(1);
    let erased = account(&player);
    assert_eq!(boards.around(&erased, &around(0)).await?.total, 2);
    db.transact(|tx| privacy.erase_now(tx, &erased)).await?;
    eventually("the row is gone", async || Ok(summary(&boards.top(None, &board()).await?) == "1. p1 5"))
        .await?;
    league.cluster.advance(Duration::from_secs(1)).await?;
    assert_eq!(boards.around(&erased, &around(0)).await?.total, 1);
    assert_eq!(db.transact(|tx| boards.points(tx, BOARD, 0, &erased)).await?, None);
    assert!(
        db.transact(|tx| boards.submit(tx, BOARD, &erased, 1)).await.unwrap_err().is(KitError::NoSuchPlayer)
    );
    Ok(())
}

#[simulated]
async fn bad_request_or_score_gets_a_named_error() -> Result {
    let boards = || [BOARD, "second", "third"].map(|name| Board::new(name).scoring(Scoring::Sum));
    let league = League::start(move || Kit::new().leaderboards(boards())).await?;
    let player = league.cluster.player("p0").await?;
    refused(player.request(BoardRequests::TOP, empty()).await, BoardError::NoSuchBoard);
    refused(player.request(BoardRequests::TOP, board().with_season(1)).await, BoardError::NoSeasons);
    refused(player.request(BoardRequests::TOP, board().with_bracket(u32::MAX)).await, KitError::UnknownValue);
    let damaged = board().with_page(Paging::default().with_after("1.x"));
    refused(player.request(BoardRequests::TOP, damaged).await, KitError::InvalidCursor);
    refused(player.request(BoardRequests::AROUND, around(u32::MAX)).await, KitError::PageTooLarge);
    refused(player.request(BoardRequests::FRIENDS, board()).await, KitError::Disabled);

    let host = league.host(0);
    let submit = async |board, score| {
        host.db.transact(|tx| host.boards.submit(tx, board, &account(&player), score)).await
    };
    submit(BOARD, 1).await?;
    submit("second", 1).await?;
    assert!(submit("third", 1).await.unwrap_err().is(BoardError::TooManyEntries));
    assert!(submit(BOARD, i64::MAX).await.unwrap_err().is(BoardError::PointsOverflow));
    assert!(submit(BOARD, REFUSED_SCORE).await.unwrap_err().is(GameError::Forbidden));
    assert_eq!(submit(BOARD, 1).await?, Submitted::Points(2));
    Ok(())
}
