//! Calls between providers (redirect): a request goes to where its data is. A method runs on the owner of a
//! hash, on the owner of each group, or on one provider by server id, with the same semantics whether that is
//! local or remote.
//!
//! | module | purpose |
//! |---|---|
//! | `method` | the table of methods |
//! | `calls` | the API that games call |
//! | `outgoing` | the caller's side of one call |
//! | `retry` | core: when a call is retried, and where |
//! | `all` | a call to every group |
//! | `members` | a module's providers and the groups they own |
//! | `numbers` | sequence numbers of calls |
//! | `intake` | receives calls from other nodes |
//! | `admission` | checks that a call belongs here |
//! | `scheduler` | core: orders and deduplicates incoming calls |
//! | `executor` | runs them |
//! | `pooled` | calls that continue on the pool |
//! | `outcome` | encoded results and errors |
//! | `owners` | mutual exclusion per group |
//! | `codec` | encoding of arguments and results |
//! | `state` | the handle that these share |

mod admission;
mod all;
mod calls;
pub(crate) mod codec;
mod executor;
#[cfg(feature = "cluster")]
mod intake;
mod members;
pub(crate) mod method;
mod numbers;
mod outcome;
mod outgoing;
mod owners;
mod pooled;
pub(crate) mod retry;
pub(crate) mod scheduler;
mod state;

pub use all::Answers;
pub use calls::{Caller, Calls};
pub(crate) use calls::{Queued, sealed};
#[cfg(feature = "cluster")]
pub(crate) use executor::PeerLinks;
#[cfg(feature = "cluster")]
pub(crate) use intake::{CallReader, CallReaderFactory};
pub use members::{Members, Offer};
pub(crate) use method::MethodTable;
pub use method::{Argument, GROUPS, TIMEOUT, server};
pub use numbers::{CALLS_KEPT, Number, Numbers};
pub use outgoing::Answer;
pub(crate) use outgoing::Request;
pub use owners::GroupId;
pub(crate) use owners::{Owner, Owners};
pub(crate) use state::Redirects;
