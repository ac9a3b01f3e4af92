//! The `Module` trait and handler registration. `#[module]` generates the implementation.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::SystemTime;

use base::{ModuleId, ProtocolId, TypeId};
use client::GameCode;
use futures_util::FutureExt;
use prost::Message;
use wire::Rpc;

use super::inputs::Inputs;
use super::interceptor::Interceptors;
use super::methods::Methods;
use super::replier::Replier;
use super::transaction::{self, Decode};
use crate::api::cx::Cx;
use crate::functions::entry;
use crate::gateway::job::Work;
use crate::gateway::moves::OneWay;
use crate::gateway::reply::Answer;
use crate::gateway::send::Body;
use crate::shared::descriptor::{Descriptor, Protocol};
use crate::shared::error::Result;
use crate::shared::game_codes::GameCodes;
use crate::shared::metrics::HandlerIndex;
use crate::shared::request_field::{self, Purpose, RequestField};
use crate::timers::recurring;
use crate::timers::schedule::Every;
use crate::tx::Tx;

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

    /// The protocol id and doc comment of each handler that has one, for the generated methods of clients.
    #[doc(hidden)]
    const COMMENTS: &'static [(i32, &'static str)] = &[];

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
/// Decodes a request and discards it.
pub(super) type Validate = fn(&[u8]) -> Result<(), prost::DecodeError>;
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
    /// The request is a bean; see [`Answer::is_bean`].
    pub is_bean: bool,
    /// Set if most of its requests go straight to a match, and not to `start`.
    pub inputs: Option<Inputs>,
}

/// The handlers of one module, as `#[module]` lists them.
pub struct Handlers<M> {
    pub(crate) module: Arc<M>,
    pub(crate) list: HandlerList,
}

/// The part of [`Handlers`] that is compiled once for all modules.
#[derive(Default)]
pub(crate) struct HandlerList {
    pub module_id: i32,
    pub codes: GameCodes,
    pub entries: Vec<Entry>,
    pub hook: Option<Hook>,
    pub on_start: Option<LifecycleHook>,
    pub on_stop: Option<LifecycleHook>,
    pub recurring: Vec<(Every, recurring::Method)>,
    pub functions: Vec<entry::Entry<Cx>>,
    pub fields: Vec<RequestField>,
    /// The ids of the `once` protocols.
    pub deduplicated: Vec<i32>,
    /// The ids of the protocols that are transactions.
    pub transactions: Vec<i32>,
    /// The handler of each view's Subscribe, by the view's id.
    pub views: Vec<(i32, Start)>,
    pub interceptors: Option<Arc<Interceptors>>,
    /// Some handlers are transactions.
    pub transactional: bool,
}

impl HandlerList {
    pub(super) fn new(
        module_id: i32,
        codes: GameCodes,
        fields: Vec<RequestField>,
        interceptors: Option<Arc<Interceptors>>,
    ) -> Self {
        Self { module_id, codes, fields, interceptors, ..Self::default() }
    }

    pub(super) fn replier(&self, protocol: &'static Protocol) -> Replier {
        Replier { protocol, codes: self.codes, interceptors: self.interceptors.clone() }
    }

    pub(super) fn add(&mut self, protocol: &'static Protocol, validate: Validate, start: Start) {
        let type_id = TypeId::new(ModuleId(self.module_id), ProtocolId(protocol.id));
        let start = match self.interceptors.clone() {
            Some(interceptors) => interceptors.wrap(protocol, self.codes, start),
            None => start,
        };

        // The empty message is `00` as a bean and zero bytes in protobuf, and neither encoding accepts the other's.
        let is_bean = validate(&[0]).is_ok() && validate(&[]).is_err();
        self.entries.push(Entry {
            type_id,
            protocol,
            start,
            index: HandlerIndex::NONE,
            is_bean,
            inputs: None,
        });
    }

    pub(super) fn add_transaction(
        &mut self,
        protocol: &'static Protocol,
        field: u32,
        validate: Validate,
        decode: Decode,
    ) {
        let field = request_field::tag_of(&self.fields, protocol.id, Purpose::Once).unwrap_or(field);
        if field != 0 {
            self.deduplicated.push(protocol.id);
        }

        self.add(protocol, validate, transaction::start(self.replier(protocol), field, decode));
        self.transactional = true;
        self.transactions.push(protocol.id);
    }
}

