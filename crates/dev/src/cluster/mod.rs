//! The providers of a cluster in one process. `dev`, [`testing`](crate::testing) and simulations start and hold them
//! in the same way.
//!
//! | module | purpose |
//! |---|---|
//! | `config` | the configuration of a game in such a cluster |
//! | `topology` | starts a provider beside the services |
//! | `provider` | a provider that has started |
//! | `provider_thread` | the thread of a provider that can be killed |
//! | `running` | the cluster of `dev` |
//! | `crash_route` | the crashes of `dev --crashable` |

pub(crate) mod config;
mod crash_route;
mod provider;
mod provider_thread;
mod running;
mod topology;

pub use config::ClusterConfig;
pub(crate) use provider::Provider;
pub(crate) use running::Cluster;
pub use topology::ProviderPlan;
pub(crate) use topology::{Placement, Topology};
