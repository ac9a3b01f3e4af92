//! Checks the stored schema for the survey, and at the start of each session.

use std::sync::Arc;

use bytes::Bytes;
use storage::Backend;

use super::BACKOFF;
use crate::cache::Cache;
use crate::schema::logs::Document;
use crate::schema::survey::ReadStart;

/// Reads the schema whenever a table job asks for it, and acknowledges it once the earlier commits are durable.
pub(super) async fn respond(cache: Arc<Cache>, backend: Arc<dyn Backend>) {
    loop {
        cache.survey.outdated.notified().await;
        let read = cache.survey.begin_read();
        let (revision, stored) = read_schema(&*backend).await;
        if let Some(schema) = check_tables(&cache, &stored, read) {
            cache.settled().await;
            cache.survey.acknowledge(revision, schema);
            cache.global_cache.run_survey();
        }
    }
}

/// Closes the tables that this provider must no longer use. Returns the schema, unless it cannot be decoded, which
/// the registration reports.
pub(super) fn check_tables(cache: &Cache, stored: &[u8], read: ReadStart) -> Option<Document> {
    let schema = Document::read(stored).ok()?;
    cache.survey.close_outdated_tables(&schema, read);
    Some(schema)
}

async fn read_schema(backend: &dyn Backend) -> (u64, Bytes) {
    let mut backoff = BACKOFF;
    loop {
        match backend.peek_schema().await {
            Ok(read) => return read,
            Err(error) => {
                tracing::warn!(%error, "failed to read the list of indexes from the storage; retrying")
            }
        }
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
}
