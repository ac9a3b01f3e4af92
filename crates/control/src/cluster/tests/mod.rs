//! Runs the production instances on a paused clock, with a simulated store, mesh and agents.

mod health;
mod rules;
mod simulation;
mod store;
mod world;

/// Lets simulated time pass.
async fn advance(duration: std::time::Duration) {
    // Sleep: the clock of these tests is paused.
    tokio::time::sleep(duration).await;
}
