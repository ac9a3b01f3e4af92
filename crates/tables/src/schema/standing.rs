//! Whether a table may be used yet: nothing is done with its records before it is registered.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::watch;

use crate::error::Error;
use crate::tx::Tx;

/// See the module.
#[derive(Debug)]
pub(crate) struct Standing {
    /// What every access looks at.
    open: AtomicBool,
    /// `None`: it is not known yet.
    judged: watch::Sender<Option<Result<(), Error>>>,
}

impl Standing {
    /// It may be used at once: no storage has it, or nobody asks one.
    pub fn open() -> Arc<Self> {
        Arc::new(Self { open: AtomicBool::new(true), judged: watch::channel(Some(Ok(()))).0 })
    }

    /// It is to be registered first.
    pub fn pending() -> Arc<Self> {
        Arc::new(Self { open: AtomicBool::new(false), judged: watch::channel(None).0 })
    }

    pub fn is_open(&self) -> bool {
        self.open.load(Ordering::Acquire)
    }

    /// What became of it.
    pub fn tell(&self, judged: Result<(), Error>) {
        self.open.store(judged.is_ok(), Ordering::Release);
        self.judged.send_replace(Some(judged));
    }

    /// Waits until that is known.
    pub async fn wait(&self) -> Result<(), Error> {
        let mut judged = self.judged.subscribe();
        let known = judged.wait_for(Option::is_some).await.map(|known| known.clone());
        // The other end is here.
        known.ok().flatten().unwrap_or(Err(Error::Stopping))
    }

    /// Who comes before it is open waits, or is refused.
    pub fn hold(self: &Arc<Self>, tx: &mut Tx) -> Error {
        if let Some(Err(error)) = &*self.judged.borrow() {
            return tx.refuse(error.clone());
        }
        let standing = self.clone();
        tx.wait_for(Box::pin(async move { standing.wait().await }))
    }
}
