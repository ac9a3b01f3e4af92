//! One instance of the engine, with its limits. A script reaches Rust only through the [`Host`] of the current call.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::Error;
use parking_lot::Mutex;
use rquickjs::context::intrinsic;
use rquickjs::function::Rest;
use rquickjs::promise::PromiseHookType;
use rquickjs::runtime::RejectionTracker;
use rquickjs::{Context, Ctx, Exception, Function, Runtime, Value};
use scoped_tls_hkt::scoped_thread_local;

use crate::budget::{Budget, Exceeded, LOAD, Limits, POLL_MICROS, measure, over_limit};
use crate::edition::Edition;
use crate::fault::{Fault, Result, exception, misuse};
use crate::host_calls::{BasicCall, HostCall};
use crate::runtime::{self, Environment, entry};
use crate::source::Source;
use crate::thrown::{error_of_thrown, lacks_memory, last_place, place_of, thrown_of};
use crate::values::{Arguments, js};
use crate::{log, stack, standard};

/// The name of the game's code in the engine's stack traces.
pub(crate) const FILE: &str = "game.js";

/// Hooks that call the kit, which runs hooks.
const DEPTH_MAX: u32 = 4;
/// The cost of any call of the host.
const CALL_MICROS: u64 = 2;

pub(crate) type Intrinsics = (
    intrinsic::Date,
    intrinsic::Eval,
    intrinsic::RegExpCompiler,
    intrinsic::RegExp,
    intrinsic::Json,
    intrinsic::Proxy,
    intrinsic::MapSet,
    intrinsic::TypedArrays,
    intrinsic::Promise,
);

/// The functions that a script can call in one kind of context.
pub(crate) trait Host {
    fn call<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Value<'js>>;
}

/// The host of work that calls none.
pub(crate) struct NoHost;

/// The host of the current call, and its first failure. A script that catches that failure still fails.
struct Frame<'a> {
    host: &'a mut dyn Host,
    budget: &'a Mutex<Budget>,
    failure: Option<Error>,
}

/// Hides the frame's lifetime, which the thread-local variable cannot name.
trait Dispatch {
    fn dispatch<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>>;
}

