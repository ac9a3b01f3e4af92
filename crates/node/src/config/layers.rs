//! Values beneath and above a user's sources, such as the defaults of a mode. They are not *set*, and
//! have no place in an error. Which layers apply is the resolver's choice, in `linkstead-program`.

use super::{Loaded, Origin, tree};

#[doc(hidden)]
impl<T> Loaded<T> {
    /// Adds TOML values that apply unless a source sets their keys. They win over earlier defaults.
    pub fn add_defaults(&mut self, values: &str) {
        tree::overlay(&mut self.defaults, layer(values));
    }

    /// Adds TOML values that win over every source.
    pub fn replace(&mut self, values: &str) {
        tree::overlay(&mut self.tree, layer(values));
    }

    /// Removes a dotted key from the sources, so that it has its default.
    pub fn ignore(&mut self, key: &str) {
        if self.is_set(key) {
            tree::remove(&mut self.tree, &key.split('.').map(str::to_owned).collect::<Vec<_>>());
        }
    }

    /// Returns the sources on top of the defaults.
    pub(super) fn values(&self) -> tree::Table {
        let mut values = self.defaults.clone();
        tree::overlay(&mut values, self.tree.clone());
        values
    }
}

fn layer(values: &str) -> tree::Table {
    tree::with_origin(values.parse().expect("the program's own layers are TOML"), &Origin::Default)
}
