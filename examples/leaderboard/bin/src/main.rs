//! `leaderboard` runs the provider; `leaderboard dev` runs a whole cluster.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(leaderboard::provider).await
}
