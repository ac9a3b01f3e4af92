//! The controls of a simulated cluster's machines. Each takes effect at once; `plan` schedules them.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use net::machine::Simulator;
use tables::TableId;
use tokio::sync::oneshot;

use super::coverage::Coverage;
use super::machine::Job;
use super::world::{Host, World};
use super::{CURRENT, LATENCY_TICKS_MAX, Local, PLAYERS};
use crate::Error;

/// The controls of a simulated cluster. A machine has the name of its node: `game-1`, `linkd-1`, `global-cache-1` or
/// `service-manager-1`. The test and its clients are on the machine `players`.
#[derive(Clone)]
pub struct Simulation {
    world: Arc<World>,
    /// Counts the simulation's clusters from 0.
    cluster: u32,
}

/// A fault between one provider and the storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum StorageFault {
    /// Each request and each reply takes up to this long. A write may then arrive after the provider's crash.
    Slow(Duration),
    /// No request arrives until the fault ends.
    Stalled,
    /// Each request fails, and has no effect.
    Failing,
    /// Half of the requests take effect, and then report a failure.
    LosingReplies,
    /// A third of the reads of the game's records fail, so a transaction may fail just after another has committed.
    FailingReads,
}

impl Simulation {
    /// Returns the controls for a new cluster, if this thread runs a simulation.
    #[doc(hidden)]
    pub fn for_new_cluster() -> Option<Self> {
        let world = CURRENT.with_borrow(Clone::clone)?;
        Some(Self { cluster: world.next_cluster(), world })
    }

    /// Returns the virtual time since the start.
    pub fn elapsed(&self) -> Duration {
        self.world.elapsed()
    }

    /// Returns a hash of the time and the bytes of every packet so far. Two runs with one hash were the same run.
    pub fn digest(&self) -> u64 {
        self.world.digest()
    }

    /// Returns the location and the message of the first panic on any machine.
    pub fn first_panic(&self) -> Option<&str> {
        self.world.first_panic.get().map(String::as_str)
    }

    /// Returns the game's code that has run on any machine.
    #[doc(hidden)]
    pub fn coverage(&self) -> Coverage {
        self.world.uses.lock().coverage.clone()
    }

    /// Describes the handlers, hooks and timers that have failed most often since the last call.
    #[doc(hidden)]
    pub fn take_failures(&self) -> Vec<String> {
        let mut uses = self.world.uses.lock();
        let described = uses.describe_failures();
        uses.failures.clear();
        described
    }

    /// Returns the latest of the game's records that a provider has written since the last call.
    #[doc(hidden)]
    pub fn take_written(&self, name: &str) -> Vec<(TableId, Bytes)> {
        self.change_host(name, |host| host.written.drain(..).collect()).unwrap_or_default()
    }

    #[doc(hidden)]
    pub fn is_running(&self, name: &str) -> bool {
        self.world.find(&self.host(name)).is_ok()
    }

    pub(crate) fn change_host<T>(&self, name: &str, change: impl FnOnce(&mut Host) -> T) -> Result<T, Error> {
        self.world.change(&self.host(name), change)
    }

    /// Returns a machine's name among those of all clusters.
    fn host(&self, name: &str) -> String {
        if self.cluster == 0 || name == PLAYERS {
            name.to_owned()
        } else {
            format!("{name}.{}", self.cluster)
        }
    }

