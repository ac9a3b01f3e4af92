//! The only crate that opens sockets. The code above it uses a [`Network`], which chooses TCP or a simulated
//! network at run time.
//!
//! | module | purpose |
//! |---|---|
//! | [`io`] | the operating system's TCP |
//! | [`machine`] | the network, clocks and random numbers of a real or a simulated machine |
//! | [`custom`] | the seam for a network of a test or a benchmark |
//! | [`in_process`] | ports that only this process can reach |
//! | [`shortcuts`] | inputs that bypass the connection between a gateway and a provider of one process |
//! | [`port`] | reserving a port for a later listener |
//! | [`outbox`] | the send buffer: batches frames, bounded in bytes |
//! | [`inbox`] | the receive buffer, from which frames are decoded in place |
//! | [`tls`] | plaintext or TLS streams, and certificate identities |
//! | [`pem`] | key files in the forms that editors and tools write |
//! | [`preface`] | a provider's choice of linkd worker |
//! | [`admission`] | limits on unauthenticated connections |
//! | [`hello`] | identifying the peer: [`Peer`] |
//! | [`calls`] | in-flight calls, their deadlines and cancellation |
//! | [`link`] | a node connection: hello, inbox, outbox, calls and pings in one |
//! | [`dial`] | reconnection with jittered backoff |
//! | [`proxy`] | the PROXY protocol: the client's address behind a load balancer |
//! | [`ws`] | WebSocket as a byte stream |
//! | `quic` | QUIC and WebTransport as a byte stream, with the feature `quic` |

pub mod admission;
pub mod calls;
pub mod custom;
pub mod dial;
pub mod hello;
pub mod in_process;
pub mod inbox;
pub mod io;
pub mod link;
pub mod machine;
pub mod outbox;
pub mod pem;
pub mod port;
pub mod preface;
pub mod proxy;
#[cfg(feature = "quic")]
pub mod quic;
mod resolve;
pub mod shortcuts;
#[doc(hidden)]
pub mod sites;
pub mod tls;
pub mod ws;

pub use hello::Peer;
pub use io::Tcp;
pub use machine::{InOrder, Network};
pub use outbox::Outbox;
pub use tls::{Secured, Security, ServerTls};
