//! `bazaar` runs the provider; `bazaar dev` runs a whole cluster.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(bazaar::provider).await
}
