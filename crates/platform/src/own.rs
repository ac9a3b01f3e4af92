//! This process's output streams, its limit of open files, its timers and its supervisor.

use std::io;
use std::time::Duration;

/// Writes to standard output. On Unix this avoids the standard library's lock, which a stalled write would hold
/// against the whole process. A Windows console needs that library's conversion to UTF-16.
pub fn write_output(bytes: &[u8]) -> io::Result<usize> {
    cfg_select! {
        unix => { Ok(rustix::io::write(io::stdout(), bytes)?) }
        _ => { io::Write::write(&mut io::stdout(), bytes) }
    }
}

/// Like [`write_output`], for standard error.
pub fn write_error(bytes: &[u8]) -> io::Result<usize> {
    cfg_select! {
        unix => { Ok(rustix::io::write(io::stderr(), bytes)?) }
        _ => { io::Write::write(&mut io::stderr(), bytes) }
    }
}

/// Returns whether standard error is a terminal that shows colours. Windows's old console would print their codes.
pub fn shows_colours() -> bool {
    let is_modern =
        || ["WT_SESSION", "TERM_PROGRAM", "TERM"].iter().any(|name| std::env::var_os(name).is_some());
    io::IsTerminal::is_terminal(&io::stderr()) && (cfg!(unix) || is_modern())
}

/// Raises the soft limit of open files as far as it can without a privilege. Returns the limit in force, or `None`
/// if there is none.
#[cfg(unix)]
pub fn raise_open_files() -> Option<u64> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    /// macOS reports no hard limit, but may refuse more than this. Its default is 256.
    const OPEN_MAX: u64 = 10_240;

    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let fallback = current.map(|current| current.max(OPEN_MAX));
    let set =
        |current: &Option<u64>| setrlimit(Resource::Nofile, Rlimit { current: *current, maximum }).is_ok();
    [maximum, fallback].into_iter().find(set).unwrap_or(current)
}

/// Returns `None`, since Windows has no such limit.
#[cfg(not(unix))]
pub fn raise_open_files() -> Option<u64> {
    None
}

/// Makes this process's timers precise to 1 ms until it exits. By default, Windows rounds each wait up to 15.6 ms, which
/// delays every flush and tick. Other systems need no request.
#[doc(hidden)]
#[cfg_attr(windows, expect(unsafe_code, reason = "Windows has no safe way to ask for it"))]
pub fn request_precise_timers() {
    #[cfg(windows)]
    {
        // SAFETY: the declaration matches `timeapi.h`, and the function accepts any number from any thread.
        #[link(name = "winmm")]
        unsafe extern "system" {
            safe fn timeBeginPeriod(period_ms: u32) -> u32;
        }

        // After a refusal, the timers are only less precise.
        static REQUEST: std::sync::Once = std::sync::Once::new();
        REQUEST.call_once(|| _ = timeBeginPeriod(1));
    }
}

/// Returns the timeout of systemd's watchdog, if it watches this process.
pub fn watchdog_timeout() -> Option<Duration> {
    cfg_select! {
        target_os = "linux" => { sd_notify::watchdog_enabled() }
        _ => { None }
    }
}

/// Sends a keep-alive message to systemd's watchdog.
pub fn notify_watchdog() -> io::Result<()> {
    cfg_select! {
        target_os = "linux" => { sd_notify::notify(&[sd_notify::NotifyState::Watchdog]) }
        _ => { Ok(()) }
    }
}

/// Ends this process at once, without its exit handlers, which may hang.
pub fn kill() -> ! {
    // An abort would leave a core dump.
    #[cfg(unix)]
    let _ = rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::KILL);
    std::process::abort()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use rustix::process::{Resource, getrlimit};

    use super::*;

    #[test]
    fn soft_limit_is_raised_to_the_hard_limit() {
        let limit = raise_open_files();
        assert_eq!(getrlimit(Resource::Nofile).current, limit);
        assert_eq!(raise_open_files(), limit);
    }
}
