//! Seeded random transactions on two providers, with savepoints, aborts and restarts, compared with a `BTreeMap`
//! and a `VecDeque`. In the end no page may remain in the storage.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, RangeBounds};

use servers::Rng;
use tables::collections::{OrderedMap, TRIM_ENTRIES_MAX};
use tables::{Db, Error, Record, Tx};

use super::{Line, Lines, line, patient, until_pages};
use crate::world::{backend, pair_at};

const OWNERS: [u8; 2] = [0, u8::MAX];
const KEYS: u64 = 600;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "note", id = 22, key = (u8, (u16, String)), durability = "grouped")]
struct Note {
    #[prost(string, tag = "1")]
    text: String,
}

type NoteKey = (u16, String);

#[derive(Clone, Default)]
struct Model {
    notes: BTreeMap<NoteKey, Note>,
    lines: VecDeque<(u64, Line)>,
    last_number: u64,
}

/// The collections at one provider.
struct Game {
    db: Db,
    notes: OrderedMap<u8, NoteKey, Note>,
    lines: Lines,
}

/// The random choices of one transaction. Every attempt starts from the same ones.
struct Choices {
    rng: Rng,
    /// Long keys and values make deep trees from few entries.
    padding: u64,
    /// The share of insertions among the changes, in percent.
    growth: u64,
}

impl Choices {
    fn key(&mut self) -> NoteKey {
        let number = self.rng.below(KEYS);
        (number as u16, "k".repeat((number * 7_919 % (self.padding + 1)) as usize))
    }

    fn text(&mut self) -> String {
        let padding = if self.rng.one_in(100) { 10_000 } else { self.rng.below(self.padding + 1) };
        format!("{}{}", self.rng.below(1_000), "v".repeat(padding as usize))
    }

    fn bound<K>(&mut self, key: K) -> Bound<K> {
        match self.rng.below(3) {
            0 => Bound::Unbounded,
            1 => Bound::Included(key),
            _ => Bound::Excluded(key),
        }
    }
}

/// Returns the expected entries and `next` of a range read.
fn expected<K: Clone, V>(mut all: impl Iterator<Item = (K, V)>, count: usize) -> (Vec<(K, V)>, Option<K>) {
    let entries: Vec<_> = all.by_ref().take(count).collect();
    let next = all.next().and(entries.last()).map(|(key, _)| key.clone());
    (entries, next)
}

impl Game {
    fn open(db: Db) -> Self {
        Self { notes: db.ordered_map().unwrap(), lines: db.queue().unwrap(), db }
    }

    fn change_map(
        &self,
        tx: &mut Tx,
        owner: u8,
        model: &mut Model,
        choices: &mut Choices,
    ) -> Result<(), Error> {
        let key = choices.key();
        let note = Note { text: choices.text() };
        if choices.rng.one_in(2_000) {
            self.notes.clear(tx, &owner)?;
            model.notes.clear();
        } else if choices.rng.one_in(10) {
            let before = self.notes.update(tx, &owner, &key, |old| std::mem::replace(old, note.clone()))?;
            assert_eq!(before, model.notes.get_mut(&key).map(|old| std::mem::replace(old, note)));
        } else if choices.rng.one_in(20) {
            self.notes.update_or_default(tx, &owner, &key, |note| note.text.push('+'))?;
            model.notes.entry(key).or_default().text.push('+');
        } else if choices.rng.chance(choices.growth) {
            assert_eq!(self.notes.insert(tx, &owner, &key, note.clone())?, model.notes.insert(key, note));
        } else {
            let key = model.notes.range(&key..).next().map_or(&key, |(key, _)| key).clone();
            assert_eq!(self.notes.remove(tx, &owner, &key)?, model.notes.remove(&key));
        }
        Ok(())
    }

    fn change_queue(
        &self,
        tx: &mut Tx,
        owner: u8,
        model: &mut Model,
        choices: &mut Choices,
    ) -> Result<(), Error> {
        if choices.rng.one_in(2_000) {
            self.lines.clear(tx, &owner)?;
            model.lines.clear();
        } else if choices.rng.chance(choices.growth) {
            let line = line(choices.text());
            let len_max = if choices.rng.one_in(200) { 100 } else { 250 };
            model.last_number += 1;
            assert_eq!(self.lines.push_capped(tx, &owner, line.clone(), len_max)?, model.last_number);
            model.lines.push_back((model.last_number, line));
            let excess = (model.lines.len() as u64).saturating_sub(len_max);
            model.lines.drain(..excess.min(TRIM_ENTRIES_MAX) as usize);
        } else if choices.rng.one_in(2) {
            assert_eq!(self.lines.pop_front(tx, &owner)?, model.lines.pop_front());
        } else {
            let removed = model.lines.remove(choices.rng.below(model.lines.len() as u64 + 1) as usize);
            let (number, line) = removed.unzip();
            assert_eq!(self.lines.remove(tx, &owner, number.unwrap_or(0))?, line);
        }
        Ok(())
    }

