//! Registers a module's views, and the reserved protocols of their subscriptions. Those are not announced: linkds
//! route an unknown protocol by its module.

use std::sync::Arc;

use base::ModuleId;
use prost::Message;
use tables::Tx;
use wire::view::{self, ARGUMENTS_BYTES_MAX, Acknowledge, Subscribe, Unsubscribe};
use wire::{Level, Rpc, code};

use super::module::{Entry, HandlerList, Handlers, Module, Payload, Start, Validate, validate};
use super::replier::Replier;
use super::table::type_id;
use crate::api::cx::Cx;
use crate::gateway::job::Work;
use crate::gateway::reply::Answer;
use crate::gateway::send::Body;
use crate::gateway::session::Session;
use crate::shared::descriptor::Protocol;
use crate::shared::error::{Error, Result};
use crate::shared::metrics::HandlerIndex;
use crate::views::feed::Feeds;
use crate::views::registry::Registry;
use crate::views::subscriber::Subscriber;
use crate::views::subscription::Subscription;
use crate::views::view::{Compute, PerSubscriber, View, ViewMetrics};

const SUBSCRIBE: Protocol = Protocol {
    id: view::SUBSCRIBE,
    name: "linkstead.subscribe",
    route_by: 0,
    level: Level::Normal,
    parallel: false,
    notify: false,
    request: "",
    reply: "",
};
/// It and the next are critical, because shedding them would add load.
const UNSUBSCRIBE: Protocol =
    Protocol { id: view::UNSUBSCRIBE, name: "linkstead.unsubscribe", level: Level::Critical, ..SUBSCRIBE };
const ACKNOWLEDGE: Protocol =
    Protocol { id: view::ACKNOWLEDGE, name: "linkstead.acknowledge", parallel: true, ..UNSUBSCRIBE };

/// The method that `#[view(authorize = …)]` names.
type Authorize<M, Q> = fn(&M, &mut Tx, &Subscriber, &Q) -> Result<()>;

impl<M: Module> Handlers<M> {
    /// Adds a view that is computed for each subscriber.
    #[doc(hidden)]
    pub fn view<Q: Payload, A: Payload>(
        &mut self,
        protocol: &'static Protocol,
        _rpc: Rpc<Q, A>,
        method: fn(&M, &mut Tx, &Subscriber, Q) -> Result<A>,
        authorize: Option<Authorize<M, Q>>,
    ) {
        let module = self.module.clone();
        let compute = Compute::PerSubscriber(Box::new(move |tx, subscriber, arguments| {
            Ok(method(&module, tx, subscriber, decode(arguments)?)?.encode_to_vec())
        }));
        self.add_view(protocol, compute, authorize);
    }

    /// Adds a view whose value does not depend on the subscriber.
    #[doc(hidden)]
    pub fn shared_view<Q: Payload, A: Payload>(
        &mut self,
        protocol: &'static Protocol,
        _rpc: Rpc<Q, A>,
        method: fn(&M, &mut Tx, Q) -> Result<A>,
        authorize: Option<Authorize<M, Q>>,
    ) {
        let module = self.module.clone();
        let compute = Compute::Shared(Box::new(move |tx, arguments| {
            Ok(method(&module, tx, decode(arguments)?)?.encode_to_vec())
        }));
        self.add_view(protocol, compute, authorize);
    }

    fn add_view<Q: Payload>(
        &mut self,
        protocol: &'static Protocol,
        compute: Compute,
        authorize: Option<Authorize<M, Q>>,
    ) {
        let module = self.module.clone();
        let authorize = authorize.map(|method| -> PerSubscriber<()> {
            Box::new(move |tx, subscriber, arguments| method(&module, tx, subscriber, &decode(arguments)?))
        });
        self.list.add_view(protocol, compute, authorize, validate::<Q>);
    }
}

impl HandlerList {
    pub(super) fn add_view(
        &mut self,
        protocol: &'static Protocol,
        compute: Compute,
        authorize: Option<PerSubscriber<()>>,
        validate: Validate,
    ) {
        let metrics = ViewMetrics::new(protocol.name);
        let module = ModuleId(self.module_id);
        let first_read_of_time = std::sync::Once::new();
        let view = Arc::new(View {
            module,
            protocol,
            codes: self.codes,
            compute,
            authorize,
            metrics,
            first_read_of_time,
        });
        let served =
            Arc::new(ServedView { view, feeds: Arc::default(), validate, replier: self.replier(protocol) });

        self.views.push((protocol.id, served.clone().subscribe()));
        self.add(protocol, validate, served.read_once());
        self.transactional = true;
    }
}

