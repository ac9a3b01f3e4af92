//! Counters, resets, claims, streaks and passes.

use super::*;

const DAILY: &str =
    "quests: id=daily, counter=wins, goal=3, reward=coins:10, reset=0 4 * * *, zone=Europe/Berlin";

impl Game {
    async fn claim(&self, quest: &str) -> Result<Paid, linkstead::client::Error> {
        self.ann.request_once(QuestRequests::CLAIM, ClaimQuest::default().with_quest(quest)).await
    }

    pub(super) async fn progress(&self) -> Result<Vec<u64>> {
        Ok(self
            .ann
            .request(QuestRequests::LIST, empty())
            .await?
            .quests
            .iter()
            .map(|it| it.progress)
            .collect())
    }
}

#[simulated]
async fn reward_is_paid_once_per_period() -> Result {
    let mut game = Game::start(DAILY).await?;
    game.add("wins", 2).await?;
    refused(game.claim("daily").await, QuestError::NotFinished);
    game.add("wins", 5).await?;
    let (client, server) =
        tokio::join!(game.claim("daily"), game.run(|it, tx, ann| it.quests.claim(tx, ann, "daily")));
    assert!(client.is_ok() != server.is_ok());
    game.restart().await?;
    refused(game.claim("daily").await, QuestError::AlreadyClaimed);

    game.cluster.advance(DAY).await?;
    refused(game.claim("daily").await, QuestError::NotFinished);
    game.add("wins", 3).await?;
    game.claim("daily").await?;
    assert_eq!(game.balance("coins").await?, 20);
    Ok(())
}

/// Summer time begins on March 30, so that day's reset is an hour earlier in UTC.
#[simulated]
async fn reset_follows_the_zone_and_reaches_subscribers() -> Result {
    let game = Game::start(DAILY).await?;
    let mut list = game.ann.subscribe(QuestRequests::LIST, empty()).await?;
    assert_eq!(list.current()?.quests[0].ends_ms, unix_ms("03-02T03:00"));

    game.go_to("03-30T01:59:55").await?;
    game.add("wins", 2).await?;
    expect_value(&mut list, |page| page.quests[0].progress == 2).await?;
    let stored = || game.call("record.get", json!({ "table": "kit_counters", "key": "ann" }));
    let before = stored().await?;
    expect_value(&mut list, |page| page.quests[0].progress == 0).await?;
    assert_eq!(list.current()?.quests[0].ends_ms, unix_ms("03-31T02:00"));
    assert_eq!(stored().await?, before);
    Ok(())
}

#[simulated]
async fn moved_reset_repeats_no_claim() -> Result {
    let game = Game::start(DAILY).await?;
    game.add("wins", 3).await?;
    game.claim("daily").await?;
    game.publish(&DAILY.replace("0 4", "0 9")).await?;
    game.add("wins", 3).await?;
    refused(game.claim("daily").await, QuestError::AlreadyClaimed);
    Ok(())
}

#[simulated]
async fn only_progress_inside_the_window_counts() -> Result {
    let rows = "quests: id=all, counter=wins, goal=100
        quests: id=event, counter=wins, goal=5, from=2031-03-02 00:00Z, until=2031-03-03 00:00Z";
    let game = Game::start(rows).await?;
    game.add("wins", 10).await?;
    assert_eq!(game.progress().await?, [10]);
    game.go_to("03-02T12:00").await?;
    game.add("wins", 4).await?;
    assert_eq!(game.progress().await?, [14, 4]);

    game.go_to("03-03T00:00:01").await?;
    game.add("wins", 1).await?;
    refused(game.claim("event").await, QuestError::NoSuchQuest);
    game.publish(&rows.replace("03-03", "03-04")).await?;
    assert_eq!(game.progress().await?, [15, 4]);
    Ok(())
}

#[simulated]
async fn progress_survives_a_deleted_row_and_an_extension() -> Result {
    let event = "quests: id=event, counter=wins, goal=9, from=2031-03-01 00:00Z, until=2031-03-03 00:00Z";
    let game = Game::start(event).await?;
    game.add("wins", 4).await?;
    game.publish("").await?;
    game.add("wins", 1).await?;
    game.publish(&event.replace("03-03", "03-09")).await?;
    game.go_to("03-05T00:00").await?;
    game.add("wins", 2).await?;
    assert_eq!(game.progress().await?, [6]);
    Ok(())
}

#[simulated]
async fn calendar_counts_days_and_a_streak_breaks() -> Result {
    let rows = "quests: id=calendar, counter=kit.check_ins, goal=7, reset=monthly, step=daily, zone=UTC
        quests: id=streak2, counter=kit.check_ins, goal=2, step=daily, streak=yes, zone=UTC
        quests: id=streak3, counter=kit.check_ins, goal=3, step=daily, streak=yes, zone=UTC";
    let mut game = Game::start(rows).await?;
    game.ann.request(QuestRequests::CHECK_IN, empty()).await?;
    assert_eq!(game.progress().await?, [1, 1, 1]);

    game.go_to("03-02T23:59").await?;
    game.ann.request(QuestRequests::CHECK_IN, empty()).await?;
    game.go_to("03-03T23:59").await?;
    assert_eq!(game.progress().await?, [2, 2, 2]);
    game.go_to("03-04T00:01").await?;
    assert_eq!(game.progress().await?, [2, 2, 0]);

    game.ann = game.cluster.player("ann").await?;
    assert_eq!(game.progress().await?, [3, 2, 1]);
    game.go_to("04-01T00:01").await?;
    assert_eq!(game.progress().await?, [0, 2, 0]);
    Ok(())
}

