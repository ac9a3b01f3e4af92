//! The events that a game's hook has refused: they are set aside, so that the zone's later events and exits go on.

use std::ops::Bound;
use std::sync::Arc;

use base::fault::watch_for_outage;
use tables::Tx;

use super::Directory;
use crate::allocation::zone_records::{RefusedEvent, RefusedKey, ZoneTables};
use crate::error::Error;
use crate::game::zone::shorten;
use crate::storage::PAGE;
use crate::storage::records::StoredEvent;

/// With this many of one zone, further ones are retried.
pub(crate) const REFUSED_MAX: u32 = 1_000;

/// Runs the part of a transaction that calls the game's hooks. Their error stays `Unavailable` only after an outage.
pub(crate) fn run_hooks<T>(part: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    match watch_for_outage(part) {
        (Err(Error::Unavailable(text)), false) => Err(Error::HookFailed(text)),
        (result, _) => result,
    }
}

/// Returns whether a transaction with one event would fail in the same way again.
pub(crate) fn is_refusal(error: &Error) -> bool {
    use tables::Error::{Duplicate, IndexValue, TooLarge, TooMany};

    match error {
        Error::HookFailed(_) => true,
        Error::Records(error) => {
            matches!(error, Duplicate { .. } | IndexValue { .. } | TooLarge { .. } | TooMany { .. })
        }
        _ => false,
    }
}

impl Directory<'_> {
    /// Stores an event for an operator. The caller advances the zone's counter in the same transaction.
    pub fn set_aside(
        &self,
        tx: &mut Tx,
        name: &str,
        number: u64,
        event: &StoredEvent,
        reason: &str,
    ) -> Result<(), Error> {
        // No record may name an erased account again.
        let has_visited = !event.account.is_empty() && !event.is_named;
        if has_visited && !self.tables.locations.contains(tx, &self.key(&event.account))? {
            return Ok(());
        }

        let zone = self.zone(tx, name)?;
        if zone.refused_events >= REFUSED_MAX {
            let text = format!("{reason}; {REFUSED_MAX} events are set aside already; apply or drop them");
            return Err(Error::Unavailable(text));
        }

        let StoredEvent { body, account, .. } = event.clone();
        let reason = shorten(reason);
        let refused = RefusedEvent { body, account: account.clone(), reason: reason.clone() };
        self.tables.refused.put(
            tx,
            &(self.shared.game.module, name.to_owned(), zone.match_id, number),
            refused,
        )?;
        self.update(tx, name, |zone| zone.refused_events += 1)?;

        let counter = self.shared.stats.refused_events();
        let event = format!("{}-{number}", zone.match_id);
        let zone = name.to_owned();
        tx.on_commit(move || {
            counter.increment(1);
            tracing::error!(
                zone, account, event, reason,
                "failed to deliver an event of a zone: the game has refused it; it is set aside; see `linkstead zone events`"
            );
        });
        Ok(())
    }
}

impl ZoneTables {
    /// Returns up to `count` refused events from `first` on, as long as `is_wanted` accepts their keys.
    pub(crate) async fn refused_events(
        &self,
        first: RefusedKey,
        count: usize,
        is_wanted: impl Fn(&RefusedKey) -> bool,
    ) -> Result<Vec<(RefusedKey, Arc<RefusedEvent>)>, tables::Error> {
        let mut found = Vec::new();
        let mut from = Bound::Included(first);
        while found.len() < count {
            let mut page = self.refused.scan((from, Bound::Unbounded), PAGE.min(count - found.len())).await?;
            page.retain(|(key, _)| is_wanted(key));
            let Some((last, _)) = page.last() else { break };

            from = Bound::Excluded(last.clone());
            found.extend(page);
        }
        Ok(found)
    }

    /// Removes a refused event, and returns it if it existed.
    pub(crate) fn take_refused(
        &self,
        tx: &mut Tx,
        key: &RefusedKey,
    ) -> Result<Option<Arc<RefusedEvent>>, tables::Error> {
        let Some(event) = self.refused.get(tx, key)? else { return Ok(None) };
        self.refused.remove(tx, key)?;

        let (module, name, match_id, _) = key.clone();
        if let Some(zone) = self.zones.get_mut(tx, &(module, name))?.filter(|zone| zone.match_id == match_id)
        {
            zone.refused_events = zone.refused_events.saturating_sub(1);
        }
        Ok(Some(event))
    }
}
