//! Registers a module's redirect methods. `#[module]` generates the calls.

use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tables::Durability;

use super::module::Module;
use crate::api::cx::Cx;
use crate::redirect::Calls;
use crate::redirect::codec::{self, CallInfo};
use crate::redirect::method::{Argument, Entry, Running, Start};
use crate::shared::error::Result;
use crate::shared::method::Method;
use crate::tx::drive::{self, Handler, RunOptions, drive};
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
                let module = module.clone();
                let body = body.clone();
                let route_key = info.route_key;

                let handler = move |tx| -> Result<drive::Running> {
                    let arguments = first.take().map_or_else(|| codec::read(&body), Ok)?;
                    Ok(Box::pin(run(module.clone(), tx, route_key, arguments).map(encode_result::<A>)))
                };
                Ok(transaction(cx, method, info, Box::new(handler)))
            }),
        );
    }

    fn add(&mut self, method: &'static Method, start: Start) {
        self.entries.push(Entry { method, module: &M::DESCRIPTOR, start });
    }
}

/// Runs before the commit, so that a result that cannot be sent is not committed.
fn encode_result<A: Serialize>(result: Result<A>) -> Result<Vec<u8>> {
    codec::write(&result?).map(Vec::from)
}

/// Runs a transactional method and returns its encoded result.
fn transaction(
    cx: Cx,
    method: &'static Method,
    info: CallInfo,
    mut handler: Box<Handler<'static>>,
) -> Running {
    Box::pin(async move {
        let results = cx.common().once.get().filter(|_| info.once > 0);
        let once = results.map(|results| {
            let group = method.group(info.route_key).unwrap_or(info.route_key);
            let (node, epoch) = &info.caller;
            once::of_call(results, (node, *epoch), (info.module, group), info.once, info.digest)
        });

        let durability = if info.elsewhere { Durability::Sync } else { Durability::Memory };
        let options = RunOptions { once, ..RunOptions::new(method.name, durability) };
        drive(&cx, &options, &mut *handler).await.map(Bytes::from)
    })
}
