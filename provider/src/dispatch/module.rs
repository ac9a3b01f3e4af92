//! The `Module` trait and handler registration. `#[module]` generates the implementation.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::SystemTime;

use base::{ModuleId, ProtocolId, TypeId};
use client::GameCode;
use prost::Message;
use tables::Durability;
use wire::Rpc;
use wire::code;

use super::interceptor::Interceptors;
use super::methods::Methods;
use crate::api::cx::Cx;
use crate::functions::entry;
use crate::gateway::commit_queue::ReplyOrder;
use crate::gateway::job::Work;
use crate::gateway::moves::OneWay;
use crate::gateway::reply::Answer;
use crate::shared::descriptor::{Descriptor, Protocol};
use crate::shared::error::{Error, Result};
use crate::shared::metrics::HandlerIndex;
use crate::shared::request_field::{self, Purpose, RequestField};
use crate::timers::recurring;
use crate::timers::schedule::Every;
use crate::tx::drive::{Ended, RunOptions, drive};
use crate::tx::{Tx, once};

/// A numbered set of protocols that gateways route to a provider. Implemented by `#[module]`.
pub trait Module: Send + Sync + Sized + 'static {
    /// The description announced to every gateway.
    const DESCRIPTOR: Descriptor;

    /// The codes of each enum in `errors(…)`.
    const ERROR_CODES: &'static [&'static [GameCode]] = &[];

    /// Whether a session may move to another provider between two messages without notice, because the module has no
    /// state of the session that exists only in this provider's memory. Applies to static modules.
    const MOVABLE: bool = false;

    /// The ids of the protocols that are [views](macro@crate::view).
    const VIEWS: &'static [i32] = &[];

    /// Registers the handlers.
    fn handlers(handlers: &mut Handlers<Self>);

    /// Registers the redirect methods.
    fn methods(_methods: &mut Methods<Self>) {}

    /// Returns the request fields of `once`, and those of `route_by` that are given by name.
    #[doc(hidden)]
    fn request_fields() -> Vec<RequestField> {
        Vec::new()
    }
}

/// A request, reply or push: any type that derives `prost::Message`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be sent between a client and a handler",
    label = "not a protobuf message",
    note = "derive it: `#[derive(Clone, PartialEq, prost::Message)]`, each field with `#[prost(…, tag = \"…\")]`"
)]
pub trait Payload: Message + Default + 'static {}

#[diagnostic::do_not_recommend]
impl<M: Message + Default + 'static> Payload for M {}

/// Decodes a request from the receive buffer and builds the future that runs it and replies.
pub(crate) type Start = Box<dyn Fn(Cx, Answer, &[u8]) -> Result<Work, prost::DecodeError> + Send + Sync>;
/// Runs when a session has ended.
pub(crate) type Hook = Arc<dyn Fn(Cx) -> Work + Send + Sync>;
/// Runs when the provider starts or stops.
pub(crate) type LifecycleHook =
    Arc<dyn Fn(Cx) -> Pin<Box<dyn Future<Output = Result<()>> + Send>> + Send + Sync>;

/// One row of the dispatch table.
pub(crate) struct Entry {
    pub type_id: TypeId,
    pub protocol: &'static Protocol,
    pub start: Start,
    pub index: HandlerIndex,
}

/// The handlers of one module, as `#[module]` lists them.
pub struct Handlers<M> {
    pub(crate) module: Arc<M>,
    pub(crate) entries: Vec<Entry>,
    pub(crate) hook: Option<Hook>,
    pub(crate) on_start: Option<LifecycleHook>,
    pub(crate) on_stop: Option<LifecycleHook>,
    pub(crate) recurring: Vec<(Every, recurring::Method)>,
    pub(crate) functions: Vec<entry::Entry<Cx>>,
    pub(crate) fields: Vec<RequestField>,
    /// The ids of the `once` protocols.
    pub(crate) deduplicated: Vec<i32>,
    /// The ids of the protocols that are transactions.
    pub(crate) transactions: Vec<i32>,
    /// The handler of each view's Subscribe, by the view's id.
    pub(super) views: Vec<(i32, Start)>,
    pub(super) interceptors: Option<Arc<Interceptors>>,
    /// Some handlers are transactions.
    pub(crate) transactional: bool,
}

impl<M: Module> Handlers<M> {
    pub(crate) fn of(module: M, interceptors: Option<Arc<Interceptors>>) -> Self {
        let mut handlers = Self {
            module: Arc::new(module),
            entries: Vec::new(),
            hook: None,
            on_start: None,
            on_stop: None,
            recurring: Vec::new(),
            functions: Vec::new(),
            fields: M::request_fields(),
            deduplicated: Vec::new(),
            transactions: Vec::new(),
            views: Vec::new(),
            interceptors,
            transactional: false,
        };
        M::handlers(&mut handlers);
        handlers
    }

