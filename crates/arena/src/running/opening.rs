//! Makes a match ready to tick on this host: a first start, or a takeover.
//!
//! A takeover loads the snapshot, replays the log and verifies the state hash. Only then does it claim the next epoch,
//! so a host that cannot restore a match leaves it unchanged. The claim fails if the head has changed meanwhile.

use std::sync::Arc;

use node::lock::Mutex;
use tables::Tx;

use super::runner::Runner;
use super::settle::result_of;
use super::{last_state, zone};
use crate::abort::{Abort, AbortCause};
use crate::allocation::records::AllocationRecord;
use crate::allocation::request::AllocationState;
use crate::config::duration;
use crate::shared::Shared;
use crate::shared::inbox::{Inbox, Opened};
use crate::shared::packets::Forwarder;
use crate::simulation::{Call, Identity};
use crate::state::{MatchState, Recovered};
use crate::storage::journal::Journal;
use crate::storage::records::{Head, Migration, Spec, StoredResult};
use crate::storage::{Part, ReadError, StoredHead};
use crate::ticket::TicketKey;

/// Crashes of a child process without a snapshot in between. A further one aborts the match.
const CRASHES_MAX: u32 = 3;

pub(crate) enum Opening {
    Running(Box<Runner>),
    /// The match cannot continue. The result is not stored yet.
    Aborted(Box<(Journal, StoredResult, Abort)>),
    /// Only the settlement remains.
    Ended(Box<(Journal, StoredResult)>),
    /// Its child process failed during the recovery.
    Crashed(Abort),
    /// This host has nothing to do for it.
    Nothing,
}

/// A match as of its head.
pub(crate) struct Restored {
    pub spec: Spec,
    pub state: MatchState,
    /// The last ticks of the replayed log segments.
    pub segments: Vec<u64>,
    /// The head after a migration, or with a zone's new data tables.
    pub migrated: Option<Head>,
}

/// Starts a match that is allocated to this host.
pub(crate) async fn start(shared: &Arc<Shared>, inbox: &Arc<Inbox>, id: u64) -> Opening {
    let record = shared.transact(id, "read an allocation", |tx| shared.allocator.get(tx, id)).await;
    let is_due = |it: &Arc<AllocationRecord>| {
        it.state() == AllocationState::Allocated && it.host == shared.node.as_str()
    };
    let Some(record) = record.filter(is_due) else { return Opening::Nothing };
    let key = (id, record.generation);
    let mut spec = record.spec.clone().unwrap_or_default();
    if shared.game.remote.is_some() {
        spec.date_ms = shared.now_ms();
    }

    let timeout = duration(shared.config.start_timeout);
    let created = tokio::time::timeout(timeout, create(shared, id, &record, &spec)).await;
    let (mut journal, state, identity) =
        match created.unwrap_or_else(|_| Err(format!("it timed out after {timeout:?}"))) {
            Ok(created) => created,
            Err(cause) => {
                shared.stats.failed_starts.increment(1);
                tracing::warn!(match_id = id, cause, "failed to start a match; releasing its reservation");
                let fail = |tx: &mut Tx| shared.allocator.fail(tx, key, &cause, &shared.placeable_hosts());
                shared.transact(id, "release a reservation", fail).await;
                return Opening::Nothing;
            }
        };
    // Tickets are issued as soon as Ready commits. Their joins wait in the inbox until the first tick.
    open(shared, inbox, &journal, &spec, &state);
    if !ready(shared, key, Some(&identity)).await {
        tracing::info!(
            match_id = id,
            "the allocation of a starting match was cancelled or has failed; stopping it"
        );
        drop(state);
        let _ = journal.discard().await;
        return Opening::Nothing;
    }
    journal.head.ready = true;
    match journal.commit().await {
        Ok(()) => Opening::Running(Box::new(Runner::new(shared, inbox, journal, state, &spec))),
        Err(_) => Opening::Nothing,
    }
}