    fn compare(&self, tx: &mut Tx, owner: u8, model: &Model, choices: &mut Choices) -> Result<(), Error> {
        assert_eq!(self.notes.len(tx, &owner)?, model.notes.len() as u64);
        assert_eq!(self.lines.len(tx, &owner)?, model.lines.len() as u64);
        assert_eq!(self.lines.last_number(tx, &owner)?, model.last_number);
        assert_eq!(self.lines.back(tx, &owner)?.as_ref(), model.lines.back());
        let key = choices.key();
        assert_eq!(self.notes.get(tx, &owner, &key)?.as_ref(), model.notes.get(&key));

        let count = if choices.rng.one_in(4) { 1_000 } else { choices.rng.between(1, 70) as usize };
        let end = choices.key();
        let range = (choices.bound(key), choices.bound(end));
        let within = model.notes.iter().filter(|(key, _)| range.contains(*key));
        let within = within.map(|(key, note)| (key.clone(), note.clone()));
        let page = self.notes.range(tx, &owner, range.clone(), count)?;
        assert_eq!((page.entries, page.next), expected(within.clone(), count));
        let page = self.notes.range_rev(tx, &owner, range.clone(), count)?;
        assert_eq!((page.entries, page.next), expected(within.rev(), count));

        let number = model.last_number.saturating_sub(choices.rng.below(400));
        let page = self.lines.page(tx, &owner, Some(number), count)?;
        assert_eq!(
            (page.entries, page.next),
            expected(model.lines.iter().filter(|it| it.0 > number).cloned(), count)
        );
        let page = self.lines.page_rev(tx, &owner, Some(number), count)?;
        let older = model.lines.iter().rev().filter(|it| it.0 < number);
        assert_eq!((page.entries, page.next), expected(older.cloned(), count));
        Ok(())
    }

    /// Runs three groups of changes, each of which may be rolled back, and returns the new model.
    fn transaction(
        &self,
        tx: &mut Tx,
        owner: u8,
        before: &Model,
        mut choices: Choices,
    ) -> Result<Model, Error> {
        let mut model = before.clone();
        for _ in 0..3 {
            let savepoint = tx.savepoint();
            let undone = choices.rng.one_in(5).then(|| model.clone());
            for _ in 0..choices.rng.below(30) {
                self.change_map(tx, owner, &mut model, &mut choices)?;
                self.change_queue(tx, owner, &mut model, &mut choices)?;
            }
            match undone {
                Some(earlier) => {
                    tx.rollback(savepoint);
                    model = earlier;
                }
                None => tx.keep(savepoint),
            }
        }
        self.compare(tx, owner, &model, &mut choices)?;
        Ok(model)
    }
}

async fn run(seed: u64, padding: u64) {
    println!("seed {seed}");
    let storage = backend();
    let mut rng = Rng::new(seed);
    let mut models = [Model::default(), Model::default()];
    for (growth, epoch) in [95, 5, 60].into_iter().zip(1..) {
        let games = <[Db; 2]>::from(pair_at(&storage, epoch)).map(Game::open);
        for _ in 0..24 {
            let game = &games[usize::from(rng.one_in(4))];
            let owner = usize::from(rng.one_in(4));
            let state = rng.draw();
            let abort = rng.one_in(10).then_some(Error::Unknown);
            let result = game.db.run_with(patient(), |tx| {
                let choices = Choices { rng: Rng::from_state(state), padding, growth };
                let model = game.transaction(tx, OWNERS[owner], &models[owner], choices)?;
                abort.clone().map_or(Ok(model), Err)
            });
            match result.await {
                Ok(model) => models[owner] = model,
                Err(error) => assert_eq!(Some(error), abort),
            }
        }
        for game in &games {
            game.db.stop().await;
        }
    }
    let games = <[Db; 2]>::from(pair_at(&storage, 9)).map(Game::open);
    let Game { db, notes, lines } = &games[0];
    for (owner, model) in OWNERS.iter().zip(models) {
        let all = db.run(|tx| notes.page(tx, owner, None, 1_000)).await.unwrap();
        assert_eq!(all.entries, Vec::from_iter(model.notes));
        db.run(|tx| notes.clear(tx, owner).and_then(|()| lines.reset(tx, owner))).await.unwrap();
    }
    until_pages::<Note>(&storage, 0).await;
    until_pages::<Line>(&storage, 0).await;
}

#[tokio::test]
async fn small_entries_match_the_model() {
    for seed in 0..3 {
        run(seed, 0).await;
    }
}

#[tokio::test]
async fn deep_trees_match_the_model() {
    for seed in 4..6 {
        run(seed, 1_000).await;
    }
}
