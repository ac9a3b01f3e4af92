//! The mesh: connections to other providers, for redirect calls and named services. Feature `cluster`.

use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use mesh::{Failure, Interconnect, Mesh, Registration, Service};
use net::Network;
use net::hello::Role;
use net::link::Link;
use node::Placement;
use node::admin::{Call, CallFailure};
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;

use crate::redirect::{CallReader, CallReaderFactory, PeerLinks};
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// Access to the other providers and to named services. Cheap to clone; get it from
/// [`Setup::nodes`](crate::Setup::nodes).
///
/// ```no_run
/// # async fn example(nodes: linkstead::named_services::Nodes) -> linkstead::Result<()> {
/// use std::time::Duration;
///
/// // Every node that offers it, including this provider.
/// for node in nodes.query("room") {
///     let players: u32 = nodes.call(&format!("{node}:room"), "players", &(), Duration::from_secs(1)).await?;
///     println!("{node} has {players}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Nodes(Arc<Parts>);

impl mesh::Inbound for CallReaderFactory {
    type Handler = CallReader;

    fn open(&self, link: &Link) -> CallReader {
        CallReaderFactory::open(self, link)
    }
}

impl PeerLinks for Mesh {
    fn reach(&self, node: &NodeId) -> Result<Arc<Link>> {
        Mesh::reach(self, node).map_err(|error| Error::framework(error.code(), error.to_string()))
    }
}

/// Starts the mesh if it is configured. An error names the unusable setting.
pub(crate) async fn join(home: Placement, parts: &Arc<Parts>) -> Result<(), StartError> {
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
        directory: parts.common.service_manager.clone(),
        extra: BTreeMap::new(),
    };
    // Service methods run on the same pool as handlers.
    let begun = {
        let there = parts.common.pool().clone();
        let (config, inbound) = (config.clone(), CallReaderFactory(parts.redirects.clone()));
        within(there, Mesh::start(Network::machine(), home, &config, env, inbound)).await?
    };
    parts.offered.register(begun.services())?;
    parts.redirects.executor.join(begun.clone());
    // The mesh is started only once.
    let _ = parts.offered.mesh.set(begun);
    Ok(())
}

/// Polls a future in the context of another runtime.
async fn within<F: Future>(runtime: tokio::runtime::Handle, future: F) -> F::Output {
    let mut future = Box::pin(future);
    std::future::poll_fn(move |cx| {
        let _there = runtime.enter();
        future.as_mut().poll(cx)
    })
    .await
}

impl Setup {
    /// Offers a named service to other providers, and its operable methods to operators, from the start of
    /// the mesh until the provider stops. Nothing is offered if a module fails to build.
    ///
    /// # Errors
    ///
    /// Fails if this provider has no mesh (`provider.mesh.listen`).
    pub fn service(&self, name: &str, service: Service) -> Result<()> {
        if self.parts.common.config.mesh.listen.is_none() {
            return Err(off());
        }
        Ok(self.parts.offered.add(name, service)?)
    }

    /// Like [`service`](Self::service), for a binding. It adds to the methods that the binding offers under this name,
    /// until [`activate_raw`](Self::activate_raw).
    ///
    /// # Errors
    ///
    /// Fails if this provider has no mesh, if a name is invalid, or if Rust code offers the service.
    pub fn raw_service(&self, name: &str, service: Service) -> Result<()> {
        if self.parts.common.config.mesh.listen.is_none() {
            return Err(off());
        }
        Ok(self.parts.offered.add_raw(name, service)?)
    }

    /// Returns a handle for calling other providers from anywhere.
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

    /// Calls a service method: `room` on this provider, or `game-2:room` on another. A local service whose
    /// full name is `target` takes precedence. Arguments and results are encoded by field name. `timeout` is
    /// 1 ms to 5 min.
    ///
    /// # Errors
    ///
    /// - `NODE_NOT_FOUND`, `NODE_SUSPECT`, `NODE_OFFLINE`, `NODE_REMOVED`, `SERVICE_NOT_FOUND`,
    ///   `METHOD_NOT_FOUND`, `BUSY`: the method did not run.
    /// - `TIMEOUT`, or `NODE_OFFLINE` during the call: the outcome is unknown.
    /// - The method's own error, unchanged.
    pub async fn call<Q, A>(&self, target: &str, method: &str, args: &Q, timeout: Duration) -> Result<A>
    where
        Q: Serialize + ?Sized,
        A: DeserializeOwned,
    {
        Ok(self.mesh()?.call(target, method, args, timeout).await?)
    }

    /// Like [`call`](Self::call), for threads outside any runtime.
    pub fn call_blocking<Q, A>(&self, target: &str, method: &str, args: &Q, timeout: Duration) -> Result<A>
    where
        Q: Serialize + ?Sized,
        A: DeserializeOwned,
    {
        Ok(self.mesh()?.call_blocking(target, method, args, timeout)?)
    }

