//! `skirmish` runs the provider; `skirmish dev` runs a whole cluster.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(skirmish::provider).await
}
