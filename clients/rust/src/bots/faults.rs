//! Bots in a cluster with faults. A failed request only ends a round; after the faults, every bot must be served
//! again, and its views must be current. It injects no fault itself.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::TypeId;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tokio_util::task::TaskTracker;

use super::run::{Rounds, Run};
use super::{Bot, Failure};
use crate::subscription::Subscription;
use crate::{Client, Error};

/// The wait after a failed round or login, and between two comparisons of a view.
const PAUSE: Duration = Duration::from_millis(250);
/// A round that lasts this long after the faults has hung.
const ROUND_MAX: Duration = Duration::from_secs(600);
/// One bot in this many subscribes to the views.
const BOTS_PER_SUBSCRIBER: u32 = 4;

/// The conditions of a run whose faults last for the plan's `seconds`. Its `grace` is the time for the recovery.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Faults {
    /// The views to follow throughout the run, with empty arguments, and their names.
    pub views: Vec<(TypeId, &'static str)>,
    stale_views: Arc<Mutex<BTreeSet<&'static str>>>,
    demanded_since: Arc<OnceLock<Instant>>,
}

impl Faults {
    /// From now on, a failed round fails its bot, in a run with a clone of these conditions.
    pub fn demand_service(&self) {
        self.demanded_since.get_or_init(Instant::now);
    }

    /// Returns the views of which a subscription has not become current after a run with a clone of these conditions.
    pub fn stale_views(&self) -> Vec<&'static str> {
        self.stale_views.lock().iter().copied().collect()
    }
}

pub(super) struct Recovery {
    faults: Faults,
    run: Arc<Run>,
    /// The bots that still play. Views are compared once there are none.
    playing: TaskTracker,
}

/// A bot, and its subscriptions in the order of [`Faults::views`].
struct Player {
    bot: Bot,
    views: Vec<Subscription<()>>,
}

impl Recovery {
    pub fn new(faults: Faults, run: Arc<Run>) -> Self {
        let playing = TaskTracker::new();
        playing.close();
        Self { faults, run, playing }
    }

    /// Runs one bot from its first login to its disconnect.
    pub async fn play(self: Arc<Self>, index: u32, starts: Instant, scenario: Arc<dyn Rounds>) {
        let playing = self.playing.token();
        sleep_until(starts).await;
        let mut player = None;
        let mut played = self.rounds(index, &mut player, &*scenario).await;

        drop(playing);
        self.playing.wait().await;
        if let (Ok(()), Some(player)) = (&played, &mut player) {
            played = self.check_views(player).await;
        }

        let Run { plan, tally, .. } = &*self.run;
        if let Err(failure) = played {
            tally.failed(&self.run.account(index).unwrap_or_else(|| plan.account(index)), &failure);
        }
        if let Some(Player { bot, .. }) = player {
            bot.leave().await;
        }
    }

    /// Plays until a round that began after the faults has succeeded.
    async fn rounds(
        &self,
        index: u32,
        player: &mut Option<Player>,
        scenario: &dyn Rounds,
    ) -> Result<(), Failure> {
        let mut give_up = None;
        loop {
            if Instant::now() >= self.run.ends {
                give_up.get_or_insert(Instant::now() + self.run.plan.grace);
            }

            let round = timeout_at(
                Instant::now().max(self.run.ends) + ROUND_MAX,
                self.round(index, player, scenario),
            );
            match round.await.map_err(|_| Failure::Overdue(ROUND_MAX))? {
                Ok(()) if give_up.is_some() => return Ok(()),
                Ok(()) => {}
                Err(failure) if is_wrong_result(&failure) => return Err(failure),
                Err(failure) if self.faults.demanded_since.get().is_some() => return Err(failure),
                Err(failure) if give_up.is_some_and(|at| Instant::now() >= at) => return Err(failure),
                Err(failure) => {
                    tracing::info!(target: "client", index, %failure, "a bot's round failed");
                    sleep(PAUSE).await;
                }
            }
        }
    }

    /// Logs in if necessary, and plays one round.
    async fn round(
        &self,
        index: u32,
        player: &mut Option<Player>,
        scenario: &dyn Rounds,
    ) -> Result<(), Failure> {
        let player = match player {
            Some(player) => player,
            None => {
                let bot = Bot::new(index, self.run.connect(index).await?, self.run.clone());
                player.insert(Player { views: self.subscribe(&bot), bot })
            }
        };
        self.reconnect_if_closed(player).await?;

        let began = Instant::now();
        let played = scenario.play(&mut player.bot).await;
        player.bot.round += 1;
        let counts_from = *self.faults.demanded_since.get().unwrap_or(&self.run.ends);
        let unserved = player.bot.unserved.take().filter(|_| began >= counts_from);
        played?;

        self.run.tally.rounds.fetch_add(1, Ordering::Relaxed);
        // Virtual time passes only while every task waits.
        sleep_until(began + Duration::from_millis(1)).await;
        unserved.map_or(Ok(()), Err)
    }

    async fn reconnect_if_closed(&self, player: &mut Player) -> Result<(), Failure> {
        if player.bot.client().closed().is_some() {
            player.bot.reconnect().await?;
            player.views = self.subscribe(&player.bot);
        }

        // The scenario itself may have replaced the client.
        if player.views.iter().any(|view| matches!(view.encoded(), Some(Err(Error::Closed(_))))) {
            player.views = self.subscribe(&player.bot);
        }
        Ok(())
    }

    fn subscribe(&self, bot: &Bot) -> Vec<Subscription<()>> {
        let views = self.faults.views.iter().filter(|_| bot.index.is_multiple_of(BOTS_PER_SUBSCRIBER));
        views.map(|(view, name)| Subscription::start(bot.client(), *view, name, Bytes::new())).collect()
    }

    /// Waits until each view has had the value that a request returns. Timers may still change it.
    async fn check_views(&self, player: &mut Player) -> Result<(), Failure> {
        // A round may end with a logout, which the subscriptions notice a moment later.
        if !player.views.is_empty() {
            sleep(PAUSE).await;
            self.reconnect_if_closed(player).await?;
        }

        let mut comparisons = JoinSet::new();
        for (kept, &(view, name)) in player.views.iter().zip(&self.faults.views) {
            let comparing = timeout(self.run.plan.grace, is_current(player.bot.client(), view, kept.clone()));
            comparisons.spawn(async move { comparing.await.err().map(|_| name) });
        }

        let stale = comparisons.join_all().await;
        self.faults.stale_views.lock().extend(stale.into_iter().flatten());
        Ok(())
    }
}

/// No fault explains these failures.
fn is_wrong_result(failure: &Failure) -> bool {
    matches!(
        failure,
        Failure::Check(_) | Failure::BadPush { .. } | Failure::Request { error: Error::BadReply { .. }, .. }
    )
}

/// Returns once `kept` is current. A view that has been refused has no value to compare.
async fn is_current(client: Client, view: TypeId, kept: Subscription<()>) {
    loop {
        // Not a new subscription, which would share a stale evaluation with the kept one.
        let fresh = client.call(view, &(), client.options().deadline).await;
        match (kept.encoded(), fresh) {
            (Some(Ok(kept)), Ok(fresh)) if kept == fresh => return,
            (Some(Err(error)), _) if error.game_code().is_some() => return,
            (Some(Err(Error::Refused { .. })), Err(Error::Refused { .. })) => return,
            _ => sleep(PAUSE * 8).await,
        }
    }
}
