//! The library that a game links. It turns the game's modules into a provider, to which gateways route
//! requests.
//!
//! A module is a type with an `impl` block under [`#[module]`](macro@module); each `#[handler]` in it serves
//! one kind of client request. [`provider`] collects the modules, and [`run`] makes them a program. The
//! [`prelude`] has the items that a typical module needs, and the other modules have the rest, by topic.
//!
//! ```no_run
//! use linkstead::prelude::*;
//!
//! #[derive(Clone, PartialEq, prost::Message)]
//! pub struct Post { #[prost(string, tag = "1")] pub text: String }
//! #[derive(Clone, PartialEq, prost::Message)]
//! pub struct Posted { #[prost(string, tag = "1")] pub author: String, #[prost(string, tag = "2")] pub text: String }
//!
//! pub struct Chat;
//!
//! #[module(id = 7, choice = "hash_account", pushes(Posted))]
//! impl Chat {
//!     /// Broadcasts to the clients of every gateway.
//!     #[handler(level = "sheddable")]
//!     async fn post(&self, cx: &Cx, post: Post) -> Result<()> {
//!         cx.broadcast(&Posted { author: cx.account().to_string(), text: post.text });
//!         Ok(())
//!     }
//! }
//!
//! fn provider() -> Builder {
//!     linkstead::provider("chat").module(|_| Ok(Chat))
//! }
//!
//! #[tokio::main]
//! async fn main() -> Result<()> {
//!     linkstead::run(provider).await
//! }
//! ```
//!
//! Requests of one session run sequentially, in the order the client sent them, and the end of the session
//! comes last; `#[handler(parallel)]` allows overlap. Handlers of different sessions run concurrently. A
//! handler that does not wait runs on the I/O thread that received it, so it must not block: no `std::fs`, no
//! `block_in_place`; put long computations into `tokio::task::spawn_blocking`. If a handler panics, its
//! request gets EXCEPTION and no other is affected.

#[cfg(feature = "dev")]
#[doc(inline)]
pub use dev::testing;
// A glob, because the kit enables modules of the engine, such as `data`, without a feature of this package.
#[doc(inline)]
pub use engine::*;
#[doc(inline)]
pub use host::run;
