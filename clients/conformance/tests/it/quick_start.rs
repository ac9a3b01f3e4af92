//! The code of docs/guides/rust-client.md.

use client::{Client, Options};
use tavern::messages::{Enter, Login, Said, Say};
use tavern::{Rooms, Tavern};

pub async fn chat(gateways: &str) -> Result<String, Box<dyn std::error::Error>> {
    let client = Client::connect(Options::new(gateways, "ann")).await?;
    let pushes = client.pushes();
    client.request(Tavern::LOGIN, Login {}).await?;
    client.request(Rooms::ENTER, Enter { room: "attic".into() }).await?;
    client.request(Rooms::SAY, Say { room: "attic".into(), text: "hello".into() }).await?;
    while let Some(push) = pushes.next().await {
        if let Some(said) = push.decode::<Said>().transpose()? {
            client.close().await;
            return Ok(format!("{}: {}", said.from, said.text));
        }
    }
    Err("the connection has ended".into())
}
