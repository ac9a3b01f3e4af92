//! A running test cluster: its players, records and clock.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use crate::Services;
use base::Account;
use client::Options;
use client::bots::{Plan, Summary};
use game_program::bots::{self, Scenarios};
use node::task::boxed;
use tables::{Backend, Db, Durability, Record, Table};
use tokio::runtime::Runtime;
use tokio::sync::watch;

use super::{ClusterBuilder, Failure, Player, Result, eventually};
use crate::LOG_TARGET;
use crate::cluster::Provider;
use crate::cluster::config::ClusterConfig;
use crate::cluster::{Placement, ProviderPlan, Topology};
use engine::Builder;
use engine::embedding::Running;
use engine::launch::Factory;
use engine::launch::GameInputs;
use engine::launch::Parts;

/// A cluster for one test. Providers are numbered from 0. Dropping it kills all nodes.
pub struct Cluster {
    game: Factory,
    pub(super) inputs: GameInputs,
    bots: Scenarios,
    pub(super) storage: Arc<dyn Backend>,
    pub(super) paused: watch::Sender<bool>,
    /// `None` for a provider that is not running.
    pub(super) providers: Vec<Option<Provider>>,
    topology: Topology,
    background: Background,
}

/// The runtime of the services. A simulation has none of its own.
struct Background(Option<Runtime>, tokio::runtime::Handle);

impl Background {
    fn start(is_simulated: bool) -> Result<Self> {
        if is_simulated {
            return Ok(Self(None, tokio::runtime::Handle::current()));
        }

        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).thread_name("test-services").enable_all().build()?;
        let handle = runtime.handle().clone();
        Ok(Self(Some(runtime), handle))
    }
}

impl Drop for Background {
    /// A runtime cannot be dropped inside another one.
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

impl Cluster {
    /// Starts a cluster with one provider and the default settings. `game` builds the provider, again for each
    /// restart.
    ///
    /// # Errors
    ///
    /// Fails if a module fails to build.
    pub async fn start(game: impl Fn() -> Builder + Send + Sync + 'static) -> Result<Self> {
        Self::builder(game).start().await
    }

    /// Returns a builder, for more providers or other settings.
    pub fn builder(game: impl Fn() -> Builder + Send + Sync + 'static) -> ClusterBuilder {
        ClusterBuilder::new(game)
    }

    pub(super) async fn launch(
        game: Factory,
        first: Builder,
        config: ClusterConfig,
        count: usize,
        storage: Arc<dyn Backend>,
    ) -> Result<Self> {
        let background = Background::start(config.services.simulation.is_some())?;
        let services = background.1.spawn(Services::start(config.services)).await??;
        let paused = watch::Sender::new(false);
        let topology = Topology {
            services: Arc::new(services),
            providers: ProviderPlan { storage: Some(storage.clone()), ..config.providers },
            placement: Placement::Killable { background: background.1.clone(), paused: paused.subscribe() },
        };

        let mut cluster = Self {
            game,
            inputs: first.game.clone(),
            bots: first.program.bots.clone(),
            storage,
            paused,
            providers: Vec::new(),
            topology,
            background,
        };
        let mut first = Some(first);
        for index in 0..count {
            let host = cluster.host(index, first.take()).await?;
            cluster.providers.push(Some(host));
        }
        cluster.settle().await?;
        Ok(cluster)
    }

    /// Returns the start of a provider, which does not borrow the cluster.
    pub(super) fn host(
        &self,
        index: usize,
        game: Option<Builder>,
    ) -> impl Future<Output = Result<Provider>> + use<> {
        let mut game = game.unwrap_or_else(|| self.game());
        // A restart may bring a version of the game with further settings.
        let own = std::mem::replace(&mut game.game, self.inputs.clone());
        game.game.settings.fill_from(own.settings);
        game.game.storage = own.storage;

        let topology = self.topology.clone();
        async move { Ok(topology.start_provider(game, u16::try_from(index)?).await?) }
    }

    pub(super) fn game(&self) -> Builder {
        (self.game)()
    }

