//! The migrations of names and bans that release 0.1.2 has stored.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::prelude::*;
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_kit::leaderboards::Board;
use linkstead_kit::messages::*;
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::settings::Settings;
use linkstead_kit::{Kit, KitError};

use self::boards::{Entry, Row, Scores};
use crate::bans::shows;
use crate::leaderboards::BOARD;
use crate::world::{ban, named, refused, rename};

#[allow(dead_code, reason = "the test writes only some of the records")]
#[path = "../../src/leaderboards/records.rs"]
mod boards;

/// The part of a profile that the tests need.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_profile", id = 0xF100_0000, key = Account, durability = "sync")]
#[record(unique(by_name: fold(name) where is_active))]
struct OldProfile {
    #[prost(string, tag = "1")]
    name: String,
}

/// For the names of these tests, it equals the kit's function.
fn fold(name: &str) -> String {
    name.chars().flat_map(char::to_lowercase).collect()
}

fn is_active(_: &OldProfile) -> bool {
    true
}

struct Earlier;

#[module(id = 1, choice = "hash_account")]
impl Earlier {}

/// Starts a game without the kit. Its provider has the kit after the next restart.
async fn earlier_game() -> Result<Cluster> {
    let has_started = Arc::new(AtomicBool::new(false));
    let game = move || {
        let builder = linkstead::provider("game");
        if has_started.load(Ordering::Relaxed) {
            // The tests poll until a migration has run.
            let mut settings = Settings::default();
            settings.rates.requests_per_minute = 1_000_000;
            settings.rates.rankings_per_minute = 1_000_000;
            return builder.settings_value(settings).with(Kit::new().leaderboards([Board::new(BOARD)]));
        }
        let has_started = has_started.clone();
        builder.module(move |setup| {
            has_started.store(true, Ordering::Relaxed);
            setup.table::<(Account, u32), FormerName>()?;
            setup.table::<Account, OldProfile>().map(|_| Earlier)
        })
    };
    Cluster::builder(game).start().await
}

#[simulated]
async fn old_names_that_now_collide_keep_their_owners() -> Result {
    let mut cluster = earlier_game().await?;
    for (account, name) in [("first", "İpek"), ("second", "ipek"), ("third", "Ελένη")] {
        cluster.put_record(Account::new(account)?, OldProfile { name: name.into() }).await?;
    }
    cluster.restart_provider(0).await?;
    let newcomer = cluster.player("newcomer").await?;
    let find = async |name| newcomer.request(ProfileRequests::FIND, named(name)).await.map(|it| it.account);
    eventually("the names are migrated", async || Ok(find("ΕΛΕΝΗ").await.is_ok_and(|it| it == "third")))
        .await?;

    assert_eq!([find("İPEK").await?, find("IPEK").await?], ["first", "second"]);
    let found = newcomer.request(ProfileRequests::SEARCH, NameSearch::default().with_prefix("ipe")).await?;
    assert_eq!(found.profiles.iter().map(|it| &it.name).collect::<Vec<_>>(), ["ipek", "İpek"]);
    refused(rename(&newcomer, "ΕΛΕΝΗ").await, KitError::NameTaken);

    let first = cluster.player("first").await?;
    rename(&first, "İPEK").await?;
    refused(rename(&first, "Ipek").await, KitError::NameTaken);
    rename(&cluster.player("second").await?, "Other").await?;
    refused(rename(&newcomer, "ipek").await, KitError::NameTaken);
    Ok(())
}

#[simulated]
async fn old_ban_takes_its_player_off_the_board() -> Result {
    let mut cluster = earlier_game().await?;
    for (name, points) in [("cheat", 9), ("honest", 5)] {
        let player = Account::new(name)?;
        let entry = Entry { board: BOARD.into(), points: Some(points), ..Entry::default() };
        cluster.put_record(entry.row_key(&player), Row { points }).await?;
        cluster.put_record(player, Scores { entries: vec![entry] }).await?;
    }
    ban(&cluster, "cheat", None).await?;

    cluster.restart_provider(0).await?;
    shows(&cluster.player("viewer").await?, "1. honest 5").await
}

/// A former name as this release stores it.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_former_name", id = 0xF100_0009, key = (Account, u32), durability = "sync")]
#[record(index(by_name: key(name)))]
struct FormerName {
    #[prost(string, tag = "1")]
    name: String,
}

fn key(name: &str) -> String {
    fold(name)
}

/// Release 0.1.2 has erased the profile during a rolling upgrade.
#[simulated]
async fn reapplied_erasure_removes_former_names() -> Result {
    let mut cluster = earlier_game().await?;
    cluster.put_record((Account::new("gone")?, 0), FormerName { name: "Telltale".into() }).await?;
    cluster.restart_provider(0).await?;

    let erasures = serde_json::json!({ "erasures": [{ "account": "gone", "erased_ms": 1 }] });
    assert_eq!(cluster.call_function("support.erasure.reapply", erasures)?.await?["reapplied"], 1);
    eventually("the name is gone", async || Ok(!cluster.storage_contains("Telltale")?)).await
}
