//! The rounds of matchmaking, which one host of each build runs. A round scans the queues, plans its changes, and
//! commits each in a transaction that checks its parties again.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tables::Tx;
use tokio::task::JoinSet;
use tokio::time::Instant;
use wire::arena::Refusal;

use super::Shared;
use super::absence::Absences;
use crate::allocation::entry::refusal_of;
use crate::allocation::records::{PartyRecord, Proposal};
use crate::config::millis;
use crate::error::Error;
use crate::hooks::ErasedHooks;
use crate::matchmaking::{Candidate, QueueRules, Removal, RemovalCause, Verdict, backfill, grouping};

const INTERVAL: Duration = Duration::from_millis(250);
/// Parties, and matches with open seats, that one round considers.
const PARTIES_MAX: usize = 10_000;
const VACANCIES_MAX: usize = 1_000;
/// Concurrent transactions of a round. They share their flushes.
const TRANSACTIONS_MAX: usize = 16;
/// An unknown queue may belong to a newer release.
const UNKNOWN_QUEUE_WAIT: Duration = Duration::from_secs(3_600);

/// The queue, the region and the values of the required attributes.
type PoolKey = (String, String, Vec<Option<String>>);
type Parties = BTreeMap<u64, Arc<PartyRecord>>;

/// The parties that may meet, and the changes that a round plans for them.
#[derive(Default)]
struct Pool<'a> {
    waiting: Vec<Candidate<'a>>,
    changes: Vec<Change>,
}

/// When this host has first seen each party whose entry lay in the future. The clock of the provider that queued it was
/// ahead, and the party would otherwise get neither bots nor a timeout until that time.
#[derive(Default)]
struct EarlyParties(BTreeMap<u64, Instant>);

impl EarlyParties {
    fn waited_ms(&mut self, id: u64, since_ms: u64, now_ms: u64) -> u64 {
        if since_ms > now_ms {
            self.0.entry(id).or_insert_with(Instant::now);
        }
        let seen_ms = self.0.get(&id).map_or(0, |seen| millis(seen.elapsed()));
        now_ms.saturating_sub(since_ms).max(seen_ms)
    }
}

#[derive(Clone, PartialEq)]
enum Change {
    Form(Vec<u64>),
    Review(Proposal),
    Backfill { match_id: u64, party: u64, team: u32 },
}

pub(super) async fn run(shared: Arc<Shared>) {
    // Once it has had a queue it goes on, so that the parties of a removed one time out.
    while !shared.hooks().is_ok_and(|hooks| !hooks.queues.is_empty()) {
        shared.hooks_changed.notified().await;
    }

    let mut absences = Absences::default();
    let mut early = EarlyParties::default();
    loop {
        shared.dormancy().next_poll(INTERVAL).await;
        if shared.is_leader()
            && let Ok(hooks) = shared.hooks()
            && let Err(error) = Box::pin(round(&shared, &hooks, &mut absences, &mut early)).await
        {
            shared.dormancy().wake();
            tracing::debug!(%error, "failed to match waiting parties; retrying");
        }
    }
}

async fn round(
    shared: &Arc<Shared>,
    hooks: &ErasedHooks,
    absences: &mut Absences,
    early: &mut EarlyParties,
) -> Result<(), Error> {
    let parties = shared.scan_parties().await?;
    early.0.retain(|id, _| parties.contains_key(id));
    if !parties.is_empty() {
        shared.dormancy().wake();
    }

    absences.update(shared, &parties.iter().map(|(id, party)| (*id, &**party)).collect::<Vec<_>>()).await?;
    let now = shared.now_ms();
    let mut pools = BTreeMap::<PoolKey, Pool<'_>>::new();
    for (&id, party) in &parties {
        let waited_ms = early.waited_ms(id, party.since_ms, now);
        let rules = hooks.queue(&party.queue).ok();
        let is_deciding = party.proposal.as_ref().is_some_and(|it| now <= it.until_ms);
        if waited_ms > millis(rules.map_or(UNKNOWN_QUEUE_WAIT, |it| it.wait_max)) && !is_deciding {
            shared.remove_unchanged(id, party, RemovalCause::TimedOut).await?;
        } else if let Some(rules) = rules.filter(|_| party.lobby.is_empty() && !absences.contains(id)) {
            let pool = pools.entry(pool_key(rules, party)).or_default();
            match party.proposal.clone().map(Change::Review) {
                Some(review) if pool.changes.contains(&review) => {}
                Some(review) => pool.changes.push(review),
                None => pool.waiting.push(Candidate { id, party, waited_ms }),
            }
        }
    }
    pools.values_mut().for_each(|pool| pool.waiting.sort_by_key(|it| Reverse(it.waited_ms)));
    if !pools.is_empty() && hooks.queues.iter().any(|rules| rules.backfill.is_some()) {
        plan_backfill(shared, hooks, &mut pools).await?;
    }
    for ((queue, ..), mut pool) in pools {
        let groups = grouping::group(hooks.queue(&queue)?, &pool.waiting);
        pool.changes.extend(groups.iter().map(|group| Change::Form(group.iter().map(|it| it.id).collect())));
        commit(shared, &queue, &pool.changes, &parties).await?;
    }
    Ok(())
}

