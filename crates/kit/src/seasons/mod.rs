//! Seasons and tournaments: boards that start empty on a schedule, and pay rewards by mail. Scores and ranks go through
//! [`Leaderboards`](crate::leaderboards::Leaderboards). It pairs no opponents.

mod closer;
pub(crate) mod goods;
mod part;
mod records;
mod retention;
pub(crate) mod rules;
mod schedule;

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use linkstead::prelude::*;
use linkstead::scheduling::Timer;
use serde_json::{Value, json};

use self::closer::Closer;
use self::records::{Due, SeasonKey, SeasonRecord};
use self::rules::Rules;
pub use self::rules::Season;
use crate::common::error::{KitError, ensure, misconfigured};
use crate::common::{Common, now_ms};
use crate::economy::{self, Holder, Ledger};
use crate::hooks::Action;
pub use crate::hooks::types::SeasonEnd;
use crate::leaderboards::records::Entry;
use crate::leaderboards::{BoardError, BoardSeasons, Submitted};
use crate::mail::Mail;
use crate::messages::{BoardName, JoinSeason, SeasonInfo};

/// The seasons that an operator can choose from.
const LISTED_MAX: usize = 200;

/// The errors of the module `Seasons`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum SeasonError {
    /// This season has ended or has not begun.
    NotOpen = 1_127_101,
    /// The fee differs from the one in the request; read the season again.
    FeeChanged = 1_127_102,
}

/// Describes and joins seasons. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::seasons::Seasons;
///
/// fn is_cup_open(seasons: &Seasons, tx: &mut DbTx, player: &Account) -> Result<bool> {
///     Ok(seasons.latest(tx, "cup", player)?.is_open)
/// }
/// ```
#[derive(Clone)]
pub struct Seasons {
    rules: Arc<BTreeMap<String, Rules>>,
    closer: Arc<Closer>,
    timer: Timer<Due>,
    ledger: Option<Ledger>,
}

impl Seasons {
    /// Returns the handle. Fails without [`Kit::seasons`](crate::Kit::seasons).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let common = Common::open_for(setup, "seasons")?;
            let mail = Mail::open(setup)?;
            let mut rules = BTreeMap::new();
            for rules::Declared(board, season) in common.registry.declared() {
                let invalid =
                    |why| misconfigured("kit", format!("the seasons of {board:?} are invalid: {why}"));
                rules.insert(board.clone(), Rules::new(season, &common, &mail).map_err(invalid)?);
            }
            let closer = Arc::new(Closer::open(setup)?);
            Ok(Self {
                rules: Arc::new(rules),
                closer: closer.clone(),
                timer: closer.open_timer(setup)?,
                ledger: common.has("economy").then(|| Ledger::open(setup)).transpose()?,
            })
        })
    }

    /// Returns the season of a board that has started last, which may have ended.
    pub fn latest(&self, tx: &mut DbTx, board: &str, player: &Account) -> Result<SeasonInfo> {
        let window = self.rules(board)?.window(tx.now());
        let (_, record) = self.latest_record(tx, board)?;
        let entry = self.closer.store.entry(tx, player, board, window.start)?;
        Ok(SeasonInfo {
            season: window.start,
            ends_ms: record.ends_ms,
            is_open: record.is_open(now_ms(tx)),
            previous: window.previous,
            next: window.next,
            fee: record.fee.clone(),
            bracket_size: record.bracket_size,
            rewards: record.rewards.clone(),
            has_joined: entry.is_some(),
            bracket: entry.map_or(0, |entry| entry.bracket),
        })
    }

    /// Takes the fee and assigns a bracket. It changes nothing if the player has joined this season.
    pub fn join(&self, tx: &mut DbTx, player: &Account, request: &JoinSeason) -> Result<SeasonInfo> {
        let store = &self.closer.store;
        let board = &request.board;
        let season = request.season;
        let (key, record) = self.latest_record(tx, board)?;
        ensure(key.1 == season && record.is_open(now_ms(tx)), SeasonError::NotOpen)?;
        store.profiles.require(tx, player)?;
        if store.entry(tx, player, board, season)?.is_some() {
            return self.latest(tx, board, player);
        }
        ensure(record.fee == request.fee, SeasonError::FeeChanged)?;
        if !record.fee.is_empty() {
            let payment = economy::Entry::new("season", format!("{board}/{season}"));
            let payment =
                payment.transfer(&Holder::player(player), &Holder::sink("seasons"), record.fee.clone());
            self.ledger.as_ref().ok_or(KitError::Disabled)?.post(tx, &payment)?;
        }
        self.register_write(tx, &key, &record)?;
        let mut entry = Entry { board: board.clone(), season, ..Entry::default() };
        // Before the seats, so that no cache miss follows once this provider has that contended record.
        store.put(tx, player, &entry)?;
        if record.bracket_size > 0 {
            self.closer.seats.get_or_default(tx, &key)?.taken += 1;
            entry.bracket = self.closer.brackets(tx, &key, &record)?;
            store.put(tx, player, &entry)?;
        }
        store.common.action(tx, player, Action::JoinSeason { board, season })?;
        self.latest(tx, board, player)
    }

    fn describe(&self, tx: &mut DbTx, key: &SeasonKey, record: &SeasonRecord) -> Result<Value> {
        let state = match &record.payout {
            None if record.is_open(now_ms(tx)) => "running",
            None => "in_review",
            Some(payout) if payout.finished_ms == 0 => "paying",
            Some(_) => "done",
        };
        Ok(json!({
            "season": key.1,
            "ends_ms": record.ends_ms,
            "pays_ms": record.pays_ms,
            "state": state,
            "brackets": self.closer.brackets(tx, key, record)?,
            "prizes": record.payout.as_ref().map_or(0, |payout| payout.prizes),
        }))
    }

    fn rules(&self, board: &str) -> Result<&Rules> {
        Ok(self.rules.get(board).ok_or(BoardError::NoSeasons)?)
    }

    fn latest_record(&self, tx: &mut DbTx, board: &str) -> Result<(SeasonKey, Arc<SeasonRecord>)> {
        let rules = self.rules(board)?;
        let window = rules.window(tx.now());
        let key = (board.to_owned(), window.start);
        let stored = self.closer.seasons.get(tx, &key)?;
        Ok((key, stored.unwrap_or_else(|| Arc::new(rules.record(window)))))
    }

    /// Makes the payout wait for this transaction. A season's first write also stores it and sets its timer.
    fn register_write(&self, tx: &mut DbTx, key: &SeasonKey, record: &SeasonRecord) -> Result<()> {
        let server = self.closer.store.server;
        self.closer.writers.get_or_default(tx, &(key.clone(), server))?.writes += 1;
        if record.servers.is_empty() {
            let (board, season) = key.clone();
            self.timer.schedule_at(
                tx,
                UNIX_EPOCH + Duration::from_millis(record.pays_ms),
                Due { board, season },
            )?;
        }
        if !record.servers.contains(&server) {
            let mut record = record.clone();
            record.servers.push(server);
            self.closer.seasons.put(tx, key, record)?;
        }
        Ok(())
    }
}

