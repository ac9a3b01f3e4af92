//! Registers a module's game-master functions. `#[module]` generates the calls.

use std::future::Future;
use std::sync::Arc;

use agent::protocol::Risk;
use tables::Durability;
use wire::code;

use super::module::{Handlers, Module};
use crate::api::cx::Cx;
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, GmSpec, Input, Output, decode, encode, failure};
use crate::shared::error::{Error, Result};
use crate::shared::metrics::HandlerIndex;
use crate::tx::Tx;
use crate::tx::drive::{Ended, RunOptions, drive};

impl<M: Module> Handlers<M> {
    /// Adds a `#[gm_function]` method that is no transaction.
    #[doc(hidden)]
    pub fn gm_function<Q: Input, A: Output, R>(&mut self, spec: GmSpec, run: fn(Arc<M>, Cx, Q, GmCall) -> R)
    where
        R: Future<Output = Result<A>> + Send + 'static,
    {
        let module = self.module.clone();
        self.functions.push(Entry::new::<Q, A>(spec, move |cx, arguments, call| {
            let module = module.clone();
            Box::pin(async move {
                let result = run(module, cx, decode(&arguments)?, call).await;
                encode(&result.map_err(|error| failure(&error, M::ERROR_CODES, false))?)
            })
        }));
    }

    /// Adds a transactional `#[gm_function]` method. Its arguments are decoded again for each attempt.
    #[doc(hidden)]
    pub fn gm_transaction<Q: Input, A: Output, R>(
        &mut self,
        spec: GmSpec,
        run: fn(Arc<M>, Tx, Q, GmCall) -> R,
    ) where
        R: Future<Output = Result<A>> + Send + 'static,
    {
        let module = self.module.clone();
        let durability = if spec.risk == Risk::Read { Durability::Memory } else { Durability::Sync };
        let internal =
            |failure: agent::protocol::Failure| Error::framework(&code::EXCEPTION, failure.message);
        self.transactional = true;
        self.functions.push(Entry::new::<Q, A>(spec, move |cx: Cx, arguments, call| {
            let module = module.clone();
            Box::pin(async move {
                let mut first = Some(decode::<Q>(&arguments)?);
                let attempt = |tx| {
                    let arguments = first.take().map_or_else(|| decode(&arguments), Ok).map_err(internal)?;
                    let running = run(module.clone(), tx, arguments, call.clone());
                    // A result that cannot be sent is not committed.
                    Ok(async move { encode(&running.await?).map_err(internal) })
                };
                let (protocol, handler) = (spec.id, HandlerIndex::NONE);
                let options = RunOptions {
                    protocol,
                    handler,
                    once: None,
                    durability,
                    encode: |_| Ok(Vec::new()),
                    order: None,
                };
                match drive(&cx, &options, attempt).await {
                    Ended::Ran(result) => result.map_err(|error| failure(&error, M::ERROR_CODES, true)),
                    Ended::Before(_) => unreachable!("a function's transaction is not deduplicated"),
                }
            })
        }));
    }
}
