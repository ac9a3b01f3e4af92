//! The mesh: links to the other providers, over which methods and named services are called. Feature `cluster`.

use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use mesh::{Interconnect, Mesh, Registration, Service};
use net::NetIo;
use net::hello::Role;
use net::link::Link;
use node::Home;
use node::admin::{Call, CallFailure};
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;

use super::parts::Parts;
use super::setup::Setup;
use crate::redirect::{Desks, Intake, Web};
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// The other providers, and the services that they and this one offer by name. Cheap to clone; get it from
/// [`Setup::nodes`](crate::Setup::nodes).
///
/// ```no_run
/// # async fn example(nodes: linkstead::Nodes) -> linkstead::Result<()> {
/// use std::time::Duration;
///
/// // Whoever offers it, this provider too.
/// for node in nodes.query("room") {
///     let players: u32 = nodes.call(&format!("{node}:room"), "players", &(), Duration::from_secs(1)).await?;
///     println!("{node} has {players}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Nodes(Arc<Parts>);

/// Services that are offered from the moment on at which there is a mesh.
#[derive(Default)]
pub(crate) struct Offered {
    waiting: parking_lot::Mutex<Vec<(String, Service)>>,
    registered: parking_lot::Mutex<Vec<Registration>>,
    mesh: std::sync::OnceLock<Mesh>,
}

impl Offered {
    pub fn mesh(&self) -> Option<&Mesh> {
        self.mesh.get()
    }
}

impl mesh::Inbound for Desks {
    type Handler = Intake;

    fn open(&self, link: &Link) -> Intake {
        Desks::open(self, link)
    }
}

impl Web for Mesh {
    fn reach(&self, node: &NodeId) -> Result<Arc<Link>> {
        Mesh::reach(self, node).map_err(|error| Error::framework(error.code(), error.to_string()))
    }
}

/// Begins the mesh, if the configuration asks for one. Errors: the setting that can't be used, and why.
pub(crate) async fn join<N: NetIo>(net: N, home: Home, parts: &Arc<Parts>) -> Result<(), StartError> {
    let config = &parts.common.config.mesh;
    if config.listen.is_none() {
        return Ok(());
    }
    let identity = &parts.common.identity;
    let env = mesh::Env {
        cluster: identity.cluster.clone(),
        node: identity.node.clone(),
        role: Role::Provider,
        epoch: identity.epoch,
        security: parts.common.security.clone(),
        directory: parts.common.directory.clone(),
        extra: BTreeMap::new(),
    };
    // Methods of services run where handlers do.
    let begun = {
        let there = parts.common.pool().clone();
        let (config, inbound) = (config.clone(), Desks(parts.redirects.clone()));
        within(there, Mesh::start(net, home, &config, env, inbound)).await?
    };
    let waiting = std::mem::take(&mut *parts.offered.waiting.lock());
    for (name, service) in waiting {
        let registered = begun.services().register(&name, service);
        let registered = registered.map_err(|error| StartError::Module {
            name: "with a service",
            why: format!("{name}: {error}"),
        })?;
        parts.offered.registered.lock().push(registered);
    }
    parts.redirects.office.join(begun.clone());
    // It is begun once.
    let _ = parts.offered.mesh.set(begun);
    Ok(())
}

/// Polls a future in another runtime than the one that waits for it.
async fn within<F: Future>(runtime: tokio::runtime::Handle, future: F) -> F::Output {
    let mut future = Box::pin(future);
    std::future::poll_fn(move |cx| {
        let _there = runtime.enter();
        future.as_mut().poll(cx)
    })
    .await
}

impl Setup {
    /// Offers a service by name to the other providers, and to operators what is operable of it: from the start of the mesh
    /// on, as long as the provider runs. A module that can't be built offers nothing.
    ///
    /// Errors: this provider has no mesh (`provider.mesh.listen`).
    pub fn service(&self, name: &str, service: Service) -> Result<()> {
        if self.parts.common.config.mesh.listen.is_none() {
            return Err(off());
        }
        self.parts.offered.waiting.lock().push((name.to_owned(), service));
        Ok(())
    }

    /// The other providers, to be called from anywhere.
    pub fn nodes(&self) -> Nodes {
        Nodes(self.parts.clone())
    }
}

fn off() -> Error {
    Error::framework(&code::UNAVAILABLE, "this provider has no mesh: set provider.mesh.listen")
}

impl Nodes {
    pub(crate) fn new(parts: Arc<Parts>) -> Self {
        Self(parts)
    }

    fn mesh(&self) -> Result<&Mesh> {
        self.0.offered.mesh().ok_or_else(off)
    }

    /// Calls a method of a service: `room` here, or `game-2:room` there; a service of this provider whose whole name is
    /// `target` is meant first. Arguments and result travel by the names of their fields. `timeout`: 1 ms to 5 min.
    ///
    /// Errors: `NODE_NOT_FOUND`, `NODE_SUSPECT`, `NODE_OFFLINE`, `NODE_REMOVED`, `SERVICE_NOT_FOUND`, `METHOD_NOT_FOUND`,
    /// `BUSY`: nothing was done. `TIMEOUT`, and `NODE_OFFLINE` while it was waited for: the outcome is unknown. What the
    /// method answered, unchanged.
    pub async fn call<Q, A>(&self, target: &str, method: &str, args: &Q, timeout: Duration) -> Result<A>
    where
        Q: Serialize + ?Sized,
        A: DeserializeOwned,
    {
        Ok(self.mesh()?.call(target, method, args, timeout).await?)
    }

