//! Connects a match host to the provider's gateways and to the mesh.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use arena::host::{
    Audit, Condition, Connection, Environment, Host, PeerReply, PeerRequest, Pending, Push, Sessions,
};
use base::{Account, TypeId};
use client::arena::message;
use match_commands::DeclaredMatch;
use node::Services;
use prost::Message;
use tables::raw::RawMessage;
use tokio::sync::watch;
use wire::Level;
use wire::arena::packets::{self, Delivery};

use crate::api::links::Links;
use crate::dispatch::table::type_id;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::{bind, connection};
use crate::presence::service::Service;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::runtime::serving::discovery::{LINKD, are_all_drained};
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;

pub(super) struct ProviderEnvironment {
    /// Weak, because the parts own the host.
    #[cfg_attr(not(feature = "cluster"), allow(dead_code, reason = "only the mesh needs it"))]
    parts: Weak<Parts>,
    links: Links,
    module: &'static Descriptor,
    #[cfg(feature = "data")]
    is_raw: bool,
    /// The gateways at the service manager, if there is one.
    linkds: Option<watch::Receiver<Arc<Services>>>,
}

impl ProviderEnvironment {
    pub fn new(parts: &Arc<Parts>, declared: &DeclaredMatch) -> Self {
        let linkds = parts.common.service_manager.as_ref().map(|it| it.subscribe(LINKD));
        Self {
            parts: Arc::downgrade(parts),
            links: Links(parts.gateways.clone()),
            module: declared.descriptor,
            #[cfg(feature = "data")]
            is_raw: declared.game.is_raw,
            linkds,
        }
    }

    fn send(&self, to: &Connection, protocol: i32, message: &impl Message) {
        self.send_as(to, type_id(self.module.id, protocol), message);
    }

    fn send_as(&self, to: &Connection, type_id: TypeId, message: &impl Message) {
        // The failure is counted. The client joins again, or requests the result.
        let _ = self.links.send_to(&link(to), (type_id, Level::Critical), message);
    }
}

fn link(Connection { sid, epoch, linkd }: &Connection) -> LinkRef {
    LinkRef { linkd: linkd.clone(), epoch: *epoch, sid: *sid }
}

impl Environment for ProviderEnvironment {
    fn condition(&self) -> Condition {
        let gateways = &self.links.0;
        // This comes first, because a draining host cannot finish matches that no player reaches.
        if !gateways.conns.all().iter().any(|conn| conn.is_introduced()) {
            Condition::Unreachable
        } else if gateways.is_leaving() {
            Condition::Leaving
        } else if gateways.is_disabled() {
            Condition::Draining
        } else if gateways.records_unavailable.borrow().is_some() {
            Condition::WithoutRecords
        } else {
            Condition::Serving
        }
    }

    fn is_replaced(&self) -> bool {
        self.links.0.is_replaced.load(Ordering::Relaxed)
    }

    #[cfg(feature = "data")]
    fn data<'a>(&'a self, hash: Option<&'a str>) -> Pending<'a, super::data::MatchDataResult> {
        Box::pin(super::data::for_match(&self.parts, hash, self.is_raw))
    }

