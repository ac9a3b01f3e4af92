//! Registers a module's game-master functions. `#[module]` generates the calls.

use std::future::Future;
use std::sync::Arc;

use agent::protocol::{Failure, Risk};
use futures_util::FutureExt;
use serde_json::Value;
use tables::Durability;
use wire::code;

use super::module::{Handlers, Module};
use crate::api::cx::Cx;
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, GmSpec, Input, Output, Reply, decode, encode, failure};
use crate::shared::error::{Error, Result};
use crate::shared::game_codes::GameCodes;
use crate::tx::Tx;
use crate::tx::drive::{RunOptions, Running, drive_to_value};

impl<M: Module> Handlers<M> {
    /// Adds a `#[gm_function]` method that is no transaction.
    #[doc(hidden)]
    pub fn gm_function<Q: Input, A: Output, R>(&mut self, spec: GmSpec, run: fn(Arc<M>, Cx, Q, GmCall) -> R)
    where
        R: Future<Output = Result<A>> + Send + 'static,
    {
        let module = self.module.clone();
        self.list.functions.push(Entry::new::<Q, A>(spec, move |cx, arguments, call| {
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
        self.list.transactional = true;
        self.list.functions.push(Entry::new::<Q, A>(spec, move |cx: Cx, arguments, call| {
            let module = module.clone();
            let handler = move |tx, arguments: &Value| -> Result<Running<Value>> {
                let arguments = decode(arguments).map_err(internal)?;
                Ok(Box::pin(run(module.clone(), tx, arguments, call.clone()).map(encode_result::<A>)))
            };
            let validate = |arguments: &Value| decode::<Q>(arguments).map(drop);
            transaction(cx, spec, M::ERROR_CODES, arguments, validate, Box::new(handler))
        }));
    }
}

/// Starts one attempt on a call's arguments.
pub(super) type CallHandler = Box<dyn Fn(Tx, &Value) -> Result<Running<Value>> + Send + Sync>;

/// Runs a function as a transaction.
pub(super) fn transaction(
    cx: Cx,
    spec: GmSpec,
    codes: GameCodes,
    arguments: Value,
    validate: fn(&Value) -> Result<(), Failure>,
    handler: CallHandler,
) -> Reply {
    Box::pin(async move {
        validate(&arguments)?;
        // The control plane then asks another provider.
        if cx.gateways().is_replaced.load(std::sync::atomic::Ordering::Relaxed)
            && let Some(cause) = &*cx.gateways().records_unavailable.borrow()
        {
            return Err(failure(&Error::framework(&code::BUSY, cause), codes, true));
        }

        let durability = if spec.risk == Risk::Read { Durability::Memory } else { Durability::Sync };
        let options = RunOptions::new(spec.id, durability);
        let mut attempt = |tx: Tx| -> Result<Running<Value>> {
            let running = handler(tx, &arguments)?;
            if spec.risk == Risk::Read {
                return Ok(running);
            }
            Ok(Box::pin(running.map(check_limits)))
        };
        let result = drive_to_value(&cx, &options, &mut attempt).await;
        result.map_err(|error| failure(&error, codes, true))
    })
}

/// Runs before the commit, so that a result that cannot be sent is not committed.
fn encode_result<A: Output>(result: Result<A>) -> Result<Value> {
    encode(&result?).map_err(internal)
}

/// The agent checks each result too, but only after the commit.
fn check_limits(result: Result<Value>) -> Result<Value> {
    let value = result?;
    let refusal =
        |why: String| Error::framework(&code::LIMIT, format!("the function did not commit, because {why}"));
    agent::check_result(&value).map_err(refusal)?;
    Ok(value)
}

fn internal(failure: Failure) -> Error {
    Error::framework(&code::EXCEPTION, failure.message)
}
