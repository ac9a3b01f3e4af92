//! Whole-system tests: the simulators, the model checker, and clusters in one process or in network namespaces.

mod calls;
mod data;
mod lost_leader;
mod model;
mod nets;
mod records;
mod shells;
mod sim;
mod simulate;
