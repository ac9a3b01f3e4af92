//! Bots in a cluster with faults. A failed request only ends a round; after the faults, every bot must be served
//! again, and its views must be current. It injects no fault itself.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::TypeId;
use bytes::Bytes;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::run::{Rounds, Run};
use super::{Bot, Failure};
use crate::Client;
use crate::subscription::Subscription;

/// The wait after a failed round or login, and between two comparisons of a view.
const PAUSE: Duration = Duration::from_millis(250);
/// One bot in this many subscribes to the views.
const BOTS_PER_SUBSCRIBER: u32 = 4;

/// The conditions of a run whose faults last for the plan's `seconds`. Its `grace` is the time for the recovery.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Faults {
    /// The views to follow throughout the run, with empty arguments, and their names.
    pub views: Vec<(TypeId, &'static str)>,
}

pub(super) struct Recovery {
    faults: Faults,
    run: Arc<Run>,
}

/// A bot, and its subscriptions in the order of [`Faults::views`].
struct Player {
    bot: Bot,
    views: Vec<Subscription<()>>,
}

impl Recovery {
    pub fn new(faults: Faults, run: Arc<Run>) -> Self {
        Self { faults, run }
    }

    /// Runs one bot from its first login to its disconnect.
    pub async fn play(self: Arc<Self>, index: u32, starts: Instant, scenario: Arc<dyn Rounds>) {
        sleep_until(starts).await;
        let Run { plan, tally, ends, .. } = &*self.run;
        let mut player = None;
        let mut last_error = None;

        let rounds = async {
            loop {
                let is_last = Instant::now() >= *ends;
                match self.round(index, &mut player, &*scenario).await {
                    Ok(()) if is_last => return Ok(()),
                    Ok(()) => last_error = None,
                    Err(failure @ (Failure::Check(_) | Failure::BadPush { .. })) => return Err(failure),
                    Err(failure) => {
                        tracing::debug!(target: "client", index, %failure, "a bot's round failed");
                        last_error = Some(failure);
                        sleep(PAUSE).await;
                    }
                }
            }
        };
        let played = timeout_at(*ends + plan.grace, rounds).await;
        let mut played = played.unwrap_or_else(|_| Err(last_error.unwrap_or(Failure::Overdue(plan.grace))));

        if let (Ok(()), Some(player)) = (&played, &player) {
            played = self.check_views(player).await;
        }
        if let Err(failure) = played {
            tally.failed(&self.run.account(index).unwrap_or_else(|| plan.account(index)), &failure);
        }
        if let Some(Player { bot, .. }) = player {
            bot.leave().await;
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
        if player.bot.client().closed().is_some() {
            player.bot.reconnect().await?;
            player.views = self.subscribe(&player.bot);
        }

        let began = Instant::now();
        let played = scenario.play(&mut player.bot).await;
        player.bot.round += 1;
        let unserved = player.bot.unserved.take().filter(|_| began >= self.run.ends);
        played?;

        self.run.tally.rounds.fetch_add(1, Ordering::Relaxed);
        // Virtual time passes only while every task waits.
        sleep_until(began + Duration::from_millis(1)).await;
        unserved.map_or(Ok(()), Err)
    }

    fn subscribe(&self, bot: &Bot) -> Vec<Subscription<()>> {
        let views = self.faults.views.iter().filter(|_| bot.index.is_multiple_of(BOTS_PER_SUBSCRIBER));
        views.map(|(view, name)| Subscription::start(bot.client(), *view, name, Bytes::new())).collect()
    }

    /// Waits until each view has had the value of a new subscription. Other bots may still change it.
    async fn check_views(&self, player: &Player) -> Result<(), Failure> {
        let within = self.run.plan.grace;
        for (kept, (view, name)) in player.views.iter().zip(&self.faults.views) {
            let compared =
                timeout_at(Instant::now() + within, is_current(player.bot.client(), *view, name, kept));
            let stale = |_| format!("the view {name} is not current {within:?} after the bot's last round");
            compared.await.map_err(stale).map_err(Failure::Check)?;
        }
        Ok(())
    }
}

/// Returns once `kept` is current. A view that has ended, or that changes with the time alone, has no value to compare.
async fn is_current(client: Client, view: TypeId, name: &'static str, kept: &Subscription<()>) {
    let mut previous: Option<(Bytes, Option<Bytes>)> = None;
    loop {
        let mut fresh = Subscription::<()>::start(client.clone(), view, name, Bytes::new());
        let Ok(fresh) = fresh.next_encoded().await else { return };
        let Ok(kept) = kept.encoded().transpose() else { return };

        let follows_time = previous.is_some_and(|(before, was_kept)| before != fresh && was_kept == kept);
        if kept.as_ref() == Some(&fresh) || follows_time && kept.is_some() {
            return;
        }
        previous = Some((fresh, kept));
        sleep(PAUSE * 8).await;
    }
}
