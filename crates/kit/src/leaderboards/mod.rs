//! Leaderboards that rank every player. A score writes only records of its player and of its provider.
//!
//! For a top list of members that are not players, see `linkstead::ranks`.

pub(crate) mod bans;
pub(crate) mod board;
mod histogram;
mod part;
pub(crate) mod records;
mod requests;
mod standings;
mod store;
mod support;
mod top;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;

use linkstead::prelude::*;
use serde_json::Value;

pub use self::board::{Board, Scoring};
use self::records::Entry;
pub use self::requests::BoardRequests;
pub(crate) use self::store::Store;
use crate::common::error::ensure;
use crate::common::now_ms;
use crate::hooks::Action;

/// One scan reads a whole bracket.
pub(crate) const BRACKET_SIZE_MAX: usize = 1_000;

/// The errors of the module `Leaderboards`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum BoardError {
    /// The game has no board of this name.
    NoSuchBoard = 1_127_001,
    /// This board has no seasons.
    NoSeasons = 1_127_002,
    /// The player has no entry on this board or in this season.
    NoEntry = 1_127_003,
    /// The player has entries on too many boards and seasons.
    TooManyEntries = 1_127_004,
    /// The points would not fit a signed 64-bit number.
    PointsOverflow = 1_127_005,
    /// Too many players are to be ranked against each other.
    TooManyPlayers = 1_127_006,
}

/// The outcome of a score. An ignored score is no error, so that it does not undo the result of a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Submitted {
    /// The player now has these points.
    Points(i64),
    /// No season of the board is open.
    Closed,
    /// The season has a fee or brackets, and the player has not joined it.
    NotJoined,
    /// The player's entry is [removed](Leaderboards::remove).
    Removed,
    /// The player is banned.
    Banned,
}

/// The schedules of the boards that start over.
pub(crate) trait BoardSeasons: Send + Sync {
    fn has(&self, board: &str) -> bool;
    fn latest_start(&self, tx: &DbTx, board: &str) -> Result<u64>;
    fn has_brackets(&self, tx: &mut DbTx, board: &str, season: u64) -> Result<bool>;
    /// Prepares the latest season for a score, or returns why the score is ignored.
    fn admit_score(&self, tx: &mut DbTx, board: &str, has_joined: bool) -> Result<Option<Submitted>>;
    /// Describes a board's stored seasons for operators, newest first.
    fn list<'a>(&'a self, board: &'a str) -> Pin<Box<dyn Future<Output = Result<Vec<Value>>> + Send + 'a>>;
}

/// Submits scores and reads ranks. A `season` is a start time in Unix milliseconds, or 0 for the latest season and for a
/// board without seasons. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::leaderboards::Leaderboards;
///
/// /// The game declares the board as `Board::new("laps").lowest_first()`.
/// fn finish_lap(boards: &Leaderboards, tx: &mut DbTx, player: &Account, lap_ms: i64) -> Result<()> {
///     boards.submit(tx, "laps", player, lap_ms)?;
///     Ok(())
/// }
/// ```
#[derive(Clone)]
pub struct Leaderboards {
    pub(crate) store: Store,
    pub(crate) boards: Arc<BTreeMap<String, Board>>,
    histograms: Arc<histogram::Cache>,
}

