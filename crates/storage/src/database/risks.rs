//! The servers and server settings that are known to put records at risk. They cause a warning, not a refusal.

/// Returns the warning for one variable of the server, if it has one.
pub(super) fn warning(name: &str, value: &str) -> Option<&'static str> {
    Some(match (name, value) {
        ("version", _) if value.contains("TiDB") => {
            "the database is TiDB, which ignores some row locks and on which Linkstead is untested; use PostgreSQL, \
             MariaDB or MySQL"
        }
        ("version", _) if value.contains("CockroachDB") => {
            "the database is CockroachDB, which restricts statements that Linkstead needs and on which it is \
             untested; use PostgreSQL, MariaDB or MySQL"
        }
        ("fsync", "off") => "the database loses acknowledged commits on a power failure; set fsync = on",
        ("innodb_flush_log_at_trx_commit", "0" | "2") => {
            "the database loses acknowledged commits on a power failure; set innodb_flush_log_at_trx_commit = 1"
        }
        ("inprog", "false") => {
            "the MongoDB user cannot list transactions, so a crashed provider blocks its records for over a minute; \
             grant the role clusterMonitor"
        }
        ("killSessions", "false") => {
            "the MongoDB server refuses killSessions, so a crashed provider blocks its records for over a minute; \
             allow that command, or on Atlas use a dedicated cluster"
        }
        ("sharded", "false") => {
            "the records are all on one shard; shard linkstead_record by {_id: \"hashed\"} and linkstead_writer by \
             {node: \"hashed\"}"
        }
        _ => return None,
    })
}

/// Returns why a failover would lose acknowledged commits or be impossible, as far as the server's variables show it.
pub(super) fn standby(variables: &[(String, String)]) -> Option<&'static str> {
    let has = |name: &str, value: &str| variables.iter().any(|it| it.0 == name && it.1 == value);
    let is_mysql = variables.iter().any(|(name, _)| name == "innodb_flush_log_at_trx_commit");
    let is_semi_synchronous =
        has("rpl_semi_sync_master_enabled", "ON") || has("rpl_semi_sync_source_enabled", "ON");

    if has("synchronous_standby_names", "") || has("synchronous_commit", "local") {
        Some(
            "commits wait for no standby, so a failover loses acknowledged ones; set synchronous_standby_names, and \
             synchronous_commit = on",
        )
    } else if is_mysql && !is_semi_synchronous {
        Some(
            "commits wait for no replica, so a failover loses acknowledged ones; enable semi-synchronous replication",
        )
    } else if has("replicated", "false") {
        Some("the replica set stops writing when one member fails; give it three members with data")
    } else {
        None
    }
}
