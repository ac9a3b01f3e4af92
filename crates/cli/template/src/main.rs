//! The game's program. `cargo run -- --help` lists its commands.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(my_game::provider).await
}
