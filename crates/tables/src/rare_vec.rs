//! A vector that is usually empty, and then costs one comparison to drop. A transaction has seven, and the compiler
//! does not inline the drop of a `Vec`.

use std::mem::ManuallyDrop;
use std::ops::{Deref, DerefMut};

pub(crate) struct RareVec<T>(ManuallyDrop<Vec<T>>);

impl<T> RareVec<T> {
    pub fn take(&mut self) -> Vec<T> {
        std::mem::take(&mut self.0)
    }

    #[cold]
    #[inline(never)]
    fn free(&mut self) {
        drop(self.take());
    }
}

impl<T> Default for RareVec<T> {
    fn default() -> Self {
        Self(ManuallyDrop::default())
    }
}

impl<T> Deref for RareVec<T> {
    type Target = Vec<T>;

    fn deref(&self) -> &Vec<T> {
        &self.0
    }
}

impl<T> DerefMut for RareVec<T> {
    fn deref_mut(&mut self) -> &mut Vec<T> {
        &mut self.0
    }
}

impl<T> Drop for RareVec<T> {
    #[inline]
    fn drop(&mut self) {
        if self.0.capacity() != 0 {
            self.free();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn drop_releases_the_elements() {
        let element = Arc::new(());
        let mut list = RareVec::default();
        list.push(element.clone());

        drop(list);
        assert_eq!(Arc::strong_count(&element), 1);
    }
}
