//! The values that a game attaches to a session: at most one per type.

use std::any::Any;
use std::sync::Arc;

use node::lock::Mutex;

type Value = Arc<dyn Any + Send + Sync>;

/// The values of one session; `None` once they are dropped for good. No code of the game, not even a destructor,
/// runs under the lock.
pub(crate) struct SessionData(Mutex<Option<Vec<Value>>>);

impl Default for SessionData {
    fn default() -> Self {
        Self(Mutex::new(Some(Vec::new())))
    }
}

impl SessionData {
    pub fn get<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        find(self.0.lock().as_ref()?)
    }

    /// Stores a value, unless there is one of its type. Returns the stored one, or `None` after `close`.
    pub fn get_or_insert<T: Any + Send + Sync>(&self, value: &Arc<T>) -> Option<Arc<T>> {
        let mut values = self.0.lock();
        let values = values.as_mut()?;
        find(values).or_else(|| {
            values.push(value.clone());
            Some(value.clone())
        })
    }

    /// Replaces or removes the value of a type. Returns the previous one, or `None` after `close`.
    pub fn replace<T: Any + Send + Sync>(&self, value: Option<Arc<T>>) -> Option<Option<Arc<T>>> {
        let mut values = self.0.lock();
        let values = values.as_mut()?;
        let previous = find(values);
        values.retain(|value| !value.is::<T>());
        values.extend(value.map(|value| value as Value));
        Some(previous)
    }

    /// Takes all values and accepts no more. A value that holds a context would otherwise never be freed.
    pub fn close(&self) -> Vec<Value> {
        self.0.lock().take().unwrap_or_default()
    }
}

fn find<T: Any + Send + Sync>(values: &[Value]) -> Option<Arc<T>> {
    values.iter().find(|value| value.is::<T>())?.clone().downcast().ok()
}
