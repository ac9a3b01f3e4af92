//! Runs the production instances on a paused clock, with a simulated store, mesh and agents.

mod rules;
mod simulation;
mod store;
mod world;
