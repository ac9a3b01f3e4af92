//! Cloud saves.

use linkstead::client;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, Player, eventually, expect_value, simulated};
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::messages::*;
use linkstead_kit::saves::{SaveError, SaveRequests, Saves};
use linkstead_kit::{Action, Hooks, Kit, KitError};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::privacy::export;
use crate::world::{DAY, GameError, account, ban, empty, id, refused};

struct Rules;

#[module(id = 1, errors(GameError))]
impl Rules {}

impl Hooks for Rules {
    fn action(&self, _: &mut DbTx, _: &Account, action: Action<'_>) -> Result<()> {
        match action {
            Action::WriteSave { data: b"cheat", .. } | Action::RemoveSave { name: "kept" } => {
                Err(GameError::Forbidden.into())
            }
            _ => Ok(()),
        }
    }
}

/// Two providers, and a player.
struct Cloud {
    cluster: Cluster,
    hosts: Vec<(Db, Saves)>,
    ann: Player,
}

impl Cloud {
    async fn start(settings: &[(&str, u32)]) -> testing::Result<Self> {
        let (sender, hosts) = watch::channel(Vec::new());
        let game = move || {
            let sender = sender.clone();
            let rules = move |setup: &Setup| {
                let host = (setup.db()?, Saves::open(setup)?);
                sender.send_modify(|hosts| hosts.push(host));
                Ok(Rules)
            };
            linkstead::provider("game").module(rules).with(Kit::new().friends().saves().hooks(|_| Ok(Rules)))
        };
        let mut builder = Cluster::builder(game).providers(2);
        for (key, value) in settings {
            builder = builder.set(key, value);
        }

        let cluster = builder.start().await?;
        let ann = cluster.player("ann").await?;
        let hosts = hosts.borrow().clone();
        Ok(Self { cluster, hosts, ann })
    }

    async fn transact<T: Send>(
        &self,
        host: usize,
        code: impl Fn(&Saves, &mut DbTx, &Account) -> Result<T> + Send + Sync,
    ) -> Result<T> {
        let (db, saves) = &self.hosts[host];
        let ann = account(&self.ann);
        db.transact(|tx| code(saves, tx, &ann)).await
    }

    async fn write(&self, name: &str, version: u64, data: &str) -> Result<u64, client::Error> {
        Ok(self.ann.request_once(SaveRequests::WRITE, draft(name, version, data)).await?.version)
    }

    async fn share(&self, name: &str, visibility: SaveVisibility) -> Result<SaveSlot, client::Error> {
        self.ann.request_once(SaveRequests::WRITE, draft(name, 0, name).with_visibility(visibility)).await
    }

    async fn remove(&self, name: &str, version: u64) -> Result<(), client::Error> {
        self.ann
            .request(SaveRequests::REMOVE, RemoveSave::default().with_name(name).with_version(version))
            .await
    }

    async fn support(&self, function: &str, name: &str) -> testing::Result<Value> {
        let arguments = json!({ "account": "ann", "name": name });
        Ok(self.cluster.call_function(&format!("support.save.{function}"), arguments)?.await?)
    }
}

fn draft(name: &str, version: u64, data: &str) -> WriteSave {
    WriteSave::default().with_name(name).with_version(version).with_data(data)
}

async fn read(reader: &Player, name: &str) -> Result<Save, client::Error> {
    reader.request(SaveRequests::READ, ReadSave::default().with_account("ann").with_name(name)).await
}

fn names(list: &SaveSlots) -> Vec<&str> {
    list.slots.iter().map(|slot| slot.name.as_str()).collect()
}

/// That includes a version from before the slot was removed and created again.
#[simulated]
async fn stale_version_is_a_conflict() -> testing::Result {
    let cloud = Cloud::start(&[]).await?;
    let first = cloud.write("main", 0, "one").await?;
    refused(cloud.write("main", 0, "new device").await, SaveError::SaveConflict);
    let second = cloud.write("main", first, "two").await?;
    refused(cloud.write("main", first, "old device").await, SaveError::SaveConflict);
    refused(cloud.remove("main", first).await, SaveError::SaveConflict);
    assert_eq!(read(&cloud.ann, "main").await?.data, b"two");

    cloud.remove("main", second).await?;
    cloud.remove("main", second).await?;
    refused(cloud.write("main", second, "old device").await, SaveError::SaveConflict);
    cloud.write("main", 0, "again").await?;
    refused(cloud.write("main", first, "old device").await, SaveError::SaveConflict);
    Ok(())
}

