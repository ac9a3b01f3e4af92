//! The description of a ledger entry. It consists of moves, so it is always balanced.

use std::fmt;
use std::str::FromStr;

use linkstead::prelude::*;

use super::LedgerError;
use crate::messages::Goods;

const NAME_BYTES_MAX: usize = 160;

/// An account of the ledger. Its text form is the kind and a name of up to 160 bytes, such as `source:quests`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Holder(pub(super) String);

impl Holder {
    /// A player, who must have a profile.
    pub fn player(account: &Account) -> Self {
        Self(format!("player:{account}"))
    }

    /// A guild's treasury. The game decides who may use it, and empties it when the guild ends.
    pub fn guild(id: u64) -> Self {
        Self(format!("guild:{id}"))
    }

    /// Goods in transit, such as the stakes of a match. Names that begin with `trade/` belong to the kit.
    pub fn escrow(name: &str) -> Self {
        Self(format!("escrow:{name}"))
    }

    /// An origin of goods, such as `quests`. Its balances are negative.
    pub fn source(name: &str) -> Self {
        Self(format!("source:{name}"))
    }

    /// A destination that takes goods out of the game, such as `repairs`.
    pub fn sink(name: &str) -> Self {
        Self(format!("sink:{name}"))
    }

    pub(crate) fn kind(&self) -> &str {
        self.0.split_once(':').unwrap_or_default().0
    }

    /// Returns whether it is a source or a sink.
    pub(super) fn is_external(&self) -> bool {
        matches!(self.kind(), "source" | "sink")
    }

    pub(super) fn account(&self) -> Option<Account> {
        Account::new(self.0.strip_prefix("player:")?).ok()
    }

    pub(super) fn check(&self) -> Result<()> {
        let is_valid = match self.0.split_once(':').unwrap_or_default() {
            ("player", _) => self.account().is_some(),
            ("guild", id) => id.parse().is_ok_and(|id| Self::guild(id) == *self),
            ("escrow" | "source" | "sink", name) => {
                (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control)
            }
            _ => false,
        };
        let details = || format!("{:.200?} is not a holder such as player:ID or source:NAME", self.0);
        if is_valid { Ok(()) } else { Err(Error::detailed(&LedgerError::InvalidHolder, details())) }
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Holder {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let holder = Self(text.trim().to_owned());
        holder.check().map(|()| holder)
    }
}

impl Goods {
    /// An amount of an asset. From a source, each unit of a unique asset becomes a new item.
    pub fn new(asset: &str, amount: u64) -> Self {
        Self::default().with_asset(asset).with_amount(amount)
    }
}

/// Moves that take effect together and in order, for [`Ledger::post`](super::Ledger::post).
#[derive(Debug, Clone)]
#[must_use]
pub struct Entry {
    pub(super) reason: String,
    pub(super) reference: String,
    pub(super) moves: Vec<Move>,
}

#[derive(Debug, Clone)]
pub(super) struct Move {
    pub from: Holder,
    pub to: Holder,
    pub goods: Goods,
}

impl Entry {
    /// Creates an entry without moves. The reason and the reference have at most 64 characters each. Players see
    /// them and an erasure keeps them, so use labels and ids, and no personal text.
    pub fn new(reason: &str, reference: impl ToString) -> Self {
        Self { reason: reason.to_owned(), reference: reference.to_string(), moves: Vec::new() }
    }

    /// Adds a move for each of the goods.
    pub fn transfer(mut self, from: &Holder, to: &Holder, goods: impl IntoIterator<Item = Goods>) -> Self {
        self.moves.extend(goods.into_iter().map(|goods| Move { from: from.clone(), to: to.clone(), goods }));
        self
    }
}

/// The result of an entry.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Posted {
    /// The entry's id.
    pub entry: u64,
    /// The goods of all moves, in order. Each unique item is listed by itself, with its id and data.
    pub goods: Vec<Goods>,
}
