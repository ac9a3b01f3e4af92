//! Messages of any two versions, one of which has fewer fields.

use proptest::prelude::*;
use servers::Rng;

use super::super::super::pieces::put_varint;
use super::*;

/// A message as one version sees it: non-default values by tag.
type Seen = BTreeMap<u32, Val>;

#[derive(Debug, Clone, PartialEq, Eq)]
enum Val {
    Number(u64),
    Text(String),
    One(Seen),
    Numbers(Vec<u64>),
    Many(Vec<Seen>),
    Map(BTreeMap<String, Seen>),
}

fn encode(shape: &Graph, at: usize, seen: &Seen) -> Vec<u8> {
    let mut out = Vec::new();
    for (tag, value) in seen {
        let Some(inner) = shape.field(at, *tag).map(|field| field.kind.message().unwrap_or_default()) else {
            continue;
        };
        match value {
            Val::Number(number) => {
                put_varint(u64::from(*tag) << 3, &mut out);
                put_varint(*number, &mut out);
            }
            Val::Text(text) => put_counted(*tag, text.as_bytes(), &mut out),
            Val::One(one) => put_counted(*tag, &encode(shape, inner, one), &mut out),
            Val::Numbers(numbers) => {
                let mut packed = Vec::new();
                numbers.iter().for_each(|number| put_varint(*number, &mut packed));
                put_counted(*tag, &packed, &mut out);
            }
            Val::Many(all) => {
                all.iter().for_each(|one| put_counted(*tag, &encode(shape, inner, one), &mut out))
            }
            Val::Map(all) => {
                // In another order each time, as a hash map has them.
                for (key, one) in all.iter().rev() {
                    let mut entry = Vec::new();
                    put_counted(1, key.as_bytes(), &mut entry);
                    let value = encode(shape, inner, one);
                    if !value.is_empty() {
                        put_counted(2, &value, &mut entry);
                    }
                    put_counted(*tag, &entry, &mut out);
                }
            }
        }
    }
    out
}

fn decode(shape: &Graph, at: usize, bytes: &[u8]) -> Seen {
    let mut seen = Seen::new();
    for piece in pieces(bytes).unwrap() {
        let Some(field) = shape.field(at, piece.tag) else { continue };
        let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
        match (field.kind, piece.form) {
            (Kind::One(Value::Scalar(_)), Form::Varint(number)) => {
                seen.insert(piece.tag, Val::Number(number));
            }
            (Kind::One(Value::Scalar(_)), _) => {
                seen.insert(piece.tag, Val::Text(text(piece.body)));
            }
            (Kind::One(Value::Message(inner)), _) => {
                seen.insert(piece.tag, Val::One(decode(shape, inner, piece.body)));
            }
            (Kind::Many(Value::Scalar(_)), _) => {
                let (mut rest, mut numbers) = (piece.body, Vec::new());
                while !rest.is_empty() {
                    numbers.push(varint(&mut rest).unwrap());
                }
                seen.insert(piece.tag, Val::Numbers(numbers));
            }
            (Kind::Many(Value::Message(inner)), _) => {
                let all = seen.entry(piece.tag).or_insert_with(|| Val::Many(Vec::new()));
                let Val::Many(all) = all else { panic!("{all:?}") };
                all.push(decode(shape, inner, piece.body));
            }
            (Kind::Map(..), _) => {
                let inner = field.kind.message().unwrap();
                let entry = Entry::read(piece).unwrap();
                let all = seen.entry(piece.tag).or_insert_with(|| Val::Map(BTreeMap::new()));
                let Val::Map(all) = all else { panic!("{all:?}") };
                all.insert(text(&entry.key), decode(shape, inner, entry.value));
            }
        }
    }
    seen
}

/// Projects a message onto an earlier version.
fn project(old: &Graph, at: usize, seen: &Seen) -> Seen {
    let known = seen.iter().filter_map(|(tag, value)| {
        let inner = old.field(at, *tag)?.kind.message().unwrap_or_default();
        let value = match value {
            Val::One(one) => Val::One(project(old, inner, one)),
            Val::Many(all) => Val::Many(all.iter().map(|one| project(old, inner, one)).collect()),
            Val::Map(all) => {
                Val::Map(all.iter().map(|(key, one)| (key.clone(), project(old, inner, one))).collect())
            }
            value => value.clone(),
        };
        Some((*tag, value))
    });
    known.collect()
}