/// A view and the state of its requests.
struct ServedView {
    view: Arc<View>,
    feeds: Arc<Feeds>,
    validate: Validate,
    replier: Replier,
}

impl ServedView {
    /// Returns the handler of an ordinary request to the view.
    fn read_once(self: Arc<Self>) -> Start {
        Box::new(move |cx, answer, body| {
            (self.validate)(body)?;
            let served = self.clone();
            let arguments = body.to_vec();
            Ok(Box::pin(async move {
                let Some(subscriber) = cx.session().map(|session| Subscriber::of(session)) else { return };
                let (value, _) = served.view.evaluate(cx.common(), &subscriber, &arguments).await;
                served.reply(&cx, answer, value.as_deref().map(Body::Encoded)).await;
            }))
        })
    }

    /// Returns the handler of a Subscribe to this view. The interceptors see it as a request to the view.
    fn subscribe(self: Arc<Self>) -> Start {
        let view = self.view.clone();
        let interceptors = self.replier.interceptors.clone();
        let start: Start = Box::new(move |cx, answer, body| {
            let request = Subscribe::decode(body)?;
            (self.validate)(&request.arguments)?;
            let served = self.clone();
            Ok(Box::pin(async move {
                let Some(session) = cx.session().cloned() else { return };
                let started = served.start(session, request);
                served.reply(&cx, answer, started.as_ref().map(|()| Body::EMPTY)).await;
            }))
        });
        match interceptors {
            Some(interceptors) => interceptors.wrap(view.protocol, view.codes, start),
            None => start,
        }
    }

    fn start(&self, session: Arc<Session>, request: Subscribe) -> Result<()> {
        let Subscribe { subscription: number, arguments, .. } = request;
        if arguments.len() > ARGUMENTS_BYTES_MAX {
            let text =
                format!("the arguments have {} bytes, the limit is {ARGUMENTS_BYTES_MAX}", arguments.len());
            return Err(Error::framework(&code::LIMIT, text));
        }
        let subscription =
            Subscription { session, view: self.view.clone(), feeds: self.feeds.clone(), arguments };
        Registry::subscribe(number, subscription)
    }

    async fn reply(&self, cx: &Cx, answer: Answer, result: Result<Body<'_>, &Error>) {
        if let Some(later) = self.replier.reply(cx, answer, result) {
            later.await;
        }
    }
}

/// Returns the reserved protocols of a module. `views` has the handler of each view's Subscribe, by the view's id.
pub(super) fn entries(module: i32, views: Vec<(i32, Start)>) -> [Entry; 3] {
    let subscribe: Start = Box::new(move |cx, answer, body| {
        let view = Subscribe::decode(body)?.view;
        match views.iter().find(|(id, _)| *id == view) {
            Some((_, start)) => start(cx, answer, body),
            None => Ok(respond(cx, answer, &SUBSCRIBE, move |_| {
                Err(Error::framework(&code::UNKNOWN_PROTOCOL, format!("protocol {view} is not a view")))
            })),
        }
    });
    let acknowledge: Start = Box::new(|cx, answer, body| {
        let Acknowledge { subscription, sequence } = Acknowledge::decode(body)?;
        Ok(respond(cx, answer, &ACKNOWLEDGE, move |session| {
            Registry::acknowledge(session, subscription, sequence)
        }))
    });
    let unsubscribe: Start = Box::new(|cx, answer, body| {
        let Unsubscribe { subscription } = Unsubscribe::decode(body)?;
        Ok(respond(cx, answer, &UNSUBSCRIBE, move |session| {
            Registry::unsubscribe(session, subscription);
            Ok(())
        }))
    });
    [(&SUBSCRIBE, subscribe), (&ACKNOWLEDGE, acknowledge), (&UNSUBSCRIBE, unsubscribe)].map(
        |(protocol, start)| Entry {
            type_id: type_id(module, protocol.id),
            protocol,
            start,
            index: HandlerIndex::NONE,
            is_bean: false,
            inputs: None,
        },
    )
}

/// Returns the work that runs `action` in the session's order and replies with its result.
fn respond(
    cx: Cx,
    answer: Answer,
    protocol: &'static Protocol,
    action: impl FnOnce(&Session) -> Result<()> + Send + 'static,
) -> Work {
    Box::pin(async move {
        let Some(session) = cx.session() else { return };
        super::session_module::reply(&cx, answer, protocol, action(session)).await;
    })
}

fn decode<Q: Payload>(bytes: &[u8]) -> Result<Q> {
    Q::decode(bytes).map_err(|error| Error::framework(&code::DECODE_ERROR, error.to_string()))
}
