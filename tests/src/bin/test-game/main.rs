//! The games that tests run as processes, in one program, so that the framework is linked once.
//!
//! The name under which the program is started selects the game, which leaves the command line to that game.
//! `servers::ours::test_game` returns a link with that name.

mod calls;
mod farm;
mod next_build;
mod releases;
mod rewards;
mod turns;
mod zones;

use std::path::PathBuf;

use tests::{desk, sword_shop};

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    let program = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    match &*name {
        "game_calls" => calls::run().await,
        "game_farm" => farm::run().await,
        "game_newer" => linkstead::run(desk::newer::provider).await,
        "game_next_build" => next_build::run().await,
        "game_older" => linkstead::run(desk::older::provider).await,
        "game_releases" => releases::run().await,
        "game_rewards" => rewards::run().await,
        "game_tables" => linkstead::run(|| sword_shop::provider(sword_shop::schema())).await,
        "game_turns" => turns::run().await,
        "game_zones" => zones::run::<false>().await,
        "game_zones_next" => zones::run::<true>().await,
        _ => {
            eprintln!("there is no test game {name:?}; start this program through a link with a game's name");
            std::process::exit(2)
        }
    }
}
