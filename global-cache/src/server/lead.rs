//! One arbiter of several: whoever leads their group decides, the others send providers to it.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::rc::Rc;

use base::Epoch;
use consensus::{Error, Facts, Group, Lead, Lost};
use net::NetIo;
use node::Clock;
use tokio::io::{AsyncRead, AsyncWrite};
use wire::code;

use super::ask::Question;
use super::conn::{self, Door};
use super::facts;
use super::groups::{self, Company};
use super::hub::Hub;
use crate::arbiter::{Arbiter, Status};
use crate::config::Config;
use crate::slots::Slots;

/// What each member knows: the hub, while it leads.
#[derive(Default)]
pub(super) struct Post {
    hub: RefCell<Option<Rc<Hub>>>,
}

impl Post {
    pub fn serving(hub: Rc<Hub>) -> Self {
        Self { hub: RefCell::new(Some(hub)) }
    }

    pub fn hub(&self) -> Option<Rc<Hub>> {
        self.hub.borrow().clone()
    }

    /// Time has passed. What it knows then: nothing, while it does not lead.
    pub fn tick(&self) -> Status {
        let Some(hub) = self.hub() else { return Status::default() };
        hub.tick();
        hub.status()
    }

    /// Lets a provider in, or sends it on.
    pub fn take<S>(&self, door: &Door, stream: S, addr: SocketAddr, group: Option<&Group<Facts>>)
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        match self.hub() {
            Some(hub) => conn::open(&hub, door, stream, addr),
            None => conn::send_on(door, stream, addr, group.map_or_else(String::new, Group::leads_at)),
        }
    }

    /// Who does not lead knows of no record.
    pub fn answer(&self, question: Question, group: Option<&Group<Facts>>) {
        match self.hub() {
            Some(hub) => question.answer(&hub),
            None => question.answer_nothing(&group.map_or_else(String::new, Group::leads_at)),
        }
    }

    /// The slots that it decides over; `None`: another one does for it, as far as it knows.
    pub fn slots(&self) -> Option<Slots> {
        self.hub().map(|hub| hub.slots())
    }
}

/// Leads whenever it is this member's turn. Returns when the member has stopped, or what it was left can't be read.
pub(super) async fn lead<N: NetIo>(
    post: &Post,
    group: &Group<Facts>,
    config: &Config,
    clock: Clock,
    (epoch, addr): (Epoch, SocketAddr),
    company: &Company<N>,
) -> String {
    loop {
        let lead = match Lead::take(group, epoch, addr).await {
            Ok(lead) => lead,
            Err(error) => return error.to_string(),
        };
        let arbiter = match begin(&lead, config, clock) {
            Ok(arbiter) => arbiter,
            Err(unreadable) => return unreadable.to_string(),
        };
        let status = arbiter.status();
        tracing::info!(epoch = %lead.epoch(), sessions = status.sessions, records = status.keys, "this arbiter leads");
        metrics::counter!("linkstead_arbiter_leads_total").increment(1);
        let hub = Rc::new(Hub::new(arbiter, clock, config.terms(), true));
        post.hub.replace(Some(hub.clone()));
        let lost = tokio::select! {
            biased;
            lost = turns(&hub, &lead) => lost,
            () = lead.over() => Lost::Taken,
            never = groups::work(&hub, company) => match never {},
        };
        post.hub.replace(None);
        tracing::warn!(epoch = %lead.epoch(), %lost, "this arbiter leads no more");
        hub.goodbye(&code::NOT_LEADER, &group.leads_at()).await;
        if let Lost::Group(Error::Stopped(why)) = lost {
            return why;
        }
    }
}

/// The core as the leads before have left it.
fn begin(lead: &Lead, config: &Config, clock: Clock) -> Result<Arbiter, facts::Unreadable> {
    let now = clock.now();
    let mut arbiter = Arbiter::new(config.settings(lead.epoch()), now);
    let (mut saved, mut odd) = (Vec::new(), None);
    lead.facts(&[], &mut |key, value| match facts::read(key, value) {
        Ok(save) => {
            saved.push(save);
            ControlFlow::Continue(())
        }
        Err(error) => {
            odd = Some(error);
            ControlFlow::Break(())
        }
    });
    match odd {
        Some(error) => Err(error),
        None => {
            arbiter.restore(now, saved);
            Ok(arbiter)
        }
    }
}

/// Has each turn saved before it is said.
async fn turns(hub: &Hub, lead: &Lead) -> Lost {
    loop {
        let turn = hub.turn().await;
        let done = match (turn.saves.is_empty(), turn.asserts) {
            (false, _) => lead.save(&facts::batch(&turn.saves)).await,
            (true, true) => lead.confirm().await,
            (true, false) => Ok(()),
        };
        if let Err(lost) = done {
            return lost;
        }
        hub.say(turn);
    }
}
