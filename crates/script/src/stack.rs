//! The stacks on which scripts run. A thread's own stack holds only a few hundred calls of the engine, and a game
//! chooses its threads' sizes itself.

use std::cell::RefCell;

use corosensei::stack::DefaultStack;
use linkstead::Error;
use rquickjs::{Ctx, Exception, Function, Value, qjs};
use scoped_tls_hkt::scoped_thread_local;

use crate::fault::exception;

/// A call takes 0.6 KiB, and 3.5 KiB if the engine is not optimised. Only the pages that were used take memory.
const SCRIPT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// For the replay of a call that has nearly filled the stack, in a build whose frames are larger or more.
const RESERVE_BYTES: usize = SCRIPT_BYTES_MAX;
/// For the Rust code that the deepest call of a script runs.
const HOST_BYTES: usize = 2 * 1024 * 1024;

thread_local!(static IDLE: RefCell<Option<DefaultStack>> = const { RefCell::new(None) });

// The lowest address that a script may use.
scoped_thread_local!(static FLOOR: usize);

/// Runs `work` on a stack of its own.
pub(crate) fn run<T>(has_reserve: bool, work: impl FnOnce() -> T) -> Result<T, Error> {
    let stack =
        IDLE.take().map_or_else(|| DefaultStack::new(SCRIPT_BYTES_MAX + RESERVE_BYTES + HOST_BYTES), Ok);
    let mut stack =
        stack.map_err(|error| exception(format_args!("failed to reserve a script's stack: {error}")))?;

    let bytes_max = SCRIPT_BYTES_MAX + if has_reserve { RESERVE_BYTES } else { 0 };
    let result = corosensei::on_stack(&mut stack, || FLOOR.set(&(position() - bytes_max), work));
    IDLE.set(Some(stack));
    Ok(result)
}

/// Calls a function with 1 MiB of the stack, which holds over a thousand levels of JSON.
#[expect(clippy::needless_pass_by_value, reason = "the engine passes its arguments by value")]
pub(crate) fn call_shallow(work: Function<'_>) -> rquickjs::Result<Value<'_>> {
    let narrow = FLOOR.with(|floor| (position() - 1024 * 1024).max(*floor));
    let result = FLOOR.set(&narrow, || fit_limit(work.ctx()).and_then(|()| work.call(())));
    fit_limit(work.ctx())?;
    result
}

/// Returns the memory that an overflow has used.
pub(crate) fn free_idle() {
    IDLE.take();
}

/// Keeps a VM within the current stack. The binding counts the limit anew from each call into the VM, so a recursion that
/// reaches Rust would never end. Its safe setter also turns the check off above 16 MiB.
#[allow(unsafe_code, reason = "no safe call sets this limit")]
pub(crate) fn fit_limit(ctx: &Ctx<'_>) -> rquickjs::Result<()> {
    let room = FLOOR.with(|floor| position().saturating_sub(*floor));
    if room == 0 {
        return Err(Exception::throw_range(ctx, "Maximum call stack size exceeded"));
    }

    // SAFETY: `ctx` is alive and holds its runtime's lock, and both calls only set the runtime's limit.
    unsafe {
        let runtime = qjs::JS_GetRuntime(ctx.as_raw().as_ptr());
        qjs::JS_UpdateStackTop(runtime);
        qjs::JS_SetMaxStackSize(runtime, room as _);
    }
    Ok(())
}

fn position() -> usize {
    let local = 0_u8;
    std::ptr::from_ref(std::hint::black_box(&local)).addr()
}