fn pool_key(rules: &QueueRules, party: &PartyRecord) -> PoolKey {
    let required = rules.required.iter().map(|name| party.attributes.get(name).cloned());
    (party.queue.clone(), party.region.clone(), required.collect())
}

async fn plan_backfill(
    shared: &Shared,
    hooks: &ErasedHooks,
    pools: &mut BTreeMap<PoolKey, Pool<'_>>,
) -> Result<(), Error> {
    let allocator = &shared.allocator;
    for ((_, match_id), vacancy) in
        allocator.tables.vacancies.scan_prefix(&(allocator.module,), None, VACANCIES_MAX).await?
    {
        let profile = &vacancy.backfill.profile;
        let Ok(rules) = hooks.queue(&profile.queue) else { continue };
        if shared.now_ms().saturating_sub(profile.since_ms) >= rules.backfill.map_or(0, millis) {
            shared.db().run(|tx| allocator.end_backfill(tx, match_id)).await?;
        } else if let Some(pool) = pools.get_mut(&pool_key(rules, profile)) {
            let chosen = backfill::choose(rules, &vacancy, &mut pool.waiting).into_iter();
            // First, because they need no capacity.
            pool.changes.splice(
                ..0,
                chosen.map(|(party, team)| Change::Backfill { match_id, party: party.id, team }),
            );
        }
    }
    Ok(())
}

/// Stops when there is no capacity. A change with a cancelled party is skipped, and its other parties stay queued.
async fn commit(
    shared: &Arc<Shared>,
    queue: &str,
    changes: &[Change],
    parties: &Parties,
) -> Result<(), Error> {
    for changes in changes.chunks(TRANSACTIONS_MAX) {
        let mut tasks = JoinSet::new();
        for change in changes {
            let shared = shared.clone();
            let queue = queue.to_owned();
            let change = change.clone();
            tasks.spawn(
                async move { (shared.db().run(|tx| change.apply(&shared, tx, &queue)).await, change) },
            );
        }
        let mut is_full = false;
        while let Some(joined) = tasks.join_next().await {
            let Ok((outcome, change)) = joined else {
                tracing::warn!(
                    queue,
                    "failed to form a match: its task has panicked; its parties stay queued"
                );
                continue;
            };
            for (id, party) in change.parties().iter().filter_map(|id| parties.get_key_value(id)) {
                let cause = match &outcome {
                    Ok(missed) => missed.contains(id).then_some(RemovalCause::NotAccepted),
                    Err(error) => party
                        .accounts
                        .iter()
                        .find_map(|it| refusal_of(error, it))
                        .map(|why| RemovalCause::EntryRefused(why.to_owned())),
                };
                if let Some(cause) = cause {
                    shared.remove_unchanged(*id, party, cause).await?;
                }
            }
            match outcome {
                Ok(_) | Err(Error::Refused(Refusal::NoMatch | Refusal::EntryRefused, _)) => {}
                Err(Error::Refused(Refusal::NoCapacity, _)) => is_full = true,
                Err(
                    error @ (Error::Refused(..)
                    | Error::Records(tables::Error::Panicked(_) | tables::Error::TooMany { .. })),
                ) => {
                    tracing::warn!(queue, %error, "failed to form a match; its parties stay queued");
                }
                Err(error) => return Err(error),
            }
        }
        if is_full {
            break;
        }
    }
    Ok(())
}

