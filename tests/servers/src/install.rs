//! An empty data directory for a server. Initialising one takes seconds, so it is made once per machine and
//! copied.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};

use crate::Kind;
use crate::program::{command, find, give, run};

/// Returns the template directory, creating it on first use.
pub fn template(kind: Kind) -> Result<PathBuf> {
    let base = std::env::temp_dir().join(format!("linkstead-servers-{}", owner()?));
    std::fs::create_dir_all(&base).context("failed to create the directory for servers")?;
    // The server's user must be able to traverse it.
    run(Command::new("chmod").arg("755").arg(&base))?;
    let lock = File::create(base.join(format!("{}.lock", kind.name())))?;
    lock.lock().context("failed to lock the template directory")?;
    let version = run(Command::new(find(kind.program())?).arg("--version"))?;
    let name: String = version.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '.').collect();
    let ready = base.join(format!("{}-{name}", kind.name()));
    if ready.exists() {
        return Ok(ready);
    }
    let part = ready.with_extension("part");
    // Remove the remains of an interrupted run.
    if part.exists() {
        std::fs::remove_dir_all(&part)?;
    }
    std::fs::create_dir(&part)?;
    give(kind, &part)?;
    run(make(kind, &part)?.current_dir(&base))?;
    std::fs::rename(&part, &ready)?;
    Ok(ready)
}

fn make(kind: Kind, dir: &std::path::Path) -> Result<Command> {
    let dir = dir.to_str().context("the directory name is not UTF-8")?;
    Ok(match kind {
        Kind::Postgres => {
            let mut initdb = command(kind, "initdb")?;
            let options = ["--auth=trust", "--username=linkstead", "--encoding=UTF8", "--locale=C"];
            initdb.args(options).args(["--wal-segsize=2", "--no-sync", "-D", dir]);
            initdb
        }
        Kind::Mariadb if crate::variant::mysqld().is_some() => {
            let mut mysqld = command(kind, kind.program())?;
            mysqld.args(["--no-defaults", "--initialize-insecure", "--innodb-redo-log-capacity=16M"]);
            mysqld.arg(format!("--datadir={dir}"));
            mysqld
        }
        Kind::Mongodb(_) => anyhow::bail!("MongoDB starts from an empty directory"),
        Kind::Mariadb => {
            let mut install = command(kind, "mariadb-install-db")?;
            install.args(["--no-defaults", "--auth-root-authentication-method=normal", "--skip-test-db"]);
            install.arg(format!("--datadir={dir}")).arg(format!("--tmpdir={dir}"));
            install
        }
    })
}

fn owner() -> Result<String> {
    Ok(run(Command::new("id").arg("-u"))?.trim().to_owned())
}
