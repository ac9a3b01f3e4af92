//! The mistakes that `data check` and a publication report.

use super::*;

/// Each line has rows, separated by `&`, and a part of the error.
const MISTAKES: &str = "\
quests: id=a b, counter=wins, goal=1 => an id has
quests: id=a, counter=wnis, goal=1 => the game has no counter
quests: id=a, counter=kit.login, goal=1 => the kit has no counter
quests: id=a, counter=wins, goal=1, reward=typo:1 => is no asset
quests: id=a, counter=wins, goal=1, reward=loot/chset:1 => no valid row of the table loot
quests: id=a, counter=wins, goal=1, reward=energy/stamnia:1 => no valid row of the table energy
energy: id=a, cap=5, interval=1m & quests: id=a, counter=wins, goal=1, reward=energy/a:1000001 => 1 to 1000000 points
energy: id=a, cap=5, interval=1m & quests: id=a, counter=wins, goal=1, owns=energy/a:1 => takes only assets
energy: id=a, cap=5, interval=1m, refill_price=energy/a:1 => takes only assets
loot: id=a, rolls=1 & loot_entries: table=a, id=x, weight=1, reward=loot/a:1 => use the column nested
loot: id=a, rolls=20 & loot_entries: table=a, id=x, weight=1 & quests: id=a, counter=wins, goal=1, reward=loot/a:51 => 1 to 50 draws
loot: id=a, rolls=20 & loot_entries: table=a, id=x, weight=1 & quests: id=a, counter=wins, goal=1, reward=loot/a:50|loot/a:1 => over 1000
quests: id=a, counter=wins, goal=1, reward=coins:0 => must be 1 to
quests: id=a, counter=wins, goal=1, reward=coins:-5 => -5
quests: id=a, counter=wins, goal=1, requires=b & quests: id=b, counter=wins, goal=1, requires=a => a cycle
quests: id=a, counter=wins, goal=1, reset=daily => needs a time zone
quests: id=a, counter=wins, goal=1, reset=dayly, zone=UTC => is no schedule
quests: id=a, counter=wins, goal=1, reset=* 4 * * *, zone=UTC => every minute
quests: id=a, counter=kit.draws.chset, goal=1 => does not exist
quests: id=a, counter=kit.energy.stamnia, goal=1 => does not exist
quests: id=a, group=daily, counter=kit.claims.dialy, goal=1 => does not exist
quests: id=a, counter=wins, goal=1, reset=daily, zone=Berlin => not a time zone
quests: id=a, counter=wins, goal=1, streak=yes => needs a step
quests: id=a, counter=wins, goal=1, from=2031-02-01 00:00Z, until=2031-01-01 00:00Z => after the start
quests: id=a, counter=wins, goal=1, audience=whales => neither a segment
quests: id=a, counter=kit.check_ins, goal=7 => at any time
loot: id=a, rolls=1 => no valid row
loot: id=a, rolls=1 & loot_entries: table=a, id=x, weight=0 => a weight above 0
loot: id=a, rolls=0 & loot_entries: table=a, id=x, reward=coins:1 => either a weight
loot: id=a, rolls=1 & loot_entries: table=a, id=x, weight=1, nested=a => nested in a cycle
loot: id=a, rolls=2, no_repeats=in draw & loot_entries: table=a, id=x, weight=1 => without repeats
loot: id=a, rolls=4000000000 & loot_entries: table=a, id=x, weight=1 => a draw may take over
loot: id=a, rolls=1 & loot_entries: table=a, id=x, weight=1, pity=0 => pity is at least 2
loot: id=a, rolls=1, no_repeats=until empty & loot_entries: table=a, id=x, weight=1, pity=5 => able to repeat
energy: id=a, cap=5, interval=0s => use 1s to 31d
energy: id=a, cap=5, interval=1m, refill=6, refill_price=gems:1 => the cap plus the overfill
segments: id=a, condition=wins => no comparison
segments: id=a, condition=wins > 1 and => no comparison
segments: id=a, condition=age > 7 => such as 7d
segments: id=a, condition=age < 30M => minutes or months
quests: id=a, counter=wins, goal=1, owns=pass:1|pass:1 => list it once
segments: id=a, condition=age = 7d => exact to the millisecond
segments: id=a, condition=(wins > 1) => no parentheses
experiments: id=a, version=1, share=50, variants=x:1 => percent sign
experiments: id=a, version=1, share=1, variants=x:1|x:1 => different variants
segments: id=a, condition=xp > 1 & overrides: setting=bonus, audience=a, value=1 => game.event
segments: id=a, condition=xp > 1 & overrides: setting=game.event.bouns, audience=a, value=1 => game.event.bouns
segments: id=a, condition=xp > 1 & overrides: setting=game.event.bonus, audience=a, value=high => game.event.bonus";

#[simulated]
async fn check_names_each_mistake() -> Result {
    let game = Game::start("").await?;
    for (rows, expected) in MISTAKES.lines().map(|line| line.split_once(" => ").unwrap()) {
        let errors = game.check(&rows.replace(" & ", "\n")).await?["errors"].to_string();
        assert!(errors.contains(expected) && !errors.contains("panicked"), "{rows}: {errors}");
    }
    Ok(())
}

#[simulated]
async fn publication_compares_goods_with_the_catalog() -> Result {
    let game = Game::start("").await?;
    for (rows, expected) in [
        ("quests: id=a, counter=wins, goal=1, reward=ghost:1", "which is no asset"),
        ("loot: id=a, rolls=1\nloot_entries: table=a, id=x, weight=1, reward=sword:2", "at most 1"),
        ("quests: id=a, counter=wins, goal=1, reward=sword:50|sword:1", "at most 50"),
        ("energy: id=a, cap=1, interval=1m, refill_price=sword:1", "only countable"),
    ] {
        let error = game.publish(rows).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
    Ok(())
}

#[simulated]
async fn build_with_new_parts_starts_on_an_earlier_bundle() -> Result {
    let dir = tempfile::tempdir()?;
    std::fs::write(dir.path().join("offers.csv"), "id,goods,price,audience,from_ms\ngift,gems:1,,,")?;
    let earlier = Schema::new().table::<OfferRow>().build(&dir, &empty())?.bundle;
    let path = dir.path().join("earlier.bundle");
    std::fs::write(&path, earlier.bytes())?;

    let cluster = Cluster::start(move || provider(&path, Kit::new())).await?;
    let ann = cluster.player("ann").await?;
    assert_eq!(ann.request(ShopRequests::OFFERS, empty()).await?.offers.len(), 1);
    assert_eq!(ann.request(QuestRequests::LIST, empty()).await?.quests, []);
    Ok(())
}
