//! A provider process. It discovers linkds through the service manager, keeps one connection to each of their
//! workers, registers its modules and reports its load. `work` handles sessions and requests, and `link` one
//! connection.

mod link;
mod work;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeBounds;

use base::backoff::Exponential;
use base::{Mono, NodeId, ServerId, Span};
use linkstead::players::LinkRef;
use linkstead::sim::dial_plan::{self, Key, Linkd, Linkds};
use linkstead::sim::kick_tracker::{self, Kicks};
use linkstead::sim::load::{self, Load};
use node::discovery::Service;
use wire::link::message;

use super::env::Env;
use super::frames::spec;
use super::linkd::{LINKD, MODULES};
use super::member::{Member, News};
use super::network::{ConnId, ProcessId};
use super::plan::{Condition, Offer};
use super::talk::{Ask, Packet, Syn};

pub use link::{Info, Link, Stage};
pub use work::Job;

/// The reconnect backoff.
const BACKOFF: Exponential = Exponential::new(Span::millis(100), Span::secs(2));

#[derive(Debug)]
pub struct ProviderNode {
    pub(super) me: ProcessId,
    server: ServerId,
    pub(super) offer: Offer,
    pub member: Member,
    linkds: Linkds,
    diallers: BTreeMap<Key, Dialler>,
    pub links: BTreeMap<ConnId, Link>,
    load: Load,
    pub(super) logins: u64,
    moods: BTreeSet<u8>,
    kicks: Kicks,
    /// The calls that may confirm a kick.
    asked: BTreeMap<(ConnId, u64), LinkRef>,
    node: NodeId,
}

#[derive(Debug)]
struct Dialler {
    slot: usize,
    conn: Option<ConnId>,
    next: Mono,
    failures: u32,
    forgotten: bool,
}

impl ProviderNode {
    pub fn new(me: ProcessId, node: NodeId, server: u32, offer: Offer) -> Self {
        let config = linkstead::embedding::Config {
            propose_max_online: 100,
            max_online_new: 0,
            overload: linkstead::embedding::Overload::for_shared_machine(),
            ..linkstead::embedding::Config::default()
        };
        Self {
            me,
            server: ServerId(server),
            offer,
            member: Member::new(me, node.clone(), "provider", LINKD),
            linkds: Linkds::default(),
            diallers: BTreeMap::new(),
            links: BTreeMap::new(),
            load: Load::new(&config),
            logins: 0,
            moods: BTreeSet::new(),
            kicks: Kicks::default(),
            asked: BTreeMap::new(),
            node,
        }
    }

    fn has(&self, mood: Condition) -> bool {
        self.moods.contains(&(mood as u8))
    }

    /// A mood begins or ends.
    pub fn set(&mut self, env: &mut Env, mood: Condition, on: bool) {
        let changed = if on { self.moods.insert(mood as u8) } else { self.moods.remove(&(mood as u8)) };
        if !changed {
            return;
        }
        let introduced = |(&conn, link): (&ConnId, &Link)| (link.stage == Stage::Introduced).then_some(conn);
        let conns: Vec<_> = self.links.iter().filter_map(introduced).collect();
        for conn in conns {
            match mood {
                Condition::Overloaded => {}
                Condition::Disabled => self.call(env, conn, Ask::Disable(message::Disable { disabled: on })),
                Condition::Withdrawn => self.serve(env, conn, !on),
            }
        }
        self.report(env, ..);
    }

    /// Binds or unbinds the provider's modules on one connection.
    fn serve(&mut self, env: &mut Env, conn: ConnId, on: bool) {
        if on {
            self.call(env, conn, self.bind());
            self.call(env, conn, self.subscribe());
        } else {
            let modules = self.offer.modules.iter().map(|module| module.0).collect();
            self.call(env, conn, Ask::UnBind(message::UnBind { modules, link_sids: Vec::new() }));
        }
    }

    fn announce(&self) -> Ask {
        Ask::Announce(message::Announce {
            server_id: self.server.0,
            app_version: self.offer.version.0,
            disabled: self.has(Condition::Disabled),
            region: String::new(),
            prefix: MODULES.into(),
            authenticator: false,
        })
    }

    fn specs(&self, dynamic: bool) -> Vec<message::Module> {
        let all = self.offer.modules.iter().map(|&module| spec(module));
        all.filter(|spec| spec.dynamic == dynamic).collect()
    }

    fn bind(&self) -> Ask {
        Ask::Bind(message::Bind { modules: self.specs(false), link_sids: Vec::new() })
    }

    fn subscribe(&self) -> Ask {
        Ask::Subscribe(message::Subscribe { modules: self.specs(true) })
    }

