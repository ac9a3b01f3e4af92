//! The MongoDB driver, for replica sets and sharded clusters. `docs/design/mongodb.md` gives the reasons.
//!
//! | module | purpose |
//! |---|---|
//! | `options` | the URL and its parameters |
//! | `connect` | the client, and the check of the server |
//! | `setup` | creating and sharding the collections |
//! | `documents` | the stored form of records and fences |
//! | `commands` | reads and writes with their concerns and timeouts |
//! | `transaction` | batches and conditional writes |
//! | `stalled` | aborting the transactions of frozen and dead processes |
//! | `writers` | fences and commit numbers |
//! | `session` | the remaining operations |
//! | `errors` | classifying errors |

mod commands;
mod connect;
mod documents;
mod errors;
mod options;
mod session;
mod setup;
mod stalled;
mod transaction;
mod writers;

pub(super) use connect::Mongodb;
pub(super) use options::Options;
