//! A small disk with a server's data, in a private mount namespace. It outlives the server, but not the test.

use std::path::PathBuf;
use std::process::Command;

use anyhow::Result;

use crate::{Kind, Process, install, program};

#[derive(Debug)]
pub(crate) struct Disk {
    path: PathBuf,
    /// The process that keeps the namespace alive.
    holder: Process,
}

impl Disk {
    pub fn mount(kind: Kind, path: PathBuf, mib: u32) -> Result<Self> {
        std::fs::create_dir(&path)?;
        let script = format!(
            r#"mount -t tmpfs -o size={mib}m,mode=700 none "$0" && cp -a "$1"/. "$0" && chown "$2" "$0" &&
               echo disk is ready >&2 && exec sleep infinity"#
        );
        let mut holder = Command::new("setpriv");
        holder.args(["--pdeathsig", "KILL", "--", "unshare", "-m", "sh", "-c", &script]);
        holder.arg(&path).arg(install::template(kind)?).arg(kind.user());
        Ok(Self { path, holder: program::start(&mut holder, "disk is ready")? })
    }

    /// Returns a command that runs `server` with this disk.
    pub fn enter(&self, server: &Command) -> Command {
        let mut entered = Command::new("nsenter");
        entered.args(["--mount", "--target", &self.holder.id().to_string(), "--"]);
        entered.arg(server.get_program()).args(server.get_args());
        entered
    }

    pub fn fill(&self, full: bool) -> Result<()> {
        let file = format!("/proc/{}/root{}/filler", self.holder.id(), self.path.display());
        if !full {
            return Ok(std::fs::remove_file(file)?);
        }
        // Write until the disk is full, which ends with an error.
        let _ = Command::new("dd").args(["if=/dev/zero", "bs=64k"]).arg(format!("of={file}")).output();
        anyhow::ensure!(std::fs::metadata(&file)?.len() > 0, "the disk was already full");
        Ok(())
    }
}
