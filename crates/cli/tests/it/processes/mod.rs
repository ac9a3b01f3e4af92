//! The deployment of `examples/configs` as processes: in every order of starting, with kills under load, to the end.

mod availability;
mod backup;
mod bazaar;
mod configs;
mod database;
mod deployment;
mod discovery;
mod global_cache;
mod hosting;
mod late_messages;
mod market;
mod matches;
mod order;
mod players;
mod preflight;
mod raft_readiness;
mod reload;
mod restarts;
mod restores;
mod rollout;
mod sessions;
mod signals;
mod stop;
mod world;