    /// As [`call`](Self::call), for threads outside of any runtime.
    pub fn call_blocking<Q, A>(&self, target: &str, method: &str, args: &Q, timeout: Duration) -> Result<A>
    where
        Q: Serialize + ?Sized,
        A: DeserializeOwned,
    {
        Ok(self.mesh()?.call_blocking(target, method, args, timeout)?)
    }

    /// Runs a method and waits for nothing: it happens once or not at all. An error says that nothing was sent.
    pub fn send<Q: Serialize + ?Sized>(&self, target: &str, method: &str, args: &Q) -> Result<()> {
        Ok(self.mesh()?.send(target, method, args)?)
    }

    /// The nodes that offer a service, in the order of their ids; this one among them.
    pub fn query(&self, name: &str) -> Vec<NodeId> {
        self.0.offered.mesh().map(|mesh| mesh.query(name)).unwrap_or_default()
    }

    /// The nodes that are known, and how each is as seen from here; without this one.
    pub fn list(&self) -> Vec<mesh::Node> {
        self.0.offered.mesh().map(Mesh::nodes).unwrap_or_default()
    }

    /// Where this provider takes the others' connections; `None` without a mesh.
    pub fn addr(&self) -> Option<SocketAddr> {
        self.0.offered.mesh().map(Mesh::addr)
    }

    /// Offers a service until what is given back is dropped.
    ///
    /// Errors: there is no mesh; the name is taken or is none.
    pub fn register(&self, name: &str, service: Service) -> Result<Registration> {
        let registered = self.mesh()?.services().register(name, service);
        registered.map_err(|error| Error::framework(&code::LIMIT, error.to_string()))
    }

    /// As an operator calls: a service of this provider, arguments and result in JSON, and only what is operable.
    pub(crate) async fn call_here(&self, call: Call) -> Result<String, CallFailure> {
        let Some(mesh) = self.0.offered.mesh() else {
            let text = "this provider has no mesh: set provider.mesh.listen".to_owned();
            return Err(CallFailure { code: code::UNAVAILABLE.number, text });
        };
        operate(mesh, &self.0.common.identity.node, call).await
    }
}

/// Hands on what an operator calls at a node.
async fn operate(nodes: &impl Interconnect, node: &NodeId, call: Call) -> Result<String, CallFailure> {
    let called = nodes.forward(node, &call.service, &call.method, &call.json, call.timeout).await;
    called.map_err(|error| CallFailure { code: error.code(), text: text(error) })
}

/// What the callee said, as it said it; or what happened, in words.
fn text(error: mesh::Error) -> String {
    match error {
        mesh::Error::Failed(failure) => failure.text,
        other => other.to_string(),
    }
}

impl From<mesh::Error> for Error {
    fn from(error: mesh::Error) -> Self {
        let number = error.code();
        match code::Code::find(number) {
            Some(code) => Self::framework(code, text(error)),
            None => Self::code(number, text(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use mesh::Failure;
    use parking_lot::Mutex;

    use super::*;

    /// Nodes that answer as they were told to, and remember what was asked.
    struct Scripted {
        answer: Mutex<Option<Result<String, mesh::Error>>>,
        asked: Mutex<String>,
    }

    impl Interconnect for Scripted {
        async fn forward(
            &self,
            node: &NodeId,
            service: &str,
            method: &str,
            json: &str,
            timeout: Duration,
        ) -> Result<String, mesh::Error> {
            *self.asked.lock() = format!("{node} {service} {method} {json} {timeout:?}");
            self.answer.lock().take().unwrap()
        }

        fn peers(&self) -> Vec<mesh::Node> {
            Vec::new()
        }
    }

    async fn operated(answer: Result<String, mesh::Error>) -> (Result<String, CallFailure>, String) {
        let nodes = Scripted { answer: Mutex::new(Some(answer)), asked: Mutex::default() };
        let (service, method) = ("x:room".to_owned(), "players".to_owned());
        let call = Call { service, method, json: "{}".to_owned(), timeout: Duration::from_secs(3) };
        let node = NodeId::new("game-1").unwrap();
        let outcome = operate(&nodes, &node, call).await;
        (outcome, nodes.asked.into_inner())
    }

    /// An operator's call is handed on as it is, and its errors come back with the codes of the registry or the game's own.
    #[tokio::test]
    async fn what_operators_call_is_handed_on_unchanged() {
        let (outcome, asked) = operated(Ok("7".to_owned())).await;
        assert_eq!((outcome.unwrap().as_str(), asked.as_str()), ("7", "game-1 x:room players {} 3s"));
        let failed = |code, text: &str| mesh::Error::Failed(Failure { code, text: text.to_owned() });
        let failures = [
            (failed(12, "not today"), 12, "not today"),
            (mesh::Error::Timeout, code::TIMEOUT.number, "no answer"),
            (mesh::Error::Stopped, code::SHUTTING_DOWN.number, "has stopped"),
        ];
        for (error, number, words) in failures {
            let failure = operated(Err(error)).await.0.unwrap_err();
            assert_eq!(failure.code, number, "{}", failure.text);
            assert!(failure.text.contains(words), "{}", failure.text);
        }
    }
}
