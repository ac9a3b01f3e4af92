//! The erasure of an account from the framework's tables.

use linkstead::arena::{Hooks, Match, MatchRequest};
use linkstead::authentication::{AuthRequest, Authenticator};
use linkstead::gm::JsonSchema;
use linkstead::players::PersonalData;
use linkstead::prelude::*;
use linkstead::serde_json::{Value, json};
use linkstead::testing::{self, Cluster, simulated};
use linkstead::transactions::history::{Replay, Row};
use prost::Message;
use serde::Deserialize;

use crate::clusters::matches::Tally;

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "diary", id = 1, key = String, history = true, durability = "sync")]
struct Diary {
    #[prost(string, tag = "1")]
    text: String,
}

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "pet", id = 2, key = (String, u32), unique(by_text: text))]
struct Pet {
    #[prost(string, tag = "1")]
    text: String,
}

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "note", id = 3, key = (String, u32))]
struct Note {
    #[prost(string, tag = "1")]
    text: String,
}

#[derive(Clone, PartialEq, Message)]
struct Write {
    #[prost(uint64, tag = "1")]
    request: u64,
    #[prost(string, tag = "2")]
    text: String,
}

#[derive(Deserialize, JsonSchema)]
struct NoteKey {
    key: (String, u32),
}

struct Diaries {
    diaries: Table<String, Diary>,
    data: PersonalData,
}

fn ann() -> Account {
    Account::new("ann").unwrap()
}

#[module(id = 1)]
impl Diaries {
    #[handler(once = request)]
    async fn write(&self, tx: &mut Tx, write: Write) -> Result<String> {
        let account = tx.account().to_string();
        self.diaries.put(tx, &account, Diary { text: write.text.clone() })?;
        Ok(write.text)
    }

    #[gm_function(id = "ann.erase", risk = "write")]
    async fn erase(&self, _cx: &Cx) -> Result<()> {
        self.data.erase(&ann()).await
    }

    #[gm_function(id = "note.erase", risk = "write")]
    async fn erase_note(&self, _cx: &Cx, note: NoteKey) -> Result<()> {
        self.data.erase_history::<Note>(&[note.key]).await
    }

    #[gm_function(id = "ann.show", risk = "read")]
    async fn show(&self, tx: &mut Tx) -> Result<Value> {
        let matches = Vec::from_iter(self.data.matches(tx, &ann())?.iter().map(|it| (it.match_type, it.id)));
        Ok(json!({ "ban": self.data.ban(tx, &ann())?.map(|ban| ban.notice()), "matches": matches }))
    }
}

fn game() -> Builder {
    linkstead::provider("diaries").sessions(|_| Ok(())).module(|setup| {
        setup.table::<_, Row>()?;
        setup.table::<_, Pet>()?;
        setup.ordered_map::<_, _, Note>()?;
        Ok(Diaries { diaries: setup.table()?, data: setup.personal_data()? })
    })
}

async fn set(cluster: &Cluster, table: &str, key: Value, text: &str) -> testing::Result {
    let value = json!({ "text": text }).to_string();
    let set =
        json!({ "table": table, "key": key.to_string(), "value": value, "reason": format!("for {text}") });
    cluster.call_function("record.set", set)?.await?;
    Ok(())
}

/// Returns the history's bytes as text, and the diaries that it replays.
async fn history(cluster: &Cluster) -> testing::Result<(String, Vec<String>)> {
    let mut text = String::new();
    let mut replay = Replay::default();
    for (key, row) in cluster.table::<Row>()?.scan(.., 1_000).await? {
        text += &String::from_utf8_lossy(&row.encode_to_vec());
        replay.add(&key, Row::clone(&row));
    }
    let diaries = replay.records().filter(|(table, ..)| *table == Diary::ID);
    Ok((text, diaries.map(|(.., value)| Diary::decode(&value[..]).unwrap().text).collect()))
}

