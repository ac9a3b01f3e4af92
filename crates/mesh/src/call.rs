//! The calling side: resolves the target, checks reachability, and maps the outcome.

use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use bytes::Bytes;
use net::InOrder;
use net::calls::CallError;
use net::link::Link;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::oneshot;
use wire::code;
use wire::mesh::{self, Form, NAME_BYTES_MAX, Target};
use wire::node::{FRAME_BYTES_MAX, HEADER_BYTES, Meta};

use crate::callee::{self, TIMEOUT_MAX, TIMEOUT_MIN};
use crate::config::Dial;
use crate::error::{Error, Failure, Unreachable};
use crate::handle::{Hub, Mesh};
use crate::meters::Metrics;
use crate::peers::State;
use crate::services::{Method, Service};
use crate::snapshot::Traffic;

/// How long a call waits for a lazily dialled node.
const LAZY_WAIT: Duration = Duration::from_secs(2);

/// Where a call goes.
enum Route {
    Local(Method),
    Remote { link: Arc<Link>, traffic: Arc<Traffic>, node: NodeId, service: String },
}

impl Mesh {
    /// Calls `method` of the service `target`: `room` on this node, or `node-b:room`. A local service named
    /// exactly `target` takes precedence. `timeout` is clamped to 1 ms to 5 min; zero times out immediately.
    pub async fn call<Q, A>(
        &self,
        target: &str,
        method: &str,
        args: &Q,
        timeout: Duration,
    ) -> Result<A, Error>
    where
        Q: Serialize + ?Sized,
        A: DeserializeOwned,
    {
        let args = callee::write(Form::MessagePack, &args).map_err(Error::Arguments)?;
        let result = self.call_bytes(Form::MessagePack, target, method, args, timeout).await?;
        callee::read(Form::MessagePack, &result).map_err(Error::Result)
    }

    /// Like [`call`](Self::call), for operators: arguments and result are JSON, and the method must be
    /// [operable](Service::operable).
    pub async fn call_json(
        &self,
        target: &str,
        method: &str,
        args: &str,
        timeout: Duration,
    ) -> Result<String, Error> {
        let args = Bytes::copy_from_slice(args.as_bytes());
        let result = self.call_bytes(Form::Json, target, method, args, timeout).await?;
        String::from_utf8(result.into()).map_err(|error| Error::Result(error.to_string()))
    }

    /// Like [`call`](Self::call), for threads outside a runtime. Panics inside one.
    pub fn call_blocking<Q, A>(
        &self,
        target: &str,
        method: &str,
        args: &Q,
        timeout: Duration,
    ) -> Result<A, Error>
    where
        Q: Serialize + ?Sized,
        A: DeserializeOwned,
    {
        let args = callee::write(Form::MessagePack, &args).map_err(Error::Arguments)?;
        let (mesh, target, method) = (self.clone(), target.to_owned(), method.to_owned());
        let (done, wait) = oneshot::channel();
        self.hub.runtime.spawn(async move {
            let result = mesh.call_bytes(Form::MessagePack, &target, &method, args, timeout).await;
            // The caller is blocked, so the receiver exists.
            let _ = done.send(result);
        });
        // Without its runtime the mesh is gone too.
        let result = wait.blocking_recv().unwrap_or(Err(Error::Stopped))?;
        callee::read(Form::MessagePack, &result).map_err(Error::Result)
    }

    /// Sends a one-way call, which runs at most once. An error means that nothing was sent.
    pub fn send<Q: Serialize + ?Sized>(&self, target: &str, method: &str, args: &Q) -> Result<(), Error> {
        let args = callee::write(Form::MessagePack, &args).map_err(Error::Arguments)?;
        if self.hub.stop.is_cancelled() {
            return Err(Error::Stopped);
        }
        check(method, &args)?;
        match self.resolve(target, method, Form::MessagePack)? {
            Route::Local(run) => {
                let running = run.run(Form::MessagePack, &args);
                let stop = self.hub.stop.clone();
                self.hub.runtime.spawn(async move {
                    // The outcome of a one-way call is discarded.
                    let _ = stop.run_until_cancelled(running).await;
                });
            }
            Route::Remote { link, traffic, node, service } => {
                let head = Target { form: Form::MessagePack, service: &service, method }.encode();
                match link.notice(mesh::SEND, &head, &args) {
                    Ok(()) => traffic.sent(),
                    Err(error) => return Err(lost(node, &error.into())),
                }
            }
        }
        self.hub.meters.sends.increment(1);
        Ok(())
    }

