//! One slot of the cluster: its current process, and the events queued while it is paused.

use std::collections::VecDeque;

use base::{LinkSid, NodeId};

use super::client::ClientNode;
use super::env::Env;
use super::invariants::Seen;
use super::linkd::LinkdNode;
use super::member::News;
use super::network::{ConnId, ProcessId};
use super::plan::{Plan, Who};
use super::provider::{Job, ProviderNode};
use super::queue::Item;
use super::service_manager::ServiceManagerNode;
use super::talk::{Packet, Syn};

#[derive(Debug)]
pub struct Slot {
    pub who: Who,
    /// A second process of a node id that another slot has.
    pub twin: bool,
    /// Never starts again.
    pub retired: bool,
    /// Counts the starts.
    pub life: u32,
    pub node: Option<Node>,
    pub paused: bool,
    pub backlog: VecDeque<Item>,
}

#[derive(Debug)]
pub enum Node {
    ServiceManager(Box<ServiceManagerNode>),
    Linkd(Box<LinkdNode>),
    Provider(Box<ProviderNode>),
    Client(Box<ClientNode>),
}

impl Slot {
    pub fn new(who: Who, twin: bool) -> Self {
        Self { who, twin, retired: false, life: 0, node: None, paused: false, backlog: VecDeque::new() }
    }

    /// Returns whether this incarnation is running.
    pub fn runs(&self, pid: ProcessId) -> bool {
        self.node.is_some() && self.life == pid.life
    }
}

impl Node {
    pub fn new(env: &mut Env, plan: &Plan, who: Who, me: ProcessId, wall: u64) -> Self {
        match who {
            Who::ServiceManager => {
                env.see(&Seen::Restarts { at: env.now });
                Node::ServiceManager(Box::new(ServiceManagerNode::new(env, me, wall, plan.store)))
            }
            Who::Linkd(_) => Node::Linkd(Box::new(LinkdNode::new(me, node_id(who), plan.workers))),
            Who::Provider(n) => {
                let offer = plan.offers[usize::from(n)].clone();
                Node::Provider(Box::new(ProviderNode::new(me, node_id(who), u32::from(n) + 1, offer)))
            }
            Who::Client(n) => Node::Client(Box::new(ClientNode::new(me, n, plan.version(n)))),
        }
    }

    /// Returns whether the node accepts this connection.
    pub fn accepts(&self, syn: &Syn) -> bool {
        match (self, syn) {
            (Node::ServiceManager(_), Syn::Member) => true,
            (Node::Linkd(linkd), Syn::Client | Syn::Provider { .. }) => linkd.is_open(),
            _ => false,
        }
    }

    pub fn take(&mut self, env: &mut Env, conn: ConnId, talk: Packet) -> Option<News> {
        match (self, talk) {
            (Node::ServiceManager(service_manager), Packet::Syn(_)) => service_manager.opened(env, conn),
            (Node::ServiceManager(service_manager), Packet::To(message)) => {
                service_manager.message(env, conn, message)
            }
            (Node::Linkd(linkd), Packet::Syn(syn)) => linkd.opened(env, conn, syn),
            (Node::Linkd(linkd), talk) => return linkd.message(env, conn, talk),
            (Node::Provider(provider), talk) => return provider.message(env, conn, talk),
            (Node::Client(client), Packet::Frame(bytes)) => client.message(env, conn, &bytes),
            _ => {}
        }
        None
    }

    pub fn gone(&mut self, env: &mut Env, conn: ConnId) {
        match self {
            Node::ServiceManager(service_manager) => service_manager.gone(env, conn),
            Node::Linkd(linkd) => linkd.gone(env, conn),
            Node::Provider(provider) => provider.gone(env, conn),
            Node::Client(client) => client.gone(env, conn),
        }
    }

    pub fn tick(&mut self, env: &mut Env, linkds: &[usize]) {
        match self {
            Node::ServiceManager(service_manager) => service_manager.tick(env),
            Node::Linkd(linkd) => linkd.tick(env),
            Node::Provider(provider) => provider.tick(env),
            Node::Client(client) => client.tick(env, linkds),
        }
    }

    pub fn worked(&mut self, env: &mut Env, conn: ConnId, sid: LinkSid, job: Job) {
        if let Node::Provider(provider) = self {
            provider.worked(env, conn, sid, job);
        }
    }
}

/// The node id of a part; a twin has the same.
fn node_id(who: Who) -> NodeId {
    NodeId::new(&who.to_string()).expect("names of parts are letters, digits and dashes")
}
