//! Marks a provider's connections with its cluster. The mark is a shared advisory lock, which ends with the connection
//! and is in no dump. Its first key is a table of the storage, since one database may have a storage in each schema.

use tokio_postgres::Row;

use super::super::driver::{Answers, Fault, within};
use super::session::PostgresSession;

const MARK: &str =
    "select pg_try_advisory_lock_shared('linkstead_storage'::regclass::oid::int, $1::oid::int)";
const OTHERS: &str =
    "with marks as (select pid, objid from pg_locks where locktype = 'advisory' and objsubid = 2
        and classid = 'linkstead_storage'::regclass
        and database = (select oid from pg_database where datname = current_database()))
    select distinct coalesce(host(client_addr), 'a local or hidden address')
    from marks left join pg_stat_activity using (pid)
    where not exists (select 1 from marks where objid = $1::oid) limit 8";

pub(super) async fn mark(session: &PostgresSession, cluster_hash: u32) -> Result<(), Fault> {
    query_if_supported(session, MARK, cluster_hash).await.map(drop)
}

pub(super) async fn others(session: &PostgresSession, cluster_hash: u32) -> Answers<String> {
    let rows = query_if_supported(session, OTHERS, cluster_hash).await?;
    rows.iter().map(|row| Ok(row.try_get(0)?)).collect()
}

/// A server that lacks advisory locks, or denies them to this user, is still usable.
async fn query_if_supported(session: &PostgresSession, sql: &str, cluster_hash: u32) -> Answers<Row> {
    let query = async {
        match session.client.query(sql, &[&cluster_hash]).await {
            Err(error) if error.as_db_error().is_some() => Ok(Vec::new()),
            rows => rows,
        }
    };
    within(session.timeout, query).await
}