#[tokio::test]
async fn history_loses_only_the_erased_account() -> testing::Result {
    let cluster = Cluster::builder(game).providers(2).start().await?;
    let diaries = cluster.table::<Diary>()?;
    // More rows than one batch, each shared by two accounts.
    for day in 0..150 {
        let write = |tx: &mut DbTx| {
            diaries.put(tx, &"ann".to_owned(), Diary { text: format!("Zelda {day}") })?;
            Ok(diaries.put(tx, &"anna".to_owned(), Diary { text: format!("Link {day}") })?)
        };
        cluster.db()?.transact(write).await?;
    }
    for (table, key) in [("diary", json!("ann")), ("pet", json!(["ann", 1])), ("note", json!(["ann", 1]))] {
        set(&cluster, table, key, "Zelda").await?;
    }
    set(&cluster, "diary", json!("ann"), "anonymous").await?;
    let erase = || cluster.call_function("ann.erase", json!({}));
    tokio::try_join!(erase()?, erase()?)?;
    let (text, replayed) = history(&cluster).await?;
    assert!(!text.contains("Zelda") && !text.contains("for anonymous"), "{text:?}");
    assert_eq!(text.matches("Link").count(), 150);
    assert_eq!(replayed, ["anonymous", "Link 149"]);
    let copies = cluster.call_function("record.scan", json!({ "table": "_entry_writes" }))?.await?;
    assert_eq!(copies["records"], json!([]));

    cluster.db()?.transact(|tx| Ok(diaries.remove(tx, &"ann".to_owned())?)).await?;
    erase()?.await?;
    let (text, replayed) = history(&cluster).await?;
    assert!(!text.contains("anonymous"));
    assert_eq!(replayed, ["Link 149"]);
    Ok(())
}

#[simulated]
async fn entry_is_erased_from_its_neighbours_rows() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    set(&cluster, "note", json!(["guild", 1]), "Zelda").await?;
    set(&cluster, "note", json!(["guild", 2]), "Link").await?;
    cluster.call_function("note.erase", json!({ "key": ["guild", 1] }))?.await?;
    assert!(!history(&cluster).await?.0.contains("Zelda"));
    let kept =
        cluster.call_function("record.history", json!({ "table": "note", "key": r#"["guild",2]"# }))?.await?;
    assert_eq!(kept["changes"][0]["reason"], "for Link");
    assert_eq!(kept["changes"][0]["value"]["text"], "Link");
    Ok(())
}

#[simulated]
async fn resent_request_is_blank_and_does_not_run() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let write = |request| Write { request, text: "Zelda".to_owned() };
    let ann = cluster.player("ann").await?;
    let anna = cluster.player("anna").await?;
    anna.request(Diaries::WRITE, write(7)).await?;
    ann.request(Diaries::WRITE, write(7)).await?;
    // The client numbers this one from an issued range.
    ann.request_once(Diaries::WRITE, write(0)).await?;
    cluster.put_record("ann", Diary::default()).await?;
    cluster.call_function("ann.erase", json!({}))?.await?;
    assert!(ann.expect_closed().await?.to_string().contains("erased"));

    let slots = cluster.call_function("record.scan", json!({ "table": "_once" }))?.await?;
    assert_eq!(
        slots["records"].as_array().unwrap().iter().filter(|it| it["value"]["reply"] != "").count(),
        1
    );
    assert_eq!(anna.request(Diaries::WRITE, write(7)).await?, "Zelda");
    assert_eq!(cluster.player("ann").await?.request(Diaries::WRITE, write(7)).await?, "");
    assert_eq!(cluster.record::<Diary>("ann").await?, Some(Diary::default()));
    Ok(())
}

#[simulated]
async fn ban_binds_a_module_login_and_outlasts_erasure() -> testing::Result {
    struct AlwaysAnn;

    impl Authenticator for AlwaysAnn {
        async fn authenticate(&self, _: AuthRequest) -> Result<Account> {
            Ok(ann())
        }
    }

    let cluster = Cluster::builder(|| game().authenticator_with(|_| Ok(AlwaysAnn)));
    let cluster = cluster.set("linkd.auth", "module").start().await?;
    let player = cluster.player("claimed").await?;
    cluster.call_function("player.ban", json!({ "account": "ann", "reason": "Zelda cheats" }))?.await?;
    player.expect_closed().await?;
    for notice in ["banned: Zelda cheats", "banned: "] {
        assert_eq!(cluster.call_function("ann.show", json!({}))?.await?["ban"], notice);
        assert!(cluster.player("claimed").await.is_err_and(|error| error.to_string().contains(notice)));
        cluster.call_function("ann.erase", json!({}))?.await?;
    }
    Ok(())
}

#[simulated]
async fn current_match_needs_no_match_type() -> testing::Result {
    let cluster = Cluster::start(|| game().matches::<Tally>(|_| Ok(Hooks::new()))).await?;
    assert_eq!(cluster.call_function("ann.show", json!({}))?.await?["matches"], json!([]));
    let arena = cluster.arena::<Tally>()?;
    let request = MatchRequest::new("solo", &()).player(ann());
    let id = cluster.db()?.transact(|tx| Ok(arena.allocate(tx, &request)?.id)).await?;
    assert_eq!(cluster.call_function("ann.show", json!({}))?.await?["matches"], json!([[Tally::NAME, id]]));
    Ok(())
}
