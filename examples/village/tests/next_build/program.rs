//! The game's sources as a second build, which continues the zones of the first. The browser test rolls it out.

#[path = "../../src/bots.rs"]
mod bots;
#[path = "../../src/gardens.rs"]
pub mod gardens;
#[path = "../../src/map.rs"]
pub mod map;
#[path = "../../src/rules.rs"]
pub mod rules;
#[path = "../../src/web.rs"]
mod web;
#[path = "../../src/world.rs"]
pub mod world;

pub mod messages {
    include!(concat!(env!("OUT_DIR"), "/village.rs"));
}

const BUILD: &str = "next";
const CONTINUES: &[&str] = &[<village::messages::Area as linkstead::arena::Match>::BUILD];

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(world::provider).await
}
