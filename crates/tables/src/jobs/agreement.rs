//! Changes the schema's lists of indexes and migrations, and waits until all running providers have read them.

use net::InOrder;
use storage::TableId;
use wire::cache::message::LogSupport;

use super::{Failure, Guard, Job};
use crate::error::Error;
use crate::schema::declarations::set_required;
use crate::schema::logs::Document;

impl Job {
    /// Writes a new revision of the schema and returns it, or `None` if the guard fails.
    pub async fn edit_schema(
        &self,
        guard: Guard<'_>,
        edit: &(dyn Fn(&mut Document) + Sync),
    ) -> Result<Option<u64>, Failure> {
        loop {
            let (revision, mut schema) = self.jobs.read_schema().await?;
            // The guard runs between the read and the compare-and-swap, so a stalled provider undoes no later edit.
            if !self.transaction(guard).await? {
                return Ok(None);
            }
            edit(&mut schema);
            let backend = self.jobs.backend.upgrade().ok_or(Error::Stopping)?;
            if backend.register(revision, schema.write()).await? {
                return Ok(Some(revision + 1));
            }
        }
    }

    /// Edits the schema, and waits until every provider has read it and has written its earlier commits. Those that
    /// have the table must also have the `declaration`. Returns false if the guard fails meanwhile.
    pub async fn agree(
        &self,
        guard: Guard<'_>,
        edit: &(dyn Fn(&mut Document) + Sync),
        declaration: Option<&str>,
    ) -> Result<bool, Failure> {
        // An earlier release would drop the edit when it registers a table.
        if !self.survey(guard, 0, None).await? {
            return Ok(false);
        }
        let Some(revision) = self.edit_schema(guard, edit).await? else { return Ok(false) };
        if !self.survey(guard, revision, declaration).await? {
            return Ok(false);
        }
        // The survey omits evicted providers. Any new grant reports them, and its load waits until they are fenced.
        let unused = (self.key.0, format!("revision {revision}"));
        self.transaction(|tx| self.jobs.progress.contains(tx, &unused)).await?;
        Ok(true)
    }

    /// Waits until all providers with the table have a declaration, and keeps out those that lack it. Returns false if
    /// the guard fails meanwhile.
    pub async fn require(&self, guard: Guard<'_>, declaration: &str) -> Result<bool, Failure> {
        let listed = (self.table.info.id, declaration.to_owned());
        let add = |schema: &mut Document| {
            schema.added.insert(listed.clone());
        };
        let require = |schema: &mut Document| {
            add(schema);
            let mut required = schema.required();
            required.insert(listed.clone());
            set_required(&mut schema.schema, &required);
        };

        // Until the first survey ends, earlier versions may still restart. The second finds any that started between.
        Ok(self.agree(guard, &add, Some(declaration)).await?
            && self.agree(guard, &require, Some(declaration)).await?)
    }

    async fn survey(
        &self,
        guard: Guard<'_>,
        revision: u64,
        declaration: Option<&str>,
    ) -> Result<bool, Failure> {
        let cache = &self.jobs.cache;
        let mut replies = cache.survey.reply.subscribe();
        cache.survey.want(revision);
        loop {
            cache.global_cache.run_survey();
            let last = replies.borrow_and_update().clone();
            let obstacle = match &last {
                Some(reply) => obstacle(reply, revision, self.table.info.id, declaration),
                None => Some("the first reply of the global cache".to_owned()),
            };
            self.status.lock().waiting_for.clone_from(&obstacle);
            if obstacle.is_none() {
                return Ok(true);
            }
            if !self.transaction(guard).await? {
                return Ok(false);
            }
            // Only another reply ends the wait early, or two jobs on an embedded global cache would wake each other.
            let changed = replies.wait_for(|reply| *reply != last).in_order();
            let _ = tokio::time::timeout(self.jobs.poll_interval(), changed).await;
        }
    }
}

/// Returns the provider or the report that the survey still needs.
fn obstacle(reply: &LogSupport, revision: u64, table: TableId, declaration: Option<&str>) -> Option<String> {
    let unreported = || Some("the reports of all providers".to_owned());
    let Some(all) = &reply.schema else { return unreported() };
    if let Some(one) =
        all.missing.iter().find(|one| one.table == table.0 && Some(&*one.declaration) == declaration)
    {
        return Some(format!("{}, which has the table but does not declare this", one.provider));
    }
    if !reply.all_apply || all.revision < revision { unreported() } else { None }
}

#[cfg(test)]
mod tests {
    use wire::cache::message::{MissingDeclaration, SchemaSurvey};

    use super::*;

    #[test]
    fn survey_waits_for_every_provider() {
        let missing =
            MissingDeclaration { table: 7, declaration: "migration 1".into(), provider: "game-2".into() };
        let schema = SchemaSurvey { wanted_revision: 5, revision: 5, missing: vec![missing] };
        let reply = LogSupport { all_apply: true, schema: Some(schema) };
        let waits = |reply: &LogSupport, revision, table| {
            obstacle(reply, revision, TableId(table), Some("migration 1"))
        };
        assert_eq!(waits(&reply, 5, 8), None);
        assert!(waits(&reply, 5, 7).unwrap().starts_with("game-2"));
        assert!(waits(&reply, 6, 8).is_some());
        assert!(waits(&LogSupport { all_apply: false, ..reply.clone() }, 5, 8).is_some());
        assert!(waits(&LogSupport { schema: None, ..reply }, 5, 8).is_some());
    }
}
