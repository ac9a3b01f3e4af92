//! PostgreSQL, and what speaks its protocol.
//!
//! | module | is |
//! |---|---|
//! | [`connect`] | to a server that takes writes, with our tables |
//! | [`session`] | what is asked of it |
//! | [`apply`] | a batch, as one transaction |
//! | [`trouble`] | what its errors mean |

mod apply;
mod connect;
mod session;
mod trouble;

pub(super) use connect::Postgres;
