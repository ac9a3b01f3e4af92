//! Changes that name their parts, and harms that wait for consent.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::testing::{Cluster, Result, eventually, simulated};
use serde_json::{Value, json};

use super::project::{Image, PRICE, Project, call, priced, priced_with, tables, waiting};

const SALE: &str = "2099-01-01T00:00Z";
const END: &str = "2099-01-03T00:00Z";
const DAY: Duration = Duration::from_secs(86_400);

async fn probe(cluster: &Cluster) -> Result<String> {
    Ok(call(&*cluster.player("eve").await?, "probe").await?)
}

async fn function(cluster: &Cluster, id: &str, arguments: Value) -> Result<Value> {
    Ok(cluster.call_function(id, arguments)?.await?)
}

/// Uploads one file, and returns the request that the console makes of its comparison.
async fn request(cluster: &Cluster, file: &str, text: &str, at: Option<&str>) -> Result<Value> {
    let piece = json!({ "upload": "a", "file": file, "offset": 0, "base64": BASE64_STANDARD.encode(text) });
    function(cluster, "data.upload", piece).await?;
    let report = function(cluster, "data.check", json!({ "upload": "a", "files": 1 })).await?;
    assert_eq!(report["errors"], json!([]));

    let hash = &report["hash"];
    let diff = function(cluster, "data.diff", json!({ "to": hash, "at": at })).await?;
    Ok(json!({ "hash": hash, "at": at, "base": diff["base"] }))
}

async fn publish(cluster: &Cluster, file: &str, text: &str, at: Option<&str>) -> Result<Value> {
    function(cluster, "data.publish", request(cluster, file, text, at).await?).await
}

/// Returns the first name of a harm in a message.
fn harm_in(message: &str) -> String {
    let line = message.lines().nth(1).unwrap_or_else(|| panic!("no harm is listed: {message}"));
    line.split(':').next().unwrap().to_owned()
}

fn with_prizes() -> Project {
    Project::new(&[
        ("$top", "const prizes = data(Hero, { key: 'name' });"),
        ("$probe", "[prices.get(tx, 'sword').coins, prizes.get(tx, 'gold').visits]"),
        ("design/hero.csv", "name,visits\ngold,1"),
    ])
}

async fn reach_sale(cluster: &Cluster) -> Result {
    let sale = std::time::UNIX_EPOCH + Duration::from_secs(4_070_908_800);
    cluster.advance(sale.duration_since(cluster.now())?).await
}

#[simulated]
async fn sale_starts_and_ends_beside_other_publications() -> Result {
    let project = with_prizes();
    let cluster = Image::new(project.game()).cluster(2).start().await?;
    publish(&cluster, "price.csv", "id,coins\nsword,5", Some(SALE)).await?;
    publish(&cluster, "price.csv", "id,coins\nsword,10", Some(END)).await?;
    publish(&cluster, "hero.csv", "name,visits\ngold,2", None).await?;

    reach_sale(&cluster).await?;
    eventually("the sale starts", async || Ok(probe(&cluster).await? == "5,2")).await?;
    publish(&cluster, "hero.csv", "name,visits\ngold,3", None).await?;
    cluster.advance(2 * DAY).await?;
    eventually("the sale ends", async || Ok(probe(&cluster).await? == "10,3")).await
}

#[simulated]
async fn conflict_with_a_schedule_is_reported_at_once() -> Result {
    let project = with_prizes();
    let cluster = Image::new(project.game()).cluster(1).start().await?;
    publish(&cluster, "price.csv", "id,coins\nsword,5", Some(SALE)).await?;

    let mut fix = request(&cluster, "price.csv", "id,coins\nsword,11", None).await?;
    let refusal = function(&cluster, "data.publish", fix.clone()).await.unwrap_err().to_string();
    assert!(refusal.contains("the scheduled publication 1 fails"), "{refusal}");
    assert_eq!(probe(&cluster).await?, "10,1");

    fix["accept"] = json!([harm_in(&refusal)]);
    function(&cluster, "data.publish", fix).await?;
    assert_ne!(tables(&cluster).await?["scheduled"][0]["failure"], "");
    Ok(())
}

