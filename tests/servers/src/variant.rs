//! Variants of the servers that the environment selects, so that the same tests also run on MySQL 8 and through
//! PgBouncer.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::Kind;
use crate::program::command;

/// Returns the `mysqld` that `LINKSTEAD_TEST_MYSQLD` names. It then stands in for MariaDB.
pub fn mysqld() -> Option<PathBuf> {
    std::env::var_os("LINKSTEAD_TEST_MYSQLD").map(PathBuf::from)
}

/// Returns the directory with `mongod` and `mongos` that `LINKSTEAD_TEST_MONGODB` names.
pub fn mongodb() -> Option<PathBuf> {
    std::env::var_os("LINKSTEAD_TEST_MONGODB").map(PathBuf::from)
}

/// Returns whether `LINKSTEAD_TEST_PGBOUNCER` is set. Clients then reach each plaintext PostgreSQL through its
/// own PgBouncer.
pub fn pgbouncer() -> bool {
    std::env::var_os("LINKSTEAD_TEST_PGBOUNCER").is_some()
}

/// Returns the command of a PgBouncer in session mode, and writes its files into `dir`.
pub(crate) fn pgbouncer_command(dir: &Path, port: u16, server_port: u16) -> Result<Command> {
    let (settings, users) = (dir.join("pgbouncer.ini"), dir.join("pgbouncer.users"));
    std::fs::write(&users, "\"linkstead\" \"\"\n")?;
    // Tests change a database's defaults and restart servers, so connections are not reused and logins are
    // retried soon.
    let text = format!(
        "[databases]\n* = host=127.0.0.1 port={server_port}\n\
         [pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\npool_mode = session\n\
         auth_type = trust\nauth_file = {}\nserver_lifetime = 0\nserver_login_retry = 0.1\n",
        users.display()
    );
    std::fs::write(&settings, text)?;
    let mut pgbouncer = command(Kind::Postgres, "pgbouncer")?;
    pgbouncer.arg(settings).current_dir("/");
    Ok(pgbouncer)
}
