//! One instance of the engine, with its limits. A script reaches Rust only through the [`Host`] of the current call.

use std::cell::Cell;
use std::sync::Arc;

use linkstead::Error;
use parking_lot::Mutex;
use rquickjs::context::{EvalOptions, intrinsic};
use rquickjs::function::{IntoArgs, Rest};
use rquickjs::promise::PromiseHookType;
use rquickjs::runtime::RejectionTracker;
use rquickjs::{Context, Ctx, Exception, FromJs, Function, Object, Runtime, Value};
use scoped_tls_hkt::scoped_thread_local;

use crate::budget::{Budget, Exceeded, Limits, POLL_MICROS, measure, over_limit};
use crate::edition::Edition;
use crate::fault::{Fault, Result, exception, misuse};
use crate::source_map::SourceMap;
use crate::thrown::{error_of_thrown, lacks_memory, last_place, place_of, thrown_of};
use crate::values::{Arguments, text};
use crate::{stack, standard};

/// The name of the game's code in the engine's stack traces.
pub(crate) const FILE: &str = "game.js";
const RUNTIME: &str = concat!(include_str!("../js/runtime.js"), "\ncreateRuntime");
const CHECKS: &str = concat!(include_str!("../js/checks.js"), "\ncreate");
const WORK: &str = concat!(include_str!("../js/work.js"), "\ncreate");
const TESTING: &str = concat!(include_str!("../js/testing.js"), "\ncreate");
const INTL: &str = concat!(include_str!("../js/intl.js"), "\ncreate");
const WEB: &str = concat!(include_str!("../js/web.js"), "\ncreate");
/// The global variable with the runtime's entries.
const ENTRIES: &str = "__linkstead";

/// Hooks that call the kit, which runs hooks. Each level has a stack of its own.
const DEPTH_MAX: u32 = 4;
/// The cost of any call of the host.
const CALL_MICROS: u64 = 2;

type Intrinsics = (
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
    fn call<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>>;
}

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
    /// The rules of matches, which must not see the globals of other calls.
    Rules,
    Calls,
}

/// A game's bundled code.
pub(crate) struct Source {
    pub edition: Edition,
    pub code: String,
    pub map: Arc<SourceMap>,
}

pub(crate) struct Vm {
    context: Context,
    budget: Arc<Mutex<Budget>>,
    map: Arc<SourceMap>,
    pub purpose: Purpose,
    /// Whether it has `checks.js`.
    is_checked: bool,
    /// A call has ended in an unknown state, such as a full heap.
    is_damaged: Mutex<bool>,
}

impl Vm {
    /// Evaluates the game's code. A VM that `is_fresh` serves one call, and notes more for its errors.
    pub fn new(
        source: &Source,
        purpose: Purpose,
        is_fresh: bool,
        limits: Limits,
        host: &mut dyn Host,
    ) -> Result<Self, Error> {
        let failed = |error| exception(format_args!("failed to start a VM: {error}"));
        let is_checked = source.edition > Edition::First || purpose == Purpose::Calls;
        let runtime = Runtime::new().map_err(failed)?;
        let budget = Arc::new(Mutex::new(Budget::default()));
        let polled = budget.clone();
        runtime.set_interrupt_handler(Some(Box::new(move || polled.lock().spend(POLL_MICROS))));
        if is_checked {
            runtime.set_host_promise_rejection_tracker(Some(rejection_tracker(budget.clone())));
            runtime.set_promise_hook(Some(Box::new(note_promise)));
        }

        let context = Context::custom::<Intrinsics>(&runtime).map_err(failed)?;
        let vm = Self {
            context,
            budget,
            map: source.map.clone(),
            purpose,
            is_checked,
            is_damaged: Mutex::new(false),
        };
        vm.enter(host, limits, |ctx| {
            let options = Object::new(ctx.clone())?;
            options.set("isDated", source.edition >= Edition::Dated)?;
            options.set("isCurrent", source.edition >= Edition::Current)?;
            options.set("isFresh", is_fresh)?;
            options.set("isDeclaring", purpose == Purpose::Declarations)?;
            add_runtime(ctx, is_checked.then_some(options))?;
            // Stored code must still load when the runtime has grown.
            *vm.budget.lock() = Budget::new(limits);

            // On the first line, so that the source map's lines stay right.
            let bundle =
                eval(ctx, FILE, &format!("(function (require, module, exports) {{{}\n}})", source.code))?;
            entry(ctx, "load", (bundle,))?;
            ctx.drain_jobs().map_err(|_| rquickjs::Error::Exception)?;

            let lost = if is_checked { take_rejections(ctx)? } else { Vec::new() };
            match lost.into_iter().next().filter(|_| purpose == Purpose::Declarations) {
                Some(reason) => Err(ctx.throw(reason).into()),
                None => Ok(()),
            }
        })?;
        Ok(vm)
    }

