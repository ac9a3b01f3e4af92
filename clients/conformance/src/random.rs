//! Seeded random messages, with many boundary values.

use prost::encoding;

use crate::messages::Everything;
use crate::messages::everything::{Choice, Inner};

pub(crate) struct Generator(client::bots::Random);

impl Generator {
    pub fn new(seed: u64) -> Self {
        Self(client::bots::Random::new(seed, 0))
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.0.below(limit)
    }

    /// Returns 0, a neighbour of a power of two, its complement, or a number of any length.
    fn number(&mut self) -> u64 {
        let power = 1u64 << self.below(64);
        match self.below(5) {
            0 => 0,
            1 => power + self.below(3) - 1,
            2 => !(power - 1),
            _ => self.below(u64::MAX) >> (self.below(8) * 8),
        }
    }

    /// Never returns NaN, which is not equal to itself.
    fn double(&mut self) -> f64 {
        let any = f64::from_bits(self.number());
        if any.is_nan() { f64::NEG_INFINITY } else { any }
    }

    fn float(&mut self) -> f32 {
        let any = f32::from_bits(self.number() as u32);
        if any.is_nan() { f32::INFINITY } else { any }
    }

    fn text(&mut self) -> String {
        const PARTS: [&str; 9] = ["a", "\0", "\n", "é", "世界", "🎲", "\u{feff}", "\u{10ffff}", "__proto__"];
        self.list(|it| PARTS[it.below(PARTS.len() as u64) as usize])
    }

    fn bytes(&mut self) -> Vec<u8> {
        self.list(|it| it.below(256) as u8)
    }

    fn list<T, C: FromIterator<T>>(&mut self, item: impl Fn(&mut Self) -> T) -> C {
        (0..self.below(4)).map(|_| item(self)).collect()
    }

    fn maybe<T>(&mut self, item: impl FnOnce(&mut Self) -> T) -> Option<T> {
        (self.below(2) == 0).then(|| item(self))
    }

    fn inner(&mut self) -> Inner {
        Inner { label: self.text(), weight: self.number() as i64 }
    }

    /// Includes a number that the enum does not name.
    fn colour(&mut self) -> i32 {
        self.below(4) as i32 - 1
    }

    pub fn message(&mut self, depth: u32) -> Everything {
        Everything {
            a_double: self.double(),
            a_float: self.float(),
            an_int32: self.number() as i32,
            an_int64: self.number() as i64,
            a_uint32: self.number() as u32,
            a_uint64: self.number(),
            a_sint32: self.number() as i32,
            a_sint64: self.number() as i64,
            a_fixed32: self.number() as u32,
            a_fixed64: self.number(),
            an_sfixed32: self.number() as i32,
            an_sfixed64: self.number() as i64,
            flag: self.below(2) == 0,
            text: self.text(),
            blob: self.bytes(),
            colour: self.colour(),
            inner: self.maybe(Self::inner),
            maybe: self.maybe(|it| it.number() as i32),
            numbers: self.list(|it| it.number() as i64),
            unpacked: self.list(|it| it.number() as u32),
            doubles: self.list(Self::double),
            texts: self.list(Self::text),
            inners: self.list(Self::inner),
            colours: self.list(Self::colour),
            scores: self.list(|it| (it.text(), it.number() as i64)),
            by_id: self.list(|it| (it.number(), it.inner())),
            by_flag: self.list(|it| (it.below(2) == 0, it.bytes())),
            choice: self.maybe(|it| match it.below(3) {
                0 => Choice::Word(it.text()),
                1 => Choice::Count(it.number()),
                _ => Choice::Nested(it.inner()),
            }),
            child: self.maybe(|it| (depth > 0).then(|| Box::new(it.message(depth - 1)))).flatten(),
            last: self.number() as u32,
        }
    }

    /// Returns encoded fields of each wire type, with tags that no message has.
    pub fn unknown_fields(&mut self) -> Vec<u8> {
        let mut out = Vec::new();
        for _ in 0..=self.below(4) {
            let tag = 100 + self.below(10_000) as u32;
            match self.below(4) {
                0 => encoding::uint64::encode(tag, &self.number(), &mut out),
                1 => encoding::fixed64::encode(tag, &self.number(), &mut out),
                2 => encoding::fixed32::encode(tag, &(self.number() as u32), &mut out),
                _ => encoding::bytes::encode(tag, &self.bytes(), &mut out),
            }
        }
        out
    }
}