#[simulated]
async fn waiting_requests_conflict_only_on_the_same_table() -> Result {
    let project = with_prizes();
    let cluster = Image::new(project.game()).cluster(1).start().await?;
    let cheap = request(&cluster, "price.csv", "id,coins\nsword,5", None).await?;
    let dear = request(&cluster, "price.csv", "id,coins\nsword,50", None).await?;
    let prize = request(&cluster, "hero.csv", "name,visits\ngold,2", None).await?;

    function(&cluster, "data.publish", cheap).await?;
    function(&cluster, "data.publish", prize).await?;
    let refusal = function(&cluster, "data.publish", dear).await.unwrap_err().to_string();
    assert!(refusal.contains("price has changed since this request"), "{refusal}");
    assert_eq!(probe(&cluster).await?, "5,2");
    Ok(())
}

#[simulated]
async fn rollback_of_tables_keeps_the_code() -> Result {
    let [old, new] = [priced(1, " old"), priced(2, " new")];
    let image = Image::new(old.game());
    let mut cluster = image.cluster(1).start().await?;
    image.restart(&mut cluster, 0, &new.game()).await?;

    function(&cluster, "data.rollback", json!({ "keep_code": true })).await?;
    assert_eq!(probe(&cluster).await?, "1 new");
    assert_eq!(tables(&cluster).await?["versions"][0]["parts"], json!(["price"]));
    Ok(())
}