    /// Calls a method at most once, without waiting. An error means that nothing was sent.
    pub fn send<Q: Serialize + ?Sized>(&self, target: &str, method: &str, args: &Q) -> Result<()> {
        Ok(self.mesh()?.send(target, method, args)?)
    }

    /// Returns the nodes that offer a service, including this one, sorted by id.
    pub fn query(&self, name: &str) -> Vec<NodeId> {
        self.0.offered.mesh().map(|mesh| mesh.query(name)).unwrap_or_default()
    }

    /// Returns the other known nodes and their state as seen from this one.
    pub fn list(&self) -> Vec<mesh::Node> {
        self.0.offered.mesh().map(Mesh::nodes).unwrap_or_default()
    }

    /// Returns the address of the mesh listener; `None` without a mesh.
    pub fn addr(&self) -> Option<SocketAddr> {
        self.0.offered.mesh().map(Mesh::addr)
    }

    /// Offers a service until the returned registration is dropped.
    ///
    /// # Errors
    ///
    /// Fails if there is no mesh, or if the name is taken or invalid.
    pub fn register(&self, name: &str, service: Service) -> Result<Registration> {
        let registered = self.mesh()?.services().register(name, service);
        registered.map_err(|error| Error::framework(&code::LIMIT, error.to_string()))
    }

    /// Runs a method's work to its end, even if its caller gives up. A shutdown waits for it within its budget.
    #[doc(hidden)]
    pub fn detach<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> tokio::task::JoinHandle<T> {
        self.0.common.spawn(work)
    }

    /// Calls an operable method of a local service for an operator, with JSON arguments and result.
    pub(crate) async fn call_here(&self, call: Call) -> Result<String, CallFailure> {
        let Some(mesh) = self.0.offered.mesh() else {
            let text = "this provider has no mesh: set provider.mesh.listen".to_owned();
            return Err(CallFailure { code: code::UNAVAILABLE.number, text });
        };
        operate(mesh, &self.0.common.identity.node, call).await
    }
}

/// Forwards an operator's call to a node.
async fn operate(nodes: &impl Interconnect, node: &NodeId, call: Call) -> Result<String, CallFailure> {
    let called = nodes.forward(node, &call.service, &call.method, &call.json, call.timeout).await;
    called.map_err(|error| CallFailure { code: error.code(), text: text(error) })
}

/// Returns the callee's error text unchanged, or a description of the failure.
fn text(error: mesh::Error) -> String {
    match error {
        mesh::Error::Failed(failure) => failure.text,
        other => other.to_string(),
    }
}

/// The registry's numbers are in this range. A [`Failure`] has one number for both kinds of code, so a game's code
/// in this range travels with [`GAME_CODE_OFFSET`] added.
const REGISTRY_NUMBERS: std::ops::RangeInclusive<i32> = -9_999..=9_999;
const GAME_CODE_OFFSET: i32 = 2_000_000_000;

impl From<mesh::Error> for Error {
    fn from(error: mesh::Error) -> Self {
        Failure { code: error.code(), text: text(error) }.into()
    }
}

impl From<Failure> for Error {
    fn from(Failure { code: number, text }: Failure) -> Self {
        let moved = number.checked_sub(GAME_CODE_OFFSET).filter(|code| REGISTRY_NUMBERS.contains(code));
        match code::Code::find(number) {
            Some(code) => Self::framework(code, text),
            None => Self::code(moved.unwrap_or(number), text),
        }
    }
}

/// Makes `?` work in a service's methods. [`Nodes::call`] returns the same error to the caller.
impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Game { code, text } if REGISTRY_NUMBERS.contains(&code) => {
                Self { code: code + GAME_CODE_OFFSET, text }
            }
            Error::Game { code, text } => Self { code, text },
            Error::Framework { code, text } => Self::of(code, text),
            Error::Start(error) => Self::of(&code::EXCEPTION, error),
        }
    }
}

#[cfg(test)]
mod tests {
    use node::lock::Mutex;

    use super::*;

    /// A fake that returns a scripted result and records the call.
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
        let asked = nodes.asked.lock().clone();
        (outcome, asked)
    }

    /// Errors come back with registry codes or the game's own.
    #[tokio::test]
    async fn operator_calls_are_forwarded_unchanged() {
        let (outcome, asked) = operated(Ok("7".to_owned())).await;
        assert_eq!((outcome.unwrap().as_str(), asked.as_str()), ("7", "game-1 x:room players {} 3s"));
        let failed = |code, text: &str| mesh::Error::Failed(Failure { code, text: text.to_owned() });
        let failures = [
            (failed(12, "not today"), 12, "not today"),
            (mesh::Error::Timeout, code::TIMEOUT.number, "timed out"),
            (mesh::Error::Stopped, code::SHUTTING_DOWN.number, "has stopped"),
        ];
        for (error, number, words) in failures {
            let failure = operated(Err(error)).await.0.unwrap_err();
            assert_eq!(failure.code, number, "{}", failure.text);
            assert!(failure.text.contains(words), "{}", failure.text);
        }
    }
}
