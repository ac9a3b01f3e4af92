//! The fair game as a process, and the logins of its players.

use std::process::Command;

use anyhow::Result;
use client::{Client, Credential, Options};

use crate::live::Game;
use crate::{TIMEOUT, retry};

/// The login name of the only player with a password.
pub const EMAIL: &str = "Zoë@example.com";

/// Starts the game at this time of 1 January 2030.
pub fn start(time: &str, storage: &[String]) -> Result<Game> {
    let mut arguments = vec![
        "--set=game.kit.erasure_grace=1h",
        // The tests poll.
        "--set=game.kit.rates.requests_per_minute=100000",
        "--set=game.kit.rates.rankings_per_minute=100000",
    ];
    arguments.extend(storage.iter().map(String::as_str));
    Game::launch(program()?, time, &arguments)
}

pub fn program() -> Result<Command> {
    servers::ours::program("fair-game").map(Command::new)
}

pub fn password(method: &str, email: &str) -> Credential {
    Credential::new(method).with_name(email).with_secret("ein süßes Paßwort")
}

/// Returns a credential of the game's verifier, which creates an account for an unknown user.
pub fn badge(user: &str) -> Credential {
    Credential::new("badge").with_secret(user)
}

pub async fn log_in(game: &Game, credential: Credential) -> Result<Client> {
    let options =
        Options { deadline: TIMEOUT, ..Options::credential(&game.addr, credential).without_reconnect() };
    retry(async || Ok(Client::connect(options.clone()).await?)).await
}
