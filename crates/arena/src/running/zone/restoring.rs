//! Where the restore of a zone differs from that of a match: its first start, its data tables and a damaged head.

use crate::abort::AbortCause;
use crate::config::CommitMode;
use crate::running::opening::{Restored, count_events, replay_or_migrate};
use crate::shared::Shared;
use crate::state::MatchState;
use crate::storage::records::{Head, Spec};
use crate::storage::{Part, ReadError, StoredHead};

pub(in crate::running) async fn restore(
    shared: &Shared,
    id: u64,
    old: &Head,
    name: &str,
    mut spec: Spec,
) -> Result<Restored, ReadError> {
    let config = &shared.config;
    let configured = if config.commit == CommitMode::EveryTick { 1 } else { config.commit_every };
    let address = shared.zones().and_then(|zones| zones.address(name));
    if let Some(error) = address.as_ref().err().filter(|_| old.is_new_zone()) {
        return Err(AbortCause::NoHost.because(format!("only another build can start it: {error}")).into());
    }
    spec.ticks_per_commit = address.ok().and_then(|it| it.layout.ticks_per_commit).unwrap_or(configured);

    let mut head = old.clone();
    if head.is_new_zone() || head.is_zone_without_log() && shared.lacks_data(&head.data).await {
        head.data = shared.current_data().await?;
    }
    if head.build != shared.game.build {
        head.zone_mut().data_refused.clear();
    } else if head.final_snapshot().is_some() {
        head.content = shared.content;
    }
    if !head.is_new_zone() {
        let restored = replay_or_migrate(shared, id, &head, spec).await?;
        return Ok(Restored { migrated: restored.migrated.or(Some(head)), ..restored });
    }

    head.build = shared.game.build.to_owned();
    head.content = shared.content;
    head.zone_mut().data_seen = head.data.clone();
    let mut state =
        MatchState::start(&shared.game, shared.launch_for(&head).await?, &spec, None, None).await?;
    head.hash = state.hash().await?;
    Ok(Restored { spec, state, segments: Vec::new(), migrated: Some(head) })
}

/// Replaces a damaged head by one with which the zone can deliver its events and return its players.
pub(in crate::running) async fn rebuild_head(shared: &Shared, old: &StoredHead) -> StoredHead {
    let id = old.id;
    let name: String = shared.read(id, || shared.store.part(id, Part::ZoneName)).await.unwrap_or_default();
    let record = shared.transact(id, "read a zone", |tx| shared.zones()?.zone(tx, &name)).await;

    let events = count_events(shared, id, record.delivered).await;
    let mut head = Head { epoch: record.epoch, events, ..Head::of_zone(&name) };
    head.zone_mut().is_damaged = true;
    head.zone_mut().received = record.mailbox.first().map_or(record.sent, |mail| mail.number - 1);
    StoredHead { head, ..old.clone() }
}
