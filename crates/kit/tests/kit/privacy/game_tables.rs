//! The game's own tables in an export and an erasure.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use linkstead::collections::OrderedMap;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, ClusterBuilder, Player, eventually, simulated};
use linkstead_kit::Kit;
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::privacy::PrivacyRequests;
use serde_json::{Value, json};

use crate::world::{account, empty, id};

macro_rules! text_record {
    ($name:ident: $($argument:tt)*) => {
        #[derive(Clone, PartialEq, prost::Message, Record)]
        #[record($($argument)*)]
        struct $name {
            #[prost(string, tag = "1")]
            text: String,
        }
    };
}

text_record!(Diary: table = "diary", id = 1, key = Account);
text_record!(KeptDiary: table = "diary", id = 1, key = Account, erasure = "kept", export = "hidden");
text_record!(Photo: table = "photo", id = 2, key = (Account, u32));
text_record!(Note: table = "note", id = 3, key = (Account, u32));
text_record!(Flag: table = "flag", id = 4, key = Account, erasure = "kept", export = "hidden");
text_record!(Nickname: table = "nickname", id = 5, key = String, erasure = "erased");
text_record!(Town: table = "town", id = 6, key = String);
text_record!(Numbered: table = "numbered", id = 7, key = u32, export = "shown");

struct Desk(OrderedMap<Account, u32, Note>);

#[module(id = 1)]
impl Desk {
    #[handler]
    async fn write_notes(&self, tx: &mut Tx, first: u32) -> Result<()> {
        let player = tx.account().clone();
        for number in first..first + 100 {
            self.0.insert(tx, &player, &number, Note { text: format!("note of {player} {:200}", "") })?;
        }
        Ok(())
    }
}

struct Bare;

#[module(id = 2)]
impl Bare {}

fn open_desk(setup: &Setup) -> Result<Desk> {
    setup.table::<Account, Diary>()?;
    setup.table::<_, Photo>()?;
    setup.table::<_, Flag>()?;
    setup.table::<_, Nickname>()?;
    setup.table::<_, Town>()?;
    Ok(Desk(setup.ordered_map()?))
}

/// The version selects the tables and parts of a provider's next start.
fn builder(version: &Arc<AtomicU32>) -> ClusterBuilder {
    let version = version.clone();
    let game = move || {
        let game = linkstead::provider("game");
        match version.load(Ordering::Relaxed) {
            0 => game.with(Kit::new()).module(open_desk),
            1 => game.with(Kit::new()).module(|_| Ok(Bare)),
            2 => game.with(Kit::new()).module(|setup| setup.table::<_, KeptDiary>().map(|_| Bare)),
            3 => game.with(Kit::new()).module(|setup| setup.table::<_, Numbered>().map(|_| Bare)),
            4 => game.with(Kit::new().friends()).module(open_desk),
            _ => game.with(Kit::new().abandon(["parts.friends", "tables.diary"])).module(|_| Ok(Bare)),
        }
    };
    Cluster::builder(game).set("game.kit.erasure_grace", "1s")
}

async fn export(player: &Player) -> testing::Result<Value> {
    let mut piece = player.request(PrivacyRequests::EXPORT_DATA, empty()).await?;
    let mut text = piece.json;
    while piece.next != 0 {
        let offset = linkstead_kit::messages::ExportOffset::default().with_offset(piece.next);
        piece = player.request(PrivacyRequests::EXPORT_MORE, offset).await?;
        text += &piece.json;
    }
    Ok(serde_json::from_str(&text)?)
}

async fn erase(cluster: &Cluster, player: &Player) -> testing::Result {
    player.request(PrivacyRequests::REQUEST_ERASURE, empty()).await?;
    cluster.advance(Duration::from_secs(2)).await
}

async fn is_erased(cluster: &Cluster) -> testing::Result<bool> {
    let list: Value = cluster.call_function("support.erasure.list", json!({}))?.await?;
    Ok(list.to_string().contains("\"ann\""))
}

