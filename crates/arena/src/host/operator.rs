//! The operations of `linkstead match`, with results in JSON. Any host of the match type can serve them.

use std::time::Duration;

use prost::Message;
use serde_json::{Value, json};
use wire::arena::message::State;
use wire::arena::{Refusal, delta};

use super::upkeep::HOSTS_MAX;
use super::{Host, MatchType, Shared};
use crate::AllocationState;
use crate::environment::PeerAction;
use crate::error::Error;
use crate::recording::{Archive, replayable};
use crate::shared::inbox::Command;
use crate::state::MatchState;
use crate::storage::records::{Head, HostRecord, StoredResult};
use crate::storage::zone::NEVER;
use crate::storage::{Part, ReadError, StoredHead};

/// Attempts of a replay, during which the owner may truncate the log.
const REPLAY_ATTEMPTS: usize = 3;
const QUEUES_TIMEOUT: Duration = Duration::from_millis(500);
const END_POLL_INTERVAL: Duration = Duration::from_millis(50);

impl Host {
    /// Returns this host's state for `/status`. `reset` restarts the tick statistics.
    pub fn status(&self, reset: bool) -> Value {
        let mut status = host_json(&self.0.record());
        status["type"] = self.0.game.name.into();
        status["module"] = self.0.game.module.into();
        status["zones"] = self.0.game.is_zone().into();
        status["reply_delay_us"] = (self.0.reply_delay().as_micros() as u64).into();
        status["state_percent"] = self.0.state_share().into();
        status["ticks"] = self.0.stats.json(reset);
        status
    }

    /// Lists the live hosts, the queues, and the first `limit` matches that are not settled. `total` counts the
    /// loaded ones, and at most 256 unloaded ones follow them.
    pub async fn list(&self, limit: usize) -> Result<Value, Error> {
        let heads = self.0.store.heads().await?;
        let hosts: Vec<_> = self.0.membership.lock().alive().map(host_json).collect();
        let mut unloaded =
            if self.0.store.unloads { self.0.store.first_unloaded().await? } else { Vec::new() };
        unloaded.retain(|stored| !stored.head.is_new_zone());
        // The matches matter most while the records are unavailable.
        let queues =
            tokio::time::timeout(QUEUES_TIMEOUT, self.0.describe_queues()).await.ok().and_then(Result::ok);
        let matches: Vec<_> =
            heads.iter().chain(&unloaded).take(limit).map(|stored| self.0.head_json(stored)).collect();
        let (name, module) = (self.0.game.name, self.0.game.module);
        Ok(json!({
            "type": name, "module": module, "hosts": hosts, "queues": queues, "total": heads.len(),
            "matches": matches,
        }))
    }

    /// Lists one unloaded match of each build, in the form of [`list`](Self::list).
    pub async fn unloaded_builds(&self) -> Result<Value, Error> {
        let unloaded = self.0.store.unloaded_of_each_build().await?;
        let matches: Vec<_> = unloaded.iter().map(|stored| self.0.head_json(stored)).collect();
        Ok(json!({ "type": self.0.game.name, "module": self.0.game.module, "matches": matches }))
    }

    /// Returns the matches that are allocated and have not started.
    pub async fn starting(&self) -> Result<Vec<u64>, Error> {
        let allocator = &self.0.allocator;
        let hosts = allocator.tables.reservations.scan_prefix(&(allocator.module,), None, HOSTS_MAX).await?;
        let reserved = hosts.iter().flat_map(|(_, host)| &host.matches);
        Ok(reserved
            .filter(|it| it.state == AllocationState::Allocated as u32)
            .map(|it| it.match_id)
            .collect())
    }

    /// Returns whether a match of this type has this id.
    pub async fn has(&self, id: u64) -> Result<bool, Error> {
        let Shared { store, allocator, .. } = &*self.0;
        Ok(store.find_head(id).await?.is_some()
            || store.result(id).await?.is_some()
            || self.0.db().run(|tx| allocator.get(tx, id)).await?.is_some())
    }

    /// Returns the node and the epoch in a match's head.
    pub async fn owner(&self, id: u64) -> Result<Option<(String, u64)>, Error> {
        Ok(self.0.store.find_head(id).await?.map(|stored| (stored.head.node, stored.head.epoch)))
    }