/// Launches the simulation and stores the head.
async fn create(
    shared: &Shared,
    id: u64,
    record: &AllocationRecord,
    spec: &Spec,
) -> Result<(Journal, MatchState, Identity), String> {
    if record.incarnation != shared.incarnation || shared.is_suspended() {
        return Err("its host has stopped or restarted".to_owned());
    }
    // The allocator knows the number of loaded event-driven matches only from the last heartbeat.
    if !shared.game.is_event_driven && shared.hosted() > shared.config.capacity {
        return Err("its host is at capacity".to_owned());
    }
    let details = |abort: Abort| abort.details;
    let (mut instance, identity) = shared.launch(record.instance).await.map_err(details)?;
    let data = shared.data_for_start().await.map_err(|error| error.to_string())?;
    let data_hash = data.as_ref().map(|data| data.hash.clone()).unwrap_or_default();
    if let Some(data) = data.clone() {
        instance.set_data(data).await.map_err(details)?;
    }
    let mut state = MatchState::start(&shared.game, instance, spec, None, None).await.map_err(details)?;
    let mut head = Head {
        node: shared.node.to_string(),
        incarnation: shared.incarnation,
        epoch: 1,
        generation: record.generation,
        build: record.build.clone(),
        content: record.content,
        region: spec.region.clone(),
        hash: state.hash().await.map_err(details)?,
        logged: spec.ticks_per_commit > 0,
        data: data_hash,
        started_ms: if shared.game.is_event_driven { shared.now_ms() } else { 0 },
        ..Head::default()
    };
    shared.update_clock(&mut head);
    let journal = Journal::create(&shared.store, id, head, spec).await.map_err(|error| error.to_string())?;
    if let Some(data) = &data {
        shared.env.keep_data(data).await.map_err(|error| error.to_string())?;
    }
    Ok((journal.ok_or("another host has started it")?, state, identity))
}

async fn ready(shared: &Shared, key: (u64, u64), identity: Option<&Identity>) -> bool {
    let ready = |tx: &mut Tx| shared.allocator.ready(tx, key, identity, &shared.placeable_hosts());
    shared.transact(key.0, "publish the route of a match", ready).await
}

fn open(shared: &Shared, inbox: &Inbox, journal: &Journal, spec: &Spec, state: &MatchState) {
    let head = &journal.head;
    let players = state.ledger.seats.iter().filter(|seat| !seat.left);
    let packets = || Forwarder::new(journal.id, head.epoch, spec.seats.len(), spec.packet_bytes_per_second);
    inbox.opened.get_or_init(|| Opened {
        key: TicketKey::new(&spec.secret),
        generation: head.generation,
        epoch: head.epoch,
        received: state.ledger.received,
        accounts: Mutex::new(players.map(|seat| seat.admission.account.clone()).collect()),
        packets: shared.game.has_packets.then(packets).map(Mutex::new),
    });
}

/// Returns why a head cannot be resumed by any host.
pub(crate) fn unrecoverable(StoredHead { head, damaged, .. }: &StoredHead) -> Option<Abort> {
    if damaged.is_some() || head.zone.as_ref().is_some_and(|zone| zone.is_damaged) {
        return Some(crate::storage::damaged(format_args!("the head")));
    }
    if head.crashes > CRASHES_MAX {
        return Some(AbortCause::Crash.because(format!("its process failed {} times", head.crashes)));
    }
    let is_lost = head.ready && !head.logged && !head.frozen;
    is_lost.then(|| {
        AbortCause::HostLost
            .because("its host or process died, and mode results_only has no log to recover from")
    })
}

/// Takes a match over. With `verdict`, it is aborted instead of recovered.
pub(crate) async fn take_over(
    shared: &Arc<Shared>,
    inbox: &Arc<Inbox>,
    old: &StoredHead,
    verdict: Option<Abort>,
) -> Opening {
    let id = old.id;
    // A damaged head may belong to a match that has ended. It must not get a second result.
    if old.head.ended || old.damaged.is_some() {
        return take_over_ended(shared, old).await;
    }
    let restored = match unrecoverable(old).or(verdict) {
        Some(abort) => Err(abort),
        None => match shared.read(id, || restore(shared, id, &old.head)).await {
            Err(abort) if !fails_everywhere(shared, &old.head, abort.cause) => {
                return leave(shared, old, abort).await;
            }
            restored => restored,
        },
    };
    // The claim commits the migration.
    let migrated = restored.as_ref().ok().and_then(|restored| restored.migrated.clone());
    let next = migrated.map(|head| StoredHead { head, ..old.clone() });
    let Some(mut journal) =
        claim_with_data(shared, old, next.as_ref().unwrap_or(old), restored.is_ok()).await
    else {
        return Opening::Nothing;
    };
    if old.head.migration != journal.head.migration {
        tracing::info!(match_id = id, from = old.head.build, to = shared.game.build, "migrated a match");
    }
    if !journal.head.ready && !ready(shared, (id, journal.head.generation), None).await {
        let _ = journal.discard().await;
        return Opening::Nothing;
    }
    journal.head.ready = true;
    let Restored { spec, state, segments, .. } = match restored {
        Ok(restored) => restored,
        Err(abort) => return aborted(shared, journal, abort).await,
    };
    journal.segments = segments;
    if shared.game.is_zone() && !old.is_unloaded {
        // After a failure, the next takeover finds them.
        let _ = Box::pin(journal.remove_leftovers()).await;
    }
    // Without a log, the snapshot must stop being a point of recovery before any player sees a later tick.
    if std::mem::take(&mut journal.head.frozen) && !journal.head.logged && journal.commit().await.is_err() {
        return Opening::Nothing;
    }
    open(shared, inbox, &journal, &spec, &state);
    Opening::Running(Box::new(Runner::new(shared, inbox, journal, state, &spec)))
}