    async fn call_bytes(
        &self,
        form: Form,
        target: &str,
        method: &str,
        args: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, Error> {
        if timeout.is_zero() {
            return Err(Error::Timeout);
        }
        check(method, &args)?;
        let timeout = timeout.clamp(TIMEOUT_MIN, TIMEOUT_MAX);
        let until = tokio::time::Instant::now() + timeout;
        let call = async {
            match self.resolve_waiting(target, method, form).await? {
                Route::Local(run) => here(&self.hub, run, form, args, until).await,
                Route::Remote { link, traffic, node, service } => {
                    let head = Target { form, service: &service, method }.encode();
                    there(&self.hub, &link, &traffic, node, (head, args), until).await
                }
            }
        };
        // A stop wakes every waiting caller.
        tokio::select! {
            biased;
            () = self.hub.stop.cancelled() => Err(Error::Stopped),
            result = tokio::time::timeout_at(until, call) => match result {
                // The stop may have closed the connection between the polls of the two branches.
                Ok(Err(Error::Lost(_))) if self.hub.stop.is_cancelled() => Err(Error::Stopped),
                result => result.unwrap_or(Err(Error::Timeout)),
            },
        }
    }

    /// Like `resolve`, and waits for a lazily dialled node.
    async fn resolve_waiting(&self, target: &str, method: &str, form: Form) -> Result<Route, Error> {
        let mut changes = self.changes();
        let first = self.resolve(target, method, form);
        let Err(Error::Unreachable(_)) = &first else { return first };
        let Some(node) = self.to_be_dialled(target) else { return first };
        if self.hub.wanted.try_send(node).is_err() {
            return first;
        }
        let waited = async {
            loop {
                let now = self.resolve(target, method, form);
                // Its dial has neither succeeded nor failed so far.
                let open = matches!(now, Err(Error::Unreachable(_))) && self.to_be_dialled(target).is_some();
                if !open || changes.changed().in_order().await.is_err() {
                    return now;
                }
            }
        };
        tokio::time::timeout(LAZY_WAIT, waited).await.unwrap_or(first)
    }

    fn to_be_dialled(&self, target: &str) -> Option<NodeId> {
        let (node, _) = target.split_once(':')?;
        let node = NodeId::new(node).ok().filter(|_| self.hub.config.dial == Dial::Lazy)?;
        let snapshot = self.hub.snapshot.load();
        let never_tried = match snapshot.nodes.get(&node) {
            Some(seen) => seen.state == State::Connecting && !seen.failed,
            None => snapshot.unknown_endpoints,
        };
        never_tried.then_some(node)
    }

    /// Resolves a target: a local service with the whole name first, otherwise the named node if it is
    /// reachable and offers the service.
    fn resolve(&self, target: &str, method: &str, form: Form) -> Result<Route, Error> {
        let hub = &self.hub;
        let ours = |service: &Service| {
            service.find(method, form).map(Route::Local).ok_or_else(|| no_method(target, method))
        };
        if let Some(service) = hub.services.find(target) {
            return ours(&service);
        }
        let no_service = |node: &NodeId, service: &str| {
            Err(Error::NoService { node: node.clone(), service: service.to_owned() })
        };
        let Some((name, service)) = target.split_once(':') else {
            return no_service(&hub.env.node, target);
        };
        if name == hub.env.node.as_str() {
            return match hub.services.find(service) {
                Some(service) => ours(&service),
                None => no_service(&hub.env.node, service),
            };
        }
        let node = NodeId::new(name).map_err(|_| Unreachable::NotFound(name.to_owned()))?;
        let snapshot = hub.snapshot.load();
        let (seen, link) = snapshot.reach(&node)?;
        // A newly connected node may not have sent its table yet; the call then goes to it anyway.
        if !(1..=NAME_BYTES_MAX).contains(&service.len())
            || seen.names.as_ref().is_some_and(|names| !names.contains(service))
        {
            return no_service(&node, service);
        }
        let (link, traffic) = (link.clone(), seen.traffic.clone());
        Ok(Route::Remote { link, traffic, node, service: service.to_owned() })
    }
}

/// Rejects a call that the callee would reject or silently drop.
fn check(method: &str, args: &[u8]) -> Result<(), Error> {
    if !(1..=NAME_BYTES_MAX).contains(&method.len()) {
        return Err(Error::Arguments(format!(
            "the method's name has {} bytes; it must have 1 to {NAME_BYTES_MAX}",
            method.len()
        )));
    }
    let most = FRAME_BYTES_MAX - HEADER_BYTES - 2 - 2 * NAME_BYTES_MAX;
    if args.len() > most {
        return Err(Error::Arguments(format!(
            "the arguments have {} bytes; the limit is {most}",
            args.len()
        )));
    }
    Ok(())
}

pub(crate) fn no_method(service: &str, method: &str) -> Error {
    Error::Failed(Failure::of(
        &code::METHOD_NOT_FOUND,
        format!("service {service:?} has no method {method:?} to call"),
    ))
}

/// Runs a local call on the mesh's runtime, like a remote one. Dropping the future cancels it.
async fn here(
    hub: &Hub,
    run: Method,
    form: Form,
    args: Bytes,
    until: tokio::time::Instant,
) -> Result<Bytes, Error> {
    let task = hub.runtime.spawn(async move { run.run(form, &args).await });
    let _cancel = Cancel(task.abort_handle());
    match tokio::time::timeout_at(until, task).await {
        Err(_) => Err(Error::Timeout),
        Ok(Ok(outcome)) => outcome.map_err(Error::Failed),
        Ok(Err(ended)) => Err(Error::Failed(Failure::of(&code::EXCEPTION, callee::how_it_ended(ended)))),
    }
}

/// Aborts a task when dropped.
struct Cancel(tokio::task::AbortHandle);

impl Drop for Cancel {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn there(
    hub: &Hub,
    link: &Link,
    traffic: &Traffic,
    node: NodeId,
    (head, args): (Vec<u8>, Bytes),
    until: tokio::time::Instant,
) -> Result<Bytes, Error> {
    let left = until.saturating_duration_since(tokio::time::Instant::now()).max(TIMEOUT_MIN);
    hub.meters.calls.increment(1);
    // Counted even if the caller gives up.
    let mut sent = Sent(Some(traffic));
    let result = link.call_for_bytes(Meta::call(mesh::CALL, 0, 0), &head, &args, left).await;
    match &result {
        // Nothing was sent.
        Err(CallError::Busy) => sent.0 = None,
        Err(CallError::Timeout | CallError::Broken) => {}
        Ok(_) | Err(CallError::Refused(_) | CallError::BadAnswer) => traffic.received(),
    }
    result.map_err(|error| lost(node, &error))
}

/// Counts a message that was sent.
struct Sent<'a>(Option<&'a Traffic>);

impl Drop for Sent<'_> {
    fn drop(&mut self) {
        if let Some(traffic) = self.0 {
            traffic.sent();
        }
    }
}

fn lost(node: NodeId, error: &CallError) -> Error {
    match error {
        CallError::Refused(refusal) => Error::Failed(refusal.clone().into()),
        CallError::Timeout => Error::Timeout,
        CallError::Broken => Error::Lost(node),
        CallError::Busy => {
            Metrics::dropped("busy");
            Error::Busy(node)
        }
        CallError::BadAnswer => Error::Result("the reply is malformed".to_owned()),
    }
}