    /// Describes a match's allocation, head and result. Each is `null` if it does not exist.
    pub async fn show(&self, id: u64) -> Result<Value, Error> {
        let shared = &self.0;
        let (head, result) = (shared.store.find_head(id).await?, shared.store.result(id).await?);
        let allocation = shared.db().run(|tx| shared.allocator.get(tx, id)).await?.map(|record| {
            let spec = record.spec.clone().unwrap_or_default();
            let seats = spec.seats.iter();
            let seats: Vec<_> = seats.map(|it| json!({ "account": it.account, "party": it.party, "team": it.team, "bot": it.is_bot })).collect();
            json!({
                "request": record.request, "generation": record.generation, "host": record.host,
                "state": format!("{:?}", record.state()).to_lowercase(), "failure": record.failure,
                "seats": seats, "region": spec.region, "public": spec.public, "ticks_per_commit": spec.ticks_per_commit,
                "events_delivered": record.delivered, "settled": record.settled, "queue": record.queue,
                "turn": record.turn_accounts(),
            })
        });
        let head = head.map(|stored| shared.head_json(&stored));
        let result = result.map(|stored| result_json(&shared.game, &stored));
        Ok(
            json!({ "id": id, "type": shared.game.name, "allocation": allocation, "head": head, "result": result }),
        )
    }

    /// Moves a running match to `successor`, or to any fitting host if that is empty.
    pub async fn hand_over(&self, id: u64, successor: &str) -> Result<Value, Error> {
        let from = self.owner(id).await?.map(|(node, _)| node);
        let epoch = self.0.route(id, PeerAction::HandOver { successor: successor.to_owned() }).await?;
        let to = self.owner(id).await?.map(|(node, _)| node);
        Ok(json!({ "id": id, "from": from, "to": to, "epoch": u64::decode(&epoch[..]).unwrap_or_default() }))
    }

    /// Returns the encoded entities that a seat sees now, or those of the spectators.
    pub async fn entities(&self, id: u64, seat: Option<u32>) -> Result<Value, Error> {
        let state = self.0.route(id, PeerAction::Inspect { seat }).await?;
        let state = State::decode(&state[..]).map_err(|error| Error::Unavailable(error.to_string()))?;
        let entities = delta::apply(&Default::default(), &state.changes)
            .map_err(|error| Error::Unavailable(error.to_string()))?;
        let entities: Vec<_> =
            entities.iter().map(|(id, bytes)| json!({ "id": id, "hex": hex(bytes) })).collect();
        Ok(json!({ "id": id, "tick": state.tick, "entities": entities }))
    }

    /// Records a CPU profile of the process that has a room of this host, as the text of a `.cpuprofile`.
    pub async fn profile(&self, id: u64, duration: Duration) -> Result<Value, Error> {
        let inbox =
            self.0.inbox(id).ok_or_else(|| Error::invalid("the match does not run on this provider"))?;
        let profile = inbox.command(|reply| Command::Profile(duration, reply)).await?;
        Ok(json!({ "id": id, "profile": profile }))
    }

