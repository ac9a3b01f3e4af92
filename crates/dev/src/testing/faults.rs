//! The faults of every test cluster: its providers and gateways end, and its storage pauses.

use node::task::{boxed, boxed_local};

use super::{Cluster, Failure, Player, Result};
use crate::cluster::Provider;

impl Cluster {
    /// Kills a provider, as `kill -9` does: no hook runs, requests in flight get no reply from it, and commits that
    /// it has not written are lost. The other nodes notice at once, without waiting for its leases to expire,
    /// except in a simulation.
    ///
    /// # Errors
    ///
    /// Fails if the provider is not running.
    pub fn kill_provider(&mut self, index: usize) -> impl Future<Output = Result> + Send {
        boxed(async move {
            self.take_host(index)?.kill().await?;
            if self.simulation().is_err() {
                self.services().poll_linkds().await;
            }
            Ok(())
        })
    }

    /// Stops a provider gracefully, as SIGTERM does.
    ///
    /// # Errors
    ///
    /// Fails if the provider is not running, or its stop times out.
    pub async fn stop_provider(&mut self, index: usize) -> Result {
        Ok(self.take_host(index)?.stop().await?)
    }

    fn take_host(&mut self, index: usize) -> Result<Provider> {
        self.providers.get_mut(index).and_then(Option::take).ok_or_else(|| self.not_running(index))
    }

    /// Starts a provider again with new modules and an empty cache, and waits until it serves. A running one is
    /// first stopped gracefully.
    ///
    /// # Errors
    ///
    /// Fails if there is no such provider, or it fails to start.
    pub fn restart_provider(&mut self, index: usize) -> impl Future<Output = Result> {
        boxed_local(async move {
            match self.providers.get(index) {
                None => return Err(self.not_running(index)),
                Some(Some(_)) => self.stop_provider(index).await?,
                Some(None) => {}
            }
            self.providers[index] = Some(self.host(index, None).await?);
            self.settle().await
        })
    }

    /// Stops the gateway that a player is connected to, which closes all its connections.
    ///
    /// # Errors
    ///
    /// Fails if the player is not connected.
    pub fn stop_linkd_of<'a>(&'a self, player: &'a Player) -> impl Future<Output = Result> + Send + 'a {
        boxed(async move {
            let addr =
                player.addr().ok_or_else(|| Failure(format!("{} is not connected", player.account())))?;
            self.services().stop_linkd(&addr).await;
            Ok(())
        })
    }

    /// Makes every read and write of the storage wait until [`resume_database`](Self::resume_database). Cached
    /// records stay usable for a while, as in a real outage.
    pub fn pause_database(&self) {
        self.paused.send_replace(true);
    }

    /// Lets the waiting reads and writes proceed.
    pub fn resume_database(&self) {
        self.paused.send_replace(false);
    }
}
