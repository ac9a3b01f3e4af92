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
use crate::redirect::method::{Argument, Entry, Start};
use crate::redirect::run::{self, Ask};
use crate::shared::error::Result;
use crate::shared::method::Method;
use crate::tx::drive::{Ended, Way, drive};
use crate::tx::{Tx, once};

/// A module that others call. Written by `#[module]` for each block that has a `#[redirect_…]` method.
pub trait Redirected: Module {
    /// What calls them: `RankCalls` for a module `Rank`.
    type Calls;

    /// What calls the methods, from what reaches their owners.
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

    /// Adds a method that is no transaction.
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
            Box::new(move |cx, body, ask| {
                let arguments: Q = run::read(body)?;
                let running = run(module.clone(), cx, ask.place, arguments);
                Ok(Box::pin(async move { run::write(&running.await?) }))
            }),
        );
    }

    /// Adds a method that is a transaction: its arguments are read anew for each run.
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
            Box::new(move |cx, body, ask| {
                let mut first = Some(run::read::<Q>(body)?);
                let (module, body) = (module.clone(), body.clone());
                Ok(Box::pin(async move {
                    let place = ask.place;
                    let handler = |tx| {
                        let arguments = first.take().map_or_else(|| run::read(&body), Ok)?;
                        Ok(run(module.clone(), tx, place, arguments))
                    };
                    transaction(cx, method, ask, handler).await
                }))
            }),
        );
    }

    fn add(&mut self, method: &'static Method, start: Start) {
        self.entries.push(Entry { method, module: &M::DESCRIPTOR, start });
    }
}

/// Runs a method that is a transaction; its result as it travels.
async fn transaction<A, F>(
    cx: Cx,
    method: &'static Method,
    ask: Ask,
    handler: impl FnMut(Tx) -> Result<F>,
) -> Result<Bytes>
where
    A: Serialize,
    F: Future<Output = Result<A>>,
{
    let table = cx.common().once.get().filter(|_| ask.once > 0);
    let once = table.map(|table| {
        let group = method.group(ask.place).unwrap_or(ask.place);
        let (node, epoch) = (&ask.caller.0, ask.caller.1);
        once::of_call(table, (node, epoch), (ask.module, group), ask.once, ask.digest)
    });
    let durability = if ask.elsewhere { Durability::Sync } else { Durability::Memory };
    let encode = |result: &A| run::write(result).map(Vec::from);
    let way = Way { protocol: method.name, once, durability, encode };
    match drive(&cx, &way, handler).await {
        Ended::Ran(result) => run::write(&result?),
        Ended::Before(reply) => Ok(reply.into()),
    }
}
