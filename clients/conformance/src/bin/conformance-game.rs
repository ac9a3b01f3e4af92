//! The suite's game as a program. Its `types` subcommand generates the code that a driver uses.

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(conformance::game::with_data).await
}
