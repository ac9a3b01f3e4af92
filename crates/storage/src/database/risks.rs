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
        ("sharded", "false") => {
            "the records are all on one shard; shard linkstead_record by {_id: \"hashed\"} and linkstead_writer by \
             {node: \"hashed\"}"
        }
        _ => return None,
    })
}
