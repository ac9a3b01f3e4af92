//! MariaDB and MySQL, and what speaks their protocol.
//!
//! | module | is |
//! |---|---|
//! | [`connect`] | to a server that takes writes, with our tables |
//! | [`session`] | what is asked of it |
//! | [`apply`] | a batch, as one transaction |
//! | [`rows`] | many values in one statement |
//! | [`trouble`] | what its errors mean |

mod apply;
mod connect;
mod rows;
mod session;
mod trouble;

pub(super) use connect::Mysql;
