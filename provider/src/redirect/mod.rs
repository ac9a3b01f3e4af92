//! Calls between providers: the request goes to where the data is. A method of a module runs at the owner of a hash, at the
//! owner of each group, or at one provider by its number; it means the same wherever that is.
//!
//! | module | is |
//! |---|---|
//! | [`method`] | what a module's methods are to others, as `#[module]` lists them |
//! | [`calls`] | what games call them by, in a transaction or outside of one |
//! | [`ask`] | one call, from its caller's side: found, sent, and sent again where that is safe |
//! | [`tries`] | the core of that: when it is sent again, and to whom |
//! | [`all`] | one call of each group |
//! | [`members`] | who offers a module, and who of them owns what |
//! | [`numbers`] | what calls are numbered by |
//! | [`desk`] | the core: calls that are here |
//! | [`office`] | what runs them |
//! | [`pooled`] | calls that wait or take long |
//! | [`outcome`] | what comes of a call, as it travels |
//! | [`intake`] | calls as they come from other nodes |
//! | [`owners`] | a group's calls run at one provider only |
//! | [`run`] | arguments and results, and how a transaction is run for another node |

mod admission;
mod all;
mod ask;
mod calls;
pub(crate) mod desk;
#[cfg(feature = "cluster")]
mod intake;
mod members;
pub(crate) mod method;
mod numbers;
mod office;
mod outcome;
mod owners;
mod pooled;
pub(crate) mod run;
mod state;
pub(crate) mod tries;

pub use all::Answers;
pub use ask::Answer;
pub(crate) use ask::Request;
pub use calls::{Caller, Calls};
pub(crate) use calls::{Queued, sealed};
#[cfg(feature = "cluster")]
pub(crate) use intake::{Desks, Intake};
pub use members::{Members, Offer};
pub(crate) use method::MethodTable;
pub use method::{Argument, GROUPS, TIMEOUT, server};
pub use numbers::{CALLS_KEPT, Number, Numbers};
#[cfg(feature = "cluster")]
pub(crate) use office::Web;
pub use owners::Place;
pub(crate) use owners::{Owner, Owners};
pub(crate) use state::Redirects;
