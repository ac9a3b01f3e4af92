//! Tests of hosts over one in-memory storage, without gateways.

mod allocation;
mod attendance;
mod crashes;
mod data;
mod determinism;
mod dormancy;
mod downtime;
mod duel;
mod event_driven;
mod game;
mod health;
mod inputs;
mod load;
mod manual;
mod matchmaking;
mod packets;
mod recovery;
mod rewind;
mod slots;
mod successors;
mod traces;
mod unreachable;
mod upgrades;
mod without_records;
mod world;
mod zones;
