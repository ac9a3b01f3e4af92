//! The handlers of a module that is described at run time. They get and return encoded messages, and report a request
//! that they cannot decode themselves.

use std::sync::Arc;
use std::time::SystemTime;

use agent::protocol::Function;
use client::GameCode;
use node::task::Boxed;
use serde_json::Value;

use super::functions;
use super::module::{HandlerList, Start, count_one_way};
use super::transaction::Decode;
use crate::api::cx::Cx;
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, GmSpec};
use crate::gateway::send::Body;
use crate::shared::descriptor::{Descriptor, ModuleDetails, Protocol};
use crate::shared::error::Result;
use crate::shared::request_field::{Purpose, RequestField};
use crate::timers::schedule::{CatchUp, Every};
use crate::tx::Tx;
use crate::tx::drive::Running;
use crate::views::subscriber::Subscriber;
use crate::views::view::Compute;

/// The description of a module that `#[module]` would write.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct RawModule {
    /// The description announced to every gateway.
    pub descriptor: Descriptor,
    /// As [`Module::ERROR_CODES`](super::module::Module::ERROR_CODES).
    pub codes: &'static [&'static [GameCode]],
    /// The IDs of the protocols that are views.
    pub views: &'static [i32],
    /// The ID of each `once` protocol, and the tag of its request ID.
    pub once_tags: &'static [(i32, u32)],
    /// The ID and the comment of each protocol that has one.
    pub comments: &'static [(i32, &'static str)],
    /// The full protobuf name of each of the descriptor's pushes. Without them, each short name must be unique.
    pub push_messages: &'static [&'static str],
}

impl RawModule {
    /// Describes a module without error codes, views and `once` protocols.
    pub fn new(descriptor: Descriptor) -> Self {
        Self { descriptor, codes: &[], views: &[], once_tags: &[], comments: &[], push_messages: &[] }
    }

    pub(crate) fn details(&self) -> ModuleDetails {
        let Self { descriptor, codes, views, comments, .. } = *self;
        ModuleDetails { id: descriptor.id, codes, fields: self.request_fields(), views, comments }
    }

    /// Returns the name of each push, with the full name of its message.
    pub(crate) fn named_pushes(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        self.descriptor.pushes.iter().zip(self.push_messages).map(|((push, _), message)| (*push, *message))
    }

    pub(crate) fn request_fields(&self) -> Vec<RequestField> {
        let field = |&(protocol, tag)| RequestField { protocol, purpose: Purpose::Once, tag: Ok(tag) };
        self.once_tags.iter().map(field).collect()
    }
}

/// Collects the handlers of a [`RawModule`]. A second handler of a protocol is ignored.
pub struct RawHandlers(pub(crate) HandlerList);

impl RawHandlers {
    /// Adds a transactional handler.
    pub fn transaction(
        &mut self,
        protocol: &'static Protocol,
        handler: impl Fn(&mut Tx, &[u8]) -> Result<Vec<u8>> + Send + Sync + 'static,
    ) {
        if self.has(protocol) {
            return;
        }

        let handler = Arc::new(handler);
        let decode: Decode = Box::new(move |_| {
            let handler = handler.clone();
            Ok(Box::new(move |mut tx, body| {
                // A panic is caught only while the future is polled.
                let handler = handler.clone();
                let body = body.to_vec();
                Ok(Box::pin(async move { handler(&mut tx, &body) }))
            }))
        });
        self.0.add_transaction(protocol, 0, |_| Ok(()), decode);
    }

    /// Adds a handler that is no transaction.
    pub fn request(
        &mut self,
        protocol: &'static Protocol,
        handler: impl Fn(Cx, Vec<u8>) -> Boxed<'static, Result<Vec<u8>>> + Send + Sync + 'static,
    ) {
        if self.has(protocol) {
            return;
        }

        let replier = self.0.replier(protocol);
        let handler = Arc::new(handler);
        let start: Start = Box::new(move |cx, answer, body| {
            let handler = handler.clone();
            let replier = replier.clone();
            let body = body.to_vec();
            let one_way = count_one_way(&cx, answer);

            Ok(Box::pin(async move {
                let _one_way = one_way;
                let result = handler(cx.clone(), body).await;
                if let Some(later) = replier.reply(&cx, answer, result.as_deref().map(Body::Encoded)) {
                    later.await;
                }
            }))
        });
        self.0.add(protocol, |_| Ok(()), start);
    }

    /// Adds a view that is computed for each subscriber.
    pub fn view(
        &mut self,
        protocol: &'static Protocol,
        compute: impl Fn(&mut tables::Tx, &Subscriber, &[u8]) -> Result<Vec<u8>> + Send + Sync + 'static,
    ) {
        if !self.has(protocol) {
            self.0.add_view(protocol, Compute::PerSubscriber(Box::new(compute)), None, |_| Ok(()));
        }
    }

    /// Adds a view whose value does not depend on the subscriber.
    pub fn shared_view(
        &mut self,
        protocol: &'static Protocol,
        compute: impl Fn(&mut tables::Tx, &[u8]) -> Result<Vec<u8>> + Send + Sync + 'static,
    ) {
        if !self.has(protocol) {
            self.0.add_view(protocol, Compute::Shared(Box::new(compute)), None, |_| Ok(()));
        }
    }

    /// Adds a recurring transaction, as `#[every]` does. `pattern` is an interval, or with a zone a cron expression.
    pub fn every(
        &mut self,
        name: &'static str,
        pattern: &'static str,
        zone: Option<&'static str>,
        job: impl Fn(&mut Tx, SystemTime) -> Result<()> + Send + Sync + 'static,
    ) {
        let job = Arc::new(job);
        let method = move |mut tx, due| -> Boxed<'static, Result<()>> {
            let job = job.clone();
            Box::pin(async move { job(&mut tx, due) })
        };
        self.0.recurring.push((Every { name, pattern, zone, catch_up: CatchUp::Once }, Arc::new(method)));
    }

    /// Adds a transactional game-master function. Its arguments satisfy the schema in `function`.
    pub fn gm_transaction(
        &mut self,
        function: &'static Function,
        run: impl Fn(&mut Tx, &Value, &GmCall) -> Result<Value> + Send + Sync + 'static,
    ) {
        let Function { id, risk, description, timeout_ms, .. } = function;
        let spec = GmSpec { id, risk: *risk, description, task: false, retries: 0, timeout_ms: *timeout_ms };
        let codes = self.0.codes;
        let run = Arc::new(run);

        self.0.transactional = true;
        self.0.functions.push(Entry::described(function.clone(), move |cx, arguments, call| {
            let run = run.clone();
            let handler = move |mut tx, arguments: &Value| -> Result<Running<Value>> {
                // A panic after a cache miss or a conflict causes a rerun only while the future is polled.
                let run = run.clone();
                let call = call.clone();
                let arguments = arguments.clone();
                Ok(Box::pin(async move { run(&mut tx, &arguments, &call) }))
            };
            functions::transaction(cx, spec, codes, arguments, |_| Ok(()), Box::new(handler))
        }));
    }

    fn has(&self, protocol: &Protocol) -> bool {
        self.0.entries.iter().any(|entry| entry.protocol.id == protocol.id)
    }
}
