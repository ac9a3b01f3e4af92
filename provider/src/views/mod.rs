//! Live views: read-only transactions that run again when their records change, for the clients that subscribe.
//!
//! | module | purpose |
//! |---|---|
//! | `subscriber` | the client, as the game's code sees it |
//! | `view` | runs the game's code and watches its records |
//! | `feed` | one evaluation for all subscribers of a shared view |
//! | `group` | sends a shared view to the subscribers of one linkd together |
//! | `updates` | sends one subscription's values, with flow control |
//! | `subscription` | the task of one subscription |
//! | `registry` | the subscriptions of one session |

pub(crate) mod feed;
mod group;
pub(crate) mod registry;
pub(crate) mod subscriber;
pub(crate) mod subscription;
mod updates;
pub(crate) mod view;
