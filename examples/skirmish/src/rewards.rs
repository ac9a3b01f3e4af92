//! Purses and the leaderboard of wins. The framework runs each hook exactly once per event or result, in a
//! transaction.

use std::collections::BTreeMap;

use linkstead::arena::{Arena, Hooks, Outcome};
use linkstead::named_services::Service;
use linkstead::prelude::*;
use linkstead::ranks::{Leaderboard, LeaderboardConfig, Scored};
use linkstead::transactions::Records;

use crate::messages::{Row, Summary};
use crate::rules::Skirmish;

/// Results that a rebuild reads at once.
const PAGE: usize = 500;
/// The key of the only [`Edition`].
const CURRENT: u32 = 0;

/// An account's coins, keyed by account name.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 301, key = String, durability = "sync")]
pub struct Purse {
    #[prost(uint64, tag = "1")]
    pub coins: u64,
}

/// The number of the leaderboard's current edition. Each rebuild starts an empty one.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "edition", id = 302, key = u32, durability = "sync")]
struct Edition {
    #[prost(uint64, tag = "1")]
    number: u64,
}

/// The latest edition that includes a win, keyed by match id. A match that ends during a rebuild is seen by both the
/// hook and the rebuild, and must count once.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "counted_win", id = 303, key = u64, durability = "sync")]
struct CountedWin {
    #[prost(uint64, tag = "1")]
    edition: u64,
}

/// Returns the hooks that pay coins and count wins, and offers the rebuild to operators.
pub(crate) fn hooks(setup: &Setup) -> Result<Hooks<Skirmish>> {
    let (purses, wins) = (setup.table::<_, Purse>()?, Wins::open(setup)?);
    let audited = wins.clone();
    setup.invariant("coins and wins match the results", async move |records| audited.audit(&records).await);

    let rebuilt = wins.clone();
    let service = Service::new().operable("rebuild", move |(): ()| {
        let wins = rebuilt.clone();
        async move { Ok(wins.rebuild(|_| ()).await?) }
    });
    // This fails only without a mesh, which a single provider does not need for anything else.
    let _ = setup.service("wins", service);
    Ok(Hooks::<Skirmish>::new()
        .on_event(move |tx, delivery| -> Result<()> {
            purses.get_or_default(tx, &delivery.event.account)?.coins += u64::from(delivery.event.coins);
            Ok(())
        })
        .on_result(move |tx, outcome| wins.count(tx, outcome)))
}

/// The leaderboard of wins.
#[derive(Clone)]
pub(crate) struct Wins {
    db: Db,
    arena: Arena<Skirmish>,
    board: Leaderboard<String>,
    editions: Table<u32, Edition>,
    counted: Table<u64, CountedWin>,
}

impl Wins {
    pub fn open(setup: &Setup) -> Result<Self> {
        let config = LeaderboardConfig { groups: 16, scores: true, ..LeaderboardConfig::default() };
        let (db, arena, board) = (setup.db()?, setup.arena()?, setup.leaderboard("wins", config)?);
        Ok(Self { db, arena, board, editions: setup.table()?, counted: setup.table()? })
    }

    /// Returns an account's wins.
    pub fn of(&self, tx: &mut DbTx, account: &String) -> Result<u64> {
        Ok(match self.current(tx)?.1.score(tx, account)? {
            Scored::Is(score) => score.points.unsigned_abs(),
            Scored::None | Scored::Beyond => 0,
        })
    }

    pub async fn top(&self, count: usize) -> Result<Vec<Row>> {
        let (_, board) = self.db.run(|tx| self.current(tx)).await?;
        let entries = board.top(count).await?.entries.into_iter();
        Ok(entries.map(|it| Row { account: it.member, wins: it.score.points.unsigned_abs() }).collect())
    }

    fn current(&self, tx: &mut DbTx) -> Result<(u64, Leaderboard<String>)> {
        let edition = self.editions.get(tx, &CURRENT)?.map_or(0, |it| it.number);
        Ok((edition, self.board.period(&format!("edition-{edition}"))?))
    }

    /// Adds a match's win to the current edition, unless it is there.
    fn count(&self, tx: &mut DbTx, outcome: &Outcome<Skirmish>) -> Result<()> {
        let winner = match &outcome.summary {
            Ok(summary) if !summary.winner.is_empty() => &summary.winner,
            _ => return Ok(()),
        };
        let (edition, board) = self.current(tx)?;
        if self.counted.get(tx, &outcome.match_id)?.is_none_or(|it| it.edition != edition) {
            self.counted.put(tx, &outcome.match_id, CountedWin { edition })?;
            let wins = self.of(tx, winner)? + 1;
            board.update(tx, winner, wins.cast_signed())?;
        }
        Ok(())
    }

    /// Fills a new edition from the stored results, while matches go on. Returns the number of results, which
    /// `progress` also gets after each page.
    pub async fn rebuild(&self, progress: impl Fn(usize)) -> Result<usize> {
        let start = |tx: &mut DbTx| self.editions.get_or_default(tx, &CURRENT).map(|it| it.number += 1);
        self.db.run(start).await?;
        let (mut after, mut total) = (0, 0);
        loop {
            let page = self.arena.results(after, PAGE).await?;
            let Some(last) = page.last() else { return Ok(total) };
            for outcome in &page {
                self.db.run(|tx| self.count(tx, outcome)).await?;
            }
            (after, total) = (last.match_id, total + page.len());
            progress(total);
        }
    }

    /// Compares every purse and the leaderboard with the stored results.
    async fn audit(&self, records: &Records) -> Result<()> {
        // A match pays while it runs, and only a summary has its totals.
        let mut has_all_summaries = self.arena.unsettled().await?.is_empty();
        let mut earned = BTreeMap::<String, Earnings>::new();
        let mut page = self.arena.results(0, PAGE).await?;
        while let Some(last) = page.last() {
            has_all_summaries &= page.iter().all(|outcome| outcome.summary.is_ok());
            page.iter().flat_map(|outcome| &outcome.summary).for_each(|summary| add(&mut earned, summary));
            page = self.arena.results(last.match_id, PAGE).await?;
        }

        for (account, _) in records.all::<Purse>().await? {
            earned.entry(account).or_default();
        }

        for (account, earned) in earned {
            let coins = records.get::<Purse>(account.clone()).await?.map_or(0, |purse| purse.coins);
            let wins = self.db.run(|tx| self.of(tx, &account)).await?;
            let is_paid = if has_all_summaries { coins == earned.coins } else { coins >= earned.coins };
            let text =
                format!("{account} has {coins} coins and {wins} wins, but the results show {earned:?}");
            records.check(is_paid && wins == earned.wins, text)?;
        }
        Ok(())
    }
}

/// An account's totals in the stored results.
#[derive(Debug, Default)]
struct Earnings {
    coins: u64,
    wins: u64,
}

fn add(earned: &mut BTreeMap<String, Earnings>, summary: &Summary) {
    for standing in summary.standings.iter().filter(|it| !it.computer) {
        let earned = earned.entry(standing.name.clone()).or_default();
        earned.coins += u64::from(standing.coins);
        earned.wins += u64::from(standing.name == summary.winner);
    }
}
