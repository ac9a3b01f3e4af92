//! Decides the commit mode of a match type, and reports the modes that it cannot have.

use node::config::BadSetting;

use super::MatchType;
use crate::config::{CommitMode, Config};

impl MatchType {
    /// Checks that each entry of `provider.matches.types` names one of these types, with a mode that it can have.
    ///
    /// # Errors
    ///
    /// Names the first entry that does not.
    #[doc(hidden)]
    pub fn check_settings(types: &[Self], config: &Config) -> Result<(), BadSetting> {
        for (name, own) in &config.types {
            let why = match types.iter().find(|it| it.name.eq_ignore_ascii_case(name)) {
                Some(game) => own.commit.and_then(|mode| game.ignores(mode)).map(str::to_owned),
                None => {
                    let names: Vec<_> = types.iter().map(|it| it.name).collect();
                    Some(format!("the game has no such match type; it has [{}]", names.join(", ")))
                }
            };
            if let Some(why) = why {
                return Err(BadSetting::new("provider.matches", &format!("types.{name}"), why));
            }
        }
        Ok(())
    }

    /// Returns the provider's settings with the choices for this type.
    pub(crate) fn settings(&self, config: Config) -> Config {
        let own = config.of_type(self.name).cloned().unwrap_or_default();
        let chosen = own.commit.or(self.commit);
        Config {
            commit: chosen.unwrap_or(config.commit),
            commit_every: own.commit_every.or(self.commit_every).unwrap_or(config.commit_every),
            ..config
        }
    }

    /// Returns why a mode has no effect on this type.
    pub(crate) fn ignores(&self, mode: CommitMode) -> Option<&'static str> {
        match mode {
            CommitMode::EveryTick => None,
            _ if self.is_event_driven => Some("an event-driven match commits every tick"),
            CommitMode::ResultsOnly if self.is_zone() => {
                Some("a zone has no result, so it commits as in `every_n`")
            }
            CommitMode::EveryN | CommitMode::ResultsOnly => None,
        }
    }
}