    pub fn message(&mut self, env: &mut Env, conn: ConnId, talk: Packet) -> Option<News> {
        if let Packet::From(message) = talk {
            let news = self.member.message(env, conn, message);
            match news {
                Some(News::Epoch) => {
                    let service = |module: &base::ModuleId| Service {
                        name: format!("{MODULES}{module}"),
                        ..Service::default()
                    };
                    let services = self.offer.modules.iter().map(service).collect();
                    self.member.register(env, services);
                }
                Some(News::Listed) => self.listed(env),
                _ => {}
            }
            return news;
        }
        self.on_packet(env, conn, talk);
        None
    }

    pub fn gone(&mut self, env: &mut Env, conn: ConnId) {
        if !self.member.gone(env, conn) {
            self.over(env, conn);
        }
    }

    fn listed(&mut self, env: &mut Env) {
        let linkd = |(_, instance): (_, &node::discovery::Instance)| {
            let workers = instance.service.extra.get("workers").and_then(|text| text.parse().ok());
            Linkd {
                node: instance.node.clone(),
                epoch: instance.epoch,
                address: instance.service.address.clone(),
                workers: workers.unwrap_or(1),
            }
        };
        let listed: Vec<_> = self.member.view.services(LINKD).iter().map(linkd).collect();
        self.kicking(env, kick_tracker::Event::Listed(&listed));
        self.follow(env, dial_plan::Event::Listed(listed));
    }

    fn follow(&mut self, env: &mut Env, event: dial_plan::Event) {
        let mut actions = Vec::new();
        self.linkds.step(event, &mut actions);
        self.linkds.check();
        for action in actions {
            match action {
                dial_plan::Action::Dial { key, address } => {
                    let slot = address.parse().unwrap_or(usize::MAX);
                    let dialler = Dialler { slot, conn: None, next: env.now, failures: 0, forgotten: false };
                    self.diallers.insert(key, dialler);
                }
                dial_plan::Action::Forget { key } => {
                    if let Some(dialler) = self.diallers.get_mut(&key) {
                        dialler.forgotten = true;
                    }
                }
            }
        }
    }

    pub fn tick(&mut self, env: &mut Env) {
        self.member.tick(env);
        let given = self.member.epoch.is_given();
        let due = |(key, dialler): (&Key, &Dialler)| {
            (given && dialler.conn.is_none() && (dialler.forgotten || dialler.next <= env.now))
                .then(|| key.clone())
        };
        let due: Vec<Key> = self.diallers.iter().filter_map(due).collect();
        for key in due {
            self.dial(env, key);
        }
        let conns: Vec<_> = self.links.keys().copied().collect();
        for conn in conns {
            self.watch_link(env, conn);
        }
        self.look(env);
        self.kicking(env, kick_tracker::Event::Tick);
    }

    fn dial(&mut self, env: &mut Env, key: Key) {
        let Some(dialler) = self.diallers.get_mut(&key) else { return };
        if dialler.forgotten {
            self.diallers.remove(&key);
            return self.follow(env, dial_plan::Event::Ended(key));
        }
        let hello = Syn::Provider { node: self.node.clone(), epoch: self.member.epoch, worker: key.worker };
        let conn = env.dial(self.me, dialler.slot, hello);
        dialler.conn = Some(conn);
        self.links.insert(conn, Link::new(key, env.now));
    }

    /// Schedules a redial with exponential backoff, which a stable connection resets.
    fn lost(&mut self, env: &mut Env, conn: ConnId, held: bool) {
        for dialler in self.diallers.values_mut().filter(|dialler| dialler.conn == Some(conn)) {
            dialler.conn = None;
            dialler.failures = if held { 0 } else { dialler.failures + 1 };
            let wait_ms = BACKOFF.delay(dialler.failures).as_millis();
            let wait: Span = env.rng.millis(wait_ms / 2, wait_ms);
            dialler.next = env.now + wait;
        }
    }

    fn look(&mut self, env: &mut Env) {
        let online: usize = self.links.values().map(|link| link.sids.len()).sum();
        let overload = if self.has(Condition::Overloaded) { 2 } else { 0 };
        let sample = load::Sample { online: online as u32, logins: self.logins, overload };
        let mut actions = Vec::new();
        self.load.step(env.now, load::Event::Look(sample), &mut actions);
        self.load.check();
        if !actions.is_empty() {
            self.report(env, ..);
        }
    }

    /// Reports this provider's load on these connections.
    fn report(&mut self, env: &mut Env, conns: impl RangeBounds<ConnId>) {
        let mut report = self.load.last();
        report.overload = if self.has(Condition::Overloaded) { 2 } else { 0 };
        for (&conn, link) in self.links.range_mut(conns).filter(|(_, link)| link.stage == Stage::Introduced) {
            link.load_seq += 1;
            let load = message::Load {
                seq: link.load_seq,
                online: report.online,
                online_new: report.online_new,
                propose_max_online: 100,
                max_online_new: 0,
                overload: report.overload,
            };
            env.send(self.me, conn, Packet::Load(load));
        }
    }
}
