//! A provider's part of `check-config --production`. Unlike the other checks, it connects to the database.

use std::sync::Arc;

use node::config::BadSetting;
use node::production;
use node::task::Boxed;
use tables::backend::owner::{self, Standalone};
use tables::backend::{BackendError, Database, DatabaseSettings, Purpose};

use crate::runtime::startup::start::Builder;
use crate::shared::config::Config;
use crate::shared::records_config::BackendKind;
use crate::shared::section::ProviderSection;

impl Builder {
    /// Adds a rule for the [settings](Self::settings) of type `T` that only `check-config --production` applies.
    ///
    /// ```
    /// use linkstead::embedding::BadSetting;
    /// # struct Rules { cheats: bool }
    ///
    /// linkstead::provider("game").check_production(|rules: &Rules| match rules.cheats {
    ///     true => Err(BadSetting::new("game", "cheats", "every player can cheat; turn it off")),
    ///     false => Ok(()),
    /// });
    /// ```
    pub fn check_production<T: Send + Sync + 'static>(
        mut self,
        check: impl Fn(&T) -> Result<(), BadSetting> + Send + Sync + 'static,
    ) -> Self {
        self.program.production_checks.push(Arc::new(move |settings| check(&*settings.get::<T>()?).err()));
        self
    }
}

impl ProviderSection {
    /// Returns the risks of a provider's storage. Like a start, it creates the tables of a new database. `own` is
    /// the deployment of `serve`, or `None` in a cluster.
    #[inline(never)]
    pub fn check_storage(&self, own: Option<Standalone>) -> Boxed<'_, Vec<BadSetting>> {
        Box::pin(record_findings(&self.config, own))
    }
}

async fn record_findings(config: &Config, own: Option<Standalone>) -> Vec<BadSetting> {
    let checked = match config.records.database() {
        Ok(Some(settings)) => check_database(&settings, own.as_ref()).await,
        Ok(None) => {
            let backend = config.records.backend;
            let unnamed = "a game with tables does not start without one; choose a backend";
            let volatile = "all records are lost when the process exits; choose another backend";
            let rules = [
                ("records.backend", backend == BackendKind::None, unnamed),
                ("records.backend", backend == BackendKind::Memory, volatile),
            ];
            return production::findings("provider", rules);
        }
        Err(bad) => return vec![bad],
    };

    checked.unwrap_or_else(|error| {
        vec![BadSetting::new("database", "connection", format!("failed to check the server: {error}"))]
    })
}

async fn check_database(
    settings: &DatabaseSettings,
    own: Option<&Standalone>,
) -> Result<Vec<BadSetting>, BackendError> {
    let database = Database::open_for(settings, Purpose::Read).await?;
    let warnings =
        database.warnings().await?.into_iter().map(|why| BadSetting::new("database", "settings", why));
    let standby = database.standby_warning().await?.map(|why| BadSetting::new("database", "standby", why));
    let refusal = owner::expected_refusal(&database, own).await?;
    let owner = refusal.map(|refusal| BadSetting::new("database", "owner", refusal.to_string()));
    Ok(warnings.chain(standby).chain(owner).collect())
}
