//! The stacks on which scripts run. A thread's own stack holds only a few hundred calls of the engine, and a game
//! chooses its threads' sizes itself.

use std::cell::RefCell;

use corosensei::stack::DefaultStack;
use linkstead::Error;
use rquickjs::{Ctx, qjs};

use crate::fault::exception;

/// A call takes 0.6 KiB, and 3.5 KiB if the engine is not optimised. Only the pages that were used take memory.
const SCRIPT_BYTES_MAX: usize = 32 * 1024 * 1024;
/// For the Rust code that the deepest call of a script runs.
const HOST_BYTES: usize = 2 * 1024 * 1024;

// One for each level of hooks that this thread has reached.
thread_local!(static IDLE: RefCell<Vec<DefaultStack>> = const { RefCell::new(Vec::new()) });

/// Runs `work` on a stack of its own.
pub(crate) fn run<T>(work: impl FnOnce() -> T) -> Result<T, Error> {
    let stack =
        IDLE.with_borrow_mut(Vec::pop).map_or_else(|| DefaultStack::new(SCRIPT_BYTES_MAX + HOST_BYTES), Ok);
    let mut stack =
        stack.map_err(|error| exception(format_args!("failed to reserve a script's stack: {error}")))?;

    let result = corosensei::on_stack(&mut stack, work);
    IDLE.with_borrow_mut(|idle| idle.push(stack));
    Ok(result)
}

/// Returns the memory that an overflow has used.
pub(crate) fn free_idle() {
    IDLE.take();
}

/// Lets a VM use the whole stack. The engine's safe setter turns the check off above 16 MiB.
#[allow(unsafe_code, reason = "no safe call sets this limit")]
pub(crate) fn raise_limit(ctx: &Ctx<'_>) {
    // SAFETY: `ctx` is alive and holds its runtime's lock. The VM only runs inside `run`, whose stack is larger.
    unsafe { qjs::JS_SetMaxStackSize(qjs::JS_GetRuntime(ctx.as_raw().as_ptr()), SCRIPT_BYTES_MAX as _) }
}
