//! The warnings and notes of `data check`, its newer errors, and its work at the limits.

use super::*;

const NESTED: &str = "loot: id=pack, rolls=1, price=coins:1
    loot_entries: table=pack, id=x, weight=1, nested=winter
    loot_entries: table=winter, id=y, weight=1
    segments: id=payers, condition=purchases > 0
    loot: id=winter, rolls=1";

/// Each line has rows, separated by `&`, and a part of the warning, or `[]` for none.
const WARNINGS: &str = "\
quests: id=a, counter=wins, goal=1, zone=UTC => applies only to reset and step
quests: id=a, counter=wins, goal=0, step=daily, zone=UTC => makes a gift
quests: id=a, counter=wins, goal=1, reset=0 4 * * * *, zone=UTC => with six fields
quests: id=a, counter=wins, goal=1, reset=0 0 4 * * *, zone=UTC => []
quests: id=a, counter=wins, goal=8, reset=weekly, step=daily, zone=UTC => at most 7 steps
quests: id=a, counter=wins, goal=7, reset=weekly, step=daily, zone=UTC => []
quests: id=a, counter=wins, goal=31, reset=monthly, step=daily, zone=UTC, from=2031-04-01 00:00Z => []
quests: id=a, counter=wins, goal=4, step=daily, zone=UTC, from=2031-04-01 00:00Z, until=2031-04-04 00:00Z => at most 3 steps
quests: id=a, counter=wins, goal=400, step=daily, zone=UTC, until=2031-04-04 00:00Z => []
quests: id=a, counter=wins, goal=1, reset=monthly, zone=UTC, from=2031-04-02 00:00Z, until=2031-04-09 00:00Z => does not occur
quests: id=a, group=g, counter=wins, goal=1 & quests: id=b, group=g, counter=kit.claims.g, goal=2 => only 1 other
quests: id=a, group=g, counter=wins, goal=1, reset=daily, zone=UTC & quests: id=b, counter=kit.claims.g, goal=2 => []
segments: id=s, condition=xp > 1 & quests: id=a, counter=xp, goal=1, audience=s & quests: id=b, counter=xp, goal=1, requires=a => players outside
quests: id=a, counter=kit.guilds, goal=1 => never grows
quests: id=a, counter=kit.trades, goal=1 => never grows
quests: id=a, counter=kit.friends, goal=1 => []
loot: id=a, rolls=1 & loot: id=b, rolls=1 & loot_entries: table=a, id=x, weight=1, nested=b & loot_entries: table=b, id=x, weight=1 & quests: id=a, counter=kit.draws.b, goal=1 => nested draws do not count
loot: id=a, rolls=1 & loot_entries: table=a, id=x, weight=1, pity=10 & loot_entries: table=a, id=y, weight=1, pity=90 => due in one roll
loot: id=a, rolls=1, no_repeats=in draw & loot_entries: table=a, id=x, weight=1 => a draw of one roll
loot: id=a, rolls=0, no_repeats=until empty & loot_entries: table=a, id=x, guaranteed=yes => always repeat
energy: id=a, cap=1, interval=1m, full_text=Full => without push notifications";

#[simulated]
async fn check_warns_of_each_doubtful_cell() -> Result {
    let game = Game::start("").await?;
    for (rows, expected) in WARNINGS.lines().map(|line| line.split_once(" => ").unwrap()) {
        let report = game.check(&rows.replace(" & ", "\n")).await?;
        assert_eq!(report["errors"], json!([]), "{rows}");
        assert!(report["warnings"].to_string().contains(expected), "{rows}: {report}");
    }
    Ok(())
}

#[simulated]
async fn check_shows_the_next_times_of_each_schedule_once() -> Result {
    let row = |id| format!("quests: id={id}, counter=wins, goal=1, reset=0 4 * * *, zone=Asia/Shanghai\n");
    let notes = Game::start("").await?.check(&(row("a") + &row("b"))).await?["notes"].take();
    assert_eq!(notes.as_array().unwrap().len(), 1);
    assert_eq!(
        notes[0]["text"],
        r#""0 4 * * *" in Asia/Shanghai is next at Sun 2031-03-02 04:00:00, Mon 2031-03-03 04:00:00, Tue 2031-03-04 04:00:00"#
    );
    Ok(())
}

#[simulated]
async fn nested_table_must_be_open_with_its_parent() -> Result {
    let game = Game::start("").await?;
    for cells in ["until=2020-01-01 00:00Z", "from=2099-01-01 00:00Z", "audience=payers"] {
        let rows = format!("{NESTED}, {cells}");
        assert!(game.check(&rows).await?["errors"].to_string().contains("a nested draw ignores"), "{cells}");

        let sold = game.check(&format!("{rows}, price=coins:1")).await?;
        assert!(sold["warnings"].to_string().contains("a nested draw ignores"), "{sold}");

        let alike = game.check(&rows.replace("price=coins:1", &format!("price=coins:1, {cells}"))).await?;
        assert_eq!([&alike["errors"], &alike["warnings"]], [&json!([]); 2]);
    }
    Ok(())
}

