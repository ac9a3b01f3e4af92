//! Peer authentication at each port, and certificate rotation under load.

mod handshakes;
pub mod matrix;
mod rotation;
pub mod world;
