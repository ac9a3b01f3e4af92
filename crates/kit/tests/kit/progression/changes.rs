//! Players' state across publications, and the warnings that precede them.

use super::*;

const STREAKS: &str = "quests: id=hour, counter=wins, goal=9, streak=yes, step=0 4 * * *, zone=UTC
    quests: id=word, counter=wins, goal=9, streak=yes, step=daily, zone=UTC
    quests: id=zone, counter=wins, goal=9, streak=yes, step=daily, zone=Asia/Calcutta";
const EVENT: &str = "quests: id=event, counter=wins, goal=9, from=2031-03-01 06:00Z";

impl Game {
    /// Returns the harms and the warnings that an operator sees before publishing these rows.
    pub(super) async fn warnings(&self, rows: &str) -> Result<String> {
        let report = self.check(rows).await?;
        assert_eq!(report["errors"], json!([]));
        let diff = self.call("data.diff", json!({ "to": report["hash"] })).await?;
        let harms = diff["harms"].as_array().unwrap().iter().map(|harm| &harm["text"]);
        Ok(json!(Vec::from_iter(harms.chain(diff["warnings"].as_array().unwrap()))).to_string())
    }

    async fn win_on(&self, moment: &str) -> Result {
        self.go_to(moment).await?;
        self.add("wins", 1).await
    }
}

#[simulated]
async fn streak_survives_another_spelling_and_its_rollback() -> Result {
    let mut game = Game::start(STREAKS).await?;
    game.add("wins", 1).await?;
    game.win_on("03-02T12:00").await?;

    let respelled =
        STREAKS.replace("0 4", "00 04").replace("=UTC", "=Etc/UTC").replace("Calcutta", "Kolkata");
    assert_eq!(game.warnings(&respelled).await?, "[]");
    game.publish(&respelled).await?;
    game.restart().await?;
    assert_eq!(game.progress().await?, [2, 2, 2]);
    game.win_on("03-03T12:00").await?;
    game.win_on("03-04T12:00").await?;

    game.call("data.rollback", json!({})).await?;
    assert_eq!(game.progress().await?, [4, 4, 4]);
    game.win_on("03-05T12:00").await?;
    assert_eq!(game.progress().await?, [5, 5, 5]);
    Ok(())
}

#[simulated]
async fn step_with_other_times_restarts_after_a_warning() -> Result {
    let game = Game::start(STREAKS).await?;
    game.add("wins", 1).await?;

    let changed = STREAKS.replace("0 4 * * *", "0 4 * * 1-6");
    assert_eq!(
        game.warnings(&changed).await?,
        r#"["the quest \"hour\" restarts for all players, because its step or zone changes"]"#
    );
    game.publish(&changed).await?;
    assert_eq!(game.progress().await?, [0, 1, 1]);
    Ok(())
}

#[simulated]
async fn earlier_start_keeps_the_progress() -> Result {
    let game = Game::start(EVENT).await?;
    game.add("wins", 4).await?;

    let earlier = EVENT.replace("06:00", "05:00");
    assert_eq!(game.warnings(&earlier).await?, "[]");
    game.publish(&earlier).await?;
    game.add("wins", 1).await?;
    assert_eq!(game.progress().await?, [5]);
    Ok(())
}

#[simulated]
async fn new_quest_takes_no_progress_of_another() -> Result {
    let game = Game::start(EVENT).await?;
    game.add("wins", 4).await?;
    game.publish(&format!("{EVENT}\nquests: id=month, counter=wins, goal=9, reset=monthly, zone=UTC"))
        .await?;
    assert_eq!(game.progress().await?, [4, 0]);
    Ok(())
}

