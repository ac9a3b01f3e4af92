//! The JavaScript client, embedded for Rust servers. A published crate cannot include files from outside its
//! own directory, so servers get the file through this one.

/// The text of `linkstead.js`.
pub const SOURCE: &str = include_str!("linkstead.js");

/// The text of `match.js`, the client of authoritative matches. It imports `./linkstead.js`.
pub const MATCH_SOURCE: &str = include_str!("match.js");
