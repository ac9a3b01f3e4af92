//! The driver for PostgreSQL and compatible servers.
//!
//! | module | purpose |
//! |---|---|
//! | [`connect`] | connecting and creating tables |
//! | [`session`] | queries |
//! | [`apply`] | applying a batch as one transaction |
//! | [`errors`] | error classification |

mod apply;
mod connect;
mod errors;
mod session;

pub(super) use connect::Postgres;