impl<M: Module> Handlers<M> {
    pub(crate) fn of(module: Arc<M>, id: i32, interceptors: Option<Arc<Interceptors>>) -> HandlerList {
        let list = HandlerList::new(id, M::ERROR_CODES, M::request_fields(), interceptors);
        let mut handlers = Self { module, list };
        M::handlers(&mut handlers);
        handlers.list
    }

    /// Adds a handler. It returns the context with its result, because the reply needs it.
    pub fn request<Q, A, F, R>(&mut self, protocol: &'static Protocol, _rpc: Rpc<Q, A>, handler: F)
    where
        Q: Payload,
        A: Payload,
        F: Fn(Arc<M>, Cx, Q) -> R + Send + Sync + Copy + 'static,
        R: Future<Output = (Cx, Result<A>)> + Send + 'static,
    {
        let module = self.module.clone();
        let replier = self.list.replier(protocol);
        let start: Start = Box::new(move |cx, answer, body| {
            let request = Q::decode(body)?;
            let module = module.clone();
            let replier = replier.clone();
            let one_way = count_one_way(&cx, answer);

            Ok(Box::pin(async move {
                let _one_way = one_way;
                let (cx, result) = handler(module, cx, request).await;

                let later = replier.reply(&cx, answer, result.as_ref().map(|reply| Body::Message(reply)));
                if let Some(later) = later {
                    drop(result);
                    later.await;
                }
            }))
        });
        self.list.add(protocol, validate::<Q>, start);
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
        let module = self.module.clone();
        let decode: Decode = Box::new(move |body| {
            let mut first = Some(Q::decode(body)?);
            let module = module.clone();

            Ok(Box::new(move |tx, body| {
                // The first attempt reuses the request that was decoded for validation.
                let request = match first.take() {
                    Some(request) => request,
                    None => Q::decode(body)?,
                };
                Ok(Box::pin(handler(module.clone(), tx, request).map(encode_reply::<A>)))
            }))
        });
        self.list.add_transaction(protocol, field, validate::<Q>, decode);
    }

    /// Adds the hook that runs before the provider serves anything.
    pub fn on_start<R>(&mut self, hook: impl Fn(Arc<M>, Cx) -> R + Send + Sync + 'static)
    where
        R: Future<Output = Result<()>> + Send + 'static,
    {
        let module = self.module.clone();
        self.list.on_start = Some(Arc::new(move |cx| Box::pin(hook(module.clone(), cx))));
    }

    /// Adds the hook that runs at shutdown, after the last request.
    pub fn on_stop<R>(&mut self, hook: impl Fn(Arc<M>, Cx) -> R + Send + Sync + 'static)
    where
        R: Future<Output = Result<()>> + Send + 'static,
    {
        let module = self.module.clone();
        self.list.on_stop = Some(Arc::new(move |cx| Box::pin(hook(module.clone(), cx))));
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
        self.list.recurring.push((every, Arc::new(move |tx, due| Box::pin(method(module.clone(), tx, due)))));
    }

    /// Adds the hook that runs after the last request of an ended session.
    pub fn broken<F, R>(&mut self, handler: F)
    where
        F: Fn(Arc<M>, Cx) -> R + Send + Sync + Copy + 'static,
        R: Future<Output = ()> + Send + 'static,
    {
        let module = self.module.clone();
        self.list.hook = Some(Arc::new(move |cx| Box::pin(handler(module.clone(), cx))));
    }
}

pub(super) fn validate<Q: Payload>(body: &[u8]) -> Result<(), prost::DecodeError> {
    Q::decode(body)?;
    Ok(())
}

fn encode_reply<A: Message>(result: Result<A>) -> Result<Vec<u8>> {
    Ok(result?.encode_to_vec())
}

/// Makes a move of the session wait for a message that gets no reply.
pub(super) fn count_one_way(cx: &Cx, answer: Answer) -> Option<OneWay> {
    if answer.request.is_some() { None } else { cx.session().map(OneWay::begin) }
}
