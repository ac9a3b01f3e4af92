//! The simulated cluster and its event loop.

use base::{Mono, Span};
use linkstead::players::LinkRef;
use servers::Rng;
use service_manager::registry::Terms;

use super::client::ClientNode;
use super::disk::Disk;
use super::env::{Env, TICK};
use super::invariants::{Seen, Watch};
use super::linkd::LinkdNode;
use super::member::{Member, News};
use super::network::{ConnId, Network, ProcessId, Side};
use super::plan::{HEAL, Plan, Who};
use super::process::{Node, Slot};
use super::provider::ProviderNode;
use super::queue::{Item, Queue};
use super::service_manager::ServiceManagerNode;
use super::talk::Packet;
use super::trace::{Keep, Trace};

/// Within this time after healing, every client must log in and get a response from every module.
pub const PROGRESS: Span = Span::secs(60);
/// How long a node may be absent before its work is handed over.
pub const LINGER: Span = Span::secs(8);
/// Time from the last request to the final check.
const REST: Span = Span::secs(6);
/// The initial wall clock, in microseconds.
const WALL: u64 = 1_700_000_000_000_000;

#[derive(Debug)]
pub struct Cluster {
    pub plan: Plan,
    pub env: Env,
    pub slots: Vec<Slot>,
    pub steps: u64,
    /// How far the service manager's wall clock was set back.
    pub wall_back: Span,
    /// When the run ends, once it is known.
    over: Option<Mono>,
}

impl Cluster {
    pub fn new(plan: Plan, keep: Keep) -> Self {
        let mut slots = vec![Slot::new(Who::ServiceManager, false)];
        slots.extend((0..plan.linkds).map(|n| Slot::new(Who::Linkd(n), false)));
        slots.extend((0..plan.offers.len() as u8).map(|n| Slot::new(Who::Provider(n), false)));
        slots.extend((0..plan.clients).map(|n| Slot::new(Who::Client(n), false)));
        let mut env = Env {
            now: Mono::ZERO,
            rng: Rng::new(base::hash::mix(plan.seed ^ 0x0072_756e)),
            queue: Queue::default(),
            network: Network::default(),
            trace: Trace::new(keep),
            watch: Watch::default(),
            disk: Disk::default(),
            ended: Vec::new(),
            terms: terms(plan.brisk),
            beat: if plan.brisk { Span::millis(1_500) } else { Span::secs(3) },
            healed: false,
            quiet: false,
            traffic: None,
        };
        for slot in 0..slots.len() {
            let wait = env.rng.millis(0, 1_500);
            env.after(wait, Item::Start(slot));
        }
        for (index, planned) in plan.faults.iter().enumerate() {
            env.queue.push(planned.at, Item::Fault(index));
        }
        Self { plan, env, slots, steps: 0, wall_back: Span::ZERO, over: None }
    }

    /// Runs to the end or to the first violation.
    pub fn run(&mut self) {
        self.env.queue.push(HEAL, Item::Heal);
        while let Some((at, item)) = self.env.queue.pop() {
            self.env.now = at;
            if self.over.is_some_and(|over| at >= over) || self.env.watch.violation.is_some() {
                return;
            }
            self.steps += 1;
            self.happen(item);
            self.restart_exited();
            self.check_progress();
        }
    }

    /// Runs for this long, without the healing and the final checks of [`run`](Self::run).
    pub fn run_for(&mut self, span: Span) {
        let end = self.env.now + span;
        while let Some((at, item)) = self.env.queue.pop_before(end) {
            self.env.now = at;
            self.happen(item);
            self.restart_exited();
        }
        self.env.now = end;
    }

    /// Schedules a quiet period and the end of the run once all clients have been served.
    fn check_progress(&mut self) {
        if !self.env.healed || self.over.is_some() {
            return;
        }
        let healed = self.env.now.since(HEAL);
        let settled = healed >= self.env.terms.ttl.max(self.env.terms.warming) + REST;
        if healed >= PROGRESS {
            self.over = Some(self.env.now);
        } else if settled && self.clients().all(ClientNode::is_content) && self.is_handed_over() {
            self.env.quiet = true;
            self.over = Some(self.env.now + REST);
        }
    }

    /// Returns whether all orphaned work has been taken over.
    fn is_handed_over(&self) -> bool {
        self.service_manager().is_some_and(|service_manager| service_manager.core.status().left == 0)
    }

