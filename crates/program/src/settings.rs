//! The values of a game's own settings, by type.

use std::any::{Any, TypeId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use node::config::BadSetting;

pub type Check = Arc<dyn Fn(&GameSettings) -> Option<BadSetting> + Send + Sync>;

/// One value per type that the game registered.
#[derive(Clone, Default)]
pub struct GameSettings {
    values: BTreeMap<TypeId, Arc<dyn Any + Send + Sync>>,
    /// The types whose whole value the program has given.
    given: BTreeSet<TypeId>,
    /// The game's rules for the values.
    pub checks: Vec<Check>,
}

impl GameSettings {
    pub fn insert<T: Send + Sync + 'static>(&mut self, value: T) {
        self.values.insert(TypeId::of::<T>(), Arc::new(value));
        self.given.remove(&TypeId::of::<T>());
    }

    /// Inserts a value that is part of the program.
    pub fn insert_given<T: Send + Sync + 'static>(&mut self, value: T) {
        self.insert(value);
        self.given.insert(TypeId::of::<T>());
    }

    pub fn get<T: Send + Sync + 'static>(&self) -> Option<Arc<T>> {
        self.values.get(&TypeId::of::<T>())?.clone().downcast().ok()
    }

    /// Adds the values of the types that only `other` has. Its given values also replace given ones, since they are
    /// part of its program and not of the configuration.
    pub fn fill_from(&mut self, other: Self) {
        for (kind, value) in other.values {
            if self.given.contains(&kind) && other.given.contains(&kind) {
                self.values.remove(&kind);
            }
            self.values.entry(kind).or_insert(value);
        }
    }

    pub fn violations(&self) -> Vec<BadSetting> {
        self.checks.iter().filter_map(|check| check(self)).collect()
    }
}
