//! Further groups of arbiters. Each decides over the slots of records that were moved to it, and is spoken to over a connection of
//! its own, under the session that the first group has given; the lease is the first group's alone.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{Fence, Generation};
use global_cache::slots::{FIRST, Routes};
use net::NetIo;
use net::inbox::SCRATCH_BYTES;
use net::link::{self, Closed, Handler, Link};
use parking_lot::RwLock;
use tokio::sync::watch;
use tokio::task::{AbortHandle, spawn_local};
use wire::cache::{self, message};
use wire::code;
use wire::node::Frame;

use super::keeper::{Keeper, OVERDUE};
use super::line::EARLY_WORDS_MAX;
use super::words;
use crate::arbiter::routing::Routing;
use crate::arbiter::{Heard, Word};

/// How long a dial with its hellos may take, and the answer to a join.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);
const JOIN_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a group is asked whether it is still there.
const LOOK: Duration = Duration::from_millis(500);
/// Between two tries.
const AGAIN: Duration = Duration::from_millis(100);

/// What is known of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Groups {
    pub routes: Routes,
    /// Where the members of each are, without the first.
    pub places: BTreeMap<String, Vec<String>>,
}

/// The connections to them, as callers use them.
#[derive(Debug, Default)]
pub(super) struct Others {
    /// There is more than one group.
    several: AtomicBool,
    open: RwLock<Open>,
}

#[derive(Debug, Default)]
struct Open {
    routing: Routing,
    links: BTreeMap<String, Link>,
}

impl Others {
    pub fn are_there(&self) -> bool {
        self.several.load(Ordering::Acquire)
    }

    /// Has the words of each group said in their order. `say` hears no link for the first group's.
    pub fn split(&self, words: &mut Vec<Word>, say: impl Fn(Option<&Link>, &mut Vec<Word>)) {
        let open = self.open.read();
        let mut split: BTreeMap<&str, Vec<Word>> = BTreeMap::new();
        for word in words.drain(..) {
            split.entry(open.routing.group(&word)).or_default().push(word);
        }
        for (group, mut words) in split {
            match open.links.get(group) {
                Some(link) => say(Some(link), &mut words),
                None if group == FIRST => say(None, &mut words),
                // Asked again as soon as there is a connection.
                None => super::lost("no_session", words.len()),
            }
        }
    }

    pub fn flush(&self) {
        if self.are_there() {
            self.open.read().links.values().for_each(|link| link.outbox.flush());
        }
    }

    /// See [`Routing::heard`].
    pub fn learn(&self, group: &str, heard: &[Heard]) {
        let has_news = |open: &Open| heard.iter().any(|heard| open.routing.is_news(group, heard));
        if self.are_there() && has_news(&self.open.read()) {
            let mut open = self.open.write();
            heard.iter().for_each(|heard| open.routing.heard(group, heard));
        }
    }

    fn know(&self, groups: &Groups) {
        let mut open = self.open.write();
        open.links.retain(|group, _| groups.places.contains_key(group));
        self.several.store(!groups.places.is_empty(), Ordering::Release);
        open.routing.listed(&groups.routes);
        open.routing.retain(|group| group == FIRST || groups.places.contains_key(group));
    }
}

/// Ends with whoever holds it.
struct Line(AbortHandle);

impl Drop for Line {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Keeper {
    /// Keeps a connection to each further group, for as long as there is one.
    pub async fn others<N: NetIo>(self: &Rc<Self>, net: N, mut known: watch::Receiver<Arc<Groups>>) {
        let mut lines: BTreeMap<String, Line> = BTreeMap::new();
        loop {
            let groups = known.borrow_and_update().clone();
            self.shared.others.know(&groups);
            lines.retain(|group, _| groups.places.contains_key(group));
            for group in groups.places.keys().filter(|group| !lines.contains_key(*group)).collect::<Vec<_>>()
            {
                let line = self.clone().line(net.clone(), group.clone(), known.clone());
                lines.insert(group.clone(), Line(spawn_local(line).abort_handle()));
            }
            if known.changed().await.is_err() {
                // Nobody says anything new; what is known stays true.
                std::future::pending::<()>().await;
            }
        }
    }

    async fn line<N: NetIo>(self: Rc<Self>, net: N, group: String, known: watch::Receiver<Arc<Groups>>) {
        let (mut session, mut sent_on) = (self.session_changes(), None);
        for turn in 0.. {
            let Ok(Some(fence)) = session.wait_for(Option::is_some).await.map(|fence| *fence) else { return };
            let listed = || {
                let places = known.borrow().places.get(&group).cloned().unwrap_or_default();
                (!places.is_empty()).then(|| places[turn % places.len()].clone())
            };
            if let Some(address) = sent_on.take().or_else(listed) {
                let over = session.wait_for(|now| *now != Some(fence));
                sent_on = tokio::select! {
                    biased;
                    _ = over => None,
                    sent_on = self.join(&net, &address, &group, fence) => sent_on,
                };
                self.shared.others.open.write().links.remove(&group);
            }
            tokio::time::sleep(AGAIN).await;
        }
    }

