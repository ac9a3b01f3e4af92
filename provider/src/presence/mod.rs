//! Cluster-wide sessions: presence, takeover, resume, channels and reliable pushes.
//!
//! | module | purpose |
//! |---|---|
//! | `records` | the stored state |
//! | `machine` | core: the transitions of a session |
//! | `queue` | core: the reliable pushes of a session |
//! | `watch` | core: when a connection counts as lost |
//! | `pacer` | core: how many transitions start in a storm |
//! | `service` | runs transitions in transactions |
//! | `admission` | makes transitions wait for the pacer |
//! | `attach` | logins, resumes and the client's own requests |
//! | `early_attach` | a login's session in the authenticator's transaction |
//! | `duties` | which sessions a provider's departure affects |
//! | `monitor` | ends lost and expired sessions, also those of dead providers |
//! | `delivery` | sends reliable pushes and channel messages to linkds |
//! | `hooks` | the game's hooks |
//! | `handle`, `shortcuts` | the API that games call |

mod admission;
pub(crate) mod attach;
mod delivery;
mod duties;
mod early_attach;
pub(crate) mod handle;
pub(crate) mod hooks;
mod machine;
pub(crate) mod monitor;
mod pacer;
mod queue;
mod records;
pub(crate) mod service;
mod shortcuts;
#[cfg(test)]
mod tests;
mod watch;

pub(crate) use machine::Home;