impl Leaderboards {
    /// Returns the handle. Fails without [`Kit::leaderboards`](crate::Kit::leaderboards).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let store = Store::open(setup)?;
            Ok(Self {
                boards: Arc::new(board::by_name(store.common.registry.declared())?),
                histograms: Arc::default(),
                store,
            })
        })
    }

    /// Applies a score to a player's points on a board, or in its open season.
    pub fn submit(&self, tx: &mut DbTx, board: &str, player: &Account, score: i64) -> Result<Submitted> {
        let rules = self.board(board)?;
        let fetched = self.store.scores.prefetch_mut(tx, std::slice::from_ref(player));
        let is_banned = self.store.common.is_banned(tx, player);
        self.store.profiles.require(tx, player)?;
        fetched?;
        if is_banned? {
            return Ok(Submitted::Banned);
        }

        let season = self.resolve(tx, board, 0)?;
        let old = self.store.entry(tx, player, board, season)?;
        if let Some(seasons) = self.seasons_of(board)?
            && let Some(refusal) = seasons.admit_score(tx, board, old.is_some())?
        {
            return Ok(refusal);
        }
        let mut entry = old.unwrap_or_else(|| Entry { board: board.to_owned(), season, ..Entry::default() });
        if entry.is_removed_by_ban {
            // The ban has just ended, and its review is still to come.
            entry = entry.with_ban(false);
            self.store.put(tx, player, &entry)?;
        }
        if entry.is_removed {
            return Ok(Submitted::Removed);
        }

        let points = rules.combine(entry.points, score)?;
        if entry.points.replace(points) != Some(points) {
            let entry = Entry { achieved_ms: now_ms(tx), is_lowest_first: rules.is_lowest_first, ..entry };
            self.store.put(tx, player, &entry)?;
        }
        self.store.common.action(tx, player, Action::SubmitScore { board, score, points })?;
        Ok(Submitted::Points(points))
    }

    /// Returns a player's points, or `None` if the player has no rank.
    pub fn points(&self, tx: &mut DbTx, board: &str, season: u64, player: &Account) -> Result<Option<i64>> {
        Ok(self.entry(tx, board, season, player)?.filter(Entry::is_ranked).and_then(|entry| entry.points))
    }

    /// Takes a player's entry out of all rankings and rewards. Further scores are ignored until the next season.
    pub fn remove(&self, tx: &mut DbTx, board: &str, season: u64, player: &Account) -> Result<()> {
        let entry = self.entry(tx, board, season, player)?.ok_or(BoardError::NoEntry)?;
        self.store.put(tx, player, &Entry { is_removed: true, is_removed_by_ban: false, ..entry })
    }

    /// Undoes [`remove`](Self::remove). A payout that has passed the entry is not repeated.
    pub fn restore(&self, tx: &mut DbTx, board: &str, season: u64, player: &Account) -> Result<()> {
        let entry = self.entry(tx, board, season, player)?.ok_or(BoardError::NoEntry)?;
        self.readmit(tx, player, entry)
    }

    /// Deletes a player's points, and accepts scores again after a removal. The player stays in the season.
    pub fn reset(&self, tx: &mut DbTx, board: &str, season: u64, player: &Account) -> Result<()> {
        let entry = self.entry(tx, board, season, player)?.ok_or(BoardError::NoEntry)?;
        self.readmit(tx, player, Entry { points: None, achieved_ms: 0, ..entry })
    }

    /// Stores an entry without a removal, other than that of a ban.
    fn readmit(&self, tx: &mut DbTx, player: &Account, entry: Entry) -> Result<()> {
        let is_banned = self.store.common.is_banned(tx, player)?;
        self.store.put(tx, player, &entry.with_ban(is_banned))
    }

    pub(crate) fn entry(
        &self,
        tx: &mut DbTx,
        board: &str,
        season: u64,
        player: &Account,
    ) -> Result<Option<Entry>> {
        let season = self.resolve(tx, board, season)?;
        self.store.entry(tx, player, board, season)
    }

    pub(crate) fn board(&self, name: &str) -> Result<&Board> {
        self.boards
            .get(name)
            .ok_or_else(|| linkstead::Error::detailed(&BoardError::NoSuchBoard, format_args!("{name:.64}")))
    }

    pub(crate) fn seasons_of(&self, board: &str) -> Result<Option<Arc<dyn BoardSeasons>>> {
        Ok(self.store.common.service::<dyn BoardSeasons>()?.filter(|seasons| seasons.has(board)))
    }

    /// Validates a board's name, and replaces the season 0 with the latest.
    fn resolve(&self, tx: &DbTx, board: &str, season: u64) -> Result<u64> {
        self.board(board)?;
        if let Some(seasons) = self.seasons_of(board)? {
            return if season == 0 { seasons.latest_start(tx, board) } else { Ok(season) };
        }
        ensure(season == 0, BoardError::NoSeasons).map(|()| 0)
    }

    /// Returns 1 for a season with brackets, and otherwise 0.
    fn first_bracket(&self, tx: &mut DbTx, board: &str, season: u64) -> Result<u32> {
        if let Some(seasons) = self.seasons_of(board)? {
            return seasons.has_brackets(tx, board, season).map(u32::from);
        }
        Ok(0)
    }
}
