//! Spawns tasks that are not on a request's path. tokio compiles about a hundred functions for each type of future,
//! and boxed futures with the same output share them.

use std::pin::Pin;

use tokio::task::JoinHandle;

use crate::{Placement, watchdog};

/// A boxed future. A function that returns one is compiled once, whereas an `async fn` is compiled in the crates that
/// await it.
pub type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Erases the type of a future.
pub fn boxed<'a, T>(future: impl Future<Output = T> + Send + 'a) -> Boxed<'a, T> {
    Box::pin(future)
}

/// Like [`boxed`], for a future that is not `Send`.
pub fn boxed_local<'a, T>(future: impl Future<Output = T> + 'a) -> Pin<Box<dyn Future<Output = T> + 'a>> {
    Box::pin(future)
}

/// Like [`tokio::spawn`].
pub fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(boxed(future))
}

/// Spawns a loop without which the process cannot serve. See [`watchdog::essential`].
pub fn spawn_essential<T: Send + 'static>(
    name: &'static str,
    future: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    spawn(watchdog::essential(name, boxed(future)))
}

/// Like [`tokio::task::spawn_local`].
pub fn spawn_local<T: 'static>(future: impl Future<Output = T> + 'static) -> JoinHandle<T> {
    tokio::task::spawn_local(boxed_local(future))
}

/// Like [`tokio::task::spawn_blocking`], but without a thread on a simulated machine.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    match Placement::current() {
        Placement::Threads => tokio::task::spawn_blocking(work),
        Placement::Here => spawn(async { work() }),
    }
}