    /// Runs `work` within the limits. The first failure of the host replaces its result.
    pub fn enter<T>(
        &self,
        host: &mut dyn Host,
        limits: Limits,
        work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<T>,
    ) -> Result<T, Error> {
        *self.budget.lock() = Budget::new(limits);
        let _level = Level::enter()?;
        self.context.runtime().set_memory_limit(limits.heap_bytes);

        let mut frame = Frame { host, budget: &self.budget, failure: None };
        let run = || {
            self.context.with(|ctx| {
                let result = stack::fit_limit(&ctx).map_err(Fault::from).and_then(|()| work(&ctx));
                result.map_err(|fault| self.error_of(&ctx, fault, limits))
            })
        };
        let result = FRAME.set(&mut frame, || stack::run(!self.is_checked, limits.has_stack_reserve, run))?;

        // One call of a built-in function may have taken all the time, without a poll.
        self.budget.lock().spend(0);
        let exceeded = self.exceeded();
        if exceeded == Some(Exceeded::Memory) {
            stack::free_idle();
        }
        let is_expected = frame.failure.is_some() || result.as_ref().err().is_none_or(is_refusal);
        *self.is_damaged.lock() |= exceeded.is_some() || !is_expected;

        // A script can catch the error of the call of the host that has exceeded the limit.
        let result =
            result.and_then(|value| exceeded.map_or(Ok(value), |it| Err(over_limit(it, limits, ""))));
        frame.failure.map_or(result, Err)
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
        if self.is_checked && self.has_jobs() {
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

    pub fn is_reusable(&self) -> bool {
        !*self.is_damaged.lock() && !self.has_jobs()
    }

    fn error_of(&self, ctx: &Ctx<'_>, fault: Fault, limits: Limits) -> Error {
        let thrown = match fault {
            Fault::Host(error) => return error,
            Fault::Misuse(why) => return exception(format_args!("{why}{}", last_place(ctx, &self.map))),
            Fault::Engine(rquickjs::Error::Exception) => ctx.catch(),
            Fault::Engine(error) => return exception(error),
        };

        // Reading the error needs some heap and some steps.
        let mut budget = std::mem::replace(&mut *self.budget.lock(), Budget::new(limits));
        let error = match budget.exceeded {
            Some(exceeded) => over_limit(exceeded, limits, &place_of(&thrown, &self.map)),
            None => error_of_thrown(&thrown, &self.map),
        };
        budget.exceeded = budget.exceeded.or_else(|| lacks_memory(&thrown).then_some(Exceeded::Memory));
        *self.budget.lock() = budget;
        error
    }
}

/// Evaluates the runtime, and with `options` its checks.
fn add_runtime<'js>(ctx: &Ctx<'js>, options: Option<Object<'js>>) -> Result<()> {
    let host = Function::new(ctx.clone(), call_host)?;
    let parse_date: Value<'js> = ctx.globals().get::<_, Object<'js>>("Date")?.get("parse")?;
    let entries: Object<'js> =
        eval(ctx, "linkstead.js", RUNTIME)?.call((host.clone(), crate::kit::names()))?;
    ctx.globals().prop(ENTRIES, entries.clone())?;

    let Some(options) = options else { return Ok(()) };
    standard::replace_math(ctx)?;
    options.set("parseDate", parse_date)?;
    options.set("shallow", Function::new(ctx.clone(), stack::call_shallow)?)?;
    options.set("load", Function::new(ctx.clone(), load_library)?)?;
    eval(ctx, "linkstead.js", WORK)?.call::<_, ()>((host.clone(), entries.clone()))?;
    eval(ctx, "linkstead.js", CHECKS)?.call::<_, ()>((host, entries.clone(), options.clone()))?;
    Ok(eval(ctx, "linkstead.js", TESTING)?.call((entries, options))?)
}

#[expect(clippy::needless_pass_by_value, reason = "the engine passes its arguments by value")]
fn load_library(ctx: Ctx<'_>, file: String) -> rquickjs::Result<Function<'_>> {
    stack::fit_limit(&ctx)?;
    eval(&ctx, &file, if file == "intl.js" { INTL } else { WEB })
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

/// Calls an entry of `checks.js`. Returns `None` in a VM without it.
pub(crate) fn checked_entry<'js, T: FromJs<'js>>(
    ctx: &Ctx<'js>,
    name: &str,
    arguments: impl IntoArgs<'js>,
) -> rquickjs::Result<Option<T>> {
    let Some(entries) = ctx.globals().get::<_, Option<Object<'js>>>(ENTRIES)? else { return Ok(None) };
    entries.get::<_, Option<Function<'js>>>(name)?.map(|function| call(&function, arguments)).transpose()
}

/// Returns whether a client can cause this error at will. It leaves the VM intact.
pub(crate) fn is_refusal(error: &Error) -> bool {
    match error {
        Error::Framework { code, .. } => code.name == linkstead::code::DECODE_ERROR.name,
        other => matches!(other, Error::Game { .. }),
    }
}

/// Calls an entry of the runtime.
pub(crate) fn entry<'js>(
    ctx: &Ctx<'js>,
    name: &str,
    arguments: impl IntoArgs<'js>,
) -> rquickjs::Result<Value<'js>> {
    call(&entries(ctx)?.get(name)?, arguments)
}

pub(crate) fn entries<'js>(ctx: &Ctx<'js>) -> rquickjs::Result<Object<'js>> {
    ctx.globals().get(ENTRIES)
}

