//! An async function of a script, on a VM of its own. The caller starts the operations that it waits for, and passes
//! each outcome in. No executor runs inside the engine, so a simulation replays it.

use linkstead::Error;
use rquickjs::{Ctx, IntoJs, Value};

use crate::budget::Limits;
use crate::fault::{Fault, Result, exception, misuse};
use crate::host_calls::{BasicCall, EndCall, HostCall};
use crate::log::Lines;
use crate::program::{Program, Signature, cause_of};
use crate::runtime::entry;
use crate::thrown::{error_of_thrown, place_of, thrown_of};
use crate::values::{js, text};
use crate::vm::{Host, Vm, take_rejections};

/// The operations that one function may wait for at once.
const WAITING_MAX: usize = 64;
/// A larger number would reach the script as a negative one.
const NUMBERS: u32 = 1 << 31;

/// Builds the result of an operation. An error of the host rejects its promise.
pub(crate) type Outcome = Box<dyn for<'js> FnOnce(&Ctx<'js>) -> Result<Value<'js>> + Send>;

pub(crate) fn outcome(
    build: impl for<'js> FnOnce(&Ctx<'js>) -> Result<Value<'js>> + Send + 'static,
) -> Outcome {
    Box::new(build)
}

/// The answer to a call of the script.
pub(crate) enum Served<'js, Operation> {
    Now(Value<'js>),
    Later(Operation),
}

/// The calls of one kind of async function.
pub(crate) trait Service {
    type Operation;

    fn serve<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Served<'js, Self::Operation>>;
}

pub(crate) struct Task<'a, S: Service> {
    pub service: S,
    /// The operations that the caller has yet to start, with their numbers.
    pub requested: Vec<(u32, S::Operation)>,
    /// Set when the function has ended.
    result: Option<Result<Vec<u8>, Error>>,
    program: &'a Program,
    vm: &'a Vm,
    limits: Limits,
    key: &'a str,
    signature: &'a Signature,
    last_number: u32,
    waiting: usize,
    lines: Lines,
}

impl<'a, S: Service> Task<'a, S> {
    /// Runs a declared function until it first waits.
    pub fn begin(
        service: S,
        program: &'a Program,
        vm: &'a Vm,
        limits: Limits,
        key: &'a str,
        request: &[u8],
    ) -> Result<Self, Error> {
        let signature = crate::transaction::declared(program, key)?;
        let mut task = Self {
            service,
            requested: Vec::new(),
            result: None,
            program,
            vm,
            limits,
            key,
            signature,
            last_number: 0,
            waiting: 0,
            lines: Lines::default(),
        };

        task.step(|ctx| {
            let request = match signature.is_text {
                true => String::from_utf8_lossy(request).as_ref().into_js(ctx)?,
                false => signature.request.decode(ctx, request)?,
            };
            Ok(entry(ctx, "begin", (key, request)).map(drop)?)
        })?;
        Ok(task)
    }

    /// Passes an outcome in, and runs the function until it waits again.
    pub fn settle(&mut self, number: u32, outcome: Outcome) -> Result<(), Error> {
        self.waiting -= 1;
        self.step(|ctx| {
            let (is_resolved, value) = match outcome(ctx) {
                Ok(value) => (true, value),
                Err(Fault::Host(error)) => (false, thrown_of(ctx, &error)?),
                Err(fault) => return Err(fault),
            };
            Ok(entry(ctx, "settle", (number, is_resolved, value)).map(drop)?)
        })
    }

    /// Returns whether the function waits for no operation.
    pub fn is_idle(&self) -> bool {
        self.waiting == 0
    }

    /// Returns the result, or `None` if the function has not ended. It logs each promise that was rejected without a
    /// handler, and the first one replaces a success.
    pub fn finish(&mut self) -> Option<Result<Vec<u8>, Error>> {
        let Self { vm, limits, program, .. } = *self;
        let lost = vm.enter(self, limits, |ctx| {
            let describe = |reason| match error_of_thrown(reason, &program.source.map) {
                Error::Game { text, .. } => text + &place_of(reason, &program.source.map),
                mistake => cause_of(mistake),
            };
            Ok(take_rejections(ctx)?.iter().take(WAITING_MAX).map(describe).collect())
        });
        let lost: Vec<String> = lost.unwrap_or_else(|error| vec![cause_of(error)]);

        for cause in &lost {
            tracing::error!(function = self.key, cause, "a promise was rejected without a handler; await it");
        }
        match (self.result.take(), lost.first()) {
            (Some(Ok(_)) | None, Some(cause)) => {
                Some(Err(exception(format_args!("a promise was not awaited: {cause}"))))
            }
            (result, _) => result,
        }
    }

    fn step(&mut self, work: impl for<'js> FnOnce(&Ctx<'js>) -> Result<()>) -> Result<(), Error> {
        let Self { vm, limits, .. } = *self;
        let result = vm.enter(self, limits, |ctx| {
            work(ctx)?;
            Ok(ctx.drain_jobs().map_err(|_| rquickjs::Error::Exception)?)
        });
        self.lines.write(self.key);
        result
    }
}

impl<S: Service> Host for Task<'_, S> {
    fn call<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Value<'js>> {
        match call {
            HostCall::End(EndCall::Resolve { result }) if self.signature.is_text => {
                self.result = Some(Ok(text(&result)?.into_bytes()));
            }
            HostCall::End(EndCall::Resolve { result }) => {
                self.result = Some(Ok(self.signature.encode_reply(self.key, &result)?));
            }
            HostCall::End(EndCall::Reject { error }) => {
                let error = error_of_thrown(&error, &self.program.source.map);
                self.vm.note_throw(&error);
                self.result = Some(Err(error));
            }
            HostCall::Basic(BasicCall::Log { level, text }) => self.lines.add(level, &text),
            call => match self.service.serve(ctx, call)? {
                Served::Now(value) => return Ok(value),
                Served::Later(_) if self.waiting == WAITING_MAX => {
                    return Err(misuse(format_args!(
                        "a function waits for at most {WAITING_MAX} operations at once"
                    )));
                }
                Served::Later(operation) => {
                    self.waiting += 1;
                    self.last_number = (self.last_number + 1) % NUMBERS;
                    self.requested.push((self.last_number, operation));
                    return js(ctx, self.last_number);
                }
            },
        }
        js(ctx, ())
    }
}