    /// Waits until every running provider serves and is connected to all others.
    pub(super) async fn settle(&self) -> Result {
        for host in self.running() {
            host.ready().await?;
        }

        let is_connected = |host: &Provider| self.missing_peers(&host.running).is_none();
        eventually("the providers are connected", async || Ok(self.running().all(is_connected))).await?;
        self.settle_matches().await
    }

    /// Describes the other providers that one is not connected to, if there are any.
    pub(super) fn missing_peers(&self, provider: &Running) -> Option<String> {
        let others = self.running().count().saturating_sub(1);
        let online = provider.nodes().list().iter().filter(|node| node.state == mesh::State::Online).count();
        (online != others).then(|| format!("it is connected to {online} providers, and {others} others run"))
    }

    pub(super) fn running(&self) -> impl Iterator<Item = &Provider> {
        self.providers.iter().flatten()
    }

    /// Logs a player in. The game's own login, if it has one, is a request like any other.
    ///
    /// # Errors
    ///
    /// Fails if the gateway refuses the login.
    pub async fn player(&self, account: &str) -> Result<Player, client::Error> {
        self.player_with(self.options(account)).await
    }

    /// Like [`player`](Self::player), with other [`options`](Self::options), such as a token.
    ///
    /// # Errors
    ///
    /// Fails if the gateway refuses the login.
    pub async fn player_with(&self, options: Options) -> Result<Player, client::Error> {
        Player::connect(options).await
    }

    /// Returns the options with which a client logs in to this cluster.
    pub fn options(&self, account: &str) -> Options {
        Options::new(&self.addrs(), account).without_reconnect()
    }

    /// Closes a player's connection, and waits until every provider has removed the session. The session's
    /// `#[on_broken]` hooks may still be running.
    ///
    /// # Errors
    ///
    /// Fails if a request of the session does not end.
    pub async fn drop_player(&self, player: Player) -> Result {
        let account = Account::new(player.account())?;
        let link = |host: &Provider| host.running.parts().link_of(&account);
        let links: Vec<_> = self.running().filter_map(link).collect();
        player.close().await;
        let is_gone = async || Ok(!self.running().filter_map(link).any(|link| links.contains(&link)));
        eventually("the providers have removed the session", is_gone).await
    }

    /// Runs `count` of the game's own [bots](Builder::bots) for `seconds`.
    ///
    /// # Errors
    ///
    /// Fails if the game has no bots or a bot fails.
    pub fn run_bots(&self, count: u32, seconds: u64) -> impl Future<Output = Result<Summary>> + Send {
        boxed(async move {
            let play = self.bots.find(None).map_err(Failure)?;
            let summary = play(self.bot_plan(count, seconds, 1), None).await;
            match summary.passed() {
                true => Ok(summary),
                false => Err(Failure(format!("bots failed: {}", summary.failures.join("; ")))),
            }
        })
    }

    pub(super) fn bot_plan(&self, count: u32, seconds: u64, seed: u64) -> Plan {
        let plan = Plan { progress: false, ..bots::plan(&self.addrs(), count, seconds, seed, None) };
        let has_guests = self.game().program.has_guests
            && self.topology.services.plan().linkd.auth == Some(crate::Auth::Module);
        if has_guests { plan.guests() } else { plan }
    }

    /// Returns a running provider, for its status, links and named services.
    ///
    /// # Errors
    ///
    /// Fails if it is not running.
    pub fn provider(&self, index: usize) -> Result<&Running> {
        Ok(&self.running_host(index)?.running)
    }

    pub(super) fn services(&self) -> &Services {
        &self.topology.services
    }

    #[doc(hidden)]
    pub fn shared_services(&self) -> Arc<Services> {
        self.topology.services.clone()
    }

    fn running_host(&self, index: usize) -> Result<&Provider> {
        self.providers.get(index).and_then(Option::as_ref).ok_or_else(|| self.not_running(index))
    }

    pub(super) fn not_running(&self, index: usize) -> Failure {
        match self.providers.len() {
            count if index < count => Failure(format!("provider {index} is not running")),
            count => Failure(format!("there is no provider {index}; they are numbered 0 to {}", count - 1)),
        }
    }

    /// Returns the number of the provider that serves this player. The first request binds a player to one.
    pub fn provider_of(&self, player: &Player) -> Option<usize> {
        let account = Account::new(player.account()).ok()?;
        let serves = |host: &Provider| host.running.parts().link_of(&account).is_some();
        self.providers.iter().position(|host| host.as_ref().is_some_and(serves))
    }

