//! One instance of the engine, with its limits. A script reaches Rust only through the [`Host`] of the current call.

use std::cell::Cell;
use std::sync::Arc;

use linkstead::Error;
use parking_lot::Mutex;
use rquickjs::context::{EvalOptions, intrinsic};
use rquickjs::function::{IntoArgs, Rest};
use rquickjs::{Context, Ctx, Exception, Function, Object, Runtime, Value};
use scoped_tls_hkt::scoped_thread_local;

use crate::budget::{Budget, Limits, POLL_MICROS, measure};
use crate::fault::{Fault, Result, exception, misuse};
use crate::source_map::SourceMap;
use crate::values::Arguments;

/// The name of the game's code in the engine's stack traces.
pub(crate) const FILE: &str = "game.js";
const RUNTIME: &str = concat!(include_str!("../js/runtime.js"), "\ncreateRuntime");
/// The global variable with the runtime's entries.
const ENTRIES: &str = "__linkstead";

const STACK_BYTES_MAX: usize = 256 * 1024;
/// Hooks that call the kit, which runs hooks. Their stacks must fit into a thread's 2 MiB.
const DEPTH_MAX: u32 = 4;
/// The cost of any call of the host.
const CALL_MICROS: u64 = 2;
const TEXT_CHARS_MAX: usize = 500;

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

pub(crate) struct Vm {
    context: Context,
    budget: Arc<Mutex<Budget>>,
    map: Arc<SourceMap>,
    /// A call has ended in an unknown state, such as a full heap.
    is_damaged: Mutex<bool>,
}

impl Vm {
    /// Evaluates the game's code.
    pub fn new(code: &str, map: Arc<SourceMap>, limits: Limits, host: &mut dyn Host) -> Result<Self, Error> {
        let failed = |error| exception(format_args!("failed to start a VM: {error}"));
        let runtime = Runtime::new().map_err(failed)?;
        let budget = Arc::new(Mutex::new(Budget::default()));
        let polled = budget.clone();
        runtime.set_max_stack_size(STACK_BYTES_MAX);
        runtime.set_interrupt_handler(Some(Box::new(move || polled.lock().spend(POLL_MICROS))));

        let context = Context::custom::<Intrinsics>(&runtime).map_err(failed)?;
        let vm = Self { context, budget, map, is_damaged: Mutex::new(false) };
        vm.enter(host, limits, |ctx| {
            let create: Function<'_> = eval(ctx, "linkstead.js", RUNTIME)?;
            let entries: Object<'_> =
                create.call((Function::new(ctx.clone(), call_host)?, crate::kit::names()))?;
            ctx.globals().prop(ENTRIES, entries)?;

            // On the first line, so that the source map's lines stay right.
            let bundle: Function<'_> =
                eval(ctx, FILE, &format!("(function (require, module, exports) {{{code}\n}})"))?;
            entry(ctx, "load", (bundle,))?;
            Ok(ctx.drain_jobs().map_err(|_| rquickjs::Error::Exception)?)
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
        let _level = Level::enter()?;
        *self.budget.lock() = Budget::new(limits);
        self.context.runtime().set_memory_limit(limits.heap_bytes);

        let mut frame = Frame { host, budget: &self.budget, failure: None };
        let result = FRAME.set(&mut frame, || {
            self.context.with(|ctx| work(&ctx).map_err(|fault| self.error_of(&ctx, fault, limits)))
        });

        let is_spent = self.budget.lock().is_spent;
        let is_expected = frame.failure.is_some() || result.as_ref().err().is_none_or(is_refusal);
        *self.is_damaged.lock() |= is_spent || !is_expected;

        // A script can catch the error of the call of the host that has exceeded the limit.
        let result = if is_spent { result.and_then(|_| Err(too_long(limits, ""))) } else { result };
        frame.failure.map_or(result, Err)
    }

    /// Returns whether a promise's callback waits to run.
    pub fn has_jobs(&self) -> bool {
        self.context.runtime().is_job_pending()
    }

    pub fn is_reusable(&self) -> bool {
        !*self.is_damaged.lock() && !self.has_jobs()
    }

    fn error_of(&self, ctx: &Ctx<'_>, fault: Fault, limits: Limits) -> Error {
        let thrown = match fault {
            Fault::Host(error) => return error,
            Fault::Misuse(why) => return exception(why),
            Fault::Engine(rquickjs::Error::Exception) => ctx.catch(),
            Fault::Engine(error) => return exception(error),
        };

        // Reading the error needs some heap and some steps.
        let is_spent = std::mem::replace(&mut *self.budget.lock(), Budget::new(limits)).is_spent;
        let error = error_of_thrown(&thrown, &self.map);
        if !is_spent {
            return error;
        }

        self.budget.lock().is_spent = true;
        too_long(limits, &place_of(&thrown, &self.map))
    }
}

/// Returns whether a client can cause this error at will. It leaves the VM intact.
pub(crate) fn is_refusal(error: &Error) -> bool {
    match error {
        Error::Framework { code, .. } => code.name == linkstead::code::DECODE_ERROR.name,
        other => matches!(other, Error::Game { .. }),
    }
}

fn too_long(limits: Limits, place: &str) -> Error {
    let limit = if limits.is_replayed { "its limit" } else { "game.scripts.time_max" };
    exception(format_args!("the script ran longer than {limit}, {:?}{place}", limits.time))
}

/// Calls an entry of the runtime.
pub(crate) fn entry<'js>(
    ctx: &Ctx<'js>,
    name: &str,
    arguments: impl IntoArgs<'js>,
) -> rquickjs::Result<Value<'js>> {
    ctx.globals().get::<_, Object<'js>>(ENTRIES)?.get::<_, Function<'js>>(name)?.call(arguments)
}