/// Generates random shapes and values.
struct Generator(Rng);

impl Generator {
    fn roll(&mut self, sides: u64) -> u64 {
        self.0.below(sides)
    }

    fn shape(&mut self) -> Graph {
        let messages = 3;
        let field = |dice: &mut Self, tag| {
            let inner = Value::Message(dice.roll(messages) as usize);
            let kind = match dice.roll(7) {
                0 => Kind::One(Value::Scalar(Scalar::Uint64)),
                1 => Kind::One(Value::Scalar(Scalar::String)),
                2 => Kind::Many(Value::Scalar(Scalar::Uint64)),
                3 => Kind::One(inner),
                4 => Kind::Map(Scalar::String, inner),
                _ => Kind::Many(inner),
            };
            Field::new(tag, vec![format!("f{tag}")], kind)
        };
        let message = |dice: &mut Self| (1..5).map(|tag| field(dice, tag)).collect();
        Graph { messages: (0..messages).map(|_| message(self)).collect() }
    }

    /// The same with fewer fields.
    fn earlier(&mut self, shape: &Graph) -> Graph {
        let mut earlier = shape.clone();
        for message in &mut earlier.messages {
            message.retain(|_| self.roll(3) > 0);
        }
        earlier
    }

    fn seen(&mut self, shape: &Graph, at: usize, depth: u32) -> Seen {
        let mut seen = Seen::new();
        for field in &shape.messages[at] {
            if self.roll(4) == 0 || (depth == 0 && field.kind.message().is_some()) {
                continue;
            }
            seen.insert(field.tag, self.value(shape, field, depth));
        }
        seen
    }

    fn value(&mut self, shape: &Graph, field: &Field, depth: u32) -> Val {
        let inner =
            |dice: &mut Self| dice.seen(shape, field.kind.message().unwrap(), depth.saturating_sub(1));
        match field.kind {
            Kind::One(Value::Scalar(Scalar::Uint64)) => Val::Number(1 + self.roll(1_000)),
            Kind::One(Value::Scalar(_)) => Val::Text(format!("text {}", self.roll(1_000))),
            Kind::Many(Value::Scalar(_)) => {
                Val::Numbers((0..=self.roll(3)).map(|_| self.roll(1_000)).collect())
            }
            Kind::One(_) => Val::One(inner(self)),
            Kind::Many(_) => Val::Many((0..=self.roll(4)).map(|_| inner(self)).collect()),
            Kind::Map(..) => {
                Val::Map((0..=self.roll(3)).map(|_| (format!("k{}", self.roll(5)), inner(self))).collect())
            }
        }
    }
}

/// An earlier version editing a record written by a later one.
struct Work<'a> {
    old: &'a Graph,
    dice: &'a mut Generator,
}

