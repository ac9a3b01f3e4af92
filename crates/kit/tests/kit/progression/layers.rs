//! Experiments that exclude each other, and the warnings about those that do not.

use super::*;

const ONE: &str = "experiments: id=one, version=1, share=100%, variants=a:1|b:1, layer=price";
const TWO: &str = "experiments: id=two, version=1, share=100%, variants=a:1|b:1, layer=price";
const OVERRIDES: &str = "overrides: setting=game.event.bonus, audience=one/a, value=1
    overrides: setting=game.event.bonus, audience=two/a, value=2
    overrides: setting=game.event.bonus, audience=two/b, value=3";

impl Game {
    /// Exposes players, and returns for each its variants in `one` and `two`, with `-` for none.
    async fn places(&self, numbers: std::ops::Range<u32>) -> Result<Vec<String>> {
        let mut places = Vec::new();
        for number in numbers {
            let player = account(&self.cluster.player(&format!("p{number}")).await?);
            let place = self.run(|it, tx, _| {
                let variant =
                    |id| Ok(it.segments.variant(tx, &player, id)?.unwrap_or_else(|| "-".to_owned()));
                ["one", "two"].map(variant).into_iter().collect()
            });
            places.push(place.await?);
        }
        Ok(places)
    }
}

/// Python's hashlib gives these for the formula in the guide.
#[simulated]
async fn layer_divides_players_whichever_is_read_first() -> Result {
    let game = Game::start(&format!("{ONE}\n{TWO}")).await?;
    assert_eq!(game.places(0..12).await?.join(" "), "-a a- a- -b -b -b -b -a -a a- -a b-");
    Ok(())
}

#[simulated]
async fn experiment_takes_no_player_that_it_does_not_want() -> Result {
    let game = Game::start("").await?;
    for (version, cells) in
        [(1, "share=0%"), (2, "share=1, segment=none"), (3, "share=1, from=2031-04-01 00:00Z")]
    {
        let one = ONE.replace("version=1", &format!("version={version}"));
        let two = TWO.replace("share=100%", cells);
        game.publish(&format!("{one}\n{two}\nsegments: id=none, condition=wins > 0")).await?;
        assert!(game.places(0..12).await?.iter().all(|it| it == "a-" || it == "b-"), "{cells}");
    }
    Ok(())
}

#[simulated]
async fn players_stay_until_their_experiment_leaves_the_layer() -> Result {
    let game = Game::start(&ONE.replace(", layer=price", "")).await?;
    let first = game.places(0..12).await?;
    game.publish(&format!("{ONE}\n{TWO}")).await?;
    assert_eq!(game.places(0..12).await?, first);

    game.publish(TWO).await?;
    assert!(game.places(0..12).await?.iter().all(|it| it == "-a" || it == "-b"));
    game.call_accepting("data.rollback", json!({})).await?;
    assert_eq!(game.places(0..12).await?, first, "the earlier exposure decides");
    Ok(())
}

#[simulated]
async fn view_follows_the_end_of_another_experiment() -> Result {
    let one = format!("{ONE}, until=2031-03-02 12:00Z");
    let game = Game::start(&one).await?;
    game.is_in("one/a").await?;
    let two = TWO.replace("b:1", "b:0");
    game.publish(&format!("{one}\n{two}\nquests: id=for_two, counter=wins, goal=1, audience=two/a")).await?;
    game.go_to("03-02T11:59:55").await?;

    let mut list = game.ann.subscribe(QuestRequests::LIST, empty()).await?;
    assert_eq!(list.current()?.quests, []);
    expect_value(&mut list, |page| page.quests.len() == 1).await.map(drop)
}

#[simulated]
async fn forced_variant_takes_the_layer_until_it_is_cleared() -> Result {
    let game = Game::start(ONE).await?;
    let first = game.places(0..1).await?;
    game.publish(&format!("{ONE}\n{TWO}")).await?;

    for (experiment, place) in [("two", "-b"), ("one", "b-"), ("two", "-b")] {
        game.call(
            "support.variant.set",
            json!({ "account": "p0", "experiment": experiment, "variant": "b" }),
        )
        .await?;
        assert_eq!(game.places(0..1).await?, [place]);
    }
    for experiment in ["one", "two"] {
        game.call("support.variant.clear", json!({ "account": "p0", "experiment": experiment })).await?;
    }
    assert_eq!(game.places(0..1).await?, first);
    Ok(())
}

#[simulated]
async fn check_and_publication_warn_of_an_overlap() -> Result {
    let game = Game::start("").await?;
    let overlapping = format!("{ONE}\n{}\n{OVERRIDES}", TWO.replace("=price", "=prize"));
    let report = game.check(&overlapping).await?;
    assert_eq!(report["warnings"].as_array().unwrap().len(), 1, "{report}");
    assert!(game.warnings(&overlapping).await?.contains("both override game.event.bonus"));

    for rows in [
        overlapping.replace("=prize", "=price"),
        overlapping.replace("bonus, audience=one", "discount, audience=one"),
        overlapping
            .replace("layer=price", "until=2031-04-01 00:00Z")
            .replace("layer=prize", "from=2031-04-01 00:00Z"),
    ] {
        assert_eq!(game.warnings(&rows).await?, "[]", "{rows}");
    }
    game.publish(&overlapping).await
}

#[simulated]
async fn publication_names_a_changed_layer() -> Result {
    let together = format!("{ONE}\n{TWO}");
    let apart = together.replace(", layer=price", "");
    let game = Game::start(&apart).await?;
    assert!(game.warnings(&together).await?.contains("a player in both leaves the later one"));
    assert!(!game.warnings(&together.replace("version=1", "version=2")).await?.contains("exclude"));

    game.publish(&together).await?;
    for rows in [&apart, ONE] {
        assert!(game.warnings(rows).await?.contains("no longer exclude each other"), "{rows}");
    }
    assert_eq!(game.warnings(&format!("{together}\n{}", ONE.replace("=one", "=three"))).await?, "[]");
    Ok(())
}

#[simulated]
async fn stored_bundle_without_the_column_starts() -> Result {
    #[derive(Row)]
    #[row(table = "experiments")]
    #[expect(dead_code, reason = "only the bundle needs them")]
    struct Experiment {
        #[row(key)]
        id: String,
        version: u32,
        share: f64,
        variants: Vec<linkstead::data::ItemCount>,
    }

    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("offers.csv"), "id")?;
    std::fs::write(
        dir.path().join("experiments.csv"),
        "id,version,share,variants\none,1,1,a:1\ntwo,1,1,b:1",
    )?;
    let earlier = Schema::new().table::<OfferRow>().table::<Experiment>().build(&dir, &empty())?.bundle;
    let path = dir.path().join("earlier.bundle");
    std::fs::write(&path, earlier.bytes())?;

    let cluster = Cluster::start(move || provider(&path, Kit::new())).await?;
    cluster.player("ann").await?;
    let shown = cluster.call_function("segments.explain", json!({ "account": "ann" }))?.await?;
    assert_eq!([&shown["experiments"][0]["variant"], &shown["experiments"][1]["variant"]], ["a", "b"]);
    Ok(())
}
