//! The game's part in the kit's transactions, such as a filter of names or a reward for a sign-up.

use linkstead_kit::prelude::*;

pub struct GameHooks;

impl GameHooks {
    pub fn open(_setup: &Setup) -> Result<Self> {
        Ok(Self)
    }
}

// Each hook has a default, so write only those that the game needs.
impl Hooks for GameHooks {}
