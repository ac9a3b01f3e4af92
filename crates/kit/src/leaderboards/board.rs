//! The declaration of a board.

use std::collections::BTreeMap;

use linkstead::prelude::*;

use super::BoardError;
use crate::common::error::{ensure, misconfigured};

/// Leaves room for a season's id in the reference of a ledger entry.
const NAME_BYTES_MAX: usize = 48;
const BOARDS_MAX: usize = 1_000;

/// A leaderboard, for [`Kit::leaderboards`](crate::Kit::leaderboards): `Board::new("laps").lowest_first()`.
#[derive(Debug, Clone)]
#[must_use]
pub struct Board {
    pub(crate) name: String,
    pub(crate) is_lowest_first: bool,
    scoring: Scoring,
}

/// How a submitted score changes a player's points.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scoring {
    /// The better one stays.
    Best,
    /// It replaces them, as for a rating.
    Latest,
    /// It is added, and may be negative.
    Sum,
}

impl Board {
    /// Creates a board of each player's highest score. The name is stored, and has 1 to 48 ASCII letters, digits, `_`,
    /// `-` and `.`.
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), is_lowest_first: false, scoring: Scoring::Best }
    }

    /// Ranks fewer points higher. Never change this for a board that has entries.
    pub fn lowest_first(mut self) -> Self {
        self.is_lowest_first = true;
        self
    }

    /// Replaces [`Scoring::Best`].
    pub fn scoring(mut self, scoring: Scoring) -> Self {
        self.scoring = scoring;
        self
    }

    /// Validates the board, as a provider's start does.
    ///
    /// # Errors
    ///
    /// Returns the rule that its name breaks.
    pub fn check(&self) -> Result<(), String> {
        let name = &self.name;
        let is_plain = name.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-.".contains(&it));
        if is_plain && (1..=NAME_BYTES_MAX).contains(&name.len()) {
            return Ok(());
        }
        Err(format!("the board {name:?} needs a name of 1 to 48 ASCII letters, digits, `_`, `-` and `.`"))
    }

    /// The protection of stored data stores this text, so it must never change.
    pub(crate) fn order(&self) -> &'static str {
        if self.is_lowest_first { "lowest first" } else { "highest first" }
    }

    pub(super) fn combine(&self, points: Option<i64>, score: i64) -> Result<i64> {
        let Some(points) = points else { return Ok(score) };
        Ok(match self.scoring {
            Scoring::Best if self.is_lowest_first => points.min(score),
            Scoring::Best => points.max(score),
            Scoring::Latest => score,
            Scoring::Sum => points.checked_add(score).ok_or(BoardError::PointsOverflow)?,
        })
    }
}

/// Validates the boards of a game.
pub(super) fn by_name<'a>(declared: impl Iterator<Item = &'a Board>) -> Result<BTreeMap<String, Board>> {
    let mut boards = BTreeMap::new();
    for board in declared {
        let name = &board.name;
        let invalid = |why| misconfigured("kit", format!("the board {name:?} {why}"));
        board.check().map_err(|why| misconfigured("kit", why))?;
        ensure(boards.insert(name.clone(), board.clone()).is_none(), invalid("is declared twice"))?;
        ensure(boards.len() <= BOARDS_MAX, invalid("exceeds the limit of 1,000 boards"))?;
    }
    Ok(boards)
}
