//! Scores, counters and energy that clients report, for a game without server code. The server limits their size and
//! their rate, and cannot verify them: a client can lie.

mod allowance;
#[cfg(feature = "counters")]
mod counters;
#[cfg(feature = "energy")]
mod energy;
mod part;
#[cfg(feature = "leaderboards")]
mod scores;
mod usage;

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::prelude::*;
use serde_json::{Value, json};

pub use self::allowance::Allowance;
#[cfg(feature = "counters")]
pub use self::counters::is_client_counter_name;
use self::usage::Usage;
use crate::common::error::{ensure, misconfigured};
use crate::common::part::Registry;
use crate::common::{Common, PlayerData, now_ms};
use crate::messages::{AddToCounter, BoardPoints, CounterTotal, EnergyLeft, SpendEnergy, SubmitScore};
use crate::profiles::Profiles;

// The kinds of reports. These texts are stored.
const SCORE: &str = "score";
const COUNTER: &str = "counter";
const ENERGY: &str = "energy";

/// Keeps a player's record small.
const ALLOWANCES_MAX: usize = 1_000;

/// The errors of the module `Unverified`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum UnverifiedError {
    /// The game does not let clients report to this board, counter or kind of energy.
    NotAllowed = 1_127_501,
    /// The score or amount is outside the range that the game allows.
    OutOfRange = 1_127_502,
    /// The player has sent all of today's requests of this kind; the day ends at midnight in UTC.
    DailyLimitReached = 1_127_503,
    /// No season of this board is open.
    SeasonClosed = 1_127_504,
    /// This season has a fee or brackets; join it first.
    SeasonNotJoined = 1_127_505,
    /// An operator has removed the player's entry from this board or season.
    EntryRemoved = 1_127_506,
}

/// A board, counter or kind of energy that is open to clients.
#[derive(Clone)]
struct Allowed {
    kind: &'static str,
    name: String,
    allowance: Allowance,
    /// Validates the name at the start.
    check_name: fn(&Registry, &str) -> Result<(), String>,
    /// Applies a score or an amount to the name, and returns the number for the reply.
    apply: fn(&Common, &mut DbTx, &Account, &str, i64) -> Result<i64>,
}

/// The module `Unverified`.
pub struct UnverifiedRequests {
    common: Arc<Common>,
    profiles: Profiles,
    usage: Table<Account, Usage>,
    /// By kind and name, such as `score/laps`.
    allowed: BTreeMap<String, Allowed>,
}

#[module(id = 11275, name = "Unverified", choice = "hash_account", movable, errors(UnverifiedError))]
impl UnverifiedRequests {
    /// Submits the player's score to a board, if the game allows that.
    #[handler(once = "request_id")]
    async fn submit_score(&self, tx: &mut Tx, request: SubmitScore) -> Result<BoardPoints> {
        let player = tx.account().clone();
        Ok(BoardPoints { points: self.report(tx, &player, SCORE, &request.board, request.score)? })
    }

    /// Adds to one of the player's counters, if the game allows that.
    #[handler(once = "request_id")]
    async fn add_to_counter(&self, tx: &mut Tx, request: AddToCounter) -> Result<CounterTotal> {
        let player = tx.account().clone();
        let total = self.report(tx, &player, COUNTER, &request.counter, request.amount.into())?;
        Ok(CounterTotal { total: total as u64 })
    }

    /// Spends the player's energy, if the game allows that.
    #[handler(once = "request_id")]
    async fn spend_energy(&self, tx: &mut Tx, request: SpendEnergy) -> Result<EnergyLeft> {
        let player = tx.account().clone();
        let amount = self.report(tx, &player, ENERGY, &request.id, request.amount.into())?;
        Ok(EnergyLeft { amount: amount as u32 })
    }
}

impl UnverifiedRequests {
    fn open(setup: &Setup) -> Result<Self> {
        let common = Common::open_for(setup, "unverified")?;

        let mut allowed = BTreeMap::new();
        for one in common.registry.declared::<Allowed>() {
            let Allowed { kind, name, allowance, check_name, .. } = one;
            let invalid = |why| misconfigured("kit", format!("the client {kind} {name:?} is invalid: {why}"));
            check_name(&common.registry, name).map_err(invalid)?;
            allowance.check(*kind == SCORE).map_err(|bad| invalid(bad.to_string()))?;

            let earlier = allowed.insert(format!("{kind}/{name}"), one.clone());
            ensure(earlier.is_none(), invalid("it has two allowances; remove one".to_owned()))?;
            ensure(
                allowed.len() <= ALLOWANCES_MAX,
                invalid("a game has at most 1,000 allowances".to_owned()),
            )?;
        }
        Ok(Self { common, profiles: Profiles::open(setup)?, usage: setup.table()?, allowed })
    }

    fn report(&self, tx: &mut DbTx, player: &Account, kind: &str, name: &str, value: i64) -> Result<i64> {
        let key = format!("{kind}/{name}");
        let not_allowed = || Error::detailed(&UnverifiedError::NotAllowed, format_args!("{key:.140}"));
        let Allowed { allowance, apply, .. } = self.allowed.get(&key).ok_or_else(not_allowed)?;
        ensure((allowance.min..=allowance.max).contains(&value), UnverifiedError::OutOfRange)?;

        // No `?` in between, so that the cache misses are fetched together.
        let fetched = self.usage.prefetch_mut(tx, std::slice::from_ref(player));
        let not_banned = self.common.require_not_banned(tx, player);
        self.profiles.require(tx, player)?;
        fetched?;
        not_banned?;

        let now_ms = now_ms(tx);
        self.usage.get_or_default(tx, player)?.take(&key, allowance, now_ms)?;
        apply(&self.common, tx, player, name, value)
    }
}

impl PlayerData for UnverifiedRequests {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(*self.usage.get(tx, account)?.unwrap_or_default()))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.usage.remove(tx, account)?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use linkstead::testing::{self, Cluster, simulated};
    use parking_lot::Mutex;

    use super::*;
    use crate::{Kit, KitError};

    /// A ban ends the session, so only a request that was in flight gets this far.
    #[simulated]
    async fn report_of_a_banned_player_is_refused() -> testing::Result {
        let opened = Arc::new(Mutex::new(None));
        let shared = opened.clone();
        let game = move || {
            let shared = shared.clone();
            let kit = Kit::new().allow(Allowed {
                kind: COUNTER,
                name: "stars".into(),
                allowance: Allowance::new(0..=1),
                check_name: |_, _| Ok(()),
                apply: |_, _, _, _, amount| Ok(amount),
            });
            let open =
                move |setup: &Setup| UnverifiedRequests::open(setup).map(|it| *shared.lock() = Some(it));
            linkstead::provider("game").with(kit).session_hooks(open)
        };
        let cluster = Cluster::builder(game).start().await?;
        let requests = opened.lock().take().unwrap();
        let ann = Account::new(cluster.player("ann").await?.account())?;
        let report = || requests.common.db.transact(|tx| requests.report(tx, &ann, COUNTER, "stars", 1));
        report().await?;

        cluster.call_function("player.ban", json!({ "account": "ann", "reason": "cheats" }))?.await?;
        assert!(report().await.unwrap_err().is(KitError::PlayerBanned));
        Ok(())
    }
}