scoped_thread_local!(static mut FRAME: for<'a> &'a mut (dyn Dispatch + 'a));
thread_local!(static DEPTH: Cell<u32> = const { Cell::new(0) });

/// The calls that a VM serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// None. It checks the top level of the code, and lists its declarations.
    Declarations,
    /// The rules of matches and of rows, which get the same top level on every host.
    Rules,
    Calls,
}

pub(crate) struct Vm {
    context: Context,
    budget: Arc<Mutex<Budget>>,
    source: Arc<Source>,
    pub purpose: Purpose,
    edition: Edition,
    /// A call has ended at an unknown point, and may have left something behind.
    is_damaged: AtomicBool,
}

impl Vm {
    /// Evaluates the game's code. In development, it notes more for its errors.
    pub fn new(
        source: &Arc<Source>,
        purpose: Purpose,
        is_development: bool,
        host: &mut dyn Host,
    ) -> Result<Self, Error> {
        let failed = |error| exception(format_args!("failed to start a VM: {error}"));
        // Only the results of open matches depend on a lenient edition.
        let edition =
            if purpose == Purpose::Calls { source.edition.max(Edition::Dated) } else { source.edition };

        let runtime = Runtime::new().map_err(failed)?;
        let budget = Arc::new(Mutex::new(Budget::default()));
        let polled = budget.clone();
        runtime.set_interrupt_handler(Some(Box::new(move || polled.lock().spend(POLL_MICROS))));
        if edition > Edition::First {
            runtime.set_host_promise_rejection_tracker(Some(rejection_tracker(budget.clone())));
            runtime.set_promise_hook(Some(Box::new(note_promise)));
        }

        let context = Context::custom::<Intrinsics>(&runtime).map_err(failed)?;
        let vm = Self { context, budget, source: source.clone(), purpose, edition, is_damaged: false.into() };
        vm.enter(host, LOAD, |ctx| {
            let host = Function::new(ctx.clone(), call_host)?;
            let is_declaring = purpose == Purpose::Declarations;
            runtime::start(ctx, Environment { host, edition, is_declaring, is_development })?;
            vm.load(ctx)
        })?;
        Ok(vm)
    }

    fn load(&self, ctx: &Ctx<'_>) -> Result<()> {
        // Stored code must still load when the runtime has grown.
        *self.budget.lock() = Budget::new(LOAD);
        let variables = entry(ctx, "load", (runtime::eval(ctx, FILE, &self.source.as_function())?,))?;
        ctx.drain_jobs().map_err(|_| rquickjs::Error::Exception)?;

        let lost = take_rejections(ctx)?.into_iter().next();
        if let Some(reason) = lost.filter(|_| self.purpose == Purpose::Declarations) {
            return Err(ctx.throw(reason).into());
        }
        if let Some(top_level) = &self.source.top_level {
            *self.budget.lock() = Budget::new(LOAD);
            entry(ctx, "seal", (variables, top_level.package_lines.clone()))?;
        }
        Ok(())
    }

    /// Runs `work` within the limits. The first failure of the host replaces its result.
    pub fn enter<T>(
        &self,
        host: &mut dyn Host,
        limits: Limits,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        *self.budget.lock() = Budget::new(limits);
        self.context.runtime().set_memory_limit(limits.heap_bytes);

        let run = || self.context.with(|ctx| self.reenter(&ctx, host, limits, work));
        let result = self.edition.enter(|| stack::run(limits.has_stack_reserve, run))?;

        let exceeded = self.exceeded();
        if exceeded == Some(Exceeded::Memory) {
            stack::free_idle();
        }
        self.is_damaged.fetch_or(exceeded.is_some(), Ordering::Relaxed);
        result
    }

    /// Runs `work` with another host inside a call of this VM, on that call's budget.
    pub fn reenter<'js, T>(
        &self,
        ctx: &Ctx<'js>,
        host: &mut dyn Host,
        limits: Limits,
        work: impl FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        let _level = Level::enter()?;
        let mut frame = Frame { host, budget: &self.budget, failure: None };
        let result = FRAME.set(&mut frame, || {
            let result = stack::fit_limit(ctx).map_err(Fault::from).and_then(|()| work(ctx));
            result.map_err(|fault| self.error_of(ctx, fault, limits))
        });

        // One call of a built-in function may have taken all the time, without a poll.
        self.budget.lock().spend(0);
        // A script can catch the error of the call of the host that has exceeded the limit.
        let result =
            result.and_then(|value| self.exceeded().map_or(Ok(value), |it| Err(over_limit(it, limits, ""))));
        frame.failure.map_or_else(|| result.inspect_err(|error| self.note_throw(error)), Err)
    }

    /// Code of 1859de7 has no sealed top level, so a mistake costs its VM.
    pub fn note_throw(&self, error: &Error) {
        let is_refusal = match error {
            Error::Framework { code, .. } => code.name == linkstead::code::DECODE_ERROR.name,
            other => matches!(other, Error::Game { .. }),
        };
        if self.source.top_level.is_none() && !is_refusal {
            self.is_damaged.store(true, Ordering::Relaxed);
        }
    }

    /// Like [`enter`](Self::enter), for the function `key`, which cannot wait.
    pub fn enter_once<T>(
        &self,
        key: &str,
        host: &mut dyn Host,
        limits: Limits,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        let result = self.enter(host, limits, work)?;
        if self.edition > Edition::First && self.has_jobs() {
            let why = "has started async work, which would never end; remove `async`, or await the work in an action";
            return Err(exception(format_args!("{key} {why}")));
        }
        Ok(result)
    }

    /// Returns the limit that the last call has exceeded.
    pub fn exceeded(&self) -> Option<Exceeded> {
        self.budget.lock().exceeded
    }

    /// Returns whether a promise's callback waits to run.
    fn has_jobs(&self) -> bool {
        self.context.runtime().is_job_pending()
    }

    /// Prepares it for another call after that of the function `key`. Returns whether it is as good as new.
    pub fn recycle(&self, key: &str) -> bool {
        if self.is_damaged.load(Ordering::Relaxed) || self.has_jobs() {
            return false;
        }

        match self.enter(&mut NoHost, LOAD, |ctx| Ok(entry(ctx, "recycle", ())?.get::<Option<String>>()?)) {
            Ok(None) => true,
            Ok(Some(variable)) if !variable.is_empty() => {
                log::assigned_variable(key, &variable);
                false
            }
            _ => false,
        }
    }

    fn error_of(&self, ctx: &Ctx<'_>, fault: Fault, limits: Limits) -> Error {
        let map = &self.source.map;
        let thrown = match fault {
            Fault::Host(error) => return error,
            Fault::Misuse(why) => return exception(format_args!("{why}{}", last_place(ctx, map))),
            Fault::Engine(rquickjs::Error::Exception) => ctx.catch(),
            Fault::Engine(error) => {
                self.is_damaged.store(true, Ordering::Relaxed);
                return exception(error);
            }
        };

        // Reading the error needs some heap and some steps.
        let mut budget = std::mem::replace(&mut *self.budget.lock(), Budget::new(limits));
        let error = match budget.exceeded {
            Some(exceeded) => over_limit(exceeded, limits, &place_of(&thrown, map)),
            None => error_of_thrown(&thrown, map),
        };
        budget.exceeded = budget.exceeded.or_else(|| lacks_memory(&thrown).then_some(Exceeded::Memory));
        *self.budget.lock() = budget;
        error
    }
}

