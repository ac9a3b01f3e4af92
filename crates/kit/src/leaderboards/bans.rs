//! Takes a banned player's entries out of the rankings, and returns them when the ban ends.
//!
//! A timer makes the entries agree with the ban as it is then, so its runs may be repeated or come in any order.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use linkstead::code;
use linkstead::players::SessionHooks;
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};

use super::Store;
use super::records::Entry;
use crate::common::account;

/// Entries that one transaction moves. Each can cost a cache miss.
const BATCH_ENTRIES: usize = 8;

pub(crate) struct BanReview(Arc<Review>);

struct Review {
    store: Store,
    timer: Timer<String>,
}

impl BanReview {
    /// Also declares the migration that applies the bans of release 0.1.2.
    pub fn open(setup: &Setup) -> Result<Self> {
        let store = Store::open(setup)?;
        let timer = setup.timer("kit_ban_review", {
            let store = store.clone();
            move |tx, fired| review(tx, &store, fired)
        })?;
        let review = Arc::new(Review { store, timer });

        // Weak, because the database owns the migration and the store owns the database.
        let weak = Arc::downgrade(&review);
        setup.migration(&review.store.scores, 1, move |tx, player, _| {
            let review =
                weak.upgrade().ok_or_else(|| Error::framework(&code::BUSY, "the provider is stopping"))?;
            if review.store.common.is_banned(tx, player)? { review.begin(tx, player) } else { Ok(()) }
        })?;
        Ok(Self(review))
    }
}

impl SessionHooks for BanReview {
    fn ban_changed(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        self.0.begin(tx, account)
    }
}

impl Review {
    fn begin(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        self.timer.schedule(tx, Duration::ZERO, player.to_string()).map(drop)
    }
}

fn review(tx: &mut DbTx, store: &Store, fired: Fired<String>) -> Result<()> {
    let player = account(&fired.message)?;
    let ban = store.profiles.ban(tx, &player)?;
    let scores = store.scores.get(tx, &player)?.unwrap_or_default();
    let is_stale = |entry: &&Entry| if ban.is_some() { !entry.is_removed } else { entry.is_removed_by_ban };
    let mut stale = scores.entries.iter().filter(is_stale);
    let batch = stale.by_ref().take(BATCH_ENTRIES);
    tx.each(batch, |tx, entry| store.put(tx, &player, &entry.clone().with_ban(ban.is_some())))?;

    if stale.next().is_some() {
        fired.timer.schedule(tx, Duration::ZERO, fired.message)?;
    } else if let Some(until_ms) = ban.and_then(|ban| ban.until_ms).filter(|_| !scores.entries.is_empty()) {
        fired.timer.schedule_at(tx, UNIX_EPOCH + Duration::from_millis(until_ms), fired.message)?;
    }
    Ok(())
}

impl Entry {
    pub(super) fn with_ban(self, is_banned: bool) -> Self {
        Self { is_removed: is_banned, is_removed_by_ban: is_banned, ..self }
    }
}
