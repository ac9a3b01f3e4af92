//! SIGHUP, which a development cluster survives like any node, unless it comes from a terminal that has closed.

use std::io::{self, IsTerminal};
use std::time::Duration;

use platform::signals::Hangups;

use crate::Error;

/// The signal may come a moment before the terminal closes.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Takes SIGHUP over, and returns a wait for the end of this process's terminal. Without one, as under `nohup`, the
/// wait never ends.
pub(crate) fn closed() -> Result<impl Future<Output = ()>, Error> {
    let mut hangups = Hangups::listen().map_err(Error::failed_to("install signal handlers"))?;
    let had_terminal = is_open();
    Ok(async move {
        if !had_terminal || hangups.recv().await.is_none() {
            return std::future::pending().await;
        }
        while is_open() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    })
}

fn is_open() -> bool {
    // The `nohup` of other systems leaves the input at the terminal.
    let has_input = cfg!(target_os = "linux") && io::stdin().is_terminal();
    has_input || io::stdout().is_terminal() || io::stderr().is_terminal()
}
