//! The game's program.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(race_game::provider).await
}
