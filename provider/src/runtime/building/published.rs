//! Shows a binding the published code before its modules are built. The code may need declarations that the provider's
//! own folder lacks: that folder may be stale, or not released yet.

use std::sync::Arc;

use game_data::CodeFiles;
use publishing::stored_code;
use tables::Backend;
use tables::backend::TableId;
use tables::raw::RawSchema;
use tables::schema::{Schema, stored};
use tokio_util::sync::CancellationToken;

use crate::records;
use crate::runtime::startup::start::Builder;
use crate::shared::start_error::StartError;

pub(crate) type Amendment = Box<dyn FnOnce(Builder, &Published) -> Builder + Send>;

/// The state of the storage at a provider's start.
#[non_exhaustive]
pub struct Published {
    /// The code of the current version.
    pub current: Option<CodeFiles>,
    /// The code of an open match, for each match type that the provider lacks.
    pub of_matches: Vec<CodeFiles>,
    /// The modules of the match types that have open matches, and that the provider lacks.
    pub lacking_types: Vec<i32>,
    /// The IDs and the names of the modules in Rust.
    pub other_modules: Vec<(i32, &'static str)>,
    /// Whether it runs under `dev`.
    pub reloads_on_save: bool,
    /// The registered tables.
    schema: Schema,
}

impl Published {
    /// Returns the reasons for which the storage would refuse a table.
    pub fn refusals(&self, table: &'static RawSchema) -> Vec<String> {
        table.refusals(&self.schema)
    }

    /// Returns the names of the indexes that a table must declare or remove.
    pub fn required_indexes(&self, table: TableId) -> Vec<String> {
        self.schema.required_indexes(table)
    }
}

impl Builder {
    /// Runs `amend` at the start, unless that publishes the provider's own files.
    #[doc(hidden)]
    pub fn raw_amendment(mut self, amend: impl FnOnce(Self, &Published) -> Self + Send + 'static) -> Self {
        self.program.amendments.push(Box::new(amend));
        self
    }

    /// Keeps this provider's folder from being released. The log and the console show the cause.
    #[doc(hidden)]
    pub fn refuse_folder(mut self, why: String) -> Self {
        self.program.data.folder_refusal = Some(why);
        self
    }

    pub(crate) fn has_amendments(&self) -> bool {
        !self.program.amendments.is_empty() && !self.program.data.publishes_at_start(&self.game.settings)
    }

    /// Waits for the storage, as the registration of the tables does.
    pub(crate) async fn amend(
        mut self,
        storage: Option<&Arc<dyn Backend>>,
        cancel: &CancellationToken,
    ) -> Result<Self, StartError> {
        let Some(storage) = storage.filter(|_| self.has_amendments()) else { return Ok(self) };
        let modules: Vec<_> = self.modules.iter().map(|module| (module.id, module.name)).collect();

        let mut has_warned = false;
        let mut published = loop {
            let reading = cancel.run_until_cancelled(read(&**storage, &modules));
            match reading.await.ok_or(StartError::Stopped)? {
                Ok(published) => break published,
                Err(error) if !has_warned => {
                    tracing::warn!(%error, "failed to read the published code; retrying")
                }
                Err(_) => {}
            }
            has_warned = true;
            tokio::time::sleep(records::RETRY_DELAY).await;
        };

        published.other_modules.retain(|(id, _)| !self.program.raw_modules.contains_key(id));
        published.reloads_on_save = self.program.data.reloads_on_save;
        let amendments = std::mem::take(&mut self.program.amendments);
        Ok(amendments.into_iter().fold(self, |builder, amend| amend(builder, &published)))
    }
}

async fn read(storage: &dyn Backend, modules: &[(i32, &'static str)]) -> Result<Published, arena::Error> {
    let ids: Vec<_> = modules.iter().map(|(id, _)| *id).collect();
    let lacking = arena::host::data_of_other_types(storage, &ids).await?;
    let mut of_matches = Vec::new();
    for hash in lacking.values().flatten() {
        of_matches.extend(stored_code(storage, Some(hash)).await?);
    }

    Ok(Published {
        current: stored_code(storage, None).await?,
        of_matches,
        lacking_types: lacking.into_keys().collect(),
        // The registration reports a schema that is unreadable.
        schema: stored::read(&storage.peek_schema().await?.1).unwrap_or_default(),
        other_modules: modules.to_vec(),
        reloads_on_save: false,
    })
}
