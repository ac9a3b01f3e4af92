//! Logins of a test cluster whose game keeps its own accounts.

use client::{MemoryStorage, Options};

use super::{Cluster, Player};

impl Cluster {
    /// Logs in a new guest. The cluster needs `.set("linkd.auth", "module")`.
    ///
    /// # Errors
    ///
    /// Fails if the gateway refuses the login.
    pub async fn guest(&self) -> Result<Player, client::Error> {
        self.player_with(Options::guest(&self.addrs()).storage(MemoryStorage::default()).without_reconnect())
            .await
    }

    /// Returns the gateways' addresses, for [`Options::guest`] and [`Options::credential`].
    pub fn addrs(&self) -> String {
        self.services().client_addrs().join(",")
    }
}