    /// Adds a handler. It returns the context with its result, because the reply needs it.
    pub fn request<Q, A, F, R>(&mut self, protocol: &'static Protocol, _rpc: Rpc<Q, A>, handler: F)
    where
        Q: Payload,
        A: Payload,
        F: Fn(Arc<M>, Cx, Q) -> R + Send + Sync + Copy + 'static,
        R: Future<Output = (Cx, Result<A>)> + Send + 'static,
    {
        let (module, interceptors) = (self.module.clone(), self.interceptors.clone());
        let start: Start = Box::new(move |cx, answer, body| {
            let request = Q::decode(body)?;
            let (module, interceptors) = (module.clone(), interceptors.clone());
            let one_way = count_one_way(&cx, answer);
            Ok(Box::pin(async move {
                let _one_way = one_way;
                let (cx, result) = handler(module, cx, request).await;
                if let Some(interceptors) = interceptors {
                    interceptors.after(&cx, protocol, answer, result.as_ref().err());
                }
                if let Err(unsent) = answer.finish(cx.session(), protocol, M::ERROR_CODES, result) {
                    // Boxed, so that this rare path does not enlarge every request's future.
                    Box::pin(answer.wait(cx.session(), unsent)).await;
                }
            }))
        });
        self.add(protocol, start);
    }

    /// Adds a transactional handler. `field` is the tag of the request id field used for deduplication, or 0.
    pub fn transaction<Q, A, F, R>(
        &mut self,
        protocol: &'static Protocol,
        field: u32,
        _rpc: Rpc<Q, A>,
        handler: F,
    ) where
        Q: Payload,
        A: Payload,
        F: Fn(Arc<M>, Tx, Q) -> R + Send + Sync + Copy + 'static,
        R: Future<Output = Result<A>> + Send + 'static,
    {
        let field = request_field::tag_of(&self.fields, protocol.id, Purpose::Once).unwrap_or(field);
        self.deduplicated.extend((field != 0).then_some(protocol.id));
        let (module, interceptors) = (self.module.clone(), self.interceptors.clone());
        let start: Start = Box::new(move |cx, answer, body| {
            let body = once::Body::new(field, body);
            let mut first = Some(Q::decode(body.bytes.as_slice())?);
            let (module, interceptors) = (module.clone(), interceptors.clone());
            let one_way = count_one_way(&cx, answer);
            Ok(Box::pin(async move {
                let _one_way = one_way;
                let run = |tx| {
                    // The first attempt reuses the request that was decoded for validation.
                    let request = first.take().map_or_else(|| Q::decode(body.bytes.as_slice()), Ok);
                    let request =
                        request.map_err(|error| Error::framework(&code::DECODE_ERROR, error.to_string()))?;
                    Ok(handler(module.clone(), tx, request))
                };
                let order = ReplyOrder::new(answer, protocol.parallel, interceptors.is_some());
                let ended = match once::of(protocol.name, field, &cx, &body) {
                    Ok(once) => {
                        let options = RunOptions {
                            protocol: protocol.name,
                            handler: answer.handler,
                            once,
                            durability: Durability::Memory,
                            encode: |reply: &A| Ok(reply.encode_to_vec()),
                            order: Some(&order),
                        };
                        drive(&cx, &options, run).await
                    }
                    Err(error) => Ended::Ran(Err(error)),
                };
                if order.is_encoded() {
                    return;
                }
                if let Some(session) = cx.session() {
                    order.wait(session).await;
                }
                let result = match ended {
                    Ended::Ran(result) => result,
                    Ended::Before(reply) => A::decode(reply.as_slice()).map_err(|error| {
                        let text = format!("failed to decode a stored reply: {error}");
                        Error::framework(&code::EXCEPTION, text)
                    }),
                };
                if let Some(interceptors) = interceptors {
                    interceptors.after(&cx, protocol, answer, result.as_ref().err());
                }
                if let Err(unsent) = answer.finish(cx.session(), protocol, M::ERROR_CODES, result) {
                    Box::pin(answer.wait(cx.session(), unsent)).await;
                }
            }))
        });
        self.add(protocol, start);
        self.transactional = true;
        self.transactions.push(protocol.id);
    }

    pub(super) fn add(&mut self, protocol: &'static Protocol, start: Start) {
        let type_id = TypeId::new(ModuleId(M::DESCRIPTOR.id), ProtocolId(protocol.id));
        let start = match self.interceptors.clone() {
            Some(interceptors) => interceptors.wrap(protocol, M::ERROR_CODES, start),
            None => start,
        };
        self.entries.push(Entry { type_id, protocol, start, index: HandlerIndex::NONE });
    }

    /// Adds the hook that runs before the provider serves anything.
    pub fn on_start<R>(&mut self, hook: impl Fn(Arc<M>, Cx) -> R + Send + Sync + 'static)
    where
        R: Future<Output = Result<()>> + Send + 'static,
    {
        let module = self.module.clone();
        self.on_start = Some(Arc::new(move |cx| Box::pin(hook(module.clone(), cx))));
    }

    /// Adds the hook that runs at shutdown, after the last request.
    pub fn on_stop<R>(&mut self, hook: impl Fn(Arc<M>, Cx) -> R + Send + Sync + 'static)
    where
        R: Future<Output = Result<()>> + Send + 'static,
    {
        let module = self.module.clone();
        self.on_stop = Some(Arc::new(move |cx| Box::pin(hook(module.clone(), cx))));
    }

    /// Adds an `#[every]` method.
    #[doc(hidden)]
    pub fn every<R>(
        &mut self,
        every: Every,
        method: impl Fn(Arc<M>, Tx, SystemTime) -> R + Send + Sync + 'static,
    ) where
        R: Future<Output = Result<()>> + Send + 'static,
    {
        let module = self.module.clone();
        self.recurring.push((every, Arc::new(move |tx, due| Box::pin(method(module.clone(), tx, due)))));
    }

    /// Adds the hook that runs after the last request of an ended session.
    pub fn broken<F, R>(&mut self, handler: F)
    where
        F: Fn(Arc<M>, Cx) -> R + Send + Sync + Copy + 'static,
        R: Future<Output = ()> + Send + 'static,
    {
        let module = self.module.clone();
        self.hook = Some(Arc::new(move |cx| Box::pin(handler(module.clone(), cx))));
    }
}

/// Makes a move of the session wait for a message that gets no reply.
fn count_one_way(cx: &Cx, answer: Answer) -> Option<OneWay> {
    if answer.request.is_some() { None } else { cx.session().map(OneWay::begin) }
}
