//! `leaderboard` runs the provider.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    leaderboard::provider().run().await
}
