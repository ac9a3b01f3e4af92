//! The driver for MariaDB, MySQL and compatible servers.
//!
//! | module | purpose |
//! |---|---|
//! | `options` | the URL's parameters |
//! | `connect` | connecting and creating tables |
//! | `session` | queries |
//! | `apply` | applying a batch as one transaction |
//! | `rows` | multi-row statements |
//! | `errors` | error classification |

mod apply;
mod conditional;
mod connect;
mod errors;
mod options;
mod rows;
mod session;

pub(super) use connect::Mysql;
pub(super) use options::Options;