/// Converts the value of a `throw`.
pub(crate) fn error_of_thrown(thrown: &Value<'_>, map: &SourceMap) -> Error {
    let refusal = || -> rquickjs::Result<Option<Error>> {
        let is_game_error = entry(thrown.ctx(), "isGameError", (thrown.clone(),))?.as_bool() == Some(true);
        let Some(error) = thrown.as_object().filter(|_| is_game_error) else { return Ok(None) };
        Ok(Some(Error::code(
            error.get("number")?,
            entry(thrown.ctx(), "wellFormed", (error.get::<_, Value<'_>>("message")?,))?.get::<String>()?,
        )))
    };
    if let Ok(Some(refusal)) = refusal() {
        return refusal;
    }

    // The engine throws null if it has no room for an error.
    let text = entry(thrown.ctx(), "wellFormed", (thrown.clone(),)).and_then(|text| text.get::<String>());
    let text = text.ok().filter(|_| !thrown.is_null());
    let text = text.unwrap_or_else(|| "InternalError: out of memory".to_owned());
    let remedy = if text.ends_with("out of memory") { "; the limit is game.scripts.heap_max" } else { "" };
    exception(format_args!("{text:.TEXT_CHARS_MAX$}{}{remedy}", place_of(thrown, map)))
}

fn place_of(thrown: &Value<'_>, map: &SourceMap) -> String {
    let stack = thrown.as_object().and_then(|error| error.get::<_, Option<String>>("stack").ok()?);
    map.describe(&stack.unwrap_or_default())
}

/// Returns the value that a script catches for an error of Rust.
pub(crate) fn thrown_of<'js>(ctx: &Ctx<'js>, error: &Error) -> rquickjs::Result<Value<'js>> {
    match error {
        Error::Game { code, text } => {
            let name = text.split([':', ' ']).next().unwrap_or_default();
            entry(ctx, "gameError", (name, *code, text.as_str()))
        }
        other => Ok(Exception::from_message(ctx.clone(), &other.to_string())?.into_value()),
    }
}

fn eval<'js>(ctx: &Ctx<'js>, file: &str, code: &str) -> rquickjs::Result<Function<'js>> {
    let mut options = EvalOptions::default();
    options.filename = Some(file.to_owned());
    ctx.eval_with_options(code, options)
}

#[expect(clippy::needless_pass_by_value, reason = "the engine passes its arguments by value")]
fn call_host<'js>(ctx: Ctx<'js>, name: String, values: Rest<Value<'js>>) -> rquickjs::Result<Value<'js>> {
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

        let (result, work_micros) = measure(|| self.host.call(name, arguments));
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
