//! Shows and sets a player's streaks for operators. It changes no claim, so no reward is paid twice or taken back.

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::rows::{QuestRow, position};
use super::{QuestError, Quests};
use crate::common::account;
use crate::common::error::{KitError, ensure};
use crate::counters::records::{Period, Streak, Tally};

pub(super) struct StreakSupport(pub Quests);

#[derive(Deserialize, JsonSchema)]
struct ShowStreak {
    /// The player's account ID.
    account: String,
    /// The id of a quest with a `step`.
    quest: String,
}

#[derive(Deserialize, JsonSchema)]
struct SetStreak {
    /// The player's account ID.
    account: String,
    /// The id of a quest with a `step`.
    quest: String,
    /// The consecutive steps. If the player has not made the current step, it adds one to them.
    streak: u32,
    /// The longest streak of the period, which keeps a quest finished. By default it only rises to the new streak.
    best: Option<u32>,
    /// All steps of the period, which a quest without `streak` counts. By default they stay.
    steps: Option<u32>,
}

/// A player's progress in a quest with steps, and the place where it is stored.
struct Found {
    counter: String,
    period: Period,
    streak: Streak,
}

#[module(id = 11283, name = "StreakSupport", movable)]
impl StreakSupport {
    /// Shows a player's current and best streak in a quest, and the number of steps.
    #[gm_function(id = "support.streak.show", risk = "read")]
    async fn show(&self, tx: &mut Tx, show: ShowStreak) -> Result<Value> {
        Ok(json!(self.find(tx, &account(&show.account)?, &show.quest)?.streak))
    }

    /// Sets a player's streak in a quest, and in the others that have the same counter, step and start.
    #[gm_function(id = "support.streak.set", risk = "write")]
    async fn set(&self, tx: &mut Tx, set: SetStreak) -> Result<Value> {
        let player = account(&set.account)?;
        let Found { counter, period, streak: before } = self.find(tx, &player, &set.quest)?;

        let streak = u64::from(set.streak);
        let best = set.best.map_or(before.best.max(streak), u64::from);
        ensure(best >= streak, Error::detailed(&KitError::UnknownValue, "best must be at least the streak"))?;

        let after = Streak { streak, best, steps: set.steps.map_or(before.steps, u64::from), ..before };
        self.0.counters.set_streak(tx, &player, &counter, &period, after)?;
        Ok(json!({ "before": before, "after": after }))
    }
}

impl StreakSupport {
    /// Ignores the quest's audience, which could expose the player to an experiment.
    fn find(&self, tx: &mut DbTx, player: &Account, id: &str) -> Result<Found> {
        let snapshot = self.0.snapshot(tx, player)?;
        let refusal = |why: &str| Error::detailed(&QuestError::NoSuchQuest, format_args!("{id:.64}: {why}"));
        let rows = snapshot.data.rows::<QuestRow>();
        let at = position(rows, id).ok_or_else(|| refusal("the table quests has no such row"))?;
        let own = snapshot.moment.periods[at].as_ref().ok_or_else(|| refusal("it is not running"))?;
        let step = own.step.as_ref().ok_or_else(|| refusal("it has no step; use support.counter.set"))?;

        // The shared period keeps the tally until the last of its quests has ended.
        let counter = rows[at].counter.clone();
        let periods = snapshot.moment.periods_of(&counter);
        let period = periods.iter().find(|shared| shared.key() == own.key()).unwrap_or(own).clone();
        let tally = match snapshot.counters.position(&counter) {
            Ok(at) => {
                self.0.counters.tally(tx, &snapshot.data, &snapshot.counters.counters[at], own, periods)?
            }
            Err(_) => Tally::default(),
        };
        Ok(Found { counter, period, streak: tally.as_streak(step) })
    }
}