#[simulated]
async fn tables_of_accounts_are_exported_and_erased() -> testing::Result {
    let cluster = builder(&Arc::default()).start().await?;
    let [ann, anna] = [cluster.player("ann").await?, cluster.player("anna").await?];
    for player in [&ann, &anna] {
        let text = |what: &str| format!("{what} of {} ", player.account());
        cluster.put_record(account(player), Diary { text: text("diary") }).await?;
        cluster.put_record(account(player), Flag { text: text("flag") }).await?;
        cluster.put_record(player.account(), Nickname { text: text("nickname") }).await?;
        cluster.put_record(player.account(), Town { text: text("town") }).await?;
        for number in 0..300 {
            cluster.put_record((account(player), number), Photo { text: text("photo") }).await?;
        }
        for first in [0, 100, 200] {
            player.request(Desk::WRITE_NOTES, first).await?;
        }
    }

    let exported = export(&ann).await?;
    let tables = exported["tables"].as_object().unwrap();
    let mut counts: Vec<_> =
        tables.iter().map(|(name, it)| (&**name, it.as_array().unwrap().len())).collect();
    counts.sort_unstable();
    assert_eq!(counts, [("diary", 1), ("nickname", 1), ("note", 300), ("photo", 300)]);
    assert_eq!(tables["diary"], json!([{ "key": "ann", "value": { "text": "diary of ann " } }]));
    assert!(!exported.to_string().contains("anna"));

    erase(&cluster, &ann).await?;
    eventually("the erasure has ended", async || is_erased(&cluster).await).await?;
    for what in ["diary", "nickname", "photo", "note", "flag", "town"] {
        let is_kept = ["flag", "town"].contains(&what);
        assert_eq!(cluster.storage_contains(&format!("{what} of ann "))?, is_kept, "{what}");
        assert!(cluster.storage_contains(&format!("{what} of anna "))?, "{what}");
    }
    Ok(())
}

#[simulated]
async fn erasure_waits_for_a_provider_with_the_table() -> testing::Result {
    let version = Arc::new(AtomicU32::new(0));
    let mut cluster = builder(&version).start().await?;
    cluster.put_record(Account::new("ann")?, Diary { text: "Elm Street".to_owned() }).await?;

    version.store(1, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    let ann = cluster.player("ann").await?;
    assert_eq!(export(&ann).await?["not_exported"], json!(["diary"]));
    erase(&cluster, &ann).await?;
    // Sleep: virtual time, in which the erasure would have ended.
    tokio::time::sleep(Duration::from_secs(30)).await;
    assert!(!is_erased(&cluster).await?);

    version.store(0, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    // Sleep: virtual time, for the backoff of the failed step.
    tokio::time::sleep(Duration::from_secs(60)).await;
    eventually("the erasure has ended", async || is_erased(&cluster).await).await?;
    assert!(!cluster.storage_contains("Elm Street")?);
    Ok(())
}

#[simulated]
async fn erasure_does_not_wait_for_abandoned_data() -> testing::Result {
    let version = Arc::new(AtomicU32::new(4));
    let mut cluster = builder(&version).start().await?;
    let [ann, bob] = [cluster.player("ann").await?, cluster.player("bob").await?];
    ann.request(FriendRequests::BLOCK, id(&bob)).await?;
    cluster.put_record(account(&ann), Diary { text: "Elm Street".to_owned() }).await?;

    version.store(5, Ordering::Relaxed);
    cluster.restart_provider(0).await?;
    erase(&cluster, &cluster.player("ann").await?).await?;
    eventually("the erasure has ended", async || is_erased(&cluster).await).await
}

/// Either provider may begin the erasure, so each lacks the table once.
#[simulated]
async fn erasure_moves_to_the_provider_with_the_table() -> testing::Result {
    for lacking in 0..2 {
        let version = Arc::new(AtomicU32::new(0));
        let mut cluster = builder(&version).providers(2).start().await?;
        cluster.put_record(Account::new("ann")?, Diary { text: "Elm Street".to_owned() }).await?;
        version.store(1, Ordering::Relaxed);
        cluster.restart_provider(lacking).await?;

        erase(&cluster, &cluster.player("ann").await?).await?;
        eventually("the erasure has ended", async || is_erased(&cluster).await).await?;
        assert!(!cluster.storage_contains("Elm Street")?);
        cluster.stop().await?;
    }
    Ok(())
}

#[simulated]
async fn table_with_data_must_choose_before_a_default_applies() -> testing::Result {
    let version = Arc::new(AtomicU32::new(2));
    let mut cluster = builder(&version).start().await?;
    cluster.put_record(Account::new("ann")?, KeptDiary { text: "cheats".to_owned() }).await?;

    for (next, cause) in [(0, "table diary has records of players"), (3, "does not begin with an account")] {
        version.store(next, Ordering::Relaxed);
        let refusal = cluster.restart_provider(0).await.unwrap_err().to_string();
        assert!(refusal.contains(cause), "{refusal}");
    }
    Ok(())
}
