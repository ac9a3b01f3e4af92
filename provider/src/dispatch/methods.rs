//! Registers a module's redirect methods. `#[module]` generates the calls.

use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tables::Durability;

use super::module::Module;
use crate::api::cx::Cx;
use crate::redirect::Calls;
use crate::redirect::codec::{self, CallInfo};
use crate::redirect::method::{Argument, Entry, Start};
use crate::shared::error::Result;
use crate::shared::method::Method;
use crate::shared::metrics::HandlerIndex;
use crate::tx::drive::{Ended, RunOptions, drive};
use crate::tx::{Tx, once};

/// A module with redirect methods. Implemented by `#[module]` for each block that has a `#[redirect_…]`
/// method.
pub trait Redirected: Module {
    /// The generated caller type: `RankCalls` for a module `Rank`.
    type Calls;

    /// Wraps the untyped handle in the generated caller type.
    fn calls(calls: Calls) -> Self::Calls;
}

/// The methods of one module, as `#[module]` lists them.
pub struct Methods<M> {
    module: Arc<M>,
    pub(crate) entries: Vec<Entry>,
}

impl<M: Module> Methods<M> {
    pub(crate) fn of(module: Arc<M>) -> Self {
        let mut methods = Self { module, entries: Vec::new() };
        M::methods(&mut methods);
        methods
    }

    /// Adds a non-transactional method.
    pub fn plain<Q, A, F, R>(&mut self, method: &'static Method, run: F)
    where
        Q: DeserializeOwned + Send + 'static,
        A: Argument,
        F: Fn(Arc<M>, Cx, u32, Q) -> R + Send + Sync + Copy + 'static,
        R: Future<Output = Result<A>> + Send + 'static,
    {
        let module = self.module.clone();
        self.add(
            method,
            Box::new(move |cx, body, info| {
                let arguments: Q = codec::read(body)?;
                let running = run(module.clone(), cx, info.route_key, arguments);
                Ok(Box::pin(async move { codec::write(&running.await?) }))
            }),
        );
    }

    /// Adds a transactional method. Its arguments are decoded again for each attempt.
    pub fn transaction<Q, A, F, R>(&mut self, method: &'static Method, run: F)
    where
        Q: DeserializeOwned + Send + 'static,
        A: Argument,
        F: Fn(Arc<M>, Tx, u32, Q) -> R + Send + Sync + Copy + 'static,
        R: Future<Output = Result<A>> + Send + 'static,
    {
        let module = self.module.clone();
        self.add(
            method,
            Box::new(move |cx, body, info| {
                let mut first = Some(codec::read::<Q>(body)?);
                let (module, body) = (module.clone(), body.clone());
                Ok(Box::pin(async move {
                    let route_key = info.route_key;
                    let handler = |tx| {
                        let arguments = first.take().map_or_else(|| codec::read(&body), Ok)?;
                        Ok(run(module.clone(), tx, route_key, arguments))
                    };
                    transaction(cx, method, info, handler).await
                }))
            }),
        );
    }

    fn add(&mut self, method: &'static Method, start: Start) {
        self.entries.push(Entry { method, module: &M::DESCRIPTOR, start });
    }
}

/// Runs a transactional method and returns its encoded result.
async fn transaction<A, F>(
    cx: Cx,
    method: &'static Method,
    info: CallInfo,
    handler: impl FnMut(Tx) -> Result<F>,
) -> Result<Bytes>
where
    A: Serialize,
    F: Future<Output = Result<A>>,
{
    let table = cx.common().once.get().filter(|_| info.once > 0);
    let once = table.map(|table| {
        let group = method.group(info.route_key).unwrap_or(info.route_key);
        let (node, epoch) = (&info.caller.0, info.caller.1);
        once::of_call(table, (node, epoch), (info.module, group), info.once, info.digest)
    });
    let durability = if info.elsewhere { Durability::Sync } else { Durability::Memory };
    let encode = |result: &A| codec::write(result).map(Vec::from);
    let options = RunOptions {
        protocol: method.name,
        handler: HandlerIndex::NONE,
        once,
        durability,
        encode,
        order: None,
    };
    match drive(&cx, &options, handler).await {
        Ended::Ran(result) => codec::write(&result?),
        Ended::Before(reply) => Ok(reply.into()),
    }
}
