//! The values of a game's own settings, by type.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// One value per type that the game registered.
#[derive(Clone, Default)]
pub(crate) struct GameSettings(BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>);

impl GameSettings {
    pub fn insert<T: Send + Sync + 'static>(&mut self, value: T) {
        self.0.insert(TypeId::of::<T>(), Arc::new(value));
    }

    pub fn get<T: Send + Sync + 'static>(&self) -> Option<Arc<T>> {
        self.0.get(&TypeId::of::<T>())?.clone().downcast().ok()
    }
}