    #[cfg(feature = "data")]
    fn keep_data<'a>(
        &'a self,
        data: &'a arena::host::MatchData,
    ) -> Pending<'a, Result<(), arena::host::DataError>> {
        Box::pin(super::data::keep_for_match(&self.parts, data))
    }

    fn is_development(&self) -> bool {
        self.links.0.common.game.is_development
    }

    fn audit(&self) -> Option<Audit> {
        self.links.0.common.game.audit.clone()
    }

    fn admits_clients(&self) -> bool {
        self.linkds.as_ref().is_none_or(|linkds| !are_all_drained(&linkds.borrow()))
    }

    fn push(&self, to: &Connection, push: Push<'_>) {
        match push {
            Push::State(state) => self.send(to, message::STATE, state),
            Push::Moved(moved) => self.send(to, message::MOVED, moved),
            Push::Ended(result) => self.send(to, message::ENDED, result),
            Push::Game(type_id, body) => self.send_as(to, type_id, &RawMessage::new(body.clone())),
        }
    }

    fn push_packets(&self, to: &Connection, delivery: &Delivery, is_reliable: bool) {
        self.send(to, if is_reliable { packets::RELIABLE } else { packets::UNRELIABLE }, delivery);
    }

    fn queue(&self, send: &mut dyn FnMut()) {
        connection::without_flush(send);
    }

    fn flush(&self) {
        self.links.0.conns.all().iter().for_each(|conn| conn.link.outbox.flush());
    }

    /// The bind is not stored with a cluster-wide session, because a client joins again after a resume.
    fn bind(&self, connections: Vec<Connection>) -> Pending<'_, Result<(), String>> {
        Box::pin(async move {
            let links: Vec<_> = connections.iter().map(link).collect();
            let refused = bind::bind(&self.links.0, self.module, &links).await;
            refused.and_then(|refused| bind::only(&refused)).map_err(|error| error.to_string())
        })
    }

    fn unbind(&self, connections: Vec<Connection>) -> Pending<'_, ()> {
        Box::pin(async move {
            let links: Vec<_> = connections.iter().map(link).collect();
            if let Err(error) = bind::unbind(&self.links.0, self.module, &links).await {
                tracing::debug!(%error, "failed to unbind the players of a match; their next join replaces the bind");
            }
        })
    }

    fn unbind_all(&self) -> Pending<'_, bool> {
        Box::pin(async move {
            let conns = self.links.0.conns.all();
            let sessions = conns.iter().flat_map(|conn| conn.sessions().states());
            let links: Vec<_> = sessions.map(|session| session.link()).collect();
            bind::unbind(&self.links.0, self.module, &links).await.is_ok()
        })
    }

    fn absent(&self, connections: Vec<Connection>) -> Pending<'_, Vec<Connection>> {
        Box::pin(async move {
            let links: Vec<_> = connections.iter().map(link).collect();
            let checked = self.links.check(&links).await;
            checked.gone.into_iter().chain(checked.unknown).map(Connection::from).collect()
        })
    }

    fn sessions(&self, tx: &mut tables::Tx, accounts: &[&str]) -> Result<Option<Sessions>, tables::Error> {
        if self.links.0.presence.get().is_none() {
            return Ok(None);
        }
        let service = Service::find(&self.links.0).ok_or(tables::Error::Stopping)?;

        let accounts: Vec<_> = accounts.iter().filter_map(|account| Account::new(account).ok()).collect();
        let mut sessions = Sessions::new();
        for (account, link) in service.connections(tx, &accounts)? {
            sessions.entry(account.to_string()).or_default().push(link.map(Connection::from));
        }
        Ok(Some(sessions))
    }

    #[cfg(feature = "cluster")]
    fn call<'a>(&'a self, node: &'a str, request: PeerRequest) -> Pending<'a, Result<PeerReply, String>> {
        /// Longer than a handover or the commit of a join normally takes.
        const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);
        Box::pin(async move {
            let nodes = crate::runtime::features::cluster::Nodes::new(
                self.parts.upgrade().ok_or("this provider has stopped")?,
            );
            let target = format!("{node}:{}", service_name(self.module.id));
            nodes.call(&target, "serve", &request, TIMEOUT).await.map_err(|error| error.to_string())
        })
    }

    #[cfg(not(feature = "cluster"))]
    fn call<'a>(&'a self, _: &'a str, _: PeerRequest) -> Pending<'a, Result<PeerReply, String>> {
        Box::pin(async { Err("this program was built without the feature `cluster`".to_owned()) })
    }
}

#[cfg(feature = "cluster")]
fn service_name(module: i32) -> String {
    format!("_matches.{module}")
}

/// Offers a host to the other providers. Without a mesh, it must be the only one of its storage.
pub(super) fn offer(setup: &Setup, host: &Host) -> Result<()> {
    #[cfg(feature = "cluster")]
    if setup.parts.common.config.mesh.listen.is_some() {
        let (name, host) = (service_name(host.game().module), host.clone());
        let serve = move |request: PeerRequest| {
            let host = host.clone();
            async move { Ok(Box::pin(host.serve(request)).await) }
        };
        return setup.service(&name, mesh::Service::new().method("serve", serve));
    }
    if setup.parts.records.get().is_some_and(|records| records.is_shared()) {
        tracing::warn!(
            match_type = host.game().name,
            "this provider has no mesh, so it cannot forward joins to other match hosts; set provider.mesh.listen"
        );
    }
    Ok(())
}
