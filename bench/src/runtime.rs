//! A runtime for clients that must not share their threads with the rest of a benchmark.

use anyhow::Result;
use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

/// Dropping it ends the runtime, also from within another one.
pub struct Background {
    pub handle: Handle,
    _alive: oneshot::Sender<()>,
}

impl Background {
    pub fn start(threads: usize) -> Result<Self> {
        let mut builder =
            if threads == 1 { Builder::new_current_thread() } else { Builder::new_multi_thread() };
        let runtime = builder.worker_threads(threads).enable_all().build()?;
        let (handle, (alive, dropped)) = (runtime.handle().clone(), oneshot::channel());
        std::thread::Builder::new().spawn(move || runtime.block_on(dropped))?;
        Ok(Self { handle, _alive: alive })
    }
}
