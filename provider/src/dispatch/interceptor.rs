//! Interceptors: a game's code that runs before and after every request handler.

use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base::fault::panic_text;
use wire::code;

use super::module::Start;
use crate::api::cx::Cx;
use crate::gateway::job::{self, Work};
use crate::gateway::reply::Answer;
use crate::shared::descriptor::Protocol;
use crate::shared::error::{Error, Result};
use crate::shared::game_codes::GameCodes;

/// A hook around all request handlers of a provider. Add it with
/// [`Builder::interceptor`](crate::Builder::interceptor). It runs once per request, outside the handler's
/// transaction and its retries, and not for redirect methods. Like a handler, it must not block.
///
/// ```
/// use linkstead::prelude::*;
/// use linkstead::requests::{Interceptor, Outcome, Protocol};
///
/// struct NeedsRole;
///
/// impl Interceptor for NeedsRole {
///     async fn before(&self, cx: &Cx, protocol: &Protocol) -> Result<()> {
///         if cx.role().is_none() && protocol.name != "Hall.enter" {
///             return Err(Error::code(100, "enter first"));
///         }
///         Ok(())
///     }
///
///     fn after(&self, cx: &Cx, protocol: &Protocol, outcome: &Outcome<'_>) {
///         if let Some(error) = outcome.error {
///             println!("{} of {} failed after {:?}: {error}", protocol.name, cx.account(), outcome.elapsed);
///         }
///     }
/// }
///
/// linkstead::provider("game").interceptor(|_| Ok(NeedsRole));
/// ```
pub trait Interceptor: Send + Sync + 'static {
    /// Runs before the handler. An error is the request's result; the handler and the `before` of later
    /// interceptors do not run.
    fn before(&self, _cx: &Cx, _protocol: &Protocol) -> impl Future<Output = Result<()>> + Send {
        std::future::ready(Ok(()))
    }

    /// Runs before the reply is sent, also if an interceptor refused the request or the handler panicked.
    fn after(&self, _cx: &Cx, _protocol: &Protocol, _outcome: &Outcome<'_>) {}
}

/// How a request ended.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Outcome<'a> {
    /// `None` if it succeeded. A panic is `EXCEPTION`.
    pub error: Option<&'a Error>,
    /// The time since the provider read the request.
    pub elapsed: Duration,
}

type Verdict<'a> = Pin<Box<dyn Future<Output = Result<()>> + Send + 'a>>;

/// [`Interceptor`] as a trait object.
trait Erased: Send + Sync {
    fn before<'a>(&'a self, cx: &'a Cx, protocol: &'a Protocol) -> Verdict<'a>;
    fn after(&self, cx: &Cx, protocol: &Protocol, outcome: &Outcome<'_>);
}

impl<I: Interceptor> Erased for I {
    fn before<'a>(&'a self, cx: &'a Cx, protocol: &'a Protocol) -> Verdict<'a> {
        Box::pin(Interceptor::before(self, cx, protocol))
    }

    fn after(&self, cx: &Cx, protocol: &Protocol, outcome: &Outcome<'_>) {
        Interceptor::after(self, cx, protocol, outcome);
    }
}

/// A provider's interceptors, in the order in which they were added.
#[derive(Clone, Default)]
pub(crate) struct AllInterceptors(Vec<Scoped>);

#[derive(Clone)]
struct Scoped {
    /// The IDs of the modules that it applies to; `None` for all.
    modules: Option<Vec<i32>>,
    interceptor: Arc<dyn Erased>,
}

impl AllInterceptors {
    pub fn push(&mut self, modules: Option<Vec<i32>>, interceptor: impl Interceptor) {
        self.0.push(Scoped { modules, interceptor: Arc::new(interceptor) });
    }

    /// Returns `None` if the module has none, so that its requests pay nothing for them.
    pub fn of_module(&self, id: i32) -> Option<Arc<Interceptors>> {
        let applies = |it: &&Scoped| it.modules.as_ref().is_none_or(|modules| modules.contains(&id));
        let found: Vec<_> = self.0.iter().filter(applies).map(|it| it.interceptor.clone()).collect();
        (!found.is_empty()).then(|| Arc::new(Interceptors(found)))
    }
}

/// The interceptors of one module.
pub(crate) struct Interceptors(Vec<Arc<dyn Erased>>);

impl Interceptors {
    /// Puts the interceptors in front of a handler. The handler itself calls [`after`](Self::after), unless it
    /// panics.
    pub fn wrap(self: Arc<Self>, protocol: &'static Protocol, codes: GameCodes, start: Start) -> Start {
        Box::new(move |cx, answer, body| {
            let handler = start(cx.clone(), answer, body)?;
            let all = self.clone();
            Ok(Box::pin(async move {
                let mut run = Box::pin(all.run(&cx, protocol, codes, answer, handler));
                if let Err(panic) = poll_fn(|task| job::poll(&mut run, task)).await {
                    all.after(&cx, protocol, answer, Some(&Error::framework(&code::EXCEPTION, &*panic)));
                    // The connection logs and counts the panic, and replies.
                    resume_unwind(Box::new(panic));
                }
            }))
        })
    }

    async fn run(
        &self,
        cx: &Cx,
        protocol: &'static Protocol,
        codes: GameCodes,
        answer: Answer,
        handler: Work,
    ) {
        for interceptor in &self.0 {
            let Err(error) = interceptor.before(cx, protocol).await else { continue };
            self.after(cx, protocol, answer, Some(&error));
            if let Some(later) = answer.finish(cx.session(), protocol, codes, Err(&error)) {
                later.await;
            }
            return;
        }

        handler.await;
    }

    /// Passes the outcome to all interceptors, in reverse order. A panic does not change the reply, because the
    /// handler may have committed.
    pub fn after(&self, cx: &Cx, protocol: &Protocol, answer: Answer, error: Option<&Error>) {
        let common = cx.common();
        let outcome = Outcome { error, elapsed: common.clock.now().since(answer.arrived).into() };
        for interceptor in self.0.iter().rev() {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(|| interceptor.after(cx, protocol, &outcome))) {
                common.metrics.panics.add(1);
                let panic = panic_text(&*panic).unwrap_or("no message");
                tracing::error!(
                    protocol = protocol.name,
                    panic,
                    "an interceptor panicked; sending the reply"
                );
            }
        }
    }
}
