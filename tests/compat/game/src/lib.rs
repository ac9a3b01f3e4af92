//! A small game written against commit 851df33, under the package names of that commit.
//!
//! The crate is compiled and never run. It stands for the games that users have already written, so a
//! compile error here is a breaking change: fix the framework, and do not edit these sources.

#![allow(deprecated)]

pub mod bots;
pub mod cluster;
pub mod guilds;
pub mod lobby;
pub mod messages;
pub mod storage;

use linkstead::{Account, AuthRequest, Authenticator, Builder, Error, Result, code};

struct GuestLogin;

impl Authenticator for GuestLogin {
    async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
        let AuthRequest { account, token: _, app_version: _, client_addr } = request;
        account.ok_or_else(|| Error::framework(&code::BUSY, format!("{client_addr} sent no account")))
    }
}

/// Returns the game's provider.
pub fn provider() -> Builder {
    linkstead::provider("old-api-game")
        .authenticator(GuestLogin)
        .module(lobby::Lobby::open)
        .module(guilds::Guilds::open)
}

/// Runs the provider with the process's command line.
pub async fn run() -> Result<()> {
    provider().run().await
}

/// Returns whether an operation failed because a disk is full.
pub fn is_disk_full(error: &Error) -> bool {
    match error {
        Error::Framework { code, text: _ } => **code == code::NO_ROOM,
        Error::Game { code: _, text: _ } | Error::Start(_) => false,
    }
}
