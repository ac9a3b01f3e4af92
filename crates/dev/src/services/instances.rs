//! The nodes of one kind. A restart replaces one while others hold the cluster.

use std::sync::Arc;

use parking_lot::Mutex;

pub(super) struct Instances<T>(Mutex<Vec<Arc<T>>>);

impl<T> Default for Instances<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> Instances<T> {
    pub fn all(&self) -> std::vec::IntoIter<Arc<T>> {
        self.0.lock().clone().into_iter()
    }

    pub fn get(&self, instance: u16) -> Option<Arc<T>> {
        self.0.lock().get(usize::from(instance)).cloned()
    }

    /// Replaces an instance, or adds the next one.
    pub fn set(&self, instance: u16, node: T) {
        let mut nodes = self.0.lock();
        match nodes.get_mut(usize::from(instance)) {
            Some(place) => *place = Arc::new(node),
            None => nodes.push(Arc::new(node)),
        }
    }
}
