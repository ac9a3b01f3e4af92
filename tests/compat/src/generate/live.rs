//! Writes the fixtures of a game that was killed in play, and of the control store that it used.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use client::arena::MatchClient;
use control_store::{DatabaseSettings, Row, Store, Write};
use prost::Message;
use race_game::club::{Bonus, Club, Note};
use serde_json::{Value, json};
use servers::program::run;
use servers::{Kind, Redis, Server};
use wire::session::message::Resume;

use super::dump;
use crate::live::{Game, Phone, database_flags, secret};
use crate::retry;

pub(super) async fn all(output: &Path) -> Result<()> {
    for backend in ["sled", "redb"] {
        let dir = format!("--data-dir={}/live-{backend}", output.display());
        play(&[&dir, &format!("--set=provider.records.backend={backend}")]).await?;
    }
    let scratch = tempfile::tempdir()?;
    let embedded = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/control/tests/it/http/store-v1.tar.gz");
    run(Command::new("tar").args(["-xzf", embedded, "-C"]).arg(scratch.path()))?;
    let rows = Store::embedded(&scratch.path().join("control")).await?.scan_all("").await?;

    for (kind, name) in [(Kind::Postgres, "postgres"), (Kind::Mariadb, "mariadb")] {
        let server = Server::start(kind)?;
        let url = server.create("game")?;
        play(&database_flags(kind, &url).each_ref().map(String::as_str)).await?;
        dump(kind, &url, &output.join(format!("live-{name}.sql")))?;
        let url = server.create("control")?;
        copy(&rows, &Store::database(&DatabaseSettings::new(&url)).await?).await?;
        dump(kind, &url, &output.join(format!("control-{name}.sql")))?;
    }
    let redis = Redis::start(&[])?;
    copy(&rows, &Store::redis(&DatabaseSettings::new(&redis.url()), "control:").await?).await?;
    run(Command::new("redis-cli").args(["-u", &redis.url(), "--rdb"]).arg(output.join("control-redis.rdb")))?;
    Ok(())
}

async fn copy(rows: &[Row<Value>], to: &Store) -> Result<()> {
    for row in rows.iter().filter(|row| row.key != "format") {
        ensure!(to.commit(Write::put(&row.key, 0, &row.value)).await?, "{} exists", row.key);
    }
    Ok(())
}

async fn play(arguments: &[&str]) -> Result<()> {
    let mut game = Game::start("00:10", arguments)?;
    let (_first, login) = Phone::connect(&game, "玩家", None).await?;
    let resume =
        Resume { session: login.session, secrets: vec![login.secret], next_secret: secret(7), received: 0 };
    let (mut phone, _) = Phone::connect(&game, "玩家", Some(resume)).await?;
    phone.call(Club::PLAY.type_id, &7u64.encode_to_vec()).await?;

    let ann = game.player("ann").await?;
    let bob = game.player("bob").await?;
    ann.request(Club::WRITE, Note { to: "玩家".into(), text: "good luck".into() }).await?;
    bob.request(Club::BONUS, Bonus { request: 1 }).await?;
    bob.request(Club::TRAIN, ()).await?;
    ban(&game.word_after("set-up:")?, "race", ["cheat", "spammer"]).await?;

    ann.request(Club::ENTER, ()).await?;
    bob.request(Club::ENTER, ()).await?;
    let race = MatchClient::join_current(&ann, 20).await?;
    ensure!(race.input::<u32>(&40u32).await?.outcome == Ok(40));
    ensure!(race.input::<u32>(&20u32).await?.outcome == Ok(60));
    // Before the clients close, which would end their sessions.
    drop(game);
    Ok(())
}

/// Bans two accounts through the control plane: the first for good, and the second for a day.
pub(super) async fn ban(setup_link: &str, game: &str, accounts: [&str; 2]) -> Result<()> {
    let (console, token) = setup_link.split_once("/#setup=").context("the link has no token")?;
    let cookies = tempfile::NamedTempFile::new()?;
    let post = |path: &str, csrf: &str, body: Value| -> Result<Value> {
        let mut curl = Command::new("curl");
        curl.args([
            "-sS",
            "--fail-with-body",
            "--json",
            &body.to_string(),
            "-H",
            &format!("X-CSRF-Token: {csrf}"),
        ]);
        curl.arg("-b").arg(cookies.path()).arg("-c").arg(cookies.path());
        Ok(serde_json::from_str(&run(curl.arg(format!("{console}/api/v1{path}")))?)?)
    };
    let admin =
        post("/setup", "", json!({ "token": token, "name": "root", "password": "correct horse battery" }))?;
    let csrf = admin["csrf"].as_str().context("the set-up returned no session")?;
    let invoke = format!("/scopes/{game}/linkstead/functions/player.ban/invoke");
    for (account, seconds) in accounts.into_iter().zip([None, Some(86_400)]) {
        let body =
            json!({ "arguments": { "account": account, "reason": "unfair play", "seconds": seconds } });
        retry(async || post(&invoke, csrf, body.clone())).await?;
    }
    Ok(())
}