#[expect(clippy::needless_pass_by_value, reason = "the engine passes its arguments by value")]
fn note_promise(ctx: Ctx<'_>, event: PromiseHookType, _promise: Value<'_>, _parent: Value<'_>) {
    if event == PromiseHookType::Init && entry(&ctx, "notePromise", ()).is_err() {
        ctx.catch();
    }
}

fn rejection_tracker(budget: Arc<Mutex<Budget>>) -> RejectionTracker {
    Box::new(move |ctx, promise, reason, is_handled| {
        // A full stack or heap has no room to note the rejection, so the script's call must fail.
        if entry(&ctx, "trackRejection", (promise, reason, is_handled)).is_err() {
            ctx.catch();
            budget.lock().exceeded.get_or_insert(Exceeded::Memory);
        }
    })
}

/// Returns the reasons of the promises that were rejected without a handler, and forgets them.
pub(crate) fn take_rejections<'js>(ctx: &Ctx<'js>) -> rquickjs::Result<Vec<Value<'js>>> {
    entry(ctx, "takeRejections", ())?.get()
}

#[expect(clippy::needless_pass_by_value, reason = "the engine passes its arguments by value")]
fn call_host<'js>(
    ctx: Ctx<'js>,
    name: rquickjs::String<'js>,
    values: Rest<Value<'js>>,
) -> rquickjs::Result<Value<'js>> {
    stack::fit_limit(&ctx)?;
    if !FRAME.is_set() {
        return Err(Exception::throw_type(&ctx, "a getter of a message cannot use the transaction"));
    }

    let name = name.to_cstring()?.validate()?;
    match FRAME.with(|frame| frame.dispatch(name.as_str(), &Arguments { ctx: &ctx, values: &values })) {
        Ok(value) => Ok(value),
        Err(Fault::Engine(error)) => Err(error),
        Err(Fault::Misuse(why)) => Err(ctx.throw(type_error(&ctx, &why)?)),
        Err(Fault::Host(error)) => Err(ctx.throw(thrown_of(&ctx, &error)?)),
    }
}

/// The engine's own function cuts a message at 256 bytes.
fn type_error<'js>(ctx: &Ctx<'js>, message: &str) -> rquickjs::Result<Value<'js>> {
    ctx.globals().get::<_, Function<'js>>("TypeError")?.call((message,))
}

impl Host for NoHost {
    fn call<'js>(&mut self, _ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Value<'js>> {
        Err(call.refuse("nothing serves", " here"))
    }
}

impl Dispatch for Frame<'_> {
    fn dispatch<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        let ctx = arguments.ctx;
        if self.budget.lock().spend(CALL_MICROS) {
            return Err(misuse("the script has run too long"));
        }

        let (result, work_micros) = measure(|| match HostCall::read(name, arguments)? {
            HostCall::Basic(BasicCall::HasFailed {}) => js(ctx, self.failure.is_some()),
            HostCall::Standard(call) => standard::call(ctx, call),
            call => self.host.call(ctx, call),
        });
        self.budget.lock().spend(work_micros);
        if let Err(Fault::Host(error)) = &result
            && !matches!(error, Error::Game { .. })
        {
            self.failure.get_or_insert_with(|| error.clone());
        }
        result
    }
}

/// One of the nested calls of this thread.
struct Level;

impl Level {
    fn enter() -> Result<Self, Error> {
        if DEPTH.get() == DEPTH_MAX {
            return Err(exception(format_args!(
                "hooks and the kit call each other more than {DEPTH_MAX} levels deep"
            )));
        }
        DEPTH.set(DEPTH.get() + 1);
        Ok(Self)
    }
}

impl Drop for Level {
    fn drop(&mut self) {
        DEPTH.set(DEPTH.get() - 1);
    }
}

#[cfg(test)]
impl Vm {
    /// Returns one without a game's code.
    pub fn empty() -> Self {
        let source = Source::new(Edition::Current.first_line(), String::new());
        Self::new(&Arc::new(source), Purpose::Calls, false, &mut NoHost).unwrap()
    }
}
