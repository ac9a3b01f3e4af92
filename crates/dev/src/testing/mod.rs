//! A whole cluster inside a test: service manager, global cache, gateway and providers, on free ports and with
//! records in memory. Needs the feature `dev`.
//!
//! ```
//! use linkstead::prelude::*;
//! use linkstead::testing::{self, Cluster};
//!
//! #[derive(Clone, PartialEq, prost::Message, Record)]
//! #[record(table = "score", id = 1, key = String, durability = "sync")]
//! pub struct Score { #[prost(uint64, tag = "1")] pub points: u64 }
//! #[derive(Clone, PartialEq, prost::Message)]
//! pub struct Scored { #[prost(uint64, tag = "1")] pub total: u64 }
//!
//! pub struct Arcade(Table<String, Score>);
//!
//! #[module(id = 1, pushes(Scored))]
//! impl Arcade {
//!     #[handler]
//!     async fn win(&self, tx: &mut Tx, won: Score) -> Result<()> {
//!         let account = tx.account().to_string();
//!         let score = self.0.get_or_default(tx, &account)?;
//!         score.points += won.points;
//!         let total = score.points;
//!         tx.push(&Scored { total });
//!         Ok(())
//!     }
//! }
//!
//! fn provider() -> Builder {
//!     linkstead::provider("arcade").module(|setup| Ok(Arcade(setup.table()?)))
//! }
//!
//! #[tokio::main] // In a test: #[tokio::test]
//! async fn main() -> testing::Result {
//!     let mut cluster = Cluster::start(provider).await?;
//!     let ann = cluster.player("ann").await?;
//!     ann.request(Arcade::WIN, Score { points: 7 }).await?;
//!     assert_eq!(ann.expect_push::<Scored>().await?.total, 7);
//!
//!     cluster.kill_provider(0).await?;
//!     cluster.restart_provider(0).await?;
//!     assert_eq!(cluster.record::<Score>("ann").await?, Some(Score { points: 7 }));
//!     Ok(())
//! }
//! ```
//!
//! Each wait of this module fails after [`PATIENCE`]. The cluster runs on threads of its own, so a test may use
//! any runtime, but not paused time; [`Cluster::advance`] moves the game's clock instead.
//!
//! In a test that is marked [`#[simulated]`](macro@simulated), the cluster runs on the test's thread, and all waits
//! take virtual time. See also [`SimulatedCluster`].

mod addresses;
mod builder;
mod cluster;
pub(crate) mod command;
mod drain;
mod faults;
mod functions;
mod guests;
mod matches;
mod player;
mod search;
mod simulated;
mod trial;
mod views;

use std::fmt;
use std::time::Duration;

use crate::faults::network;
pub use crate::simulation::{Simulation, StorageFault};
pub use arena::MatchTester;
pub use builder::ClusterBuilder;
pub use cluster::Cluster;
pub use player::Player;
pub use redirect_macros::simulated;
pub use simulated::SimulatedCluster;
#[doc(hidden)]
pub use simulated::simulate;
pub use views::{expect_ended, expect_value};

/// How long a test waits for something that should happen.
pub const PATIENCE: Duration = Duration::from_secs(10);
/// The interval at which [`eventually`] checks its condition.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The result of a test. `?` converts any error.
pub type Result<T = (), E = Failure> = std::result::Result<T, E>;

/// The error that fails a test. It prints as its message.
pub struct Failure(String);

impl Failure {
    /// Creates a failure with this message.
    pub fn new(message: impl fmt::Display) -> Self {
        Self(message.to_string())
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::new(error)
    }
}

impl From<Failure> for engine::Error {
    fn from(failure: Failure) -> Self {
        failure.0.into()
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Same as `Display`, because the test harness prints an error with `Debug`.
impl fmt::Debug for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Waits until `condition` holds, for effects that follow a reply, such as an outbox entry's.
///
/// # Errors
///
/// Returns the condition's error, or fails with `description` after [`PATIENCE`].
pub async fn eventually(description: &str, mut condition: impl AsyncFnMut() -> Result<bool>) -> Result {
    let holds = async {
        while !condition().await? {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    let late = |_| Failure(format!("timed out after {PATIENCE:?} waiting until {description}"));
    tokio::time::timeout(PATIENCE, holds).await.map_err(late)?
}
