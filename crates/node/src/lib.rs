//! The infrastructure that every Linkstead process shares, so that a service is only its core and one event
//! loop.
//!
//! | module | purpose |
//! |---|---|
//! | [`lifecycle`], [`shutdown`] | graceful stop: its stages and their timeouts |
//! | [`config`] | files, includes, profiles, environment and flags in one typed value |
//! | [`startup`] | the checks that a start and `check-config` share |
//! | [`service`] | the inputs and the errors of a service's start |
//! | [`production`] | the further checks of `check-config --production` |
//! | [`telemetry`] | logs and metrics |
//! | [`trace`] | sampled traces, and the ids that log lines carry |
//! | [`output`] | standard output and standard error that never block |
//! | [`ops`] | the HTTP port for probes and operators |
//! | [`watchdog`] | detects a process that hangs |
//! | `lock` | locks whose order is checked |
//! | [`listen`] | bounded listeners for axum and tonic |
//! | [`rate_limiter`] | a rate limit per address or account |
//! | `placement` | the threads on which a service's tasks run |
//! | [`clock`] | the monotonic clock, and the only reader of the wall clock |
//! | [`tls`] | certificate files: validated at start-up and reloaded when they change |
//! | [`tickets`] | ticket key files, and signing tickets for tools and bots |
//! | [`files`] | size-limited reads of settings, certificates and keys |
//! | [`out_file`] | the files that commands make |
//! | [`fetch`], [`jwks`] | requests to identity providers, and their key sets |
//! | [`descriptors`] | the open-file limit |
//! | [`signal`] | SIGTERM, SIGINT and SIGHUP |
//! | [`discovery`] | service discovery: the client of the service manager |
//! | [`admin`] | the operator API, over tonic |
//! | [`stub`] | generated tonic code |

pub mod admin;
pub mod clock;
pub mod config;
pub mod descriptors;
pub mod discovery;
pub mod fetch;
pub mod files;
pub mod jwks;
#[cfg(feature = "jwt")]
#[doc(hidden)]
pub mod jwt;
pub mod lifecycle;
pub mod listen;
#[doc(hidden)]
pub mod lock;
pub mod ops;
pub mod out_file;
pub mod output;
mod placement;
pub mod production;
pub mod rate_limiter;
pub mod service;
pub mod shutdown;
pub mod signal;
pub mod startup;
pub mod stub;
pub mod task;
pub mod telemetry;
#[doc(hidden)]
pub mod ticker;
pub mod tickets;
pub mod tls;
pub mod trace;
pub mod watchdog;

pub use clock::Clock;
pub use discovery::{Directory, Instance, Join, Service, Services};
pub use placement::Placement;
pub use shutdown::{Pass, Shutdown};
