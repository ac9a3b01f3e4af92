//! Makes small descriptions `'static`. Equal values share one copy, which is never freed, so a process grows only by the
//! declarations that it has not seen before. It is not for code or other large values.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::fmt::Debug;

use node::lock::Mutex;

type Copies = BTreeMap<(TypeId, String), &'static (dyn Any + Send + Sync)>;

static COPIES: Mutex<Copies> = Mutex::new(BTreeMap::new());

/// Returns the copy of a value. Two values are equal if `Debug` prints the same for both, so it must show all fields.
pub fn value<T: Debug + Send + Sync + 'static>(value: T) -> &'static T {
    keyed(format!("{value:?}"), || value)
}

/// Returns the copy of a text.
pub fn text(text: &str) -> &'static str {
    value(Box::<str>::from(text))
}

/// Returns the copy of a list.
pub fn slice<T: Debug + Send + Sync + 'static>(items: impl IntoIterator<Item = T>) -> &'static [T] {
    value(Box::<[T]>::from_iter(items))
}

/// Returns the value of this type that `key` describes completely. `make` must not intern anything.
pub(crate) fn keyed<T: Send + Sync + 'static>(key: String, make: impl FnOnce() -> T) -> &'static T {
    let mut copies = COPIES.lock();
    let copy = *copies.entry((TypeId::of::<T>(), key)).or_insert_with(|| Box::leak(Box::new(make())));
    copy.downcast_ref().expect("the key has the type")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_share_one_copy() {
        assert!(std::ptr::eq(slice([1, 2]), slice(vec![1, 2])));
        assert_eq!(slice([1_u8, 2]), [1, 2]);
        assert_eq!(slice([1, 3]), [1, 3]);
    }
}
