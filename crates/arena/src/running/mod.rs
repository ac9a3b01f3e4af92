//! The task of one match on this host: it opens the match, runs its ticks, and settles or releases it.
//!
//! | module | purpose |
//! |---|---|
//! | `opening`, `settle` | the start or recovery, and the delivery of events and the result |
//! | `last_state` | the state of aborted remote rules, for their result |
//! | `seat_review` | the removal of banned players, and of late ones who never come |
//! | `admission`, `viewers`, `snapshots` | the parts of a tick |
//! | `runner` | the core of every tick: select, simulate, commit, send |
//! | `ticking`, `event_driven`, `zone` | the drivers, which decide when the core runs |

pub(crate) mod admission;
mod event_driven;
mod last_state;
pub(crate) mod opening;
pub(crate) mod runner;
mod seat_review;
pub(crate) mod settle;
pub(crate) mod snapshots;
pub(crate) mod ticking;
mod viewers;
pub(crate) mod zone;

use std::sync::Arc;
use std::time::Duration;

use node::trace::Scope;
use tokio_util::sync::CancellationToken;
use wire::arena::Refusal;
use wire::arena::message::Moved;

use crate::abort::{Abort, AbortCause};
use crate::allocation::seats::Leaver;
use crate::environment::{Connection, Push};
use crate::shared::Shared;
use crate::shared::inbox::{Handover, Inbox, Reply};
use crate::storage::StoredHead;
use crate::storage::journal::Journal;
use crate::storage::records::StoredResult;
use event_driven::EventDriven;
use opening::Opening;
use runner::{Runner, Stop};
use ticking::Ticking;

/// Delay before a crashed child process is replaced.
const RESTART_DELAY: Duration = Duration::from_millis(100);
/// A longer cause of an abort is cut in the result.
const DETAILS_CHARS_MAX: usize = 2_000;

pub(crate) enum Beginning {
    Start,
    /// The reply receives the new epoch once the match accepts joins.
    TakeOver {
        old: Box<StoredHead>,
        verdict: Option<Abort>,
        opened: Option<Reply<u64>>,
    },
}

/// The work that remains once this host no longer lists the match.
enum Exit {
    Done,
    Released(Handover),
    Crashed(Abort),
    /// A zone continues in its next epoch.
    Restart,
}

/// Lists a match on this host while its task runs.
struct Listing(Arc<Shared>, u64, Arc<Inbox>);

impl Drop for Listing {
    fn drop(&mut self) {
        self.2.close(Refusal::Recovering);
        self.0.matches.lock().remove(&self.1);
        // It may leave a deadline, data that expires, or a head without an owner.
        self.0.dormancy().wake();
    }
}

/// Spawns the task of a match, unless this host already has one.
pub(crate) fn spawn(shared: &Arc<Shared>, id: u64, beginning: Beginning) {
    let inbox = match shared.matches.lock().entry(id) {
        std::collections::btree_map::Entry::Vacant(entry) => entry.insert(Arc::default()).clone(),
        std::collections::btree_map::Entry::Occupied(_) => return,
    };
    shared.match_added.notify_waiters();
    shared.dormancy().wake();

    let (listing, host) = (Listing(shared.clone(), id, inbox), shared.clone());
    let _scope = Scope { match_id: Some(id), ..Scope::NONE }.enter();
    shared.spawn(Box::pin(async move {
        let exit = tokio::select! {
            biased;
            exit = own(&host, &listing.2, id, beginning) => exit,
            () = listing.2.abandoned.notified() => Exit::Done,
        };
        if let Exit::Crashed(abort) = &exit {
            tracing::error!(
                match_id = id,
                cause = abort.details,
                "failed to run a match in its process; recovering it"
            );
            listing.2.close(Refusal::Recovering);
            tokio::time::sleep(RESTART_DELAY).await;
        }
        drop(listing);
        match exit {
            Exit::Done => {}
            Exit::Released(handover) => host.complete_handover(id, handover).await,
            // If this fails, the next scan finds the match.
            Exit::Crashed(_) => drop(host.adopt(id, 1).await),
            Exit::Restart => drop(host.adopt(id, 0).await),
        }
    }));
}

