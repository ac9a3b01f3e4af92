//! Keeps players apart of whom one has blocked the other. The game stores the blocks.

use tables::Tx;

use crate::allocation::Allocator;
use crate::allocation::records::PartyRecord;
use crate::error::Error;

/// A party's record stays small, however many its members have blocked.
const AVOIDED_MAX: usize = 2_000;

impl Allocator {
    /// Returns the value of [`PartyRecord::avoided`] for these members.
    pub(super) fn avoided_by(&self, tx: &mut Tx, members: &[String]) -> Result<Vec<u64>, Error> {
        let Some(blocks) = self.blocks.lock().clone() else { return Ok(Vec::new()) };
        let lists = tx.each(members, |tx, member| blocks.blocked(tx, member))?;
        let share = AVOIDED_MAX / members.len().max(1);
        Ok(sorted(lists.iter().flat_map(|list| list.iter().take(share)).map(|account| hash(account))))
    }

    /// Returns whether any of the members has blocked any of the newcomers.
    pub(super) fn is_unwelcome(
        &self,
        tx: &mut Tx,
        newcomers: &[String],
        members: &[String],
    ) -> Result<bool, Error> {
        let Some(blocks) = self.blocks.lock().clone() else { return Ok(false) };
        let pairs = members.iter().flat_map(|member| newcomers.iter().map(move |other| (member, other)));
        Ok(tx.each(pairs, |tx, (member, other)| blocks.has_blocked(tx, member, other))?.contains(&true))
    }
}

impl PartyRecord {
    pub(super) fn avoids(&self, accounts: &[String]) -> bool {
        !self.avoided.is_empty() && accounts.iter().any(|it| self.avoided.binary_search(&hash(it)).is_ok())
    }

    /// Also avoids the players whom another party does.
    pub(super) fn avoid_too(&mut self, other: &Self) {
        let room = AVOIDED_MAX.saturating_sub(self.avoided.len());
        self.avoided = sorted(self.avoided.iter().chain(other.avoided.iter().take(room)).copied());
    }
}

fn hash(account: &str) -> u64 {
    base::hash::bytes(account.as_bytes())
}

fn sorted(hashes: impl Iterator<Item = u64>) -> Vec<u64> {
    hashes.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}
