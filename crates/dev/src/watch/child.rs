//! The cluster's side of `dev --watch`. It reports each step of its start as a line on standard error. A line on
//! standard input lets it take the ports and the records. A second line and the end of that input each count as a
//! stop signal, so it also stops after the watcher is killed.

use std::io;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use platform::signals::request_stop;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::{Error, Ports};

pub(super) const DATA: &str = node::config::WATCHED_PATH_REPORT;
pub(super) const PREPARED: &str = "linkstead-watch: prepared";
pub(super) const STARTED: &str = "linkstead-watch: started";
pub(super) const OUTDATED: &str = "linkstead-watch: outdated";
/// The line that stops the cluster.
pub(super) const STOP: &str = "stop";
/// The longest stop. It exceeds a provider's budget, so it ends only a process that hangs.
pub(super) const STOP_MAX: Duration = Duration::from_secs(20);

/// The values that the watcher passes to each of its clusters.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Watched {
    pub(crate) ports: Ports,
    pub(crate) status_file: PathBuf,
}

impl Watched {
    /// Reports a place of data files or scripts. If this process fails, their next save starts another.
    pub fn report_data(&self, path: &Path) {
        node::output::error_line(&format!("{DATA}{}", path.display()));
    }

    /// Reports that the configuration is valid, and waits until the previous cluster has stopped.
    ///
    /// # Errors
    ///
    /// Fails if the watcher has exited.
    pub async fn wait_for_handover(&self) -> Result<(), Error> {
        let (sender, handover) = oneshot::channel();
        // A thread keeps working while the game's handlers block the runtime.
        let thread = std::thread::Builder::new().name("watcher-input".to_owned());
        thread.spawn(|| follow_input(sender)).map_err(Error::failed_to("start a thread"))?;

        node::output::error_line(PREPARED);
        handover.await.map_err(|_| Error::Failed("failed to start: the watcher has exited".to_owned()))
    }

    /// Reports that this process cannot serve the saved scripts, although a new one might.
    pub fn request_restart() {
        node::output::error_line(OUTDATED);
    }

    /// Reports that the cluster serves clients.
    pub fn report_started(&self) {
        // The watcher's next line must follow the addresses.
        node::output::flush();
        node::output::error_line(STARTED);
    }
}

impl FromStr for Watched {
    type Err = serde_json::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        serde_json::from_str(text)
    }
}

#[allow(clippy::disallowed_methods, reason = "the deadline must not depend on a runtime that may hang")]
fn follow_input(handover: oneshot::Sender<()>) {
    let mut lines = io::stdin().lines().map_while(Result::ok);
    if lines.next().is_none_or(|line| line == STOP) || handover.send(()).is_err() {
        return;
    }
    lines.for_each(|_| request_stop());

    request_stop();
    std::thread::sleep(STOP_MAX);
    platform::own::kill();
}