    /// The life of one connection. Where to go next, if it said so.
    async fn join<N: NetIo>(
        self: &Rc<Self>,
        net: &N,
        address: &str,
        group: &str,
        fence: Fence,
    ) -> Option<String> {
        let dialled = tokio::time::timeout(DIAL_TIMEOUT, self.dial(net, address)).await;
        let (stream, peer) = match dialled {
            Ok(Ok(greeted)) => greeted,
            Ok(Err(error)) => {
                tracing::debug!(%address, %error, group, "no connection to a further group of arbiters");
                return None;
            }
            Err(_) => return None,
        };
        let (mut read, write) = tokio::io::split(stream);
        let link = Link::new(peer, Generation(0), write);
        let ear = Rc::new(Ear {
            keeper: self.clone(),
            fence,
            group: group.to_owned(),
            joined: Cell::default(),
            heard: RefCell::default(),
        });
        let mut inbound = Inbound(ear.clone());
        let joining = async {
            let join = message::Join { epoch: fence.epoch.0, session: fence.session };
            match link.call::<message::Welcome>(cache::JOIN, &join, JOIN_TIMEOUT).await {
                Ok(_) => {
                    tracing::info!(arbiter = %link.peer.node, group, "joined a further group of arbiters");
                    self.shared.others.open.write().links.insert(group.to_owned(), link.clone());
                    self.hear.resumed();
                    ear.joined.set(true);
                    ear.deliver();
                    until_silent(&link).await;
                }
                Err(error) => {
                    tracing::debug!(%error, group, "not let in by a further group of arbiters");
                }
            }
        };
        let mut scratch = vec![0; SCRATCH_BYTES];
        let closed = tokio::select! {
            biased;
            closed = link::serve(&link, &mut read, &mut scratch, &mut inbound) => closed,
            () = joining => Closed::Silent,
        };
        link.outbox.abandon();
        match closed {
            Closed::Goodbye(refusal) if refusal.code == code::NOT_LEADER.number => {
                Some(refusal.text).filter(|address| !address.is_empty())
            }
            closed => {
                tracing::info!(%closed, group, "the connection to a further group of arbiters is over");
                None
            }
        }
    }
}

/// No lease hangs on a further group, so nothing else would show that its leader is frozen, or gone with its machine.
async fn until_silent(link: &Link) {
    while link.call::<message::Done>(cache::RENEW, &message::Done {}, OVERDUE).await.is_ok() {
        tokio::time::sleep(LOOK).await;
    }
}

/// What is heard over one connection.
struct Ear {
    keeper: Rc<Keeper>,
    fence: Fence,
    group: String,
    /// What is said from now on leaves; until then nothing is handed over, since its answers would be lost.
    joined: Cell<bool>,
    heard: RefCell<Vec<Heard>>,
}

impl Ear {
    fn deliver(&self) {
        if !self.joined.get() {
            return;
        }
        let mut heard = self.heard.take();
        // What is said to a session that is over is not heard by the next one.
        if !heard.is_empty() && self.keeper.holds(self.fence) {
            self.keeper.shared.others.learn(&self.group, &heard);
            self.keeper.hear.heard(&mut heard);
        }
        heard.clear();
        self.heard.replace(heard);
    }
}

struct Inbound(Rc<Ear>);

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let mut heard = self.0.heard.borrow_mut();
        if heard.len() >= EARLY_WORDS_MAX {
            let text = "more is said than a session can hear at once".to_owned();
            return Err(Closed::Refused { code: &code::LIMIT, text });
        }
        words::read(&frame, &mut heard)
    }

    fn batch_end(&mut self) {
        self.0.deliver();
    }
}

#[cfg(test)]
mod tests {
    use base::Span;

    use super::*;
    use crate::arbiter::Mode;

    /// Holds: S21.
    #[test]
    fn a_late_reduce_misleads_no_more_when_its_group_is_shut_down() {
        let others = Others::default();
        let list = |names: &[&str]| {
            let places = names.iter().map(|name| ((*name).to_owned(), Vec::new())).collect();
            others.know(&Groups { places, ..Groups::default() });
        };
        let word = Word::Reduced { record: 7, seq: 1, to: Mode::Invalid, flushed: 0 };
        list(&["b", "c"]);
        others.learn("b", &[Heard::Reduce { record: 7, seq: 1, to: Mode::Invalid, within: Span::ZERO }]);
        assert_eq!(others.open.read().routing.group(&word), "b");
        list(&["c"]);
        assert_eq!(others.open.read().routing.group(&word), FIRST);
    }
}