impl Change {
    fn parties(&self) -> &[u64] {
        match self {
            Self::Form(parties) | Self::Review(Proposal { parties, .. }) => parties,
            Self::Backfill { party, .. } => std::slice::from_ref(party),
        }
    }

    /// Returns the parties that have not accepted in time.
    fn apply(&self, shared: &Shared, tx: &mut Tx, queue: &str) -> Result<Vec<u64>, Error> {
        let allocator = &shared.allocator;
        let hooks = shared.hooks()?;
        let rules = hooks.queue(queue)?;
        let allocate = |tx: &mut Tx| {
            allocator
                .allocate_group(
                    tx,
                    rules,
                    self.parties(),
                    &allocator.limits().config,
                    &shared.placeable_hosts(),
                )
                .map(drop)
        };
        match (self, rules.accept_within) {
            (Self::Form(_), None) => allocate(tx)?,
            (Self::Form(parties), Some(time)) => {
                let until_ms = shared.now_ms().saturating_add(millis(time));
                allocator.propose(tx, &Proposal { parties: parties.clone(), until_ms })?;
            }
            (Self::Review(proposal), _) => match allocator.review(tx, proposal)? {
                Verdict::Accepted => allocate(tx)?,
                Verdict::Missed(parties) => return Ok(parties),
                Verdict::Open | Verdict::Withdrawn => {}
            },
            (Self::Backfill { match_id, party, team }, _) => {
                allocator.backfill(tx, *match_id, *party, *team)?
            }
        }
        Ok(Vec::new())
    }
}

impl Shared {
    async fn scan_parties(&self) -> Result<Parties, Error> {
        let rows =
            self.allocator.tables.parties.scan_prefix(&(self.allocator.module,), None, PARTIES_MAX).await?;
        Ok(rows.into_iter().map(|((_, id), party)| (id, party)).collect())
    }

    /// Removes a party unless it has changed since the scan, such as by a member's return.
    pub(super) async fn remove_unchanged(
        &self,
        id: u64,
        scanned: &PartyRecord,
        cause: RemovalCause,
    ) -> Result<(), Error> {
        let hooks = self.hooks()?;
        let removal = Removal { queue: scanned.queue.clone(), accounts: scanned.accounts.clone(), cause };
        let remove = |tx: &mut Tx| match self.allocator.party(tx, id)? {
            Some(party) if *party == *scanned => self.allocator.remove_party(tx, id),
            _ => Ok(None),
        };
        let with_hook =
            |tx: &mut Tx| remove(tx)?.and(hooks.removal.as_ref()).map_or(Ok(()), |hook| hook(tx, &removal));
        match self.db().run(with_hook).await {
            Err(error @ (Error::Unavailable(_) | Error::Records(tables::Error::Panicked(_)))) => {
                tracing::warn!(%error, "failed to run `on_removal`; removing the party without it");
                self.db().run(remove).await.map(drop)
            }
            outcome => outcome,
        }
    }

    /// Describes the waiting players of each queue, for operators.
    pub(super) async fn describe_queues(&self) -> Result<Vec<Value>, Error> {
        let parties = self.scan_parties().await?;
        let now = self.now_ms();
        let describe = |rules: &QueueRules| {
            let (waiting, in_lobbies): (Vec<_>, Vec<_>) =
                parties.values().filter(|it| it.queue == rules.name).partition(|it| it.lobby.is_empty());
            let players = |parties: &[&Arc<PartyRecord>]| parties.iter().map(|it| it.size()).sum::<u32>();
            let mut waits: Vec<_> = waiting.iter().map(|party| now.saturating_sub(party.since_ms)).collect();
            waits.sort_unstable();
            json!({
                "name": rules.name, "parties": waiting.len(), "players": players(&waiting),
                "lobby_players": players(&in_lobbies), "median_wait_ms": waits.get(waits.len() / 2),
                "longest_wait_ms": waits.last(),
            })
        };
        Ok(self.hooks()?.queues.iter().map(describe).collect())
    }
}
