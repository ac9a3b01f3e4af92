//! Drains the nodes of a test cluster, as an operator does before a restart.

use super::{Cluster, Failure, PATIENCE, Player, Result, eventually};

impl Cluster {
    /// Drains a provider as `linkstead drain --move` does, and waits until the sessions of its movable modules have
    /// moved.
    ///
    /// # Errors
    ///
    /// Fails if the provider is not running, or a request of a moving session does not end.
    pub async fn move_sessions(&self, index: usize) -> Result {
        let status = self.provider(index)?.reader();
        status.move_sessions(PATIENCE).await;
        eventually("the sessions have moved", async || Ok(status.status()["drain"]["moving"] == 0)).await
    }

    /// Drains the gateway that a player is connected to, and waits until all its clients have left or are closed.
    ///
    /// # Errors
    ///
    /// Fails if the player is not connected.
    pub async fn drain_linkd_of(&self, player: &Player) -> Result {
        let addr = player.addr().ok_or_else(|| Failure(format!("{} is not connected", player.account())))?;
        self.drain_linkd_at(&addr).await
    }

    /// Drains a gateway, numbered from 0, and waits until all its clients have left or are closed.
    ///
    /// # Errors
    ///
    /// Fails if there is no such gateway.
    pub async fn drain_linkd(&self, index: usize) -> Result {
        let addrs = self.services().client_addrs();
        self.drain_linkd_at(addrs.get(index).ok_or_else(|| Failure(format!("there is no gateway {index}")))?)
            .await
    }

    async fn drain_linkd_at(&self, addr: &str) -> Result {
        let linkd = self.services().drain_linkd(addr, PATIENCE / 2);
        let linkd = linkd.ok_or_else(|| Failure(format!("no gateway of this cluster listens at {addr}")))?;
        eventually("the gateway has no clients", async || Ok(linkd.connections() == 0)).await
    }
}
