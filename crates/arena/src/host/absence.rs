//! Finds the queued parties whose players have gone. The gateways are queried, because no provider is notified of
//! every lost connection: the one that queued the party may have crashed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::{Instant, timeout, timeout_at};

use super::{Connection, Host, Shared};
use crate::allocation::records::PartyRecord;
use crate::error::Error;
use crate::matchmaking::RemovalCause;

/// How long a party keeps its place for a member without a session.
const ABSENCE_MAX_MS: u64 = 10_000;
/// A frozen gateway, or a dead provider with the records of a session, delays a round of matchmaking by this much.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
/// The members that one transaction updates, unless a party is larger. A lost gateway affects many at once.
const MEMBERS_PER_TRANSACTION: usize = 256;

/// Since when each party has lacked a member, by party id. A new leader starts afresh.
#[derive(Default)]
pub(super) struct Absences(BTreeMap<u64, u64>);

impl Absences {
    pub fn contains(&self, party: u64) -> bool {
        self.0.contains_key(&party)
    }

    /// Checks the connections of `parties`, and removes the parties that have lacked a member for too long.
    pub async fn update(&mut self, shared: &Shared, parties: &[(u64, &PartyRecord)]) -> Result<(), Error> {
        let all = parties.iter().flat_map(|(_, party)| connections(party)).collect();
        let Ok(ended) = timeout(CHECK_TIMEOUT, shared.env.absent(all)).await else { return Ok(()) };
        let ended = BTreeSet::from_iter(ended);

        let now = shared.now_ms();
        let earlier = std::mem::take(&mut self.0);
        let mut affected = Vec::new();
        for &(id, party) in parties {
            if connections(party).any(|it| ended.contains(&it)) {
                self.0.insert(id, earlier.get(&id).copied().unwrap_or(now));
            }
            if self.contains(id) || !party.absent.is_empty() {
                affected.push((id, party));
            }
        }

        let deserted = record(shared, &affected, &ended).await;
        for (id, party) in affected.into_iter().filter(|(id, _)| deserted.contains(id)) {
            if self.0.get(&id).is_some_and(|since| now.saturating_sub(*since) >= ABSENCE_MAX_MS) {
                shared.remove_unchanged(id, party, RemovalCause::Absent).await?;
            }
        }
        Ok(())
    }
}

/// Updates these parties, and returns those with a member that has neither a connection nor a session. The next
/// round continues after a failure.
async fn record(
    shared: &Shared,
    parties: &[(u64, &PartyRecord)],
    ended: &BTreeSet<Connection>,
) -> BTreeSet<u64> {
    let deadline = Instant::now() + CHECK_TIMEOUT;
    let size_max = parties.iter().map(|(_, party)| party.connections.len()).fold(1, usize::max);

    let mut deserted = BTreeSet::new();
    for chunk in parties.chunks(MEMBERS_PER_TRANSACTION.div_ceil(size_max)) {
        let ids: Vec<u64> = chunk.iter().map(|(id, _)| *id).collect();
        let update = shared.db().run(|tx| shared.allocator.record_absences(tx, &*shared.env, &ids, ended));
        match timeout_at(deadline, Box::pin(update)).await {
            Ok(Ok(ids)) => deserted.extend(ids),
            Ok(Err(error)) => {
                tracing::debug!(%error, "failed to update the absent members of parties; retrying")
            }
            Err(_) => break,
        }
    }
    deserted
}

impl Host {
    /// Keeps the place of a queued account that now uses `connection`.
    pub async fn keep_queued(&self, connection: &Connection, account: &str) -> Result<(), Error> {
        self.0.db().run(|tx| self.0.allocator.update_connection(tx, account, connection)).await
    }
}

fn connections(party: &PartyRecord) -> impl Iterator<Item = Connection> {
    party.connections.iter().filter_map(Connection::of)
}
