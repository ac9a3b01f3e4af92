//! A whole cluster in one process. A game's `dev` subcommand, `linkstead up` and [`testing`](crate::testing)
//! share it.
//!
//! | module | purpose |
//! |---|---|
//! | `provider` | one provider's settings and its start |
//! | `provider_thread` | a provider on one thread, which can be killed |
//! | `crashable` | the providers that `up` and `dev --crashable` crash on request |
//! | `running` | the services and their providers |
//! | `foreground` | runs a cluster until a signal, or until its bots have ended |
//! | `config` | the configuration of a game in such a cluster |

pub(crate) mod config;
mod crashable;
mod foreground;
pub(crate) mod provider;
pub(crate) mod provider_thread;
mod running;

pub use config::ClusterConfig;
pub use crashable::CrashableProviders;
pub use foreground::run_in_foreground;
pub use provider::ProviderPlan;
pub use running::Cluster;
