//! How members talk: one connection to each other one, dialled, kept, and proved to be who they say; calls of votes, entries
//! and pieces of snapshots on it. What they say is judged before openraft hears of it.

mod admit;
pub(crate) mod ahead;
mod answer;
mod client;
mod line;
mod receive;
mod serve;
mod view;

pub(crate) use client::Clients;
pub(crate) use line::{Line, Lines};
pub(crate) use receive::Receiver;
pub(crate) use serve::{Server, bind};
pub(crate) use view::View;
