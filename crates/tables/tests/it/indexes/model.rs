//! Random writes on two providers, compared with a `BTreeMap`.

use std::collections::BTreeMap;

use servers::Rng;
use tables::index::Query;
use tables::jobs::JobState;
use tables::{Db, Error, Table};

use super::{Cluster, Hero, assert_consistent, find, hero, reaches};

const KEYS: u64 = 40;
const GUILDS: [&str; 6] = ["", "a", "A", "ab", "a\0", "b"];

type Model = BTreeMap<u64, Hero>;

fn random_hero(rng: &mut Rng) -> Hero {
    let name = format!("{}{}", rng.pick(&["n", "N"]).unwrap(), rng.below(60));
    let guild = rng.pick(&GUILDS).filter(|_| !rng.one_in(5));
    hero(if rng.one_in(6) { "" } else { &name }, guild, rng.below(5) as i32 - 2)
}

fn or_removal(hero: Hero, rng: &mut Rng) -> Option<Hero> {
    (!rng.one_in(4)).then_some(hero)
}

/// Changes up to three records in one transaction.
async fn write(rng: &mut Rng, db: &Db, heroes: &Table<u64, Hero>, model: &mut Model) {
    let writes: Vec<_> =
        (0..=rng.below(3)).map(|_| (rng.below(KEYS), or_removal(random_hero(rng), rng))).collect();
    let result = db.run(|tx| {
        writes.iter().try_for_each(|(key, hero)| match hero {
            Some(hero) => heroes.put(tx, key, hero.clone()),
            None => heroes.remove(tx, key).map(drop),
        })
    });
    let result = result.await;
    let mut after = model.clone();
    for (key, hero) in writes {
        after.remove(&key);
        after.extend(hero.map(|hero| (key, hero)));
    }
    let mut names: Vec<_> =
        after.values().map(|hero| hero.name.to_lowercase()).filter(|name| !name.is_empty()).collect();
    names.sort();
    if names.windows(2).any(|pair| pair[0] == pair[1]) {
        assert!(matches!(result, Err(Error::Duplicate { index: "by_name", .. })), "{result:?}");
    } else {
        assert_eq!(result, Ok(()));
        *model = after;
    }
}

async fn compare_query(rng: &mut Rng, heroes: &Table<u64, Hero>, model: &Model) {
    let given = rng.pick(&GUILDS).unwrap().to_owned();
    let guild = given.to_lowercase();
    let level = rng.below(5) as i32 - 2;
    let kind = rng.below(5);
    let is_reverse = rng.one_in(2);
    let query = || -> Query<'_, u64, Hero, (String, i32)> {
        let all = heroes.query(Hero::BY_GUILD);
        let selected = match kind {
            0 => all.equal(&(given.clone(),)),
            1 => all.starts_with(&(given.clone(),)),
            2 => all.equal(&(given.clone(),)).range((given.clone(), level)..),
            3 => all.range(..=(given.clone(), level)),
            _ => all.range((std::ops::Bound::Excluded((given.clone(),)), std::ops::Bound::Unbounded)),
        };
        if is_reverse { selected.reverse() } else { selected }
    };
    let values =
        model.iter().filter_map(|(key, hero)| Some((hero.guild.as_ref()?.to_lowercase(), hero.level, *key)));
    let selected = values.filter(|(own, own_level, _)| match kind {
        0 => *own == guild,
        1 => own.starts_with(&guild),
        2 => *own == guild && *own_level >= level,
        3 => (own, *own_level) <= (&guild, level),
        _ => *own > guild,
    });
    let mut expected: Vec<_> = selected.collect();
    expected.sort();
    if is_reverse {
        expected.reverse();
    }
    let mut found = Vec::new();
    let mut next = Some(String::new());
    while let Some(cursor) = next {
        let page = query().after(&cursor).page(rng.between(1, 8) as usize).await.unwrap();
        found.extend(page.records.into_iter().map(|(key, hero)| (key, Hero::clone(&hero))));
        next = page.next;
    }
    let expected: Vec<_> = expected.into_iter().map(|(_, _, key)| (key, model[&key].clone())).collect();
    assert_eq!(found, expected, "query {kind} of {given:?}, {level}");
}

#[tokio::test]
async fn indexes_match_the_model() {
    for seed in 0..6 {
        println!("seed {seed}");
        let rng = &mut Rng::new(seed);
        let cluster = Cluster::new();
        let mut providers = ["game-1", "game-2"].map(|node| cluster.join::<Hero>(node));
        let mut model = Model::new();
        for step in 0..150 {
            let at = rng.below(2) as usize;
            if rng.one_in(40) {
                providers[at].0.stop().await;
                providers[at] = cluster.join(&format!("game-{seed}-{step}"));
            }
            let (db, heroes) = &providers[at];
            write(rng, db, heroes, &mut model).await;
            let name = format!("n{}", rng.below(60));
            let owner = model.iter().find(|(_, hero)| hero.name.to_lowercase() == name).map(|(key, _)| *key);
            assert_eq!(find(db, heroes, &name.to_uppercase()).await, Ok(owner));
            if rng.one_in(3) {
                // A scan writes the other provider's commits.
                providers[1 - at].1.scan(.., 1).await.unwrap();
                compare_query(rng, heroes, &model).await;
            }
        }
        assert_consistent(&providers[0].0).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn build_beside_writes_misses_nothing() {
    for seed in 0..3 {
        println!("seed {seed}");
        let rng = &mut Rng::new(seed);
        let (cluster, old, _) = Cluster::with_heroes(600).await;
        old.stop().await;
        let providers = ["game-1", "game-2"].map(|node| cluster.join::<Hero>(node));
        let mut number = 0;
        while providers[0].0.jobs().iter().any(|job| job.state != JobState::Done) {
            let (db, heroes) = &providers[rng.below(2) as usize];
            let key = rng.below(700);
            number += 1;
            let written = or_removal(Hero { name: format!("new {number}"), ..random_hero(rng) }, rng);
            let writing = db.run(|tx| match &written {
                Some(hero) => heroes.put(tx, &key, hero.clone()),
                None => heroes.remove(tx, &key).map(drop),
            });
            writing.await.unwrap();
        }
        reaches(&providers[1].0, "by_name", JobState::Done).await;
        providers[1].1.scan(.., 1).await.unwrap();
        assert_consistent(&providers[0].0).await;
    }
}
