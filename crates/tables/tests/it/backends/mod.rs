//! Backend contract tests, and behaviour when servers die, stall, fill up or are partitioned.

mod claim;
mod commit_log;
mod conditional;
mod connect;
mod contract;
mod erasure;
mod faults;
mod game;
mod local;
mod mongodb;
mod outage;
mod portability;
mod scenarios;
mod servers;
mod standby;
mod tls;
mod transfer;
mod world;
