//! An example of a persistent world: a square, a field with berries, and a house for each player.

mod bots;
pub mod map;
pub mod rules;
mod web;
pub mod world;

pub use world::provider;

/// The messages of `proto/village.proto`.
pub mod messages {
    include!(concat!(env!("OUT_DIR"), "/village.rs"));
}

/// Change it with the rules or the maps.
const BUILD: &str = "2";
/// All earlier builds, because a house may sleep through any number of releases.
const CONTINUES: &[&str] = &["1"];