#[simulated]
async fn comparison_names_each_loss() -> Result {
    let rows = format!(
        "{EVENT}
        loot: id=pack, rolls=1
        loot: id=box, rolls=1, no_repeats=until empty
        loot_entries: table=pack, id=dust, weight=9
        loot_entries: table=pack, id=crown, weight=1, pity=30
        loot_entries: table=box, id=moon, weight=1
        loot: id=chest, rolls=3
        loot_entries: table=chest, id=gem, weight=1
        energy: id=stamina, cap=5, interval=1h
        experiments: id=test, version=1, share=100%, variants=one:1|two:1"
    );
    let game = Game::start(&rows).await?;
    for (old, new, expected) in [
        ("06:00", "07:00", "because the start of its period changes"),
        ("03-01", "04-01", "closes"),
        ("=wins", "=xp", "because its counter changes"),
        ("id=event", "id=feast", "can claim it again"),
        ("crown", "tiara", "lose their pity"),
        ("moon", "luna", "may get its goods again"),
        ("chest", "crate", "letters with its draws"),
        ("rolls=3", "rolls=20", "more than 50 draws"),
        ("stamina", "vigour", "starts full"),
        ("version=1", "version=2", "assigns all players anew"),
        ("two:1", "three:1", "its players leave"),
    ] {
        let warnings = game.warnings(&rows.replace(old, new)).await?;
        assert!(warnings.contains(expected) && !warnings.contains("\",\""), "{new}: {warnings}");
    }
    assert_eq!(game.warnings(&rows.replace("goal=9", "goal=5").replace("=30", "=20")).await?, "[]");
    Ok(())
}

#[simulated]
async fn comparison_names_a_scheduled_publication() -> Result {
    let game = Game::start("").await?;
    let hash = &game.check(EVENT).await?["hash"];
    game.call("data.publish", json!({ "hash": hash, "at": "2031-04-01T00:00Z" })).await?;
    assert!(game.warnings(STREAKS).await?.contains("the scheduled publication 1 fails"));
    Ok(())
}

#[simulated]
async fn missing_file_empties_no_table_but_a_rollback_does() -> Result {
    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("offers.csv"), "id\n")?;
    let path = dir.path().to_owned();
    let cluster = Cluster::start(move || provider(&path, Kit::new())).await?;
    let call =
        async |name, arguments| -> Result<Value> { Ok(cluster.call_function(name, arguments)?.await?) };
    let publish_quests = async |text: &str| {
        let base64 = BASE64_STANDARD.encode(text);
        call("data.upload", json!({ "upload": "a", "file": "quests.csv", "offset": 0, "base64": base64 }))
            .await?;
        let report = call("data.check", json!({ "upload": "a", "files": 1 })).await?;
        call("data.publish", json!({ "hash": report["hash"] })).await
    };
    let without = call("data.list", json!({})).await?;
    let without = without["subjects"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["subject"] == "tables")
        .unwrap()["current"]
        .clone();

    publish_quests("id,counter,goal\na,wins,1").await?;
    let refusal = call("data.publish", json!({ "hash": without })).await.unwrap_err().to_string();
    assert!(refusal.contains("table quests has no file"), "{refusal}");
    let diff = call("data.diff", json!({ "to": without, "rollback": true })).await?;
    assert!(diff["harms"].to_string().contains("loses all its rows"), "{diff}");
    assert!(call("data.rollback", json!({})).await.is_err());
    let accept = Vec::from_iter(diff["harms"].as_array().unwrap().iter().map(|harm| &harm["name"]));
    assert_eq!(call("data.rollback", json!({ "accept": accept })).await?["state"], "published");

    publish_quests("id,counter,goal").await?;
    assert_eq!(call("data.publish", json!({ "hash": without })).await?["state"], "published");
    Ok(())
}

#[simulated]
async fn earlier_exclusions_do_not_apply_in_one_draw() -> Result {
    let rows = "loot: id=box, rolls=1, no_repeats=until empty
        loot_entries: table=box, id=moon, weight=1
        loot_entries: table=box, id=star, weight=1";
    let game = Game::start(rows).await?;
    game.run(|it, tx, ann| it.loot.draw(tx, ann, "box", 1)).await?;

    game.publish(&rows.replace("until empty", "in draw")).await?;
    let odds = game.run(|it, tx, ann| it.loot.odds(tx, ann, "box")).await?;
    assert_eq!(odds.chances.iter().map(|it| it.chance).collect::<Vec<_>>(), [0.5, 0.5]);
    Ok(())
}
