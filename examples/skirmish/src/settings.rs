//! The skirmish's own settings: the `[game]` section of the configuration.

use linkstead::code;
use linkstead::prelude::*;
use linkstead::settings::Time;

use crate::messages::MatchSetup;
use crate::rules::{AMMUNITION_MAX, SECONDS_MAX};

/// The `[game]` section.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Settings {
    /// The time limit of a match whose creator chose none, 1 s to 30 min, in whole seconds.
    pub match_length: Time,
    /// The kills that end a match early; 0 for no limit.
    pub kills_max: u32,
    /// Each fighter's bullets at the start, at most 1,000.
    pub ammunition: u32,
    /// How long the queue waits for ten players before it starts a smaller match.
    pub fill_wait: Time,
}

impl Default for Settings {
    fn default() -> Self {
        Self { match_length: Time::secs(90), kills_max: 15, ammunition: 20, fill_wait: Time::secs(2) }
    }
}

impl Settings {
    /// Returns the setup of a match without computer opponents.
    ///
    /// # Errors
    ///
    /// Fails if a setting is out of its range.
    pub fn match_setup(&self) -> Result<MatchSetup> {
        let invalid = |text| Err(Error::framework(&code::EXCEPTION, text));
        match u32::try_from(self.match_length.0.as_secs()) {
            _ if self.ammunition > AMMUNITION_MAX => invalid("game.ammunition must be at most 1,000"),
            Ok(seconds @ 1..=SECONDS_MAX) => Ok(MatchSetup {
                seconds,
                kills_max: self.kills_max,
                ammunition: self.ammunition,
                computers: 0,
            }),
            _ => invalid("game.match_length must be 1 s to 30 min"),
        }
    }
}
