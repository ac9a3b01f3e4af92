//! Makes a game's executable an exit watcher before its `main`, which may have side effects or never return. The
//! watcher reads no configuration, since the provider's line has all that a report needs.

use std::path::PathBuf;
use std::time::Duration;

use game_program::exit_watcher::{STDIN, VARIABLE, last_line};
use game_program::output::{exit, usable};
use net::hello::Role;
use node::config::NodeConfig;
use node::{output, startup, telemetry, tls};

use super::exit_report::{Exits, Incarnation};

/// The limit of a whole report, including the reads of files, which can block.
const REPORT_TIME_MAX: Duration = Duration::from_secs(5);

/// On Linux, its priority puts it after the standard library's initialiser and before those of the game.
#[used]
#[expect(unsafe_code, reason = "there is no safe way to run before `main`")]
// SAFETY: The loader calls each pointer in these sections once, as a C function, and this one ignores the arguments.
// It only reads the environment, unless it takes over the process. It then needs nothing that `main` sets up.
#[cfg_attr(target_vendor = "apple", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(not(target_vendor = "apple"), unsafe(link_section = ".init_array.00200"))]
static BEFORE_MAIN: extern "C" fn() = watch_if_requested;

extern "C" fn watch_if_requested() {
    let Some(source) = std::env::var_os(VARIABLE).filter(|source| !source.is_empty()) else { return };

    // The worker enforces the time limit while this thread is blocked.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = usable(runtime.map_err(|error| format!("failed to start the exit watcher: {error}")));

    if source == STDIN {
        let line = last_line(std::io::stdin()).unwrap_or_default();
        runtime.block_on(Box::pin(report(&line)));
    } else {
        runtime.block_on(Box::pin(watch(source.into())));
    }
    telemetry::flush();
    std::process::exit(0);
}

async fn watch(socket: PathBuf) {
    // The start of `main` would ignore this signal. A report fails by itself if its connection breaks.
    platform::signals::survive_broken_pipes();

    let mut exits = Exits::listen(socket, &NodeConfig::default());
    // The log starts with the first report, which has the provider's level and format.
    output::print_line(&format!("watching for the exits of providers on {}", exits.socket.display()));

    while let Some(line) = exits.recv().await {
        report(&line).await;
    }
}

async fn report(line: &str) {
    let limit = node::task::spawn::<()>(async {
        tokio::time::sleep(REPORT_TIME_MAX).await;
        exit(1, &failure("it timed out, perhaps on a certificate or password file"));
    });

    if let Err(cause) = try_report(line).await {
        output::error_line(&failure(&cause));
    }
    limit.abort();
}

async fn try_report(line: &str) -> Result<(), String> {
    let (node, exited) = Incarnation::parse(line).ok_or("its description is invalid")?;
    let recipients = &exited.recipients;
    startup::begin(&recipients.settings, &[]).map_err(|error| error.to_string())?;

    let loaded = tls::secure(&recipients.settings, Role::Provider, &node).map_err(|bad| bad.to_string())?;
    exited.report(&node, recipients, &loaded.security).await;
    Ok(())
}

fn failure(cause: &str) -> String {
    format!("failed to report a provider's exit: {cause}; its leases expire instead")
}
