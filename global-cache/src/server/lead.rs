//! Starts and replaces the core. In Raft mode the leader runs it, and followers redirect providers there.

use std::cell::RefCell;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::rc::Rc;

use base::Epoch;
use consensus::{Error, Group, KvState, Leadership, LeadershipLost};
use node::Clock;
use tokio::io::{AsyncRead, AsyncWrite};
use wire::code;

use super::conn::{self, Admission};
use super::groups::{self, ShardClients};
use super::hub::Hub;
use super::query::Query;
use super::saved_state;
use crate::config::Config;
use crate::lock_manager::{Arbiter, Save, Status};
use crate::slots::Slots;

/// This member's hub, present while it is the leader.
#[derive(Default)]
pub(super) struct LeaderState {
    hub: RefCell<Option<Rc<Hub>>>,
}

impl LeaderState {
    pub fn serving(hub: Rc<Hub>) -> Self {
        Self { hub: RefCell::new(Some(hub)) }
    }

    pub fn hub(&self) -> Option<Rc<Hub>> {
        self.hub.borrow().clone()
    }

    /// Waits until a tick is due. The hub of a Raft member may be replaced at any time, so that member never sleeps.
    pub async fn next_tick(&self, is_replicated: bool) {
        match self.hub().filter(|_| !is_replicated) {
            Some(hub) => hub.next_tick().await,
            None => tokio::time::sleep(super::TICK).await,
        }
    }

    /// Runs the timers and returns the status, which is empty on a follower.
    pub fn tick(&self) -> Status {
        let Some(hub) = self.hub() else { return Status::default() };
        hub.tick();
        hub.status()
    }

    /// Serves or redirects a connection.
    pub fn take<S>(&self, admission: &Admission, stream: S, addr: SocketAddr, group: Option<&Group<KvState>>)
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        match self.hub() {
            Some(hub) => conn::open(&hub, admission, stream, addr),
            None => conn::redirect(admission, stream, addr, group.map_or_else(String::new, Group::leads_at)),
        }
    }

    /// Responds to an operator query. A follower knows no records.
    pub fn answer(&self, query: Query, group: Option<&Group<KvState>>) {
        match self.hub() {
            Some(hub) => query.answer(&hub),
            None => query.answer_nothing(&group.map_or_else(String::new, Group::leads_at)),
        }
    }

    /// The owned slots, or `None` on a follower.
    pub fn slots(&self) -> Option<Slots> {
        self.hub().map(|hub| hub.slots())
    }
}

/// Memory mode: restarts the core whenever its epoch turns out to be too low.
pub(super) async fn serve_alone(state: &LeaderState, config: &Config, clock: Clock) -> Infallible {
    while let Some(hub) = state.hub() {
        let core = Arbiter::new(config.settings(hub.retired().await), clock.now());
        state.hub.replace(Some(Rc::new(Hub::new(core, clock, config.terms(), false))));
        hub.goodbye(&code::NOT_LEADER, "").await;
    }
    std::future::pending().await
}

/// Serves whenever this member is the leader. Returns the reason if the member stops or the saved state is
/// unreadable.
pub(super) async fn lead(
    state: &LeaderState,
    group: &Group<KvState>,
    config: &Config,
    clock: Clock,
    (mut epoch, addr): (Epoch, SocketAddr),
    shards: &ShardClients,
) -> String {
    loop {
        let lead = match Leadership::take(group, epoch, addr).await {
            Ok(lead) => lead,
            Err(error) => return error.to_string(),
        };
        let core = match begin(&lead, config, clock) {
            Ok(core) => core,
            Err(unreadable) => return unreadable.to_string(),
        };
        let status = core.status();
        tracing::info!(epoch = %lead.epoch(), sessions = status.sessions, records = status.keys, "this node is now the global cache leader");
        metrics::counter!("linkstead_arbiter_leads_total").increment(1);
        let hub = Rc::new(Hub::new(core, clock, config.terms(), true));
        state.hub.replace(Some(hub.clone()));
        let lost = tokio::select! {
            biased;
            lost = commit_batches(&hub, &lead) => Some(lost),
            () = lead.over() => Some(LeadershipLost::Taken),
            next = hub.retired() => {
                epoch = next;
                None
            }
            never = groups::work(&hub, shards) => match never {},
        };
        state.hub.replace(None);
        let Some(lost) = lost else {
            // Replicated grants would keep their epoch, so providers must reassert them. If this save fails, the
            // next login requests the restart again.
            if !hub.status().warming {
                let _ = lead.save(&saved_state::batch(&[Save::Opened { grants: false }])).await;
            }
            hub.goodbye(&code::NOT_LEADER, "").await;
            continue;
        };
        tracing::warn!(epoch = %lead.epoch(), %lost, "this node is no longer the global cache leader; redirecting providers");
        hub.goodbye(&code::NOT_LEADER, &group.leads_at()).await;
        if let LeadershipLost::Group(Error::Stopped(why)) = lost {
            return why;
        }
    }
}

/// Restores the core from the state that earlier leaders saved.
fn begin(lead: &Leadership, config: &Config, clock: Clock) -> Result<Arbiter, saved_state::Unreadable> {
    let now = clock.now();
    let mut core = Arbiter::new(config.settings(lead.epoch()), now);
    let (mut saved, mut invalid) = (Vec::new(), None);
    lead.facts(&[], &mut |key, value| match saved_state::read(key, value) {
        Ok(save) => {
            saved.push(save);
            ControlFlow::Continue(())
        }
        Err(error) => {
            invalid = Some(error);
            ControlFlow::Break(())
        }
    });
    match invalid {
        Some(error) => Err(error),
        None => {
            core.restore(now, saved);
            Ok(core)
        }
    }
}

/// Commits each batch before performing it.
async fn commit_batches(hub: &Hub, lead: &Leadership) -> LeadershipLost {
    loop {
        let turn = hub.turn().await;
        let done = match (turn.saves.is_empty(), turn.asserts) {
            (false, _) => lead.save(&saved_state::batch(&turn.saves)).await,
            (true, true) => lead.confirm().await,
            (true, false) => Ok(()),
        };
        if let Err(lost) = done {
            return lost;
        }
        hub.say(turn);
    }
}
