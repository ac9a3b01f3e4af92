//! An example of a persistent world: a square, a field with berries, and a house and a garden for each player.

pub mod bots;
pub mod gardens;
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
const BUILD: &str = "3";
/// All earlier builds, because a house may sleep through any number of releases.
const CONTINUES: &[&str] = &["1", "2"];
