//! A player's open invitations to guilds or parties. The inviting side stores nothing.

use linkstead::prelude::*;

use super::error::{KitError, ensure};

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub(crate) struct Invitation {
    /// The guild or party.
    #[prost(uint64, tag = "1")]
    pub id: u64,
    #[prost(uint64, tag = "2")]
    pub expires_ms: u64,
}

/// Returns the guilds or parties whose invitations are valid.
pub(crate) fn valid(invitations: &[Invitation], now_ms: u64) -> impl Iterator<Item = u64> {
    invitations.iter().filter(move |it| now_ms < it.expires_ms).map(|it| it.id)
}

/// Returns the list with a new or renewed invitation. It drops expired ones, and those whose group no longer exists.
pub(crate) fn with<V: Record<Key = u64>>(
    tx: &mut DbTx,
    groups: &Table<u64, V>,
    invitations: &[Invitation],
    new: Invitation,
    count_max: usize,
) -> Result<Vec<Invitation>> {
    let now_ms = super::now_ms(tx);
    let others = invitations.iter().filter(|old| old.id != new.id && now_ms < old.expires_ms);
    let found =
        tx.each(others, |tx, old| groups.contains(tx, &old.id).map(|exists| exists.then(|| old.clone())))?;
    let mut kept: Vec<_> = found.into_iter().flatten().collect();

    ensure(kept.len() < count_max, KitError::TooManyInvitations)?;
    kept.push(new);
    Ok(kept)
}
