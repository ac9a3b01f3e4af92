//! A game that was killed in play: its sessions, timers, bans and running match.

use anyhow::{Result, ensure};
use client::arena::MatchClient;
use client::{Client, Options};
use linkstead_compat_tests::live::{Game, Phone, database_flags, secret};
use linkstead_compat_tests::retry;
use prost::Message;
use race_game::club::{Bonus, Club, Note};
use servers::Kind;
use wire::Push;
use wire::session::message::{Reliable, Resume};

use crate::Fixture;

#[tokio::test]
async fn game_of_8e0f179_passes_its_own_test() {
    assert_eq!(race_game::play::earn_coins().await.unwrap(), 1_113);
}

#[tokio::test]
async fn v1_game_continues_on_sled_and_redb() -> Result<()> {
    for backend in ["sled", "redb"] {
        let fixture = Fixture::unpack("v1", &format!("live-{backend}"))?;
        let dir = format!("--data-dir={}", fixture.path.display());
        check([dir, format!("--set=provider.records.backend={backend}")]).await?;
    }
    Ok(())
}

#[tokio::test]
async fn v1_game_continues_on_postgres_and_mariadb() -> Result<()> {
    for (kind, name) in [(Kind::Postgres, "live-postgres.sql"), (Kind::Mariadb, "live-mariadb.sql")] {
        let (_server, url) = Fixture::unpack("v1", name)?.restore(kind)?;
        check(database_flags(kind, &url)).await?;
    }
    Ok(())
}

async fn check(storage: [String; 2]) -> Result<()> {
    let game = Game::start("02:10", &[&storage[0], &storage[1]])?;
    let ann = game.player("ann").await?;
    assert_eq!(ann.request(Club::FIND, 7).await?, "玩家 on phone in fans/玩家");
    assert_eq!(ann.request(Club::FANS, "fans/玩家".to_owned()).await?, 1);
    let resume = Resume { session: 1, secrets: vec![secret(7)], next_secret: secret(8), received: 0 };
    let (mut phone, login) = Phone::connect(&game, "玩家", Some(resume)).await?;
    assert!(login.resumed);
    let push = Reliable::decode(&*phone.receive(Reliable::TYPE_ID).await?)?;
    assert_eq!((push.number, Note::decode(push.body)?.text.as_str()), (1, "good luck"));

    for (account, notice) in [("cheat", "banned: unfair play"), ("spammer", "banned until 2030-01-02T00:1")] {
        let refusal = format!(
            "{:?}",
            Client::connect(Options::new(&game.addr, account).without_reconnect()).await.map(drop)
        );
        assert!(refusal.contains(notice), "{refusal}");
    }

    let race = retry(async || Ok(MatchClient::join_current(&ann, 20).await?)).await?;
    assert_eq!(race.input::<u32>(&40u32).await?.outcome, Ok(100));
    // A repeated request gets its stored reply.
    assert_eq!(game.player("bob").await?.request(Club::BONUS, Bonus { request: 1 }).await?, 100);
    for (account, expected) in [("ann", 10), ("bob", 103), ("hourly", 2), ("daily", 1)] {
        retry(async || {
            let coins = ann.request(Club::COINS, account.to_owned()).await?;
            ensure!(coins == expected, "{account} has {coins} coins");
            Ok(())
        })
        .await?;
    }
    Ok(())
}