/// The bundle has cells that an earlier release accepted.
#[simulated]
async fn stored_bundle_with_newer_errors_starts_and_is_rolled_back_to() -> Result {
    #[derive(Row)]
    #[row(table = "segments")]
    struct Segment {
        #[row(key)]
        id: String,
        #[expect(dead_code, reason = "only the bundle needs it")]
        condition: String,
    }

    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("offers.csv"), "id")?;
    std::fs::write(dir.path().join("segments.csv"), "id,condition\nnew,age < 30M")?;
    let earlier = Schema::new().table::<OfferRow>().table::<Segment>().build(&dir, &empty())?.bundle;
    let path = dir.path().join("earlier.bundle");
    std::fs::write(&path, earlier.bytes())?;

    let cluster = Cluster::start(move || provider(&path, Kit::new())).await?;
    let call =
        async |name, arguments| -> Result<Value> { Ok(cluster.call_function(name, arguments)?.await?) };
    let base64 = BASE64_STANDARD.encode("id,condition\nnew,age < 30m");
    call("data.upload", json!({ "upload": "a", "file": "segments.csv", "offset": 0, "base64": base64 }))
        .await?;
    let report = call("data.check", json!({ "upload": "a", "files": 1 })).await?;
    call("data.publish", json!({ "hash": report["hash"] })).await?;

    let warnings = call("data.diff", json!({ "to": earlier.hash() })).await?["warnings"].to_string();
    assert!(warnings.contains("minutes or months"), "{warnings}");
    assert_eq!(call("data.rollback", json!({})).await?["hash"], earlier.hash());
    Ok(())
}

#[simulated]
async fn override_is_read_like_a_column_of_its_type() -> Result {
    let rows = "segments: id=all, condition=xp >= 0
        overrides: setting=game.event.bonus, audience=all, value=15.0
        overrides: setting=game.event.has_ads, audience=all, value=yes
        overrides: setting=game.event.banner, audience=all, value=5M";
    let game = Game::start(rows).await?;
    let event = game.run(|it, tx, ann| it.segments.settings(tx, ann, &it.event)).await?;
    assert_eq!((event.bonus, event.has_ads, &*event.banner), (15, true, "5M"));

    for (old, new, cause) in
        [("15.0", "12.5", "not a whole number"), ("banner", "length", "minutes or months")]
    {
        let errors = game.check(&rows.replace(old, new)).await?["errors"].to_string();
        assert!(errors.contains(cause), "{errors}");
    }
    let set = game.call("data.set", json!({ "subject": "game.event", "values": { "length": "5M" } })).await;
    assert!(set.unwrap_err().to_string().contains("minutes or months"));
    Ok(())
}

#[simulated]
async fn table_of_the_game_refers_to_those_of_the_kit() -> Result {
    #[derive(Row)]
    #[row(table = "monsters")]
    #[expect(dead_code, reason = "only the check reads them")]
    struct Monster {
        #[row(key)]
        id: String,
        #[row(references = linkstead_kit::loot::LootRow)]
        drops: String,
        #[row(references = linkstead_kit::quests::QuestRow)]
        quest: Option<String>,
        #[row(references = linkstead_kit::energy::EnergyRow)]
        energy: Option<String>,
        #[row(references = linkstead_kit::segments::SegmentRow)]
        segment: Option<String>,
        #[row(references = linkstead_kit::segments::ExperimentRow)]
        experiment: Option<String>,
    }

    let dir = tempfile::tempdir()?;
    files(ONE_OF_EACH).iter().try_for_each(|(name, text)| std::fs::write(dir.path().join(name), text))?;
    std::fs::write(
        dir.path().join("monsters.csv"),
        "id,drops,quest,energy,experiment\nrat,pack,first,stamina,test",
    )?;
    let path = dir.path().to_owned();
    let cluster =
        Cluster::start(move || provider(&path, Kit::new()).extend_data(Schema::new().table::<Monster>()))
            .await?;

    let base64 = BASE64_STANDARD.encode("id,drops\nrat,pakc");
    let piece = json!({ "upload": "a", "file": "monsters.csv", "offset": 0, "base64": base64 });
    cluster.call_function("data.upload", piece)?.await?;
    let report = cluster.call_function("data.check", json!({ "upload": "a", "files": 1 }))?.await?;
    assert_eq!(report["errors"][0]["text"], r#"table loot has no row with the key "pakc""#);
    Ok(())
}

/// Each quest lasts 32 hours and has a group of its own. 9,500 loot tables nest one with 499 histories.
#[simulated]
async fn tables_are_checked_at_their_limits() -> Result {
    let hour = |at: i64| jiff::Timestamp::from_second(2_000_000_000 + 3_600 * at).unwrap();
    let quests = |hours: i64| {
        let row = |at| format!("q{at},g{at},wins,1,{},{}\n", hour(at), hour(at + hours));
        let claims = (0..1_000).map(|at| format!("c{at},,kit.claims.g{at},1,,\n"));
        format!("id,group,counter,goal,from,until\n{}", (0..9_000).map(row).chain(claims).collect::<String>())
    };
    let tables =
        (0..9_500).map(|at| format!("t{at},1,\n")).chain((0..499).map(|at| format!("h{at},1,until empty\n")));
    let entries = (0..9_500).map(|at| format!("t{at},a,1,hub\n"));
    let entries = entries.chain((0..499).map(|at| format!("hub,e{at},1,h{at}\nh{at},a,1,\n")));
    let loot = [
        ("loot.csv".to_owned(), format!("id,rolls,no_repeats\nhub,1,\n{}", tables.collect::<String>())),
        ("loot_entries.csv".to_owned(), format!("table,id,weight,nested\n{}", entries.collect::<String>())),
    ];

    let game = Game::start("").await?;
    assert_eq!(game.check_files(&loot).await?["errors"], json!([]));
    assert_eq!(game.check_files(&[("quests.csv".to_owned(), quests(32))]).await?["errors"], json!([]));
    let report = game.check_files(&[("quests.csv".to_owned(), quests(33))]).await?;
    assert_eq!(report["error_count"], 9_000 - 32);
    Ok(())
}