/// Damaged data is the same for every host, and so are a zone's failed `init` and a failed tick of remote rules.
fn fails_everywhere(shared: &Shared, head: &Head, cause: AbortCause) -> bool {
    match cause {
        AbortCause::Damaged => true,
        AbortCause::Panic | AbortCause::Limit if shared.game.remote.is_some() => true,
        _ => head.is_new_zone() && cause != AbortCause::NoHost,
    }
}

/// Takes over a match that has ended, or whose head is damaged.
async fn take_over_ended(shared: &Shared, old: &StoredHead) -> Opening {
    if shared.game.is_zone() {
        let rebuilt = zone::restoring::rebuild_head(shared, old).await;
        let Some(journal) = claim(shared, &rebuilt).await else { return Opening::Nothing };
        return aborted(shared, journal, crate::storage::damaged(format_args!("the head"))).await;
    }

    let Some(mut journal) = claim(shared, old).await else { return Opening::Nothing };
    let abort = match shared.read(old.id, || shared.store.result(old.id)).await {
        Ok(Some(result)) => {
            journal.head.events = result.head.events;
            return Opening::Ended(Box::new((journal, result)));
        }
        Ok(None) if journal.head.ended => AbortCause::Damaged.because("its result is missing"),
        Ok(None) => {
            journal.head.events = count_events(shared, old.id, 0).await;
            journal.head.ready = true;
            crate::storage::damaged(format_args!("the head"))
        }
        Err(abort) => abort,
    };
    aborted(shared, journal, abort).await
}

/// Also keeps a version of the data that a migration has chosen, or that an interrupted start may not have kept.
async fn claim_with_data(
    shared: &Shared,
    old: &StoredHead,
    next: &StoredHead,
    is_restored: bool,
) -> Option<Journal> {
    let hash = &next.head.data;
    if !is_restored
        || hash.is_empty()
        || !shared.game.reads_data
        || (old.head.ready && old.head.data == *hash)
    {
        return claim(shared, next).await;
    }

    // After a failure, the next scan restores the match again.
    let data = shared.env.data(Some(hash)).await.ok()??;
    let journal = claim(shared, next).await?;
    shared.persist(old.id, "keep the data tables of a match", || shared.env.keep_data(&data)).await;
    Some(journal)
}

async fn claim(shared: &Shared, old: &StoredHead) -> Option<Journal> {
    let resumed = StoredHead { head: shared.resume_clock(old), ..old.clone() };
    let claimed = Journal::claim(&shared.store, &resumed, (shared.node.as_str(), shared.incarnation)).await;
    claimed.unwrap_or_else(|error| {
        tracing::warn!(match_id = old.id, %error, "failed to take a match over; retrying");
        None
    })
}

/// Rebuilds a match from the storage with this host's code. It writes nothing.
pub(crate) async fn restore(shared: &Shared, id: u64, head: &Head) -> Result<Restored, ReadError> {
    let spec = shared.store.part(id, Part::Spec).await?;
    if shared.game.is_event_driven != (head.started_ms != 0) {
        return Err(AbortCause::HashMismatch
            .because("`Match::EVENT_DRIVEN` has changed since its start")
            .into());
    }
    match &head.zone {
        zone if zone.is_some() != shared.game.is_zone() => {
            Err(AbortCause::HashMismatch.because("its type has changed between matches and zones").into())
        }
        Some(zone) => Box::pin(zone::restoring::restore(shared, id, head, &zone.name, spec)).await,
        None => replay_or_migrate(shared, id, head, spec).await,
    }
}