#[simulated]
async fn rollback_of_one_part_finds_its_last_change() -> Result {
    let projects = [priced(1, " a"), priced(1, " b")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    publish(&cluster, "price.csv", "id,coins\nsword,5", None).await?;

    function(&cluster, "data.rollback", json!({ "parts": ["code"] })).await?;
    assert_eq!(probe(&cluster).await?, "5 a");
    function(&cluster, "data.rollback", json!({ "keep_code": true })).await?;
    assert_eq!(probe(&cluster).await?, "1 a");
    Ok(())
}

#[simulated]
async fn accepted_return_of_rows_can_end_a_sale() -> Result {
    let project = priced(10, "");
    let cluster = Image::new(project.game()).cluster(1).start().await?;
    publish(&cluster, "price.csv", "id,coins\nsword,60", None).await?;
    function(&cluster, "data.rollback", json!({})).await?;

    let mut again = request(&cluster, "price.csv", "id,coins\nsword,60", None).await?;
    let refusal = function(&cluster, "data.publish", again.clone()).await.unwrap_err().to_string();
    again["accept"] = json!([harm_in(&refusal)]);
    function(&cluster, "data.publish", again).await?;

    publish(&cluster, "price.csv", "id,coins\nsword,30", Some(SALE)).await?;
    publish(&cluster, "price.csv", "id,coins\nsword,60", Some(END)).await.map(drop)
}

#[simulated]
async fn omitted_column_waits_for_consent() -> Result {
    let project = Project::new(&[
        ("$column", "optional int32 gems = 3;"),
        ("$probe", "prices.get(tx, 'sword').gems"),
        ("design/price.csv", "id,coins,gems\nsword,10,3"),
    ]);
    let cluster = Image::new(project.game()).cluster(1).start().await?;

    let refusal = publish(&cluster, "price.csv", "id,coins\nsword,10", None).await.unwrap_err().to_string();
    assert!(refusal.contains("lacks the column gems"), "{refusal}");
    assert_eq!(probe(&cluster).await?, "3");

    // An empty cell is deliberate.
    publish(&cluster, "price.csv", "id,coins,gems\nsword,10,", None).await?;
    assert_eq!(probe(&cluster).await?, "undefined");
    Ok(())
}

fn with_request(fields: &str, probe: &str) -> Project {
    Project::new(&[
        ("$column", &format!("}} message Order {{ {fields}")),
        ("$member", "buy: handler({ name: 'Order' }, Text, () => ({})),"),
        ("$probe", &format!("{} + '{probe}'", PRICE.1)),
    ])
}

#[simulated]
async fn folder_with_a_renumbered_request_waits_for_consent() -> Result {
    let [item, shop] = ["uint32 item = 1;", "uint32 shop = 1;"];
    let projects = [with_request(item, " a"), with_request(shop, " b")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;

    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    let why = waiting(&cluster).await?.concat();
    assert!(why.contains("Order, in the request of handler Camp.buy"), "{why}");
    assert_eq!(probe(&cluster).await?, "10 a");
    cluster.stop().await?;

    // A name that was in the first folder is no consent to a later one.
    let image = Image::new(projects[0].game());
    let mut cluster =
        image.cluster(1).set("provider.accept", format!("['{}']", harm_in(&why))).start().await?;
    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    assert_eq!(probe(&cluster).await?, "10 a");

    let offered = tables(&cluster).await?["release"]["waiting"][0]["bundle"].clone();
    function(&cluster, "data.publish", json!({ "hash": offered, "accept": [harm_in(&why)] })).await?;
    assert_eq!(probe(&cluster).await?, "10 b");
    Ok(())
}

#[simulated]
async fn removed_outbox_cannot_return_with_other_types() -> Result {
    let with_outbox = |fields: &str| {
        let message = format!("}} message Order {{ {fields}");
        Project::new(&[
            ("$column", &message),
            ("$top", "outbox('orders', { name: 'Order' }, async () => {});"),
        ])
    };
    let projects = [with_outbox("uint32 item = 1;"), Project::new(&[]), with_outbox("string item = 1;")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    for project in &projects[1..] {
        image.restart(&mut cluster, 0, &project.game()).await?;
    }

    let why = waiting(&cluster).await?.concat();
    assert!(
        why.contains("it is refused") && why.contains("was `uint32 item`, and is `string item`"),
        "{why}"
    );
    Ok(())
}

#[simulated]
async fn change_of_a_record_is_refused_before_any_consent() -> Result {
    let with_field = |field: &str| {
        Project::new(&[("$field", field), ("$member", "hero: handler(Text, Hero, () => ({})),")])
    };
    let projects = [with_field("int32 gems = 3;"), with_field("int32 jewels = 3;")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;

    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    let why = waiting(&cluster).await?.concat();
    assert!(why.contains("it is refused") && why.contains("tag 3 is registered to `gems`"), "{why}");
    Ok(())
}

#[simulated]
async fn rollback_that_deletes_an_owned_asset_waits_for_consent() -> Result {
    let project = Project::new(&[
        ("$probe", "tx.kit.wallet.grant(tx.account, 'gift', { gems: 1 })"),
        ("$toml", "starting_goods.coins = 1"),
        ("design/assets.csv", "id\ncoins"),
    ]);
    let cluster = Image::new(project.game()).cluster(1).start().await?;
    publish(&cluster, "assets.csv", "id\ncoins\ngems", None).await?;
    probe(&cluster).await?;

    let refusal = function(&cluster, "data.rollback", json!({})).await.unwrap_err().to_string();
    assert!(refusal.contains("the asset \"gems\" is deleted"), "{refusal}");
    function(&cluster, "data.rollback", json!({ "accept": [harm_in(&refusal)] })).await.map(drop)
}

#[simulated]
async fn folder_with_duplicates_leaves_the_running_code_alone() -> Result {
    let unique = ("$index", "by_visits: { fields: ['visits'], unique: true }");
    let projects = [priced(1, " a"), priced_with(unique, 1, " b")];
    let image = Image::new(projects[0].game());
    let mut cluster = image.cluster(1).start().await?;
    for account in ["ann", "bob"] {
        call(&*cluster.player(account).await?, "probe").await?;
    }

    image.restart(&mut cluster, 0, &projects[1].game()).await?;
    let is_refused = async || Result::<_>::Ok(waiting(&cluster).await?.concat().contains("has duplicates"));
    eventually("the folder is refused", is_refused).await?;
    eventually("the index is dropped", async || Ok(probe(&cluster).await.is_ok())).await?;

    // Another version does not start the build again.
    publish(&cluster, "price.csv", "id,coins\nsword,2", None).await?;
    for round in 0..10 {
        // Sleep: a folder that waits repeats its vote.
        tokio::time::sleep(Duration::from_secs(7)).await;
        assert!(is_refused().await?);
        assert_eq!(call(&*cluster.player(&format!("p{round}")).await?, "probe").await?, "2 a");
    }
    Ok(())
}
