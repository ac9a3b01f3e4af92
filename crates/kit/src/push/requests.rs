//! The client requests of push notifications. A client manages only its devices, and sends no notification.

use linkstead::prelude::*;

use super::{Push, PushError};
use crate::messages::{Empty, PushDeviceName, PushDevices, PushRegistration};

/// The module `Notifications`.
pub struct PushRequests(pub(super) Push);

#[module(id = 11274, name = "Notifications", choice = "hash_account", movable, errors(PushError))]
impl PushRequests {
    /// The player's registered devices, without their tokens.
    #[view]
    fn devices(&self, tx: &mut DbTx, player: &Subscriber, _request: Empty) -> Result<PushDevices> {
        self.0.devices(tx, player.account())
    }

    /// Stores a device's token in place of its earlier one.
    #[handler]
    async fn register(&self, tx: &mut Tx, registration: PushRegistration) -> Result<()> {
        let player = tx.account().clone();
        self.0.register(tx, &player, &registration)
    }

    /// Removes a device's token. Send it before the player signs out.
    #[handler]
    async fn unregister(&self, tx: &mut Tx, name: PushDeviceName) -> Result<()> {
        let player = tx.account().clone();
        self.0.unregister(tx, &player, &name.device)
    }
}
