//! The Rust types that a column can have.

use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde_json::Value;

/// The values that a column accepts.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Kind {
    Integer {
        min: i64,
        max: u64,
    },
    Float {
        max: f64,
    },
    Bool,
    Text,
    /// The text of a value whose type another cell decides. A number keeps the digits that its format hides.
    Literal,
    Time,
    Duration,
    /// The variants' names, and their explicit numbers.
    Choice(&'static [(&'static str, Option<i64>)]),
    Json(fn(&Value) -> Result<(), String>),
    Counted {
        item: &'static Kind,
        count: &'static Kind,
    },
    Optional(&'static Kind),
    List(&'static Kind),
}

impl Kind {
    /// Returns the kind inside an `Option` or a `Vec`.
    pub(crate) fn element(&self) -> &Self {
        match self {
            Self::Optional(inner) | Self::List(inner) => inner,
            other => other,
        }
    }

    pub(crate) fn may_be_empty(&self) -> bool {
        matches!(self, Self::Optional(_) | Self::List(_))
    }

    pub(crate) fn is_key(&self) -> bool {
        matches!(self, Self::Integer { .. } | Self::Text | Self::Choice(_))
    }
}

/// The type of a column: an integer, `f32`, `f64`, `bool`, `String`, `SystemTime`, `Duration`, an enum that derives
/// `Choice`, [`ItemCount`], [`Json`], or an `Option` or `Vec` of one of these.
#[diagnostic::on_unimplemented(note = "derive `Choice` for an enum, or wrap another type in `Json<…>`")]
pub trait Field: Sized {
    #[doc(hidden)]
    const KIND: Kind;

    /// Converts a stored value of `KIND`.
    #[doc(hidden)]
    fn from_value(value: &Value) -> Option<Self>;
}

/// A column of any serde type, such as a nested struct. A sheet's cell has it as JSON text.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Json<T>(pub T);

impl<T> std::ops::Deref for Json<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

/// An item with its count. A cell has it as `sword:2`, and a list as `sword:2|gem:30`. With `#[row(references = …)]`, the
/// item must be a key of that table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ItemCount<Item = String, Count = u32> {
    /// An integer, a `String` or a `Choice`.
    pub item: Item,
    /// An integer, `f32` or `f64`.
    pub count: Count,
}

macro_rules! field {
    ($($ty:ty),+: $kind:expr, |$value:ident| $convert:expr) => {$(
        impl Field for $ty {
            const KIND: Kind = $kind;

            fn from_value($value: &Value) -> Option<Self> {
                $convert
            }
        }
    )+};
}

field!(u8, u16, u32, u64, i8, i16, i32, i64: Kind::Integer { min: Self::MIN as _, max: Self::MAX as _ }, |value| {
    value.as_number()?.as_i128()?.try_into().ok()
});
field!(f32: Kind::Float { max: f32::MAX as f64 }, |value| Some(value.as_f64()? as f32));
field!(f64: Kind::Float { max: f64::MAX }, |value| value.as_f64());
field!(bool: Kind::Bool, |value| value.as_bool());
field!(String: Kind::Text, |value| value.as_str().map(str::to_owned));
field!(SystemTime: Kind::Time, |value| value.as_str()?.parse::<jiff::Timestamp>().ok()?.try_into().ok());
field!(Duration: Kind::Duration, |value| base::duration::parse(value.as_str()?).ok());

impl<T: DeserializeOwned> Field for Json<T> {
    const KIND: Kind = Kind::Json(|value| T::deserialize(value).map(drop).map_err(|error| error.to_string()));

    fn from_value(value: &Value) -> Option<Self> {
        T::deserialize(value).ok().map(Self)
    }
}

impl<Item: Field, Count: Field> Field for ItemCount<Item, Count> {
    const KIND: Kind = Kind::Counted { item: &Item::KIND, count: &Count::KIND };

    fn from_value(value: &Value) -> Option<Self> {
        Some(Self { item: Item::from_value(&value["item"])?, count: Count::from_value(&value["count"])? })
    }
}

impl<T: Field> Field for Option<T> {
    const KIND: Kind = Kind::Optional(&T::KIND);

    fn from_value(value: &Value) -> Option<Self> {
        if value.is_null() { Some(None) } else { T::from_value(value).map(Some) }
    }
}

impl<T: Field> Field for Vec<T> {
    const KIND: Kind = Kind::List(&T::KIND);

    fn from_value(value: &Value) -> Option<Self> {
        value.as_array()?.iter().map(T::from_value).collect()
    }
}
