//! The values of a field's enum, and how a derive finds them. `names` compares them.

use std::fmt::Debug;
use std::marker::PhantomData;
use std::ops::RangeInclusive;

/// The numbers at which the values of an enum without `#[derive(Shape)]` are looked for.
const PROBED: RangeInclusive<i32> = -256..=16_383;

/// An enum, as it was compiled or as it is registered.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Enumeration {
    /// The names of the type, as those of a [`Field`](super::Field).
    pub names: Vec<String>,
    /// Ordered by number.
    pub values: Vec<EnumValue>,
    /// As [`Field::reserved`](super::Field::reserved).
    pub reserved: Vec<String>,
}

/// One number of an enum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnumValue {
    pub number: i32,
    /// As those of a [`Field`](super::Field).
    pub names: Vec<String>,
}

/// Lists an enum's values. `#[derive(Shape)]` implements it.
pub trait Values {
    /// Each number, with its current name and then its former ones.
    const VALUES: &'static [(i32, &'static [&'static str])];
}

/// Finds the values of `E`. A derive calls `(&&&ValuesOf::<E>::NEW).values()`, for which the compiler selects the first of
/// [`Listed`], [`Probed`] and [`Unknown`] that applies.
pub struct ValuesOf<E>(PhantomData<E>);

impl<E> ValuesOf<E> {
    pub const NEW: Self = Self(PhantomData);
}

pub trait Listed {
    fn values(&self) -> Vec<EnumValue>;
}

impl<E: Values> Listed for &&ValuesOf<E> {
    fn values(&self) -> Vec<EnumValue> {
        listed(E::VALUES)
    }
}

pub trait Probed {
    fn values(&self) -> Vec<EnumValue>;
}

impl<E: TryFrom<i32> + Debug> Probed for &ValuesOf<E> {
    fn values(&self) -> Vec<EnumValue> {
        probed(|number| Some(format!("{:?}", E::try_from(number).ok()?)))
    }
}

pub trait Unknown {
    fn values(&self) -> Vec<EnumValue> {
        Vec::new()
    }
}

impl<E> Unknown for ValuesOf<E> {}

fn listed(values: &[(i32, &[&str])]) -> Vec<EnumValue> {
    let mut all = Vec::new();
    for (number, names) in values {
        all.push(EnumValue { number: *number, names: names.iter().map(|name| (*name).to_owned()).collect() });
    }

    all.sort_by_key(|value| value.number);
    all
}

fn probed(name_of: fn(i32) -> Option<String>) -> Vec<EnumValue> {
    PROBED.filter_map(|number| Some(EnumValue { number, names: vec![name_of(number)?] })).collect()
}
