//! Keeps a provider from serving until it has loaded the versions that were published without its vote.

use std::sync::Arc;
use std::time::Duration;

use node::lock::Mutex;
use tokio_util::task::AbortOnDropHandle;

use super::standing::{Listed, Peer, Verdict};
use crate::runtime::building::parts::Parts;

const RETRY_DELAY: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(super) struct CatchUp {
    /// Why it has not caught up yet.
    backlog: Arc<Mutex<Option<String>>>,
    task: Option<AbortOnDropHandle<()>>,
}

impl CatchUp {
    /// Adds the backlog to the verdict. As with other obstacles, it counts only beside a healthy provider.
    pub fn step(&mut self, parts: &Arc<Parts>, peer: Peer, verdict: &mut Verdict) {
        if verdict.listed == Some(Listed::Sick) {
            self.task = None;
            self.backlog = Arc::new(Mutex::new(Some("it is loading the current data".to_owned())));
            return;
        }

        let Some(backlog) = self.backlog.lock().clone() else { return };
        if self.task.is_none() {
            self.task =
                Some(AbortOnDropHandle::new(node::task::spawn(run(parts.clone(), self.backlog.clone()))));
        }
        if peer == Peer::Healthy {
            verdict.obstacle.get_or_insert(backlog);
            verdict.listed.get_or_insert(Listed::Waiting);
        }
    }
}

async fn run(parts: Arc<Parts>, backlog: Arc<Mutex<Option<String>>>) {
    while let Some(cause) = load(&parts).await {
        *backlog.lock() = Some(cause);
        tokio::time::sleep(RETRY_DELAY).await;
    }
    *backlog.lock() = None;
}

/// Returns why a current version is not loaded.
#[cfg(feature = "data")]
async fn load(parts: &Parts) -> Option<String> {
    for subject in parts.data.get()?.all() {
        if let Err(error) = subject.version(None).await {
            return Some(format!("it lacks the data that was published without it: {error}"));
        }
    }
    None
}

#[cfg(not(feature = "data"))]
fn load(_: &Parts) -> std::future::Ready<Option<String>> {
    std::future::ready(None)
}