    /// Runs `work` on a machine, which starts if it is off.
    ///
    /// # Errors
    ///
    /// Fails if the work panics or the machine crashes.
    #[doc(hidden)]
    pub async fn on<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce() -> Local<'static, T> + Send + 'static,
    ) -> Result<T, Error> {
        if self.world.find(&self.host(name)).is_err() {
            self.boot(self.host(name));
        }
        self.on_running(name, work).await
    }

    /// Like [`on`](Self::on), but fails if the machine is off.
    #[doc(hidden)]
    pub async fn on_running<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce() -> Local<'static, T> + Send + 'static,
    ) -> Result<T, Error> {
        let (sender, result) = oneshot::channel();
        let machine = self.world.find(&self.host(name))?;
        machine.send(Job::Task(Box::new(|| Box::pin(async { drop(sender.send(work().await)) }))));

        result.await.map_err(|_| Error::Failed(format!("{name} has panicked or crashed")))
    }

    fn boot(&self, host: String) {
        let machine = self.world.add(&host);
        let world = self.world.clone();

        self.world.order(Box::new(move |sim| {
            // turmoil keeps a host's first program, so later machines of this name reach it through the world.
            let is_new = world.prepare(&host, machine);
            if !is_new {
                return sim.bounce(&*host);
            }
            sim.host(host.clone(), move || {
                let machine = world.take_prepared(&host);
                async move {
                    // It is gone if it has crashed again before its first turn.
                    if let Some(machine) = machine {
                        machine.run(Box::pin(std::future::pending())).await;
                    }
                    Ok(())
                }
            });
        }));
    }

    /// Ends all of a machine's tasks at once, if it is running. Its peers see its connections close.
    #[doc(hidden)]
    pub async fn crash(&self, name: &str) {
        self.order_crash(self.host(name));

        let (done, crashed) = oneshot::channel::<()>();
        self.world.order(Box::new(|_| drop(done)));
        // The sender is only dropped.
        let _ = crashed.await;
    }

    /// Crashes all machines of the cluster at the end of this step.
    #[doc(hidden)]
    pub fn crash_all(&self) {
        let names = self.world.running();
        let own = |host: &String| {
            *host != PLAYERS && *host == self.host(host.split('.').next().unwrap_or_default())
        };
        names.into_iter().filter(own).for_each(|host| self.order_crash(host));
    }

    fn order_crash(&self, host: String) {
        if self.world.remove(&host) {
            self.world.order(Box::new(move |sim| sim.crash(&*host)));
        }
    }

    /// Holds all packets between two machines, in both directions, until [`heal`](Self::heal). As with TCP, a
    /// connection that neither side has given up then delivers them late.
    ///
    /// # Errors
    ///
    /// Fails if a machine does not exist, or both are the same.
    pub fn partition(&self, one: &str, other: &str) -> Result<(), Error> {
        let [one, other] = self.link(one, other)?;
        turmoil::hold(one, other);
        Ok(())
    }

    /// Ends a [`partition`](Self::partition).
    ///
    /// # Errors
    ///
    /// As `partition`.
    pub fn heal(&self, one: &str, other: &str) -> Result<(), Error> {
        let [one, other] = self.link(one, other)?;
        turmoil::release(one, other);
        Ok(())
    }

    /// Loses all packets from one machine to another, until [`repair_one_way`](Self::repair_one_way).
    ///
    /// # Errors
    ///
    /// As [`partition`](Self::partition).
    pub fn cut_one_way(&self, from: &str, to: &str) -> Result<(), Error> {
        let [from, to] = self.link(from, to)?;
        turmoil::partition_oneway(from, to);
        Ok(())
    }

    /// Ends a [`cut_one_way`](Self::cut_one_way). A connection that has lost a packet stays silent.
    ///
    /// # Errors
    ///
    /// As [`partition`](Self::partition).
    pub fn repair_one_way(&self, from: &str, to: &str) -> Result<(), Error> {
        let [from, to] = self.link(from, to)?;
        turmoil::repair_oneway(from, to);
        Ok(())
    }

    /// Sets the longest delay of the packets between two machines; most take a fifth of it. `None` restores the usual
    /// few milliseconds.
    ///
    /// # Errors
    ///
    /// As [`partition`](Self::partition).
    pub fn delay(&self, one: &str, other: &str, delay_max: Option<Duration>) -> Result<(), Error> {
        let [one, other] = self.link(one, other)?;
        let delay_max = delay_max.unwrap_or_default().max(self.world.tick * LATENCY_TICKS_MAX);
        self.world.order(Box::new(move |sim| sim.set_link_max_message_latency(one, other, delay_max)));
        Ok(())
    }

    fn link(&self, one: &str, other: &str) -> Result<[String; 2], Error> {
        if one == other {
            return Err(Error::Usage(format!("{one} has no link to itself")));
        }

        let hosts = [one, other].map(|name| self.host(name));
        hosts.iter().try_for_each(|host| self.world.check_exists(host))?;
        Ok(hosts)
    }

    /// Closes all of a machine's connections, on both sides.
    ///
    /// # Errors
    ///
    /// Fails if the machine is not running.
    pub fn reset_connections(&self, name: &str) -> Result<(), Error> {
        self.world.find(&self.host(name))?.send(Job::Reset);
        Ok(())
    }

    /// Stops a machine's network and its event loops for a while. A provider's handlers keep running, without a network.
    ///
    /// # Errors
    ///
    /// Fails if the machine is not running.
    pub fn freeze(&self, name: &str, duration: Duration) -> Result<(), Error> {
        self.world.find(&self.host(name))?.send(Job::Freeze(self.elapsed().saturating_add(duration)));
        Ok(())
    }

    /// Sets how many seconds a machine's wall clock is ahead of the true time. A negative number puts it behind. A
    /// restart does not correct it.
    ///
    /// # Errors
    ///
    /// Fails if the machine does not exist.
    pub fn skew_clock(&self, name: &str, seconds: i32) -> Result<(), Error> {
        self.world.change(&self.host(name), |host| host.skew_seconds = seconds)
    }

    /// Sets or, with `None`, ends the fault between a provider and the storage. A restart does not end it.
    ///
    /// # Errors
    ///
    /// Fails if the machine does not exist.
    pub fn set_storage_fault(&self, name: &str, fault: Option<StorageFault>) -> Result<(), Error> {
        self.world.change(&self.host(name), |host| host.storage_fault = fault)
    }

    pub(crate) fn storage_fault(&self, name: &str) -> Option<StorageFault> {
        self.world.change(&self.host(name), |host| host.storage_fault).ok()?
    }
}