    /// Returns the address of a provider's [HTTP routes](Builder::http).
    ///
    /// # Errors
    ///
    /// Fails if the provider is not running or the game has no routes.
    pub fn http_addr(&self, index: usize) -> Result<SocketAddr> {
        self.running_host(index)?
            .running
            .http_addr()
            .ok_or_else(|| Failure::new("the game has no HTTP routes"))
    }

    /// Returns the database of the first running provider, for transactions of the test's own.
    ///
    /// # Errors
    ///
    /// Fails if no provider is running or the game has no records.
    pub fn db(&self) -> Result<Db> {
        self.first_running()?.db().cloned().ok_or_else(|| Failure::new("the game has no records"))
    }

    pub(super) fn first_running(&self) -> Result<&Parts> {
        let host = self.running().next().ok_or_else(|| Failure::new("no provider is running"))?;
        Ok(host.running.parts())
    }

    /// Returns a table of [`db`](Self::db).
    ///
    /// # Errors
    ///
    /// As [`db`](Self::db).
    pub fn table<V: Record>(&self) -> Result<Table<V::Key, V>> {
        Ok(self.first_running()?.table(&self.db()?)?)
    }

    /// Reads a record in a transaction, so the result includes every commit on any provider.
    ///
    /// # Errors
    ///
    /// As [`db`](Self::db), or if the transaction fails.
    pub async fn record<V: Record>(&self, key: impl Into<V::Key>) -> Result<Option<V>> {
        let (table, key) = (self.table::<V>()?, key.into());
        Ok(self.db()?.run(|tx| table.get(tx, &key)).await?.map(Arc::unwrap_or_clone))
    }

    /// Inserts or replaces a record, durably.
    ///
    /// # Errors
    ///
    /// As [`record`](Self::record).
    pub async fn put_record<V: Record>(&self, key: impl Into<V::Key>, value: V) -> Result {
        let (table, key) = (self.table::<V>()?, key.into());
        let options = tables::Options { durability: Durability::Sync, ..tables::Options::default() };
        Ok(self.db()?.run_with(options, |tx| table.put(tx, &key, value.clone())).await?)
    }

    /// Returns the game time, which `tx.now()` reads.
    pub fn now(&self) -> SystemTime {
        self.inputs.clock.now()
    }

    /// Moves the game time forward on all providers, and waits for the timers and removals that become due. Timeouts
    /// and leases do not move.
    ///
    /// # Errors
    ///
    /// Fails if one of them fails.
    pub fn advance(&self, by: Duration) -> impl Future<Output = Result> + Send {
        boxed(async move {
            self.inputs.clock.advance(by);
            // They then follow when the database resumes.
            if *self.paused.borrow() {
                return Ok(());
            }
            for provider in self.running() {
                provider.running.run_due().await?;
            }
            Ok(())
        })
    }

    /// Stops all providers gracefully, so that their `#[on_stop]` hooks run.
    ///
    /// # Errors
    ///
    /// Fails if a provider's stop times out.
    pub async fn stop(mut self) -> Result {
        for index in 0..self.providers.len() {
            if let Some(host) = self.providers[index].take() {
                host.stop().await?;
            }
        }
        Ok(())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Some(simulation) = &self.topology.services.plan().simulation {
            simulation.crash_all();
        }

        let (hosts, services) = (std::mem::take(&mut self.providers), self.topology.services.clone());
        let Some(runtime) = self.background.0.take() else { return };
        let background = Background(Some(runtime), self.background.1.clone());
        // The nodes have threads of their own, which end only with an asynchronous stop.
        let stop = move || {
            background.1.block_on(async {
                for host in hosts.into_iter().flatten() {
                    // A blocked handler keeps its thread until the test program exits.
                    let _ = host.kill().await;
                }
                services.stop().await;
            });
            drop(background);
        };
        if let Err(error) = std::thread::Builder::new().name("test-cleanup".to_owned()).spawn(stop) {
            tracing::warn!(target: LOG_TARGET, %error, "failed to stop a test cluster; its threads end with the test program");
        }
    }
}
