//! Tests of hosts over one in-memory storage, without gateways.

mod allocation;
mod crashes;
mod determinism;
mod game;
mod health;
mod inputs;
mod load;
mod manual;
mod recovery;
mod successors;
mod traces;
mod unreachable;
mod world;