async fn own(shared: &Arc<Shared>, inbox: &Arc<Inbox>, id: u64, beginning: Beginning) -> Exit {
    let is_orphan = matches!(beginning, Beginning::TakeOver { verdict: Some(_), .. });
    let (opening, opened) = match beginning {
        Beginning::Start => (Box::pin(opening::start(shared, inbox, id)).await, None),
        Beginning::TakeOver { old, verdict, opened } => {
            let mut opening = Box::pin(opening::take_over(shared, inbox, &old, verdict)).await;
            if let Opening::Running(runner) = &opening
                && old.is_unloaded
            {
                free_leavers(shared, runner);
            } else if let Opening::Running(runner) = &mut opening {
                runner.attendance.resumed_at = shared.age();
                let (head, stats) = (&runner.journal.head, &shared.stats);
                if old.head.released { &stats.handovers } else { &stats.takeovers }.increment(1);
                let (epoch, tick, how) =
                    (head.epoch, head.tick, if old.head.released { "handover" } else { "takeover" });
                tracing::info!(match_id = id, epoch, tick, from = old.head.node, how, "resumed a match");
                announce(shared, runner);
                free_leavers(shared, runner);
            }
            (opening, opened)
        }
    };
    match opening {
        Opening::Running(runner) => {
            if let Some(opened) = opened {
                // The previous owner may have stopped waiting.
                let _ = opened.send(Ok(runner.journal.head.epoch));
            }
            return match shared.game.is_zone() {
                true => Box::pin(zone::run(shared, inbox, runner)).await,
                false => run(shared, inbox, runner).await,
            };
        }
        Opening::Aborted(aborted) => {
            drop(opened);
            let (journal, result, cause) = *aborted;
            match shared.game.is_zone() {
                true => zone::abort(shared, inbox, journal, &cause, is_orphan).await,
                false => abort(shared, inbox, (journal, result), &cause, Vec::new()).await,
            }
        }
        Opening::Ended(ended) => {
            drop(opened);
            inbox.close(Refusal::Ended);
            settle::settle(shared, ended.0, &ended.1, Vec::new()).await;
        }
        Opening::Crashed(abort) => return Exit::Crashed(abort),
        Opening::Nothing => {}
    }
    Exit::Done
}

/// Routes the players of a resumed match to this host, and updates the allocation. The match waits for neither.
fn announce(shared: &Arc<Shared>, runner: &Runner) {
    let (id, head, seats) = (runner.journal.id, runner.journal.head.clone(), &runner.state.ledger.seats);
    let connected = seats.iter().filter(|seat| seat.connected);
    let connections: Vec<_> = connected.filter_map(|seat| Connection::of(&seat.admission)).collect();
    let host = shared.clone();
    shared.spawn(async move {
        // A player whose connection is gone joins again by itself.
        let _ = host.env.bind(connections.clone()).await;
        let moved = Moved { match_id: id, epoch: head.epoch };
        connections.iter().for_each(|connection| host.env.push(connection, Push::Moved(&moved)));
        if !host.game.is_zone() {
            host.transact(id, "move the reservation of a match", |tx| host.allocator.follow(tx, id, &head))
                .await;
        }
    });
}

/// The previous owner may have stopped between a player's leave and its transaction.
fn free_leavers(shared: &Arc<Shared>, runner: &Runner) {
    let seats = runner.state.ledger.seats.iter();
    let left: Vec<_> =
        seats.filter(|seat| seat.left && !seat.admission.account.is_empty()).map(Leaver::of).collect();
    if !left.is_empty() {
        let host = shared.clone();
        let id = runner.journal.id;
        shared.spawn(async move { host.vacate(id, &left).await });
    }
}

