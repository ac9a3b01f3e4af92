//! Reads the stored schema for the survey, and at the start of each session.

use std::sync::Arc;

use storage::Backend;

use super::BACKOFF;
use crate::cache::Cache;
use crate::schema::logs::Document;

/// Reads the schema whenever a table job asks for it, and acknowledges it once the earlier commits are durable.
pub(super) async fn respond(cache: Arc<Cache>, backend: Arc<dyn Backend>) {
    loop {
        cache.survey.outdated.notified().await;
        if let Some((revision, schema)) = check_tables(&cache, &*backend).await {
            cache.settled().await;
            cache.survey.acknowledge(revision, schema);
            cache.global_cache.run_survey();
        }
    }
}

/// Closes the tables that this provider must no longer use. Returns the schema, unless it cannot be decoded, which
/// the registration reports.
pub(super) async fn check_tables(cache: &Cache, backend: &dyn Backend) -> Option<(u64, Document)> {
    let mut backoff = BACKOFF;
    loop {
        match backend.peek_schema().await {
            Ok((revision, bytes)) => {
                let schema = Document::read(&bytes).ok()?;
                cache.survey.close_outdated_tables(&schema);
                return Some((revision, schema));
            }
            Err(error) => {
                tracing::warn!(%error, "failed to read the list of indexes from the storage; retrying")
            }
        }
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
}