impl Work<'_> {
    /// Makes random changes. Returns the result as the earlier version sees it and as the later one should.
    fn change(&mut self, at: usize, value: &Seen) -> (Seen, Seen) {
        let (mut known, mut expected) = (Seen::new(), Seen::new());
        let tags = value.keys().copied().chain(self.old.messages[at].iter().map(|field| field.tag));
        let tags: std::collections::BTreeSet<u32> = tags.collect();
        for tag in tags {
            let before = value.get(&tag);
            let Some(field) = self.old.field(at, tag).cloned() else {
                expected.extend(before.map(|value| (tag, value.clone())));
                continue;
            };
            let after = match before {
                Some(before) => self.field(&field, before),
                None if self.dice.roll(2) == 0 => None,
                None => {
                    let new = self.dice.value(self.old, &field, 1);
                    Some((new.clone(), new))
                }
            };
            if let Some((mine, theirs)) = after {
                known.insert(tag, mine);
                expected.insert(tag, theirs);
            }
        }
        (known, expected)
    }

    fn field(&mut self, field: &Field, before: &Val) -> Option<(Val, Val)> {
        let inner = field.kind.message().unwrap_or_default();
        Some(match before {
            Val::One(one) => {
                if self.dice.roll(4) == 0 {
                    return None;
                }
                let (mine, theirs) = self.change(inner, one);
                (Val::One(mine), Val::One(theirs))
            }
            Val::Many(all) => {
                let (mine, theirs): (Vec<_>, Vec<_>) = self.list(inner, all).into_iter().unzip();
                if mine.is_empty() {
                    return None;
                }
                (Val::Many(mine), Val::Many(theirs))
            }
            Val::Map(all) => {
                let (mut mine, mut theirs) = (BTreeMap::new(), BTreeMap::new());
                for (key, one) in all {
                    if self.dice.roll(4) > 0 {
                        let (known, expected) = self.change(inner, one);
                        mine.insert(key.clone(), known);
                        theirs.insert(key.clone(), expected);
                    }
                }
                let new = self.dice.seen(self.old, inner, 0);
                mine.insert("new".to_owned(), new.clone());
                theirs.insert("new".to_owned(), new);
                (Val::Map(mine), Val::Map(theirs))
            }
            _ => {
                let new = self.dice.value(self.old, field, 0);
                (new.clone(), new)
            }
        })
    }

    /// Changes, removes or adds one element, or rotates all, provided that they stay distinguishable.
    fn list(&mut self, inner: usize, all: &[Seen]) -> Vec<(Seen, Seen)> {
        let same = |one: &Seen| (project(self.old, inner, one), one.clone());
        let mut both: Vec<_> = all.iter().map(same).collect();
        let is_clear = |both: &[(Seen, Seen)]| {
            both.iter().enumerate().all(|(at, one)| both[..at].iter().all(|other| other.0 != one.0))
        };
        if !is_clear(&both) {
            return both;
        }
        let at = self.dice.roll(both.len() as u64) as usize;
        match self.dice.roll(5) {
            0 => both.rotate_left(at),
            1 => drop(both.remove(at)),
            2 => {
                let new = self.dice.seen(self.old, inner, 0);
                if both.iter().all(|one| one.0 != new) {
                    both.insert(at, (new.clone(), new));
                }
            }
            3 => {
                let changed = self.change(inner, &all[at]);
                let before = std::mem::replace(&mut both[at], changed);
                if !is_clear(&both) {
                    both[at] = before;
                }
            }
            _ => {}
        }
        both
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    /// After repeated rewrites by an earlier version, the later version sees those changes and its own fields
    /// intact.
    #[test]
    fn unknown_fields_survive_rewrites(seed: u64) {
        let mut dice = Generator(Rng::from_state(seed));
        let new = dice.shape();
        let old = dice.earlier(&new);
        let mut value = dice.seen(&new, 0, 3);
        let mut stored = Bytes::from(encode(&new, 0, &value));
        for _ in 0..3 {
            prop_assert_eq!(&decode(&new, 0, &stored), &value);
            let is_known = project(&old, 0, &value) == value;
            prop_assert_eq!(unknown(&old, &stored), (!is_known).then(|| stored.clone()));
            let mut work = Work { old: &old, dice: &mut dice };
            let (mine, expected) = work.change(0, &value);
            let merged = merged(&old, &stored, &encode(&old, 0, &mine)).unwrap();
            prop_assert_eq!(&decode(&old, 0, &merged), &mine);
            prop_assert_eq!(&decode(&new, 0, &merged), &expected);
            (stored, value) = (merged, expected);
        }
    }

    #[test]
    fn arbitrary_bytes_do_not_panic(
        seed: u64,
        stored in prop::collection::vec(any::<u8>(), 0..40),
        length in 0_usize..60,
        flip in 0_usize..400,
    ) {
        let mut dice = Generator(Rng::from_state(seed));
        let shape = dice.shape();
        let encoded = encode(&shape, 0, &dice.seen(&shape, 0, 2));
        let mut damaged = encoded[..length.min(encoded.len())].to_vec();
        if let Some(byte) = damaged.get_mut(flip) {
            *byte ^= 1 << (flip % 8);
        }
        for stored in [Bytes::from(stored), Bytes::from(damaged)] {
            let _ = unknown(&shape, &stored);
            let _ = merged(&shape, &stored, &encoded);
            let _ = merged(&shape, &encoded, &stored);
        }
    }
}
