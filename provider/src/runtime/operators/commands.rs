//! Commands that operators call at the ops port. Unlike services and functions, they need no mesh or control plane.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use node::admin::{Call, CallFailure};
use node::lock::Mutex;
use serde_json::Value;
use wire::code;

use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};

type Handler = dyn Fn(Value) -> Result<Value> + Send + Sync;

/// The handlers by service and method. They are weak, because a handler may hold the provider's handles.
#[derive(Default)]
pub(crate) struct Commands(Mutex<BTreeMap<(String, String), Weak<Handler>>>);

impl Setup {
    /// Serves `linkstead call NODE:SERVICE METHOD JSON` until the returned value is dropped, so keep it in a module.
    /// The handler runs on the provider's runtime and must not block; it spawns a task for longer work. It takes
    /// precedence over a service's method and over an earlier command with the same names.
    ///
    /// ```
    /// use linkstead::prelude::*;
    ///
    /// struct Echo(Box<dyn Send + Sync>);
    ///
    /// #[module(id = 1)]
    /// impl Echo {}
    ///
    /// linkstead::provider("game").module(|setup| Ok(Echo(setup.command("echo", "repeat", Ok))));
    /// ```
    #[must_use]
    pub fn command(
        &self,
        service: &str,
        method: &str,
        handler: impl Fn(Value) -> Result<Value> + Send + Sync + 'static,
    ) -> Box<dyn Send + Sync> {
        let pool = self.parts.common.pool().clone();
        let handler: Arc<Handler> = Arc::new(move |arguments| {
            let _pool = pool.enter();
            handler(arguments)
        });
        let name = (service.to_owned(), method.to_owned());
        self.parts.commands.0.lock().insert(name, Arc::downgrade(&handler));
        Box::new(handler)
    }
}

impl Commands {
    /// Returns `None` if there is no such command.
    pub fn call(&self, call: &Call) -> Option<Result<String, CallFailure>> {
        let handler = self.0.lock().get(&(call.service.clone(), call.method.clone()))?.upgrade()?;
        let undecodable = |error: serde_json::Error| Error::framework(&code::DECODE_ERROR, error.to_string());
        let result = serde_json::from_str(&call.json).map_err(undecodable).and_then(&*handler);
        Some(result.map(|value| value.to_string()).map_err(|error| match error {
            Error::Framework { code, text } => CallFailure { code: code.number, text },
            other => CallFailure { code: code::EXCEPTION.number, text: other.to_string() },
        }))
    }
}
