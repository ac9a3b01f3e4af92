//! The compiled description of a secondary index, which `#[derive(Record)]` writes. The module `index` maintains
//! and reads indexes.

use std::any::Any;
use std::marker::PhantomData;
use std::panic::RefUnwindSafe;

use crate::key::Key;

/// Moves one field of an encoded value to the output, in its normal form.
pub type Normalize = fn(&mut &[u8], &mut Vec<u8>) -> Option<()>;

/// Appends a record's indexed fields as they are. Returns `None` if the index omits the record.
pub type Encode = dyn Fn(&dyn Any, &mut Vec<u8>) -> Option<()> + Sync + RefUnwindSafe;

/// One index of a record type.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct IndexSpec {
    pub name: &'static str,
    pub is_unique: bool,
    /// The name and the definition, as the stored schema lists them: `by_name=unique(lowercase(name))`.
    pub declaration: &'static str,
    pub encode: &'static Encode,
    pub fields: &'static [Normalize],
    pub describe: &'static (dyn Fn(&[u8]) -> String + Sync + RefUnwindSafe),
}

impl std::fmt::Debug for IndexSpec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.declaration)
    }
}

impl IndexSpec {
    /// Appends the normal form of an encoded value, or of its first fields.
    pub(crate) fn normalize(&self, mut value: &[u8], out: &mut Vec<u8>) {
        for field in self.fields {
            if value.is_empty() || field(&mut value, out).is_none() {
                return;
            }
        }
    }
}

/// The body of a [`Normalize`].
#[doc(hidden)]
pub fn normalize<T: Key>(value: &mut &[u8], out: &mut Vec<u8>, function: impl Fn(T) -> T) -> Option<()> {
    function(T::decode(value)?).encode(out);
    Some(())
}

/// Formats an encoded key for messages. Text is quoted and escaped.
#[doc(hidden)]
pub fn describe<T: Key>(mut key: &[u8]) -> String {
    T::decode(&mut key).map_or_else(|| "an invalid key".to_owned(), |key| format!("{key:?}"))
}

/// Selects an index of the record type `V`, whose values have the type `I`. `#[derive(Record)]` defines one
/// constant for each index, such as `Player::BY_NAME`. See [`Table::find`](crate::Table::find) and
/// [`Table::query`](crate::Table::query).
pub struct Index<V, I, const UNIQUE: bool> {
    pub(crate) position: usize,
    types: PhantomData<fn() -> (V, I)>,
}

impl<V, I, const UNIQUE: bool> Index<V, I, UNIQUE> {
    #[doc(hidden)]
    pub const fn at(position: usize) -> Self {
        Self { position, types: PhantomData }
    }
}

impl<V, I, const UNIQUE: bool> Clone for Index<V, I, UNIQUE> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<V, I, const UNIQUE: bool> Copy for Index<V, I, UNIQUE> {}
