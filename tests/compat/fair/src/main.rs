//! The game's program. With `FAIR_FIRST_VERSION` in its environment, it runs the game's first version.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    let is_first = std::env::var_os("FAIR_FIRST_VERSION").is_some();
    linkstead::run(if is_first { fair_game::first::provider } else { fair_game::provider }).await
}