    /// Aborts a match, and describes it once it has a result. The caller needs a timeout.
    pub async fn end(&self, id: u64) -> Result<Value, Error> {
        if self.0.game.is_zone() {
            return Err(Error::invalid("a zone never ends; close or reset it by its name"));
        }

        loop {
            match self.0.route(id, PeerAction::End).await {
                Err(Error::Refused(Refusal::Ended, _)) => return self.show(id).await,
                // Only the result is durable, so the request is repeated until there is one.
                Ok(_) | Err(Error::Refused(Refusal::Recovering, _)) => {
                    tokio::time::sleep(END_POLL_INTERVAL).await
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Returns the stored matches of this type.
    pub fn archive(&self) -> Archive {
        Archive::new(self.0.store.storage.clone(), &self.0.game)
    }

    /// Returns the stored bundle of the data tables and scripts with this hash.
    pub async fn bundle(&self, hash: &str) -> Result<Vec<u8>, Error> {
        let data =
            self.0.env.data(Some(hash)).await.map_err(|error| Error::Unavailable(error.to_string()))?;
        data.map(|data| data.bundle.into()).ok_or_else(|| Error::invalid("this game has no data tables"))
    }

    /// Replays a match's stored log without changing anything, and compares every hash. `problem` is `null` if all
    /// are equal.
    pub async fn replay(&self, id: u64) -> Result<Value, Error> {
        let (shared, mut attempts) = (&self.0, 0);
        loop {
            let head = replayable(&shared.store, id).await?;
            let snapshot = head.replay_start();
            let instance = shared.launch_for(&head).await?;
            let replaying = async {
                let spec = shared.store.part(id, Part::Spec).await?;
                MatchState::recover(&shared.game, instance, (&shared.store, id), (&spec, &head), snapshot)
                    .await
            };
            attempts += 1;
            let problem = match Box::pin(replaying).await {
                Ok(recovered) => recovered.difference,
                Err(error @ (ReadError::Storage(_) | ReadError::Data(_))) => return Err(error.into()),
                Err(ReadError::Fatal(_))
                    if replayable(&shared.store, id).await?.snapshot != head.snapshot =>
                {
                    match attempts {
                        REPLAY_ATTEMPTS => {
                            return Err(Error::Unavailable(
                                "its log was truncated during the replay; retry".into(),
                            ));
                        }
                        _ => continue,
                    }
                }
                Err(ReadError::Fatal(abort)) => Some(abort.to_string()),
            };
            let (from, hash) = (snapshot.map_or(0, |snapshot| snapshot.tick), format!("{:016x}", head.hash));
            return Ok(
                json!({ "id": id, "from_tick": from, "to_tick": head.tick, "hash": hash, "problem": problem }),
            );
        }
    }
}

impl Shared {
    pub(super) fn head_state(&self, StoredHead { head, damaged, .. }: &StoredHead) -> &'static str {
        let is_alive = self
            .membership
            .lock()
            .alive()
            .any(|it| it.node == head.node && it.incarnation == head.incarnation);
        match head {
            _ if damaged.is_some() => "damaged",
            Head { ended: true, .. } => "settling",
            Head { wake_ms: 1.., .. } => "unloaded",
            Head { released: true, .. } => "released",
            _ if !is_alive => "orphaned",
            Head { ready: false, .. } => "starting",
            _ => "running",
        }
    }

    fn head_json(&self, stored @ StoredHead { id, head, .. }: &StoredHead) -> Value {
        let state = self.head_state(stored);
        json!({
            "id": id, "state": state, "node": head.node, "incarnation": head.incarnation, "epoch": head.epoch,
            "generation": head.generation, "build": head.build, "region": head.region, "tick": head.tick,
            "version": version_of(head),
            "hash": format!("{:016x}", head.hash), "snapshot_tick": head.snapshot.map(|it| it.tick), "events": head.events,
            "wake_ms": Some(head.wake_ms).filter(|it| ![0, NEVER].contains(it)),
            "tick_us": Some(head.tick_micros).filter(|it| *it > 0),
            "zone": head.zone.as_ref().map(|zone| &zone.name),
            "migration": head.migration.as_ref().map(|it| json!({ "from": it.from, "tick": it.snapshot.tick })),
        })
    }
}

fn host_json(host: &HostRecord) -> Value {
    json!({
        "node": host.node, "incarnation": host.incarnation, "region": host.region, "build": host.build,
        "content": format!("{:016x}", host.content), "matches": host.matches, "capacity": host.capacity,
        "available": host.available, "slow": host.slow, "continues": host.continues,
    })
}

pub(super) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Returns the start of the hash of a match's data tables and scripts, as `data list` shows it.
fn version_of(head: &Head) -> Option<&str> {
    head.data.get(..12)
}

fn result_json(game: &MatchType, stored: &StoredResult) -> Value {
    let StoredResult { result, head, details, .. } = stored;
    let players = result.players.iter();
    let players =
        players.map(|it| json!({ "seat": it.seat, "account": it.account, "processed": it.processed }));
    let summary = hex(&result.summary);
    let winners = if result.aborted.is_empty() { (game.winners)(&result.summary) } else { Vec::new() };
    json!({
        "epoch": result.epoch, "tick": result.tick, "aborted": Some(&result.aborted).filter(|it| !it.is_empty()),
        "build": head.build, "version": version_of(head), "events": head.events, "players": players.collect::<Vec<_>>(), "summary_hex": summary,
        "winners": winners, "error": Some(details).filter(|it| !it.is_empty()),
    })
}
