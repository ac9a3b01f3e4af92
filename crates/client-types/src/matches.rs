//! The game's messages of a match type. Its protocols are the framework's, so the game's descriptors lack them.

use wire::game_code::GameCode;

use super::TypesError;
use super::shapes::Shapes;

/// The role of each message, in the order of [`MatchMessages::paths`].
pub const ROLES: [&str; 4] = ["input", "reply", "entity", "summary"];

#[derive(Debug, Clone, Copy)]
pub struct MatchMessages {
    pub module: i32,
    pub name: &'static str,
    /// The Rust paths of the types.
    pub paths: [&'static str; 4],
    pub rejections: &'static [GameCode],
}

impl MatchMessages {
    /// Returns the names of the types without their paths. `()` has the empty name.
    pub fn names(&self) -> [&'static str; 4] {
        self.paths.map(|path| if path == "()" { "" } else { path.rsplit("::").next().unwrap_or(path) })
    }

    /// Returns the full protobuf names. `()` has the empty name.
    pub fn resolve<'a>(&self, shapes: &'a Shapes) -> Result<[&'a str; 4], TypesError> {
        let mut full = [""; 4];
        for ((full, name), role) in full.iter_mut().zip(self.names()).zip(ROLES) {
            if !name.is_empty() {
                *full = shapes.find(name, &format!("{}.{role}", self.name))?;
            }
        }
        Ok(full)
    }
}