#[simulated]
async fn one_of_two_concurrent_writes_wins() -> testing::Result {
    let cloud = Cloud::start(&[]).await?;
    let mut save = cloud.ann.subscribe(SaveRequests::READ, ReadSave::default().with_name("main")).await?;
    let mut version = 0;
    for _ in 0..10 {
        let write = |host, data: &'static str| {
            cloud.transact(host, move |saves, tx, ann| saves.write(tx, ann, &draft("main", version, data)))
        };
        let (slot, data) = match tokio::join!(write(0, "phone"), write(1, "tablet")) {
            (Ok(slot), Err(_)) => (slot, "phone"),
            (Err(_), Ok(slot)) => (slot, "tablet"),
            both => panic!("{both:?}"),
        };
        version = slot.version;
        assert_eq!(
            expect_value(&mut save, |save| save.slot.as_ref() == Some(&slot)).await?.data,
            data.as_bytes()
        );
    }
    Ok(())
}

#[simulated]
async fn write_survives_a_crash_and_its_repetition() -> testing::Result {
    let mut cloud = Cloud::start(&[]).await?;
    let request = draft("main", 0, "").with_data([0, 255, 128]).with_request_id(7);
    let slot = cloud.ann.request(SaveRequests::WRITE, request.clone()).await?;
    for provider in 0..2 {
        cloud.cluster.kill_provider(provider).await?;
        cloud.cluster.restart_provider(provider).await?;
    }

    let ann = cloud.cluster.player("ann").await?;
    assert_eq!(read(&ann, "main").await?.data, [0, 255, 128]);
    assert_eq!(ann.request(SaveRequests::WRITE, request).await?, slot);
    Ok(())
}

#[simulated]
async fn visibility_follows_friendship_and_blocks() -> testing::Result {
    let cloud = Cloud::start(&[]).await?;
    let bob = cloud.cluster.player("bob").await?;
    cloud.write("own", 0, "own").await?;
    cloud.share("base", SaveVisibility::OwnerAndFriends).await?;
    let map = cloud.share("map", SaveVisibility::AllPlayers).await?;
    cloud.write("map", map.version, "still shared").await?;
    assert_eq!(names(&cloud.ann.request(SaveRequests::LIST, empty()).await?), ["base", "map", "own"]);

    bob.request(FriendRequests::REQUEST, id(&cloud.ann)).await?;
    let mut list = bob.subscribe(SaveRequests::LIST, ListSaves::default().with_account("ann")).await?;
    assert_eq!(names(&list.current()?), ["map"]);
    assert_eq!(read(&bob, "base").await?, read(&bob, "absent").await?);

    cloud.ann.request(FriendRequests::ACCEPT, id(&bob)).await?;
    assert_eq!(names(&list.changed().await?), ["base", "map"]);
    assert_eq!(read(&bob, "base").await?.data, b"base");
    assert_eq!(read(&bob, "own").await?, empty());

    cloud.ann.request(FriendRequests::BLOCK, id(&bob)).await?;
    assert_eq!(list.changed().await?, empty());
    assert_eq!(read(&bob, "map").await?, empty());
    Ok(())
}

#[simulated]
async fn ban_hides_shared_slots_until_it_ends() -> testing::Result {
    let cloud = Cloud::start(&[]).await?;
    cloud.share("map", SaveVisibility::AllPlayers).await?;
    let bob = cloud.cluster.player("bob").await?;
    let mut list = bob.subscribe(SaveRequests::LIST, ListSaves::default().with_account("ann")).await?;

    ban(&cloud.cluster, "ann", Some(DAY)).await?;
    expect_value(&mut list, |list| list.slots.is_empty()).await?;
    let error =
        cloud.transact(0, |saves, tx, ann| saves.write(tx, ann, &draft("new", 0, ""))).await.unwrap_err();
    assert!(error.is(KitError::PlayerBanned), "{error}");

    cloud.cluster.advance(DAY).await?;
    expect_value(&mut list, |list| names(list) == ["map"]).await.map(drop)
}

#[simulated]
async fn only_the_server_changes_a_read_only_slot() -> testing::Result {
    let cloud = Cloud::start(&[]).await?;
    cloud.write("run", 0, "claimed").await?;
    cloud.transact(0, |saves, tx, ann| saves.set_read_only(tx, ann, "run", true)).await?;
    let slot = cloud.transact(1, |saves, tx, ann| saves.force_write(tx, ann, "run", b"checked")).await?;

    refused(cloud.write("run", slot.version, "forged").await, SaveError::SaveReadOnly);
    refused(cloud.remove("run", slot.version).await, SaveError::SaveReadOnly);
    assert_eq!(read(&cloud.ann, "run").await?.data, b"checked");
    Ok(())
}

