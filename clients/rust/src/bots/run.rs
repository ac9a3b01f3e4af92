//! Starts the bots at their times, lets them play to the end, and sums up.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use net::Network;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::bots::faults::{Faults, Recovery};
use crate::bots::progress::Progress;
use crate::bots::tally::Tally;
use crate::bots::{Bot, Failure, Plan, Scenario, Summary};
use crate::{Client, MemoryStorage};

/// State shared by the bots of one run.
pub(crate) struct Run {
    pub plan: Plan,
    pub tally: Tally,
    pub ends: Instant,
    network: Network,
    /// By index, if the bots are guests.
    guests: Mutex<HashMap<u32, Guest>>,
}

#[derive(Default)]
struct Guest {
    storage: MemoryStorage,
    /// `None` until its first login.
    account: Option<String>,
}

/// [`Scenario`] as a trait object, so that a run is compiled once, in this crate.
pub(super) trait Rounds: Send + Sync {
    fn play<'a>(&'a self, bot: &'a mut Bot) -> Boxed<'a, Result<(), Failure>>;
}

impl<S: Scenario> Rounds for S {
    fn play<'a>(&'a self, bot: &'a mut Bot) -> Boxed<'a, Result<(), Failure>> {
        Box::pin(self.run(bot))
    }
}

pub(super) type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

impl Run {
    /// Returns a bot's account, or `None` for a guest that has not logged in yet.
    pub fn account(&self, index: u32) -> Option<String> {
        if self.plan.options.uses_credentials() {
            self.guests.lock().get(&index)?.account.clone()
        } else {
            Some(self.plan.account(index))
        }
    }

    /// Connects a bot; a login that succeeds is counted and timed.
    pub async fn connect(&self, index: u32) -> Result<Client, Failure> {
        let (mut options, returns) = (self.plan.options(index), self.tally.returns.clone());
        options.login.on_back = Some(Arc::new(move |resumed, away| returns.record(resumed, away)));
        if options.uses_credentials() {
            options = options.storage(self.guests.lock().entry(index).or_default().storage.clone());
        }
        let connected = Client::connect_over(self.network.clone(), options).await;
        match &connected {
            Ok(client) => {
                self.tally.logged_in();
                if let Some(guest) = self.guests.lock().get_mut(&index) {
                    guest.account = Some(client.latest_account());
                }
            }
            Err(error) => tracing::debug!(target: "client", index, %error, "bot failed to connect"),
        }
        connected.map_err(|error| Failure::Request { step: "connect", error })
    }
}

/// Runs bots over TCP on the current runtime. Ends by itself: at the latest the plan's `seconds` and `grace` after
/// it began.
pub async fn run(scenario: impl Scenario, plan: Plan) -> Summary {
    run_with(scenario, plan, None).await
}

/// As [`run`], under `faults` if there are any.
pub fn run_with(scenario: impl Scenario, plan: Plan, faults: Option<Faults>) -> Boxed<'static, Summary> {
    run_erased(Network::machine(), Arc::new(scenario), plan, faults)
}

/// As [`run`], over another network.
pub async fn run_over(network: Network, scenario: impl Scenario, plan: Plan) -> Summary {
    run_erased(network, Arc::new(scenario), plan, None).await
}

fn run_erased(
    network: Network,
    scenario: Arc<dyn Rounds>,
    plan: Plan,
    faults: Option<Faults>,
) -> Boxed<'static, Summary> {
    Box::pin(play_all(network, scenario, plan, faults))
}

async fn play_all(
    network: Network,
    scenario: Arc<dyn Rounds>,
    plan: Plan,
    faults: Option<Faults>,
) -> Summary {
    let started = Instant::now();
    let ends = started + std::time::Duration::from_secs(plan.seconds);
    let run =
        Arc::new(Run { tally: Tally::new(plan.failures_max), ends, network, plan, guests: Mutex::default() });
    let progress = Progress::start(&run);

    let mut bots = JoinSet::new();
    let faults = faults.map(|faults| Arc::new(Recovery::new(faults, run.clone())));
    for index in 0..run.plan.bots {
        let starts = started + run.plan.start(index);
        bots.spawn(match &faults {
            None => Box::pin(play(index, starts, run.clone(), scenario.clone())) as Boxed<'static, ()>,
            Some(faults) => Box::pin(faults.clone().play(index, starts, scenario.clone())),
        });
    }

    while let Some(played) = bots.join_next().await {
        if let Err(error) = played {
            // A scenario that panics has failed an assertion of its own.
            run.tally.failed("a bot", &Failure::Check(error.to_string()));
        }
    }
    drop(progress);
    Summary::new(run.plan.bots, started.elapsed(), &run.tally)
}

/// Runs one bot from connect to disconnect.
async fn play(index: u32, starts: Instant, run: Arc<Run>, scenario: Arc<dyn Rounds>) {
    // A bot that would start after the end still plays one round, because the plan includes it.
    sleep_until(starts).await;
    let mut bot = match run.connect(index).await {
        Ok(client) => Bot::new(index, client, run.clone()),
        Err(failure) => return run.tally.failed(&run.plan.account(index), &failure),
    };

    let give_up = run.ends.max(starts) + run.plan.grace;
    let rounds = async {
        loop {
            scenario.play(&mut bot).await?;
            run.tally.rounds.fetch_add(1, Ordering::Relaxed);
            bot.round += 1;
            if bot.is_over() {
                return Ok(());
            }
        }
    };

    let played = timeout_at(give_up, rounds).await.unwrap_or(Err(Failure::Overdue(run.plan.grace)));
    if let Err(failure) = played {
        run.tally.failed(bot.account(), &failure);
    }
    bot.leave().await;
}