fn call<'js, T: FromJs<'js>>(function: &Function<'js>, arguments: impl IntoArgs<'js>) -> rquickjs::Result<T> {
    stack::fit_limit(function.ctx())?;
    let result = function.call(arguments);
    stack::fit_limit(function.ctx())?;
    result
}

fn eval<'js>(ctx: &Ctx<'js>, file: &str, code: &str) -> rquickjs::Result<Function<'js>> {
    let mut options = EvalOptions::default();
    options.filename = Some(file.to_owned());
    ctx.eval_with_options(code, options)
}

#[expect(clippy::needless_pass_by_value, reason = "the engine passes its arguments by value")]
fn call_host<'js>(ctx: Ctx<'js>, name: String, values: Rest<Value<'js>>) -> rquickjs::Result<Value<'js>> {
    stack::fit_limit(&ctx)?;

    // A check may warn while Rust reads a value.
    if name == "standard.warn" {
        values.iter().filter_map(|mistake| text(mistake).ok()).for_each(|mistake| standard::warn(&mistake));
        return Ok(Value::new_undefined(ctx));
    }
    if !FRAME.is_set() {
        return Err(Exception::throw_type(&ctx, "a getter of a message cannot use the transaction"));
    }

    match FRAME.with(|frame| frame.dispatch(&name, &Arguments { ctx: &ctx, values: &values })) {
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

impl Dispatch for Frame<'_> {
    fn dispatch<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        if name == "hasFailed" {
            return arguments.result(self.failure.is_some());
        }

        if self.budget.lock().spend(CALL_MICROS) {
            return Err(misuse("the script has run too long"));
        }

        let (result, work_micros) = measure(|| match name.strip_prefix("standard.") {
            Some(name) => standard::call(name, arguments),
            None => self.host.call(name, arguments),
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
