//! The first code block of docs/guides/rust-client.md.

use client::{Client, FileStorage, Options};

pub async fn log_in(gateways: &str, file: &str) -> Result<Client, client::Error> {
    let options = Options::guest(gateways).storage(FileStorage::new(file));
    let client = Client::connect(options).await?;
    println!("logged in as {}", client.account());
    Ok(client)
}