/// Runs a match that ends with a result.
async fn run(shared: &Arc<Shared>, inbox: &Arc<Inbox>, mut runner: Box<Runner>) -> Exit {
    let stop = until_stop(shared, &mut runner).await;
    let viewers = runner.selector.viewers.connections();
    match stop {
        Stop::Finished(result) => {
            inbox.close(Refusal::Ended);
            shared.stats.ended("finished").increment(1);
            settle::settle(shared, into_journal(runner), &result, viewers).await;
        }
        Stop::Aborted(cause) if cause.cause == AbortCause::Crash => {
            // An overlapping commit would make the claim of the recovery fail. A takeover needs no handling here.
            let _ = runner.journal.finish_commit().await;
            return Exit::Crashed(cause);
        }
        Stop::Aborted(cause) => {
            let result = runner.result(cause.cause.name());
            abort(shared, inbox, (into_journal(runner), result), &cause, viewers).await;
        }
        stop => return leave(shared, &runner, stop),
    }
    Exit::Done
}

/// Also delivers the events of the match, and reviews its seats.
async fn until_stop(shared: &Arc<Shared>, runner: &mut Runner) -> Stop {
    let id = runner.journal.id;
    let events = runner.events.subscribe();
    let host = shared.clone();
    let delivering = CancellationToken::new();
    let _ends = delivering.clone().drop_guard();

    let absence_max = runner.attendance.absence_max();
    if !shared.game.is_zone() {
        let host = shared.clone();
        let inbox = runner.inbox.clone();
        let reviewing = async move { seat_review::run(&host, &inbox, id, absence_max).await };
        let reviewing = delivering.clone().run_until_cancelled_owned(reviewing);
        shared.spawn(async move { _ = reviewing.await });
    }
    shared.spawn(async move {
        _ = delivering.run_until_cancelled(settle::follow_events(&host, id, events)).await
    });

    let Err(stop) = match shared.game.is_event_driven {
        true => Box::pin(EventDriven.run(runner)).await,
        false => Ticking::new(runner).run(runner).await,
    };
    stop
}

/// Ends the work on a match that goes on elsewhere or later.
fn leave(shared: &Shared, runner: &Runner, stop: Stop) -> Exit {
    let match_id = runner.journal.id;
    if matches!(stop, Stop::Deposed) {
        tracing::warn!(match_id, "another host has taken a match over; stopping it here");
    }
    let Stop::Released(handover) = stop else { return Exit::Done };

    // The successor knows only the players.
    let spectators = runner.selector.viewers.members().filter(|it| it.viewer == crate::Viewer::Spectator);
    let moved = Moved { match_id, epoch: runner.journal.head.epoch + 1 };
    spectators.for_each(|member| shared.env.push(&member.connection, Push::Moved(&moved)));
    Exit::Released(handover)
}

/// Stops the simulation, and fails the requests that still wait.
fn into_journal(runner: Box<Runner>) -> Journal {
    runner.journal
}

async fn abort(
    shared: &Shared,
    inbox: &Inbox,
    (mut journal, mut result): (Journal, StoredResult),
    Abort { cause, details }: &Abort,
    viewers: Vec<Connection>,
) {
    result.details = format!("{details:.DETAILS_CHARS_MAX$}");
    if shared.game.remote.is_some() && journal.finish_commit().await.is_ok() {
        result.state = Box::pin(last_state::export(shared, &journal)).await;
    }

    journal.end(&mut result);
    if journal.commit().await.is_err() {
        return;
    }
    inbox.close(Refusal::Ended);
    shared.stats.ended(cause.name()).increment(1);
    let match_id = journal.id;
    match cause {
        AbortCause::Abandoned => tracing::info!(match_id, details, "aborted an abandoned match"),
        AbortCause::Operator => tracing::info!(match_id, "aborted a match for an operator"),
        _ if cause.retains_data() => tracing::error!(
            match_id, %cause, details,
            "failed to recover a match; aborted it and retained its data; inspect it with `linkstead match replay`"
        ),
        _ => tracing::error!(match_id, %cause, details, "failed to continue a match; aborted it"),
    }
    settle::settle(shared, journal, &result, viewers).await;
}
