//! Sends panic messages through the log queue. The default hook writes to standard error directly, so with a
//! stalled reader a handler's panic, which a node survives, would block its thread.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::panic::{self, PanicHookInfo};

/// Replaces the default hook. A hook that the program has set stays.
pub(super) fn install() {
    // Taking a hook restores the default one, so the second is always the default.
    let (current, default) = (panic::take_hook(), panic::take_hook());
    panic::set_hook(if std::ptr::eq(&*current, &*default) { Box::new(log) } else { current });
}

fn log(info: &PanicHookInfo<'_>) {
    let thread = std::thread::current();
    let name = thread.name().unwrap_or("<unnamed>");
    let backtrace = Backtrace::capture();
    let text = match backtrace.status() {
        BacktraceStatus::Captured => format!("thread '{name}' {info}\n{backtrace}"),
        _ => format!("thread '{name}' {info}"),
    };
    // The standard library aborts after a panic in a destructor or in a function that cannot unwind.
    let aborts = info.payload_as_str().is_some_and(|text| text.starts_with("panic in a "));
    if name == "main" || aborts || cfg!(panic = "abort") {
        // The process may be about to exit.
        crate::output::error_line(&text);
        crate::output::flush();
    } else if tracing::enabled!(tracing::Level::ERROR) {
        tracing::error!("{text}");
    } else {
        crate::output::error_line(&text);
    }
}