impl BoardSeasons for Seasons {
    fn has(&self, board: &str) -> bool {
        self.rules.contains_key(board)
    }

    fn latest_start(&self, tx: &DbTx, board: &str) -> Result<u64> {
        Ok(self.rules(board)?.window(tx.now()).start)
    }

    fn has_brackets(&self, tx: &mut DbTx, board: &str, season: u64) -> Result<bool> {
        Ok(self.closer.seasons.get(tx, &(board.to_owned(), season))?.is_some_and(|it| it.bracket_size > 0))
    }

    fn admit_score(&self, tx: &mut DbTx, board: &str, has_joined: bool) -> Result<Option<Submitted>> {
        let (key, record) = self.latest_record(tx, board)?;
        if !record.is_open(now_ms(tx)) {
            return Ok(Some(Submitted::Closed));
        }
        if !has_joined && (record.bracket_size > 0 || !record.fee.is_empty()) {
            return Ok(Some(Submitted::NotJoined));
        }
        self.register_write(tx, &key, &record).map(|()| None)
    }

    fn list<'a>(&'a self, board: &'a str) -> Pin<Box<dyn Future<Output = Result<Vec<Value>>> + Send + 'a>> {
        Box::pin(async move {
            let seasons =
                self.closer.seasons.scan_prefix_reverse(&(board.to_owned(),), None, LISTED_MAX).await?;
            let keys: Vec<_> = seasons.iter().map(|(key, _)| key.clone()).collect();
            let describe = self.closer.store.common.db.transact(|tx| {
                self.closer.seats.prefetch(tx, &keys)?;
                seasons.iter().map(|(key, record)| self.describe(tx, key, record)).collect()
            });
            describe.await
        })
    }
}

/// The module `Seasons`.
pub struct SeasonRequests(pub(crate) Seasons);

#[module(id = 11271, name = "Seasons", choice = "hash_account", movable, errors(SeasonError))]
impl SeasonRequests {
    /// Returns the season of a board that has started last, which may have ended.
    #[handler]
    async fn latest(&self, tx: &mut Tx, request: BoardName) -> Result<SeasonInfo> {
        let player = tx.account().clone();
        self.0.latest(tx, &request.board, &player)
    }

    /// Pays a season's fee and joins it. It changes nothing if the player has joined already.
    #[handler]
    async fn join(&self, tx: &mut Tx, request: JoinSeason) -> Result<SeasonInfo> {
        let player = tx.account().clone();
        self.0.join(tx, &player, &request)
    }
}
