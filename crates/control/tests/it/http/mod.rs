//! Control instances in this process, used over real HTTP, with real agents.

// A failed unwrap is a failed test.
#![allow(clippy::unwrap_used)]

mod approvals;
mod audit;
mod bad_input;
mod calls;
mod chain;
mod client;
mod erasure;
mod failover;
mod faulty_store;
mod fixture;
mod logins;
mod matrix;
mod operators;
mod proxies;
mod tasks;
mod world;
