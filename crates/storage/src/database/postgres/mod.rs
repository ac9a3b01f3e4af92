//! The driver for PostgreSQL and compatible servers.
//!
//! | module | purpose |
//! |---|---|
//! | `options` | the URL's parameters and the session settings |
//! | `verifier` | certificate verification |
//! | `connect` | connecting and creating tables |
//! | `session` | queries |
//! | `apply` | applying a batch as one transaction |
//! | `errors` | error classification |

mod apply;
mod clusters;
mod conditional;
mod connect;
mod errors;
mod options;
mod session;
mod verifier;

pub(super) use connect::Postgres;
pub(super) use options::Options;
