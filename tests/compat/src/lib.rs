//! The fixture generator, and the record types and service handles that it shares with the compatibility
//! tests. See `README.md` for the contents of the fixtures.

pub mod cache;
pub mod fair;
pub mod generate;
pub mod live;
pub mod manager;
pub mod records;

use std::path::Path;
use std::time::Duration;

use anyhow::Result;
use node::config::RaftConfig;
use servers::Poll;

/// The cluster name stored in the fixtures.
pub const CLUSTER: &str = "compat";
/// The limit of every wait. It is long enough for a busy machine; a passing test never reaches it.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// Repeats `attempt` until it succeeds.
///
/// # Errors
/// Returns the last error if no attempt succeeds within [`TIMEOUT`].
pub async fn retry<T>(attempt: impl AsyncFnMut() -> Result<T>) -> Result<T> {
    Poll::every_ms(10).within(TIMEOUT).try_until("an attempt succeeds", attempt).await
}

/// Configures a Raft group of one member. The log stores the member's address, but a single member never
/// dials it, so the fixture can be reopened on any port.
fn single_member(node: &str, data_dir: &Path) -> Result<RaftConfig> {
    let addr = net::port::reserve()?;
    Ok(RaftConfig {
        listen: Some(addr),
        data_dir: data_dir.to_owned(),
        members: vec![format!("{node}={addr}")],
    })
}
