//! The simulated cluster. A client and its connection at the linkd are one [`Client`].

mod clients;
mod logins;

use std::collections::{BTreeMap, BTreeSet};

use base::{Account, Epoch, NodeId};

use self::logins::Login;
use super::store::Records;
use crate::gateway::link_ref::LinkRef;
use crate::presence::hooks::LogoutReason;
use crate::presence::machine::{Attachment, Digest, Home, Loss, Machine, Rules};
use crate::presence::queue::{Limits, Outgoing};
use crate::presence::watch::{Cause, LinkState, Verdict, Watches};
use crate::shared::error::Result;

const STEP_MS: u64 = 250;
const GRACE_MS: u64 = 3_000;
const LIMITS: Limits = Limits { count: 4, bytes: 1_000 };

#[derive(Clone)]
enum Attach {
    Login(Login),
    Resume { id: u64, offered: Vec<u64>, next: u64, received: u64 },
    Again { id: u64 },
}

#[derive(Clone)]
enum Message {
    Attach(Attachment, Attach),
    /// The session's id, or `None` for a refusal.
    Attached(Attachment, Option<u64>),
    /// A provider asks whether the connection of a login is open. The linkd confirms with the next Attach.
    Check(Attachment, Login),
    Close(LinkRef),
    Push(LinkRef, Outgoing),
}

#[derive(Default)]
struct Client {
    link: Option<LinkRef>,
    /// The provider that it is attached to, or is attaching to until `waits_until`.
    home: Option<Home>,
    waits_until: Option<u64>,
    session: Option<u64>,
    secrets: Vec<u64>,
    received: u64,
}

struct Provider {
    home: Home,
    watches: Watches,
    open: BTreeMap<LinkRef, Account>,
}

pub struct World {
    rng: servers::Rng,
    now: u64,
    has_faults: bool,
    rules: Rules,
    records: Records,
    clients: Vec<Client>,
    providers: Vec<Provider>,
    /// The epoch of each linkd, and until when providers cannot reach it.
    linkds: [(u64, u64); 2],
    network: Vec<(u64, Message)>,
    serial: u64,
    /// The bodies of each session's reliable pushes, in commit order.
    sent: BTreeMap<u64, Vec<u64>>,
    /// The secrets that a resume has replaced.
    spent: BTreeSet<Vec<u8>>,
    /// For each closed connection, the last serial number before it closed.
    closed: BTreeMap<LinkRef, u64>,
    counts: BTreeMap<&'static str, u64>,
}

fn digest(secret: u64) -> Digest {
    std::array::from_fn(|at| secret.to_le_bytes()[at % 8])
}

/// Two clients share each account.
fn account(client: usize) -> Account {
    Account::new(&format!("player-{}", client / 2)).unwrap()
}

fn node(kind: &str, index: usize) -> NodeId {
    NodeId::new(&format!("{kind}-{index}")).unwrap()
}

impl Provider {
    fn new(index: usize, epoch: u64) -> Self {
        let home = Home { node: node("game", index), epoch: Epoch(epoch) };
        Self { home, watches: Watches::default(), open: BTreeMap::new() }
    }

    fn end(&mut self, now: u64, link: &LinkRef, cause: Cause) {
        if let Some(account) = self.open.remove(link) {
            self.watches.insert(
                now,
                Attachment { account, link: link.clone(), home: self.home.clone() },
                cause,
                None,
            );
        }
    }
}

impl World {
    pub fn new(seed: u64) -> Self {
        let rules =
            Rules { protection_ms: 8_000, secret_life_ms: 60_000, devices_max: 1 + seed as usize % 2 };
        Self {
            rng: servers::Rng::from_state(seed),
            now: 0,
            has_faults: true,
            rules,
            records: Records { protection_ms: rules.protection_ms, ..Records::default() },
            clients: (0..6).map(|_| Client::default()).collect(),
            providers: (0..2).map(|index| Provider::new(index, 0)).collect(),
            linkds: [(0, 0); 2],
            network: Vec::new(),
            serial: 0,
            sent: BTreeMap::new(),
            spent: BTreeSet::new(),
            closed: BTreeMap::new(),
            counts: BTreeMap::new(),
        }
    }

