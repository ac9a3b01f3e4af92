//! The skirmish's tests: its rules without a cluster, and the whole game in a test cluster.

#![allow(clippy::unwrap_used)]

mod cluster;
mod rules;
mod simulate;
