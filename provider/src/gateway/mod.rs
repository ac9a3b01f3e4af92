//! Connections to gateways (linkd): sessions, request queues, pushes, kicks and load reports.

pub(crate) mod auth;
pub(crate) mod backpressure;
pub(crate) mod bind;
pub(crate) mod broadcast;
pub(crate) mod commit_queue;
mod commit_replies;
pub(crate) mod connection;
pub(crate) mod delivery;
pub mod dial_plan;
pub(crate) mod disable;
mod handles;
pub(crate) mod job;
pub(crate) mod kick_sender;
pub mod kick_tracker;
pub(crate) mod link_ref;
pub mod load;
pub(crate) mod moves;
pub(crate) mod online;
pub(crate) mod registry;
pub(crate) mod reply;
pub mod request_queue;
mod request_runner;
pub(crate) mod send;
pub(crate) mod session;
pub(crate) mod session_data;
pub(crate) mod state;
pub(crate) mod window;
