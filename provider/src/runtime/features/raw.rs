//! Changes the tables, work and match types of a binding while the provider runs. A version of the binding's code first
//! opens what it declares, which takes nothing from other versions. Its activation then stops all else.

use std::sync::Arc;

use node::task::Boxed;
use tables::raw::{RawMessage, RawSchema, RawTable};
use tables::{Outbox, TableId};

use super::matches::raw::RawMatches;
use crate::jobs::kinds::RawJob;
use crate::runtime::building::setup::Setup;
use crate::shared::error::Result;
use crate::timers::durable::Timer;

/// All that the cluster's current version of a binding's code has opened. See [`Setup::activate_raw`].
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct RawActive {
    /// From [`Setup::raw_tables`].
    pub tables: Vec<RawTable>,
    /// From [`Setup::raw_timer`].
    pub timers: Vec<Timer<RawMessage>>,
    /// From [`Setup::raw_outbox`].
    pub outboxes: Vec<Outbox<RawMessage>>,
    /// From [`Setup::raw_job`].
    pub jobs: Vec<RawJob>,
    /// As given to [`Setup::raw_service`].
    #[cfg(feature = "cluster")]
    pub services: Vec<(String, mesh::Service)>,
    /// From [`Setup::raw_match_type`].
    pub matches: Vec<RawMatches>,
}

/// Lets the kit check and store the privacy rules of a binding's tables, as its start does for those in Rust.
#[doc(hidden)]
pub trait RawTableReview: Send + Sync {
    /// An error refuses all of the tables.
    fn before_opening<'a>(&'a self, schemas: &'a [RawSchema]) -> Boxed<'a, Result<()>>;

    fn after_activation(&self) -> Boxed<'_, Result<()>>;
}

impl Setup {
    /// Registers and opens the tables of one version. See [`Db::raw_tables`](tables::Db::raw_tables).
    ///
    /// # Errors
    ///
    /// Fails if the storage or the kit refuses a table, or a [table in Rust](Self::has_rust_table) has its ID.
    pub async fn raw_tables(&self, schemas: Vec<RawSchema>) -> Result<Vec<RawTable>> {
        if let Some(review) = self.parts.raw_table_review.get() {
            review.before_opening(&schemas).await?;
        }
        Ok(self.db()?.raw_tables(schemas).await?)
    }

    /// Returns whether Rust code has opened a table with this ID.
    pub fn has_rust_table(&self, id: TableId) -> bool {
        self.parts.common.db.get().is_some_and(|db| db.has_typed_table(id))
    }

    #[doc(hidden)]
    pub fn review_raw_tables(&self, review: Arc<dyn RawTableReview>) {
        self.parts.raw_table_review.get_or_init(|| review);
    }

    /// Makes this the binding's only running work, and applies its declarations. Call it only for the cluster's current
    /// version. It does not wait, and may be repeated.
    ///
    /// | part | if it is listed | otherwise |
    /// |---|---|---|
    /// | table | see [`RawTable::activate`] | it stays open for erasures and operators |
    /// | timer, outbox, job | it runs | its work stays stored |
    /// | service | it has these methods | it is withdrawn |
    /// | match type | it has these hooks, queues and limits | its open matches go on, and its queues close |
    ///
    /// # Errors
    ///
    /// Fails if a service cannot be offered. All other parts are active then.
    pub fn activate_raw(&self, active: RawActive) -> Result<()> {
        let parts = &self.parts;
        for table in &active.tables {
            table.activate();
        }
        if let Some(review) = parts.raw_table_review.get().filter(|_| !active.tables.is_empty()).cloned() {
            parts.common.pool().spawn(async move {
                if let Err(error) = review.after_activation().await {
                    tracing::warn!(%error, "failed to store the tables' rules for erasure and export; the next start or release retries");
                }
            });
        }

        parts.timers.kinds.run_raw(active.timers.iter().map(|timer| timer.kind().clone()).collect());
        self.db()?.run_raw_outboxes(&active.outboxes, parts.common.pool());
        parts.jobs.kinds.run_raw(&active.jobs);
        parts.jobs.kinds_changed(&parts.common);
        parts.matches.activate_raw(&active.matches);

        #[cfg(feature = "cluster")]
        if parts.common.config.mesh.listen.is_some() {
            parts.offered.set_raw(active.services)?;
        }
        Ok(())
    }
}