    /// Runs with faults, then without, and then without clients. Returns how often each path was taken.
    pub fn run(mut self) -> BTreeMap<&'static str, u64> {
        (0..400).for_each(|_| self.step());
        self.has_faults = false;
        (0..320).for_each(|_| self.step());
        for session in self.records.accounts.values().flatten() {
            let client = self
                .clients
                .iter()
                .find(|client| client.link.is_some() && client.link == session.connection());
            let client = client.expect("a session without a client is a ghost");
            assert_eq!(
                client.received,
                self.sent.get(&session.id).map_or(0, Vec::len) as u64,
                "a push is lost"
            );
        }
        (0..self.clients.len()).for_each(|client| self.close(client, Loss::Closed));
        (0..40).for_each(|_| self.step());
        assert!(self.records.seats.is_empty(), "a session has outlasted its client");
        assert!(self.providers.iter().all(|provider| provider.watches.len() == 0), "a watch never ends");
        self.counts
    }

    fn step(&mut self) {
        self.now += STEP_MS;
        if self.has_faults {
            self.inject_fault();
        }
        let now = self.now;
        let due: Vec<_> = self.network.extract_if(.., |(at, _)| *at <= now).collect();
        due.into_iter().for_each(|(_, message)| self.receive(message));
        (0..self.clients.len()).for_each(|client| self.act(client));
        (0..self.providers.len()).for_each(|provider| self.review(provider));
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.rng.below(bound)
    }

    fn next(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn send(&mut self, message: &Message) {
        let copies = if self.has_faults { [0, 2, 1, 1, 1, 1, 1, 1][self.below(8) as usize] } else { 1 };
        for _ in 0..copies {
            let delay =
                if self.has_faults && self.below(8) == 0 { self.below(7_000) } else { self.below(400) };
            self.network.push((self.now + delay, message.clone()));
        }
    }

    fn transact<T>(&mut self, code: impl FnOnce(&mut Machine<Records>) -> Result<T>) -> Option<T> {
        let store = Records { now: self.now, ..self.records.clone() };
        let mut machine = Machine { store, rules: self.rules, now: self.now };
        let result = code(&mut machine).ok()?;
        self.records = machine.store;
        self.records.check(self.rules);
        std::mem::take(&mut self.records.closes)
            .into_iter()
            .for_each(|link| self.send(&Message::Close(link)));
        for reason in std::mem::take(&mut self.records.logouts) {
            self.count(match reason {
                LogoutReason::Expired => "expired",
                LogoutReason::Replaced => "replaced",
                _ => "ended",
            });
        }
        Some(result)
    }

    /// Crashes a provider or a linkd, or breaks a linkd's connections to the providers for a while.
    fn inject_fault(&mut self) {
        let (kind, index) = (self.below(90), self.below(2) as usize);
        if kind == 0 {
            let restarted = Provider::new(index, self.next());
            let dead = std::mem::replace(&mut self.providers[index], restarted).home;
            self.clients.iter_mut().for_each(|client| drop(client.home.take_if(|home| *home == dead)));
            for (account, session) in
                self.records.accounts.iter().flat_map(|(a, all)| all.iter().map(move |s| (a, s)))
            {
                let (link, home) = (session.link().unwrap(), session.home().unwrap());
                if self.providers.iter().all(|provider| provider.home != home) {
                    self.providers[0]
                        .watches
                        .adopt(self.now, Attachment { account: account.clone(), link, home });
                    *self.counts.entry("orphan").or_default() += 1;
                }
            }
        } else if kind <= 2 {
            let is_its = |link: &LinkRef| link.linkd == node("linkd", index);
            self.linkds[index] = (self.linkds[index].0 + u64::from(kind == 1), self.now + self.below(6_000));
            for provider in &mut self.providers {
                let links: Vec<_> = provider.open.keys().filter(|link| is_its(link)).cloned().collect();
                links.iter().for_each(|link| provider.end(self.now, link, Cause::Doubtful));
            }
            for client in self.clients.iter_mut().filter(|client| client.link.as_ref().is_some_and(is_its)) {
                client.home = None;
                client.link.take_if(|_| kind == 1 || client.waits_until.is_some());
            }
        }
    }

    fn is_reachable(&self, link: &LinkRef) -> bool {
        self.linkds[usize::from(link.linkd == node("linkd", 1))].1 <= self.now
    }

    fn provider(&self, home: &Home) -> Option<usize> {
        self.providers.iter().position(|provider| provider.home == *home)
    }

    fn client(&self, link: &LinkRef) -> Option<usize> {
        self.clients.iter().position(|client| client.link.as_ref() == Some(link))
    }

    fn close(&mut self, client: usize, loss: Loss) {
        let client = &mut self.clients[client];
        (client.home, client.waits_until) = (None, None);
        let Some(link) = client.link.take() else { return };
        self.closed.insert(link.clone(), self.serial);
        self.providers.iter_mut().for_each(|provider| provider.end(self.now, &link, Cause::Ended(loss)));
    }

    fn receive(&mut self, message: Message) {
        match message {
            Message::Attach(to, attach) => self.attach(&to, attach),
            Message::Attached(to, id) => self.attached(to, id),
            Message::Check(to, login) => self.confirm(to, login),
            Message::Close(link) => {
                self.client(&link).into_iter().for_each(|it| self.close(it, Loss::Kicked))
            }
            Message::Push(link, outgoing) => {
                let Some(at) = self.client(&link).filter(|at| self.clients[*at].waits_until.is_none()) else {
                    return;
                };
                let client = &mut self.clients[at];
                match outgoing {
                    Outgoing::Push(push) if push.number == client.received + 1 => {
                        let expected = self.sent[&client.session.unwrap()][client.received as usize];
                        assert_eq!(*push.body, expected.to_le_bytes(), "a push is repeated or out of order");
                        client.received += 1;
                        self.count("delivered");
                    }
                    Outgoing::Resync(resync) if resync.dropped > client.received => {
                        client.received = resync.dropped;
                        self.count("resync");
                    }
                    _ => {}
                }
            }
        }
    }

    fn attach(&mut self, to: &Attachment, attach: Attach) {
        let Some(provider) = self.provider(&to.home) else { return };
        let (id, cause, replay) = match attach {
            Attach::Login(login) => {
                let Some(id) = self.log_in(to, login) else { return };
                (Some(id), Cause::Unopened, None)
            }
            Attach::Resume { id, offered, next, received } => {
                let offered: Vec<_> = offered.into_iter().map(digest).collect();
                let current =
                    self.transact(|it| it.find(&to.account, id)).flatten().map(|session| session.digest);
                let resumed = self.transact(|it| it.resume(to, id, &offered, &digest(next)));
                if let Some(((), current)) = resumed.zip(current) {
                    assert!(offered.iter().any(|digest| current == digest), "a wrong ticket worked");
                    assert!(self.spent.insert(current), "a ticket worked twice");
                }
                self.count(if resumed.is_some() { "resumed" } else { "refused" });
                (resumed.map(|()| id), Cause::Unopened, Some(received))
            }
            Attach::Again { id } => {
                self.count("reattached");
                (self.transact(|it| it.reattach(to, id)).map(|()| id), Cause::Doubtful, Some(0))
            }
        };
        self.providers[provider].watches.insert(self.now, to.clone(), cause, replay);
        self.send(&Message::Attached(to.clone(), id));
    }

    fn attached(&mut self, to: Attachment, id: Option<u64>) {
        let Some((at, provider)) = self.client(&to.link).zip(self.provider(&to.home)) else { return };
        let client = &mut self.clients[at];
        if client.home.as_ref() != Some(&to.home) || client.waits_until.take().is_none() {
            return;
        }
        client.session = id;
        client.secrets.truncate(1);
        if id.is_none() {
            return self.close(at, Loss::Closed);
        }
        let provider = &mut self.providers[provider];
        provider.open.insert(to.link.clone(), to.account.clone());
        if let Some(received) = provider.watches.opened(&to) {
            self.sync(&to.account, &to.link, received);
        }
    }

    /// Acknowledges and replays. Returns whether the connection passed the fence.
    fn sync(&mut self, account: &Account, link: &LinkRef, received: u64) -> bool {
        let Some(session) = self.transact(|it| it.current(account, link)) else { return false };
        if let Some(queue) = self.records.queues.get_mut(&session.id) {
            if queue.is_advanced_by(received) {
                queue.acknowledge(received);
            }
            queue.replay().into_iter().for_each(|outgoing| self.send(&Message::Push(link.clone(), outgoing)));
        }
        true
    }

    fn review(&mut self, at: usize) {
        for due in self.providers[at].watches.take_due(self.now, self.now) {
            let (provider, link) = (&self.providers[at], &due.of.link);
            let state = match self.client(link) {
                _ if provider.home == due.of.home && provider.open.contains_key(link) => LinkState::OpenHere,
                _ if !due.needs_check() || !self.is_reachable(link) => LinkState::Unknown,
                Some(_) => LinkState::Exists,
                None => LinkState::Gone,
            };
            let remaining = match due.verdict(self.now, state, GRACE_MS) {
                Verdict::Skip(remaining) => Some(remaining),
                Verdict::Settle(_) if self.has_faults && self.below(8) == 0 => None,
                Verdict::Settle(loss) => self.transact(|it| it.settle(&due.of, loss)),
            };
            self.providers[at].watches.finish(self.now, &due, remaining);
        }
    }
}
