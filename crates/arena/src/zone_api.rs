//! The operations on one zone type that a game's modules use.

use std::marker::PhantomData;

use prost::Message;
use tables::Tx;

use crate::error::Error;
use crate::game::zone::Zone;
use crate::host::Host;
use crate::recording::Recording;

/// Moves the players of the zones of type `Z`, and sends messages to those. Cheap to clone; get it from `Setup::zones`.
///
/// The methods with a `tx` commit with the caller's transaction. A [refusal](Error::Refused) changes nothing.
/// Propagate any other error with `?`. An entry or exit hook must not move its own player.
pub struct Zones<Z> {
    host: Host,
    game: PhantomData<fn(Z)>,
}

/// Where a player is.
#[non_exhaustive]
pub struct Place<Z: Zone> {
    /// The zone that it is in or is entering, with the copy's number; `None` if it is logged out.
    pub zone: Option<String>,
    /// That zone's match.
    pub match_id: Option<u64>,
    /// Its payload as of its last entry or exit.
    pub payload: Z::Payload,
}

impl<Z> Clone for Zones<Z> {
    fn clone(&self) -> Self {
        Self { host: self.host.clone(), game: PhantomData }
    }
}

impl Host {
    /// Returns the handle for the game's modules, if `Z` is this host's zone type.
    pub fn zones_of<Z: Zone>(&self) -> Option<Zones<Z>> {
        let game = self.game();
        let is_same = game.is_zone() && game.module == Z::MODULE && game.name == Z::NAME;
        is_same.then(|| Zones { host: self.clone(), game: PhantomData })
    }
}

impl<Z: Zone> Zones<Z> {
    /// Returns a player's zone and payload.
    ///
    /// # Errors
    ///
    /// `REQUEST_INVALID` if the stored payload is of another type.
    pub fn locate(&self, tx: &mut Tx, account: &str) -> Result<Place<Z>, Error> {
        let location = self.host.0.zones()?.location(tx, account)?;
        let payload = Z::Payload::decode(&location.payload[..])
            .map_err(|error| Error::invalid(format!("failed to decode the player's payload: {error}")))?;

        let match_id = location.is_inside().then_some(location.match_id);
        Ok(Place { zone: match_id.map(|_| location.zone), match_id, payload })
    }

    /// Sends players into one copy of a zone, or logs them out if the name is empty. A player in another zone leaves
    /// that in its next tick, and returns if the target then refuses it.
    ///
    /// # Errors
    ///
    /// `REQUEST_INVALID`, `MATCH_FULL`, `ENTRY_REFUSED`, or `RECOVERING` while too many players are entering or one has
    /// too many moves ahead of it.
    pub fn send(&self, tx: &mut Tx, accounts: &[impl ToString], zone: &str) -> Result<(), Error> {
        let accounts: Vec<_> = accounts.iter().map(ToString::to_string).collect();
        self.host.0.zones()?.send(tx, &accounts, zone)
    }

    /// Sends a player into the copy of another, where it may take a spare seat. The caller checks the consent.
    ///
    /// # Errors
    ///
    /// `NO_MATCH` if `leader` is logged out; otherwise as [`send`](Self::send).
    pub fn follow(&self, tx: &mut Tx, account: &str, leader: &str) -> Result<(), Error> {
        self.host.0.zones()?.follow(tx, account, leader)
    }

    /// Sends a message of up to 1 KiB. The zone starts or wakes, and applies it once, in the order of the commits.
    ///
    /// # Errors
    ///
    /// `REQUEST_INVALID`, `INPUT_INVALID`, or `INPUT_QUEUE_FULL` if 256 messages are waiting.
    pub fn message(&self, tx: &mut Tx, zone: &str, message: &Z::External) -> Result<(), Error> {
        self.host.0.zones()?.message(tx, zone, message.encode_to_vec())
    }

    /// Returns a zone's players, and deletes its state and its waiting messages. Until then it refuses entries.
    ///
    /// # Errors
    ///
    /// `REQUEST_INVALID` for an unknown name.
    pub fn reset(&self, tx: &mut Tx, zone: &str) -> Result<(), Error> {
        self.host.0.zones()?.reset(tx, zone)
    }

    /// Returns a zone's `state`, `players`, `node` and further figures, as operators see them.
    ///
    /// # Errors
    ///
    /// `REQUEST_INVALID` for an unknown name; or the storage fails.
    pub async fn describe(&self, zone: &str) -> Result<serde_json::Value, Error> {
        self.host.zone(zone).await
    }

    /// Returns the last snapshot of a zone's match and the log since, for [`Recording::verify_zone`].
    ///
    /// # Errors
    ///
    /// `NO_MATCH`; or the storage fails.
    pub async fn recording(&self, match_id: u64) -> Result<Recording, Error> {
        self.host.archive().read(match_id).await
    }
}