    fn happen(&mut self, item: Item) {
        match item {
            Item::Deliver { conn, to, talk } => self.deliver(conn, to, talk),
            Item::Gone { conn, to } => self.gone(conn, to),
            Item::Tick(pid) => self.tick(pid),
            Item::Worked { at, conn, sid, job } => {
                let slot = &mut self.slots[at.slot];
                if slot.runs(at) && slot.paused {
                    slot.backlog.push_back(Item::Worked { at, conn, sid, job });
                } else if let Some(node) = slot.node.as_mut().filter(|_| slot.life == at.life) {
                    node.worked(&mut self.env, conn, sid, job);
                }
            }
            Item::Saved(pid) => {
                let slot = &mut self.slots[pid.slot];
                if slot.runs(pid) && slot.paused {
                    slot.backlog.push_back(Item::Saved(pid));
                } else if let Some(Node::ServiceManager(node)) =
                    slot.node.as_mut().filter(|_| slot.life == pid.life)
                {
                    node.saved(&mut self.env);
                }
            }
            Item::Fault(index) => self.begin(index),
            Item::Lift(index) => self.lift(index),
            Item::Start(slot) => self.start(slot),
            Item::Resume(slot) => self.resume(slot),
            Item::Heal => self.heal(),
        }
    }

    fn deliver(&mut self, conn: ConnId, to: Side, talk: Packet) {
        let Some(pid) = self.env.network.receiver(conn, to) else { return };
        let Some(slot) = self.slots.get_mut(pid.slot) else { return self.env.refuse(conn) };
        if let Packet::Syn(syn) = &talk {
            if !slot.node.as_ref().is_some_and(|node| node.accepts(syn)) {
                return self.env.refuse(conn);
            }
            self.env.network.accept(conn, slot.life);
        } else if !slot.runs(pid) {
            return;
        }
        if slot.paused {
            slot.backlog.push_back(Item::Deliver { conn, to, talk });
            return;
        }
        let pid = ProcessId { slot: pid.slot, life: slot.life };
        self.env.network.record_receipt(conn, to, self.env.now);
        if let Some(traffic) = &mut self.env.traffic {
            traffic.count(slot.who, &talk);
        }
        match talk {
            Packet::Ping => return self.env.send(pid, conn, Packet::Pong),
            Packet::Pong => return,
            _ => {}
        }
        let who = slot.who;
        self.env.trace.say(self.env.now, || format!("{who} {conn} <- {talk}"));
        let node = slot.node.as_mut();
        if let Some(News::Refused) = node.and_then(|node| node.take(&mut self.env, conn, talk)) {
            self.env.ended.push(pid);
        }
    }

    fn gone(&mut self, conn: ConnId, to: Side) {
        let Some(pid) = self.env.network.end(conn, to) else { return };
        let Some(slot) = self.slots.get_mut(pid.slot) else { return };
        if slot.runs(pid) && slot.paused {
            slot.backlog.push_back(Item::Gone { conn, to });
            return;
        }
        // The end that sees the close also closes its own half.
        self.env.notify_end(conn, 1 - to);
        self.env.network.shut(conn, to);
        if let Some(node) = slot.node.as_mut().filter(|_| slot.life == pid.life) {
            let who = slot.who;
            self.env.trace.say(self.env.now, || format!("{who} {conn} is over"));
            node.gone(&mut self.env, conn);
        }
    }

    fn tick(&mut self, pid: ProcessId) {
        let may_dial = matches!(&self.slots[pid.slot].node, Some(Node::Client(client)) if !client.is_here());
        let linkds = if may_dial { self.listening() } else { Vec::new() };
        let slot = &mut self.slots[pid.slot];
        if slot.runs(pid) && slot.paused {
            slot.backlog.push_back(Item::Tick(pid));
        } else if let Some(node) = slot.node.as_mut().filter(|_| slot.life == pid.life) {
            node.tick(&mut self.env, &linkds);
            self.env.after(TICK, Item::Tick(pid));
        }
    }

    /// Where a client could find a linkd: those with an open port, or any when there is none.
    fn listening(&self) -> Vec<usize> {
        let open = |slot: &Slot| matches!(&slot.node, Some(Node::Linkd(linkd)) if linkd.is_open());
        let linkd = |slot: &Slot| matches!(slot.who, Who::Linkd(_));
        let find = |is: &dyn Fn(&Slot) -> bool| -> Vec<usize> {
            self.slots.iter().enumerate().filter(|(_, slot)| is(slot)).map(|(index, _)| index).collect()
        };
        let found = find(&open);
        if found.is_empty() { find(&linkd) } else { found }
    }

