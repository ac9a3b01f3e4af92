//! The dated defaults of a game: the provider's entries, and those that plugins add. `docs/reference/defaults.md` lists
//! them all. A released set never changes.

use game_program::defaults::{Defaults, Entries};
use node::config::Loaded;

use super::setup::Setup;
use super::start::Builder;
use crate::shared::section::ProviderExtra;
use crate::shared::settings::GameSettings;

/// Returns the provider's own entries. The code of a switch tests [`StorageChoices::defaults`] or
/// [`Setup::has_defaults`].
///
/// [`StorageChoices::defaults`]: crate::shared::common::StorageChoices::defaults
pub(crate) fn entries() -> Entries<GameSettings> {
    use Defaults::{V2027_01, V2027_02};

    Entries::default()
        .key(V2027_01, r#"provider.overload.threshold = "20ms""#)
        .key(V2027_01, r#"provider.overload.overload = "40ms""#)
        .key(V2027_01, r#"provider.matches.state_gap_max = "200ms""#)
        .key(V2027_01, "provider.matches.set_aside_refused_events = true")
        .key(V2027_02, "provider.matches.overlap_commits = true")
        .key(V2027_02, "provider.matches.free_seats = true")
        .key(V2027_02, "provider.matches.probe_silent_players = true")
        .key(V2027_02, "provider.matches.lobby_leader_leads = true")
        .switch(V2027_01, "a journal for a new redb directory, unless provider.records.journal is set")
        .switch(V2027_01, "dependent records for a new storage, unless the game decides")
        .switch(
            V2027_01,
            "stored replies expire after 7 days with dependent records, unless the game decides",
        )
        .switch(V2027_02, "dev keeps the overload thresholds of a test cluster")
}

/// A change of the builder that waits for the game to select a set.
pub(crate) type Pending = (Defaults, Box<dyn FnOnce(Builder) -> Builder + Send>);

impl Builder {
    /// Selects the recommended settings of a date. Explicit settings and calls win, in any order. A released set never
    /// changes, and none starts a migration of an existing storage. `print-config` lists the entries.
    ///
    /// [`start`](Self::start) uses its `Config` as it is, and applies only the other entries.
    ///
    /// ```
    /// linkstead::provider("game").defaults(linkstead::Defaults::V2027_02);
    /// ```
    pub fn defaults(mut self, date: Defaults) -> Self {
        self.game.storage.defaults = self.game.storage.defaults.max(Some(date));

        let pending = std::mem::take(&mut self.program.pending_defaults);
        pending.into_iter().fold(self, |builder, (since, change)| builder.when_defaults(since, change))
    }

    /// Runs `change` if the game selects the [defaults](Self::defaults) of `since` or a later date: now if it has done
    /// so, and otherwise when it does. It is for [plugins](Self::with), which must add their modules outside it.
    ///
    /// ```
    /// linkstead::provider("game").when_defaults(linkstead::Defaults::V2027_02, |builder| builder.guests());
    /// ```
    pub fn when_defaults(
        mut self,
        since: Defaults,
        change: impl FnOnce(Self) -> Self + Send + 'static,
    ) -> Self {
        if self.game.storage.defaults >= Some(since) {
            return change(self);
        }

        self.program.pending_defaults.push((since, Box::new(change)));
        self
    }

    /// Adds an entry to the [defaults](Self::defaults) of `since`. `text` is a line of TOML with the full key, and
    /// `change` makes that change in the [settings](Self::settings) of type `T`. It does not run if the key is set, or
    /// on a [`settings_value`](Self::settings_value).
    ///
    /// ```
    /// # struct Rules { strict: bool }
    /// let since = linkstead::Defaults::V2027_02;
    /// linkstead::provider("game").dated_setting(since, "game.strict = true", |rules: &mut Rules| rules.strict = true);
    /// ```
    pub fn dated_setting<T: Send + Sync + 'static>(
        mut self,
        since: Defaults,
        text: &'static str,
        change: fn(&mut T),
    ) -> Self {
        self.program.dated = self.program.dated.setting(since, text, move |settings| {
            if let Some(value) = settings.get_mut() {
                change(value);
            }
        });
        self
    }

    /// Lists a behaviour without a key among the [defaults](Self::defaults) of `since`, for `print-config` and
    /// `check-config --production`. Its code tests [`Setup::has_defaults`].
    ///
    /// ```
    /// linkstead::provider("game").dated_switch(linkstead::Defaults::V2027_02, "quests expire");
    /// ```
    pub fn dated_switch(mut self, since: Defaults, text: &'static str) -> Self {
        self.program.dated = self.program.dated.switch(since, text);
        self
    }

    /// Applies the selected set for a start without sources. The program's `Config` is explicit in all its fields.
    pub(super) fn apply_defaults_once(&mut self) {
        if self.game.are_defaults_applied {
            return;
        }

        let selected = self.game.storage.defaults;
        self.program.dated.apply(selected, &|_| false, &mut self.game.settings);

        let mut layer = Loaded::empty();
        self.program.dated.add_layer(selected, &mut layer);
        let dated = layer.section("provider").expect("the dated defaults are valid");
        *self.game.extra = ProviderExtra { control: self.game.extra.control.clone(), ..dated };
        self.game.are_defaults_applied = true;
    }
}

impl Setup {
    /// Returns whether the game has selected the [defaults](Builder::defaults) of `since` or a later date.
    ///
    /// ```
    /// fn quests_expire(setup: &linkstead::Setup) -> bool {
    ///     setup.has_defaults(linkstead::Defaults::V2027_02)
    /// }
    /// ```
    pub fn has_defaults(&self, since: Defaults) -> bool {
        self.parts.common.game.storage.defaults >= Some(since)
    }
}

#[cfg(test)]
mod tests {
    use node::config::Time;

    use super::*;

    #[test]
    fn given_values_win_at_an_embedded_start() {
        let mut builder = Builder::new("game")
            .defaults(Defaults::V2027_01)
            .settings_value(1_u8)
            .dated_setting(Defaults::V2027_01, "game.number = 2", |number: &mut u8| *number = 2);

        builder.apply_defaults_once();
        assert_eq!(builder.game.extra.matches.state_gap_max, Time::millis(200));
        assert_eq!(builder.game.settings.get::<u8>().as_deref(), Some(&1));
    }
}