pub(super) async fn replay_or_migrate(
    shared: &Shared,
    id: u64,
    head: &Head,
    spec: Spec,
) -> Result<Restored, ReadError> {
    let is_own = head.build == shared.game.build && head.content == shared.content;
    let game = &shared.game;
    if !is_own && game.remote.is_none() && game.continues.contains(&&*head.build) {
        return Box::pin(migrate(shared, id, head, spec)).await;
    }

    let instance = shared.launch_for(head).await?;
    match MatchState::recover(game, instance, (&shared.store, id), (&spec, head), head.snapshot).await {
        Ok(Recovered { state, segments, difference }) => {
            if let Some(difference) = difference {
                shared.stats.differing_replays.increment(1);
                tracing::warn!(
                    match_id = id,
                    difference,
                    "a room has replayed differently, and goes on from there; keep all that affects a tick in its state"
                );
            }
            Ok(Restored { spec, state, segments, migrated: None })
        }
        // These ticks did not panic before.
        Err(ReadError::Fatal(Abort { cause: AbortCause::Panic | AbortCause::Limit, details }))
            if game.remote.is_none() =>
        {
            Err(AbortCause::HashMismatch.because(format!("the replay failed: {details}")).into())
        }
        Err(error) => Err(error),
    }
}

/// Converts the final snapshot of an earlier build.
async fn migrate(shared: &Shared, id: u64, old: &Head, spec: Spec) -> Result<Restored, ReadError> {
    let failed = |why: &str| {
        AbortCause::HashMismatch.because(format!("failed to continue build {:?}: {why}", old.build))
    };
    let snapshot = old.final_snapshot().ok_or_else(|| failed("it has left no snapshot of the last tick"))?;
    let mut head = Head {
        build: shared.game.build.to_owned(),
        content: shared.content,
        truncated: false,
        ..old.clone()
    };
    let bytes = shared.store.snapshot(id, snapshot).await?;
    // A build with a new table or required column refuses the match's version, and takes the current one.
    if shared.lacks_data(&old.data).await {
        head.data = shared.current_data().await?;
    }
    let instance = shared.launch_for(&head).await?;
    let converting = async {
        let mut state =
            MatchState::start(&shared.game, instance, &spec, Some(&bytes), Some(&old.build)).await?;
        // A state that cannot be shown or saved must fail before the old build has lost the match.
        let output =
            state.inspect(Call { view: true, hash: true, snapshot: true, ..Call::default() }).await?;
        output.snapshot_error.map_or(Ok((state, output.hash)), |why| Err(AbortCause::Limit.because(why)))
    };
    let (state, hash) = converting.await.map_err(|abort: Abort| match abort.cause {
        AbortCause::Crash | AbortCause::Damaged => abort,
        _ => failed(&abort.details),
    })?;
    head.hash = hash.unwrap_or_default();
    head.migration = Some(Box::new(Migration { from: old.build.clone(), snapshot, hash: head.hash }));
    Ok(Restored { spec, state, segments: Vec::new(), migrated: Some(head) })
}

/// Leaves a match that this host has failed to restore to the other hosts.
async fn leave(shared: &Shared, old: &StoredHead, abort: Abort) -> Opening {
    let head = &old.head;
    if !head.released && head.node == shared.node.as_str() && head.incarnation == shared.incarnation {
        // The claim also stores the number of crashes.
        let Some(mut journal) = claim(shared, old).await else { return Opening::Nothing };
        if abort.cause == AbortCause::Crash && head.crashes < CRASHES_MAX {
            return Opening::Crashed(abort);
        }
        // The others take no match from a live owner. If this fails, one of them has it already.
        journal.head.released = true;
        let _ = journal.commit().await;
    }
    shared.record_failed_restore(old, abort);
    Opening::Nothing
}

/// Finds the number of committed events without the head. There are at least `count`.
pub(super) async fn count_events(shared: &Shared, id: u64, mut count: u64) -> u64 {
    loop {
        let key = shared.store.part_key(id, Part::Event(count + 1));
        match shared.read(id, || async { Ok(shared.store.load(crate::storage::DATA, &key).await?) }).await {
            Ok(Some(_)) => count += 1,
            _ => return count,
        }
    }
}

/// Builds the result of a match without a state, from its allocation.
async fn aborted(shared: &Shared, journal: Journal, abort: Abort) -> Opening {
    let id = journal.id;
    let record = shared.transact(id, "read an allocation", |tx| shared.allocator.get(tx, id)).await;
    let spec = record.and_then(|record| record.spec.clone()).unwrap_or_default();
    let mut result =
        result_of(&journal, abort.cause.name(), spec.public, spec.seats.iter().map(|seat| &seat.account));
    result.externals = last_state::externals(shared, &journal, &spec).await;
    Opening::Aborted(Box::new((journal, result, abort)))
}