    pub fn start(&mut self, index: usize) {
        let slot = &mut self.slots[index];
        if slot.node.is_some() || slot.retired {
            return;
        }
        slot.life += 1;
        let (who, me) = (slot.who, ProcessId { slot: index, life: slot.life });
        let wall = WALL + self.env.now.0 - self.wall_back.0;
        self.env.trace.say(self.env.now, || format!("{who} starts as {me}"));
        slot.node = Some(Node::new(&mut self.env, &self.plan, who, me, wall));
        let phase = self.env.rng.millis(1, TICK.as_millis());
        self.env.after(phase, Item::Tick(me));
    }

    /// The process ends.
    pub fn stop(&mut self, index: usize, hard: bool) {
        let slot = &mut self.slots[index];
        let pid = ProcessId { slot: index, life: slot.life };
        if let Some(node) = slot.node.take() {
            if let Node::ServiceManager(mut node) = node {
                node.crash(&mut self.env);
            }
            slot.paused = false;
            slot.backlog.clear();
            let who = slot.who;
            self.env.trace.say(self.env.now, || format!("{who} ends as {pid}"));
            self.env.hang_up(pid, hard);
            self.env.see(&Seen::Ended { pid });
        }
    }

    pub fn resume(&mut self, index: usize) {
        self.slots[index].paused = false;
        while let Some(item) = self.slots[index].backlog.pop_front() {
            self.happen(item);
        }
    }

    /// Restarts processes that exited, as a supervisor does.
    fn restart_exited(&mut self) {
        while let Some(pid) = self.env.ended.pop() {
            self.stop(pid.slot, false);
            if !self.slots[pid.slot].twin {
                let wait = self.env.rng.millis(500, 2_500);
                self.env.after(wait, Item::Start(pid.slot));
            }
        }
    }

    /// The names of the linkds and providers that run, in order.
    pub fn members(&self) -> Vec<String> {
        let member =
            |slot: &&Slot| matches!(slot.who, Who::Linkd(_) | Who::Provider(_)) && slot.node.is_some();
        let mut names: Vec<_> = self.slots.iter().filter(member).map(|slot| slot.who.to_string()).collect();
        names.sort();
        names
    }

    pub fn service_manager(&self) -> Option<&ServiceManagerNode> {
        self.slots.iter().find_map(|slot| match &slot.node {
            Some(Node::ServiceManager(node)) => Some(&**node),
            _ => None,
        })
    }

    pub fn linkds(&self) -> impl Iterator<Item = &LinkdNode> {
        self.slots.iter().filter_map(|slot| match &slot.node {
            Some(Node::Linkd(node)) => Some(&**node),
            _ => None,
        })
    }

    /// Returns the nodes that have a session with the service manager.
    pub fn joined(&self) -> impl Iterator<Item = &Member> {
        let linkds = self.linkds().map(|linkd| &linkd.member);
        linkds.chain(self.providers().map(|provider| &provider.member)).filter(|member| member.is_admitted())
    }

    /// Returns whether this session is still open on its linkd.
    pub fn holds(&self, link: &LinkRef) -> bool {
        let its = |linkd: &&LinkdNode| *linkd.name() == link.linkd && linkd.member.epoch == link.epoch;
        self.linkds().filter(its).any(|linkd| linkd.sids().any(|sid| sid == link.sid))
    }

    pub fn providers(&self) -> impl Iterator<Item = &ProviderNode> {
        self.slots.iter().filter_map(|slot| match &slot.node {
            Some(Node::Provider(node)) => Some(&**node),
            _ => None,
        })
    }

    pub fn clients(&self) -> impl Iterator<Item = &ClientNode> {
        self.slots.iter().filter_map(|slot| match &slot.node {
            Some(Node::Client(node)) => Some(&**node),
            _ => None,
        })
    }
}

/// The defaults of `[service_manager]`, or shorter ones in the same proportions.
fn terms(brisk: bool) -> Terms {
    let [heartbeat, ttl, warming] = if brisk { [2, 6, 6] } else { [5, 15, 15] }.map(Span::secs);
    let (probe, hello, offline_linger) = (Span::secs(1), Span::secs(10), LINGER);
    Terms { heartbeat, ttl, warming, probe, hello, offline_linger }
}