#[simulated]
async fn paid_track_opens_with_its_earlier_progress() -> Result {
    let rows = "quests: id=free1, counter=xp, goal=100, reward=coins:1, from=2031-03-01 00:00Z
        quests: id=free2, counter=xp, goal=200, reward=coins:1, requires=free1, from=2031-03-01 00:00Z
        quests: id=paid1, counter=xp, goal=100, reward=gems:5, owns=pass:1, from=2031-03-01 00:00Z";
    let game = Game::start(rows).await?;
    game.add("xp", 200).await?;
    refused(game.claim("free2").await, QuestError::Locked);
    game.claim("free1").await?;
    game.claim("free2").await?;

    refused(game.claim("paid1").await, QuestError::Locked);
    game.purchase("pass").await?;
    assert_eq!(game.claim("paid1").await?.goods, [Goods::new("gems", 5)]);
    Ok(())
}

#[simulated]
async fn actions_of_the_kit_advance_counters() -> Result {
    let rows = "quests: id=a, group=intro, counter=kit.friends, goal=1
        quests: id=b, counter=kit.claims.intro, goal=5
        quests: id=c, counter=kit.purchases, goal=5
        quests: id=d, counter=kit.purchases.pass, goal=5";
    let game = Game::start(rows).await?;
    let bob = game.cluster.player("bob").await?;
    for (from, to) in [(&game.ann, &bob), (&bob, &game.ann)] {
        from.request(linkstead_kit::friends::FriendRequests::REQUEST, crate::world::id(to)).await?;
    }
    game.claim("a").await?;
    game.purchase("pass").await?;
    game.purchase("hat").await?;
    assert_eq!(game.progress().await?, [1, 1, 2, 1]);
    Ok(())
}

#[simulated]
async fn pages_list_each_quest_of_a_group_once() -> Result {
    let rows = (0..8).map(|at| format!("quests: id=q{at}, group=g{}, counter=wins, goal=1", at % 2));
    let game = Game::start(&rows.collect::<Vec<_>>().join("\n")).await?;
    for (after, ids, next) in [("", ["q1", "q3"], "q3"), ("q3", ["q5", "q7"], "")] {
        let request = ListQuests::default()
            .with_group("g1")
            .with_page(Paging::default().with_after(after).with_count(2));
        let page = game.ann.request(QuestRequests::LIST, request).await?;
        assert_eq!(page.quests.iter().map(|it| &it.id).collect::<Vec<_>>(), ids);
        assert_eq!(page.next, next);
    }
    Ok(())
}

#[simulated]
async fn counters_are_limited_and_only_grow() -> Result {
    let game = Game::start("").await?;
    for name in ["", "two words", "kit.logins"] {
        assert!(game.add(name, 1).await.unwrap_err().to_string().contains("INVALID_COUNTER"));
    }
    game.run(|it, tx, ann| (0..256).try_for_each(|at| it.counters.add(tx, ann, &format!("c{at}"), 5)))
        .await?;
    assert!(game.add("further", 1).await.unwrap_err().to_string().contains("256 counters"));

    game.add("c0", u64::MAX).await?;
    game.run(|it, tx, ann| {
        [9, 7].into_iter().try_for_each(|level| it.counters.raise_to(tx, ann, "c1", level))
    })
    .await?;
    let totals =
        game.run(|it, tx, ann| tx.each(["c0", "c1"], |tx, name| it.counters.get(tx, ann, name))).await?;
    assert_eq!(totals, [u64::MAX, 9]);
    Ok(())
}

#[simulated]
async fn counters_of_deleted_quests_go_at_the_limit() -> Result {
    let row = |at| format!("quests: id=q{at}, counter=kit.draws.t{at}, goal=1\n");
    let loot =
        |at| format!("loot: id=t{at}, rolls=1\nloot_entries: table=t{at}, id=a, weight=1, reward=dust:1\n");
    let rows = |at| row(at) + &loot(at);
    let game = Game::start(&(0..256).map(rows).collect::<String>()).await?;
    let draw = |at: u32| game.run(move |it, tx, ann| it.loot.draw(tx, ann, &format!("t{at}"), 1));
    for at in 0..256 {
        draw(at).await?;
    }
    let totals = || {
        game.run(|it, tx, ann| {
            tx.each([0, 1, 256], |tx, at| it.counters.get(tx, ann, &format!("kit.draws.t{at}")))
        })
    };

    game.publish(&(rows(0) + &rows(256))).await?;
    assert_eq!(totals().await?, [1, 1, 0]);
    draw(256).await?;
    assert_eq!(totals().await?, [1, 0, 1]);
    Ok(())
}