#[simulated]
async fn hook_refuses_a_write_and_a_removal() -> testing::Result {
    let cloud = Cloud::start(&[]).await?;
    let version = cloud.write("kept", 0, "fair").await?;
    refused(cloud.write("kept", version, "cheat").await, GameError::Forbidden);
    refused(cloud.remove("kept", version).await, GameError::Forbidden);
    assert_eq!(read(&cloud.ann, "kept").await?.data, b"fair");
    Ok(())
}

#[simulated]
async fn bad_names_and_excess_are_refused() -> testing::Result {
    let cloud = Cloud::start(&[("game.kit.saves.slots_max", 1)]).await?;
    for name in ["", "../a", "é", "a\0", &"a".repeat(65)] {
        refused(cloud.write(name, 0, "").await, SaveError::InvalidSaveName);
    }
    let mut unknown = draft("main", 0, "");
    unknown.visibility = Some(3);
    refused(cloud.ann.request_once(SaveRequests::WRITE, unknown).await, KitError::UnknownValue);
    refused(cloud.write("main", 0, &"x".repeat(61_441)).await, SaveError::SaveTooLarge);

    let version = cloud.write("main", 0, &"x".repeat(61_440)).await?;
    refused(cloud.write("second", 0, "").await, SaveError::TooManySaves);
    cloud.transact(0, |saves, tx, ann| saves.force_write(tx, ann, "second", b"")).await?;
    assert!(cloud.transact(0, |saves, tx, ann| saves.force_write(tx, ann, "third", b"")).await.is_err());
    cloud.write("main", version, "").await?;
    Ok(())
}

#[simulated]
async fn reads_and_writes_have_their_own_rates() -> testing::Result {
    let rates = [("game.kit.rates.save_writes_per_minute", 1), ("game.kit.rates.save_reads_per_minute", 1)];
    let cloud = Cloud::start(&rates).await?;
    cloud.write("one", 0, "").await?;
    let second = draft("two", 0, "").with_request_id(7);
    refused(cloud.ann.request(SaveRequests::WRITE, second).await, KitError::RateLimited);
    read(&cloud.ann, "one").await?;
    refused(read(&cloud.ann, "one").await, KitError::RateLimited);
    Ok(())
}

/// One slot has the largest size that the settings allow.
#[simulated]
async fn slots_are_exported_and_erased() -> testing::Result {
    let mut cloud =
        Cloud::start(&[("game.kit.saves.bytes_max", 256_000), ("linkd.frame_max", 260_000)]).await?;
    let mut options = cloud.cluster.options("ann");
    options.payload_bytes_max = 260_000;
    cloud.ann = cloud.cluster.player_with(options).await?;

    assert_eq!(export(&cloud.ann).await?["saves"]["slots"], json!([]));
    cloud.write("diary", 0, "private").await?;
    cloud.write("large", 0, &"x".repeat(256_000)).await?;
    assert_eq!(read(&cloud.ann, "large").await?.data.len(), 256_000);

    let exported = export(&cloud.ann).await?;
    assert_eq!(exported["saves"]["slots"][0]["data_base64"], "cHJpdmF0ZQ==");
    assert_eq!(exported["saves"]["slots"][1], cloud.support("show", "large").await?);
    assert!(cloud.cluster.storage_contains("private")?);

    cloud.cluster.call_function("support.erasure.now", json!({ "account": "ann" }))?.await?;
    assert!(
        cloud.transact(1, |saves, tx, ann| saves.force_write(tx, ann, "late", b"private")).await.is_err()
    );
    for text in ["private", "diary", "xxxxxxxx"] {
        eventually(text, async || Ok(!cloud.cluster.storage_contains(text)?)).await?;
    }
    Ok(())
}

#[simulated]
async fn support_locks_and_removes_a_slot() -> testing::Result {
    let cloud = Cloud::start(&[]).await?;
    let version = cloud.share("map", SaveVisibility::AllPlayers).await?.version;
    cloud.support("lock", "map").await?;
    assert_eq!(read(&cloud.cluster.player("bob").await?, "map").await?, empty());
    refused(cloud.write("map", version, "").await, SaveError::SaveReadOnly);

    cloud.support("unlock", "map").await?;
    cloud.write("map", version, "cleaned").await?;
    let list = cloud.cluster.call_function("support.save.list", json!({ "account": "ann" }))?.await?;
    assert_eq!(list["slots"][0]["size_bytes"], 7);

    cloud.support("remove", "map").await?;
    assert!(!cloud.cluster.storage_contains("cleaned")?);
    for function in ["show", "lock", "unlock", "remove"] {
        assert!(cloud.support(function, "map").await.unwrap_err().to_string().contains("NO_SUCH_SAVE"));
    }
    Ok(())
}
