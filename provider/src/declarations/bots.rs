//! The builder's methods for a game's bots and guests.

use client::bots::Scenario;

use crate::runtime::startup::start::Builder;

impl Builder {
    /// Adds a scenario for `dev --bots` and the `bots` subcommand. `make` is called once per run. The first
    /// scenario is the default, and `--scenario` selects another by the name of its type.
    ///
    /// ```
    /// use linkstead::client::bots::{Bot, Failure, Scenario};
    ///
    /// struct Idler;
    ///
    /// impl Scenario for Idler {
    ///     async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
    ///         bot.think().await;
    ///         Ok(())
    ///     }
    /// }
    ///
    /// linkstead::provider("game").bots(|| Idler);
    /// ```
    pub fn bots<S: Scenario>(mut self, make: impl Fn() -> S + Send + Sync + 'static) -> Self {
        self.program.bots.add(make);
        self
    }

    /// Declares that the game's authenticator accepts [guests](client::accounts). `dev` then defaults to
    /// `linkd.auth = "module"`, and bots and the playground log in as guests. `linkstead-kit` calls it.
    ///
    /// ```
    /// linkstead::provider("game").guests();
    /// ```
    pub fn guests(mut self) -> Self {
        self.program.has_guests = true;
        self
    }
}
